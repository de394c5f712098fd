/* test_storage_guard.c: storage changes nothing once its guard refuses, also between two of its
 * regular checks. tests/start/test_gone.py has whole nodes. */
#include <unistd.h>

#include "actors/life/guard.h"
#include "tests/unit/actors/storage_fixture.h"

static fixture_t f;
static home_anchor_t anchor;
static guard_t guard;

static int setup(void **state) {
    (void) state;
    fixture_init(&f, (storage_options_t){.fs = &guard.fs, .segment_bytes = 64 << 10});
    assert_int_equal(home_anchor_open(&anchor, f.home.path, NULL, 0), 0);
    guard_open(&guard, &anchor, &f.log);
    assert_int_equal(start(&f), 0);
    format_comes(&f, CLUSTER);
    turn(&f);
    (void) opened_now(&f);
    return 0;
}

static int teardown(void **state) {
    (void) state;
    fixture_clear(&f);
    home_anchor_close(&anchor);
    return 0;
}

static void a_write_is_not_appended(void **state) {
    (void) state;
    remove_below(&f, "synced");
    next_put_comes(&f, 1, 1);
    assert_int_equal(storage_actor_ops.turn(f.storage, f.now_ms), DRAX_EGONE);
    assert_int_equal(journal_last_index(f.storage->journal), 0);
}

static void no_file_changes_by_its_name(void **state) {
    (void) state;
    char path[LIMIT_PATH_BYTES];
    kv_t *kv;
    remove_below(&f, "synced");
    assert_int_equal(fs_replace(&guard.fs, f.home.path, "new", "", 0), DRAX_EGONE);
    assert_int_equal(guard.fs.remove_tree(guard.fs.self, f.home.path), DRAX_EGONE);
    fs_t only_leveldb = *fs_posix();
    only_leveldb.guard = guard.fs.guard;
    home_state_path(path, f.home.path, 2);
    assert_int_not_equal(
        kv_leveldb_open_sized(&kv, path, true, &only_leveldb, &(kv_leveldb_sizes_t){0}), 0);
    assert_int_not_equal(access(path, F_OK), 0);
}

static void giving_up_a_cluster_keeps_the_anchor(void **state) {
    (void) state;
    assert_int_equal(storage_home_vacate(f.storage, &config_none), DRAX_EVACATED);
    restart(&f);
    format_comes(&f, CLUSTER + 1);
    turn(&f);
    assert_int_equal(opened_now(&f)->opened.cluster, CLUSTER + 1);
    assert_int_equal(home_anchor_check(&anchor), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_write_is_not_appended, setup, teardown),
        cmocka_unit_test_setup_teardown(no_file_changes_by_its_name, setup, teardown),
        cmocka_unit_test_setup_teardown(giving_up_a_cluster_keeps_the_anchor, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

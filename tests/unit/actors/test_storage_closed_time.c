/* test_storage_closed_time.c: the cluster time at which a start resumes, by a boot clock that the
 * test moves. tests/embed/test_node_closed_time.c has whole nodes. */
#include <sys/stat.h>

#include "tests/unit/actors/storage_fixture.h"

#define PUT "[0, 1, \"put\", [\"k\", \"v\", {\"ttl_ms\": 5000}]]"
#define FIRST_MS 1001U /* the stamp of entry 1 */

static fixture_t f;
static uint64_t boot_ms;

static uint64_t boot_clock_ms(void) {
    return boot_ms;
}

static bool is_ready(void) {
    return storage_actor_ops.ready(f.storage);
}

/* Writes and commits the next entry, without a turn. */
static void entry_comes(uint64_t term, uint64_t time_ms, const char *command) {
    const uint64_t index = ++f.last;
    entry_t entry = block_entry(index, term, NODE, index, index - 1, command);
    entry.time_ms = time_ms;
    message_t message = {.kind = MESSAGE_WRITE,
                         .write = {.seq = ++f.seq,
                                   .has_hard_state = true,
                                   .term = term,
                                   .vote = NODE,
                                   .commit = index,
                                   .time_ms = time_ms}};
    assert_int_equal(entries_push(&message.write.entries, &entry), 0);
    entry_clear(&entry);
    comes(&f, ACTOR_RAFT, &message);
}

/* Stops storage for so long, and returns the time that it then tells raft. */
static uint64_t resumed_after(uint64_t closed_ms) {
    boot_ms += closed_ms;
    restart(&f);
    return open_now(&f)->time_ms;
}

static int setup(void **state) {
    (void) state;
    boot_ms = 300; /* behind the cluster time, as after a reboot */
    fixture_init(&f, (storage_options_t){.fs = fs_posix(),
                                         .boot_clock_ms = boot_clock_ms,
                                         .boot_clock_id = 1,
                                         .before_gateway = true});
    assert_int_equal(mkdir(temp_dir_path(&f.home, "run"), 0700), 0);
    assert_int_equal(start(&f), 0);
    format_comes(&f, CLUSTER);
    turn(&f);
    (void) opened_now(&f);
    entry_comes(1, FIRST_MS, PUT);
    turn(&f);
    return 0;
}

static int teardown(void **state) {
    (void) state;
    fixture_clear(&f);
    return 0;
}

static void closed_time_adds_up(void **state) {
    (void) state;
    assert_int_equal(resumed_after(700), FIRST_MS + 700);
    entry_comes(2, FIRST_MS + 700, PUT);
    turn(&f);
    assert_int_equal(resumed_after(60000), FIRST_MS + 60700);
}

static void a_pause_does_not_count_against_a_later_write(void **state) {
    (void) state;
    boot_ms += 60000;
    entry_comes(1, FIRST_MS + 1, PUT);
    turn(&f);
    assert_int_equal(resumed_after(10), FIRST_MS + 11);
}

static void another_boot_counts_nothing(void **state) {
    (void) state;
    f.options.boot_clock_id++;
    assert_int_equal(resumed_after(60000), FIRST_MS);
    assert_true(is_ready());
}

static void a_run_without_the_clock_voids_the_file(void **state) {
    (void) state;
    f.options.boot_clock_ms = NULL;
    assert_int_equal(resumed_after(60000), FIRST_MS);
    entry_comes(2, FIRST_MS + 1, PUT);
    turn(&f);
    f.options.boot_clock_ms = boot_clock_ms;
    assert_int_equal(resumed_after(10), FIRST_MS + 1);
}

static void storage_is_ready_at_once_if_nothing_is_overdue(void **state) {
    (void) state;
    (void) resumed_after(4999);
    commit_comes(&f, f.last);
    turn(&f);
    assert_true(is_ready());
}

static void storage_waits_for_the_rest_of_the_log(void **state) {
    (void) state;
    entry_comes(1, FIRST_MS, "[0, 1, \"put\", [\"other\", \"v\"]]");
    turn(&f);
    remove_below(&f, "commit"); /* so no entry is applied until raft has committed it again */
    (void) resumed_after(5000);
    turn(&f);
    assert_int_equal(storage_applied(f.storage), 0);
    assert_false(is_ready());
}

static void storage_waits_for_overdue_keys_until_the_log_stands_still(void **state) {
    (void) state;
    (void) resumed_after(5000);
    commit_comes(&f, f.last);
    for (unsigned look = 0; look < CATCH_UP_LOOKS; look++) {
        f.now_ms += look == 1 ? 60000 : CATCH_UP_LOOK_MS; /* the process is stopped once */
        turn(&f);
        assert_false(is_ready());
    }
    f.now_ms += CATCH_UP_LOOK_MS;
    turn(&f);
    assert_true(is_ready());
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(closed_time_adds_up),
        TEST(a_pause_does_not_count_against_a_later_write),
        TEST(another_boot_counts_nothing),
        TEST(a_run_without_the_clock_voids_the_file),
        TEST(storage_is_ready_at_once_if_nothing_is_overdue),
        TEST(storage_waits_for_the_rest_of_the_log),
        TEST(storage_waits_for_overdue_keys_until_the_log_stands_still),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

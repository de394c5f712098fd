/* test_storage_identity.c: the file identity names a cluster version before any data has it. */
#include <stdlib.h>
#include <string.h>

#include "tests/unit/actors/storage_fixture.h"

#define VOLUME_BYTES (4u << 20)

static config_t alone(uint64_t index, uint64_t level) {
    return (config_t){.index = index,
                      .level = level,
                      .count = 1,
                      .members = {{.id = NODE, MEMBER_VOTER, "host:1", "host:2"}}};
}

static void version_comes(fixture_t *f, uint64_t level) {
    entry_t entry = {.index = ++f->last, .term = 1, .kind = ENTRY_CONFIG};
    entry.config = malloc(sizeof *entry.config);
    assert_non_null(entry.config);
    *entry.config = alone(entry.index, level);
    write_comes(f, &entry, 1, entry.index);
}

static void empty_start(fixture_t *f, uint64_t seed, uint64_t volume_bytes) {
    fixture_init_faulty(f, seed,
                        (storage_options_t){.workers = WORKER_INLINE,
                                            .segment_bytes = 64u << 10,
                                            .volume_bytes = volume_bytes});
    fs_faulty_limit(f->disk, volume_bytes);
    assert_int_equal(start(f), 0);
}

static void cluster_begin(fixture_t *f, uint64_t level) {
    format_comes(f, CLUSTER);
    open_now(f);
    f->last = 0;
    version_comes(f, level);
    turn(f);
}

static void turns_until_flushed(fixture_t *f) {
    for (uint64_t end_ms = f->now_ms + FLUSHED_MS; f->now_ms <= end_ms; f->now_ms += 50)
        turn(f);
}

/* The number in the file's first line. */
static uint64_t version_on_disk(const fixture_t *f) {
    char text[512] = "";
    size_t size;
    assert_int_equal(fs_load(f->options.fs, HOME "/identity", text, sizeof text - 1, &size), 0);
    return strtoull(text + strlen("drax-identity "), NULL, 10);
}

static void version_overwrite(fixture_t *f, uint64_t level) {
    const home_identity_t identity = {.cluster = CLUSTER, .node = NODE, .level = level};
    crash(f, FS_CRASH_KEEP);
    assert_int_equal(home_identity_save(f->options.fs, HOME, &identity), 0);
}

static void every_version_from_5_on_is_named(void **state) {
    fixture_t *f = *state;
    empty_start(f, 1, 0);
    cluster_begin(f, 0);
    for (uint64_t level = 1; level <= LEVEL_LAST; level++) {
        version_comes(f, level);
        turn(f);
        assert_int_equal(version_on_disk(f), level < 5 ? 1 : level);
    }
    fixture_clear(f);
}

static void no_power_failure_leaves_the_entry_without_it(void **state) {
    fixture_t *f = *state;
    bool stopped = true;
    for (uint64_t seed = 0; stopped; seed++) {
        empty_start(f, seed, 0);
        cluster_begin(f, CLUSTER_VERSION_4);
        fs_faulty_stop(f->disk, 1 + seed / 3);
        version_comes(f, LEVEL_LAST);
        (void) storage_actor_ops.turn(f->storage, f->now_ms);
        stopped = fs_faulty_stopped(f->disk);
        crash(f, (fs_crash_t) (seed % 3));
        uint64_t version = version_on_disk(f);
        assert_int_equal(start(f), 0);
        bool stored = open_now(f)->last_index == 2;
        assert_true(stored ? version == LEVEL_LAST : stopped);
        fixture_clear(f);
    }
}

static void upgrade_on_a_full_disk(fixture_t *f, uint64_t volume_bytes) {
    empty_start(f, 1, volume_bytes);
    cluster_begin(f, CLUSTER_VERSION_4);
    turns_until_flushed(f);
    fs_faulty_limit(f->disk, fs_faulty_used(f->disk));
    version_comes(f, LEVEL_LAST);
    turn(f);
}

static void the_reserve_makes_room_for_it(void **state) {
    fixture_t *f = *state;
    upgrade_on_a_full_disk(f, VOLUME_BYTES);
    assert_int_equal(journal_last_index(f->storage->journal), 2);
    assert_int_equal(version_on_disk(f), LEVEL_LAST);
    fixture_clear(f);
}

static void without_a_reserve_the_entry_waits(void **state) {
    fixture_t *f = *state;
    upgrade_on_a_full_disk(f, 0);
    turns_until_flushed(f);
    assert_int_equal(journal_last_index(f->storage->journal), 1);
    assert_true(storage_no_space(f->storage));
    fs_faulty_limit(f->disk, 0);
    turns_until_flushed(f);
    assert_int_equal(journal_last_index(f->storage->journal), 2);
    assert_int_equal(version_on_disk(f), LEVEL_LAST);
    fixture_clear(f);
}

static void a_snapshot_brings_its_version(void **state) {
    fixture_t *f = *state, leader;
    for (uint64_t level = CLUSTER_VERSION_4; level <= LEVEL_LAST; level++) {
        empty_start(&leader, 1, 0);
        cluster_begin(&leader, CLUSTER_VERSION_4);
        version_comes(&leader, level);
        turns_until_flushed(&leader);
        empty_start(f, 1, 0);
        cluster_begin(f, CLUSTER_VERSION_4);
        comes(f, ACTOR_RAFT, chunk_fetched(&leader, 8, 0, 0));
        turn(f);
        assert_int_equal(state_applied(f->storage->state), 2);
        crash(f, FS_CRASH_LOSE);
        assert_int_equal(version_on_disk(f), level < 5 ? 1 : level);
        fixture_clear(&leader);
        fixture_clear(f);
    }
}

/* Their identity holds the first entry before their log does. */
static void founders_name_it_at_once(void **state) {
    fixture_t *f = *state;
    const config_t first = alone(1, LEVEL_LAST);
    message_t format = {.kind = MESSAGE_FORMAT, .format = {.cluster = CLUSTER, .node = NODE}};
    assert_int_equal(message_config_set(&format, &first), 0);
    empty_start(f, 1, 0);
    comes(f, ACTOR_RAFT, &format);
    assert_int_equal(version_on_disk(f), LEVEL_LAST);
    fixture_clear(f);
}

/* A new node that has run alone can join an older cluster, and be downgraded with it. */
static void it_stays_until_the_data_is_removed(void **state) {
    fixture_t *f = *state;
    empty_start(f, 1, 0);
    cluster_begin(f, LEVEL_LAST);
    f->options.join = true;
    restart(f);
    assert_false(open_now(f)->formatted);
    assert_int_equal(version_on_disk(f), LEVEL_LAST);
    cluster_begin(f, CLUSTER_VERSION_4);
    assert_int_equal(version_on_disk(f), 1);
    fixture_clear(f);
}

static void an_older_copy_of_the_file_is_raised_again(void **state) {
    fixture_t *f = *state;
    empty_start(f, 1, 0);
    cluster_begin(f, LEVEL_LAST);
    version_overwrite(f, 0);
    assert_int_equal(start(f), 0);
    open_now(f);
    assert_int_equal(version_on_disk(f), LEVEL_LAST);
    fixture_clear(f);
}

static void a_future_version_is_refused(void **state) {
    fixture_t *f = *state;
    empty_start(f, 1, 0);
    cluster_begin(f, LEVEL_LAST);
    version_overwrite(f, LEVEL_LAST + 1);
    /* This release would take another format of CURRENT for damage, and repair it. */
    assert_int_equal(fs_replace(f->options.fs, HOME "/state", "CURRENT", "new", 3), 0);
    assert_int_equal(start(f), DRAX_EVERSION);
    assert_non_null(strstr(f->detail, "newer release"));
    assert_int_equal(fs_faulty_size(f->disk, HOME "/state/CURRENT"), 3);
    assert_int_equal(version_on_disk(f), LEVEL_LAST + 1);
    fixture_clear(f);
}

#define T(name) cmocka_unit_test_prestate(name, &fixture)

int main(void) {
    static fixture_t fixture;
    const struct CMUnitTest tests[] = {
        T(every_version_from_5_on_is_named),   T(no_power_failure_leaves_the_entry_without_it),
        T(the_reserve_makes_room_for_it),      T(without_a_reserve_the_entry_waits),
        T(a_snapshot_brings_its_version),      T(founders_name_it_at_once),
        T(it_stays_until_the_data_is_removed), T(an_older_copy_of_the_file_is_raised_again),
        T(a_future_version_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

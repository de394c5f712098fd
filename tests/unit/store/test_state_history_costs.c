/* test_state_history_costs.c: what the indexed history costs, and how long it lasts.
 *
 * A value is stored once, a reader pays only for its own range, and nobody loses history because of
 * other keys.
 */
#include <stdio.h>
#include <string.h>

#include "broker/error.h"
#include "store/record/version.h"
#include "store/state/internal.h"
#include "tests/unit/store/state_helper.h"

#define AGE_MS 600000U

static size_t bytes_read, bytes_written; /* of the value log */

static int counted_read(fs_file_t *file, void *out, size_t size, uint64_t offset, size_t *got) {
    bytes_read += size;
    return fs_posix()->pread(file, out, size, offset, got);
}

static int counted_write(fs_file_t *file, struct iovec *parts, int count, uint64_t offset) {
    for (int i = 0; i < count; i++)
        bytes_written += parts[i].iov_len;
    return fs_posix()->pwritev(file, parts, count, offset);
}

typedef struct fixture {
    world_t world;
    temp_dir_t directory;
} fixture_t;

static void store_open(fixture_t *self, bool create) {
    fs_t fs = *fs_posix();
    kv_t *kv;
    fs.pread = counted_read;
    fs.pwritev = counted_write;
    assert_int_equal(kv_leveldb_open_sized(&kv, self->directory.path, create, &fs,
                                           &(kv_leveldb_sizes_t){.no_upkeep = true}),
                     0);
    world_open(&self->world, kv);
    state_history_previous_set(self->world.state, true);
}

static int setup(void **state) {
    static fixture_t self;
    temp_dir_make(&self.directory);
    store_open(&self, true);
    world_level(&self.world, LEVEL_BOUNDS, false);
    self.world.time_ms = 1000;
    *state = &self;
    return 0;
}

static int teardown(void **state) {
    fixture_t *self = *state;
    world_close(&self->world);
    return fs_posix()->remove_tree(fs_posix()->self, self->directory.path);
}

/* Does what storage does between entries, until nothing is left to do. */
static void settle(world_t *world) {
    for (unsigned round = 0; round < 2; round++) {
        while (state_clears(world->state))
            assert_int_equal(state_clear(world->state, 1000), 0);
        state_touch(world->state);
        world_flush(world);
    }
}

/* The number of events of a directory from a revision on, or -1 if they are compacted. */
static int events_count(world_t *world, const char *directory, event_form_t form, uint64_t from) {
    history_query_t query = {
        .filter = {FILTER_PREFIX, {(const uint8_t *) directory, strlen(directory)}, {0}, form},
        .from = from,
        .bytes = LIMIT_EVENTS_BYTES,
        .scan_bytes = 1U << 20};
    history_page_t page;
    buffer_t events = {0};
    int count = 0, rc = 0;
    for (; rc == 0 && query.from <= state_revision(world->state); query.from = page.next) {
        buffer_reset(&events);
        rc = state_history(world->state, &query, &(history_source_t){0}, &events, &page);
        count += (int) page.count;
    }
    buffer_free(&events);
    assert_true(rc == 0 || rc == DRAX_ECOMPACTED);
    return rc ? -1 : count;
}

/* Reads a page of the directory "own" at a revision. */
static const char *own_page(world_t *world, uint64_t revision) {
    char request[128];
    (void) snprintf(request, sizeof request,
                    CALL("range", "\"own/\", \"own0\", {\"limit\": 5, \"revision\": %u}"),
                    (unsigned) revision);
    return world_query(world, request);
}

static uint64_t page_effort(world_t *world, uint64_t revision, const char *count) {
    uint64_t before = world->state->budget.effort;
    assert_non_null(strstr(own_page(world, revision), count));
    return world->state->budget.effort - before;
}

/* ---- costs ---- */

static void a_value_is_written_once_and_read_only_when_it_is_wanted(void **state) {
    world_t *world = *state;
    bytes_read = bytes_written = 0;
    for (unsigned round = 0; round < 3; round++) {
        world_fill(world, "own/", 50, "\"v\"*8000");
        world_flush(world);
    }
    world_apply(world, CALL("delete_tree", "\"own\""));
    settle(world);
    assert_in_range(bytes_written, 150 * 8000, 150 * 8100);
    assert_int_equal(bytes_read, 0);

    assert_int_equal(events_count(world, "other/", EVENT_PREVIOUS, 1), 0);
    assert_int_equal(bytes_read, 0);
    assert_non_null(strstr(own_page(world, state_revision(world->state) - 1), "count: 50"));
    assert_in_range(bytes_read, 5 * 8000, 5 * 8100);
}

static void an_old_read_pays_nothing_for_other_keys(void **state) {
    world_t *world = *state;
    world_fill(world, "own/", 10, "\"v\"");
    uint64_t revision = state_revision(world->state), efforts[2];
    for (unsigned i = 0; i < 2; i++) {
        for (unsigned round = 0; round < (i ? 9 : 1); round++)
            world_fill(world, "other/", 1000, "\"v\"");
        world_flush(world);
        efforts[i] = page_effort(world, revision, "count: 10");
    }
    assert_in_range(efforts[1], 1, efforts[0]);
}

/* Keys pass through the range both before and after the revision, as they do in a queue. */
static void an_old_read_seeks_no_key_that_was_absent(void **state) {
    world_t *world = *state;
    const unsigned passed = 500;
    world_fill(world, "own/before/", passed, "\"v\"");
    world_apply(world, CALL("delete_tree", "\"own\""));
    world_fill(world, "own/during/", 3, "\"v\"");
    uint64_t revision = state_revision(world->state);
    world_fill(world, "own/later/", passed, "\"v\"");
    world_apply(world, CALL("delete_tree", "\"own\""));
    for (unsigned round = 0; round < 2; round++) { /* in the overlay, and flushed */
        assert_in_range(page_effort(world, revision, "count: 3"), 1, passed * EFFORT_LOOKUP_BYTES);
        world_flush(world);
    }
}

static void a_recent_read_jumps_over_the_keys_that_left_earlier(void **state) {
    world_t *world = *state;
    const unsigned passed = 3000;
    world_fill(world, "own/", passed, "\"v\"");
    world_apply(world, CALL("delete_tree", "\"own\""));
    world_apply(world, CALL("put", "\"own/001000\", \"v\""));
    world_apply(world, CALL("put", "\"own/002000\", \"v\""));
    uint64_t revision = state_revision(world->state);
    world_apply(world, CALL("delete", "\"own/001000\""));
    world_apply(world, CALL("put", "\"own/002000\", \"w\""));
    settle(world);
    for (unsigned reverse = 0; reverse < 2; reverse++) {
        char request[128];
        uint64_t before = world->state->budget.effort;
        (void) snprintf(request, sizeof request,
                        CALL("range", "\"own/\", \"own0\", {\"reverse\": %s, \"revision\": %u}"),
                        reverse ? "true" : "false", (unsigned) revision);
        assert_non_null(strstr(world_query(world, request), "count: 2"));
        assert_in_range(world->state->budget.effort - before, 1, passed * LIMIT_KEY_COST_BYTES / 2);
    }

    /* The record of a bulk deletion does not name its keys, so no jump may rely on it. */
    world_fill(world, "own/last/", 1100, "\"v\"");
    revision = state_revision(world->state);
    world_apply(world, CALL("delete_tree", "\"own\""));
    settle(world);
    assert_non_null(strstr(own_page(world, revision), "count: 1101"));
}

static void later_pages_do_not_count_the_range_again(void **state) {
    world_t *world = *state;
    world_fill(world, "own/", 20000, "\"v\"");
    uint64_t revision = state_revision(world->state);
    world_fill(world, "own/", 21000, "\"w\"");
    uint64_t first = page_effort(world, revision, "count: 20000");
    assert_in_range(page_effort(world, revision, "count: 20000"), 1, first / 10);
}

static void watches_share_their_catch_up(void **state) {
    world_t *world = *state;
    uint64_t efforts[2];
    for (unsigned round = 0; round < 200; round++)
        world_fill(world, "other/", 100, "\"v\"");
    world_fill(world, "own/", 2, "\"v\"");
    for (unsigned i = 0; i < 2; i++) {
        uint64_t before = world->state->budget.effort;
        assert_int_equal(events_count(world, i ? "own/000001" : "own/000000", EVENT_PREVIOUS, 1),
                         1);
        efforts[i] = world->state->budget.effort - before;
    }
    assert_in_range(efforts[1], 1, efforts[0] / 5);
}

/* ---- large deletions ---- */

static void trimming_a_large_deletion_takes_small_steps(void **state) {
    world_t *world = *state;
    world_fill(world, "own/", 30000, "\"v\"");
    world_apply(world, CALL("delete_tree", "\"own\""));
    settle(world);
    assert_true(state_history_status(world->state).bytes > UINT64_C(30000) * 80);
    state_history_keep(world->state, 0, 0);
    state_history_age(world->state, &(history_age_t){.age_ms = 1, .now_ms = AGE_MS});
    while (state_clears(world->state)) {
        size_t before = overlay_count(world->state->overlay);
        assert_int_equal(state_clear(world->state, 128), 0);
        assert_in_range(overlay_count(world->state->overlay) - before, 0, 10000);
    }
    assert_true(overlay_count(world->state->overlay) > 60000);
}

static void a_large_deletion_is_kept_whatever_the_memory(void **state) {
    fixture_t *fixture = *state;
    world_t *world = &fixture->world;
    world_fill(world, "own/", 5000, "\"v\"*100");
    world_flush(world);
    state_history_bound(world->state, 20000);
    uint64_t revision = state_revision(world->state);
    world_apply(world, CALL("delete_tree", "\"own\""));
    assert_in_range(state_overlay_bytes(world->state), 1, 2000);

    for (unsigned round = 0; round < 3; round++) { /* before, during and after the clearing */
        assert_int_equal(events_count(world, "other/", EVENT_PREVIOUS, revision + 1), 0);
        assert_int_equal(events_count(world, "own/00249", EVENT_PREVIOUS, revision + 1), 10);
        assert_int_equal(events_count(world, "own/", EVENT_PLAIN, revision + 1), -1);
        assert_non_null(strstr(own_page(world, revision), "count: 5000"));
        assert_int_equal(state_clear(world->state, round ? 5000 : 2495), 0);
        past_counts_free(&world->state->past_counts);
    }
    state_history_bound(world->state, JOURNAL_KEEP_BYTES);
    assert_int_equal(events_count(world, "own/", EVENT_PREVIOUS, revision + 1), 5000);
}

static void a_deletion_without_room_fails_only_the_readers_of_its_values(void **state) {
    fixture_t *fixture = *state;
    world_t *world = &fixture->world;
    world_fill(world, "large/", 2000, "\"v\"*1000");
    state_history_keep(world->state, 100000, 1);
    world_fill(world, "own/", 10, "\"v\"");
    settle(world);
    state_history_keep(world->state, 100000, 1000);
    uint64_t revision = state_revision(world->state);
    world_apply(world, CALL("delete_tree", "\"large\""));
    world_fill(world, "own/", 20, "\"w\"");
    world_flush(world);
    world_close(world);
    store_open(fixture, false);
    settle(world);

    assert_non_null(strstr(own_page(world, revision), "count: 10"));
    assert_int_equal(events_count(world, "own/", EVENT_PREVIOUS, revision + 1), 20);
    assert_int_equal(events_count(world, "large/", EVENT_PLAIN, revision + 1), 2000);
    assert_int_equal(events_count(world, "large/", EVENT_PREVIOUS, revision + 1), -1);
    char request[128];
    (void) snprintf(request, sizeof request, CALL("get", "\"large/000007\", {\"revision\": %u}"),
                    (unsigned) revision);
    assert_non_null(strstr(world_query(world, request), "COMPACTED"));
}

/* The history finds the values of the earlier puts by their keys. */
static void turning_the_index_off_loses_no_event(void **state) {
    world_t *world = *state;
    world_fill(world, "own/", 3, "\"v\"");
    world_flush(world);
    state_history_previous_set(world->state, false);
    world_apply(world, CALL("delete_tree", "\"own\""));
    history_query_t query = {.filter.keys = FILTER_PREFIX, .from = 1, .bytes = 1, .scan_bytes = 1};
    history_page_t page;
    buffer_t events = {0};
    assert_int_equal(state_history(world->state, &query, &(history_source_t){0}, &events, &page),
                     0);
    assert_int_not_equal(page.count, 0);
    buffer_free(&events);
}

/* ---- age ---- */

static void age_set(world_t *world, uint64_t bytes, uint64_t now_ms) {
    state_history_keep(world->state, 2500, 1000);
    state_history_age(world->state, &(history_age_t){AGE_MS, bytes, bytes, now_ms});
    settle(world);
}

/* Ten revisions of 1,001 bytes, one a second. */
static void puts_apply(world_t *world) {
    for (unsigned i = 0; i < 10; i++, world->time_ms += 1000)
        world_apply(world, CALL("put", "\"k\", \"v\"*1000"));
}

static void age_extends_the_history_until_it_has_passed(void **state) {
    world_t *world = *state;
    puts_apply(world);
    age_set(world, UINT64_MAX, 1000 + AGE_MS - 1);
    assert_int_equal(state_history_first(world->state), 1);
    assert_int_equal(state_history_status(world->state).age_ms, AGE_MS - 1);
    age_set(world, UINT64_MAX, 3000 + AGE_MS);
    assert_int_equal(state_history_first(world->state), 4);
    age_set(world, UINT64_MAX, 100 * (uint64_t) AGE_MS);
    assert_int_equal(state_history_first(world->state), 8); /* what the size alone keeps */
    assert_false(state_history_status(world->state).cut_short);
}

static void young_history_gives_way_to_space_and_to_compact(void **state) {
    world_t *world = *state;
    puts_apply(world);
    world_apply(world, CALL("compact", "2"));
    age_set(world, UINT64_MAX, 0);
    assert_int_equal(history_oldest(world->state), 2);
    assert_false(state_history_status(world->state).cut_short);
    age_set(world, 6500, 0);
    assert_int_equal(state_history_first(world->state), 5);
    assert_int_equal(state_history_status(world->state).bytes, 6006);
    assert_true(state_history_status(world->state).cut_short);
    age_set(world, 6500, 4000 + AGE_MS);
    assert_false(state_history_status(world->state).cut_short);
}

static void the_greatest_age_is_short_only_below_the_usual_one(void **state) {
    world_t *world = *state;
    history_age_t age = {.age_ms = HISTORY_AGE_MAX_MS, .bytes = 6500, .room = 6500};
    state_history_keep(world->state, 2500, 1000);
    state_history_age(world->state, &age);
    puts_apply(world);
    settle(world);
    assert_true(state_history_status(world->state).cut_short);
    age.now_ms = world->time_ms + HISTORY_AGE_USUAL_MS;
    state_history_age(world->state, &age);
    assert_false(state_history_status(world->state).cut_short);
}

#define RANGE_AT(revision, option)                                                                 \
    CALL("range", "\"k\", \"l\", {\"revision\": " revision ", \"" option "\": true}")

static bool is_readable(world_t *world, const char *request) {
    return strstr(world_query(world, request), "COMPACTED") == NULL;
}

static void a_pin_outlasts_compact_for_a_while(void **state) {
    world_t *world = *state;
    puts_apply(world);
    age_set(world, UINT64_MAX, 20000);
    assert_true(is_readable(world, RANGE_AT("2", "pin"))); /* no page follows, so it pins nothing */
    assert_true(is_readable(world, RANGE_AT("4", "pinned")));
    assert_true(is_readable(world, RANGE_AT("7", "pinned"))); /* the older pin stays */
    world_apply(world, CALL("compact", "9"));
    age_set(world, UINT64_MAX, 50000);
    assert_false(is_readable(world, RANGE_AT("4", "pin")));
    assert_int_equal(history_oldest(world->state), 5);
    assert_true(is_readable(world, RANGE_AT("4", "pinned")));
    age_set(world, UINT64_MAX, 80000);
    assert_int_equal(history_oldest(world->state), 5);
    age_set(world, UINT64_MAX, 110000);
    assert_false(is_readable(world, RANGE_AT("4", "pinned")));
}

static void a_pin_is_bounded_by_time_and_by_space(void **state) {
    world_t *world = *state;
    puts_apply(world);
    uint64_t now_ms = 20000;
    for (age_set(world, UINT64_MAX, now_ms); is_readable(world, RANGE_AT("1", "pinned"));) {
        assert_true(now_ms < 3 * (uint64_t) AGE_MS);
        age_set(world, UINT64_MAX, now_ms += 20000);
    }
    assert_true(now_ms > 2 * (uint64_t) AGE_MS);
    world->time_ms = now_ms;
    puts_apply(world);
    assert_true(is_readable(world, RANGE_AT("11", "pinned")));
    age_set(world, 6500, now_ms);
    assert_false(is_readable(world, RANGE_AT("11", "pinned")));
}

/* No later changes would ever push it out. */
static void the_values_of_a_huge_deletion_go_when_it_is_old(void **state) {
    world_t *world = *state;
    world_fill(world, "own/", 1, "\"v\"");
    for (unsigned i = 0; i < 70; i++) {
        char request[128];
        (void) snprintf(request, sizeof request, CALL("put", "\"large/%u\", \"v\"*1000000"), i);
        world_apply(world, request);
    }
    age_set(world, UINT64_MAX, 0);
    world_apply(world, CALL("delete_tree", "\"large\""));
    age_set(world, UINT64_MAX, AGE_MS);
    assert_int_equal(kv_leveldb_clean(world->state->kv), 0);
    assert_true(state_disk_bytes(world->state) > 70000000);
    age_set(world, UINT64_MAX, 2 * (uint64_t) AGE_MS);
    assert_int_equal(kv_leveldb_clean(world->state->kv), 0);
    assert_true(state_disk_bytes(world->state) < 1000000);
}

/* ---- damage ---- */

static bool scrub_passes(world_t *world) {
    state_snapshot_t *snapshot;
    bool last = false;
    assert_int_equal(state_snapshot_open(world->state, &snapshot), 0);
    state_snapshot_check_derived(snapshot);
    for (uint64_t chunk = 0; !last; chunk++) {
        payload_t *payload;
        assert_int_equal(state_snapshot_read(snapshot, chunk, 4096, &payload, &last), 0);
        payload_unref(&payload);
    }
    bool sound = state_snapshot_derived_sound(snapshot);
    state_snapshot_close(&snapshot);
    return sound;
}

/* An old read would take the key for absent. */
static void the_scrub_finds_a_missing_version(void **state) {
    world_t *world = *state;
    index_key_t key;
    puts_apply(world);
    world_flush(world);
    assert_true(scrub_passes(world));
    version_key(&key, (slice_t){(const uint8_t *) "k", 1}, (moment_t){5, 1});
    assert_int_equal(state_pair_clear(world->state, index_key(&key)), 0);
    settle(world);
    assert_false(scrub_passes(world));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_value_is_written_once_and_read_only_when_it_is_wanted),
        TEST(an_old_read_pays_nothing_for_other_keys),
        TEST(an_old_read_seeks_no_key_that_was_absent),
        TEST(a_recent_read_jumps_over_the_keys_that_left_earlier),
        TEST(later_pages_do_not_count_the_range_again),
        TEST(watches_share_their_catch_up),
        TEST(trimming_a_large_deletion_takes_small_steps),
        TEST(a_large_deletion_is_kept_whatever_the_memory),
        TEST(a_deletion_without_room_fails_only_the_readers_of_its_values),
        TEST(turning_the_index_off_loses_no_event),
        TEST(age_extends_the_history_until_it_has_passed),
        TEST(young_history_gives_way_to_space_and_to_compact),
        TEST(the_greatest_age_is_short_only_below_the_usual_one),
        TEST(a_pin_outlasts_compact_for_a_while),
        TEST(a_pin_is_bounded_by_time_and_by_space),
        TEST(the_values_of_a_huge_deletion_go_when_it_is_old),
        TEST(the_scrub_finds_a_missing_version),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

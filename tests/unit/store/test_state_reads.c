/* test_state_reads.c: what reads cost: counts, large values, and transactions without writes. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/error.h"
#include "store/state/internal.h"
#include "tests/support/message_random.h"
#include "tests/support/text_msgpack.h"
#include "tests/unit/store/state_helper.h"

#define COUNT_ALL CALL("range", "\"\", \"\", {\"count_only\": true}")

static uint64_t effort_of(world_t *world, const char *request) {
    uint64_t before = state_effort(world->state);
    world_query(world, request);
    return state_effort(world->state) - before;
}

/* As state_query_slice; the outcome goes to world->text. */
static int slice_try(world_t *world, const char *text, uint64_t effort) {
    buffer_t bytes = {0}, out = {0};
    request_t request;
    rpc_error_t error;
    text_msgpack(&bytes, text);
    assert_int_equal(request_decode((slice_t){bytes.data, bytes.size}, &request, &error), 0);
    int rc = state_query_slice(world->state, &request, 0, effort, &out);
    assert_int_equal(out.size != 0, rc == 0);
    if (rc == 0)
        outcome_text(&world->text, (slice_t){out.data, out.size});
    buffer_free(&bytes);
    buffer_free(&out);
    return rc;
}

/* ---- counts ---- */

static void a_range_without_a_count_visits_its_page_alone(void **state) {
    world_t *world = *state;
    const char *first = CALL("range", "\"\", \"\", {\"limit\": 1, \"count\": false}");
    world_fill(world, "d/", 20000, "\"v\"");
    QUERY(first,
          "{pairs: [{key: \"d/000000\", value: 'v', index: 1}], more: true, revision: 20000}");
    assert_in_range(effort_of(world, first), 1, 2 * EFFORT_WALK_BYTES);
    assert_int_equal(world->state->counts.count, 0);
}

static void the_next_page_does_not_count_everything_again(void **state) {
    world_t *world = *state;
    const char *next = CALL("range", "\"d/000500\", \"\", {\"limit\": 1, \"keys_only\": true}");
    world_fill(world, "d/", 20000, "\"v\"");
    uint64_t first = effort_of(world, COUNT_ALL);
    world_apply(world, CALL("delete", "\"d/010000\""));
    assert_in_range(effort_of(world, next), 1, first / 20);
    QUERY(next, "{pairs: [{key: \"d/000500\", index: 501}], count: 19499, more: true, "
                "revision: 20001}");
}

static void a_count_continues_in_slices_while_keys_are_written(void **state) {
    world_t *world = *state;
    char text[96];
    unsigned slices = 0;
    world_fill(world, "d/", 20000, "\"v\"");
    int rc;
    while ((rc = slice_try(world, COUNT_ALL, 256u << 10)) == DRAX_EAGAIN) {
        snprintf(text, sizeof text, CALL("put", "\"d/%06ux\", \"\""), slices++ * 7919 % 20000);
        world_apply(world, text);
    }
    assert_int_equal(rc, 0);
    assert_in_range(slices, 10, 40);
    snprintf(text, sizeof text, "{pairs: [], count: %u, more: false, revision: %u}", 20000 + slices,
             20000 + slices);
    assert_string_equal((const char *) world->text.data, text);
    /* A page keeps nothing of its work, so another slice would not help. */
    assert_int_equal(slice_try(world, CALL("list", "\"d\""), 256u << 10), DRAX_EBUDGET);
}

static uint64_t keys_visited(state_t *state, slice_t start, slice_t end) {
    merge_t walk;
    uint64_t count = 0;
    state_walk_range(state, &walk, start, end);
    assert_int_equal(range_tombstones_seek(&state->tombstones, &walk, start), 0);
    for (; walk.valid; count++)
        assert_int_equal(range_tombstones_next(&state->tombstones, &walk), 0);
    merge_close(&walk);
    return count;
}

static void count_checked(world_t *world, unsigned low, unsigned high) {
    char start[16], end[16], request[128], wanted[48];
    int size = snprintf(start, sizeof start, "k%c/%06u", 'a' + low / 1000, low % 1000);
    snprintf(end, sizeof end, "k%c/%06u", 'a' + high / 1000, high % 1000);
    snprintf(request, sizeof request, CALL("range", "\"%s\", \"%s\", {\"count_only\": true}"),
             start + 1, end + 1);
    uint64_t count = keys_visited(world->state, (slice_t){(uint8_t *) start, (size_t) size},
                                  (slice_t){(uint8_t *) end, (size_t) size});
    snprintf(wanted, sizeof wanted, "count: %u,", (unsigned) count);
    assert_non_null(strstr(world_query(world, request), wanted));
}

static void change_random(world_t *world, uint64_t *seed) {
    char text[256], prefix[] = "a/";
    char name = prefix[0] = (char) ('a' + random_next(seed) % 4);
    unsigned number = (unsigned) (random_next(seed) % 1000);
    switch (random_next(seed) % 6) {
    case 0:
        world_fill(world, prefix, number, "\"v\"");
        return;
    case 1:
        world_apply(world, CALL("lease_grant", "1000"));
        snprintf(text, sizeof text, "\"v\", {\"lease\": %u}",
                 (unsigned) world->state->meta.granted);
        world_fill(world, prefix, number / 4, text);
        snprintf(text, sizeof text, CALL("lease_revoke", "%u"),
                 (unsigned) world->state->meta.granted);
        break;
    case 2:
        snprintf(text, sizeof text, CALL("delete_tree", "\"%c\""), name);
        break;
    case 3: /* it counts the keys that it has changed, and is rolled back */
        snprintf(text, sizeof text,
                 CALL("txn", "[], [[\"put\", [\"b/%06ux\", \"\"]], [\"delete_tree\", [\"%c\"]], "
                             "[\"range\", [\"\", \"\", {\"limit\": 1}]], [\"get\", [\"no\"]]], []"),
                 number, name);
        break;
    default:
        snprintf(text, sizeof text, CALL("delete", "\"%c/%06u\""), name, number);
    }
    world_apply(world, text);
}

static void counts_stay_exact_through_all_changes(void **state) {
    world_t *world = *state;
    uint64_t seed = 1;
    for (unsigned step = 0; step < 500; step++) {
        state_bulk_delete_set(world->state, step / 50 % 2 ? 100 : 2000);
        change_random(world, &seed);
        unsigned low = (unsigned) (random_next(&seed) % 4000);
        count_checked(world, low, low + 1 + (unsigned) (random_next(&seed) % 4000));
        count_checked(world, 0, 5000);
        assert_int_equal(state_clear(world->state, 50), 0);
        if (step % 40 == 0)
            world_flush(world);
    }
    assert_true(world->state->counts.learned > 100);
}

static void segments_are_joined_when_there_are_too_many(void **state) {
    world_t *world = *state;
    char text[96];
    world_fill(world, "a/", 140000, "\"\"");
    for (unsigned at = 0; at < 140000; at += 32) {
        snprintf(text, sizeof text, CALL("range", "\"a/%06u\", \"a/%06u\", {\"count_only\": true}"),
                 at, at + 32);
        assert_non_null(strstr(world_query(world, text), "count: 32,"));
    }
    assert_in_range(world->state->counts.count, 2048, 4096);
    QUERY(COUNT_ALL, "{pairs: [], count: 140000, more: false, revision: 140000}");
}

/* ---- large values ---- */

static size_t bytes_read;

static int counted_read(fs_file_t *file, void *out, size_t size, uint64_t offset, size_t *got) {
    bytes_read += size;
    return fs_posix()->pread(file, out, size, offset, got);
}

static void only_what_is_asked_for_reads_a_large_value(void **state) {
    static const char *const reads[] = {
        CALL("exists", "\"d/000001\""),
        CALL("list", "\"d\", {\"keys_only\": true}"),
        CALL("list", "\"c\""),
        CALL("range", "\"\", \"\", {\"keys_only\": true, \"limit\": 2}"),
        COUNT_ALL,
        CALL("txn",
             "[[\"d/000002\", \"index\", \">\", 0], [\"d/000003\", \"value\", \">\", \"x\"]], "
             "[[\"exists\", [\"d/000002\"]]], [[\"get\", [\"d/000002\"]]]"),
    };
    temp_dir_t dir;
    world_t world;
    kv_t *kv;
    fs_t fs = *fs_posix();
    (void) state;
    fs.pread = counted_read;
    temp_dir_make(&dir);
    assert_int_equal(kv_leveldb_open_sized(&kv, dir.path, true, &fs, &(kv_leveldb_sizes_t){0}), 0);
    world_open(&world, kv);
    world_fill(&world, "d/", 6, "\"x\"*500000, {\"ttl_ms\": 10}");
    world_flush(&world);
    heads_free(&world.state->heads);
    bytes_read = 0;
    for (size_t i = 0; i < sizeof reads / sizeof *reads; i++)
        world_query(&world, reads[i]);
    assert_string_equal(world_apply(&world, CALL("delete", "\"d/000000\"")), "{revision: 7}");
    assert_non_null(strstr(world_apply(&world, CALL("txn", "[], [[\"delete_tree\", [\"d\"]], "
                                                           "[\"get\", [\"no\"]]], []")),
                           "KEY_NOT_FOUND"));
    assert_in_range(bytes_read, 0, 2 * KV_START_BYTES); /* for the compare of a value */
    world_query(&world, CALL("list", "\"d\", {\"limit\": 1}"));
    assert_in_range(bytes_read, 500000, 900000);
    assert_int_equal(world_expire(&world, 100), 5);
    assert_in_range(bytes_read, 500000, 999999);
    world_close(&world);
    assert_int_equal(fs.remove_tree(fs.self, dir.path), 0);
}

/* Otherwise a turn would serve over a hundred such reads, which takes seconds if their gap cannot
 * be kept, as during a flush that writes the same keys again. */
static void crossing_tombstones_counts_as_effort(void **state) {
    (void) state;
    temp_dir_t dir;
    world_t world;
    kv_t *kv;
    temp_dir_make(&dir);
    kv_leveldb_sizes_t sizes = {.no_upkeep = true};
    assert_int_equal(kv_leveldb_open_sized(&kv, dir.path, true, fs_posix(), &sizes), 0);
    world_open(&world, kv);
    kv_batch_t *batch = kv_batch_new(kv);
    for (unsigned i = 0; i < 100000; i++) {
        char key[16];
        int size = snprintf(key, sizeof key, "%cd/%06u", PREFIX_USER, i);
        kv_batch_delete(batch, (slice_t){(const uint8_t *) key, (size_t) size});
    }
    assert_int_equal(kv_commit(kv, &batch, false), 0);
    uint64_t effort = effort_of(&world, CALL("range", "\"d/\", \"d0\", {\"limit\": 1}"));
    world_close(&world);
    temp_dir_remove(&dir);
    assert_true(effort > 100000); /* no machine takes less than a nanosecond for each */
}

/* ---- transactions ---- */

#define READ_TXN(options) CALL("txn", "[], [[\"exists\", [\"k\"]]], [], {" options "}")
#define FOUND(revision)                                                                            \
    "{succeeded: true, results: [{exists: true, revision: " revision "}], revision: " revision "}"

static void a_transaction_without_writes_checks_its_seq_and_fence(void **state) {
    world_t *world = *state;
    world_apply(world, CALL("put", "\"k\", \"v\", {\"client\": \"c\", \"seq\": 1}"));
    world_apply(world, CALL("lock", "\"l\", {\"ttl_ms\": 1000}"));
    uint64_t digest = state_digest(world->state);
    QUERY(READ_TXN("\"client\": \"c\", \"seq\": 1"), "INVALID_ARGUMENT");
    QUERY(READ_TXN("\"client\": \"c\", \"seq\": 2"), FOUND("2"));
    QUERY(READ_TXN("\"fence\": [\"l\", 1]"), FOUND("2"));
    QUERY(READ_TXN("\"fence\": [\"l\", 2]"), "LOCK_LOST");
    assert_true(state_digest(world->state) == digest);
    world_apply(world, CALL("put", "\"k\", \"w\""));
    QUERY(READ_TXN("\"client\": \"c\", \"seq\": 2"), FOUND("3")); /* no answer was stored */
}

/* ---- pages of the etcd port ---- */

#define KEYS_PAGE CALL("range", "\"k/%06u\", \"l\", {\"revision\": 3000, \"keys_only\": true, %s}")

/* Reads the 3,000 keys in attempts with the least effort that storage ever allows. */
static void short_pages_read(world_t *world, const char *options) {
    unsigned next = 0;
    for (unsigned attempts = 0; next < 3000; attempts++) {
        char text[160];
        (void) snprintf(text, sizeof text, KEYS_PAGE, next, options);
        assert_true(attempts < 100);
        int rc = slice_try(world, text, 512U << 10);
        if (rc == DRAX_EAGAIN)
            continue; /* it is counting */
        assert_int_equal(rc, 0);
        const char *page = (const char *) world->text.data;
        for (const char *at = page; (at = strstr(at, "k/")); at++)
            assert_int_equal(strtoul(at + 2, NULL, 10), next++);
        assert_non_null(strstr(page, next < 3000 ? "more: true" : "more: false"));
    }
}

static void a_later_page_ends_early_instead_of_waiting_for_a_flush(void **state) {
    world_t *world = *state;
    char native[160];
    (void) snprintf(native, sizeof native, KEYS_PAGE, 0U, "\"count\": false");
    world_fill(world, "k/", 3000, "\"v\"");
    for (unsigned round = 0; round < 2; round++) { /* in the present, and in the past */
        short_pages_read(world, "\"pinned\": true, \"count\": false");
        short_pages_read(world, "\"pin\": true");
        assert_int_equal(slice_try(world, native, 512U << 10), DRAX_EBUDGET);
        world_apply(world, CALL("delete", "\"k/001000\""));
    }
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, world_bounded_setup, world_teardown)
    const struct CMUnitTest tests[] = {
        TEST(a_range_without_a_count_visits_its_page_alone),
        TEST(the_next_page_does_not_count_everything_again),
        TEST(a_count_continues_in_slices_while_keys_are_written),
        TEST(counts_stay_exact_through_all_changes),
        TEST(segments_are_joined_when_there_are_too_many),
        cmocka_unit_test(only_what_is_asked_for_reads_a_large_value),
        cmocka_unit_test(crossing_tombstones_counts_as_effort),
        TEST(a_transaction_without_writes_checks_its_seq_and_fence),
        cmocka_unit_test_setup_teardown(a_later_page_ends_early_instead_of_waiting_for_a_flush,
                                        world_past_setup, world_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

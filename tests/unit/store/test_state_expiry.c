/* test_state_expiry.c: many keys that are due together are each looked at once. */
#include <limits.h>
#include <stdio.h>

#include "broker/error.h"
#include "tests/unit/store/state_helper.h"

#define KEYS 10000u
#define BATCH (4 * EXPIRY_BATCH)
#define DUE_MS 1005u

static world_t world;
static kv_t *faulty;    /* the world owns it */
static long calls_left; /* of that store */

static void key_put(const char *directory, unsigned number) {
    char command[96];
    (void) snprintf(command, sizeof command,
                    "[0, 1, \"put\", [\"%s/%05u\", \"v\", {\"ttl_ms\": 5}]]", directory, number);
    world_apply(&world, command);
}

static int setup(void **unused) {
    (void) unused;
    calls_left = LONG_MAX;
    faulty = kv_faulty_new(kv_in_memory(), &calls_left, DRAX_EIO);
    world_open(&world, faulty);
    world.time_ms = DUE_MS - 5;
    world_level(&world, LEVEL_BOUNDS, false);
    for (unsigned i = 0; i < KEYS; i++)
        key_put("m", i);
    world_flush(&world);
    return 0;
}

static int teardown(void **unused) {
    (void) unused;
    world_close(&world);
    return 0;
}

static void the_search_resumes_where_it_ended(void **unused) {
    (void) unused;
    uint64_t due_ms;
    long before = calls_left;
    assert_int_equal(world_expire(&world, DUE_MS), BATCH);
    assert_int_equal(world_expire(&world, DUE_MS), BATCH);
    assert_int_equal(state_next_expiry(world.state, &due_ms), 0);
    assert_int_equal(due_ms, DUE_MS);
    assert_in_range(before - calls_left, 2 * BATCH, 2 * BATCH + 100);
}

/* An iterator for each lease would read the same table blocks again and again. */
static void leases_that_end_together_share_an_iterator(void **unused) {
    (void) unused;
    char command[96];
    while (world_expire(&world, DUE_MS))
        continue;
    for (unsigned lease = 1; lease <= BATCH / 2; lease++) {
        world_apply(&world, "[0, 1, \"lease_grant\", [5]]");
        (void) snprintf(command, sizeof command,
                        "[0, 1, \"put\", [\"%u\", \"v\", {\"lease\": %u}]]", lease, lease);
        world_apply(&world, command);
    }
    world_flush(&world);
    unsigned before = kv_faulty_iterators(faulty);
    assert_int_equal(world_expire(&world, 2 * (uint64_t) DUE_MS), BATCH / 2);
    assert_int_equal(state_keys(world.state), 0);
    assert_in_range(kv_faulty_iterators(faulty) - before, 1, 10);
}

/* As when a proposal is lost, and keys come and go before the next one. */
static void keys_before_the_mark_are_not_missed(void **unused) {
    (void) unused;
    buffer_t block = {0};
    size_t count;
    assert_int_equal(state_expire_block(world.state, DUE_MS, 0, &block, &count), 0);
    buffer_free(&block);
    key_put("a", 0);
    for (unsigned i = 0; i < BATCH; i++) {
        char command[64];
        (void) snprintf(command, sizeof command, "[0, 1, \"delete\", [\"m/%05u\"]]", i);
        world_apply(&world, command);
    }
    assert_int_equal(world_expire(&world, DUE_MS), BATCH);
    assert_string_equal(world_query(&world, "[0, 1, \"get\", [\"a/00000\"]]"), "KEY_NOT_FOUND");
    while (world_expire(&world, DUE_MS))
        continue;
    assert_int_equal(state_keys(world.state), 0);
}

int main(void) {
#define WORLD_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        WORLD_TEST(the_search_resumes_where_it_ended),
        WORLD_TEST(leases_that_end_together_share_an_iterator),
        WORLD_TEST(keys_before_the_mark_are_not_missed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

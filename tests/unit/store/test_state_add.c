/* test_state_add.c: the method add. */
#include <stdio.h>

#include "tests/unit/store/state_helper.h"

#define ADD(key, amount, options) "'add', ['" key "', '" amount "', {" options "}]"
#define MOST "9223372036854775807"
#define LEAST "-9223372036854775808"
#define REFUSED "INVALID_ARGUMENT"

/* With lease 1, which is granted early so that the later ones have small numbers too. */
static int setup(void **state) {
    const int rc = world_bounded_setup(state);
    if (rc == 0) {
        world_apply(*state, "'lease_grant', [9000]");
        world_level(*state, CLUSTER_VERSION_6, false);
    }
    return rc;
}

static void it_counts_in_64_bits(void **state) {
    world_t *world = *state;
    APPLY(ADD("n", "-1", ""), "{value: '-1', index: 1, revision: 1}");
    APPLY(ADD("n", MOST, ""), "{value: '9223372036854775806', index: 2, revision: 2}");
    APPLY(ADD("n", "+01", ""), "{value: '" MOST "', index: 3, revision: 3}");
    APPLY(ADD("n", "1", ""), REFUSED);
    APPLY(ADD("m", LEAST, ""), "{value: '" LEAST "', index: 4, revision: 4}");
    APPLY(ADD("m", "-1", ""), REFUSED);
    world_flush(world);
    APPLY(ADD("n", LEAST, ""), "{value: '-1', index: 5, revision: 5}");
}

static void what_is_no_number_is_refused(void **state) {
    static const char *const values[] = {"",
                                         " ",
                                         "-",
                                         "1.5",
                                         "0x10",
                                         "1 2",
                                         "9223372036854775808",
                                         "00000000000000000000000000000001"};
    world_t *world = *state;
    char command[128];
    for (size_t i = 0; i < sizeof values / sizeof *values; i++) {
        snprintf(command, sizeof command, ADD("absent", "%s", ""), values[i]);
        APPLY(command, REFUSED);
        snprintf(command, sizeof command, "'put', ['n', '%s']", values[i]);
        world_apply(world, command);
        APPLY(ADD("n", "1", ""), REFUSED);
        world_flush(world);
        APPLY(ADD("n", "1", ""), REFUSED);
        assert_int_equal(state_revision(world->state), i + 1);
    }
}

static void a_retry_is_applied_once(void **state) {
    world_t *world = *state;
    for (int i = 0; i < 2; i++)
        APPLY(ADD("n", "-5", "'client': 'c', 'seq': 1"), "{value: '-5', index: 1, revision: 1}");
    APPLY(ADD("n", "-6", "'client': 'c', 'seq': 1"), REFUSED);
    world_apply(world, ADD("n", "1", ""));
    world_flush(world);
    APPLY(ADD("n", "-5", "'client': 'c', 'seq': 1"), "{value: '-5', index: 1, revision: 1}");
    QUERY("'get', ['n']", "{key: \"n\", value: '-4', index: 2, revision: 2}");
}

static void only_a_permanent_key_gets_the_ttl(void **state) {
    world_t *world = *state;
    world_apply(world, "'put', ['leased', '1', {'lease': 1}]");
    world_apply(world, "'put', ['n', '1']");
    world_apply(world, ADD("n", "1", "'ttl_ms': 500"));
    world->time_ms = 100;
    world_apply(world, ADD("n", "1", "'ttl_ms': 5000"));
    world_apply(world, ADD("n", "1", ""));
    world_apply(world, ADD("leased", "1", "'ttl_ms': 500"));
    QUERY("'get', ['n']", "{key: \"n\", value: '4', index: 5, revision: 6, ttl_ms: 400}");
    QUERY("'get', ['leased']",
          "{key: \"leased\", value: '2', index: 6, revision: 6, ttl_ms: 8900, lease: 1}");
}

static void a_locked_counter_needs_the_fence_and_stays(void **state) {
    world_t *world = *state;
    world_apply(world, "'lock', ['n', {'ttl_ms': 500}]");
    APPLY(ADD("n", "1", ""), "CANNOT_LOCK");
    APPLY(ADD("n", "1", "'fence': ['n', 0]"), "LOCK_LOST");
    APPLY(ADD("n", "1", "'fence': ['n', 2], 'ttl_ms': 9"), REFUSED);
    APPLY(ADD("n", "1", "'fence': ['n', 2]"), "{value: '1', index: 2, revision: 2}");
    world_apply(world, "'unlock', ['n', 2]");
    QUERY("'get', ['n']", "{key: \"n\", value: '1', index: 3, revision: 3}");
}

static void a_transaction_adds_all_or_nothing(void **state) {
    world_t *world = *state;
    APPLY("'txn', [[], [[" ADD("n", "3", "") "], [" ADD("n", "3", "") "]], []]",
          "{succeeded: true, results: [{value: '3', index: 1, revision: 1}, "
          "{value: '6', index: 1, revision: 1}], revision: 1}");
    APPLY("'txn', [[], [[" ADD("n", "1", "") "], [" ADD("n", MOST, "") "]], []]", REFUSED);
    QUERY("'get', ['n']", "{key: \"n\", value: '6', index: 1, revision: 1}");
}

/* A release deletes the other keys on the lease of the lock, so it needs the right to do that. */
static void it_needs_to_read_and_write_but_releases_nothing(void **state) {
    world_t *world = *state;
    world_level(world, CLUSTER_VERSION_6, true);
    world->sender = (sender_t){.kind = SENDER_LOCAL};
    world_apply(world, "'role_add', ['blind']");
    world_apply(world, "'role_grant', ['blind', 'n', 'o', {'right': 'write_only'}]");
    world_apply(world, "'user_add', ['blind', {'roles': ['blind']}]");
    world_apply(world, "'user_add', ['reader', {'read': ['n']}]");
    world_apply(world, "'user_add', ['writer', {'write': ['n']}]");
    assert_true(world_admits(world, "blind", "'put', ['n', '1']"));
    assert_false(world_admits(world, "blind", ADD("n", "1", "")));
    assert_false(world_admits(world, "reader", ADD("n", "1", "")));
    world->sender = sender_named(slice_of_text("writer"));
    world_apply(world, "'lock', ['n', {'ttl_ms': 500}]");
    world->sender = (sender_t){.kind = SENDER_LOCAL};
    world_apply(world, "'put', ['foreign', '', {'lease': 2}]");
    assert_false(world_admits(world, "writer", "'unlock', ['n', 2]"));
    assert_true(world_admits(world, "writer", ADD("n", "1", "'fence': ['n', 2]")));
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, world_teardown)
    const struct CMUnitTest tests[] = {
        TEST(it_counts_in_64_bits),
        TEST(what_is_no_number_is_refused),
        TEST(a_retry_is_applied_once),
        TEST(only_a_permanent_key_gets_the_ttl),
        TEST(a_locked_counter_needs_the_fence_and_stays),
        TEST(a_transaction_adds_all_or_nothing),
        TEST(it_needs_to_read_and_write_but_releases_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

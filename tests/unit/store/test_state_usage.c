/* test_state_usage.c: users share the pools of lock waiters and of stored answers. */
#include <stdio.h>

#include "store/state/internal.h"
#include "tests/unit/store/state_helper.h"

#define LOCK CALL("lock", "\"l\", {\"ttl_ms\": 1000}")
#define ZEROS "00000000000000000000000000000000000000000000000000000000000000"

static void as_user(world_t *world, uint8_t key) {
    world->sender = (sender_t){.kind = SENDER_USER, .key = {{key}}};
}

/* The user "a" has the public keys 1 and 2, and "b" has the public key 3. */
static void users_add(world_t *world) {
    world_level(world, LEVEL_BOUNDS, true);
    world->sender = (sender_t){.kind = SENDER_LOCAL};
    world_add(world,
              CALL("user_add",
                   "\"a\", {\"write\": [\"/\"], \"keys\": [\"01" ZEROS "\", \"02" ZEROS "\"]}"),
              1);
    world_add(world, CALL("user_add", "\"b\", {\"write\": [\"/\"], \"keys\": [\"03" ZEROS "\"]}"),
              1);
    assert_string_equal(world_commit(world), "OK*2");
}

static void one_user_cannot_take_all_waiter_slots(void **state) {
    world_t *world = *state;
    users_add(world);
    world_apply(world, LOCK);
    for (unsigned i = 0; i < LIMIT_WAITERS / 2 / 4096; i++) {
        as_user(world, 1 + i % 2);
        world_add(world, LOCK, 4096);
        assert_string_equal(world_commit(world), "waits*4096");
    }
    assert_string_equal(world_apply(world, LOCK), "UNAVAILABLE");
    usage_free(&world->state->usage); /* as after a restart */
    assert_string_equal(world_apply(world, LOCK), "UNAVAILABLE");
    as_user(world, 3);
    assert_string_equal(world_apply(world, LOCK), "waits 32769");
}

static void a_grant_that_is_rolled_back_frees_no_waiter_slot(void **state) {
    world_t *world = *state;
    const char *large = CALL("lock", "\"l\", {\"ttl_ms\": 1000, \"value\": \"x\"*8388608}");
    world_apply(world, LOCK);
    world_add(world, large, 9);
    assert_string_equal(world_commit(world), "waits*8 UNAVAILABLE*1");
    assert_string_equal(world_apply(world, CALL("txn", "[], [[\"delete\", [\"l\"]], "
                                                       "[\"get\", [\"no\"]]], [], "
                                                       "{\"fence\": [\"l\", 1]}")),
                        "KEY_NOT_FOUND");
    assert_string_equal(world_apply(world, LOCK), "UNAVAILABLE");
    world_apply(world, CALL("unlock", "\"l\", 1"));
    assert_string_equal(world_apply(world, LOCK), "waits 9");
}

static void removing_a_user_ends_its_waiters(void **state) {
    world_t *world = *state;
    users_add(world);
    world_apply(world, LOCK);
    for (uint8_t key = 1; key <= 3; key++) {
        as_user(world, key);
        world_apply(world, LOCK);
    }
    world->sender = (sender_t){.kind = SENDER_LOCAL};
    world_apply(world, CALL("user_remove", "\"a\""));
    assert_string_equal(world_settled(world), "1 PERMISSION_DENIED; 2 PERMISSION_DENIED; ");
    assert_int_equal(world->state->meta.waiters, 1);
}

static void changing_users_does_not_visit_the_waiters_of_others(void **state) {
    const unsigned waiters = 4096;
    world_t *world = *state;
    users_add(world);
    world_apply(world, LOCK);
    as_user(world, 1);
    world_add(world, LOCK, waiters);
    assert_string_equal(world_commit(world), "waits*4096");
    uint64_t effort = state_effort(world->state);
    world->sender = (sender_t){.kind = SENDER_LOCAL};
    world_apply(world, CALL("user_remove", "\"b\""));
    as_user(world, 2);
    world_apply(world, LOCK);
    assert_int_equal(world->state->meta.waiters, waiters + 1);
    assert_in_range(state_effort(world->state) - effort, 0, waiters * LIMIT_KEY_COST_BYTES / 4);
}

/* A transaction that writes, and reads `key`. */
static const char *txn_once(world_t *world, const char *key, unsigned seq) {
    char text[192];
    snprintf(text, sizeof text,
             CALL("txn", "[], [[\"put\", [\"w\", \"\"]], [\"get\", [\"%s\"]]], [], "
                         "{\"client\": \"c\", \"seq\": %u}"),
             key, seq);
    world_add(world, text, 1);
    return world_commit(world);
}

static void stored_answers_are_bounded_and_never_dropped_early(void **state) {
    world_t *world = *state;
    users_add(world);
    as_user(world, 1);
    world_apply(world, CALL("put", "\"large\", \"x\"*16777216"));
    for (unsigned seq = 1; seq <= 16; seq++)
        assert_string_equal(txn_once(world, "large", seq), "OK*1");
    uint64_t revision = state_revision(world->state);
    assert_string_equal(txn_once(world, "large", 17), "UNAVAILABLE*1");
    usage_free(&world->state->usage); /* as after a restart */
    assert_string_equal(txn_once(world, "large", 17), "UNAVAILABLE*1");
    assert_string_equal(txn_once(world, "large", 1), "OK*1");
    assert_int_equal(state_revision(world->state), revision);
    assert_string_equal(txn_once(world, "w", 17), "OK*1");
    as_user(world, 3);
    assert_string_equal(txn_once(world, "large", 1), "OK*1");
    world->time_ms += (uint64_t) 2 * SESSION_IDLE_MS;
    for (unsigned i = 0; i < 20; i++)
        world_apply(world, CALL("put", "\"w\", \"\""));
    as_user(world, 1);
    assert_string_equal(txn_once(world, "large", 18), "OK*1");
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, world_bounded_setup, world_teardown)
    const struct CMUnitTest tests[] = {
        TEST(one_user_cannot_take_all_waiter_slots),
        TEST(a_grant_that_is_rolled_back_frees_no_waiter_slot),
        TEST(removing_a_user_ends_its_waiters),
        TEST(changing_users_does_not_visit_the_waiters_of_others),
        TEST(stored_answers_are_bounded_and_never_dropped_early),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

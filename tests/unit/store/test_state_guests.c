/* test_state_guests.c: requests of etcd clients while the etcd port's logins are off. */
#include "tests/unit/store/state_helper.h"

#define PUT(seq) "[0, 1, \"put\", [\"k\", \"v\", {\"client\": \"c\", \"seq\": " #seq "}]]"

/* Changes the cluster's policy, and makes the sender what a gateway makes of the user u then. */
static void logins_set(world_t *world, bool on) {
    config_t config = *state_config(world->state);
    config.etcd_open = !on;
    const entry_t entry = {.index = state_applied(world->state) + 1,
                           .term = 1,
                           .kind = ENTRY_CONFIG,
                           .config = &config};
    state_applied_t applied;
    assert_int_equal(state_apply(world->state, &entry, &applied), 0);
    assert_true(applied.access_changed);
    world->sender.guest = !on;
}

static void applied_up_to(world_t *world, const char *command, uint64_t revision) {
    assert_int_equal(world_apply(world, command)[0], '{');
    assert_int_equal(state_revision(world->state), revision);
}

static int setup(void **state) {
    int rc = world_bounded_setup(state);
    if (rc)
        return rc;
    world_t *world = *state;
    world_level(world, CLUSTER_VERSION_4, true);
    world->sender = (sender_t){.kind = SENDER_LOCAL};
    applied_up_to(world, "[0, 1, \"user_add\", [\"u\", {\"write\": [\"k\"]}]]", 0);
    world->sender = sender_named(slice_of_text("u"));
    return 0;
}

static void a_gateway_that_is_behind_lets_no_guest_in(void **state) {
    world_t *world = *state;
    world->sender.guest = true;
    assert_string_equal(world_apply(world, PUT(1)), "UNAVAILABLE");
    world->sender.guest = false;
    applied_up_to(world, PUT(1), 1);
}

static void a_retry_across_a_change_is_applied_once(void **state) {
    world_t *world = *state;
    applied_up_to(world, PUT(1), 1);
    logins_set(world, false);
    applied_up_to(world, PUT(1), 1);
    applied_up_to(world, PUT(2), 2);
    logins_set(world, true);
    applied_up_to(world, PUT(1), 2);
    applied_up_to(world, PUT(2), 2);
    applied_up_to(world, PUT(3), 3);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_gateway_that_is_behind_lets_no_guest_in),
        TEST(a_retry_across_a_change_is_applied_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* test_state_lease_ids.c: where lease ids, lock tokens and restored revisions begin. */
#include "broker/message/block.h"
#include "store/state/internal.h"
#include "tests/unit/store/state_helper.h"

#define TODAY_US UINT64_C(1790000000000000)
#define NODE 77U
#define GRANT "[0, 1, \"lease_grant\", [60000]]"
#define LOCK "[0, 1, \"lock\", [\"job\", {\"ttl_ms\": 60000}]]"

/* Applies the first block of a gateway, and returns the last id that was given out. */
static uint64_t id_after(world_t *world, uint64_t node, uint64_t boot, const char *request) {
    state_applied_t applied;
    assert_int_equal(world_block_of(world, node, boot, 1, 0, request, &applied), 0);
    assert_false(applied.skipped);
    return world->state->meta.granted;
}

static uint64_t first_id(uint64_t node, uint64_t boot, const char *request) {
    void *world;
    assert_int_equal(world_bounded_setup(&world), 0);
    world_level(world, CLUSTER_VERSION_3, false);
    uint64_t id = id_after(world, node, boot, request);
    assert_int_equal(world_teardown(&world), 0);
    return id;
}

static void a_new_cluster_begins_at_the_wall_clock(void **unused) {
    (void) unused;
    assert_int_equal(first_id(NODE, TODAY_US, GRANT), TODAY_US + 1);
    assert_int_equal(first_id(NODE, TODAY_US + 500, LOCK), TODAY_US + 501);
}

static void later_ids_do_not_depend_on_a_clock(void **state) {
    world_level(*state, CLUSTER_VERSION_3, false);
    assert_int_equal(id_after(*state, NODE, TODAY_US, GRANT), TODAY_US + 1);
    assert_int_equal(id_after(*state, NODE, 2 * TODAY_US, LOCK), TODAY_US + 2);
    assert_int_equal(id_after(*state, NODE + 1, 1, GRANT), TODAY_US + 3);
}

/* A later cluster with a correct clock has higher ids. */
static void with_a_wrong_clock_the_node_id_decides(void **unused) {
    (void) unused;
    const uint64_t boots[] = {1, 20000000, LIMIT_INTEGER - 1, LIMIT_INTEGER + 1};
    for (size_t i = 0; i < sizeof boots / sizeof *boots; i++) {
        uint64_t id = first_id(UINT32_MAX, boots[i], GRANT);
        assert_true(id < TODAY_US);
        assert_true(id - first_id(UINT32_MAX - 1, boots[i], GRANT) > 100000);
        assert_true(first_id(1, boots[i], GRANT) > 100000);
    }
}

static void an_upgraded_cluster_continues_its_ids(void **state) {
    assert_int_equal(id_after(*state, NODE, TODAY_US, GRANT), 1);
    world_level(*state, CLUSTER_VERSION_3, false);
    assert_int_equal(id_after(*state, NODE, TODAY_US + 1, LOCK), 2);
}

static void restored_revisions_follow_the_clock(void **unused) {
    (void) unused;
    const uint64_t skip = 1000000000, clock = UINT64_C(1138720000000); /* at TODAY_US */
    assert_int_equal(state_revision_by_clock(5, skip, TODAY_US, NODE), clock + skip);
    assert_int_equal(state_revision_by_clock(0, skip, TODAY_US + 1000000, NODE),
                     clock + 50000 + skip);
    assert_int_equal(state_revision_by_clock(2 * clock, skip, TODAY_US, NODE),
                     2 * clock + 720000000 + skip);
    const uint64_t wrong_us[] = {0, UINT64_C(1760000000000000), 3 * TODAY_US};
    for (size_t i = 0; i < sizeof wrong_us / sizeof *wrong_us; i++) {
        assert_int_equal(state_revision_by_clock(5, skip, wrong_us[i], NODE), NODE + skip);
        assert_int_equal(state_revision_by_clock(clock, skip, wrong_us[i], NODE),
                         clock + NODE + skip);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_new_cluster_begins_at_the_wall_clock),
        cmocka_unit_test_setup_teardown(later_ids_do_not_depend_on_a_clock, world_bounded_setup,
                                        world_teardown),
        cmocka_unit_test(restored_revisions_follow_the_clock),
        cmocka_unit_test(with_a_wrong_clock_the_node_id_decides),
        cmocka_unit_test_setup_teardown(an_upgraded_cluster_continues_its_ids, world_bounded_setup,
                                        world_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

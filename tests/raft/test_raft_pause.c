/* test_raft_pause.c: a voter that is falling behind gets a pause, but only a short one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/raft/timed.h"

#define NODES 3U
#define SPREAD_MS 300U /* two heartbeats carry the request to every node */

static unsigned pausing(timed_t *cluster) {
    unsigned count = 0;
    for (uint64_t id = 1; id <= NODES; id++)
        count += raft_cluster_late(sim_node(&cluster->sim, id)->core);
    return count;
}

static timed_t *cluster_rested(void) {
    timed_t *cluster = timed_new(NODES, 1, 0);
    (void) timed_leader_await(cluster, 5000);
    timed_run(cluster, 10000);
    return cluster;
}

static void every_node_learns_of_a_late_leader_or_follower(void **unused) {
    (void) unused;
    timed_t *cluster = cluster_rested();
    for (uint64_t id = 1; id <= NODES; id++) {
        raft_late(sim_node(&cluster->sim, id)->core, true);
        timed_run(cluster, SPREAD_MS);
        assert_int_equal(pausing(cluster), NODES);
        raft_late(sim_node(&cluster->sim, id)->core, false);
        timed_run(cluster, SPREAD_MS);
        assert_int_equal(pausing(cluster), 0);
    }
    timed_destroy(&cluster);
}

static void a_node_that_stays_late_gets_one_pause(void **unused) {
    (void) unused;
    timed_t *cluster = cluster_rested();
    raft_late(sim_node(&cluster->sim, 1)->core, true);
    timed_run(cluster, 2900);
    assert_int_equal(pausing(cluster), NODES);
    timed_run(cluster, 100 + SPREAD_MS);
    for (unsigned i = 0; i < 300; i++) {
        assert_int_equal(pausing(cluster), 0);
        timed_run(cluster, 100);
    }
    timed_destroy(&cluster);
}

static void a_node_that_is_often_late_gets_only_what_it_has_earned(void **unused) {
    (void) unused;
    timed_t *cluster = cluster_rested();
    raft_t *core = sim_node(&cluster->sim, 1)->core;
    unsigned paused = 0;
    for (unsigned step = 0; step < 6000; step++) { /* late in three seconds of four */
        raft_late(core, step / 100 % 4);
        timed_run(cluster, TIMED_STEP_MS);
        paused += raft_cluster_late(core);
    }
    assert_in_range(paused, 6000 / 4 - 100, 6000 / 2); /* it was late in 6000 * 3 / 4 */
    timed_destroy(&cluster);
}

/* Its storage applies all that it has, so only the leader can see that it is behind. */
static void a_follower_that_is_late_with_storing_gets_one_pause(void **unused) {
    (void) unused;
    timed_t *cluster = cluster_rested();
    sim_node_t *leader = timed_leader_await(cluster, 0);
    cluster->disks[leader->id % NODES + 1].paused_ms = cluster->sim.now_ms + 10000;
    assert_int_equal(sim_propose(&cluster->sim, leader, "x"), 0);
    timed_run(cluster, 300);
    assert_int_equal(pausing(cluster), 0);
    timed_run(cluster, 200 + SPREAD_MS);
    assert_int_equal(pausing(cluster), NODES);
    timed_run(cluster, 3000);
    assert_int_equal(pausing(cluster), 0);
    timed_destroy(&cluster);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_node_learns_of_a_late_leader_or_follower),
        cmocka_unit_test(a_node_that_stays_late_gets_one_pause),
        cmocka_unit_test(a_node_that_is_often_late_gets_only_what_it_has_earned),
        cmocka_unit_test(a_follower_that_is_late_with_storing_gets_one_pause),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

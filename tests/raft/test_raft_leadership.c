/* test_raft_leadership.c: a leader steps down only if the others would do better without it. */
#include "actors/raft/core/internal.h"
#include "tests/raft/core_helper.h"
#include "tests/raft/timed.h"
#include "tests/support/test.h"

#define TIMEOUT_MS ((uint64_t) RAFT_ELECTION_TIMEOUT_MS)

/* Node 1 leads in term 2, and all disks are fast. */
static timed_t *cluster_led(unsigned voters, uint64_t seed) {
    timed_t *cluster = timed_new(voters, seed, 0);
    sim_node_t *first = sim_node(&cluster->sim, 1);
    raft_tick(first->core, cluster->sim.now_ms = raft_deadline_ms(first->core));
    sim_process(&cluster->sim, first);
    assert_ptr_equal(timed_leader_await(cluster, 0), first);
    timed_run(cluster, 1000 + 130 * seed);
    return cluster;
}

static raft_t *core_of(timed_t *cluster, uint64_t id) {
    return sim_node(&cluster->sim, id)->core;
}

static void propose(timed_t *cluster) {
    sim_node_t *leader = sim_leader(&cluster->sim);
    if (leader)
        (void) sim_propose(&cluster->sim, leader, "x");
}

static void work(timed_t *cluster, uint64_t duration_ms, uint64_t interval_ms) {
    for (uint64_t past_ms = 0; past_ms < duration_ms; past_ms += interval_ms) {
        propose(cluster);
        timed_run(cluster, interval_ms);
    }
}

static void disk_pause(timed_t *cluster, uint64_t id, uint64_t duration_ms) {
    cluster->disks[id].paused_ms = cluster->sim.now_ms + duration_ms;
}

static void stays_check(timed_t **cluster) {
    assert_int_equal(raft_role(core_of(*cluster, 1)), RAFT_LEADER);
    assert_int_equal(raft_term(core_of(*cluster, 1)), 2);
    timed_destroy(cluster);
}

static void replaced_check(timed_t **cluster) {
    const sim_node_t *leader = timed_leader_await(*cluster, 0);
    assert_int_not_equal(leader->id, 1);
    assert_int_equal(raft_term(leader->core), 3);
    timed_destroy(cluster);
}

/* ---- nobody would do better ---- */

/* The leader's disk is the slowest by a little. Once the clients stop, so does the log. */
static void stays_if_all_disks_are_slow(void **state) {
    (void) state;
    static const uint64_t syncs_ms[] = {450, 900, 2500, 6000}, intervals_ms[] = {50, 970, 3100};
    for (size_t i = 0; i < sizeof syncs_ms / sizeof *syncs_ms; i++)
        for (size_t j = 0; j < sizeof intervals_ms / sizeof *intervals_ms; j++) {
            timed_t *cluster = cluster_led(3, j);
            for (unsigned id = 1; id <= 3; id++)
                cluster->disks[id].sync_ms = syncs_ms[i] + (id == 1 ? 100 : 0);
            work(cluster, 30000, intervals_ms[j]);
            uint64_t last = raft_last_index(core_of(cluster, 1));
            timed_run(cluster, 20000);
            assert_int_equal(raft_last_index(core_of(cluster, 1)), last);
            assert_int_equal(raft_commit(core_of(cluster, 1)), last);
            stays_check(&cluster);
        }
}

/* All nodes apply an expensive entry. The followers learn of its commit later than the leader, so
 * they still write the next entry, which waits at the leader. They also finish a little earlier. */
static void stays_if_all_nodes_are_overloaded(void **state) {
    (void) state;
    timed_t *cluster = cluster_led(3, 1);
    for (uint64_t busy_ms = 500; busy_ms <= 10000; busy_ms += 500) {
        disk_pause(cluster, 1, busy_ms);
        work(cluster, 20, 20);
        disk_pause(cluster, 2, busy_ms - 400);
        disk_pause(cluster, 3, busy_ms - 400);
        timed_run(cluster, busy_ms);
        work(cluster, 3000, 100);
    }
    stays_check(&cluster);
}

static void stays_if_a_quorum_needs_its_stalled_disk(void **state) {
    (void) state;
    timed_t *cluster = cluster_led(3, 1);
    sim_crash(&cluster->sim, 3, 0);
    disk_pause(cluster, 1, 20000);
    work(cluster, 21000, 100);
    stays_check(&cluster);
}

/* The third follower is active, but its disk stalls too. */
static void stays_if_only_half_of_the_voters_are_faster(void **state) {
    (void) state;
    timed_t *cluster = cluster_led(4, 1);
    disk_pause(cluster, 1, 20000);
    disk_pause(cluster, 4, 20000);
    work(cluster, 19000, 100);
    stays_check(&cluster);
}

static void takes_no_sample_against_half_of_the_voters(void **state) {
    (void) state;
    timed_t *cluster = cluster_led(4, 1);
    sim_crash(&cluster->sim, 4, 0);
    disk_pause(cluster, 1, 20000);
    work(cluster, 5000, 5000);
    assert_int_equal(core_of(cluster, 1)->leading.sample.state, SAMPLE_NONE);
    stays_check(&cluster);
}

/* ---- the others would do better ---- */

static void steps_down_if_only_its_disk_stalls(void **state) {
    (void) state;
    for (unsigned seed = 0; seed < 8; seed++) {
        timed_t *cluster = cluster_led(3 + seed % 3, seed);
        disk_pause(cluster, 1, 60000);
        propose(cluster);
        timed_run(cluster, 3 * TIMEOUT_MS / 2 + 50);
        replaced_check(&cluster);
    }
}

static void steps_down_if_its_stall_outlasts_a_shared_one(void **state) {
    (void) state;
    timed_t *cluster = cluster_led(3, 1);
    disk_pause(cluster, 1, 60000);
    disk_pause(cluster, 2, 5000);
    disk_pause(cluster, 3, 5000);
    work(cluster, 5000 + 2 * TIMEOUT_MS, 100);
    replaced_check(&cluster);
}

static void steps_down_if_a_follower_needs_entries_from_its_stalled_disk(void **state) {
    (void) state;
    timed_t *cluster = cluster_led(3, 1);
    sim_crash(&cluster->sim, 3, 0);
    core_of(cluster, 1)->log.bytes_max = 0; /* it keeps no written entry in memory */
    work(cluster, 2000, 100);
    disk_pause(cluster, 1, 60000);
    sim_restart(&cluster->sim, 3);
    work(cluster, 2 * TIMEOUT_MS, 100);
    replaced_check(&cluster);
}

static void steps_down_if_its_entries_are_lost(void **state) {
    (void) state;
    static const uint64_t intervals_ms[] = {50, 4000};
    for (unsigned voters = 3; voters <= 5; voters++)
        for (size_t i = 0; i < 2; i++) {
            timed_t *cluster = cluster_led(voters, 1);
            cluster->loses_entries = 1;
            work(cluster, 4000, intervals_ms[i]);
            replaced_check(&cluster);
        }
}

/* The old leader has the longest log, and must not use it to overtake a slow election. */
static void does_not_come_back_while_its_entries_are_lost(void **state) {
    (void) state;
    for (uint64_t seed = 0; seed < 8; seed++) {
        timed_t *cluster = cluster_led(3, seed);
        for (unsigned id = 2; id <= 3; id++)
            cluster->disks[id].sync_ms = 200;
        cluster->loses_entries = 1;
        work(cluster, 5000, 5000);
        replaced_check(&cluster);
    }
}

/* ---- a narrow link is not a lossy one ---- */

/* Returns how long a leader waits while its followers, idle or not, acknowledge nothing. */
static uint64_t patience_ms(size_t entry_bytes, bool idle, uint64_t limit_ms) {
    raft_t *core = core_leader(3);
    core_acknowledge(core, 2, CORE_LAST + 1);
    core_acknowledge(core, 3, CORE_LAST + 1);
    payload_t *payload = payload_new(entry_bytes);
    assert_int_equal(raft_propose(core, 1, 1, payload), 0);
    payload_unref(&payload);
    uint64_t began_ms = core->now_ms;
    while (raft_role(core) == RAFT_LEADER && core->now_ms - began_ms < limit_ms) {
        core_write(core);
        for (uint64_t id = 2; id <= 3; id++) {
            message_t result = core_message(MESSAGE_HEARTBEAT_RESULT, id, 2);
            result.heartbeat_result.levels = LEVELS_SPOKEN;
            result.heartbeat_result.idle = idle;
            core_step(core, result);
        }
        raft_tick(core, core->now_ms + RAFT_HEARTBEAT_MS);
    }
    uint64_t waited_ms = core->now_ms - began_ms;
    raft_destroy(&core);
    return waited_ms;
}

static void waits_longer_for_a_large_entry(void **state) {
    (void) state;
    assert_in_range(patience_ms(100, true, 60000), 3200, 3400);
    assert_in_range(patience_ms(1000000, true, 60000), 11200, 11400);
    assert_int_equal(patience_ms(100, false, 60000), 60000);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(stays_if_all_disks_are_slow),
        cmocka_unit_test(stays_if_all_nodes_are_overloaded),
        cmocka_unit_test(stays_if_a_quorum_needs_its_stalled_disk),
        cmocka_unit_test(stays_if_only_half_of_the_voters_are_faster),
        cmocka_unit_test(takes_no_sample_against_half_of_the_voters),
        cmocka_unit_test(steps_down_if_only_its_disk_stalls),
        cmocka_unit_test(steps_down_if_its_stall_outlasts_a_shared_one),
        cmocka_unit_test(steps_down_if_a_follower_needs_entries_from_its_stalled_disk),
        cmocka_unit_test(steps_down_if_its_entries_are_lost),
        cmocka_unit_test(does_not_come_back_while_its_entries_are_lost),
        cmocka_unit_test(waits_longer_for_a_large_entry),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

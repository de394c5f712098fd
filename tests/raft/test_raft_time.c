/* test_raft_time.c: time without a leader counts for little, and elections do not stop the time. */
#include "tests/raft/core_helper.h"
#include "tests/raft/timed.h"
#include "tests/support/test.h"

#define NODES 3U
#define OUTAGE_MS 60000U
#define ELECTION_LIMIT_MS 10000U
/* A leader that is cut off needs an election timeout to notice it. */
#define NOTICE_MS (RAFT_ELECTION_TIMEOUT_MS + RAFT_HEARTBEAT_MS)

static timed_t *cluster_led(unsigned voters, sim_node_t **leader) {
    timed_t *cluster = timed_new(voters, 1, 0);
    *leader = timed_leader_await(cluster, ELECTION_LIMIT_MS);
    timed_run(cluster, 10000);
    return cluster;
}

/* Makes the leader write an entry, and returns the cluster time of that entry. */
static uint64_t stamp(timed_t *cluster, sim_node_t *leader) {
    assert_int_equal(sim_propose(&cluster->sim, leader, "x"), 0);
    uint64_t time_ms = raft_time_ms(leader->core);
    timed_run(cluster, RAFT_HEARTBEAT_MS);
    return time_ms;
}

static uint64_t time_of_next_leader(timed_t *cluster, uint64_t id) {
    const sim_node_t *leader = timed_leader_await(cluster, ELECTION_LIMIT_MS);
    assert_true(id == 0 || leader->id == id);
    return raft_time_ms(leader->core);
}

static void cut_off(timed_t *cluster, uint64_t id, bool cut) {
    for (uint64_t other = 1; other <= NODES; other++)
        cluster->sim.cut[id][other] = cluster->sim.cut[other][id] = cut;
}

static void a_surviving_follower_does_not_count_the_outage(void **unused) {
    (void) unused;
    sim_node_t *leader;
    timed_t *cluster = cluster_led(NODES, &leader);
    uint64_t away = leader->id % NODES + 1, survivor = away % NODES + 1;
    sim_crash(&cluster->sim, away, 0);
    uint64_t before_ms = stamp(cluster, leader);
    sim_crash(&cluster->sim, leader->id, 0);
    timed_run(cluster, OUTAGE_MS);
    sim_restart(&cluster->sim, away);
    assert_in_range(time_of_next_leader(cluster, survivor) - before_ms, RAFT_TIME_GAP_MS,
                    RAFT_TIME_GAP_MS + RAFT_HEARTBEAT_MS);
    timed_destroy(&cluster);
}

static void a_leader_that_was_cut_off_does_not_count_the_outage(void **unused) {
    (void) unused;
    sim_node_t *leader;
    timed_t *cluster = cluster_led(NODES, &leader);
    sim_crash(&cluster->sim, leader->id % NODES + 1, 0);
    cut_off(cluster, leader->id, true);
    uint64_t before_ms = stamp(cluster, leader); /* only this node has the entry, so it wins */
    timed_run(cluster, OUTAGE_MS);
    cut_off(cluster, leader->id, false);
    assert_in_range(time_of_next_leader(cluster, leader->id) - before_ms, RAFT_TIME_GAP_MS,
                    RAFT_TIME_GAP_MS + NOTICE_MS);
    timed_destroy(&cluster);
}

static void a_restarted_node_does_not_count_its_wait_for_a_quorum(void **unused) {
    (void) unused;
    sim_node_t *leader;
    timed_t *cluster = cluster_led(NODES, &leader);
    uint64_t first = leader->id, second = first % NODES + 1;
    sim_crash(&cluster->sim, second, 0);
    uint64_t before_ms = stamp(cluster, leader);
    sim_crash(&cluster->sim, first, 0);
    sim_crash(&cluster->sim, second % NODES + 1, 0);
    sim_restart(&cluster->sim, first);
    timed_run(cluster, OUTAGE_MS);
    sim_restart(&cluster->sim, second);
    assert_int_equal(time_of_next_leader(cluster, first), before_ms + RAFT_TIME_GAP_MS);
    timed_destroy(&cluster);
}

/* An only voter stays the leader, so no election follows its pause. */
static void paused_nodes_do_not_count_the_pause(void **unused) {
    (void) unused;
    for (unsigned voters = 1; voters <= NODES; voters++) {
        sim_node_t *leader;
        timed_t *cluster = cluster_led(voters, &leader);
        uint64_t before_ms = raft_time_ms(leader->core);
        cluster->sim.now_ms += OUTAGE_MS / 2;
        timed_run(cluster, TIMED_STEP_MS);
        assert_in_range(time_of_next_leader(cluster, 0), before_ms,
                        before_ms + RAFT_TIME_GAP_MS + RAFT_HEARTBEAT_MS);
        timed_destroy(&cluster);
    }
}

/* The follower still answers heartbeats, so the leader stays, but no renewal could be committed. */
static void a_leader_that_cannot_commit_does_not_count_that_time(void **unused) {
    (void) unused;
    sim_node_t *leader;
    timed_t *cluster = cluster_led(NODES, &leader);
    uint64_t away = leader->id % NODES + 1, stalled = away % NODES + 1;
    sim_crash(&cluster->sim, away, 0);
    cluster->disks[stalled].paused_ms = cluster->sim.now_ms + OUTAGE_MS;
    uint64_t before_ms = stamp(cluster, leader);
    while (cluster->sim.now_ms < cluster->disks[stalled].paused_ms)
        (void) stamp(cluster, leader);
    uint64_t after_ms = time_of_next_leader(cluster, leader->id);
    assert_in_range(after_ms - before_ms, RAFT_TIME_GAP_MS / 2, RAFT_TIME_GAP_MS + NOTICE_MS);
    assert_true(raft_time_ms(cluster->sim.nodes[stalled].core) <= after_ms + RAFT_TIME_GAP_MS);
    timed_run(cluster, OUTAGE_MS);
    assert_in_range(raft_time_ms(leader->core) - after_ms, OUTAGE_MS - NOTICE_MS, OUTAGE_MS);
    timed_destroy(&cluster);
}

/* Each leader fails just after its election. No time is lost, so leases still end. */
static void time_passes_under_a_flapping_leader(void **unused) {
    (void) unused;
    sim_node_t *leader;
    timed_t *cluster = cluster_led(NODES, &leader);
    uint64_t before_ms = raft_time_ms(leader->core), began_ms = cluster->sim.now_ms;
    for (unsigned i = 0; i < 50; i++) {
        uint64_t id = leader->id;
        sim_crash(&cluster->sim, id, 0);
        sim_restart(&cluster->sim, id);
        cut_off(cluster, id, true);
        leader = timed_leader_await(cluster, ELECTION_LIMIT_MS);
        cut_off(cluster, id, false);
        timed_run(cluster, RAFT_HEARTBEAT_MS);
    }
    uint64_t passed_ms = cluster->sim.now_ms - began_ms;
    assert_in_range(raft_time_ms(leader->core) - before_ms, passed_ms * 9 / 10, passed_ms);
    timed_destroy(&cluster);
}

static void heartbeat_comes(raft_t *core, uint64_t time_ms) {
    message_t heartbeat = core_message(MESSAGE_HEARTBEAT, 2, 1);
    heartbeat.heartbeat.time_ms = time_ms;
    core_step(core, heartbeat);
}

static uint64_t time_after_election(raft_t *core) {
    core_step(core, core_message(MESSAGE_TIMEOUT_NOW, 2, raft_term(core)));
    core_write(core);
    message_t vote = core_message(MESSAGE_VOTE_RESULT, 3, raft_term(core));
    vote.vote_result.granted = true;
    core_step(core, vote);
    assert_int_equal(raft_role(core), RAFT_LEADER);
    return raft_time_ms(core);
}

/* The heartbeat may have waited for this node during a pause. Or the leader was paused, and a lease
 * that it granted since would end early by this node's own estimate. */
static void a_new_leader_continues_from_the_last_heartbeat(void **unused) {
    (void) unused;
    raft_t *core = core_follower(NODES, CORE_BEGIN_MS);
    heartbeat_comes(core, 900000);
    raft_tick(core, CORE_BEGIN_MS + OUTAGE_MS);
    heartbeat_comes(core, 900100);
    heartbeat_comes(core, 900050); /* it was overtaken */
    raft_tick(core, CORE_BEGIN_MS + OUTAGE_MS + 300);
    assert_int_equal(time_after_election(core), 900100 + 300);
    raft_destroy(&core);
}

/* The leader of term 2 has restarted and lost time. What it grants must not end early. */
static void a_new_leader_continues_from_the_time_of_the_last_term(void **unused) {
    (void) unused;
    raft_t *core = core_follower(NODES, CORE_BEGIN_MS);
    heartbeat_comes(core, 900000);
    message_t append = core_message(MESSAGE_APPEND, 2, 2);
    append.append.prev_index = CORE_LAST;
    append.append.prev_term = 1;
    entry_t entry = core_entry(CORE_LAST + 1, 2);
    append.append.time_ms = entry.time_ms = 800000;
    core_push(&append, &entry);
    core_step(core, append);
    core_write(core);
    assert_int_equal(time_after_election(core), 800000);
    raft_destroy(&core);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_surviving_follower_does_not_count_the_outage),
        cmocka_unit_test(a_leader_that_was_cut_off_does_not_count_the_outage),
        cmocka_unit_test(a_restarted_node_does_not_count_its_wait_for_a_quorum),
        cmocka_unit_test(paused_nodes_do_not_count_the_pause),
        cmocka_unit_test(a_leader_that_cannot_commit_does_not_count_that_time),
        cmocka_unit_test(time_passes_under_a_flapping_leader),
        cmocka_unit_test(a_new_leader_continues_from_the_last_heartbeat),
        cmocka_unit_test(a_new_leader_continues_from_the_time_of_the_last_term),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

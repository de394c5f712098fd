/* test_probe.c: when a node opens, steps aside and returns. */
#include <string.h>

#include "actors/gateway/probe.h"
#include "tests/support/test.h"

#define NODE 7U
#define LEADER 5U
#define STEP_MS 50U
#define LONG_MS 120000U

typedef enum { READS_SUCCEED, READS_ARE_SLOW, READS_FAIL, STORAGE_SILENT } behaviour_t;

typedef struct node {
    probe_t probe;
    message_raft_status_t raft;
    config_t members;
    uint64_t now_ms;
} node_t;

/* Runs until the node's availability is `wanted`, and returns how long that took, or `most_ms`. */
static uint64_t run(node_t *self, behaviour_t behaviour, availability_t wanted, uint64_t most_ms) {
    for (uint64_t ms = 0; ms < most_ms; ms += STEP_MS, self->now_ms += STEP_MS) {
        bool due = probe_turn(&self->probe, &self->raft, &self->members, self->now_ms);
        if (self->probe.availability == wanted)
            return ms;
        if (due && behaviour != STORAGE_SILENT)
            probe_storage_heard(&self->probe);
        if (due && behaviour <= READS_ARE_SLOW)
            probe_answered(&self->probe, self->now_ms - (behaviour == READS_ARE_SLOW ? 4000 : 0),
                           self->now_ms);
    }
    return most_ms;
}

#define assert_after(node, behaviour, state, ms)                                                   \
    assert_in_range(run(node, behaviour, AVAILABILITY_##state, LONG_MS) + 500, ms, (ms) + 1000)
#define assert_never(node, behaviour, state)                                                       \
    assert_int_equal(run(node, behaviour, AVAILABILITY_##state, LONG_MS), LONG_MS)

static void closed_check(node_t *self, behaviour_t behaviour) {
    for (uint64_t ms = 0; ms < LONG_MS; ms += STEP_MS) {
        run(self, behaviour, AVAILABILITY_END, STEP_MS);
        assert_false(availability_is_open(self->probe.availability));
    }
}

static node_t starting(void) {
    return (node_t){.raft = {.cluster = 1, .node = NODE, .leader = LEADER},
                    .members = {.count = 2, .members = {{.id = LEADER}, {.id = NODE}}},
                    .now_ms = LONG_MS};
}

static node_t serving(void) {
    node_t node = starting();
    assert_after(&node, READS_SUCCEED, SERVING, 0);
    return node;
}

static node_t left_behind(void) {
    node_t node = serving();
    node.raft.missing = 9;
    assert_after(&node, READS_FAIL, LEFT_BEHIND, 5000);
    assert_true(probe_refuses(&node.probe));
    return node;
}

static void a_starting_node_opens_when_it_has_caught_up(void **unused) {
    (void) unused;
    node_t node = starting();
    closed_check(&node, READS_FAIL);
    node.raft.missing = 9;
    assert_after(&node, READS_FAIL, LEFT_BEHIND, 4000);
    assert_after(&node, READS_SUCCEED, SERVING, 0);
}

static void a_starting_node_opens_if_waiting_does_not_help(void **unused) {
    (void) unused;
    node_t alone = starting(), slow = starting(), full = starting();
    alone.raft.leader = 0;
    assert_after(&alone, READS_FAIL, STALLED, 60000);
    assert_after(&slow, READS_ARE_SLOW, SERVING, 10000);
    full.raft.no_space = full.raft.cluster_full = true;
    assert_after(&full, READS_FAIL, SERVING, 3000);
}

static void a_node_that_is_no_member_stays_closed(void **unused) {
    (void) unused;
    node_t joining = starting(), removed = serving(), rejected = serving();
    joining.raft = (message_raft_status_t){.node = NODE};
    closed_check(&joining, READS_FAIL);
    removed.members.count = 1;
    assert_after(&removed, READS_FAIL, NOT_MEMBER, 0);
    removed.raft.leader = 0;
    closed_check(&removed, READS_FAIL);
    rejected.raft.excluded = true;
    assert_after(&rejected, READS_FAIL, NOT_MEMBER, 0);
}

static void a_removed_node_serves_again_when_it_has_returned(void **unused) {
    (void) unused;
    node_t node = serving();
    node.members.count = 1;
    node.raft.excluded = true;
    closed_check(&node, READS_FAIL);
    node.raft.excluded = false; /* the leader calls, but the log lacks the addition yet */
    closed_check(&node, READS_FAIL);
    node.members.count = 2;
    node.raft.role = RAFT_LEARNER;
    run(&node, READS_SUCCEED, AVAILABILITY_END, 500);
    assert_false(probe_refuses(&node.probe));
    assert_after(&node, READS_SUCCEED, SERVING, 2500);
    assert_never(&node, READS_SUCCEED, NOT_MEMBER);
}

static void lag_or_a_full_disk_alone_is_no_reason(void **unused) {
    (void) unused;
    node_t node = serving();
    node.raft.missing = 9;
    node.raft.no_space = true;
    assert_never(&node, READS_ARE_SLOW, LEFT_BEHIND);
    node.raft.cluster_full = true;
    assert_never(&node, READS_FAIL, LEFT_BEHIND);
}

static void an_overloaded_node_that_stores_its_entries_stays(void **unused) {
    (void) unused;
    node_t node = serving();
    for (node.raft.missing = 1; node.raft.missing < 20; node.raft.missing++)
        assert_int_equal(run(&node, READS_FAIL, AVAILABILITY_LEFT_BEHIND, 4000), 4000);
    assert_int_equal(node.probe.availability, AVAILABILITY_STALLED);
}

static void an_outage_or_a_pause_is_not_held_against_the_node(void **unused) {
    (void) unused;
    node_t node = serving();
    node.raft.missing = 9;
    node.raft.leader = 0;
    assert_after(&node, READS_FAIL, STALLED, 6000);
    assert_never(&node, READS_FAIL, LEFT_BEHIND);
    node.raft.leader = LEADER;
    node.now_ms += LONG_MS;
    assert_after(&node, READS_FAIL, LEFT_BEHIND, 3000);
}

static void it_probes_more_often_as_soon_as_it_steps_aside(void **unused) {
    (void) unused;
    node_t node = serving();
    probe_hasten(&node.probe);
    assert_true(probe_turn(&node.probe, &node.raft, &node.members, node.now_ms));
    node.raft.excluded = true;
    assert_false(probe_turn(&node.probe, &node.raft, &node.members, node.now_ms));
    assert_true(probe_turn(&node.probe, &node.raft, &node.members, node.now_ms + 250));
}

static void it_returns_when_it_has_kept_up(void **unused) {
    (void) unused;
    node_t node = left_behind();
    assert_int_equal(run(&node, READS_SUCCEED, AVAILABILITY_SERVING, 1000), 1000);
    assert_false(probe_refuses(&node.probe));
    assert_after(&node, READS_SUCCEED, SERVING, 2500);
}

static void it_returns_without_a_leader_only_if_its_storage_runs(void **unused) {
    (void) unused;
    node_t node = left_behind();
    node.raft.leader = 0;
    assert_after(&node, READS_FAIL, STALLED, 10000);
    node = left_behind();
    probe_storage_heard(&node.probe);
    assert_after(&node, STORAGE_SILENT, STORAGE_DOWN, 10000);
    node.raft.leader = 0;
    closed_check(&node, STORAGE_SILENT);
    assert_after(&node, READS_FAIL, STALLED, 10000);
}

static void a_failed_disk_closes_a_member_at_once(void **unused) {
    (void) unused;
    node_t node = serving();
    probe_storage_failed(&node.probe);
    assert_after(&node, STORAGE_SILENT, STORAGE_DOWN, 0);
    closed_check(&node, STORAGE_SILENT);
    assert_after(&node, READS_SUCCEED, SERVING, 3000);
}

static void stays_waiting(node_t *self, behaviour_t behaviour, uint64_t most_ms) {
    for (uint64_t ms = 0; ms < most_ms; ms += STEP_MS) {
        run(self, behaviour, AVAILABILITY_END, STEP_MS);
        assert_true(availability_is_open(self->probe.availability));
        assert_string_equal(probe_storage_state(&self->probe), "waiting");
    }
}

static node_t waiting(void) {
    node_t node = serving();
    run(&node, STORAGE_SILENT, AVAILABILITY_END, 1000);
    node.raft.commit++; /* the other disks stall a little later */
    assert_after(&node, STORAGE_SILENT, STALLED, 14000);
    stays_waiting(&node, STORAGE_SILENT, LONG_MS);
    return node;
}

static void a_stall_of_all_disks_closes_no_member(void **unused) {
    (void) unused;
    node_t node = waiting();
    node.raft.commit++; /* the other disks return a little earlier */
    stays_waiting(&node, STORAGE_SILENT, 2000);
    stays_waiting(&node, READS_FAIL, 3000);
    assert_after(&node, READS_SUCCEED, SERVING, 500);
    assert_string_equal(probe_storage_state(&node.probe), "running");
    assert_never(&node, STORAGE_SILENT, STORAGE_DOWN);
}

/* The sync begins just before a probe, and storage answers other reads until it is overdue. */
static void a_hang_on_the_sync_thread_counts_as_a_wait_before_the_node_stalls(void **unused) {
    (void) unused;
    node_t node = serving();
    probe_answered(&node.probe, node.now_ms, node.now_ms);
    run(&node, READS_FAIL, AVAILABILITY_END, 1000 - STEP_MS + SYNC_OVERDUE_MS);
    probe_storage_heard(&node.probe);
    assert_after(&node, STORAGE_SILENT, STALLED, 13000);
    assert_string_equal(probe_storage_state(&node.probe), "waiting");
}

static void storage_that_responds_but_cannot_apply_is_not_waiting(void **unused) {
    (void) unused;
    node_t node = waiting();
    run(&node, READS_FAIL, AVAILABILITY_END, 7500);
    assert_int_equal(node.probe.availability, AVAILABILITY_STALLED);
    assert_string_equal(probe_storage_state(&node.probe), "running");
}

static void silent_storage_is_down_if_the_others_commit(void **unused) {
    (void) unused;
    node_t node = waiting();
    node.raft.commit++;
    assert_after(&node, STORAGE_SILENT, STORAGE_DOWN, 4000);
    closed_check(&node, STORAGE_SILENT);
}

static void silent_storage_is_down_if_restarts_do_not_help(void **unused) {
    (void) unused;
    node_t connects = waiting(), ends = waiting();
    probe_storage_restarted(&connects.probe);
    assert_after(&connects, STORAGE_SILENT, STORAGE_DOWN, 4000);
    probe_storage_heard(&ends.probe);
    for (uint64_t restarts = 7; restarts <= 8; restarts++) {
        probe_restarts_count(&ends.probe, restarts);
        assert_never(&ends, STORAGE_SILENT, STORAGE_DOWN);
    }
    probe_restarts_count(&ends.probe, 9);
    assert_after(&ends, STORAGE_SILENT, STORAGE_DOWN, 4000);
}

static void a_single_node_stays_open_with_a_failed_disk(void **unused) {
    (void) unused;
    node_t node = serving();
    node.members = (config_t){.count = 1, .members = {{.id = NODE}}};
    probe_storage_failed(&node.probe);
    assert_never(&node, STORAGE_SILENT, STORAGE_DOWN);
    assert_string_equal(probe_storage_state(&node.probe), "down");
}

static void a_joining_node_that_knows_only_the_founder_is_not_single(void **unused) {
    (void) unused;
    node_t node = starting();
    node.members = (config_t){.count = 1, .members = {{.id = LEADER}}};
    probe_storage_failed(&node.probe);
    assert_after(&node, STORAGE_SILENT, STORAGE_DOWN, 0);
}

static void raft_is_pinged_only_while_probes_fail(void **unused) {
    (void) unused;
    node_t node = serving();
    for (uint64_t ms = 0; ms < LONG_MS; ms += STEP_MS) {
        run(&node, READS_SUCCEED, AVAILABILITY_END, STEP_MS);
        assert_false(probe_wants_ping(&node.probe, ACTOR_RAFT));
    }
    run(&node, READS_FAIL, AVAILABILITY_END, 3500);
    assert_true(probe_wants_ping(&node.probe, ACTOR_RAFT));
    assert_false(probe_misses_raft(&node.probe));
    probe_actor_lives(&node.probe, ACTOR_RAFT);
    assert_false(probe_wants_ping(&node.probe, ACTOR_RAFT));
}

static void silent_actors_are_named(void **unused) {
    (void) unused;
    node_t node = serving();
    node.now_ms += LONG_MS; /* a pause of the gateway itself shows nothing about the others */
    run(&node, STORAGE_SILENT, AVAILABILITY_END, 3000);
    assert_null(probe_silence(&node.probe));
    run(&node, STORAGE_SILENT, AVAILABILITY_END, 3000);
    assert_true(probe_misses_raft(&node.probe));
    assert_non_null(strstr(probe_silence(&node.probe), "the raft actor"));
    run(&node, STORAGE_SILENT, AVAILABILITY_END, 4000);
    assert_non_null(strstr(probe_silence(&node.probe), "the storage and raft actors"));
    probe_actor_lives(&node.probe, ACTOR_RAFT);
    assert_non_null(strstr(probe_silence(&node.probe), "the storage actor"));
    probe_actor_lives(&node.probe, ACTOR_STORAGE);
    assert_null(probe_silence(&node.probe));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_starting_node_opens_when_it_has_caught_up),
        cmocka_unit_test(a_starting_node_opens_if_waiting_does_not_help),
        cmocka_unit_test(a_node_that_is_no_member_stays_closed),
        cmocka_unit_test(a_removed_node_serves_again_when_it_has_returned),
        cmocka_unit_test(lag_or_a_full_disk_alone_is_no_reason),
        cmocka_unit_test(an_overloaded_node_that_stores_its_entries_stays),
        cmocka_unit_test(an_outage_or_a_pause_is_not_held_against_the_node),
        cmocka_unit_test(it_probes_more_often_as_soon_as_it_steps_aside),
        cmocka_unit_test(it_returns_when_it_has_kept_up),
        cmocka_unit_test(it_returns_without_a_leader_only_if_its_storage_runs),
        cmocka_unit_test(a_failed_disk_closes_a_member_at_once),
        cmocka_unit_test(a_stall_of_all_disks_closes_no_member),
        cmocka_unit_test(a_hang_on_the_sync_thread_counts_as_a_wait_before_the_node_stalls),
        cmocka_unit_test(storage_that_responds_but_cannot_apply_is_not_waiting),
        cmocka_unit_test(silent_storage_is_down_if_the_others_commit),
        cmocka_unit_test(silent_storage_is_down_if_restarts_do_not_help),
        cmocka_unit_test(a_single_node_stays_open_with_a_failed_disk),
        cmocka_unit_test(a_joining_node_that_knows_only_the_founder_is_not_single),
        cmocka_unit_test(raft_is_pinged_only_while_probes_fail),
        cmocka_unit_test(silent_actors_are_named),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

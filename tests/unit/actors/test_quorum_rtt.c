/* test_quorum_rtt.c: the round-trip times that the raft actor reports. The tests play the peers. */
#include <stdlib.h>

#include "broker/stats/stats.h"
#include "tests/unit/actors/raft_fixture.h"

#define LEADER 6u
#define OTHER 7u
#define NO_MEMBER 8u

static stats_t stats;

static int setup(void **state) {
    stats = (stats_t){0};
    *state = raft_fixture_new(
        (raft_actor_options_t){.stats = &stats, .addr = "a:1", .raft_addr = "a:2"});
    return 0;
}

static void deliver(fixture_t *f, message_t message) {
    raft_actor_ops.receive(f->raft, &message, f->now_ms);
    turn(f);
}

static void peer_sends(fixture_t *f, uint64_t from, message_t message) {
    message.cluster = CLUSTER;
    message.from = message.from_boot = from;
    message.to = NODE;
    message.term = message.term ? message.term : 1;
    deliver(f, message);
}

/* Starts the node as one of three voters. */
static void start(fixture_t *f) {
    three_voters_open(f, LEVEL_LAST);
    turn(f);
    fake_post_skip(&f->post);
}

static void heartbeat_after(fixture_t *f, uint64_t delay_ms) {
    f->now_ms += delay_ms;
    peer_sends(f, LEADER, (message_t){.kind = MESSAGE_HEARTBEAT});
}

static void pong_after(fixture_t *f, uint64_t delay_ms, uint64_t from, uint64_t number) {
    f->now_ms += delay_ms;
    peer_sends(f, from,
               (message_t){.kind = MESSAGE_PING, .ping = {.number = number, .back = true}});
}

/* What the gateway is told, and what `doctor` sees. */
static void times_check(fixture_t *f, uint64_t leader_ms, uint64_t quorum_ms) {
    fake_post_skip(&f->post);
    raft_actor_ops.neighbour(f->raft, ACTOR_GATEWAY, f->now_ms);
    raft_actor_ops.figures(f->raft, f->now_ms);
    const message_t *status = fake_post_expect(&f->post, MESSAGE_RAFT_STATUS);
    assert_int_equal(status->raft_status.rtt_ms, leader_ms);
    assert_int_equal(metric_get(&stats.raft.quorum_rtt_ms), quorum_ms);
}

static void a_follower_times_the_other_voters(void **state) {
    fixture_t *f = *state;
    start(f);
    heartbeat_after(f, 0);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_PING), 2);
    times_check(f, 0, 0);
    pong_after(f, 5, OTHER, 2); /* nobody has asked for that one */
    pong_after(f, 5, OTHER, 1);
    pong_after(f, 20, LEADER, 1);
    times_check(f, 30, 10);

    /* OTHER misses the next ping, and stops counting after an election timeout. */
    for (int i = 0; i < 4; i++)
        heartbeat_after(f, 500);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_PING), 2);
    pong_after(f, 40, LEADER, 2);
    times_check(f, 30, 10);
    heartbeat_after(f, RAFT_ELECTION_TIMEOUT_MS / 2);
    heartbeat_after(f, RAFT_ELECTION_TIMEOUT_MS / 2);
    times_check(f, 30, 30);

    start(f); /* storage has restarted */
    times_check(f, 0, 0);
}

static void a_quorum_of_two_voters_needs_the_other_one(void **state) {
    fixture_t *f = *state;
    const config_t config = {.index = 1,
                             .level = LEVEL_LAST,
                             .count = 2,
                             .members = {{.id = NODE, MEMBER_VOTER, "a:1", "a:2"},
                                         {.id = LEADER, MEMBER_VOTER, "b:1", "b:2"}}};
    storage_is_there(f);
    opened_log_comes(f, (message_opened_t){.last_index = 1, .commit = 1}, &config);
    turn(f);
    heartbeat_after(f, 0);
    pong_after(f, 20, LEADER, 1);
    times_check(f, 20, 20);
}

static void a_leader_times_its_heartbeats(void **state) {
    fixture_t *f = *state;
    start(f);
    heartbeat_after(f, 0);
    peer_sends(f, LEADER, (message_t){.kind = MESSAGE_TIMEOUT_NOW});
    const message_t *write = fake_post_find(&f->post, MESSAGE_WRITE);
    assert_non_null(write);
    deliver(f, (message_t){.kind = MESSAGE_WRITTEN,
                           .actor = ACTOR_STORAGE,
                           .written = {.seq = write->write.seq, .first_index = 1}});
    peer_sends(f, OTHER,
               (message_t){.kind = MESSAGE_VOTE_RESULT, .term = 2, .vote_result.granted = true});
    f->now_ms += RAFT_HEARTBEAT_MS;
    assert_int_equal(raft_actor_ops.turn(f->raft, f->now_ms), 0);
    const message_t *heartbeat = fake_post_find(&f->post, MESSAGE_HEARTBEAT);
    assert_non_null(heartbeat);
    f->now_ms += 25;
    peer_sends(f, OTHER,
               (message_t){.kind = MESSAGE_HEARTBEAT_RESULT,
                           .term = 2,
                           .heartbeat_result = {.round = heartbeat->heartbeat.round}});
    times_check(f, 25, 25);
}

static void only_members_get_an_answer(void **state) {
    fixture_t *f = *state;
    const message_t ping = {.kind = MESSAGE_PING, .term = 9, .ping = {.number = 3}};
    start(f);
    peer_sends(f, NO_MEMBER, ping);
    peer_sends(f, NODE, ping); /* from a copy of this node's data directory */
    assert_null(fake_post_find(&f->post, MESSAGE_PING));
    peer_sends(f, OTHER, ping);
    const message_t *pong = fake_post_find(&f->post, MESSAGE_PING);
    assert_non_null(pong);
    assert_true(pong->to == OTHER && pong->ping.back && pong->ping.number == 3);
    assert_int_equal(pong->term, 1); /* the term of a ping means nothing */
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_follower_times_the_other_voters, setup,
                                        raft_fixture_teardown),
        cmocka_unit_test_setup_teardown(a_quorum_of_two_voters_needs_the_other_one, setup,
                                        raft_fixture_teardown),
        cmocka_unit_test_setup_teardown(a_leader_times_its_heartbeats, setup,
                                        raft_fixture_teardown),
        cmocka_unit_test_setup_teardown(only_members_get_an_answer, setup, raft_fixture_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

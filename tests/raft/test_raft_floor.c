/* test_raft_floor.c: a cluster whose version is below 6, as earlier releases leave it. */
#include "actors/raft/core/internal.h"
#include "broker/error.h"
#include "tests/raft/core_helper.h"
#include "tests/support/test.h"

#define OLD (LEVEL_FLOOR - 1)
#define NOOP (CORE_LAST + 1)

/* Node 1 leads three voters, and knows only that node 2 has its no-op. It is of a later release, so
 * that version 6 is not the highest that it knows. */
static raft_t *old_leader(void) {
    raft_t *core = core_leader(3);
    core->log.configs[0].level = OLD;
    core->options.levels = LEVELS_SPOKEN + 1;
    core_acknowledge(core, 2, NOOP);
    return core;
}

static void peer_speaks(raft_t *core, uint64_t peer, uint64_t levels) {
    message_t result = core_message(MESSAGE_HEARTBEAT_RESULT, peer, raft_term(core));
    result.heartbeat_result.levels = levels;
    core_step(core, result);
    core_write(core);
}

/* Node 2 is of release 0.10.0. Node 3 speaks `levels`, or is silent if that is 0. */
static void time_passes(raft_t *core, uint64_t ms, uint64_t levels) {
    for (uint64_t end_ms = core->now_ms + ms; core->now_ms < end_ms;) {
        raft_tick(core, core->now_ms + RAFT_HEARTBEAT_MS);
        if (levels)
            peer_speaks(core, 3, levels);
        peer_speaks(core, 2, LEVELS_SPOKEN);
    }
}

static int propose(raft_t *core) {
    payload_t *payload = payload_new(1);
    int rc = raft_propose(core, 1, 1, payload);
    payload_unref(&payload);
    return rc;
}

static void the_version_rises_to_6_once_all_have_answered(void **state) {
    (void) state;
    raft_t *core = old_leader();
    peer_speaks(core, 2, LEVELS_SPOKEN + 1);
    assert_int_equal(raft_config(core)->level, OLD);
    peer_speaks(core, 3, LEVELS_SPOKEN + 1);
    assert_int_equal(raft_config(core)->level, CLUSTER_VERSION_6);
    assert_int_equal(raft_config(core)->count, 3);
    assert_int_equal(propose(core), 0);
    core_write(core);
    core_acknowledge(core, 2, NOOP + 2);
    core_write(core);
    assert_int_equal(raft_commit(core), NOOP + 2);
    assert_int_equal(raft_last_index(core), NOOP + 2);
    raft_destroy(&core);
}

static void a_silent_member_is_awaited_for_one_election_timeout(void **state) {
    (void) state;
    raft_t *core = old_leader();
    time_passes(core, RAFT_ELECTION_TIMEOUT_MS - RAFT_HEARTBEAT_MS, 0);
    assert_int_equal(raft_config(core)->level, OLD);
    time_passes(core, RAFT_HEARTBEAT_MS, 0);
    assert_int_equal(raft_config(core)->level, CLUSTER_VERSION_6);
    raft_destroy(&core);
}

static void a_member_that_lacks_the_floor_holds_everything_up(void **state) {
    (void) state;
    raft_t *core = old_leader();
    uint64_t index, id = 9;
    time_passes(core, 10 * (uint64_t) RAFT_ELECTION_TIMEOUT_MS, OLD);
    assert_int_equal(propose(core), DRAX_EAGAIN);
    message_t forward = core_message(MESSAGE_FORWARD, 2, raft_term(core));
    forward.propose.payload = payload_new(1);
    core_step(core, forward);
    assert_int_equal(raft_member_add(core, 4, "D", "d", &index), DRAX_EPENDING);
    assert_int_equal(raft_member_reserve(core, &id, "E", PEER_SCHEME_HTTP, &index), DRAX_EPENDING);
    assert_int_equal(raft_member_name(core, 2, "name", PEER_SCHEME_HTTP), DRAX_EPENDING);
    assert_int_equal(raft_member_remove(core, 3, &index), DRAX_EPENDING);
    assert_int_equal(raft_last_index(core), NOOP);
    peer_speaks(core, 3, LEVELS_SPOKEN);
    assert_int_equal(raft_config(core)->level, CLUSTER_VERSION_6);
    raft_destroy(&core);
}

static void at_the_floor_writes_go_on_until_the_version_can_rise(void **state) {
    (void) state;
    raft_t *core = old_leader();
    core->log.configs[0].level = LEVEL_FLOOR;
    assert_int_equal(propose(core), 0);
    time_passes(core, 10 * (uint64_t) RAFT_ELECTION_TIMEOUT_MS, LEVEL_FLOOR);
    assert_int_equal(raft_config(core)->level, LEVEL_FLOOR);
    assert_int_equal(propose(core), 0);
    peer_speaks(core, 3, LEVELS_SPOKEN);
    assert_int_equal(raft_config(core)->level, CLUSTER_VERSION_6);
    assert_int_equal(propose(core), 0);
    raft_destroy(&core);
}

/* Otherwise the entry could be a second change beside one of an earlier leader. */
static void the_version_rises_only_after_the_noop_is_committed(void **state) {
    (void) state;
    raft_t *core = core_leader(3);
    core->log.configs[0].level = OLD;
    peer_speaks(core, 2, LEVELS_SPOKEN);
    peer_speaks(core, 3, LEVELS_SPOKEN);
    assert_int_equal(raft_config(core)->level, OLD);
    core_acknowledge(core, 2, NOOP);
    core_write(core);
    assert_int_equal(raft_config(core)->level, CLUSTER_VERSION_6);
    raft_destroy(&core);
}

/* A leader of an earlier release would append the block, at a version that gives it other rules. */
static void a_follower_forwards_nothing_below_the_floor(void **state) {
    (void) state;
    raft_t *core = core_follower(3, CORE_BEGIN_MS);
    core_step(core, core_message(MESSAGE_HEARTBEAT, 2, 1));
    assert_int_equal(propose(core), 0);
    core->log.configs[0].level = OLD;
    assert_int_equal(propose(core), DRAX_EAGAIN);
    raft_destroy(&core);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_version_rises_to_6_once_all_have_answered),
        cmocka_unit_test(a_silent_member_is_awaited_for_one_election_timeout),
        cmocka_unit_test(a_member_that_lacks_the_floor_holds_everything_up),
        cmocka_unit_test(at_the_floor_writes_go_on_until_the_version_can_rise),
        cmocka_unit_test(the_version_rises_only_after_the_noop_is_committed),
        cmocka_unit_test(a_follower_forwards_nothing_below_the_floor),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

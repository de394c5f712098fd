/* test_raft_repair.c: whom a raft actor asks for a new state, and which snapshots it takes. */
#include <stdlib.h>

#include "actors/raft/internal.h"
#include "tests/unit/actors/raft_fixture.h"

#define LEADER 6u
#define FOLLOWER 7u
#define REMOVED 8u

static int setup(void **state) {
    *state = raft_fixture_new(
        (raft_actor_options_t){.levels = LEVELS_SPOKEN, .addr = "a:1", .raft_addr = "a:2"});
    return 0;
}

static void state_is_lost(fixture_t *f) {
    comes(f, ACTOR_STORAGE, &(message_t){.kind = MESSAGE_DAMAGE, .damage.kind = DAMAGE_STATE_LOST});
}

static void follows(fixture_t *f) {
    three_voters_open(f, LEVEL_LAST);
    raft_actor_ops.peer_event(f->raft, LEADER, true, f->now_ms);
    raft_actor_ops.peer_event(f->raft, FOLLOWER, true, f->now_ms);
    peer_comes(f, LEADER, &(message_t){.kind = MESSAGE_HEARTBEAT});
}

/* Storage asks for a state. Returns the node that raft then asks, or 0. */
static uint64_t source_asked(fixture_t *f) {
    fake_post_skip(&f->post);
    comes(f, ACTOR_STORAGE, &(message_t){.kind = MESSAGE_SNAPSHOT_FETCH});
    const message_t *fetch = fake_post_find(&f->post, MESSAGE_SNAPSHOT_FETCH);
    return fetch ? fetch->to : 0;
}

/* Returns whether the first chunk is passed on to storage. */
static bool chunk_taken(fixture_t *f, uint64_t from, message_snapshot_t chunk) {
    fake_post_skip(&f->post);
    chunk.session = chunk.code ? 0 : 1;
    peer_comes(f, from, &(message_t){.kind = MESSAGE_SNAPSHOT_CHUNK, .snapshot = chunk});
    return fake_post_find(&f->post, MESSAGE_SNAPSHOT_CHUNK);
}

static void the_others_are_asked_if_the_leader_has_no_state(void **state) {
    fixture_t *f = *state;
    follows(f);
    state_is_lost(f);
    bool asked = false;
    for (unsigned attempt = 0; attempt < 4; attempt++) {
        const uint64_t source = source_asked(f);
        assert_true(source == LEADER || (source == FOLLOWER && attempt % 2));
        asked |= source == FOLLOWER;
        assert_false(chunk_taken(f, source, (message_snapshot_t){.code = DRAX_EAGAIN}));
    }
    assert_true(asked);
}

/* Without a state, the only voter knows no membership, and nobody leads. */
static void only_voter_opens(fixture_t *f) {
    term_run_t *runs = calloc(2, sizeof *runs);
    runs[0] = (term_run_t){10, 1};
    runs[1] = (term_run_t){15, 2};
    storage_is_there(f);
    opened_comes(f, &(message_opened_t){.formatted = true,
                                        .cluster = CLUSTER,
                                        .node = NODE,
                                        .term = 2,
                                        .first_index = 11,
                                        .last_index = 20,
                                        .commit = 10,
                                        .runs = runs,
                                        .run_count = 2});
    state_is_lost(f);
    assert_int_equal(source_asked(f), 0);
    raft_actor_met(f->raft, &(member_t){.id = REMOVED, MEMBER_VOTER, "d:1", "d:2"}, f->now_ms);
    turn(f);
    assert_string_equal(config_member(&f->post.config, REMOVED)->raft_addr, "d:2");
    raft_actor_ops.peer_event(f->raft, REMOVED, true, f->now_ms);
}

static void an_only_voter_takes_the_state_of_a_node_that_it_has_removed(void **state) {
    fixture_t *f = *state;
    only_voter_opens(f);
    assert_int_equal(source_asked(f), REMOVED);
    assert_true(chunk_taken(f, REMOVED, (message_snapshot_t){.index = 16, .snapshot_term = 2}));
}

/* It would replace the log, which may have the only copy of later entries. */
static void only_a_leader_sends_a_snapshot_that_the_log_lacks(void **state) {
    fixture_t *f = *state;
    static const message_snapshot_t others[] = {{.index = 16, .snapshot_term = 1},
                                                {.index = 21, .snapshot_term = 2},
                                                {.index = 9, .snapshot_term = 1}};
    only_voter_opens(f);
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        assert_int_equal(source_asked(f), REMOVED);
        assert_false(chunk_taken(f, REMOVED, others[i]));
    }
}

static void a_silent_source_is_given_up(void **state) {
    fixture_t *f = *state;
    only_voter_opens(f);
    raft_actor_met(f->raft, &(member_t){.id = REMOVED + 1, MEMBER_VOTER, "e:1", "e:2"}, f->now_ms);
    raft_actor_ops.peer_event(f->raft, REMOVED + 1, true, f->now_ms);
    assert_int_equal(source_asked(f), REMOVED);
    uint64_t source = 0, seconds = 0;
    for (; !source && seconds < 10; seconds++) {
        f->now_ms += 1000;
        turn(f);
        source = source_asked(f);
    }
    assert_int_equal(source, REMOVED + 1);
    assert_in_range(seconds, 5, 9);
}

static void a_follower_begins_a_transfer(void **state) {
    fixture_t *f = *state;
    follows(f);
    fake_post_skip(&f->post);
    peer_comes(f, FOLLOWER, &(message_t){.kind = MESSAGE_SNAPSHOT_FETCH});
    assert_int_equal(fake_post_find(&f->post, MESSAGE_SNAPSHOT_FETCH)->snapshot.peer, FOLLOWER);
}

#define T(test) cmocka_unit_test_setup_teardown(test, setup, raft_fixture_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        T(the_others_are_asked_if_the_leader_has_no_state),
        T(an_only_voter_takes_the_state_of_a_node_that_it_has_removed),
        T(only_a_leader_sends_a_snapshot_that_the_log_lacks),
        T(a_silent_source_is_given_up),
        T(a_follower_begins_a_transfer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

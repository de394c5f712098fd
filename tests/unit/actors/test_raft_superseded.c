/* test_raft_superseded.c: a raft actor whose address or ticket is not the one in another log. */
#include <stdio.h>

#include "actors/raft/internal.h"
#include "tests/unit/actors/raft_fixture.h"

#define LEADER 6u
#define OTHER 7u
#define LATER_MS 300u
#define BOOT(id) (900 + (id))

static uint32_t logged_ticket; /* of NODE, in the logs that are opened from now on */

static config_t members_with(const char *raft_addr) {
    config_t config = {.index = 1,
                       .level = LEVEL_LAST,
                       .count = 3,
                       .members = {{.id = NODE, MEMBER_VOTER, "a:1", ""},
                                   {.id = LEADER, MEMBER_VOTER, "b:1", "b:2"},
                                   {.id = OTHER, MEMBER_VOTER, "c:1", "c:2"}}};
    (void) snprintf(config.members[0].raft_addr, LIMIT_ADDR_BYTES, "%s", raft_addr);
    config.members[0].ticket = logged_ticket;
    return config;
}

static void log_opens(fixture_t *f, const char *logged, message_opened_t like) {
    const config_t config = members_with(logged);
    like.last_index = like.commit = 1;
    opened_log_comes(f, like, &config);
    f->now_ms += RAFT_ELECTION_TIMEOUT_MS - 1; /* a node in doubt ignores leaders at first */
    fake_post_skip(&f->post);
}

static fixture_t *node_new(const char *addr, const char *raft_addr) {
    fixture_t *f = raft_fixture_new(
        (raft_actor_options_t){.levels = LEVELS_SPOKEN, .addr = addr, .raft_addr = raft_addr});
    storage_is_there(f);
    return f;
}

static int setup(void **state) {
    logged_ticket = 0;
    *state = node_new("a:1", "a:2");
    return 0;
}

/* The message comes from a node whose log has this one at `raft_addr`. Returns whether it is
 * answered. */
static bool answers(fixture_t *f, message_t message, const char *raft_addr) {
    void *sender = node_new("b:1", "b:2");
    log_opens(sender, raft_addr, (message_opened_t){});
    message.to = NODE;
    raft_mark_stamp(((fixture_t *) sender)->raft, &message);
    raft_fixture_teardown(&sender);
    const message_kind_t result = message.kind + 1;
    fake_post_skip(&f->post);
    peer_comes(f, LEADER, &message);
    turn(f);
    return fake_post_waiting(&f->post, result);
}

static const message_t HEARTBEAT = {.kind = MESSAGE_HEARTBEAT};
static const message_t APPEND = {.kind = MESSAGE_APPEND,
                                 .append = {.prev_index = 1, .prev_term = 1}};
static const message_t PRE_VOTE = {
    .kind = MESSAGE_PRE_VOTE, .term = 2, .vote = {.last_index = 2, .last_term = 1}};

static bool doubt_is_stored(fixture_t *f) {
    for (const message_t *clock; (clock = fake_post_find(&f->post, MESSAGE_CLOCK));)
        if (clock->clock.doubt == RAFT_DOUBT_COPY)
            return fake_post_find(&f->post, MESSAGE_OPEN);
    return false;
}

static void an_original_answers_only_as_a_copy_once_it_is_replaced(void **state) {
    const message_t *const requests[] = {&HEARTBEAT, &APPEND, &PRE_VOTE};
    (void) state;
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
        fixture_t *f = node_new("a:1", "a:2");
        log_opens(f, "a:2", (message_opened_t){});
        assert_false(answers(f, *requests[i], "copy:2"));
        assert_false(doubt_is_stored(f));
        f->now_ms += LATER_MS;
        assert_false(answers(f, *requests[i], "copy:2"));
        assert_true(doubt_is_stored(f));
        log_opens(f, "a:2", (message_opened_t){.doubt = RAFT_DOUBT_COPY});
        assert_true(raft_is_copy(f->raft->core));
        assert_true(answers(f, *requests[i], "copy:2"));
        raft_fixture_teardown(&(void *){f});
    }
}

static void an_original_takes_no_snapshot_that_moves_it(void **state) {
    fixture_t *f = *state;
    const config_t config = members_with("copy:2");
    log_opens(f, "a:2", (message_opened_t){});
    peer_comes(f, LEADER,
               &(message_t){.kind = MESSAGE_SNAPSHOT_OFFER,
                            .config = config_copy(&config),
                            .snapshot = {.index = 9, .snapshot_term = 1}});
    turn(f);
    assert_int_equal(fake_post_waiting(&f->post, MESSAGE_SNAPSHOT_FETCH), 0);
}

/* The member's address may be a name that now leads to another machine. */
static void only_the_ticket_of_a_copy_replaces_a_node(void **state) {
    fixture_t *f = *state;
    log_opens(f, "a:2", (message_opened_t){});
    logged_ticket = TICKET_COPY_FIRST - 1;
    assert_true(answers(f, PRE_VOTE, "a:2"));
    logged_ticket = ticket_of_copy(1);
    assert_false(answers(f, PRE_VOTE, "a:2"));
}

static void a_former_copy_knows_its_ticket(void **state) {
    fixture_t *f = *state;
    logged_ticket = ticket_of_copy(1);
    log_opens(f, "a:2", (message_opened_t){});
    assert_true(answers(f, HEARTBEAT, "a:2"));
    logged_ticket = 0; /* it was removed, and has returned */
    assert_true(answers(f, HEARTBEAT, "a:2"));
    logged_ticket = ticket_of_copy(2);
    assert_false(answers(f, HEARTBEAT, "a:2"));
}

static void a_node_that_has_moved_knows_both_of_its_addresses(void **state) {
    fixture_t *f = *state;
    log_opens(f, "before:2", (message_opened_t){});
    assert_true(answers(f, HEARTBEAT, "before:2"));
    assert_true(answers(f, HEARTBEAT, "a:2"));
}

static void a_delayed_message_causes_no_doubt(void **state) {
    fixture_t *f = *state;
    log_opens(f, "a:2", (message_opened_t){});
    for (unsigned i = 0; i < 3; i++, f->now_ms += LATER_MS) {
        assert_false(answers(f, HEARTBEAT, "before:2"));
        assert_true(answers(f, HEARTBEAT, "a:2"));
    }
}

static void a_candidate_with_an_older_log_proves_nothing(void **state) {
    fixture_t *f = *state;
    log_opens(f, "a:2", (message_opened_t){});
    assert_true(answers(f, (message_t){.kind = MESSAGE_PRE_VOTE, .term = 2}, "before:2"));
}

/* Otherwise it would wait for the missing members again. */
static void a_node_votes_after_its_operator_has_accepted_the_loss(void **state) {
    fixture_t *f = *state;
    log_opens(f, "a:2", (message_opened_t){.term = 5, .vote = raft_vote_of_acceptance(NODE)});
    message_t request = PRE_VOTE;
    request.term = 6;
    assert_true(answers(f, request, "copy:2"));
    assert_true(fake_post_find(&f->post, MESSAGE_PRE_VOTE_RESULT)->vote_result.granted);
}

/* ---- the leader ---- */

static void acknowledges(fixture_t *f, uint64_t id, uint64_t index) {
    f->post.boots[ACTOR_NONE] = BOOT(id);
    peer_comes(f, id,
               &(message_t){.kind = MESSAGE_APPEND_RESULT,
                            .term = raft_term(f->raft->core),
                            .append_result.index = index});
}

static void leads(fixture_t *f) {
    log_opens(f, "a:2", (message_opened_t){});
    f->now_ms += RAFT_ELECTION_TIMEOUT_MS + 1;
    turn(f);
    peer_comes(
        f, LEADER,
        &(message_t){.kind = MESSAGE_PRE_VOTE_RESULT, .term = 2, .vote_result.granted = true});
    writes_carried_out(f);
    peer_comes(f, LEADER,
               &(message_t){.kind = MESSAGE_VOTE_RESULT, .term = 2, .vote_result.granted = true});
    writes_carried_out(f);
    acknowledges(f, LEADER, 2);
    assert_int_equal(raft_commit(f->raft->core), 2);
    for (uint64_t id = LEADER; id <= OTHER; id++) {
        raft_actor_ops.peer_event(f->raft, id, true, f->now_ms);
        raft_actor_ops.peer_event(f->raft, id, false, f->now_ms);
    }
    f->now_ms += LATER_MS;
}

static const char *move_asked(fixture_t *f, uint64_t id, const char *addr, const char *raft_addr) {
    message_t ask = {.kind = MESSAGE_ADMIN,
                     .admin = {.op = ADMIN_MOVE, .id = id, .token = BOOT(id)}};
    (void) snprintf(ask.admin.addr, LIMIT_ADDR_BYTES, "%s", addr);
    (void) snprintf(ask.admin.raft_addr, LIMIT_ADDR_BYTES, "%s", raft_addr);
    peer_comes(f, id, &ask);
    writes_carried_out(f);
    return config_member(raft_config(f->raft->core), id)->raft_addr;
}

static void a_move_is_logged_when_the_node_has_caught_up(void **state) {
    fixture_t *f = *state;
    leads(f);
    assert_string_equal(move_asked(f, OTHER, "d:1", "d:2"), "c:2");
    assert_string_equal(config_member(&f->post.config, OTHER)->raft_addr, "d:2"); /* it is called */
    acknowledges(f, OTHER, 1); /* the membership, but not what was committed since */
    assert_string_equal(move_asked(f, OTHER, "d:1", "d:2"), "c:2");
    acknowledges(f, OTHER, 2);
    assert_string_equal(move_asked(f, OTHER, "d:1", "d:2"), "d:2");
}

#define T(test) cmocka_unit_test_setup_teardown(test, setup, raft_fixture_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_original_answers_only_as_a_copy_once_it_is_replaced),
        T(an_original_takes_no_snapshot_that_moves_it),
        T(only_the_ticket_of_a_copy_replaces_a_node),
        T(a_former_copy_knows_its_ticket),
        T(a_node_that_has_moved_knows_both_of_its_addresses),
        T(a_delayed_message_causes_no_doubt),
        T(a_candidate_with_an_older_log_proves_nothing),
        T(a_node_votes_after_its_operator_has_accepted_the_loss),
        T(a_move_is_logged_when_the_node_has_caught_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

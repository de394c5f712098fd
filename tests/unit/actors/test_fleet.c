/* test_fleet.c: a raft actor with `voters 3`, whose storage and peers the test plays. */
#include <stdio.h>
#include <string.h>

#include "actors/raft/internal.h"
#include "tests/unit/actors/raft_fixture.h"

#define TICK_MS 10u
#define SILENT_MS (2 * RAFT_ELECTION_TIMEOUT_MS)
#define SPARE 8u
#define JOINER 9u
#define STOPPING 1u      /* the flags of a notice */
#define SOUND (2u | 16u) /* and it pauses with too few voters */
#define WAITS (STOPPING | 4u)
#define LAST_CALL (WAITS | 8u)
#define RELEASE 32u

typedef struct peer {
    uint64_t boot;
    uint64_t flags;
    uint32_t voters; /* 0: it sends no notices */
    uint32_t machine;
    bool dead;
    bool slow; /* it answers heartbeats, but stores no entry */
} peer_t;

/* What the actor has sent, as far as a test asks for it. */
typedef struct sent {
    unsigned notices, refusals;
    message_admin_t notice;
    uint64_t transfer_to;
    unsigned releases[JOINER + 1];
} sent_t;

static peer_t peers[JOINER + 1];
static sent_t sent;

static int setup(void **state) {
    for (size_t id = 0; id <= JOINER; id++)
        peers[id] = (peer_t){.boot = 1, .voters = 3, .flags = SOUND};
    sent = (sent_t){0};
    *state = raft_fixture_new((raft_actor_options_t){
        .levels = LEVELS_SPOKEN, .voters = 3, .addr = "5:1", .raft_addr = "5:2"});
    return 0;
}

static void peer_sends(fixture_t *f, uint64_t id, uint64_t term, message_t message) {
    message.cluster = CLUSTER;
    message.from = id;
    message.from_boot = peers[id].boot;
    message.to = NODE;
    message.term = term;
    raft_actor_ops.receive(f->raft, &message, f->now_ms);
}

static void notice_comes(fixture_t *f, uint64_t id, uint64_t flags) {
    const message_admin_t notice = {
        .op = ADMIN_NOTICE, .id = peers[id].voters, .token = peers[id].machine, .flags = flags};
    peer_sends(f, id, raft_term(f->raft->core),
               (message_t){.kind = MESSAGE_ADMIN, .admin = notice});
}

/* A live peer grants every vote, and has every entry at once. */
static void peer_answers(fixture_t *f, const message_t *in) {
    message_t out = {0};
    if (in->kind == MESSAGE_PRE_VOTE || in->kind == MESSAGE_VOTE) {
        out.kind = in->kind == MESSAGE_VOTE ? MESSAGE_VOTE_RESULT : MESSAGE_PRE_VOTE_RESULT;
        out.vote_result.granted = true;
    } else if (in->kind == MESSAGE_APPEND && !peers[in->to].slow) {
        out.kind = MESSAGE_APPEND_RESULT;
        out.append_result.index = in->append.prev_index + in->append.entries.count;
    } else if (in->kind == MESSAGE_HEARTBEAT) {
        out.kind = MESSAGE_HEARTBEAT_RESULT;
        out.heartbeat_result.round = in->heartbeat.round;
    } else {
        return;
    }
    peer_sends(f, in->to, in->term, out);
    if (peers[in->to].voters && in->kind == MESSAGE_HEARTBEAT)
        notice_comes(f, in->to, peers[in->to].flags);
}

static void sent_handle(fixture_t *f, const message_t *message) {
    if (message->kind == MESSAGE_WRITE && message->write.seq) {
        comes(f, ACTOR_STORAGE,
              &(message_t){.kind = MESSAGE_WRITTEN,
                           .written = {.seq = message->write.seq, .first_index = 1}});
    } else if (message->kind == MESSAGE_ADMIN && message->admin.op == ADMIN_NOTICE) {
        sent.notices++;
        sent.releases[message->to] += message->admin.flags == RELEASE;
        sent.notice = message->admin;
    } else if (message->kind == MESSAGE_TIMEOUT_NOW) {
        sent.transfer_to = message->to;
    } else if (message_is_peer(message->kind) && message->to > JOINER) {
        sent.refusals++;
    } else if (message_is_peer(message->kind) && !peers[message->to].dead) {
        peer_answers(f, message);
    }
}

static void time_pass(fixture_t *f, uint64_t ms) {
    for (uint64_t end_ms = f->now_ms + ms; f->now_ms < end_ms;) {
        turn(f);
        f->now_ms += TICK_MS;
        for (const message_t *message; (message = fake_post_next(&f->post));)
            sent_handle(f, message);
    }
}

/* The ids of the members in ascending order, each followed by v for a voter or l for a learner. */
static const char *members(const fixture_t *f) {
    static char text[2 * LIMIT_MEMBERS + 1];
    const config_t *config = raft_config(f->raft->core);
    for (size_t i = 0; i < config->count; i++)
        (void) snprintf(text + 2 * i, 3, "%u%c", (unsigned) config->members[i].id % 10,
                        config->members[i].role == MEMBER_VOTER ? 'v' : 'l');
    return text;
}

static void log_open_with(fixture_t *f, const char *text) {
    config_t config = {.index = 1, .level = CLUSTER_VERSION_5, .count = strlen(text) / 2};
    for (size_t i = 0; i < config.count; i++) {
        member_t *member = &config.members[i];
        member->id = (uint64_t) (text[2 * i] - '0');
        member->role = text[2 * i + 1] == 'v' ? MEMBER_VOTER : MEMBER_LEARNER;
        (void) snprintf(member->addr, sizeof member->addr, "%c:1", text[2 * i]);
        (void) snprintf(member->raft_addr, sizeof member->raft_addr, "%c:2", text[2 * i]);
    }
    storage_is_there(f);
    opened_log_comes(f, (message_opened_t){.last_index = 1, .commit = 1}, &config);
}

static void leads(fixture_t *f, const char *text) {
    log_open_with(f, text);
    time_pass(f, 3000);
    assert_int_equal(raft_role(f->raft->core), RAFT_LEADER);
}

/* Node 6 leads for that long. */
static void follows(fixture_t *f, uint64_t term, uint64_t ms) {
    for (uint64_t end_ms = f->now_ms + ms; f->now_ms < end_ms; time_pass(f, TICK_MS))
        peer_sends(f, 6, term, (message_t){.kind = MESSAGE_HEARTBEAT, .heartbeat.commit = 1});
}

static void admin_comes(fixture_t *f, admin_op_t op, uint64_t id, const char *host) {
    message_t message = {.kind = MESSAGE_ADMIN, .admin = {.op = op, .id = id}};
    (void) snprintf(message.admin.addr, sizeof message.admin.addr, "%s:1", host);
    (void) snprintf(message.admin.raft_addr, sizeof message.admin.raft_addr, "%s:2", host);
    if (op == ADMIN_MOVE) {
        message.admin.token = peers[id].boot;
        peer_sends(f, id, 1, message);
    } else {
        comes(f, ACTOR_GATEWAY, &message);
    }
}

static bool stopped(const fixture_t *f) {
    return raft_actor_ops.stopped(f->raft);
}

/* ---- the leader ---- */

static void a_spare_waits_until_a_voter_is_silent(void **state) {
    fixture_t *f = *state;
    leads(f, "5v6v7v8l");
    peers[7].dead = true;
    time_pass(f, SILENT_MS - 200);
    assert_string_equal(members(f), "5v6v7v8l");
    time_pass(f, 500);
    assert_string_equal(members(f), "5v6v8v");
}

static void a_notice_does_not_outlive_its_boot(void **state) {
    fixture_t *f = *state;
    peers[SPARE].voters = 5;
    leads(f, "5v6v7v8v");
    peers[SPARE] = (peer_t){.boot = 2}; /* a restart without the setting */
    time_pass(f, 1000);
    assert_string_equal(members(f), "5v6v7v8v");

    peers[SPARE] = (peer_t){.boot = 3, .voters = 3, .flags = SOUND};
    time_pass(f, 1000);
    assert_string_equal(members(f), "5v6l7v8v");
}

static void a_restarted_spare_needs_a_new_notice(void **state) {
    fixture_t *f = *state;
    leads(f, "5v6v7v8l");
    peers[SPARE] = (peer_t){.boot = 2}; /* a restart without the setting */
    time_pass(f, 1000);
    peers[7].dead = true;
    time_pass(f, SILENT_MS + 500);
    assert_string_equal(members(f), "5v6v7v8l");

    peers[SPARE] = (peer_t){.boot = 2, .voters = 3, .flags = SOUND};
    time_pass(f, 500);
    assert_string_equal(members(f), "5v6v8v");
}

static void a_late_notice_does_not_undo_a_stop(void **state) {
    fixture_t *f = *state;
    leads(f, "5v6v7v8l");
    notice_comes(f, 6, STOPPING | SOUND);
    notice_comes(f, 6, SOUND);
    time_pass(f, 300);
    assert_string_equal(members(f), "5v7v8v");
}

/* Two of the three remaining voters have just died, and still look alive. */
static void a_removal_waits_for_answers_from_a_quorum(void **state) {
    fixture_t *f = *state;
    peers[SPARE].voters = 0;
    leads(f, "5v6v7v8v");
    peers[7].dead = peers[SPARE].dead = true;
    notice_comes(f, 6, STOPPING | SOUND);
    time_pass(f, 300);
    assert_string_equal(members(f), "5v6v7v8v");
    peers[7].dead = false;
    time_pass(f, 200);
    assert_string_equal(members(f), "5v7v8v");
}

static void a_join_waits_for_the_replacement_of_a_killed_voter(void **state) {
    fixture_t *f = *state;
    leads(f, "5v6v7v");
    peers[7].dead = true;
    admin_comes(f, ADMIN_ADD, JOINER, "9");
    time_pass(f, SILENT_MS - 200);
    assert_string_equal(members(f), "5v6v7v");
    time_pass(f, 1000);
    assert_string_equal(members(f), "5v6v9v");
}

/* Voter 6 has restarted at the address of the dead voter, so the log cannot take its move. */
static void a_join_frees_a_reused_address(void **state) {
    fixture_t *f = *state;
    leads(f, "5v6v7v");
    peers[7].dead = true;
    admin_comes(f, ADMIN_ADD, JOINER, "6");
    time_pass(f, SILENT_MS - 200);
    assert_int_equal(f->raft->admin_count, 1);
    time_pass(f, 500);
    assert_string_equal(members(f), "5v6v");
}

static void a_returning_member_is_not_taken_for_a_copy(void **state) {
    fixture_t *f = *state;
    leads(f, "5v6v7v");
    admin_comes(f, ADMIN_MOVE, SPARE, "8");
    time_pass(f, 200);
    assert_int_equal(sent.refusals, 1);
    admin_comes(f, ADMIN_ADD, SPARE, "8");
    time_pass(f, 1000);
    assert_string_equal(members(f), "5v6v7v8l");
    assert_int_equal(f->raft->problem, RAFT_PROBLEM_NONE);
}

static void departed_nodes_do_not_displace_a_connected_member(void **state) {
    fixture_t *f = *state;
    leads(f, "5v6v7v");
    f->raft->hint = (config_t){.count = 1, .members = {{.id = JOINER}}};
    raft_address_connected(f->raft, 6, true, f->now_ms);
    raft_address_connected(f->raft, JOINER, true, f->now_ms);
    for (uint64_t id = 100; id < 100 + 2 * RAFT_PEER_ROWS; id++) {
        f->now_ms += 60000;
        raft_address_connected(f->raft, id, true, f->now_ms);
        assert_true(raft_actor_connected(f->raft, id));
        assert_true(raft_actor_connected(f->raft, 6));
        assert_true(raft_actor_connected(f->raft, JOINER));
    }
}

/* ---- stopping ---- */

static void a_stopping_leader_fills_its_seat_and_hands_over(void **state) {
    fixture_t *f = *state;
    leads(f, "5v6v7v8l");
    raft_actor_ops.stop(f->raft, f->now_ms);
    time_pass(f, 100);
    assert_string_equal(members(f), "5v6v7v8v");
    assert_true(sent.transfer_to);
    assert_false(stopped(f));
    time_pass(f, RAFT_LEAVE_MS + RAFT_STOP_MS); /* nobody takes over */
    assert_true(stopped(f));
}

static void a_stopping_member_waits_for_its_removal(void **state) {
    fixture_t *f = *state;
    log_open_with(f, "5v6v7v8l");
    follows(f, 2, 100);
    raft_actor_ops.stop(f->raft, f->now_ms);
    follows(f, 2, TICK_MS);
    assert_int_equal(sent.notice.flags, STOPPING | SOUND);
    follows(f, 2, RAFT_LEAVE_MS - 100);
    assert_false(stopped(f));
    follows(f, 2, 200);
    assert_true(stopped(f));
}

static void a_voter_without_a_replacement_keeps_its_seat(void **state) {
    fixture_t *f = *state;
    log_open_with(f, "5v6v7v");
    follows(f, 2, 100);
    raft_actor_ops.stop(f->raft, f->now_ms);
    follows(f, 2, 400);
    assert_true(stopped(f));
}

static void without_a_leader_nobody_waits(void **state) {
    fixture_t *f = *state;
    log_open_with(f, "5l6v7v8v");
    follows(f, 2, 100);
    time_pass(f, 4000);
    raft_actor_ops.stop(f->raft, f->now_ms);
    assert_true(stopped(f));
}

static void a_new_leader_gets_a_notice_at_once(void **state) {
    fixture_t *f = *state;
    log_open_with(f, "5l6v7v8v");
    follows(f, 2, 100);
    assert_int_equal(sent.notices, 1);
    assert_int_equal(sent.notice.id, 3);
    follows(f, 3, TICK_MS);
    assert_int_equal(sent.notices, 2);
    follows(f, 3, 600);
    assert_int_equal(sent.notices, 3);
}

static message_raft_status_t status_taken(fixture_t *f) {
    raft_status_send(f->raft);
    return fake_post_expect(&f->post, MESSAGE_RAFT_STATUS)->raft_status;
}

static void a_learner_that_cannot_inherit_waits_and_is_no_spare(void **state) {
    fixture_t *f = *state;
    leads(f, "5v6v7v8l");
    assert_int_equal(status_taken(f).spares, 1U << 3);
    assert_int_equal(status_taken(f).waits[3], LEARNER_WAITS_NOTHING);
    peers[SPARE].flags = 0; /* it still keeps up */
    time_pass(f, 500);
    assert_int_equal(status_taken(f).spares, 0);
    assert_int_equal(status_taken(f).waits[3], LEARNER_WAITS_LOG);
    assert_int_equal(status_taken(f).waits[2], LEARNER_WAITS_NOTHING);
}

/* ---- staying ---- */

static void stay_comes(fixture_t *f, bool last_call) {
    comes(f, ACTOR_GATEWAY, &(message_t){.kind = MESSAGE_STAY, .stay = {last_call}});
}

static void release_comes(fixture_t *f, uint64_t term, uint64_t boot) {
    const message_admin_t release = {.op = ADMIN_NOTICE, .token = boot, .flags = RELEASE};
    peer_sends(f, 6, term, (message_t){.kind = MESSAGE_ADMIN, .admin = release});
}

static void the_leader_releases_only_a_minority(void **state) {
    fixture_t *f = *state;
    leads(f, "5v6v7v");
    peers[6].flags = WAITS | SOUND;
    time_pass(f, 500);
    assert_true(sent.releases[6] > 1); /* the first may have been lost */
    peers[7].flags = WAITS | SOUND;
    stay_comes(f, false);
    time_pass(f, 1000);
    assert_int_equal(sent.releases[7], 0);
    assert_false(status_taken(f).released);
}

static void a_leader_releases_itself(void **state) {
    fixture_t *f = *state;
    leads(f, "5v6v7v");
    assert_false(status_taken(f).released);
    stay_comes(f, false);
    time_pass(f, 200);
    assert_true(status_taken(f).released);
}

/* Member 6 may have been released by the leader in between. */
static void a_notice_of_an_earlier_term_does_not_count(void **state) {
    fixture_t *f = *state;
    peers[6].voters = 0;
    leads(f, "5v6v7v");
    peers[7].flags = WAITS | SOUND;
    const message_admin_t notice = {.op = ADMIN_NOTICE, .id = 3, .flags = SOUND};
    for (uint64_t behind = 2; behind-- > 0;) {
        const uint64_t term = raft_term(f->raft->core) - behind;
        peer_sends(f, 6, term, (message_t){.kind = MESSAGE_ADMIN, .admin = notice});
        time_pass(f, 500);
        assert_int_equal(sent.releases[7] != 0, !behind);
    }
}

static void a_release_counts_for_one_term_and_boot(void **state) {
    fixture_t *f = *state;
    log_open_with(f, "5v6v7v");
    follows(f, 3, 100);
    release_comes(f, 3, raft_actor_boot(f->raft)); /* nobody has asked for it */
    stay_comes(f, false);
    release_comes(f, 2, raft_actor_boot(f->raft));
    release_comes(f, 3, raft_actor_boot(f->raft) - 1);
    follows(f, 3, 10000);
    assert_int_equal(sent.notice.flags, WAITS | SOUND);
    assert_false(status_taken(f).released);
    release_comes(f, 3, raft_actor_boot(f->raft));
    follows(f, 3, TICK_MS);
    assert_true(status_taken(f).released);
    assert_int_equal(sent.notice.flags, STOPPING | SOUND);
}

/* The node has joined in that role, and has got no entry yet. */
static void stops_without_a_log(fixture_t *f, member_role_t role) {
    const config_t told = {.count = 3,
                           .members = {{.id = NODE, role, "5:1", "5:2"},
                                       {.id = 6, MEMBER_VOTER, "6:1", "6:2"},
                                       {.id = 7, MEMBER_VOTER, "7:1", "7:2"}}};
    const message_opened_t opened = {
        .formatted = true, .cluster = CLUSTER, .node = NODE, .first_index = 1};
    storage_is_there(f);
    opened_hint_comes(f, &opened, &told);
    follows(f, 3, 100);
    stay_comes(f, false);
    follows(f, 3, 1000);
}

/* The leader may have released other voters, because this one answers. */
static void an_initial_voter_without_a_log_waits_for_its_release(void **state) {
    fixture_t *f = *state;
    stops_without_a_log(f, MEMBER_VOTER);
    assert_int_equal(sent.notice.flags & WAITS, WAITS);
    assert_false(status_taken(f).released);
    release_comes(f, 3, raft_actor_boot(f->raft));
    follows(f, 3, TICK_MS);
    assert_true(status_taken(f).released);
}

static void an_initial_voter_that_was_removed_goes_at_once(void **state) {
    fixture_t *f = *state;
    log_open_with(f, "6v7v8v");
    f->raft->hint = (config_t){.count = 1, .members = {{.id = NODE, MEMBER_VOTER}}};
    stay_comes(f, false);
    follows(f, 3, 100);
    assert_true(status_taken(f).released);
}

static void a_learner_without_a_log_goes_at_once(void **state) {
    stops_without_a_log(*state, MEMBER_LEARNER);
    assert_true(status_taken(*state).released);
}

static void a_voter_stays_through_an_outage(void **state) {
    fixture_t *f = *state;
    log_open_with(f, "5v6v7v");
    follows(f, 2, 100);
    peers[6].dead = peers[7].dead = true;
    stay_comes(f, false);
    time_pass(f, 60000);
    assert_false(status_taken(f).released);
}

static void a_former_voter_that_is_a_client_instance_goes_at_once(void **state) {
    fixture_t *f = *state;
    log_open_with(f, "5v6v7v");
    peers[6].dead = peers[7].dead = true;
    stay_comes(f, false);
    const message_client_of_t of = {.cluster = CLUSTER};
    config_t members = {.count = 1, .members = {{.id = 9, MEMBER_VOTER}}};
    raft_client_set(f->raft, &of, &members); /* older than its own log */
    time_pass(f, 100);
    assert_false(status_taken(f).released);
    members.index = 99;
    raft_client_set(f->raft, &of, &members);
    time_pass(f, 100);
    assert_true(status_taken(f).released);
}

/* Only the gateway had got SIGTERM, and the supervisor has started another. */
static void a_new_gateway_calls_the_stop_off(void **state) {
    fixture_t *f = *state;
    log_open_with(f, "5v6v7v");
    follows(f, 2, 100);
    const uint64_t boot = raft_actor_boot(f->raft);
    stay_comes(f, false);
    raft_actor_ops.neighbour(f->raft, ACTOR_GATEWAY, f->now_ms); /* the same one */
    follows(f, 2, 100);
    assert_int_equal(sent.notice.flags, WAITS | SOUND);
    f->post.boots[ACTOR_GATEWAY]++;
    raft_actor_ops.neighbour(f->raft, ACTOR_GATEWAY, f->now_ms);
    fake_post_clear(&f->post);
    log_open_with(f, "5v6v7v");
    follows(f, 2, 100);
    assert_int_equal(sent.notice.flags, SOUND);
    assert_true(raft_actor_boot(f->raft) > boot);
}

static int proposal(fixture_t *f) {
    payload_t *block = payload_copy("block", strlen("block"));
    const int rc = raft_propose(f->raft->core, 1, 1, block);
    payload_unref(&block);
    return rc;
}

/* Digests exist only at the multiples of DIGEST_STEP. */
static void the_states_are_compared_while_a_voter_waits(void **state) {
    fixture_t *f = *state;
    leads(f, "5v6v7v");
    peers[6].flags = WAITS | SOUND;
    time_pass(f, 2000);
    assert_true(raft_commit(f->raft->core) < DIGEST_STEP); /* it was released */
    peers[7].flags = WAITS | SOUND;
    time_pass(f, 2000);
    assert_true(raft_commit(f->raft->core) > DIGEST_STEP);
}

static void a_last_call_pauses_the_fleet_until_a_node_joins(void **state) {
    fixture_t *f = *state;
    leads(f, "5v6v7v");
    peers[7].dead = true; /* just before the stop, so it still looks alive */
    peers[6].flags = WAITS | SOUND;
    time_pass(f, SILENT_MS + 500);
    assert_string_equal(members(f), "5v6v7v");
    assert_int_equal(sent.releases[6], 0);
    peers[6].flags = LAST_CALL | SOUND;
    time_pass(f, 500);
    assert_string_equal(members(f), "5v");
    time_pass(f, 1000);
    assert_int_equal(proposal(f), DRAX_EAGAIN);
    assert_int_equal(raft_append_noop(f->raft->core), 0);
    assert_non_null(strstr(status_taken(f).problem, "copy"));

    admin_comes(f, ADMIN_ADD, JOINER, "9");
    time_pass(f, 1000);
    assert_string_equal(members(f), "5v9v");
    assert_int_equal(proposal(f), 0);
    assert_string_equal(status_taken(f).problem, "");
}

static void a_write_in_flight_is_committed_before_the_fleet_pauses(void **state) {
    fixture_t *f = *state;
    leads(f, "5v6v");
    peers[6].slow = true;
    assert_int_equal(proposal(f), 0);
    const uint64_t index = raft_last_index(f->raft->core);
    peers[6].flags = LAST_CALL | SOUND;
    time_pass(f, 300);
    assert_string_equal(members(f), "5v6v");
    assert_true(raft_commit(f->raft->core) < index);
    assert_int_equal(proposal(f), DRAX_EAGAIN); /* or the removal might never get its turn */
    peers[6].slow = false;
    time_pass(f, 2000);
    assert_string_equal(members(f), "5v");
}

/* The only voter's time runs out just after a new instance was promoted. */
static void a_voter_outlasts_its_stop_wait_while_the_fleet_shrinks(void **state) {
    fixture_t *f = *state;
    leads(f, "5v");
    stay_comes(f, true);
    admin_comes(f, ADMIN_ADD, JOINER, "9");
    for (unsigned ticks = 0; strcmp(members(f), "5v9v") != 0; ticks++, time_pass(f, TICK_MS))
        assert_true(ticks < 1000);
    raft_actor_ops.stop(f->raft, f->now_ms);
    time_pass(f, RAFT_LEAVE_MS - 100);
    assert_int_equal(sent.transfer_to, JOINER);
    assert_true(f->raft->leaving);
}

/* No instance can join without a leader, so the advice of the pause would mislead. */
static void a_paused_voter_that_may_have_lost_data_names_accept_loss(void **state) {
    fixture_t *f = *state;
    f->raft->options.voters = 5;
    peers[6].dead = peers[7].dead = true;
    const config_t three = {.index = 1,
                            .count = 3,
                            .members = {{5, MEMBER_VOTER}, {6, MEMBER_VOTER}, {7, MEMBER_VOTER}}};
    storage_is_there(f);
    opened_log_comes(f, (message_opened_t){.last_index = 1, .doubt = RAFT_DOUBT_COPY}, &three);
    time_pass(f, 1000);
    assert_int_equal(f->raft->problem, RAFT_PROBLEM_TOO_FEW);
    time_pass(f, RAFT_LOST_MS);
    assert_non_null(strstr(status_taken(f).problem, "accept-loss"));
}

static void a_swap_keeps_the_former_voter_as_a_spare(void **state) {
    fixture_t *f = *state;
    peers[6].machine = peers[7].machine = 1;
    peers[SPARE].machine = 2;
    leads(f, "5v6v7v8l");
    assert_string_equal(members(f), "5v6l7v8v");
}

#define T(test) cmocka_unit_test_setup_teardown(test, setup, raft_fixture_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        T(a_spare_waits_until_a_voter_is_silent),
        T(a_notice_does_not_outlive_its_boot),
        T(a_restarted_spare_needs_a_new_notice),
        T(a_late_notice_does_not_undo_a_stop),
        T(a_removal_waits_for_answers_from_a_quorum),
        T(a_join_waits_for_the_replacement_of_a_killed_voter),
        T(a_join_frees_a_reused_address),
        T(a_returning_member_is_not_taken_for_a_copy),
        T(departed_nodes_do_not_displace_a_connected_member),
        T(a_stopping_leader_fills_its_seat_and_hands_over),
        T(a_stopping_member_waits_for_its_removal),
        T(a_voter_without_a_replacement_keeps_its_seat),
        T(without_a_leader_nobody_waits),
        T(a_new_leader_gets_a_notice_at_once),
        T(a_learner_that_cannot_inherit_waits_and_is_no_spare),
        T(the_leader_releases_only_a_minority),
        T(a_leader_releases_itself),
        T(a_notice_of_an_earlier_term_does_not_count),
        T(a_release_counts_for_one_term_and_boot),
        T(an_initial_voter_without_a_log_waits_for_its_release),
        T(an_initial_voter_that_was_removed_goes_at_once),
        T(a_learner_without_a_log_goes_at_once),
        T(a_voter_stays_through_an_outage),
        T(a_former_voter_that_is_a_client_instance_goes_at_once),
        T(a_new_gateway_calls_the_stop_off),
        T(the_states_are_compared_while_a_voter_waits),
        T(a_last_call_pauses_the_fleet_until_a_node_joins),
        T(a_write_in_flight_is_committed_before_the_fleet_pauses),
        T(a_voter_outlasts_its_stop_wait_while_the_fleet_shrinks),
        T(a_paused_voter_that_may_have_lost_data_names_accept_loss),
        T(a_swap_keeps_the_former_voter_as_a_spare),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* test_reservations.c: reserved ids and members' names, at a leader whose peers the test plays. */
#include <stdio.h>
#include <string.h>

#include "actors/raft/core/internal.h"
#include "actors/raft/internal.h"
#include "broker/error.h"
#include "tests/unit/actors/raft_fixture.h"

#define RESERVED 44u
#define DRAWN 90u /* the id that the joining node has chosen itself */
#define TICKET 1234u

static const member_t reservation = {.id = RESERVED,
                                     .role = MEMBER_LEARNER,
                                     .addr = "new:1",
                                     .raft_addr = "new:1",
                                     .scheme = PEER_SCHEME_HTTPS};
static const member_t used = {.id = RESERVED,
                              .role = MEMBER_LEARNER,
                              .addr = "new:1",
                              .raft_addr = "new:2",
                              .ticket = TICKET,
                              .scheme = PEER_SCHEME_HTTPS};

static int setup(void **state) {
    *state = raft_fixture_new((raft_actor_options_t){.levels = LEVELS_SPOKEN,
                                                     .addr = "own:1",
                                                     .raft_addr = "own:2",
                                                     .scheme = PEER_SCHEME_HTTP,
                                                     .name = "first"});
    return 0;
}

/* Plays storage for a few turns. Returns the result of the request, or NULL if there is none. */
static const message_admin_t *settle(fixture_t *f) {
    size_t from = f->post.at;
    for (int i = 0; i < 10; i++) {
        turn(f);
        for (message_t *write; (write = fake_post_find(&f->post, MESSAGE_WRITE));) {
            message_t done = {.kind = MESSAGE_WRITTEN,
                              .written = {.seq = write->write.seq, .first_index = 1}};
            if (done.written.seq)
                comes(f, ACTOR_STORAGE, &done);
        }
    }
    f->post.at = from;
    const message_t *result = fake_post_find(&f->post, MESSAGE_ADMIN_RESULT);
    f->post.at = f->post.count;
    return result ? &result->admin : NULL;
}

static const config_t *members(const fixture_t *f) {
    return raft_config(f->raft->core);
}

/* The node is the only voter, and takes over the log of an earlier term. */
static void leads(fixture_t *f, uint64_t level, const member_t *other) {
    const member_t own = {.id = NODE, .role = MEMBER_VOTER, .addr = "own:1", .raft_addr = "own:2"};
    const config_t config = {.index = 1, .level = level, .count = 2, .members = {own, *other}};
    storage_is_there(f);
    opened_log_comes(f, (message_opened_t){.last_index = 1, .commit = 1}, &config);
    assert_null(settle(f));
    for (int i = 0; i < 30; i++) { /* the other member stays silent for an election timeout */
        f->now_ms += 100;
        assert_null(settle(f));
    }
}

static void join_comes(fixture_t *f, uint32_t ticket) {
    message_admin_t admin = {
        .op = ADMIN_ADD, .id = DRAWN, .addr = "new:1", .raft_addr = "new:2", .ticket = ticket};
    comes(f, ACTOR_GATEWAY, &(message_t){.kind = MESSAGE_ADMIN, .admin = admin});
}

static uint64_t joined_id(fixture_t *f, uint32_t ticket) {
    join_comes(f, ticket);
    const message_admin_t *result = settle(f);
    assert_true(result && result->code == 0);
    return result->id;
}

static const message_admin_t *reserve(fixture_t *f, const char *addr) {
    message_t message = {.kind = MESSAGE_ADMIN,
                         .admin = {.op = ADMIN_RESERVE, .scheme = PEER_SCHEME_HTTPS}};
    snprintf(message.admin.addr, sizeof message.admin.addr, "%s", addr);
    comes(f, ACTOR_GATEWAY, &message);
    return settle(f);
}

static void the_first_join_gets_the_id(void **state) {
    fixture_t *f = *state;
    leads(f, CLUSTER_VERSION_5, &reservation);
    assert_string_equal(config_member(members(f), NODE)->name, "first");
    assert_int_equal(reserve(f, "new:1")->id, RESERVED);
    assert_int_equal(joined_id(f, TICKET), RESERVED);
    assert_memory_equal(config_member(members(f), RESERVED), &used, sizeof used);
}

static void the_next_leader_repeats_a_lost_answer(void **state) {
    leads(*state, CLUSTER_VERSION_5, &used);
    assert_int_equal(joined_id(*state, TICKET), RESERVED);
}

static void an_empty_node_never_gets_the_id_back(void **state) {
    leads(*state, CLUSTER_VERSION_5, &used);
    assert_int_equal(joined_id(*state, TICKET + 1), DRAWN);
    assert_null(config_member(members(*state), RESERVED));
}

/* The test cannot depose an only voter, so it puts the successor's entry into the log itself. */
static void a_deposed_leader_gives_no_id_away(void **state) {
    fixture_t *f = *state;
    leads(f, CLUSTER_VERSION_5, &reservation);
    join_comes(f, TICKET + 1);
    raft_t *core = f->raft->core;
    core->log.configs[core->log.config_count - 1].members[1] = used;
    assert_null(settle(f));
    f->now_ms += RAFT_ADMIN_MS;
    assert_int_equal(settle(f)->code, DRAX_ETIMEDOUT);
}

static void the_address_of_a_silent_member_is_refused(void **state) {
    leads(*state, CLUSTER_VERSION_5, &used);
    assert_int_equal(reserve(*state, "new:1")->code, DRAX_EEXIST);
    assert_int_equal(reserve(*state, "new:2")->code, DRAX_EEXIST);
    assert_int_equal(reserve(*state, "own:1")->code, DRAX_EEXIST);
}

static void reservations_count_as_members(void **state) {
    leads(*state, CLUSTER_VERSION_5, &reservation);
    for (char addr[] = "a:1"; members(*state)->count < LIMIT_MEMBERS; addr[0]++)
        assert_int_equal(reserve(*state, addr)->code, 0);
    assert_int_equal(reserve(*state, "last:1")->code, DRAX_EINVAL);
    assert_int_equal(joined_id(*state, TICKET), RESERVED);
}

/* Its disk may have been lost, and then the leader of its cluster needs time to call it. */
static void a_member_that_can_grow_does_not_lead_at_once(void **state) {
    fixture_t *f = *state;
    f->raft->options.patient = true;
    storage_is_there(f);
    opened_comes(f, &(message_opened_t){
                        .formatted = true, .cluster = CLUSTER, .node = NODE, .first_index = 1});
    assert_null(settle(f));
    assert_int_equal(raft_leader(f->raft->core), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
#define T(name) cmocka_unit_test_setup_teardown(name, setup, raft_fixture_teardown)
        T(the_first_join_gets_the_id),
        T(the_next_leader_repeats_a_lost_answer),
        T(an_empty_node_never_gets_the_id_back),
        T(a_deposed_leader_gives_no_id_away),
        T(the_address_of_a_silent_member_is_refused),
        T(reservations_count_as_members),
        T(a_member_that_can_grow_does_not_lead_at_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

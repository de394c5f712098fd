/* test_formation.c: when a new node bootstraps or joins a cluster. The tests supply the other
 * nodes' responses. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actors/raft/internal.h"
#include "actors/raft/membership/formation.h"
#include "broker/rpc/rpc.h"
#include "tests/support/text_msgpack.h"
#include "tests/unit/actors/raft_fixture.h"

#define LIST "a:1,b:1,c:1"

static settings_t settings;
static peer_name_t name;
static formation_t *formation;

static int setup(void **state) {
    settings = (settings_t){.peer_count = 3,
                            .peers = {"a:1", "b:1", "c:1"},
                            .advertise = "a:1",
                            .raft_advertise = "a:2"};
    fixture_t *f = *state = raft_fixture_new((raft_actor_options_t){
        .join = true, .addr = settings.advertise, .raft_addr = settings.raft_advertise});
    f->log.level = LOG_LEVEL_INFO;
    f->now_ms = 0;
    storage_is_there(f);
    opened_comes(f, &(message_opened_t){.node = NODE});
    assert_int_equal(peer_name_init(&name, &settings, LIMIT_MEMBERS), 0);
    return formation_new(&formation, f->raft, &settings, &name);
}

static int teardown(void **state) {
    formation_destroy(&formation);
    peer_name_clear(&name);
    return raft_fixture_teardown(state);
}

/* The peer at index `peer` responds with this result of `status`. */
static void answers(size_t peer, const char *result) {
    buffer_t payload = {0};
    char text[2048];
    rpc_response_t response;
    rpc_node_t node;
    snprintf(text, sizeof text, "[1, 1, nil, %s]", result);
    text_msgpack(&payload, text);
    assert_int_equal(rpc_node_read(&node, &response, (slice_t){payload.data, payload.size}, 1), 0);
    formation_hear(formation, peer, &node, NULL);
    buffer_free(&payload);
}

static void is_new_at(size_t peer, char host, unsigned node, unsigned awaits, const char *list) {
    char text[400];
    snprintf(text, sizeof text,
             "{\"cluster\": 0, \"node\": %u, \"awaits\": %u, \"peers\": \"%s\", \"level\": 1, "
             "\"members\": [{\"id\": %u, \"addr\": \"%c:1\", \"raft_addr\": \"%c:2\", "
             "\"role\": \"voter\"}]}",
             node, awaits, list, node, host, host);
    answers(peer, text);
}

static void is_new(size_t peer, unsigned node, unsigned awaits, const char *list) {
    is_new_at(peer, (char) ('a' + peer), node, awaits, list);
}

/* The FORMAT message with which the node enters a cluster, or NULL if there was none. */
static const message_t *format_sent(fixture_t *f) {
    return fake_post_find(&f->post, MESSAGE_FORMAT);
}

static void bootstraps_when_all_nodes_wait_for_it(void **state) {
    fixture_t *f = *state;
    is_new(1, 7, 0, LIST);
    is_new(2, 6, 0, LIST);
    is_new(0, NODE, NODE, LIST);
    assert_null(format_sent(f));
    is_new(1, 7, NODE, LIST);
    is_new(2, 6, 99, LIST); /* an earlier node at a:1, which may have bootstrapped a cluster */
    assert_null(format_sent(f));
    is_new(2, 6, NODE, LIST);
    const message_t *message = format_sent(f);
    assert_non_null(message);
    const message_format_t *format = &message->format;
    const config_t *first = message_config(message);
    assert_true(format->cluster && format->node == NODE && first->index == 1);
    assert_int_equal(first->count, 3);
    assert_true(first->members[1].id == 6 && first->members[2].id == 7);
}

static void does_not_bootstrap_while_a_node_is_down(void **state) {
    fixture_t *f = *state;
    is_new(0, NODE, NODE, LIST);
    is_new(1, 7, NODE, LIST);
    formation_miss(formation, 2);
    assert_null(format_sent(f));
    assert_non_null(strstr(f->logged.last, "waiting for c:1"));
}

static void lists_must_agree(void **state) {
    fixture_t *f = *state;
    is_new(0, NODE, NODE, LIST);
    is_new(1, 7, NODE, LIST);
    is_new(2, 6, NODE, "a:1,c:1");
    assert_null(format_sent(f));
    assert_non_null(strstr(f->logged.last, "c:1 has a different --peer list, a:1,c:1"));
}

static void an_initial_member_joins(void **state) {
    fixture_t *f = *state;
    answers(1, "{\"cluster\": 44, \"node\": 7, \"peers\": \"" LIST "\", \"level\": 1, "
               "\"members_index\": 1, \"commit\": 0, \"members\": ["
               "{\"id\": 5, \"addr\": \"a:1\", \"raft_addr\": \"a:2\", \"role\": \"voter\"}, "
               "{\"id\": 7, \"addr\": \"b:1\", \"raft_addr\": \"b:2\", \"role\": \"voter\"}]}");
    const message_t *message = format_sent(f);
    assert_non_null(message);
    const message_format_t *format = &message->format;
    const config_t *first = message_config(message);
    assert_true(format->cluster == 44 && first->index == 1 && first->count == 2);
}

/* The other nodes have already started a membership change, and cannot commit it without this
 * node. */
static void a_late_initial_member_joins(void **state) {
    fixture_t *f = *state;
    answers(1,
            "{\"cluster\": 44, \"node\": 7, \"peers\": \"\", \"level\": 1, \"members_index\": 9, "
            "\"commit\": 8, \"members\": ["
            "{\"id\": 5, \"addr\": \"a:1\", \"raft_addr\": \"a:2\", \"role\": \"voter\"}, "
            "{\"id\": 7, \"addr\": \"b:1\", \"raft_addr\": \"b:2\", \"role\": \"voter\"}]}");
    const message_t *message = format_sent(f);
    assert_non_null(message);
    assert_true(message->format.cluster == 44 && message_config(message)->index == 0);
}

/* The membership may be truncated, so this node must ask to be added and wait for the commit. */
static void an_uncommitted_membership_does_not_count(void **state) {
    fixture_t *f = *state;
    answers(1,
            "{\"cluster\": 44, \"node\": 7, \"peers\": \"\", \"level\": 1, \"members_index\": 9, "
            "\"commit\": 8, \"members\": ["
            "{\"id\": 5, \"addr\": \"a:1\", \"raft_addr\": \"a:2\", \"role\": \"learner\"}, "
            "{\"id\": 7, \"addr\": \"b:1\", \"raft_addr\": \"b:2\", \"role\": \"voter\"}]}");
    assert_null(format_sent(f));
}

/* The cluster cannot add this node, because two of its three voters have lost their data. */
static void quorum_loss_is_logged(void **state) {
    fixture_t *f = *state;
    answers(1,
            "{\"cluster\": 44, \"node\": 7, \"peers\": \"\", \"level\": 1, \"members_index\": 9, "
            "\"commit\": 9, \"members\": ["
            "{\"id\": 3, \"addr\": \"a:1\", \"raft_addr\": \"a:2\", \"role\": \"voter\"}, "
            "{\"id\": 4, \"addr\": \"c:1\", \"raft_addr\": \"c:2\", \"role\": \"voter\"}, "
            "{\"id\": 7, \"addr\": \"b:1\", \"raft_addr\": \"b:2\", \"role\": \"voter\"}]}");
    is_new(0, NODE, 0, LIST);
    assert_null(strstr(f->logged.last, "quorum"));
    is_new(2, 6, 0, LIST);
    assert_non_null(
        strstr(f->logged.last, "cluster 44 has lost quorum: the data directories of a:1,c:1"));
    assert_null(format_sent(f));
}

/* A learner that is catching up reports voters of the past, whose addresses new nodes reuse. */
static void a_peer_that_has_a_leader_shows_no_quorum_loss(void **state) {
    fixture_t *f = *state;
    answers(1,
            "{\"cluster\": 44, \"node\": 7, \"peers\": \"\", \"level\": 1, \"members_index\": 9, "
            "\"commit\": 9, \"leader\": 8, \"members\": ["
            "{\"id\": 3, \"addr\": \"a:1\", \"raft_addr\": \"a:2\", \"role\": \"voter\"}]}");
    is_new(0, NODE, 0, LIST);
    assert_null(strstr(f->logged.last, "quorum"));
}

static void the_loss_of_half_of_the_voters_is_quorum_loss(void **state) {
    fixture_t *f = *state;
    answers(1,
            "{\"cluster\": 44, \"node\": 7, \"peers\": \"\", \"level\": 1, \"members_index\": 9, "
            "\"commit\": 9, \"leader\": nil, \"members\": ["
            "{\"id\": 3, \"addr\": \"a:1\", \"raft_addr\": \"a:2\", \"role\": \"voter\"}, "
            "{\"id\": 7, \"addr\": \"b:1\", \"raft_addr\": \"b:2\", \"role\": \"voter\"}]}");
    is_new(0, NODE, 0, LIST);
    assert_non_null(strstr(f->logged.last, "has lost quorum: the data directories of a:1 are"));
}

static void only_peers_without_a_cluster_are_asked_again_soon(void **state) {
    (void) state;
    unsigned hurried = 0;
    for (unsigned i = 0; i < 100; i++) {
        is_new(1, 7, NODE, LIST);
        hurried += formation_hurries(formation, 1);
    }
    assert_in_range(hurried, 1, 99); /* the third node may stay away for hours */
    is_new(2, 6, 0, LIST);
    is_new(1, 7, NODE, LIST);
    assert_true(formation_hurries(formation, 1));
    answers(1,
            "{\"cluster\": 44, \"node\": 7, \"peers\": \"\", \"level\": 1, \"members_index\": 9, "
            "\"commit\": 9, \"members\": ["
            "{\"id\": 7, \"addr\": \"b:1\", \"raft_addr\": \"b:2\", \"role\": \"voter\"}]}");
    assert_false(formation_hurries(formation, 1));
}

/* Completes the FORMAT message of a node that enters a new cluster. Returns whether the node asks
 * for pre-votes long before an election timeout has passed. */
static bool starts_an_election_soon(fixture_t *f) {
    const message_t *format = format_sent(f);
    assert_non_null(format);
    const message_opened_t opened = {
        .formatted = true, .cluster = format->format.cluster, .node = NODE, .first_index = 1};
    opened_hint_comes(f, &opened, message_config(format));
    turn(f);
    assert_int_equal(raft_actor_ops.turn(f->raft, RAFT_ELECTION_TIMEOUT_MS / 8), 0);
    return fake_post_find(&f->post, MESSAGE_PRE_VOTE) != NULL;
}

static void an_initial_member_does_not_wait_for_a_leader(void **state) {
    fixture_t *f = *state;
    answers(1, "{\"cluster\": 44, \"node\": 7, \"peers\": \"" LIST "\", \"level\": 1, "
               "\"members_index\": 1, \"commit\": 0, \"members\": ["
               "{\"id\": 5, \"addr\": \"a:1\", \"raft_addr\": \"a:2\", \"role\": \"voter\"}, "
               "{\"id\": 7, \"addr\": \"b:1\", \"raft_addr\": \"b:2\", \"role\": \"voter\"}]}");
    assert_true(starts_an_election_soon(f));
}

static void the_node_that_bootstraps_leaves_the_election_to_the_others(void **state) {
    fixture_t *f = *state;
    is_new(0, NODE, NODE, LIST);
    is_new(1, 7, NODE, LIST);
    is_new(2, 6, NODE, LIST);
    assert_false(starts_an_election_soon(f));
}

/* ---- with voters or existing ---- */

#define APP "app:1"
#define MEMBER_B                                                                                   \
    "{\"cluster\": 44, \"node\": 7, \"members_index\": 9, \"commit\": 9, \"members\": ["           \
    "{\"id\": 7, \"addr\": \"b:1\", \"raft_addr\": \"b:2\", \"role\": \"voter\"}]}"

/* The name now has these hosts, each of which is one letter. */
static void name_has(const char *hosts, bool truncated) {
    name_addresses_t found = {.truncated = truncated};
    for (; *hosts; hosts++)
        name_addresses_add(&found, (char[]){*hosts, ':', '1', '\0'});
    if (peer_name_update(&name, &settings, &found, 0, 1))
        formation_restart(formation);
}

static void formation_renew(fixture_t *f) {
    formation_destroy(&formation);
    assert_int_equal(formation_new(&formation, f->raft, &settings, &name), 0);
}

static void follows_a_name(fixture_t *f, const char *hosts) {
    settings.voters = 3;
    settings.peer_count = 1;
    memcpy(settings.peers[0], APP, sizeof APP);
    assert_int_equal(peer_name_init(&name, &settings, LIMIT_MEMBERS), 0);
    formation_renew(f);
    name_has(hosts, false);
}

/* This node is the first peer, and the ids of the others fall with their addresses. */
static void all_wait_for_this_node(const char *list) {
    is_new(0, NODE, NODE, list);
    for (size_t i = 1; i < settings.peer_count; i++)
        is_new(i, 20 - (unsigned) i, NODE, list);
}

static void assert_abstains(fixture_t *f, const char *reason) {
    assert_null(format_sent(f));
    assert_int_equal(f->raft->awaits, 0);
    assert_non_null(strstr(f->logged.last, reason));
}

static void the_lowest_addresses_bootstrap(void **state) {
    fixture_t *f = *state;
    follows_a_name(f, "edcba");
    all_wait_for_this_node(APP);
    const message_t *format = format_sent(f);
    assert_non_null(format);
    const config_t *first = message_config(format);
    assert_int_equal(first->count, 3);
    assert_true(config_member(first, NODE) && config_member(first, 19) && config_member(first, 18));
}

static void a_bootstrap_waits_until_the_name_has_rested(void **state) {
    fixture_t *f = *state;
    settings.name_rest_ms = SETTINGS_REST_MS;
    follows_a_name(f, "abc");
    name.updated_ms = name.changed_ms + SETTINGS_REST_MS - 1;
    all_wait_for_this_node(APP);
    assert_null(format_sent(f));
    assert_non_null(strstr(f->logged.last, "has not changed for 4 s"));
    name.updated_ms++;
    all_wait_for_this_node(APP);
    assert_non_null(format_sent(f));
}

static void fewer_nodes_than_voters_do_not_bootstrap(void **state) {
    fixture_t *f = *state;
    settings.voters = 5;
    all_wait_for_this_node(LIST);
    assert_non_null(strstr(f->logged.last, "needs 5 nodes"));
    follows_a_name(f, "ab");
    all_wait_for_this_node(APP);
    assert_null(format_sent(f));
    name_has("abc", false);
    all_wait_for_this_node(APP);
    assert_non_null(format_sent(f));
}

static void a_node_at_two_addresses_counts_once(void **state) {
    fixture_t *f = *state;
    follows_a_name(f, "abxy");
    for (size_t peer = 0; peer < 4; peer++)
        is_new_at(peer, "ab"[peer % 2], peer % 2 ? 7 : NODE, NODE, APP);
    assert_non_null(strstr(f->logged.last, "needs 3 nodes, because of --voters, and app:1 has 2"));
    name_has("abxyz", false);
    for (size_t peer = 0; peer < 4; peer++)
        is_new_at(peer, "ab"[peer % 2], peer % 2 ? 7 : NODE, NODE, APP);
    is_new_at(4, 'z', 8, NODE, APP);
    const message_t *format = format_sent(f);
    assert_non_null(format);
    const config_t *first = message_config(format);
    assert_true(first->count == 3 && config_member(first, 7) && config_member(first, 8));
}

#define MANY "abcdefghijklmnopqrstuvwxyz"

/* The peer answers as a new node that waits for this one, and then gets the next address. */
static void sample_agrees(size_t peer, char objector) {
    const char host = settings.peers[peer][0];
    is_new_at(peer, host, host == 'a' ? NODE : (unsigned) host, host == objector ? 0 : NODE, APP);
    formation_pass(formation, peer);
    peer_name_rotate(&name, &settings, peer);
}

static void the_founder_of_a_large_fleet_needs_every_address_to_agree(void **state) {
    fixture_t *f = *state;
    follows_a_name(f, MANY);
    assert_int_equal(settings.peer_count, 1 + PEER_NAME_SAMPLE);
    is_new(0, NODE, NODE, APP);
    for (size_t turn = 0; turn < 4 * strlen(MANY); turn++)
        sample_agrees(1 + turn % PEER_NAME_SAMPLE, 'w');
    assert_null(format_sent(f));
    assert_non_null(strstr(f->logged.last, "waiting for w:1"));
    for (size_t turn = 0; turn < 2 * strlen(MANY) && f->raft->phase == RAFT_JOINING; turn++)
        sample_agrees(1 + turn % PEER_NAME_SAMPLE, '\0');
    const message_t *format = format_sent(f);
    assert_non_null(format);
    const config_t *first = message_config(format);
    assert_true(first->count == 3 && config_member(first, NODE));
}

static void a_roll_call_waits_for_an_address_that_hangs(void **state) {
    fixture_t *f = *state;
    follows_a_name(f, MANY);
    is_new(0, NODE, NODE, APP);
    sample_agrees(3, '\0');
    for (size_t turn = 0; turn < 4 * strlen(MANY); turn++)
        sample_agrees(1 + turn % 2, '\0');
    assert_null(format_sent(f));
}

static void a_node_that_has_met_a_client_instance_bootstraps_nothing(void **state) {
    fixture_t *f = *state;
    follows_a_name(f, "abc");
    answers(1, "{\"cluster\": 0, \"node\": 8, \"client_of\": " MEMBER_B "}");
    all_wait_for_this_node(APP);
    assert_abstains(f, "empty data directory");
}

static void a_truncated_name_bootstraps_nothing(void **state) {
    fixture_t *f = *state;
    follows_a_name(f, "abc");
    name_has("abc", true);
    all_wait_for_this_node(APP);
    assert_abstains(f, "more addresses");
}

static void a_shared_name_bootstraps_nothing(void **state) {
    fixture_t *f = *state;
    settings.peer_count = 1;
    formation_renew(f);
    name.shared = true;
    all_wait_for_this_node("a:1");
    assert_abstains(f, "Set --voters on all nodes, or omit --peer");
}

static void a_node_that_has_met_a_cluster_bootstraps_none(void **state) {
    fixture_t *f = *state;
    follows_a_name(f, "abc");
    is_new(0, NODE, NODE, APP);
    assert_int_equal(f->raft->awaits, NODE);
    answers(1, MEMBER_B);
    assert_int_equal(f->raft->awaits, 0);
    formation_renew(f); /* as after a restart of storage */
    all_wait_for_this_node(APP);
    assert_abstains(f, "it has met one");
}

static void without_voters_a_cluster_that_has_gone_is_forgotten(void **state) {
    answers(1, MEMBER_B);
    formation_miss(formation, 1);
    all_wait_for_this_node(LIST);
    assert_non_null(format_sent(*state));
}

static void the_founder_stays_a_peer_until_it_is_silent(void **state) {
    fixture_t *f = *state;
    follows_a_name(f, "abc");
    is_new(0, 9, 9, APP);
    name_has("bcd", false);
    assert_string_equal(settings.peers[0], "a:1");
    assert_int_equal(f->raft->awaits, 9);
    formation_miss(formation, 0);
    assert_int_equal(f->raft->awaits, 0);
    name_has("bcd", false);
    assert_string_equal(settings.peers[0], "b:1");
}

/* Each withdrawal would make the busy founder of a large fleet begin its roll call again. */
static void a_timeout_alone_keeps_the_consent_and_the_founder(void **state) {
    fixture_t *f = *state;
    follows_a_name(f, "abc");
    is_new(0, 9, 9, APP);
    formation_miss(formation, 0);
    name_has("bcd", false);
    assert_int_equal(f->raft->awaits, 9);
    assert_string_equal(settings.peers[0], "a:1");
    formation_miss(formation, 0);
    name_has("bcd", false);
    assert_int_equal(f->raft->awaits, 0);
    assert_string_equal(settings.peers[0], "b:1");
}

static void consent_moves_only_when_the_founder_gives_way(void **state) {
    fixture_t *f = *state;
    follows_a_name(f, "cd");
    is_new(0, 9, 9, APP);
    name_has("bcd", false);
    is_new(0, 8, 8, APP);
    assert_int_equal(f->raft->awaits, 9);
    is_new(1, 9, 9, APP);
    assert_int_equal(f->raft->awaits, 9);
    is_new(1, 9, 8, APP);
    assert_int_equal(f->raft->awaits, 8);
}

static void existing_bootstraps_nothing_from_a_list(void **state) {
    settings.existing = true;
    all_wait_for_this_node(LIST);
    assert_abstains(*state, "--existing");
}

static void existing_bootstraps_nothing_alone(void **state) {
    uint64_t id;
    assert_int_equal(raft_fixture_teardown(state), 0);
    fixture_t *f = *state = raft_fixture_new(
        (raft_actor_options_t){.existing = true, .addr = "a:1", .raft_addr = "a:2"});
    storage_is_there(f);
    opened_comes(f, &(message_opened_t){.node = NODE});
    assert_true(raft_actor_wants_join(f->raft, &id));
    settings.peer_count = 0;
    formation_renew(f);
    assert_abstains(f, "--existing");
}

/* Whether the next request to the peer is member_add. If so, it is refused. */
static bool add_is_refused(size_t peer) {
    uint32_t ticket;
    bool adds = formation_adds(formation, peer, &ticket);
    if (adds)
        formation_added(
            formation, peer, NULL,
            &(rpc_response_t){.code = RPC_INVALID_ARGUMENT, .text = slice_of_text("no")});
    return adds;
}

static void a_fleet_is_joined_as_soon_as_all_have_answered(void **state) {
    follows_a_name(*state, "abc");
    is_new(0, NODE, 0, APP);
    answers(1, MEMBER_B);
    assert_true(formation_hurries(formation, 1));
    assert_false(add_is_refused(1));
    is_new(2, 6, 0, APP);
    assert_true(add_is_refused(1));
    assert_false(formation_hurries(formation, 1));
}

static void a_dead_address_delays_a_join_only_briefly(void **state) {
    follows_a_name(*state, "abc");
    answers(1, MEMBER_B);
    for (unsigned i = 0; i < 100 && formation_hurries(formation, 1); i++)
        answers(1, MEMBER_B);
    assert_true(add_is_refused(1));
}

static void a_full_cluster_is_named_and_asked_again(void **state) {
    fixture_t *f = *state;
    char text[1536] = "{\"cluster\": 44, \"node\": 20, \"members\": [";
    for (unsigned i = 0; i < LIMIT_MEMBERS; i++)
        snprintf(
            text + strlen(text), sizeof text - strlen(text),
            "{\"id\": %u, \"addr\": \"m%u:1\", \"raft_addr\": \"m%u:2\", \"role\": \"voter\"}%s",
            20 + i, i, i, i + 1 < LIMIT_MEMBERS ? ", " : "]}");
    answers(1, text);
    assert_true(add_is_refused(1));
    assert_non_null(strstr(f->logged.last, "the cluster is full"));
    assert_true(add_is_refused(1));
}

static void a_shared_raft_address_is_named_with_its_setting(void **state) {
    fixture_t *f = *state;
    const char *said = "both advertise the Raft address a:2. On each, set --raft-advertise";
    is_new(0, NODE, NODE, LIST);
    answers(1, "{\"cluster\": 0, \"node\": 7, \"peers\": \"" LIST "\", \"members\": ["
               "{\"id\": 7, \"addr\": \"b:1\", \"raft_addr\": \"a:2\", \"role\": \"voter\"}]}");
    formation_miss(formation, 2);
    assert_non_null(strstr(f->logged.last, said));
    answers(1, "{\"cluster\": 0, \"node\": 7, \"peers\": \"" LIST "\", \"members\": ["
               "{\"id\": 7, \"addr\": \"a:1\", \"raft_addr\": \"a:2\", \"role\": \"voter\"}]}");
    assert_non_null(strstr(f->logged.last, "a:1 and b:1 are the same node"));
    answers(1, "{\"cluster\": 44, \"node\": 7, \"members\": ["
               "{\"id\": 7, \"addr\": \"b:1\", \"raft_addr\": \"a:2\", \"role\": \"voter\"}]}");
    assert_true(add_is_refused(1));
    assert_non_null(strstr(f->logged.last, said));
}

int main(void) {
    const struct CMUnitTest tests[] = {
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
        T(bootstraps_when_all_nodes_wait_for_it),
        T(does_not_bootstrap_while_a_node_is_down),
        T(lists_must_agree),
        T(a_shared_raft_address_is_named_with_its_setting),
        T(an_initial_member_joins),
        T(a_late_initial_member_joins),
        T(an_uncommitted_membership_does_not_count),
        T(quorum_loss_is_logged),
        T(a_peer_that_has_a_leader_shows_no_quorum_loss),
        T(the_loss_of_half_of_the_voters_is_quorum_loss),
        T(only_peers_without_a_cluster_are_asked_again_soon),
        T(an_initial_member_does_not_wait_for_a_leader),
        T(the_node_that_bootstraps_leaves_the_election_to_the_others),
        T(the_lowest_addresses_bootstrap),
        T(a_bootstrap_waits_until_the_name_has_rested),
        T(fewer_nodes_than_voters_do_not_bootstrap),
        T(a_node_at_two_addresses_counts_once),
        T(the_founder_of_a_large_fleet_needs_every_address_to_agree),
        T(a_roll_call_waits_for_an_address_that_hangs),
        T(a_node_that_has_met_a_client_instance_bootstraps_nothing),
        T(a_truncated_name_bootstraps_nothing),
        T(a_shared_name_bootstraps_nothing),
        T(a_node_that_has_met_a_cluster_bootstraps_none),
        T(without_voters_a_cluster_that_has_gone_is_forgotten),
        T(the_founder_stays_a_peer_until_it_is_silent),
        T(a_timeout_alone_keeps_the_consent_and_the_founder),
        T(consent_moves_only_when_the_founder_gives_way),
        T(existing_bootstraps_nothing_from_a_list),
        T(existing_bootstraps_nothing_alone),
        T(a_fleet_is_joined_as_soon_as_all_have_answered),
        T(a_dead_address_delays_a_join_only_briefly),
        T(a_full_cluster_is_named_and_asked_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

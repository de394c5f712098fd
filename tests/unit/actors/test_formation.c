/* test_formation.c: when a new node bootstraps or joins a cluster. The tests supply the other
 * nodes' responses. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "actors/life/membership/formation.h"
#include "broker/rpc/rpc.h"
#include "tests/support/text_msgpack.h"
#include "tests/unit/actors/fake_post.h"

#define LIST "a:1,b:1,c:1"
#define OWN 5u /* this node is a:1 */

typedef struct fixture {
    fake_post_t post;
    log_t log;
    char logged[LIMIT_LOG_LINE_BYTES]; /* the last log message */
    settings_t settings;
    raft_actor_t *raft;
    formation_t *formation;
} fixture_t;

static void log_keep(void *hint, log_level_t level, const char *actor, const char *text) {
    fixture_t *f = hint;
    (void) level, (void) actor;
    snprintf(f->logged, sizeof f->logged, "%s", text);
}

static void opened_comes(fixture_t *f) {
    message_t opened = {.kind = MESSAGE_OPENED, .actor = ACTOR_STORAGE, .opened = {.node = OWN}};
    raft_actor_ops.receive(f->raft, &opened, 0);
}

static int setup(void **state) {
    fixture_t *f = calloc(1, sizeof *f);
    if (!f)
        return -1;
    *state = f;
    fake_post_init(&f->post, ACTOR_RAFT);
    f->log = (log_t){LOG_LEVEL_INFO, "raft", log_keep, f};
    f->settings.peer_count = 3;
    strcpy(f->settings.peers[0], "a:1");
    strcpy(f->settings.peers[1], "b:1");
    strcpy(f->settings.peers[2], "c:1");
    strcpy(f->settings.advertise, "a:1");
    strcpy(f->settings.raft_advertise, "a:2");
    raft_actor_options_t options = {.post = &f->post.post,
                                    .log = &f->log,
                                    .boot = 1,
                                    .seed = 9,
                                    .join = true,
                                    .addr = f->settings.advertise,
                                    .raft_addr = f->settings.raft_advertise};
    assert_int_equal(raft_actor_new(&f->raft, &options), 0);
    raft_actor_ops.neighbour(f->raft, ACTOR_STORAGE, 0);
    opened_comes(f);
    return formation_new(&f->formation, f->raft, &f->settings, &f->log);
}

static int teardown(void **state) {
    fixture_t *f = *state;
    formation_destroy(&f->formation);
    raft_actor_destroy(&f->raft);
    fake_post_clear(&f->post);
    free(f);
    return 0;
}

/* Queries the peer at index `peer`, which responds with this result of `status`. */
static void answers(fixture_t *f, size_t peer, const char *result) {
    buffer_t request = {0}, response = {0};
    char text[512];
    assert_true(formation_ask(f->formation, peer, &request));
    assert_int_equal(request.data[1], 0); /* a request, whose msgid is below 128 */
    snprintf(text, sizeof text, "[1, %u, nil, %s]", request.data[2], result);
    text_msgpack(&response, text);
    assert_true(formation_hear(f->formation, peer, (slice_t){response.data, response.size}));
    buffer_free(&request);
    buffer_free(&response);
}

static void is_new(fixture_t *f, size_t peer, unsigned node, unsigned awaits, const char *list) {
    char text[400];
    char host = (char) ('a' + peer);
    snprintf(text, sizeof text,
             "{\"cluster\": 0, \"node\": %u, \"awaits\": %u, \"peers\": \"%s\", \"level\": 1, "
             "\"members\": [{\"id\": %u, \"addr\": \"%c:1\", \"raft_addr\": \"%c:2\", "
             "\"role\": \"voter\"}]}",
             node, awaits, list, node, host, host);
    answers(f, peer, text);
}

/* The FORMAT message with which the node enters a cluster, or NULL if there was none. */
static const message_t *format_sent(fixture_t *f) {
    return fake_post_find(&f->post, MESSAGE_FORMAT);
}

static void bootstraps_when_all_nodes_wait_for_it(void **state) {
    fixture_t *f = *state;
    is_new(f, 1, 7, 0, LIST);
    is_new(f, 2, 6, 0, LIST);
    is_new(f, 0, OWN, OWN, LIST);
    assert_null(format_sent(f));
    is_new(f, 1, 7, OWN, LIST);
    is_new(f, 2, 6, 99, LIST); /* an earlier node at a:1, which may have bootstrapped a cluster */
    assert_null(format_sent(f));
    is_new(f, 2, 6, OWN, LIST);
    const message_t *message = format_sent(f);
    assert_non_null(message);
    const message_format_t *format = &message->format;
    const config_t *first = message_config(message);
    assert_true(format->cluster && format->node == OWN && first->index == 1);
    assert_int_equal(first->count, 3);
    assert_true(first->members[1].id == 6 && first->members[2].id == 7);
}

static void does_not_bootstrap_while_a_node_is_down(void **state) {
    fixture_t *f = *state;
    is_new(f, 0, OWN, OWN, LIST);
    is_new(f, 1, 7, OWN, LIST);
    formation_miss(f->formation, 2);
    assert_null(format_sent(f));
    assert_non_null(strstr(f->logged, "waiting for c:1"));
}

static void lists_must_agree(void **state) {
    fixture_t *f = *state;
    is_new(f, 0, OWN, OWN, LIST);
    is_new(f, 1, 7, OWN, LIST);
    is_new(f, 2, 6, OWN, "a:1,c:1");
    assert_null(format_sent(f));
    assert_non_null(strstr(f->logged, "c:1 has a different --peer list, a:1,c:1"));
    answers(f, 2, "{\"cluster\": 0, \"node\": 6, \"members\": []}");
    assert_non_null(strstr(f->logged, "c:1 runs release 0.1.0"));
}

static void an_initial_member_joins(void **state) {
    fixture_t *f = *state;
    answers(f, 1,
            "{\"cluster\": 44, \"node\": 7, \"peers\": \"" LIST "\", \"level\": 1, "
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
    answers(f, 1,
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
    answers(f, 1,
            "{\"cluster\": 44, \"node\": 7, \"peers\": \"\", \"level\": 1, \"members_index\": 9, "
            "\"commit\": 8, \"members\": ["
            "{\"id\": 5, \"addr\": \"a:1\", \"raft_addr\": \"a:2\", \"role\": \"learner\"}, "
            "{\"id\": 7, \"addr\": \"b:1\", \"raft_addr\": \"b:2\", \"role\": \"voter\"}]}");
    assert_null(format_sent(f));
}

/* The cluster cannot add this node, because two of its three voters have lost their data. */
static void quorum_loss_is_logged(void **state) {
    fixture_t *f = *state;
    answers(f, 1,
            "{\"cluster\": 44, \"node\": 7, \"peers\": \"\", \"level\": 1, \"members_index\": 9, "
            "\"commit\": 9, \"members\": ["
            "{\"id\": 3, \"addr\": \"a:1\", \"raft_addr\": \"a:2\", \"role\": \"voter\"}, "
            "{\"id\": 4, \"addr\": \"c:1\", \"raft_addr\": \"c:2\", \"role\": \"voter\"}, "
            "{\"id\": 7, \"addr\": \"b:1\", \"raft_addr\": \"b:2\", \"role\": \"voter\"}]}");
    is_new(f, 0, OWN, 0, LIST);
    assert_null(strstr(f->logged, "quorum"));
    is_new(f, 2, 6, 0, LIST);
    assert_non_null(
        strstr(f->logged, "cluster 44 has lost quorum: the data directories of a:1,c:1"));
    assert_null(format_sent(f));
}

static void only_peers_without_a_cluster_are_asked_again_soon(void **state) {
    fixture_t *f = *state;
    unsigned hurried = 0;
    for (unsigned i = 0; i < 100; i++) {
        is_new(f, 1, 7, OWN, LIST);
        hurried += formation_hurries(f->formation, 1);
    }
    assert_in_range(hurried, 1, 99); /* the third node may stay away for hours */
    is_new(f, 2, 6, 0, LIST);
    is_new(f, 1, 7, OWN, LIST);
    assert_true(formation_hurries(f->formation, 1));
    answers(f, 1,
            "{\"cluster\": 44, \"node\": 7, \"peers\": \"\", \"level\": 1, \"members_index\": 9, "
            "\"commit\": 9, \"members\": ["
            "{\"id\": 7, \"addr\": \"b:1\", \"raft_addr\": \"b:2\", \"role\": \"voter\"}]}");
    assert_false(formation_hurries(f->formation, 1));
}

/* Completes the FORMAT message of a node that enters a new cluster. Returns whether the node asks
 * for pre-votes long before an election timeout has passed. */
static bool starts_an_election_soon(fixture_t *f) {
    const message_t *format = format_sent(f);
    assert_non_null(format);
    message_t opened = {.kind = MESSAGE_OPENED,
                        .actor = ACTOR_STORAGE,
                        .opened = {.formatted = true,
                                   .cluster = format->format.cluster,
                                   .node = OWN,
                                   .first_index = 1,
                                   .run_count = 1}};
    assert_int_equal(message_config_set(&opened, message_config(format)), 0);
    opened.opened.runs = calloc(1, sizeof *opened.opened.runs);
    raft_actor_ops.receive(f->raft, &opened, 0);
    assert_int_equal(raft_actor_ops.turn(f->raft, 0), 0);
    assert_int_equal(raft_actor_ops.turn(f->raft, RAFT_ELECTION_TIMEOUT_MS / 8), 0);
    return fake_post_find(&f->post, MESSAGE_PRE_VOTE) != NULL;
}

static void an_initial_member_does_not_wait_for_a_leader(void **state) {
    fixture_t *f = *state;
    answers(f, 1,
            "{\"cluster\": 44, \"node\": 7, \"peers\": \"" LIST "\", \"level\": 1, "
            "\"members_index\": 1, \"commit\": 0, \"members\": ["
            "{\"id\": 5, \"addr\": \"a:1\", \"raft_addr\": \"a:2\", \"role\": \"voter\"}, "
            "{\"id\": 7, \"addr\": \"b:1\", \"raft_addr\": \"b:2\", \"role\": \"voter\"}]}");
    assert_true(starts_an_election_soon(f));
}

static void the_node_that_bootstraps_leaves_the_election_to_the_others(void **state) {
    fixture_t *f = *state;
    is_new(f, 0, OWN, OWN, LIST);
    is_new(f, 1, 7, OWN, LIST);
    is_new(f, 2, 6, OWN, LIST);
    assert_false(starts_an_election_soon(f));
}

int main(void) {
    const struct CMUnitTest tests[] = {
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
        T(bootstraps_when_all_nodes_wait_for_it),
        T(does_not_bootstrap_while_a_node_is_down),
        T(lists_must_agree),
        T(an_initial_member_joins),
        T(a_late_initial_member_joins),
        T(an_uncommitted_membership_does_not_count),
        T(quorum_loss_is_logged),
        T(only_peers_without_a_cluster_are_asked_again_soon),
        T(an_initial_member_does_not_wait_for_a_leader),
        T(the_node_that_bootstraps_leaves_the_election_to_the_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* test_rediscovery.c: finding members through --peer if they are not at their addresses in the
 * log. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "actors/life/membership/rediscovery.h"
#include "tests/support/text_msgpack.h"
#include "tests/unit/actors/fake_post.h"

#define CLUSTER 77u
#define OWN 5u
#define NOBODY_THERE_MS 700u /* after this time, a member's new address is believed */

typedef struct fixture {
    fake_post_t post;
    log_t log;
    unsigned warnings;
    char warned[LIMIT_LOG_LINE_BYTES]; /* last */
    settings_t settings;
    raft_actor_t *raft;
    rediscovery_t rediscovery;
    uint64_t now_ms;
} fixture_t;

static void log_keep(void *hint, log_level_t level, const char *actor, const char *text) {
    fixture_t *f = hint;
    (void) actor;
    if (level != LOG_LEVEL_WARNING)
        return;
    f->warnings++;
    (void) snprintf(f->warned, sizeof f->warned, "%s", text);
}

/* Node 5 of cluster 77, whose log names 5, 6 and 7. */
static void home_comes(fixture_t *f) {
    message_t message = {.kind = MESSAGE_OPENED, .actor = ACTOR_STORAGE};
    message.opened = (message_opened_t){.formatted = true,
                                        .cluster = CLUSTER,
                                        .node = OWN,
                                        .term = 1,
                                        .first_index = 1,
                                        .last_index = 1,
                                        .commit = 1,
                                        .run_count = 2,
                                        .runs = calloc(2, sizeof(term_run_t)),
                                        .config_count = 1,
                                        .configs = calloc(1, sizeof(config_t))};
    assert_true(message.opened.runs && message.opened.configs);
    message.opened.runs[1] = (term_run_t){1, 1};
    *message.opened.configs = (config_t){.index = 1,
                                         .count = 3,
                                         .members = {{OWN, MEMBER_VOTER, "a:1", "a:2"},
                                                     {6, MEMBER_VOTER, "b:1", "b:2"},
                                                     {7, MEMBER_VOTER, "c:1", "c:2"}}};
    raft_actor_ops.neighbour(f->raft, ACTOR_STORAGE, f->now_ms);
    raft_actor_ops.receive(f->raft, &message, f->now_ms);
}

static int setup(void **state) {
    fixture_t *f = calloc(1, sizeof *f);
    if (!f)
        return -1;
    *state = f;
    f->now_ms = 50000;
    fake_post_init(&f->post, ACTOR_RAFT);
    f->log = (log_t){LOG_LEVEL_INFO, "raft", log_keep, f};
    f->settings.peer_count = 2;
    strcpy(f->settings.peers[0], "new-b:1");
    strcpy(f->settings.peers[1], "new-c:1");
    raft_actor_options_t options = {.post = &f->post.post,
                                    .log = &f->log,
                                    .boot = 1,
                                    .seed = 9,
                                    .join = true,
                                    .addr = "new-a:1",
                                    .raft_addr = "new-a:2"};
    assert_int_equal(raft_actor_new(&f->raft, &options), 0);
    f->rediscovery = (rediscovery_t){.raft = f->raft, .settings = &f->settings, .log = &f->log};
    assert_false(rediscovery_wants(&f->rediscovery, 0, f->now_ms));
    home_comes(f);
    return 0;
}

static int teardown(void **state) {
    fixture_t *f = *state;
    raft_actor_destroy(&f->raft);
    fake_post_clear(&f->post);
    free(f);
    return 0;
}

/* Queries the peer at index `peer`, which responds with its identity. */
static void says(fixture_t *f, size_t peer, unsigned cluster, unsigned node, const char *host) {
    buffer_t request = {0}, response = {0};
    char text[256];
    assert_true(rediscovery_wants(&f->rediscovery, peer, f->now_ms));
    assert_true(rediscovery_ask(&f->rediscovery, peer, &request, f->now_ms));
    assert_int_equal(request.data[1], 0); /* a request, and its number below 128 */
    (void) snprintf(text, sizeof text,
                    "[1, %u, nil, {\"cluster\": %u, \"node\": %u, \"addr\": \"%s:1\", "
                    "\"raft_addr\": \"%s:2\"}]",
                    request.data[2], cluster, node, host, host);
    text_msgpack(&response, text);
    slice_t payload = {response.data, response.size};
    assert_true(rediscovery_hear(&f->rediscovery, peer, payload, f->now_ms));
    buffer_free(&request);
    buffer_free(&response);
}

static void all_say_where_they_are(fixture_t *f) {
    says(f, 0, CLUSTER, 6, "new-b");
    says(f, 1, CLUSTER, 7, "new-c");
}

static void address_expected(const fixture_t *f, uint64_t id, const char *raft_addr) {
    assert_string_equal(config_member(&f->post.config, id)->raft_addr, raft_addr);
}

static void all_that_moved_are_found(void **state) {
    fixture_t *f = *state;
    all_say_where_they_are(f);
    address_expected(f, 6, "b:2"); /* the member may still be at its old address */
    f->now_ms += NOBODY_THERE_MS;
    all_say_where_they_are(f);
    address_expected(f, 6, "new-b:2");
    address_expected(f, 7, "new-c:2");
    says(f, 0, CLUSTER, 6, "b"); /* it is back */
    address_expected(f, 6, "b:2");
}

/* It was looked for since the start. */
static void who_was_never_reached_is_believed_at_once(void **state) {
    fixture_t *f = *state;
    assert_int_equal(raft_actor_ops.turn(f->raft, f->now_ms), 0);
    f->now_ms += UINT64_C(2) * NOBODY_THERE_MS;
    says(f, 0, CLUSTER, 6, "new-b");
    address_expected(f, 6, "new-b:2");
}

static void a_member_that_answers_at_its_address_has_not_moved(void **state) {
    fixture_t *f = *state;
    raft_actor_ops.peer_event(f->raft, 6, true, f->now_ms);
    all_say_where_they_are(f);
    f->now_ms += NOBODY_THERE_MS;
    all_say_where_they_are(f);
    address_expected(f, 6, "b:2");
    address_expected(f, 7, "new-c:2");
}

static void another_cluster_is_warned_of_once(void **state) {
    fixture_t *f = *state;
    says(f, 0, 99, 6, "new-b");
    says(f, 0, 99, 6, "new-b");
    f->now_ms += NOBODY_THERE_MS;
    says(f, 1, 99, 7, "new-c");
    assert_int_equal(f->warnings, 1);
    assert_true(strstr(f->warned, "cluster 77") && strstr(f->warned, "cluster 99"));
    assert_non_null(strstr(f->warned, "new-b:1"));
    address_expected(f, 7, "c:2");
}

int main(void) {
    const struct CMUnitTest tests[] = {
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
        T(all_that_moved_are_found),
        T(who_was_never_reached_is_believed_at_once),
        T(a_member_that_answers_at_its_address_has_not_moved),
        T(another_cluster_is_warned_of_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

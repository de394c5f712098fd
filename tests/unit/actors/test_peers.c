/* test_peers.c: peers with host names, over real sockets on loopback. An unresponsive name server
 * does not delay other peers, and a peer that moves is found again. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <zmq.h>

#include "actors/life/peers.h"
#include "broker/base/clock.h"
#include "broker/error.h"
#include "broker/link/link.h"
#include "tests/support/name_server.h"
#include "tests/support/ports.h"
#include "tests/support/test.h"

#define TIMEOUT_MS 10000

enum { OWN, NAMED, NUMBERED, PEERS };

typedef struct {
    void *context, *inbox;
    loop_t *loop;
    peers_t *peers;
    log_t log;
    config_t config;
    bool up[PEERS], wanted[PEERS];
    uint64_t give_up_ms;
} fixture_t;

static void on_event(void *hint, uint64_t peer, bool up, uint64_t now_ms) {
    fixture_t *f = hint;
    (void) now_ms;
    f->up[peer] = up;
}

static int condition_check(void *hint, uint64_t now_ms) {
    const fixture_t *f = hint;
    if (now_ms > f->give_up_ms)
        return DRAX_ETIMEDOUT;
    return memcmp(f->up, f->wanted, sizeof f->up) == 0 ? LOOP_DONE : 0;
}

static void up_wait(fixture_t *f, bool named, bool numbered) {
    f->give_up_ms = clock_now_ms() + TIMEOUT_MS;
    f->wanted[NAMED] = named;
    f->wanted[NUMBERED] = numbered;
    assert_int_equal(loop_run(f->loop), LOOP_DONE);
}

static void log_drop(void *hint, log_level_t level, const char *actor, const char *text) {
    (void) hint, (void) level, (void) actor, (void) text;
}

/* Both peers use the same port. One is reached by name and the other by IP address. */
static void inbox_open(fixture_t *f, const char *endpoint) {
    f->inbox = zmq_socket(f->context, ZMQ_ROUTER);
    assert_int_equal(zmq_bind(f->inbox, endpoint), 0);
}

static int setup(void **state) {
    fixture_t *f = calloc(1, sizeof *f);
    char endpoint[64];
    f->context = zmq_ctx_new();
    f->log = (log_t){LOG_LEVEL_ERROR, "peers", log_drop, f};
    assert_int_equal(loop_new(&f->loop), 0);
    snprintf(endpoint, sizeof endpoint, "tcp://127.0.0.1:%u", port_reserve());
    inbox_open(f, endpoint);
    f->config.count = PEERS;
    for (uint64_t id = OWN; id < PEERS; id++) {
        member_t *member = &f->config.members[id];
        member->id = id;
        snprintf(member->raft_addr, sizeof member->raft_addr, "%s%s",
                 id == NAMED ? "peer.test" : "127.0.0.1", strrchr(endpoint, ':'));
    }
    assert_int_equal(peers_new(&f->peers, &(peers_options_t){.context = f->context,
                                                             .log = &f->log,
                                                             .large = true,
                                                             .event = on_event,
                                                             .hint = f}),
                     0);
    assert_int_equal(peers_join(f->peers, f->loop), 0);
    assert_int_equal(loop_each_turn(f->loop, condition_check, NULL, f), 0);
    *state = f;
    return 0;
}

static int teardown(void **state) {
    fixture_t *f = *state;
    name_server_silence(false);
    peers_destroy(&f->peers);
    loop_destroy(&f->loop);
    zmq_close(f->inbox);
    zmq_ctx_term(f->context);
    free(f);
    return 0;
}

static void a_silent_name_server_delays_no_other_peer(void **state) {
    fixture_t *f = *state;
    name_server_set("peer.test", "127.0.0.1");
    name_server_silence(true);
    peers_set(f->peers, OWN, &f->config, NULL);
    up_wait(f, false, true);
    name_server_silence(false);
    up_wait(f, true, true);
}

static void a_name_that_moves_is_followed(void **state) {
    fixture_t *f = *state;
    char endpoint[64];
    name_server_set("peer.test", "127.0.0.1");
    peers_set(f->peers, OWN, &f->config, NULL);
    up_wait(f, true, true);
    name_server_set("peer.test", "127.0.0.2");
    zmq_close(f->inbox);
    up_wait(f, false, false);
    snprintf(endpoint, sizeof endpoint, "tcp://127.0.0.2%s",
             strrchr(f->config.members[NAMED].raft_addr, ':'));
    inbox_open(f, endpoint);
    up_wait(f, true, false);
}

/* ---- an address that was reused ---- */

typedef struct {
    fixture_t *fixture;
    link_inbox_t *inbox;
} squatter_t;

/* Sends the peer a message in every turn, while a wrong node responds to whatever reaches it. */
static int traffic_turn(void *hint, uint64_t now_ms) {
    squatter_t *squatter = hint;
    message_t message = {.kind = MESSAGE_TIMEOUT_NOW, .cluster = 9, .from = 7, .to = NAMED};
    (void) now_ms;
    (void) peers_send(squatter->fixture->peers, &message);
    while (link_receive(squatter->inbox, &message) == 0) {
        link_inbox_identify(squatter->inbox, 99);
        message_clear(&message);
    }
    return 0;
}

static uint64_t traffic_deadline(const void *hint, uint64_t now_ms) {
    (void) hint;
    return now_ms + 20;
}

static void a_name_is_looked_up_again_when_another_node_answers(void **state) {
    fixture_t *f = *state;
    squatter_t squatter = {.fixture = f};
    char endpoint[64], detail[256];
    snprintf(endpoint, sizeof endpoint, "tcp://127.0.0.2%s",
             strrchr(f->config.members[NAMED].raft_addr, ':'));
    assert_int_equal(
        link_inbox_new(&squatter.inbox, f->context, LINK_PEER, endpoint, detail, sizeof detail), 0);
    name_server_set("peer.test", "127.0.0.2");
    peers_set(f->peers, OWN, &f->config, NULL);
    up_wait(f, true, true);
    assert_int_equal(loop_each_turn(f->loop, traffic_turn, traffic_deadline, &squatter), 0);
    up_wait(f, false, true);
    name_server_set("peer.test", "127.0.0.1");
    up_wait(f, true, true);
    assert_true(zmq_recv(f->inbox, detail, sizeof detail, ZMQ_DONTWAIT) > 0);
    link_inbox_destroy(&squatter.inbox);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_silent_name_server_delays_no_other_peer, setup, teardown),
        cmocka_unit_test_setup_teardown(a_name_that_moves_is_followed, setup, teardown),
        cmocka_unit_test_setup_teardown(a_name_is_looked_up_again_when_another_node_answers, setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

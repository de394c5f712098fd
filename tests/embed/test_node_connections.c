/* test_node_connections.c: more connections reach a port of an embedded node than it has
 * descriptors for.
 *
 * The test's own sockets have numbers above the limit, so they take nothing from the node.
 */
#include <arpa/inet.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/embed/node_helper.h"
#include "tests/support/ports.h"
#include "tests/support/test.h"

#define LIMIT 256
#define OWN_FIRST 2048 /* so far above the limit that the node does not count them */
#define CROWD 240
#define PROBES 64
#define LARGE_BYTES 200000 /* such a value goes to the value log */

/* ZeroMQ's greeting, and the handshake of a DEALER socket without authentication. */
#define GREETING_BYTES 64
static const char greeting[GREETING_BYTES] = "\xff\0\0\0\0\0\0\0\0\x7f\3\1NULL";
static const char ready[] = "\4\x1c\5READY\x0bSocket-Type\0\0\0\6DEALER";
static const char ping[] = "\4\7\4PING\0\0";

static struct {
    drax_node_t *node;
    drax_t *store;
    unsigned client_port, peer_port;
    int sockets[CROWD + PROBES];
    int probes; /* that have been used */
    struct rlimit limit;
} bench;

static unsigned port_set(drax_node_options_t *options, const char *name) {
    char address[32];
    unsigned port = port_reserve();
    (void) snprintf(address, sizeof address, "127.0.0.1:%u", port);
    assert_int_equal(drax_node_options_set(options, name, address), 0);
    return port;
}

static int bench_setup(void **state) {
    assert_int_equal(node_folder_setup(state), 0);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &bench.limit), 0);
    rlim_t most = bench.limit.rlim_max;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){most, most}), 0);
    for (int i = 0; i < CROWD + PROBES; i++) {
        int low = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
        bench.sockets[i] = fcntl(low, F_DUPFD_CLOEXEC, OWN_FIRST);
        assert_true(bench.sockets[i] >= 0);
        (void) close(low);
    }
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){LIMIT, most}), 0);
    drax_node_options_t *options = node_options(*state, "a", NULL, NULL);
    bench.client_port = port_set(options, "addr");
    bench.peer_port = port_set(options, "raft-addr");
    bench.node = node_up(*state, options);
    drax_node_options_destroy(&options);
    bench.store = node_store(bench.node);
    bench.probes = 0;
    value_put(bench.store, "first", "1");
    return 0;
}

static int bench_teardown(void **state) {
    for (int i = 0; i < CROWD + PROBES; i++)
        (void) close(bench.sockets[i]);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &bench.limit), 0);
    drax_destroy(&bench.store);
    drax_node_stop(&bench.node);
    return node_folder_teardown(state);
}

static void socket_connect(int fd, unsigned port) {
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_port = htons((uint16_t) port),
                                        .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    (void) connect(fd, (const struct sockaddr *) &address, sizeof address);
}

/* The node sends the start of its greeting as soon as it has accepted a connection. */
static bool is_greeted(int fd, int timeout_ms) {
    char first;
    return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, timeout_ms) == 1 &&
           recv(fd, &first, 1, MSG_PEEK) == 1;
}

static void handshake_send(int fd) {
    (void) send(fd, greeting, sizeof greeting, MSG_NOSIGNAL);
    (void) send(fd, ready, sizeof ready - 1, MSG_NOSIGNAL);
}

/* Connects until the port pauses. Then the program takes the descriptors that are left, which a
 * burst of connections does only if it is quicker than the node. */
static int crowd_connect(unsigned port, int taken[LIMIT]) {
    int count = 0;
    for (int i = 0; i < CROWD; i++) {
        socket_connect(bench.sockets[i], port);
        if (!is_greeted(bench.sockets[i], i < LIMIT / 2 ? NODE_WAIT_MS : 200))
            break;
        handshake_send(bench.sockets[i]);
    }
    while ((taken[count] = dup(STDERR_FILENO)) >= 0)
        count++;
    return count;
}

static void crowd_ping(void) {
    for (int i = 0; i < CROWD; i++)
        (void) send(bench.sockets[i], ping, sizeof ping - 1, MSG_NOSIGNAL);
}

static bool peer_connects(bool busy) {
    assert_in_range(bench.probes, 0, PROBES - 1);
    int fd = bench.sockets[CROWD + bench.probes++];
    socket_connect(fd, bench.peer_port);
    for (int i = 0; i < 10 && !is_greeted(fd, 50); i++)
        if (busy)
            crowd_ping();
    return is_greeted(fd, 0);
}

static void crowd_play(unsigned port, bool busy) {
    static const char value[LARGE_BYTES];
    int taken[LIMIT];
    int count = crowd_connect(port, taken);
    for (int i = 0; !busy && i < 100; i++) /* enough for a flush */
        assert_int_equal(drax_put(bench.store, &i, sizeof i, value, sizeof value, NULL, NULL), 0);
    while (!peer_connects(busy))
        continue;
    value_put(bench.store, "last", "2");
    assert_int_equal(drax_node_end_wait(bench.node, 0, NULL, 0), DRAX_ERR_TIMEOUT);
    while (count > 0)
        (void) close(taken[--count]);
}

static void idle_clients_leave_room_for_files_and_peers(void **state) {
    (void) state;
    crowd_play(bench.client_port, false);
}

static void busy_clients_leave_room_too(void **state) {
    (void) state;
    crowd_play(bench.client_port, true);
}

static void idle_connections_to_the_peer_port_are_closed(void **state) {
    (void) state;
    crowd_play(bench.peer_port, false);
}

int main(void) {
#define BENCH_TEST(name) cmocka_unit_test_setup_teardown(name, bench_setup, bench_teardown)
    const struct CMUnitTest tests[] = {
        BENCH_TEST(idle_clients_leave_room_for_files_and_peers),
        BENCH_TEST(busy_clients_leave_room_too),
        BENCH_TEST(idle_connections_to_the_peer_port_are_closed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

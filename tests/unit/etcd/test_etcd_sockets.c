/* test_etcd_sockets.c: a closed socket leaves its epoll set, although a copy of it stays open. */
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "actors/etcd/sockets.h"
#include "tests/unit/etcd/port_fixture.h"

/* Unix sockets report every change at once, so the tests never wait. The kernel picks the name. */
static sockets_t *listening(const port_t *port, int *listener) {
    const struct sockaddr unnamed = {.sa_family = AF_UNIX};
    *listener = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);
    assert_int_equal(bind(*listener, &unnamed, sizeof unnamed.sa_family), 0);
    assert_int_equal(listen(*listener, 1), 0);
    const etcd_listener_t one = {*listener, {.tls = port->certificates != NULL, .http = true}};
    sockets_t *sockets = sockets_new(port->server, &one, 1);
    assert_non_null(sockets);
    return sockets;
}

static int connected(int listener) {
    struct sockaddr_un name;
    socklen_t size = sizeof name;
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *) &name, &size), 0);
    assert_int_equal(connect(fd, (struct sockaddr *) &name, size), 0);
    return fd;
}

static bool has_work(const sockets_t *sockets) {
    return poll(&(struct pollfd){.fd = sockets_fd(sockets), .events = POLLIN}, 1, 0) == 1;
}

/* With TLS, the client is in the set of handshakes. */
static void a_closed_client_is_not_reported(void **state) {
    port_t *port = *state;
    int listener;
    sockets_t *sockets = listening(port, &listener);
    int client = connected(listener);
    int accepted = dup(client); /* finds the lowest free number, which the connection will get */
    assert_int_equal(close(accepted), 0);
    sockets_serve(sockets, port->now_ms);
    int copy = dup(accepted);
    assert_int_equal(close(client), 0);
    assert_true(has_work(sockets));
    sockets_serve(sockets, port->now_ms);
    assert_false(has_work(sockets));
    assert_int_equal(close(copy), 0);
    sockets_destroy(&sockets);
}

static void a_closed_listener_is_not_reported(void **state) {
    int listener;
    sockets_t *sockets = listening(*state, &listener);
    int client = connected(listener), copy = dup(listener);
    assert_true(has_work(sockets));
    sockets_stop_accepting(sockets);
    assert_false(has_work(sockets));
    assert_int_equal(close(client), 0);
    assert_int_equal(close(copy), 0);
    sockets_destroy(&sockets);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        PORT_TEST(a_closed_client_is_not_reported),
        TLS_TEST(a_closed_client_is_not_reported),
        PORT_TEST(a_closed_listener_is_not_reported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* test_etcd_sockets.c: the epoll sets of the etcd port, and the order in which it serves them. */
#include <errno.h>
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
    require(*listener >= 0);
    assert_int_equal(bind(*listener, &unnamed, sizeof unnamed.sa_family), 0);
    assert_int_equal(listen(*listener, SOMAXCONN), 0);
    const etcd_listener_t one = {*listener, {.tls = port->certificates != NULL, .http = true}};
    sockets_t *sockets = sockets_new(port->server, &one, 1);
    assert_non_null(sockets);
    return sockets;
}

static int connected(int listener) {
    struct sockaddr_un name;
    socklen_t size = sizeof name;
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);
    require(fd >= 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *) &name, &size), 0);
    assert_int_equal(connect(fd, (struct sockaddr *) &name, size), 0);
    return fd;
}

static bool has_work(const sockets_t *sockets) {
    return poll(&(struct pollfd){.fd = sockets_fd(sockets), .events = POLLIN}, 1, 0) == 1;
}

/* ---- a closed socket leaves its set, although a copy of it stays open ---- */

/* With TLS, the client is in the set of handshakes. */
static void a_closed_client_is_not_reported(void **state) {
    port_t *port = *state;
    int listener;
    sockets_t *sockets = listening(port, &listener);
    int client = connected(listener);
    int accepted = dup(client); /* finds the lowest free number, which the connection will get */
    require(accepted >= 0);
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

/* ---- many TLS clients ---- */

#define WAVE 100u
#define MAX_TURNS 1000u

/* The fixture's server has room for too few connections. This one gets no calls. */
static sockets_t *listening_for_many(port_t *port, int *listener) {
    server_destroy(&port->server);
    port->server = server_new(&(server_options_t){
        .settings = &port->settings,
        .log = &port->log,
        .stats = &port->stats,
        .certificates = port->certificates,
        .memory_bytes = WAVE * PORT_MEMORY_BYTES,
        .connections_bytes = WAVE * PORT_MEMORY_BYTES,
        .max_connections = WAVE + 1,
    });
    assert_non_null(port->server);
    return listening(port, listener);
}

static void turn(port_t *port, sockets_t *sockets) {
    sockets_serve(sockets, port->now_ms);
    server_turn(port->server, port->now_ms);
    sockets_flush(sockets, port->now_ms);
}

/* A client that has sent its ClientHello. */
static SSL *hello_sent(const port_t *port, int listener) {
    SSL *ssl = tls_client_new(&port->own);
    BIO *bio = BIO_new_socket(connected(listener), BIO_CLOSE);
    SSL_set_bio(ssl, bio, bio);
    assert_int_equal(SSL_get_error(ssl, SSL_do_handshake(ssl)), SSL_ERROR_WANT_READ);
    return ssl;
}

/* The port's clock advances with each answered ClientHello, so that the whole wave takes twice as
 * long as a handshake may. */
static void a_wave_is_served_although_it_outlasts_the_timeout(void **state) {
    port_t *port = *state;
    int listener;
    sockets_t *sockets = listening_for_many(port, &listener);
    SSL *wave[WAVE];
    for (size_t i = 0; i < WAVE; i++)
        wave[i] = hello_sent(port, listener);
    for (unsigned turns = 0; has_work(sockets); turns++) {
        assert_true(turns < MAX_TURNS);
        turn(port, sockets);
        assert_int_equal(metric_get(&port->stats.handshakes_failed), 0);
        for (size_t i = 0; i < WAVE; i++)
            if (!SSL_is_init_finished(wave[i]) && SSL_do_handshake(wave[i]) == 1)
                port->now_ms += 2 * BOUND_HANDSHAKE_MS / WAVE;
    }
    assert_int_equal(metric_get(&port->stats.connections), WAVE);
    for (size_t i = 0; i < WAVE; i++) {
        assert_true(SSL_is_init_finished(wave[i]));
        SSL_free(wave[i]);
    }
    sockets_destroy(&sockets);
}

/* No time passes, so the client cannot owe its place to a timeout of the others. */
static void served_behind_slow_clients(port_t *port, bool trickling) {
    static const uint8_t long_record[] = {0x16, 3, 1, 0x40, 0}; /* the header of 16 KiB */
    int listener, slow[WAVE / 4];
    const size_t count = sizeof slow / sizeof *slow;
    sockets_t *sockets = listening_for_many(port, &listener);
    for (size_t i = 0; i < count; i++)
        slow[i] = connected(listener);
    SSL *ssl = hello_sent(port, listener);
    for (unsigned turns = 0; SSL_do_handshake(ssl) != 1; turns++) {
        assert_true(turns < MAX_TURNS);
        const uint8_t next = turns < sizeof long_record ? long_record[turns] : 0;
        for (size_t i = 0; trickling && i < count; i++)
            assert_int_equal(send(slow[i], &next, 1, MSG_NOSIGNAL), 1);
        turn(port, sockets);
    }
    assert_int_equal(metric_get(&port->stats.connections), count + 1);
    assert_int_equal(metric_get(&port->stats.handshakes_failed), 0);
    for (size_t i = 0; i < count; i++)
        assert_int_equal(close(slow[i]), 0);
    SSL_free(ssl);
    sockets_destroy(&sockets);
}

static void silent_clients_keep_nobody_out(void **state) {
    served_behind_slow_clients(*state, false);
}

static void trickling_clients_keep_nobody_out(void **state) {
    served_behind_slow_clients(*state, true);
}

static void no_handshake_begins_for_a_client_that_has_left(void **state) {
    port_t *port = *state;
    int listener;
    sockets_t *sockets = listening(port, &listener);
    SSL *ssl = hello_sent(port, listener);
    assert_int_equal(shutdown(SSL_get_fd(ssl), SHUT_WR), 0);
    turn(port, sockets); /* accepts */
    turn(port, sockets);
    uint8_t byte;
    assert_int_equal(recv(SSL_get_fd(ssl), &byte, 1, 0), -1);
    assert_int_equal(errno, ECONNRESET); /* so the ClientHello was never read */
    SSL_free(ssl);
    sockets_destroy(&sockets);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        PORT_TEST(a_closed_client_is_not_reported),
        TLS_TEST(a_closed_client_is_not_reported),
        PORT_TEST(a_closed_listener_is_not_reported),
        TLS_TEST(a_closed_listener_is_not_reported),
        TLS_TEST(a_wave_is_served_although_it_outlasts_the_timeout),
        TLS_TEST(silent_clients_keep_nobody_out),
        TLS_TEST(trickling_clients_keep_nobody_out),
        TLS_TEST(no_handshake_begins_for_a_client_that_has_left),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

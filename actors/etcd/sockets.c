/* sockets.c: one level-triggered epoll set with the listeners and all connections. A connection
 * that has more to read or write than a turn allows is simply reported again.
 *
 * Connections in their TLS handshake are in a second set, which is one member of the first. So a
 * request never queues behind them, however many they are.
 *
 * The TLS listeners are in the second set too, and epoll reports its members in rotation. So a few
 * clients are accepted each time that every handshake with input has had one step. The rest of a
 * wave waits in the kernel, where its time for a handshake does not run. A silent client takes no
 * part in the rotation, and a trickling client delays it by only one step.
 *
 * A socket leaves its set before it is closed. `close` alone does not remove it while anyone else
 * holds it, as another thread or a reader of /proc may, and epoll would report a freed client. */
#include "actors/etcd/sockets.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "broker/base/clock.h"
#include "broker/base/minmax.h"

#define EVENTS_PER_TURN 128
#define ACCEPTS_PER_TURN 32u
#define TLS_ACCEPTS_PER_TURN 4u /* about as many as a turn has time for */
/* A step of a TLS handshake signs or verifies, which takes milliseconds with a large RSA key. A
 * turn begins no further step after they have taken this long. */
#define HANDSHAKES_US 2000u
#define WRITES_PER_TURN 8u /* of one connection */
/* After a turn has written this much, each connection gets only one write. */
#define TURN_WRITE_BYTES ((size_t) 1 << 20)
#define READ_BYTES ((size_t) 64 << 10)
#define ACCEPT_PAUSE_MS 100u
/* Kept for surplus connections, for native clients and for the process's other files. */
#define RESERVED_FILES 256u
/* If native clients have taken more than that, the port counts as full once only CROWDED_FILES are
 * free, which is enough for the native port to go on accepting. Even its surplus connections leave
 * SPARE_FILES, because ZeroMQ aborts if it cannot open a file. */
#define CROWDED_FILES 128u
#define SPARE_FILES 48u

/* The kernel drops a client that has vanished, or has read nothing, for SILENCE_S. */
#define SILENCE_S 60
#define PROBE_AFTER_S 30
#define PROBE_INTERVAL_S 10
/* Output beyond this waits in the process, where it is counted, and not in the kernel. */
#define UNSENT_BYTES (128 << 10)

typedef struct client {
    int fd;
    int epoll; /* the set that has it */
    connection_t *connection;
    uint32_t events; /* that epoll reports */
    bool shut;       /* its writing has been shut down */
} client_t;

struct sockets {
    server_t *server;
    int epoll, handshakes;
    etcd_listener_t listeners[SETTINGS_ETCD_MAX];
    size_t listener_count;
    uint64_t resume_ms;   /* when accepting is tried again; 0: it is not paused */
    size_t written_bytes; /* in this turn */
    uint8_t input[READ_BYTES];
};

static size_t max_files(void) {
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) != 0 || files.rlim_cur > INT32_MAX)
        return INT32_MAX;
    return (size_t) files.rlim_cur;
}

size_t sockets_max_connections(void) {
    size_t count = max_files();
    return count / 2 > RESERVED_FILES ? count - RESERVED_FILES : count / 4;
}

/* `tag` is a client, NULL for a listener, or the sockets_t for the set of handshakes. */
static bool events_set(int epoll, int operation, int fd, uint32_t events, void *tag) {
    struct epoll_event event = {.events = events, .data.ptr = tag};
    return epoll_ctl(epoll, operation, fd, &event) == 0;
}

/* ---- one connection ---- */

static bool client_register(const sockets_t *self, client_t *client) {
    client->epoll = connection_is_handshaking(client->connection) ? self->handshakes : self->epoll;
    return events_set(client->epoll, EPOLL_CTL_ADD, client->fd, client->events, client);
}

static void client_close(client_t *client) {
    if (client->connection) { /* without one, it was never registered */
        (void) events_set(client->epoll, EPOLL_CTL_DEL, client->fd, 0, NULL);
        connection_close(&client->connection);
    }
    (void) close(client->fd);
    free(client);
}

static bool error_is_temporary(void) {
    return errno == EAGAIN || errno == EINTR;
}

/* False if the client has closed the connection. */
static bool socket_read(sockets_t *self, client_t *client, uint64_t now_ms) {
    size_t limit = connection_read_limit(client->connection);
    ssize_t size = recv(client->fd, self->input, MIN_OF(limit, READ_BYTES), 0);
    if (size > 0)
        connection_receive(client->connection, (slice_t){self->input, (size_t) size}, now_ms);
    return size > 0 || (size < 0 && error_is_temporary());
}

/* False if the connection has failed. `*more` tells whether output may be left. */
static bool socket_write(sockets_t *self, client_t *client, bool *more) {
    *more = true;
    for (unsigned i = 0; i < WRITES_PER_TURN; i++) {
        slice_t output = connection_output(client->connection);
        if (!output.size) {
            *more = false;
            break;
        }
        if (i > 0 && self->written_bytes >= TURN_WRITE_BYTES)
            break;
        ssize_t size = send(client->fd, output.data, output.size, MSG_NOSIGNAL);
        if (size < 0)
            return error_is_temporary();
        self->written_bytes += (size_t) size;
        connection_sent(client->connection, (size_t) size);
        if ((size_t) size < output.size)
            break;
    }
    return true;
}

/* Writes, and follows the connection's state. False if the client must be closed. */
static bool client_flush(sockets_t *self, client_t *client) {
    bool more;
    if (!socket_write(self, client, &more))
        return false;
    connection_state_t state = connection_state(client->connection);
    if (state == CONNECTION_DEAD)
        return false;
    if (state == CONNECTION_FINISHED && !client->shut) {
        client->shut = true;
        (void) shutdown(client->fd, SHUT_WR);
    }
    uint32_t events = state == CONNECTION_WAITING ? EPOLLRDHUP : EPOLLIN;
    events |= more ? EPOLLOUT : 0;
    if (events == client->events)
        return true;
    client->events = events;
    return events_set(client->epoll, EPOLL_CTL_MOD, client->fd, events, client);
}

static bool client_serve(sockets_t *self, client_t *client, uint32_t events, uint64_t now_ms) {
    if (events & (EPOLLERR | EPOLLRDHUP))
        return false;
    if (events & (EPOLLIN | EPOLLHUP) && !socket_read(self, client, now_ms))
        return false;
    return !(events & EPOLLOUT) || client_flush(self, client);
}

static bool handshake_serve(sockets_t *self, client_t *client, uint32_t events, uint64_t now_ms) {
    if (!client_serve(self, client, events, now_ms))
        return false;
    if (connection_is_handshaking(client->connection))
        return true;
    return events_set(client->epoll, EPOLL_CTL_DEL, client->fd, 0, NULL) &&
           client_register(self, client);
}

/* ---- accepting ---- */

static void options_set(int fd) {
    static const struct {
        int level, name, value;
    } options[] = {
        {IPPROTO_TCP, TCP_NODELAY, 1},
        {IPPROTO_TCP, TCP_NOTSENT_LOWAT, UNSENT_BYTES},
        {SOL_SOCKET, SO_KEEPALIVE, 1},
        {IPPROTO_TCP, TCP_KEEPIDLE, PROBE_AFTER_S},
        {IPPROTO_TCP, TCP_KEEPINTVL, PROBE_INTERVAL_S},
        {IPPROTO_TCP, TCP_USER_TIMEOUT, SILENCE_S * 1000},
    };
    for (size_t i = 0; i < sizeof options / sizeof *options; i++)
        (void) setsockopt(fd, options[i].level, options[i].name, &options[i].value, sizeof(int));
}

typedef union peer {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
} peer_t;

/* An IPv4 client has the same text whether the listener is IPv4 or IPv6. */
static const char *peer_text(const peer_t *peer, char out[CALL_PEER_BYTES]) {
    const struct in6_addr *v6 = &peer->v6.sin6_addr;
    if (peer->any.sa_family == AF_UNIX)
        return "unix";
    if (peer->any.sa_family == AF_INET)
        return inet_ntop(AF_INET, &peer->v4.sin_addr, out, CALL_PEER_BYTES);
    if (IN6_IS_ADDR_V4MAPPED(v6))
        return inet_ntop(AF_INET, v6->s6_addr + sizeof *v6 - sizeof(struct in_addr), out,
                         CALL_PEER_BYTES);
    return inet_ntop(AF_INET6, v6, out, CALL_PEER_BYTES);
}

static void client_open(sockets_t *self, int fd, const peer_t *peer, etcd_protocols_t protocols,
                        uint64_t now_ms) {
    char text[CALL_PEER_BYTES];
    _Static_assert(sizeof text >= INET6_ADDRSTRLEN, "inet_ntop cannot fail");
    client_t *client = malloc(sizeof *client);
    if (!client) {
        (void) close(fd);
        return;
    }
    /* No handshake begins for a client that has given up while it waited to be accepted. */
    *client = (client_t){.fd = fd, .events = protocols.tls ? EPOLLIN | EPOLLRDHUP : EPOLLIN};
    client->connection =
        connection_open(self->server, client, peer_text(peer, text), protocols, now_ms);
    if (client->connection && client_register(self, client))
        options_set(fd);
    else
        client_close(client);
}

static bool listeners_set(sockets_t *self, int operation, uint32_t events) {
    bool done = true;
    for (size_t i = 0; i < self->listener_count; i++) {
        int epoll = self->listeners[i].protocols.tls ? self->handshakes : self->epoll;
        done = done && events_set(epoll, operation, self->listeners[i].fd, events, NULL);
    }
    return done;
}

/* Whether all descriptors below `end` are in use. */
static bool files_are_taken(const sockets_t *self, size_t end) {
    int lowest = fcntl(self->epoll, F_DUPFD_CLOEXEC, 0);
    if (lowest < 0)
        return true;
    (void) close(lowest);
    return (size_t) lowest >= end;
}

static void listener_serve(sockets_t *self, const etcd_listener_t *listener, uint64_t now_ms) {
    size_t files = max_files(), first_spare = files - MIN_OF(files / 16, SPARE_FILES);
    unsigned accepts = listener->protocols.tls ? TLS_ACCEPTS_PER_TURN : ACCEPTS_PER_TURN;
    for (unsigned i = 0; i < accepts; i++) {
        peer_t peer = {.v6 = {0}};
        socklen_t size = sizeof peer;
        int fd = accept4(listener->fd, &peer.any, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd >= 0 && (size_t) fd >= first_spare) { /* the kernel assigns the lowest number */
            (void) close(fd);
            errno = EMFILE;
        } else if (fd >= 0) {
            bool crowded = files_are_taken(self, files - MIN_OF(files / 6, CROWDED_FILES));
            server_set_crowded(self->server, crowded);
            client_open(self, fd, &peer, listener->protocols, now_ms);
            if (crowded)
                return; /* the connection that gives way is closed at the end of the turn */
            continue;
        }
        /* Without files or memory the listener stays readable, and the loop would spin. */
        if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
            self->resume_ms = now_ms + ACCEPT_PAUSE_MS;
            (void) listeners_set(self, EPOLL_CTL_MOD, 0);
        }
        return;
    }
}

static void listeners_serve(sockets_t *self, bool tls, uint64_t now_ms) {
    for (size_t i = 0; i < self->listener_count; i++)
        if (self->listeners[i].protocols.tls == tls)
            listener_serve(self, &self->listeners[i], now_ms);
}

/* ---- all connections ---- */

sockets_t *sockets_new(server_t *server, const etcd_listener_t *listeners, size_t count) {
    assert(count <= SETTINGS_ETCD_MAX);
    sockets_t *self = calloc(1, sizeof *self);
    if (!self)
        return NULL;
    self->server = server;
    for (size_t i = 0; i < count; i++)
        self->listeners[self->listener_count++] = listeners[i];
    self->epoll = epoll_create1(EPOLL_CLOEXEC);
    self->handshakes = epoll_create1(EPOLL_CLOEXEC);
    if (self->epoll >= 0 && self->handshakes >= 0 &&
        events_set(self->epoll, EPOLL_CTL_ADD, self->handshakes, EPOLLIN, self) &&
        listeners_set(self, EPOLL_CTL_ADD, EPOLLIN))
        return self;
    int error = errno;
    sockets_destroy(&self);
    errno = error;
    return NULL;
}

void sockets_stop_accepting(sockets_t *self) {
    (void) listeners_set(self, EPOLL_CTL_DEL, 0);
    while (self->listener_count)
        etcd_listener_close(&self->listeners[--self->listener_count]);
}

static void changed_flush(sockets_t *self) {
    for (connection_t *connection; (connection = server_next_changed(self->server));) {
        client_t *client = connection_socket(connection);
        if (!client_flush(self, client))
            client_close(client);
    }
}

void sockets_destroy(sockets_t **pointer) {
    sockets_t *self = *pointer;
    if (!self)
        return;
    sockets_stop_accepting(self);
    changed_flush(self);
    server_end_connections(self->server);
    changed_flush(self);
    if (self->epoll >= 0)
        (void) close(self->epoll);
    if (self->handshakes >= 0)
        (void) close(self->handshakes);
    free(self);
    *pointer = NULL;
}

int sockets_fd(const sockets_t *self) {
    return self->epoll;
}

/* Stops early, and returns true, if a listener is next in the rotation. */
static bool handshakes_serve(sockets_t *self, uint64_t now_ms) {
    struct epoll_event event; /* one at a time, so that they are served in their order */
    uint64_t end_us = clock_now_us() + HANDSHAKES_US;
    do {
        if (epoll_wait(self->handshakes, &event, 1, 0) != 1)
            return false;
        if (!event.data.ptr)
            return true;
        if (!handshake_serve(self, event.data.ptr, event.events, now_ms))
            client_close(event.data.ptr);
    } while (clock_now_us() < end_us);
    return false;
}

void sockets_serve(sockets_t *self, uint64_t now_ms) {
    struct epoll_event events[EVENTS_PER_TURN];
    int count = epoll_wait(self->epoll, events, EVENTS_PER_TURN, 0);
    bool plain_listener_ready = false, tls_listener_ready = false;
    /* Serving one client frees no other, so the rest of the events stay valid. */
    for (int i = 0; i < count; i++) {
        void *tag = events[i].data.ptr;
        if (!tag)
            plain_listener_ready = true;
        else if (tag == self)
            tls_listener_ready = handshakes_serve(self, now_ms);
        else if (!client_serve(self, tag, events[i].events, now_ms))
            client_close(tag);
    }
    if (plain_listener_ready)
        listeners_serve(self, false, now_ms);
    if (tls_listener_ready)
        listeners_serve(self, true, now_ms);
}

void sockets_flush(sockets_t *self, uint64_t now_ms) {
    changed_flush(self);
    self->written_bytes = 0;
    if (self->resume_ms && now_ms >= self->resume_ms && listeners_set(self, EPOLL_CTL_MOD, EPOLLIN))
        self->resume_ms = 0;
}

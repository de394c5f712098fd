/* connection.c: a DEALER whose every option is set on purpose, and what its monitor tells.
 *
 * To ask a ZeroMQ socket whether it has something costs system calls, so it is asked for a reason
 * only:
 *  1. Its descriptor was readable (socket_news, monitor_news): it is received from until there is
 *     nothing more, and from then on whatever comes makes the descriptor readable again.
 *  2. It was used to send, which may have taken in that sign of news unseen (socket_used): it is
 *     asked once before the next wait.
 */
#include "cli/libdrax/connection.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/un.h>
#include <unistd.h>

#include "broker/address.h"
#include "broker/error.h"
#include "cli/libdrax/limits.h"

static int options_set(void *socket);
static int endpoint_connect(connection_t *self, const char *endpoint);
static int lookup_begin(connection_t *self);
static int lookup_end(connection_t *self);
static void sockets_close(connection_t *self);
static int monitor_open(connection_t *self, void *context);
static int socket_watch(connection_t *self, void *socket, int *fd, bool *news);
static int descriptor_add(const connection_t *self, int fd, bool *news);
static void descriptor_remove(connection_t *self, int *fd);
static int event_receive(void *monitor, int *value);

static bool is_ipc(const connection_t *self) {
    return strncmp(self->address, CONNECTION_IPC, sizeof CONNECTION_IPC - 1) == 0;
}

bool connection_is_inproc(const connection_t *self) {
    return strncmp(self->address, CONNECTION_INPROC, sizeof CONNECTION_INPROC - 1) == 0;
}

static bool route_find(const connection_t *self, char endpoint[ENDPOINT_BYTES]) {
    struct sockaddr_un local = {0};
    if (!self->route->find(self->route->hint, self->address, local.sun_path, sizeof local.sun_path))
        return false;
    snprintf(endpoint, ENDPOINT_BYTES, CONNECTION_IPC "%.*s", (int) sizeof local.sun_path,
             local.sun_path);
    return true;
}

int connection_open(connection_t *self, void *context, int network_fd, uint64_t now_ms) {
    bool inproc = connection_is_inproc(self);
    char endpoint[ENDPOINT_BYTES];
    bool tcp = !inproc && !is_ipc(self);
    self->refused = self->promising = false;
    if (!tcp)
        snprintf(endpoint, sizeof endpoint, "%s", self->address);
    else if (!self->route->find)
        endpoint_tcp(endpoint, self->address);
    else if (!route_find(self, endpoint))
        return DRAX_EAGAIN;
    bool named = tcp && !self->route->find && !address_numeric(self->address);
    self->ended = self->socket_used = self->lookup_news = self->nameless = false;
    self->handshake_news = self->asking = false;
    self->cluster = 0;
    self->own_key = self->ticket->own.public_key;
    self->socket_news = self->monitor_news = true; /* perhaps already */
    self->network_fd = network_fd;
    self->socket_fd = self->monitor_fd = -1;
    liveness_begin(&self->liveness, -1, now_ms);
    self->socket = zmq_socket(context, ZMQ_DEALER);
    if (!self->socket)
        return errno == ETERM ? DRAX_ENOTFOUND : DRAX_EIO;
    if (options_set(self->socket) != 0 || (!inproc && monitor_open(self, context) != 0) ||
        handshake_prepare(&self->handshake, self->ticket, self->socket) != 0 ||
        socket_watch(self, self->socket, &self->socket_fd, &self->socket_news) != 0 ||
        (named ? lookup_begin(self) : endpoint_connect(self, endpoint)) != 0) {
        int rc = errno == ETERM ? DRAX_ENOTFOUND : DRAX_EIO;
        sockets_close(self);
        return rc;
    }
    self->state = inproc ? CONNECTION_READY : CONNECTION_OPENING;
    self->opened_ms = now_ms;
    self->probe_ms = 0;
    return 0;
}

int connection_line_open(connection_t *self, const embedded_hooks_t *hooks, void *node,
                         int wake_fd) {
    self->hooks = hooks;
    self->line = hooks->open(node, wake_fd);
    return self->line ? 0 : DRAX_ENOMEM;
}

void connection_flush(connection_t *self, void *node) {
    if (self->line_used)
        self->hooks->flush(node, 0, EFFORT_NONE);
    self->line_used = false;
}

void connection_fail(connection_t *self, uint64_t now_ms) {
    sockets_close(self);
    self->failed = true;
    if (!self->refused)
        self->handshake.verdict = HANDSHAKE_UNKNOWN;
    if (self->promising) {
        self->retry_ms = now_ms;
        return;
    }
    unsigned shift = self->failures < 5 ? self->failures : 5;
    uint64_t pause_ms = (uint64_t) CLIENT_RECONNECT_MIN_MS << shift;
    self->retry_ms =
        now_ms + (pause_ms < CLIENT_RECONNECT_MAX_MS ? pause_ms : CLIENT_RECONNECT_MAX_MS);
    self->failures++;
}

void connection_close(connection_t *self) {
    sockets_close(self);
    lookup_destroy(&self->lookup);
}

void connection_disown(connection_t *self) {
    connection_t fresh = {.ticket = self->ticket,
                          .route = self->route,
                          .origin = self->origin,
                          .node = self->node,
                          .handshake.proved = self->handshake.proved};
    memcpy(fresh.address, self->address, sizeof fresh.address);
    *self = fresh;
}

static void sockets_close(connection_t *self) {
    if (self->line)
        self->hooks->close(self->line);
    self->line = NULL;
    if (self->handshake.greeting.open)
        (void) epoll_ctl(self->network_fd, EPOLL_CTL_DEL, self->handshake.greeting.fd, NULL);
    handshake_end(&self->handshake);
    if (self->lookup)
        (void) epoll_ctl(self->network_fd, EPOLL_CTL_DEL, lookup_fd(self->lookup), NULL);
    /* Closing can only fail for what is not a socket, and both are ours. ZeroMQ closes the
     * descriptors some time later. */
    if (self->monitor) {
        descriptor_remove(self, &self->monitor_fd);
        (void) zmq_socket_monitor(self->socket, NULL, 0);
        (void) zmq_close(self->monitor);
    }
    if (self->socket) {
        descriptor_remove(self, &self->socket_fd);
        (void) zmq_close(self->socket);
    }
    self->socket = NULL;
    self->monitor = NULL;
    self->state = CONNECTION_IDLE;
}

static bool socket_readable(void *socket) {
    int events = 0;
    size_t size = sizeof events;
    return zmq_getsockopt(socket, ZMQ_EVENTS, &events, &size) != 0 || (events & ZMQ_POLLIN) != 0;
}

bool connection_readable(connection_t *self) {
    if (self->state == CONNECTION_IDLE)
        return false;
    if (self->line && self->hooks->is_readable(self->line))
        return true;
    if (self->socket_used && !self->socket_news)
        self->socket_news = socket_readable(self->socket);
    self->socket_used = false;
    if (self->refused)
        return self->socket_news || self->handshake_news;
    return self->socket_news || self->lookup_news || (self->monitor && self->monitor_news);
}

/* It stays OPENING until the listener has told what it wants. Its descriptor is with epoll only
 * meanwhile: a child of the host may keep a copy of it. */
static connection_event_t refusal_learn(connection_t *self) {
    const greeting_t *greeting = &self->handshake.greeting;
    self->handshake_news = false;
    if (greeting->open)
        (void) epoll_ctl(self->network_fd, EPOLL_CTL_DEL, greeting->fd, NULL);
    int rc = handshake_learn(&self->handshake, self->ticket);
    struct epoll_event event = {.events = greeting->sent ? EPOLLIN : EPOLLOUT,
                                .data.ptr = &self->handshake_news};
    if (rc == DRAX_EAGAIN && epoll_ctl(self->network_fd, EPOLL_CTL_ADD, greeting->fd, &event) == 0)
        return CONNECTION_QUIET;
    self->promising = rc == 0;
    return CONNECTION_DOWN;
}

static connection_event_t refusal_begin(connection_t *self) {
    self->refused = true;
    descriptor_remove(self, &self->monitor_fd);
    handshake_refused(&self->handshake, self->endpoint);
    return refusal_learn(self);
}

connection_event_t connection_event(connection_t *self, uint64_t now_ms) {
    int value;
    if (self->ended || (self->lookup_news && lookup_end(self) != 0))
        return CONNECTION_DOWN;
    if (self->refused)
        return self->handshake_news ? refusal_learn(self) : CONNECTION_QUIET;
    while (self->monitor && self->monitor_news) {
        int event = event_receive(self->monitor, &value);
        if (event < 0) {
            self->monitor_news = false;
            return CONNECTION_QUIET;
        }
        if (event == ZMQ_EVENT_CONNECTED) {
            liveness_begin(&self->liveness, value, now_ms);
            continue;
        }
        if (event == ZMQ_EVENT_HANDSHAKE_SUCCEEDED) {
            if (!self->checked)
                connection_admit(self);
            handshake_admitted(&self->handshake, self->ticket);
            return CONNECTION_UP;
        }
        if (event & HANDSHAKE_FAILURES && self->state == CONNECTION_OPENING)
            return refusal_begin(self);
        if (event != 0)
            return CONNECTION_DOWN;
    }
    return CONNECTION_QUIET;
}

void connection_admit(connection_t *self) {
    self->state = CONNECTION_READY;
    self->failures = 0;
    self->failed = self->failed && !self->checked;
}

int connection_send(connection_t *self, slice_t bytes) {
    if (self->line) {
        self->line_used = true;
        return self->hooks->send(self->line, bytes.data, bytes.size) ? 0 : DRAX_EAGAIN;
    }
    int rc;
    self->socket_used = true;
    do
        rc = zmq_send(self->socket, bytes.data, bytes.size, ZMQ_DONTWAIT);
    while (rc < 0 && errno == EINTR);
    return rc < 0 ? DRAX_EAGAIN : 0;
}

bool connection_receive(connection_t *self, zmq_msg_t *out) {
    if (self->line && self->hooks->receive(self->line, out))
        return true;
    if (!self->socket_news)
        return false;
    (void) zmq_msg_init(out); /* cannot fail */
    for (;;) {
        if (zmq_msg_recv(out, self->socket, ZMQ_DONTWAIT) < 0) {
            if (errno == EINTR)
                continue;
            self->ended = errno == ETERM;
            self->socket_news = self->socket_used = false;
            (void) zmq_msg_close(out);
            return false;
        }
        if (!zmq_msg_more(out)) {
            self->liveness.message_read = true;
            return true;
        }
    }
}

/* ---- where to ---- */

static int endpoint_connect(connection_t *self, const char *endpoint) {
    const int ipv6 = strchr(endpoint, '[') != NULL;
    snprintf(self->endpoint, sizeof self->endpoint, "%s", endpoint);
    return zmq_setsockopt(self->socket, ZMQ_IPV6, &ipv6, sizeof ipv6) != 0 ||
                   TEMP_FAILURE_RETRY(zmq_connect(self->socket, endpoint)) != 0
               ? DRAX_EIO
               : 0;
}

static int lookup_begin(connection_t *self) {
    int rc = self->lookup ? 0 : lookup_new(&self->lookup, self->address);
    return rc ? rc : descriptor_add(self, lookup_fd(self->lookup), &self->lookup_news);
}

static int lookup_end(connection_t *self) {
    char endpoint[ENDPOINT_BYTES];
    int rc = lookup_take(self->lookup, self->failures + self->referrals, endpoint);
    self->nameless = rc != 0;
    self->lookup_news = false;
    (void) epoll_ctl(self->network_fd, EPOLL_CTL_DEL, lookup_fd(self->lookup), NULL);
    lookup_destroy(&self->lookup);
    return rc ? rc : endpoint_connect(self, endpoint);
}

/* ---- the sockets ---- */

static int options_set(void *socket) {
    const struct {
        int name, value;
    } options[] = {
        /* What is unsent at the end is sent again by whoever still waits for it. */
        {ZMQ_LINGER, 0},
        /* Nothing queues for a connection that does not stand. */
        {ZMQ_IMMEDIATE, 1},
        /* More than can be in flight: a send never waits for room. */
        {ZMQ_SNDHWM, 2 * (int) CLIENT_TABLE},
        {ZMQ_RCVHWM, 2 * (int) CLIENT_SLOTS},
        {ZMQ_CONNECT_TIMEOUT, (int) CLIENT_CONNECT_MS},
        {ZMQ_HANDSHAKE_IVL, (int) CLIENT_CONNECT_MS},
        /* Twelve days, because another node may have the address by then. The router gives up a
         * lost connection in its next turn, before it sends anything. */
        {ZMQ_RECONNECT_IVL, INT_MAX / 2},
        {ZMQ_HEARTBEAT_IVL, (int) CLIENT_HEARTBEAT_MS},
        /* ZeroMQ would count a line as dead for as long as one long message takes; liveness.h looks
         * closer. */
        {ZMQ_HEARTBEAT_TIMEOUT, 0},
        {ZMQ_HEARTBEAT_TTL, 0},
    };
    for (size_t i = 0; i < sizeof options / sizeof *options; i++)
        if (zmq_setsockopt(socket, options[i].name, &options[i].value, sizeof(int)) != 0)
            return DRAX_EIO;
    const int64_t frame_bytes = CLIENT_ANSWER_BYTES;
    return zmq_setsockopt(socket, ZMQ_MAXMSGSIZE, &frame_bytes, sizeof frame_bytes) == 0 ? 0
                                                                                         : DRAX_EIO;
}

static int monitor_open(connection_t *self, void *context) {
    char name[64];
    const int none = 0;
    /* CLOSED and CONNECT_RETRIED: the attempt failed. */
    const int events = ZMQ_EVENT_CONNECTED | ZMQ_EVENT_HANDSHAKE_SUCCEEDED |
                       ZMQ_EVENT_DISCONNECTED | ZMQ_EVENT_CLOSED | ZMQ_EVENT_CONNECT_RETRIED |
                       ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL | ZMQ_EVENT_HANDSHAKE_FAILED_PROTOCOL |
                       ZMQ_EVENT_HANDSHAKE_FAILED_AUTH;
    snprintf(name, sizeof name, "inproc://monitor-%p-%u", (void *) self, self->serial++);
    if (TEMP_FAILURE_RETRY(zmq_socket_monitor(self->socket, name, events)) != 0)
        return DRAX_EIO;
    self->monitor = zmq_socket(context, ZMQ_PAIR);
    if (!self->monitor) {
        (void) zmq_socket_monitor(self->socket, NULL, 0);
        return DRAX_EIO;
    }
    if (zmq_setsockopt(self->monitor, ZMQ_LINGER, &none, sizeof none) != 0 ||
        zmq_setsockopt(self->monitor, ZMQ_RCVHWM, &none, sizeof none) != 0 ||
        TEMP_FAILURE_RETRY(zmq_connect(self->monitor, name)) != 0)
        return DRAX_EIO;
    return socket_watch(self, self->monitor, &self->monitor_fd, &self->monitor_news);
}

static int socket_watch(connection_t *self, void *socket, int *fd, bool *news) {
    size_t size = sizeof *fd;
    return zmq_getsockopt(socket, ZMQ_FD, fd, &size) == 0 ? descriptor_add(self, *fd, news)
                                                          : DRAX_EIO;
}

static int descriptor_add(const connection_t *self, int fd, bool *news) {
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = news};
    return epoll_ctl(self->network_fd, EPOLL_CTL_ADD, fd, &event) == 0 ? 0 : DRAX_EIO;
}

static void descriptor_remove(connection_t *self, int *fd) {
    if (*fd >= 0)
        (void) epoll_ctl(self->network_fd, EPOLL_CTL_DEL, *fd, NULL);
    *fd = -1;
}

/* The number of the next event, -1 when there is none. An event is two frames: the number (16 bits)
 * and its value (32 bits), then an address. */
static int event_receive(void *monitor, int *value) {
    uint8_t frame[8];
    uint16_t event = 0;
    int size = zmq_recv(monitor, frame, sizeof frame, ZMQ_DONTWAIT);
    if (size < 0)
        return -1;
    *value = -1;
    if (size >= (int) (sizeof event + sizeof *value)) {
        memcpy(&event, frame, sizeof event);
        memcpy(value, frame + sizeof event, sizeof *value);
    }
    (void) zmq_recv(monitor, frame, sizeof frame, ZMQ_DONTWAIT); /* the address */
    return event;
}

/* zap.c: the ZAP handler's thread, and connection ids; see zap.h.
 *
 *   User-Id    = key stamp                    both in hexadecimal
 *   connection = stamp * DESCRIPTORS + fd
 *
 * Handshakes and disconnects get their stamps from one counter. A disconnect event identifies its
 * connection only by the descriptor, and descriptors are reused. But all pending disconnects are
 * stamped before a handshake is. So a connection has ended if and only if the last disconnect on
 * its descriptor has a later stamp than its handshake.
 */
#include "broker/link/zap.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/base/minmax.h"
#include "broker/error.h"
#include "broker/link/monitor.h"
#include "broker/thread.h"

#ifndef ZMQ_ZAP_ENFORCE_DOMAIN
#define ZMQ_ZAP_ENFORCE_DOMAIN 93 /* in libzmq since 4.2.3, but declared only in the draft API */
#endif

#define DESCRIPTORS (1u << 18) /* four times LIMIT_CLIENT_CONNECTIONS */
#define FRAME_BYTES 256u       /* the maximum size of a frame of a ZAP request */

struct zap {
    void *context;
    void *socket; /* used only by the thread */
    pthread_t thread;
    pthread_mutex_t lock; /* protects the fields below */
    void *monitor;        /* monitors the client socket; NULL if there is none */
    uint64_t stamp;       /* the last stamp that was issued */
    uint64_t released;    /* connections up to this stamp belonged to an earlier client socket */
    uint64_t ended[DESCRIPTORS];
};

/* ---- connections ---- */

/* Stamps all pending disconnects, and returns a later stamp. */
static uint64_t stamp_take(zap_t *self) {
    int fd;
    pthread_mutex_lock(&self->lock);
    while (self->monitor && monitor_next(self->monitor, &fd) > 0)
        if ((unsigned) fd < DESCRIPTORS)
            self->ended[fd] = ++self->stamp;
    uint64_t stamp = ++self->stamp;
    pthread_mutex_unlock(&self->lock);
    return stamp;
}

void zap_clients_poll(zap_t *self) {
    (void) stamp_take(self);
}

bool zap_client(zmq_msg_t *frame, curve_key_t *key, uint64_t *connection) {
    const char *id = zmq_msg_gets(frame, "User-Id");
    unsigned fd = (unsigned) zmq_msg_get(frame, ZMQ_SRCFD);
    if (!id || fd >= DESCRIPTORS || !curve_hex_parse(key, id, strnlen(id, CURVE_HEX_DIGITS)))
        return false;
    *connection = strtoull(id + CURVE_HEX_DIGITS, NULL, 16) * DESCRIPTORS + fd;
    return true;
}

bool zap_client_connected(zap_t *self, uint64_t connection) {
    uint64_t stamp = connection / DESCRIPTORS;
    pthread_mutex_lock(&self->lock);
    bool connected = stamp > self->released && stamp > self->ended[connection % DESCRIPTORS];
    pthread_mutex_unlock(&self->lock);
    return connected;
}

/* ---- listeners ---- */

static int domain_set(void *socket, const char *domain) {
    const int yes = 1;
    if (zmq_setsockopt(socket, ZMQ_ZAP_ENFORCE_DOMAIN, &yes, sizeof yes) != 0)
        return -1;
    return zmq_setsockopt(socket, ZMQ_ZAP_DOMAIN, domain, strlen(domain));
}

static int server_set(void *socket, const pair_t *own, const char *domain) {
    const int yes = 1;
    if (zmq_setsockopt(socket, ZMQ_CURVE_SERVER, &yes, sizeof yes) != 0 ||
        zmq_setsockopt(socket, ZMQ_CURVE_SECRETKEY, &own->secret_key, CURVE_KEY_BYTES) != 0)
        return -1;
    return domain_set(socket, domain);
}

int zap_nodes_secure(void *socket, const pairs_t *node) {
    assert(node->count >= 1 && node->count <= KEYS_AT_ONCE);
    char domain[FRAME_BYTES];
    snprintf(domain, sizeof domain, ZAP_DOMAIN_NODE "%s%s",
             curve_hex(&node->items[0].public_key).text,
             curve_hex(&node->items[node->count - 1].public_key).text);
    return server_set(socket, &node->items[0], domain);
}

int zap_local_secure(void *socket, uint32_t owner) {
    char domain[FRAME_BYTES];
    snprintf(domain, sizeof domain, ZAP_DOMAIN_LOCAL ":%u:", owner);
    return domain_set(socket, domain);
}

int zap_clients_secure(zap_t *self, void *socket, const pair_t *server) {
    void *monitor = monitor_new(self->context, socket, ZMQ_EVENT_DISCONNECTED);
    pthread_mutex_lock(&self->lock);
    assert(!self->monitor);
    self->monitor = monitor;
    pthread_mutex_unlock(&self->lock);
    return monitor ? server_set(socket, server, ZAP_DOMAIN_CLIENT) : -1;
}

void zap_clients_release(zap_t *self, void *socket) {
    pthread_mutex_lock(&self->lock);
    monitor_destroy(&self->monitor, socket);
    self->released = self->stamp;
    pthread_mutex_unlock(&self->lock);
}

/* ---- the handler thread ---- */

typedef struct request {
    size_t count; /* ZAP_FRAMES + 1 stands for any larger number too */
    slice_t frames[ZAP_FRAMES + 1];
    uint8_t bytes[ZAP_FRAMES + 1][FRAME_BYTES];
} zap_request_t;

/* Returns false if the context has been terminated. */
static bool request_receive(void *socket, zap_request_t *out) {
    int more = 1;
    size_t more_size = sizeof more;
    *out = (zap_request_t){0};
    while (more) {
        size_t at = MIN_OF(out->count, ZAP_FRAMES);
        int size = zmq_recv(socket, out->bytes[at], FRAME_BYTES, 0);
        if (size < 0 && errno == EINTR)
            continue;
        if (size < 0 || zmq_getsockopt(socket, ZMQ_RCVMORE, &more, &more_size) != 0)
            return false;
        out->frames[at] =
            (slice_t){out->bytes[at], (size_t) size <= FRAME_BYTES ? (size_t) size : 0};
        out->count = at + 1;
    }
    return true;
}

/* Send errors are ignored, because they mean that the connection has ended. */
static void request_answer(zap_t *self, const zap_request_t *request) {
    curve_key_t key;
    char user[CURVE_HEX_DIGITS + 17];
    bool admitted = zap_judge(request->frames, request->count, geteuid(), &key);
    snprintf(user, sizeof user, "%s%" PRIx64, curve_hex(&key).text, stamp_take(self));
    (void) zmq_send(self->socket, "1.0", 3, ZMQ_SNDMORE);
    (void) zmq_send(self->socket, request->bytes[1], request->frames[1].size, ZMQ_SNDMORE);
    (void) zmq_send(self->socket, admitted ? "200" : "400", 3, ZMQ_SNDMORE);
    (void) zmq_send(self->socket, "", 0, ZMQ_SNDMORE);
    (void) zmq_send(self->socket, user, admitted ? strlen(user) : 0, ZMQ_SNDMORE);
    (void) zmq_send(self->socket, "", 0, 0);
}

static void *handler_run(void *hint) {
    zap_t *self = hint;
    zap_request_t request;
    while (request_receive(self->socket, &request))
        request_answer(self, &request);
    (void) zmq_close(self->socket);
    return NULL;
}

int zap_new(zap_t **out, void *context) {
    const int none = 0;
    zap_t *self = calloc(1, sizeof *self);
    *out = NULL;
    if (!self)
        return DRAX_ENOMEM;
    self->context = context;
    self->lock = (pthread_mutex_t) PTHREAD_MUTEX_INITIALIZER;
    self->socket = zmq_socket(context, ZMQ_REP);
    if (self->socket && zmq_setsockopt(self->socket, ZMQ_LINGER, &none, sizeof none) == 0 &&
        TEMP_FAILURE_RETRY(zmq_bind(self->socket, "inproc://zeromq.zap.01")) == 0 &&
        thread_start(&self->thread, handler_run, self)) {
        *out = self;
        return 0;
    }
    if (self->socket)
        (void) zmq_close(self->socket);
    free(self);
    return DRAX_EIO;
}

void zap_destroy(zap_t **self) {
    if (*self)
        (void) pthread_join((*self)->thread, NULL);
    free(*self);
    *self = NULL;
}

/* link.c: sockets between actors and their frames; their options are in options.c.
 *
 *   inbox (ROUTER)   receives: routing-id header *payload
 *   outlet (DEALER)  sends:    header *payload
 *   identity         back, to a sender that has reached the wrong node: its id, 8 bytes big-endian
 *
 * Invariants
 *   1. Nothing here waits: each call on a socket is non-blocking, and an interrupted one is
 * repeated.
 *   2. No routing id is ever set or trusted: a remote cannot claim a neighbour's name. The inbox
 *      sends nothing but an identity, once for each connection.
 *   3. A message is taken from its socket whole, also when it is refused, so the next one starts
 * right.
 *   4. An outlet is read only for an identity; whatever else a remote sends into it stays within
 *      its receive queue of one. Releases up to 0.2.0 never read it, and one identity fits there.
 */
#include "broker/link/link.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <zmq.h>

#include "broker/error.h"
#include "broker/link/monitor.h"
#include "broker/link/options.h"
#include "broker/link/zap.h"

/* A smaller frame that was received lies in the 8 KiB buffer that ZeroMQ read it into, beside its
 * neighbours, and would keep all of that alive: it is copied. A larger one is taken over. */
#define WRAP_BYTES 8192u
/* Below this, a copy costs less than sharing the payload with ZeroMQ's I/O thread. */
#define SHARE_BYTES 1024u
/* The routing ids that ZeroMQ makes up: a zero byte and a counter. */
#define ROUTE_BYTES 5u
/* Connections of which an inbox remembers that it has sent them its identity. */
#define IDENTIFIED_MAX ((size_t) 8 * LIMIT_MEMBERS)

typedef struct route {
    uint8_t bytes[ROUTE_BYTES];
} route_t;

struct link_inbox {
    void *socket;
    bool routed; /* the last message came by `route` */
    route_t route;
    route_t identified[IDENTIFIED_MAX]; /* the most recently used first */
    size_t identified_count;
    size_t header_bytes_max;
    payload_t *payloads[LIMIT_MESSAGE_FRAMES];
    size_t count; /* of payloads; 0 between calls */
    size_t bytes; /* of the last message */
};

struct link_outlet {
    void *socket;
    link_queue_t *queue; /* instead of it */
    void *monitor; /* PAIR; NULL for LINK_LOCAL */
    bool up;       /* as reported last */
    bool handshakes;
    size_t header_bytes_max;
    frames_t frames;
    zmq_msg_t *outgoing; /* the frames of the message that is being sent; reused */
    size_t count;        /* initialised ones among them; 0 between calls */
    size_t capacity;
    size_t bytes; /* of the last message */
};

static int frames_receive(link_inbox_t *self, zmq_msg_t *header);
static int frame_receive(void *socket, zmq_msg_t *frame);
static bool bytes_send(void *socket, const void *data, size_t size, int flags);
static int outgoing_build(link_outlet_t *self);
static int outgoing_send(link_outlet_t *self);
static int frame_send(link_outlet_t *self, size_t index);
static int frame_copy(zmq_msg_t *out, const void *data, size_t size);
static int frame_from_payload(zmq_msg_t *out, payload_t *payload);
static int payload_from_frame(payload_t **out, zmq_msg_t *frame);
static void frame_release(void *hint);
static void payload_release(void *data, void *hint);
static int monitor_open(link_outlet_t *self, void *context);
static size_t header_bytes_max(link_scope_t scope);
static int errno_code(int error);

static size_t payloads_bytes(payload_t *const *payloads, size_t count) {
    size_t bytes = 0;
    for (size_t i = 0; i < count; i++)
        bytes += payload_size(payloads[i]);
    return bytes;
}

size_t link_received_bytes(const link_inbox_t *self) {
    return self->bytes;
}

size_t link_sent_bytes(const link_outlet_t *self) {
    return self->bytes;
}

int link_receive(link_inbox_t *self, message_t *out) {
    zmq_msg_t header;
    zmq_msg_init(&header);
    int rc = frames_receive(self, &header);
    if (!rc) {
        slice_t slice = {zmq_msg_data(&header), zmq_msg_size(&header)};
        self->bytes = slice.size + payloads_bytes(self->payloads, self->count);
        rc = codec_decode(out, slice, self->payloads, self->count);
    }
    while (self->count > 0)
        payload_unref(&self->payloads[--self->count]);
    zmq_msg_close(&header);
    return rc;
}

/* True if the route of the last message was not remembered yet. */
static bool route_remember(link_inbox_t *self) {
    size_t at = 0;
    while (at < self->identified_count &&
           memcmp(self->identified[at].bytes, self->route.bytes, ROUTE_BYTES) != 0)
        at++;
    bool unknown = at == self->identified_count;
    if (at == IDENTIFIED_MAX)
        at--;
    else if (unknown)
        self->identified_count++;
    memmove(&self->identified[1], &self->identified[0], at * sizeof(route_t));
    self->identified[0] = self->route;
    return unknown;
}

void link_inbox_identify(link_inbox_t *self, uint64_t id) {
    assert(id != 0);
    uint64_t identity = htobe64(id);
    if (!self->routed || !route_remember(self))
        return;
    if (bytes_send(self->socket, self->route.bytes, ROUTE_BYTES, ZMQ_SNDMORE))
        (void) bytes_send(self->socket, &identity, sizeof identity, 0);
}

uint64_t link_outlet_identified(link_outlet_t *self) {
    uint64_t identity = 0;
    int size = zmq_recv(self->socket, &identity, sizeof identity, ZMQ_DONTWAIT);
    return size == (int) sizeof identity ? be64toh(identity) : 0;
}

static int queue_send(link_outlet_t *self, const message_t *message) {
    frames_t *frames = &self->frames;
    message_t copy;
    int rc = codec_encode(frames, message);
    slice_t header = {frames->header.data, frames->header.size};
    if (!rc)
        rc = codec_decode(&copy, header, frames->payloads, frames->count);
    frames_reset(frames);
    return rc ? rc : link_queue_push(self->queue, &copy);
}

int link_send(link_outlet_t *self, const message_t *message) {
    if (self->queue)
        return queue_send(self, message);
    int rc = codec_encode(&self->frames, message);
    if (!rc)
        rc = outgoing_build(self);
    if (!rc)
        rc = outgoing_send(self);
    self->bytes =
        self->frames.header.size + payloads_bytes(self->frames.payloads, self->frames.count);
    while (self->count > 0)
        zmq_msg_close(&self->outgoing[--self->count]); /* empty where it was sent */
    frames_reset(&self->frames);
    return rc;
}

int link_inbox_new(link_inbox_t **out, void *context, link_scope_t scope, const char *endpoint,
                   char *detail, size_t detail_size) {
    return link_inbox_new_keyed(out, context, scope, endpoint, NULL, 0, detail, detail_size);
}

int link_inbox_new_keyed(link_inbox_t **out, void *context, link_scope_t scope,
                         const char *endpoint, const pairs_t *node, uint32_t election_ms,
                         char *detail, size_t detail_size) {
    *out = NULL;
    link_inbox_t *self = calloc(1, sizeof *self);
    if (!self) {
        snprintf(detail, detail_size, "%s: out of memory", endpoint);
        return DRAX_ENOMEM;
    }
    self->header_bytes_max = header_bytes_max(scope);
    self->socket = zmq_socket(context, ZMQ_ROUTER);
    if (!self->socket || link_inbox_options_set(self->socket, scope, endpoint, election_ms) ||
        (node && zap_nodes_secure(self->socket, node)) || zmq_bind(self->socket, endpoint) != 0) {
        int error = errno;
        snprintf(detail, detail_size, "%s: cannot listen: %s", endpoint, zmq_strerror(error));
        link_inbox_destroy(&self);
        return errno_code(error);
    }
    *out = self;
    return 0;
}

void link_inbox_destroy(link_inbox_t **self) {
    link_inbox_t *inbox = *self;
    *self = NULL;
    if (!inbox)
        return;
    if (inbox->socket)
        zmq_close(inbox->socket);
    free(inbox);
}

void *link_inbox_socket(link_inbox_t *self) {
    return self->socket;
}

int link_outlet_new(link_outlet_t **out, void *context, link_scope_t scope, const char *endpoint) {
    return link_outlet_new_keyed(out, context, scope, endpoint, NULL, NULL, 0);
}

int link_outlet_new_keyed(link_outlet_t **out, void *context, link_scope_t scope,
                          const char *endpoint, const handshake_t *handshake,
                          const connect_keys_t *ticket, uint32_t election_ms) {
    *out = NULL;
    link_outlet_t *self = calloc(1, sizeof *self);
    if (!self)
        return DRAX_ENOMEM;
    self->header_bytes_max = header_bytes_max(scope);
    self->handshakes = handshake != NULL;
    self->socket = zmq_socket(context, ZMQ_DEALER);
    /* The monitor is there before the first connection, so that none is missed. */
    if (!self->socket || link_outlet_options_set(self->socket, scope, endpoint, election_ms) ||
        (scope != LINK_LOCAL && monitor_open(self, context)) ||
        (handshake && handshake_prepare(handshake, ticket, self->socket)) ||
        zmq_connect(self->socket, endpoint) != 0) {
        int error = errno;
        link_outlet_destroy(&self);
        return errno_code(error);
    }
    *out = self;
    return 0;
}

int link_outlet_new_queued(link_outlet_t **out, link_queue_t *queue) {
    *out = calloc(1, sizeof **out);
    if (!*out)
        return DRAX_ENOMEM;
    (*out)->queue = queue;
    return 0;
}

void link_outlet_destroy(link_outlet_t **self) {
    link_outlet_t *outlet = *self;
    *self = NULL;
    if (!outlet)
        return;
    monitor_destroy(&outlet->monitor, outlet->socket);
    if (outlet->socket)
        zmq_close(outlet->socket);
    frames_clear(&outlet->frames);
    free(outlet->outgoing);
    free(outlet);
}

void *link_outlet_monitor(link_outlet_t *self) {
    return self->monitor;
}

/* A connection that ends before its handshake is through was never up, so its end is not reported. */
int link_outlet_event(link_outlet_t *self, link_event_t *out) {
    if (!self->monitor)
        return DRAX_EAGAIN;
    for (;;) {
        int value, event = monitor_next(self->monitor, &value);
        if (event < 0)
            return event;
        if (event & HANDSHAKE_FAILURES && self->handshakes) {
            *out = LINK_REFUSED;
            return 0;
        }
        bool up = event == ZMQ_EVENT_HANDSHAKE_SUCCEEDED;
        if (up == self->up)
            continue;
        self->up = up;
        *out = up ? LINK_UP : LINK_DOWN;
        return 0;
    }
}

/* Takes one whole message from the socket: the header, and the payloads into `self`. */
static int frames_receive(link_inbox_t *self, zmq_msg_t *header) {
    zmq_msg_t frame;
    zmq_msg_init(&frame);
    int rc = frame_receive(self->socket, &frame); /* the routing id */
    if (rc) {
        zmq_msg_close(&frame);
        return rc;
    }
    self->routed = zmq_msg_size(&frame) == ROUTE_BYTES;
    if (self->routed)
        memcpy(self->route.bytes, zmq_msg_data(&frame), ROUTE_BYTES);
    bool more = zmq_msg_more(&frame);
    if (more) {
        rc = frame_receive(self->socket, header);
        more = !rc && zmq_msg_more(header);
    } else {
        rc = DRAX_EPROTO;
    }
    if (!rc && zmq_msg_size(header) > self->header_bytes_max)
        rc = DRAX_EPROTO;
    while (more) {
        int frame_rc = frame_receive(self->socket, &frame);
        more = !frame_rc && zmq_msg_more(&frame);
        if (!frame_rc && !rc && self->count + 1 == LIMIT_MESSAGE_FRAMES)
            frame_rc = DRAX_EPROTO;
        if (!frame_rc && !rc) {
            frame_rc = payload_from_frame(&self->payloads[self->count], &frame);
            self->count += !frame_rc;
        }
        if (!rc)
            rc = frame_rc;
    }
    zmq_msg_close(&frame);
    /* The frames of a message come together: if one is missing, the message is not one. */
    return rc == DRAX_EAGAIN ? DRAX_EPROTO : rc;
}

static int frame_receive(void *socket, zmq_msg_t *frame) {
    while (zmq_msg_recv(frame, socket, ZMQ_DONTWAIT) < 0)
        if (errno != EINTR)
            return errno_code(errno);
    return 0;
}

static bool bytes_send(void *socket, const void *data, size_t size, int flags) {
    while (zmq_send(socket, data, size, flags | ZMQ_DONTWAIT) < 0)
        if (errno != EINTR)
            return false;
    return true;
}

/* Makes every frame before the first is sent: a message that was begun cannot be taken back. */
static int outgoing_build(link_outlet_t *self) {
    const frames_t *frames = &self->frames;
    size_t count = frames->count + 1;
    assert(count <= LIMIT_MESSAGE_FRAMES); /* codec_encode sees to it */
    if (frames->header.size > self->header_bytes_max)
        return DRAX_ETOOLARGE;
    if (count > self->capacity) {
        zmq_msg_t *grown = realloc(self->outgoing, count * sizeof *grown); /* all are closed */
        if (!grown)
            return DRAX_ENOMEM;
        self->outgoing = grown;
        self->capacity = count;
    }
    int rc = frame_copy(&self->outgoing[0], frames->header.data, frames->header.size);
    self->count = rc ? 0 : 1;
    while (!rc && self->count < count) {
        rc = frame_from_payload(&self->outgoing[self->count], frames->payloads[self->count - 1]);
        self->count += !rc;
    }
    return rc;
}

/* A queue has room for a whole message or for none of it, so a later frame is refused only when the
 * connection is lost in between. ZeroMQ then discards the frames before it, and those that follow
 * up to the last, which must be given to it all the same. */
static int outgoing_send(link_outlet_t *self) {
    int rc = frame_send(self, 0);
    if (rc == DRAX_EAGAIN) {
        /* ZeroMQ looks only about every millisecond whether a connection came or a queue has room
         * again, unless it is asked for its events. */
        int events = 0;
        size_t size = sizeof events;
        if (zmq_getsockopt(self->socket, ZMQ_EVENTS, &events, &size) == 0 && (events & ZMQ_POLLOUT))
            rc = frame_send(self, 0);
    }
    if (rc)
        return rc;
    for (size_t i = 1; i < self->count; i++) {
        int frame_rc = frame_send(self, i);
        if (!rc)
            rc = frame_rc;
    }
    return rc;
}

static int frame_send(link_outlet_t *self, size_t index) {
    int flags = ZMQ_DONTWAIT | (index + 1 < self->count ? ZMQ_SNDMORE : 0);
    while (zmq_msg_send(&self->outgoing[index], self->socket, flags) < 0)
        if (errno != EINTR)
            return errno_code(errno);
    return 0;
}

static int frame_copy(zmq_msg_t *out, const void *data, size_t size) {
    if (zmq_msg_init_size(out, size) != 0)
        return DRAX_ENOMEM;
    if (size > 0)
        memcpy(zmq_msg_data(out), data, size);
    return 0;
}

static int frame_from_payload(zmq_msg_t *out, payload_t *payload) {
    size_t size = payload_size(payload);
    const uint8_t *data = payload_data(payload);
    if (size < SHARE_BYTES)
        return frame_copy(out, data, size);
    payload_ref(payload);
    /* ZeroMQ takes the bytes as writable, and does not write to them. */
    if (zmq_msg_init_data(out, (void *) (uintptr_t) data, size, payload_release, payload) == 0)
        return 0;
    payload_unref(&payload);
    return DRAX_ENOMEM;
}

static int payload_from_frame(payload_t **out, zmq_msg_t *frame) {
    size_t size = zmq_msg_size(frame);
    if (size < WRAP_BYTES) {
        *out = payload_copy(zmq_msg_data(frame), size);
        return *out ? 0 : DRAX_ENOMEM;
    }
    zmq_msg_t *owned = malloc(sizeof *owned);
    if (!owned)
        return DRAX_ENOMEM;
    zmq_msg_init(owned);
    zmq_msg_move(owned, frame);
    *out = payload_wrap(zmq_msg_data(owned), size, frame_release, owned);
    if (*out)
        return 0;
    frame_release(owned);
    return DRAX_ENOMEM;
}

static void frame_release(void *hint) {
    zmq_msg_t *frame = hint;
    zmq_msg_close(frame);
    free(frame);
}

/* On ZeroMQ's I/O thread, or on the sender's when the frame was refused. */
static void payload_release(void *data, void *hint) {
    (void) data;
    payload_t *payload = hint;
    payload_unref(&payload);
}

/* -1 with errno. */
static int monitor_open(link_outlet_t *self, void *context) {
    const int events = ZMQ_EVENT_HANDSHAKE_SUCCEEDED | ZMQ_EVENT_DISCONNECTED | HANDSHAKE_FAILURES;
    self->monitor = monitor_new(context, self->socket, events);
    return self->monitor ? 0 : -1;
}

static size_t header_bytes_max(link_scope_t scope) {
    return scope == LINK_LOCAL ? LIMIT_LOCAL_HEADER_BYTES : LIMIT_HEADER_BYTES;
}

static int errno_code(int error) {
    switch (error) {
    case EAGAIN:
        return DRAX_EAGAIN;
    case EADDRINUSE:
        return DRAX_EINUSE;
    case EINVAL:
    case ENODEV:
    case EADDRNOTAVAIL:
    case EPROTONOSUPPORT:
    case ENOCOMPATPROTO:
    case ENAMETOOLONG:
    case ENOENT:
    case ENOTDIR:
        return DRAX_EINVAL;
    default:
        return error_of_errno(error);
    }
}

#include "actors/life/clients.h"

#include <errno.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <zmq.h>

#include "actors/life/port/outgoing.h"
#include "actors/life/transport.h"
#include "broker/address.h"
#include "broker/error.h"
#include "broker/limits.h"

/* Answers that ZeroMQ queues for one client, and no more large ones than outgoing.h says; what it
 * does not take beyond that waits, bounded in bytes, with the gateway. */
#define CLIENTS_SEND_QUEUE 256
/* Requests that ZeroMQ queues for the gateway, a client. */
#define CLIENTS_RECEIVE_QUEUE 1024
/* A connection whose other end has vanished is given up after about this long. */
#define CLIENTS_VANISHED_S 60
#define CLIENTS_KEYED_HANDSHAKE_MS 4000 /* as long as libdrax waits */

/* The routing id and the client's own frames, with two bytes of length each. */
#define ENVELOPE_BYTES (UINT8_MAX + LIMIT_ENVELOPE_BYTES + 2 * (1 + LIMIT_ENVELOPE_FRAMES))

struct clients {
    void *socket;
    zap_t *zap; /* NULL: without keys */
    const keys_t *keys;
    bool looked;         /* for connections that have ended, since the socket was last read */
    uint64_t connection; /* of all its envelopes, if `zap` is NULL */
    outgoing_t *outgoing;
    zmq_msg_t frame; /* the last payload */
    uint8_t envelope[ENVELOPE_BYTES];
};

static int option_set(void *socket, int option, int value) {
    return zmq_setsockopt(socket, option, &value, sizeof value);
}

static int options_set(void *context, void *socket, const char *address) {
    int64_t frame_max = LIMIT_FRAME_BYTES;
    int rc = 0;
    /* Handshakes and large values of TCP clients must not delay the messages between the actors,
     * so these clients get the second I/O thread if there is one. */
    uint64_t io_thread = address && zmq_ctx_get(context, ZMQ_IO_THREADS) > 1 ? 2 : 1;
    rc |= zmq_setsockopt(socket, ZMQ_AFFINITY, &io_thread, sizeof io_thread);
    /* A client's frame beyond the limit ends its connection before the frame is read. */
    rc |= zmq_setsockopt(socket, ZMQ_MAXMSGSIZE, &frame_max, sizeof frame_max);
    /* A send to a client that is gone, or that reads nothing, says so instead of dropping or
     * blocking. */
    rc |= option_set(socket, ZMQ_ROUTER_MANDATORY, 1);
    rc |= option_set(socket, ZMQ_SNDHWM, CLIENTS_SEND_QUEUE);
    rc |= option_set(socket, ZMQ_RCVHWM, CLIENTS_RECEIVE_QUEUE);
    /* Answers that are under way when the gateway stops still go out. */
    rc |= option_set(socket, ZMQ_LINGER, 500);
    /* A connection that never completes its handshake does not stay. */
    rc |= option_set(socket, ZMQ_HANDSHAKE_IVL, 10000);
    /* Of two that live and have the same routing id, the first is not to be cut off by the second:
     * ZeroMQ would leave its connection open, and never read it again. */
    rc |= option_set(socket, ZMQ_ROUTER_HANDOVER, 0);
    /* Hosts that vanished are noticed by TCP; ZMTP heartbeats would burden clients that know none,
     * and cut off those that send a long message. Keepalive asks on a quiet connection alone: where
     * something was sent, its acknowledgement is waited for, and so is room for it. */
    rc |= option_set(socket, ZMQ_TCP_KEEPALIVE, 1);
    rc |= option_set(socket, ZMQ_TCP_KEEPALIVE_IDLE, CLIENTS_VANISHED_S / 2);
    rc |= option_set(socket, ZMQ_TCP_KEEPALIVE_INTVL, CLIENTS_VANISHED_S / 6);
    rc |= option_set(socket, ZMQ_TCP_KEEPALIVE_CNT, 3);
    rc |= option_set(socket, ZMQ_TCP_MAXRT, CLIENTS_VANISHED_S * 1000);
    /* Many clients that come back at once (a gateway's restart) find room to wait. */
    rc |= option_set(socket, ZMQ_BACKLOG, 1024);
    return rc ? DRAX_EIO : 0;
}

static int port_bind(void *socket, const char *address, char *detail, size_t detail_size) {
    char endpoint[ENDPOINT_BYTES];
    transport_bind_endpoint(endpoint, address);
    /* Both families for *. A host name may have resolved to an IPv6 address. */
    const bool ipv6 = address[0] == '*' || strchr(endpoint, '[');
    if (option_set(socket, ZMQ_IPV6, ipv6) == 0 && zmq_bind(socket, endpoint) == 0)
        return 0;
    int error = errno;
    snprintf(detail, detail_size, "cannot listen on %s%s: %s%s", address,
             address_valid(address) ? " (--addr)" : "", zmq_strerror(error),
             address_bind_advice(address, error));
    return error == EADDRINUSE ? DRAX_EINUSE : DRAX_EINVAL;
}

int clients_new(clients_t **out, void *context, const char *address, char *detail,
                size_t detail_size) {
    *out = NULL;
    clients_t *self = calloc(1, sizeof *self);
    if (!self)
        return DRAX_ENOMEM;
    zmq_msg_init(&self->frame);
    if (outgoing_new(&self->outgoing) != 0) {
        clients_destroy(&self);
        return DRAX_ENOMEM;
    }
    self->socket = zmq_socket(context, ZMQ_ROUTER);
    int rc = self->socket ? options_set(context, self->socket, address) : error_of_errno(errno);
    if (rc)
        snprintf(detail, detail_size, "cannot create a socket for clients: %s",
                 zmq_strerror(errno));
    else if (address)
        rc = port_bind(self->socket, address, detail, detail_size);
    if (rc) {
        clients_destroy(&self);
        return rc;
    }
    *out = self;
    return 0;
}

int clients_new_keyed(clients_t **out, void *context, const char *address, zap_t *zap,
                      const keys_t *keys, char *detail, size_t detail_size) {
    int rc = clients_new(out, context, NULL, detail, detail_size);
    if (rc)
        return rc;
    void *socket = (*out)->socket;
    (*out)->zap = zap;
    (*out)->keys = keys;
    bool secured = options_set(context, socket, address) == 0 &&
                   option_set(socket, ZMQ_HANDSHAKE_IVL, CLIENTS_KEYED_HANDSHAKE_MS) == 0 &&
                   zap_clients_secure(zap, socket, &keys->server.items[0]) == 0;
    if (!secured)
        snprintf(detail, detail_size, "cannot enable encryption: %s", zmq_strerror(errno));
    rc = secured ? port_bind(socket, address, detail, detail_size) : DRAX_EIO;
    if (rc)
        clients_destroy(out);
    return rc;
}

int clients_bind_local(clients_t *self, const char *endpoint, uint32_t owner) {
    self->connection = CONNECTION_LOCAL;
    bool bound =
        zap_local_secure(self->socket, owner) == 0 && zmq_bind(self->socket, endpoint) == 0;
    return bound ? 0 : error_of_errno(errno);
}

void clients_polled(clients_t *self) {
    self->looked = false;
}

int clients_bind_inproc(clients_t *self, const char *endpoint) {
    return zmq_bind(self->socket, endpoint) == 0 ? 0 : DRAX_EIO;
}

void clients_destroy(clients_t **self_p) {
    clients_t *self = *self_p;
    if (!self)
        return;
    if (self->zap)
        zap_clients_release(self->zap, self->socket);
    if (self->socket)
        zmq_close(self->socket);
    zmq_msg_close(&self->frame);
    outgoing_destroy(&self->outgoing);
    free(self);
    *self_p = NULL;
}

void clients_bound(clients_t *self, size_t bytes) {
    outgoing_bound(self->outgoing, bytes);
}

void *clients_socket(clients_t *self) {
    return self->socket;
}

/* A REQ socket with ZMQ_PROBE_ROUTER begins with an empty message, and takes no answer to that. */
static bool is_probe(const zmq_msg_t *payload) {
    const char *type = zmq_msg_size(payload) == 0 ? zmq_msg_gets(payload, "Socket-Type") : NULL;
    return type && strcmp(type, "REQ") == 0;
}

static void frame_keep(clients_t *self, uint32_t *size) {
    uint16_t length = (uint16_t) zmq_msg_size(&self->frame);
    memcpy(self->envelope + *size, &length, 2);
    memcpy(self->envelope + *size + 2, zmq_msg_data(&self->frame), length);
    *size += 2u + length;
}

/* Reads to the end of the message; the payload stays in self->frame. DRAX_EPROTO: over the limits,
 * or no request. */
static int frames_read(clients_t *self, uint32_t *size, uint32_t *id_size) {
    size_t room = LIMIT_ENVELOPE_BYTES;
    uint32_t frames = 0;
    /* No client's ZeroMQ takes a longer routing id, but who speaks to the port may claim one. */
    bool over = zmq_msg_size(&self->frame) > UINT8_MAX;
    *size = 0;
    *id_size = (uint32_t) zmq_msg_size(&self->frame);
    if (!over)
        frame_keep(self, size);
    for (;;) {
        /* Frames of one message arrive together: this does not wait. */
        if (!zmq_msg_more(&self->frame) || zmq_msg_recv(&self->frame, self->socket, 0) < 0)
            return DRAX_EPROTO;
        if (!zmq_msg_more(&self->frame))
            return over || (frames == 0 && is_probe(&self->frame)) ? DRAX_EPROTO : 0;
        size_t length = zmq_msg_size(&self->frame);
        over = over || frames == LIMIT_ENVELOPE_FRAMES || length > room;
        if (over)
            continue;
        frame_keep(self, size);
        room -= length;
        frames++;
    }
}

/* Only where the ZAP handler has said who it is: elsewhere a client may claim any User-Id. */
static int sender_read(clients_t *self, sender_t *out, uint64_t *connection) {
    *out = (sender_t){.kind = self->connection == CONNECTION_LOCAL ? SENDER_LOCAL : SENDER_ANYBODY};
    *connection = self->connection;
    if (!self->zap)
        return 0;
    if (!zap_client(&self->frame, &out->key, connection))
        return DRAX_EPROTO;
    out->kind = pairs_contain(&self->keys->node, &out->key) ? SENDER_NODE : SENDER_USER;
    return 0;
}

/* Only the clients of the TCP port have an address. */
static call_info_t caller_read(const clients_t *self) {
    call_info_t caller = {0};
    const char *address = self->connection ? NULL : zmq_msg_gets(&self->frame, "Peer-Address");
    if (address)
        strncpy(caller.address, address, sizeof caller.address - 1);
    return caller;
}

/* The client names its type in the handshake, so a REQ socket behind a proxy goes unnoticed. */
static bool is_from_req(const clients_t *self) {
    const char *type = zmq_msg_gets(&self->frame, "Socket-Type");
    return type && strcmp(type, "REQ") == 0;
}

/* Is it still the connection that asked? A node's pair may have been dropped meanwhile, too. */
static bool asker_there(clients_t *self, const envelope_t *envelope) {
    const sender_t *sender = &envelope->sender;
    if (!self->looked)
        zap_clients_poll(self->zap);
    self->looked = true;
    return zap_client_connected(self->zap, envelope->connection) &&
           (sender->kind == SENDER_USER || pairs_contain(&self->keys->node, &sender->key));
}

int clients_receive(clients_t *self, envelope_t **envelope, slice_t *payload) {
    *envelope = NULL;
    self->looked = false;
    if (zmq_msg_recv(&self->frame, self->socket, ZMQ_DONTWAIT) < 0)
        return DRAX_EAGAIN;
    uint32_t size, id_size;
    sender_t sender;
    uint64_t connection;
    int rc = frames_read(self, &size, &id_size);
    if (rc == 0)
        rc = sender_read(self, &sender, &connection);
    if (rc)
        return rc;
    *envelope = malloc(sizeof **envelope + size);
    if (!*envelope)
        return DRAX_ENOMEM;
    (*envelope)->connection = connection;
    (*envelope)->sender = sender;
    (*envelope)->caller = caller_read(self);
    (*envelope)->lockstep = is_from_req(self);
    (*envelope)->of_line = false;
    (*envelope)->user = 0;
    (*envelope)->size = size;
    (*envelope)->id_size = id_size;
    memcpy((*envelope)->bytes, self->envelope, size);
    *payload = (slice_t){zmq_msg_data(&self->frame), zmq_msg_size(&self->frame)};
    return 0;
}

/* line = u32 descriptor, u32 inode. The descriptor is ZeroMQ's, which may have closed it: 0 then. */
static uint32_t socket_inode(int fd) {
    struct stat status;
    return fstat(fd, &status) == 0 && S_ISSOCK(status.st_mode) ? (uint32_t) status.st_ino : 0;
}

int clients_descriptor(const clients_t *self) {
    return zmq_msg_get(&self->frame, ZMQ_SRCFD);
}

uint64_t clients_line(const clients_t *self) {
    int fd = clients_descriptor(self);
    return fd < 0 ? 0 : (uint64_t) fd << 32 | socket_inode(fd);
}

bool clients_line_stands(uint64_t line) {
    return (uint32_t) line != 0 && socket_inode((int) (line >> 32)) == (uint32_t) line;
}

uint64_t clients_line_silence_ms(uint64_t line) {
    struct tcp_info info = {};
    socklen_t size = sizeof info;
    const bool known = getsockopt((int) (line >> 32), IPPROTO_TCP, TCP_INFO, &info, &size) == 0;
    return known ? info.tcpi_last_data_recv : 0;
}

static int envelope_send(clients_t *self, const envelope_t *envelope) {
    for (uint32_t at = 0; at < envelope->size;) {
        uint16_t length;
        memcpy(&length, envelope->bytes + at, 2);
        int sent =
            zmq_send(self->socket, envelope->bytes + at + 2, length, ZMQ_SNDMORE | ZMQ_DONTWAIT);
        /* Only the first frame, the routing id, can be refused; the rest follows it. */
        if (sent < 0)
            return errno == EAGAIN ? DRAX_EAGAIN : DRAX_ENOTFOUND;
        at += 2u + length;
    }
    return 0;
}

int clients_send(clients_t *self, const envelope_t *envelope, slice_t payload, payload_t *holder) {
    zmq_msg_t message;
    if (self->zap && !asker_there(self, envelope))
        return DRAX_ENOTFOUND;
    int rc = outgoing_message(self->outgoing, envelope, payload, holder, &message);
    if (rc)
        return DRAX_EAGAIN; /* also without memory */
    rc = envelope_send(self, envelope);
    if (rc == 0 && zmq_msg_send(&message, self->socket, ZMQ_DONTWAIT) >= 0)
        return 0;
    if (rc == 0)
        rc = errno == EAGAIN ? DRAX_EAGAIN : DRAX_ENOTFOUND;
    zmq_msg_close(&message);
    return rc;
}

/* connection_table.c: see connection_table.h.
 *
 * The size of an unfinished request in ZeroMQ's buffers is an estimate: the bytes that the kernel
 * has received on the connection since the last scan that followed a complete request.
 */
#include "actors/life/port/connection_table.h"

#include <assert.h>
#include <errno.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "broker/base/minmax.h"
#include "broker/error.h"

/* The kernel always assigns the lowest free descriptor, so a scan stops after this many consecutive
 * unused ones. */
#define UNUSED_RUN 1024
/* A connection that received data within this time is assumed to be sending another request. */
#define SENDING_MS 100U
#define STATE_ESTABLISHED 1

typedef union address {
    struct sockaddr any;
    struct sockaddr_in internet; /* its port is at the same offset as in sockaddr_in6 */
    struct sockaddr_in6 internet6;
} address_t;

/* What is known about the requests on one descriptor. */
typedef struct source {
    sender_t sender;
    uint64_t connection;
    size_t last_bytes;      /* the size of its last request */
    bool heard;             /* a request has arrived since the last scan */
    uint64_t settled_bytes; /* the received bytes that ZeroMQ has already delivered */
} source_t;

/* A connection that the last scan found. */
typedef struct connection {
    int descriptor;
    uint32_t idle_ms;
    uint64_t user;
    bool used; /* a request has arrived on its descriptor */
    size_t unfinished_bytes;
} connection_t;

struct connection_table {
    connection_table_user_fn *user;
    void *hint;
    source_t *sources; /* indexed by descriptor */
    connection_t *connections;
    size_t capacity; /* of both arrays */
    size_t count;
    address_t address; /* of the listener */
};

/* ---- recording senders ---- */

static bool capacity_ensure(connection_table_t *self, size_t descriptor) {
    if (descriptor < self->capacity)
        return true;
    size_t capacity = 2 * (descriptor + 1);
    connection_t *connections = realloc(self->connections, capacity * sizeof *connections);
    if (!connections)
        return false;
    self->connections = connections;
    source_t *sources = realloc(self->sources, capacity * sizeof *sources);
    if (!sources)
        return false;
    memset(sources + self->capacity, 0, (capacity - self->capacity) * sizeof *sources);
    self->sources = sources;
    self->capacity = capacity;
    return true;
}

void connection_table_record(connection_table_t *self, int descriptor, const envelope_t *envelope,
                             size_t size) {
    if (descriptor < 0 || !capacity_ensure(self, (size_t) descriptor))
        return;
    source_t *source = &self->sources[descriptor];
    source->sender = envelope->sender;
    source->connection = envelope->connection;
    source->last_bytes = size;
    source->heard = true;
}

/* ---- scanning the connections ---- */

/* Returns the result of getsockname, with errno set on failure. */
static int address_read(int descriptor, address_t *out) {
    socklen_t size = sizeof *out;
    memset(out, 0, sizeof *out);
    return getsockname(descriptor, &out->any, &size);
}

/* Whether a socket was accepted by the listener. The port alone does not show that, because another
 * node in this process may use the same port on another address. */
static bool accepted_by(const address_t *listener, const address_t *own) {
    if (own->any.sa_family != listener->any.sa_family ||
        own->internet.sin_port != listener->internet.sin_port)
        return false;
    if (own->any.sa_family == AF_INET)
        return listener->internet.sin_addr.s_addr == htonl(INADDR_ANY) ||
               listener->internet.sin_addr.s_addr == own->internet.sin_addr.s_addr;
    return IN6_IS_ADDR_UNSPECIFIED(&listener->internet6.sin6_addr) ||
           IN6_ARE_ADDR_EQUAL(&listener->internet6.sin6_addr, &own->internet6.sin6_addr);
}

static size_t unfinished_bytes(source_t *source, const struct tcp_info *info) {
    uint64_t received = info->tcpi_bytes_received;
    size_t next = info->tcpi_last_data_recv < SENDING_MS ? source->last_bytes : 0;
    if (source->heard)
        source->settled_bytes = received > next ? received - next : 0;
    else if (source->settled_bytes > received) /* the descriptor has been reused */
        source->settled_bytes = 0;
    source->heard = false;
    return received - source->settled_bytes;
}

static void connection_add(connection_table_t *self, int descriptor) {
    struct tcp_info info = {0};
    socklen_t size = sizeof info;
    if (getsockopt(descriptor, IPPROTO_TCP, TCP_INFO, &info, &size) != 0 ||
        info.tcpi_state != STATE_ESTABLISHED || !capacity_ensure(self, (size_t) descriptor))
        return;
    source_t *source = &self->sources[descriptor];
    assert(self->count < self->capacity);
    self->connections[self->count++] =
        (connection_t){.descriptor = descriptor,
                       .idle_ms = info.tcpi_last_data_recv,
                       .user = self->user(self->hint, &source->sender, source->connection),
                       .used = source->last_bytes != 0,
                       .unfinished_bytes = unfinished_bytes(source, &info)};
}

/* Orders by user, then the unused before the used, and then by idle time, longest first. */
static int idle_compare(const void *left, const void *right) {
    const connection_t *one = left, *other = right;
    if (one->user != other->user)
        return one->user < other->user ? -1 : 1;
    if (one->used != other->used)
        return one->used ? 1 : -1;
    return (one->idle_ms < other->idle_ms) - (one->idle_ms > other->idle_ms);
}

/* Returns the first connection of the user who has the most, and stores their number in `*count`.
 * The connections must be sorted by user. */
static const connection_t *largest_find(const connection_table_t *self, size_t *count) {
    const connection_t *largest = self->connections;
    *count = 0;
    for (size_t first = 0, end = 0; first < self->count; first = end) {
        while (end < self->count && self->connections[end].user == self->connections[first].user)
            end++;
        if (end - first > *count) {
            largest = &self->connections[first];
            *count = end - first;
        }
    }
    return largest;
}

connection_counts_t connection_table_scan(connection_table_t *self, int listener) {
    connection_counts_t counts = {0};
    address_t own;
    self->count = 0;
    if (address_read(listener, &self->address) != 0)
        return counts;
    for (int descriptor = 0, unused = 0; unused < UNUSED_RUN; descriptor++) {
        int rc = address_read(descriptor, &own);
        bool open = rc == 0 || errno != EBADF;
        unused = open || (size_t) descriptor < self->capacity / 2 ? 0 : unused + 1;
        counts.descriptors += open;
        if (rc == 0 && accepted_by(&self->address, &own))
            connection_add(self, descriptor);
    }
    if (!self->count)
        return counts;
    qsort(self->connections, self->count, sizeof *self->connections, idle_compare);
    const connection_t *largest = largest_find(self, &counts.held);
    counts.connections = self->count;
    if (largest->user)
        counts.holder = self->sources[largest->descriptor].sender;
    return counts;
}

/* ---- closing connections ---- */

/* Only shuts the socket down, because ZeroMQ owns the descriptor and closes it when it sees the
 * connection end. The descriptor is checked again, because ZeroMQ may have closed it since the
 * scan. */
static bool connection_close(connection_table_t *self, const connection_t *connection) {
    assert((size_t) connection->descriptor < self->capacity);
    address_t own;
    self->sources[connection->descriptor] = (source_t){0};
    return address_read(connection->descriptor, &own) == 0 && accepted_by(&self->address, &own) &&
           shutdown(connection->descriptor, SHUT_RDWR) == 0;
}

size_t connection_table_close_idle(connection_table_t *self, size_t count, uint32_t idle_ms) {
    size_t held = 0, closed = 0;
    const connection_t *connections = largest_find(self, &held);
    for (size_t i = 0; i < held && closed < count; i++)
        if (connections[i].idle_ms >= idle_ms)
            closed += connection_close(self, &connections[i]);
    return closed;
}

/* Orders by user, and then by the size of the unfinished request, largest first. */
static int upload_compare(const void *left, const void *right) {
    const connection_t *one = left, *other = right;
    if (one->user != other->user)
        return one->user < other->user ? -1 : 1;
    return (one->unfinished_bytes < other->unfinished_bytes) -
           (one->unfinished_bytes > other->unfinished_bytes);
}

size_t connection_table_close_uploads(connection_table_t *self, size_t bytes) {
    pool_use_t use = {.size = bytes};
    size_t closed = 0;
    if (self->count)
        qsort(self->connections, self->count, sizeof *self->connections, upload_compare);
    for (size_t i = 0; i < self->count; i++) {
        const connection_t *connection = &self->connections[i];
        if (i > 0 && connection->user != connection[-1].user)
            use.held = 0;
        if (connection->unfinished_bytes < UPLOAD_SMALL_BYTES)
            continue;
        /* The largest legal request must be able to finish. */
        size_t size = MIN_OF(connection->unfinished_bytes, bytes / 2);
        if (share_allows(SENDER_USER, use, size)) {
            use.used += size;
            use.held += size;
        } else {
            closed += connection_close(self, connection);
        }
    }
    return closed;
}

/* ---- creation and destruction ---- */

int connection_table_new(connection_table_t **out, connection_table_user_fn *user, void *hint) {
    connection_table_t *self = calloc(1, sizeof *self);
    *out = self;
    if (!self)
        return DRAX_ENOMEM;
    self->user = user;
    self->hint = hint;
    return 0;
}

void connection_table_destroy(connection_table_t **self_p) {
    connection_table_t *self = *self_p;
    *self_p = NULL;
    if (!self)
        return;
    free(self->sources);
    free(self->connections);
    free(self);
}

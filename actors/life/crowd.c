/* crowd.c: see crowd.h.
 *
 * The size of an unfinished request in ZeroMQ's buffers is an estimate: the bytes that the kernel
 * has received on the connection since the last scan that followed a complete request.
 */
#include "actors/life/crowd.h"

#include <errno.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/socket.h>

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
typedef struct speaker {
    sender_t sender;
    uint64_t connection;
    size_t last_bytes;      /* the size of its last request */
    bool heard;             /* a request has arrived since the last scan */
    uint64_t settled_bytes; /* the received bytes that ZeroMQ has already delivered */
} speaker_t;

/* A connection that the last scan found. */
typedef struct member {
    int descriptor;
    uint32_t idle_ms;
    uint64_t user;
    size_t unfinished_bytes;
} member_t;

struct crowd {
    crowd_user_fn *user;
    void *hint;
    speaker_t *speakers; /* indexed by descriptor */
    member_t *members;
    size_t capacity; /* of both arrays */
    size_t count;
    address_t address; /* of the listener */
};

/* ---- recording senders ---- */

static bool room_make(crowd_t *self, size_t descriptor) {
    if (descriptor < self->capacity)
        return true;
    size_t capacity = 2 * (descriptor + 1);
    member_t *members = realloc(self->members, capacity * sizeof *members);
    if (!members)
        return false;
    self->members = members;
    speaker_t *speakers = realloc(self->speakers, capacity * sizeof *speakers);
    if (!speakers)
        return false;
    memset(speakers + self->capacity, 0, (capacity - self->capacity) * sizeof *speakers);
    self->speakers = speakers;
    self->capacity = capacity;
    return true;
}

void crowd_heard(crowd_t *self, int descriptor, const envelope_t *envelope, size_t size) {
    if (descriptor < 0 || !room_make(self, (size_t) descriptor))
        return;
    speaker_t *speaker = &self->speakers[descriptor];
    speaker->sender = envelope->sender;
    speaker->connection = envelope->connection;
    speaker->last_bytes = size;
    speaker->heard = true;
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
static bool came_in_at(const address_t *listener, const address_t *own) {
    if (own->any.sa_family != listener->any.sa_family ||
        own->internet.sin_port != listener->internet.sin_port)
        return false;
    if (own->any.sa_family == AF_INET)
        return listener->internet.sin_addr.s_addr == htonl(INADDR_ANY) ||
               listener->internet.sin_addr.s_addr == own->internet.sin_addr.s_addr;
    return IN6_IS_ADDR_UNSPECIFIED(&listener->internet6.sin6_addr) ||
           IN6_ARE_ADDR_EQUAL(&listener->internet6.sin6_addr, &own->internet6.sin6_addr);
}

static size_t unfinished_bytes(speaker_t *speaker, const struct tcp_info *info) {
    uint64_t received = info->tcpi_bytes_received;
    size_t next = info->tcpi_last_data_recv < SENDING_MS ? speaker->last_bytes : 0;
    if (speaker->heard)
        speaker->settled_bytes = received > next ? received - next : 0;
    else if (speaker->settled_bytes > received) /* the descriptor has been reused */
        speaker->settled_bytes = 0;
    speaker->heard = false;
    return received - speaker->settled_bytes;
}

static void member_add(crowd_t *self, int descriptor) {
    struct tcp_info info = {0};
    socklen_t size = sizeof info;
    if (getsockopt(descriptor, IPPROTO_TCP, TCP_INFO, &info, &size) != 0 ||
        info.tcpi_state != STATE_ESTABLISHED || !room_make(self, (size_t) descriptor))
        return;
    speaker_t *speaker = &self->speakers[descriptor];
    self->members[self->count++] =
        (member_t){.descriptor = descriptor,
                   .idle_ms = info.tcpi_last_data_recv,
                   .user = self->user(self->hint, &speaker->sender, speaker->connection),
                   .unfinished_bytes = unfinished_bytes(speaker, &info)};
}

/* Orders by user, and then by idle time, longest first. */
static int idle_compare(const void *left, const void *right) {
    const member_t *one = left, *other = right;
    if (one->user != other->user)
        return one->user < other->user ? -1 : 1;
    return (one->idle_ms < other->idle_ms) - (one->idle_ms > other->idle_ms);
}

/* Returns the first connection of the user who has the most, and stores their number in `*count`.
 * The connections must be sorted by user. */
static const member_t *largest_find(const crowd_t *self, size_t *count) {
    const member_t *largest = self->members;
    *count = 0;
    for (size_t first = 0, end = 0; first < self->count; first = end) {
        while (end < self->count && self->members[end].user == self->members[first].user)
            end++;
        if (end - first > *count) {
            largest = &self->members[first];
            *count = end - first;
        }
    }
    return largest;
}

crowd_census_t crowd_count(crowd_t *self, int listener) {
    crowd_census_t census = {0};
    address_t own;
    self->count = 0;
    if (address_read(listener, &self->address) != 0)
        return census;
    for (int descriptor = 0, unused = 0; unused < UNUSED_RUN; descriptor++) {
        int rc = address_read(descriptor, &own);
        bool open = rc == 0 || errno != EBADF;
        unused = open || (size_t) descriptor < self->capacity / 2 ? 0 : unused + 1;
        census.descriptors += open;
        if (rc == 0 && came_in_at(&self->address, &own))
            member_add(self, descriptor);
    }
    if (!self->count)
        return census;
    qsort(self->members, self->count, sizeof *self->members, idle_compare);
    const member_t *largest = largest_find(self, &census.held);
    census.connections = self->count;
    if (largest->user)
        census.holder = self->speakers[largest->descriptor].sender;
    return census;
}

/* ---- closing connections ---- */

/* Only shuts the socket down, because ZeroMQ owns the descriptor and closes it when it sees the
 * connection end. The descriptor is checked again, because ZeroMQ may have closed it since the
 * scan. */
static bool member_close(crowd_t *self, const member_t *member) {
    address_t own;
    self->speakers[member->descriptor] = (speaker_t){0};
    return address_read(member->descriptor, &own) == 0 && came_in_at(&self->address, &own) &&
           shutdown(member->descriptor, SHUT_RDWR) == 0;
}

size_t crowd_close_idle(crowd_t *self, size_t count) {
    size_t held = 0, closed = 0;
    const member_t *members = largest_find(self, &held);
    for (size_t i = 0; i < held && closed < count && members[i].idle_ms >= CROWD_IDLE_MS; i++)
        closed += member_close(self, &members[i]);
    return closed;
}

/* Orders by user, and then by the size of the unfinished request, largest first. */
static int upload_compare(const void *left, const void *right) {
    const member_t *one = left, *other = right;
    if (one->user != other->user)
        return one->user < other->user ? -1 : 1;
    return (one->unfinished_bytes < other->unfinished_bytes) -
           (one->unfinished_bytes > other->unfinished_bytes);
}

size_t crowd_close_uploads(crowd_t *self, size_t bytes) {
    pool_use_t use = {.size = bytes};
    size_t closed = 0;
    if (self->count)
        qsort(self->members, self->count, sizeof *self->members, upload_compare);
    for (size_t i = 0; i < self->count; i++) {
        const member_t *member = &self->members[i];
        if (i > 0 && member->user != member[-1].user)
            use.held = 0;
        if (member->unfinished_bytes < CROWD_SMALL_BYTES)
            continue;
        /* The largest legal request must be able to finish. */
        size_t size = member->unfinished_bytes < bytes / 2 ? member->unfinished_bytes : bytes / 2;
        if (share_allows(SENDER_USER, use, size)) {
            use.used += size;
            use.held += size;
        } else {
            closed += member_close(self, member);
        }
    }
    return closed;
}

/* ---- creation and destruction ---- */

int crowd_new(crowd_t **out, crowd_user_fn *user, void *hint) {
    crowd_t *self = calloc(1, sizeof *self);
    *out = self;
    if (!self)
        return DRAX_ENOMEM;
    self->user = user;
    self->hint = hint;
    return 0;
}

void crowd_destroy(crowd_t **self_p) {
    crowd_t *self = *self_p;
    *self_p = NULL;
    if (!self)
        return;
    free(self->speakers);
    free(self->members);
    free(self);
}

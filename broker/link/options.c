/* options.c: every socket option of a link, set on purpose, with its reason. */
#include "broker/link/options.h"

#include <stdint.h>
#include <string.h>
#include <zmq.h>

#include "broker/limits.h"

typedef struct {
    int name;
    int value;
} option_t;

static int options_set(void *socket, const option_t *options, size_t count);
static int common_options_set(void *socket, const char *endpoint, int64_t frame_bytes_max,
                              uint32_t election_ms);

#define OPTIONS_SET(socket, options)                                                               \
    options_set((socket), (options), sizeof(options) / sizeof((options)[0]))

/* The times below suit the default election timeout, and grow with a longer one. Otherwise slow
 * machines drop their connections, and the new handshakes make them slower still. */
static int stretched(uint32_t ms, uint32_t election_ms) {
    return (int) (election_ms > RAFT_ELECTION_TIMEOUT_MS
                      ? (uint64_t) ms * election_ms / RAFT_ELECTION_TIMEOUT_MS
                      : ms);
}

int link_inbox_options_set(void *socket, link_scope_t scope, const char *endpoint,
                           uint32_t election_ms) {
    const option_t options[] = {
        /* For each connection; when it is full, the sender's queue fills, and then it is told. */
        {ZMQ_RCVHWM, (int) LIMIT_LINK_QUEUE},
        /* At most one identity is sent on each connection. */
        {ZMQ_SNDHWM, 1},
        {ZMQ_LINGER, 0},
        /* Every actor of a cluster may come back at the same moment. */
        {ZMQ_BACKLOG, 128},
        /* A second connection that claims a name in use does not push out the first. Ours claim
         * none and get random names. */
        {ZMQ_ROUTER_HANDOVER, 0},
    };
    /* From another machine nothing is believed, so memory is not given for a frame that cannot be
     * right. Actors of the same node may send whole batches. */
    int64_t frame_bytes_max = scope == LINK_LOCAL ? -1 : (int64_t) LIMIT_PEER_FRAME_BYTES;
    const option_t peer_options[] = {
        /* Who connects asks whether this end lives, and tells how long it may be silent itself.
         * This end does not ask: it cannot know which connections carry frames that take long, and
         * only a whole one is a sign of life. */
        {ZMQ_HEARTBEAT_IVL, 0},
        /* So a connection whose other end vanished goes by TCP's own question. */
        {ZMQ_TCP_KEEPALIVE, 1},
        {ZMQ_TCP_KEEPALIVE_IDLE, 10},
        {ZMQ_TCP_KEEPALIVE_INTVL, 5},
        {ZMQ_TCP_KEEPALIVE_CNT, 3},
    };
    if (OPTIONS_SET(socket, options) ||
        (scope != LINK_LOCAL && OPTIONS_SET(socket, peer_options)))
        return -1;
    return common_options_set(socket, endpoint, frame_bytes_max, election_ms);
}

int link_outlet_options_set(void *socket, link_scope_t scope, const char *endpoint,
                            uint32_t election_ms) {
    const option_t options[] = {
        /* Beyond it, a send is refused: what is queued must not grow with the peer's silence. */
        {ZMQ_SNDHWM, (int) LIMIT_LINK_QUEUE},
        /* At most one identity is received on it (link.c, invariant 4). */
        {ZMQ_RCVHWM, 1},
        /* Only to a connection that stands, and what is queued goes down with it: a peer that comes
         * back must not wade through stale messages. */
        {ZMQ_IMMEDIATE, 1},
    };
    const option_t local_options[] = {
        /* The last words of an actor (results, a hand-over) still reach its neighbours. */
        {ZMQ_LINGER, 200},
        /* A neighbour that was restarted is back within milliseconds. */
        {ZMQ_RECONNECT_IVL, 10},
        {ZMQ_RECONNECT_IVL_MAX, 100},
    };
    const option_t peer_options[] = {
        /* A peer must not hold up the end of this process; Raft repeats what matters. */
        {ZMQ_LINGER, 0},
        /* After a partition heals, or a peer is back, the link is up again within a second. */
        {ZMQ_RECONNECT_IVL, 20},
        {ZMQ_RECONNECT_IVL_MAX, 500},
        /* The kernel repeats a lost first packet after 1, 2, 4 … seconds: start anew instead. */
        {ZMQ_CONNECT_TIMEOUT, stretched(500, election_ms)},
        {ZMQ_TCP_KEEPALIVE, 0}, /* what follows does its work, sooner */
    };
    const option_t small_options[] = {
        /* A peer that vanished without a word (pulled cable, frozen machine) is noticed within 1 s,
         * at both ends; TCP alone would take minutes. */
        {ZMQ_HEARTBEAT_IVL, stretched(250, election_ms)},
        {ZMQ_HEARTBEAT_TIMEOUT, stretched(1000, election_ms)},
        {ZMQ_HEARTBEAT_TTL, stretched(1000, election_ms)},
    };
    const option_t large_options[] = {
        /* A frame may take many seconds here, and until it is over no heartbeat comes through. What
         * counts is that the other end's kernel takes bytes. */
        {ZMQ_TCP_MAXRT, stretched(5000, election_ms)},
    };
    if (OPTIONS_SET(socket, options) || (scope == LINK_LOCAL ? OPTIONS_SET(socket, local_options)
                                                             : OPTIONS_SET(socket, peer_options)))
        return -1;
    if ((scope == LINK_PEER && OPTIONS_SET(socket, small_options)) ||
        (scope == LINK_PEER_LARGE && OPTIONS_SET(socket, large_options)))
        return -1;
    return common_options_set(socket, endpoint, LIMIT_OUTLET_FRAME_BYTES, election_ms);
}

int link_monitor_options_set(void *socket) {
    const option_t options[] = {
        {ZMQ_LINGER, 0},
        /* Without bound: ZeroMQ's I/O thread waits when a monitor is full, and with it all links.
         * It gets no more than two small events for each reconnection. */
        {ZMQ_RCVHWM, 0},
    };
    return OPTIONS_SET(socket, options);
}

static int common_options_set(void *socket, const char *endpoint, int64_t frame_bytes_max,
                              uint32_t election_ms) {
    const option_t options[] = {
        /* A connection that does not get through its handshake is dropped: it holds a descriptor
         * here, or keeps an outlet from trying again. */
        {ZMQ_HANDSHAKE_IVL, stretched(2000, election_ms)},
        /* Addresses in brackets are IPv6, and * is every interface of both. */
        {ZMQ_IPV6, strchr(endpoint, '[') || strstr(endpoint, "//*")},
    };
    const uint64_t first_io_thread = 1; /* a second one is for clients */
    if (OPTIONS_SET(socket, options) ||
        zmq_setsockopt(socket, ZMQ_AFFINITY, &first_io_thread, sizeof first_io_thread))
        return -1;
    return zmq_setsockopt(socket, ZMQ_MAXMSGSIZE, &frame_bytes_max, sizeof frame_bytes_max);
}

static int options_set(void *socket, const option_t *options, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (zmq_setsockopt(socket, options[i].name, &options[i].value, sizeof(int)) != 0)
            return -1;
    return 0;
}

/* connection.h: one endpoint and the connection to it, of which it always knows whether it stands.
 *
 * Owns: a DEALER and its monitor. To an inproc endpoint there is no monitor: it stands at once,
 * until the context is shut down. Must not know: requests, answers, other endpoints. A connection
 * is made once and given up at the first trouble; when to try again, and where, is the router's
 * decision, so ZeroMQ's own reconnection is never reached.
 *
 *   IDLE --open--> OPENING --CONNECTION_UP--> READY
 *     ^---------------+------connection_fail----+
 */
#ifndef DRAX_CLI_CONNECTION_H
#define DRAX_CLI_CONNECTION_H

#include <stdbool.h>
#include <stdint.h>
#include <zmq.h>

#include "broker/direct_hook.h"
#include "broker/keys/handshake.h"
#include "broker/limits.h"
#include "broker/lookup.h"
#include "broker/pack/payload.h"
#include "cli/libdrax/endpoints/liveness.h"
#include "drax.h"

typedef enum { CONNECTION_IDLE, CONNECTION_OPENING, CONNECTION_READY } connection_state_t;

/* Where its address comes from (discovery.h). One of ORIGIN_NONE gets no new calls, and is closed
 * when its last call has ended. */
typedef enum { ORIGIN_NONE, ORIGIN_GIVEN, ORIGIN_LEARNED } origin_t;

/* What the last attempt to connect has found at its address (identity.h). */
typedef enum {
    FOUND_NOTHING,
    FOUND_OWN,           /* a node of the client's cluster */
    FOUND_OTHER_CLUSTER, /* a node of another cluster, or of none */
    FOUND_REFUSAL        /* a node that refused to say */
} finding_t;

/* See drax_route_set. */
typedef struct route {
    drax_route_fn *find; /* NULL: TCP */
    void *hint;
} route_t;

#define CONNECTION_INPROC "inproc://"
#define CONNECTION_IPC "ipc://"

typedef struct connection {
    char address[LIMIT_ADDR_BYTES]; /* HOST:PORT, inproc://NAME or ipc://PATH */
    char endpoint[ENDPOINT_BYTES];  /* that it connected to last */
    const connect_keys_t *ticket;   /* borrowed */
    const route_t *route;           /* borrowed */
    origin_t origin;
    curve_key_t own_key; /* that it had when it was opened */
    handshake_t handshake;
    bool handshake_news; /* as the other news below */
    bool refused;        /* the last attempt ended in its handshake */
    bool promising;      /* and the next one may succeed at once */
    connection_state_t state;
    void *socket, *monitor; /* NULL when IDLE; no monitor for inproc */
    /* To a node in this process, a line carries the messages, and `socket` only tells of that
     * node's end. */
    line_t *line;
    const embedded_hooks_t *hooks;
    bool line_used; /* since it was flushed */
    /* NULL, or what is to tell the number of a host name. One that has not ended when the
     * connection is given up stays for the next attempt. */
    lookup_t *lookup;
    bool nameless;  /* the last attempt ended because no number was found */
    int network_fd; /* epoll: has the descriptors of these while they are open */
    int socket_fd, monitor_fd;
    /* Why the sockets are to be asked at all (connection.c); the first two are set by who waits. */
    bool socket_news, monitor_news, lookup_news, socket_used;
    liveness_t liveness;
    bool ended;         /* the context was shut down */
    uint64_t opened_ms; /* when it left IDLE */
    uint64_t retry_ms;  /* IDLE: not to be opened before this */
    unsigned failures;  /* since it was last READY; of several numbers each has its turn */
    unsigned serial;    /* names the monitor */
    bool heard;         /* this endpoint has answered, at any time */
    bool failed;        /* it was lost or refused a call, and has not served one since */
    unsigned referrals; /* how often it was left because its node was a client instance */
    bool checked;       /* its node must report the cluster id before it becomes READY */
    bool asking;        /* a `status` of the client's own has had no response yet */
    uint64_t cluster;   /* that its node has reported since it was opened, or 0 */
    uint64_t node;      /* of the client's cluster that was last known at this address, or 0 */
    finding_t finding;
    uint64_t found_ms;
    uint64_t other_cluster; /* FOUND_OTHER_CLUSTER: its cluster id */
    size_t streams;         /* watches that it feeds */
    uint64_t served_ms;     /* when it last gave an answer that needs a majority; see failover.h */
    uint64_t probe_ms;      /* not to be probed before this */
} connection_t;

bool connection_is_inproc(const connection_t *self);

/* Is there anything for connection_event or connection_receive? Must be asked before every wait for
 * network_fd, which tells only what is new. */
bool connection_readable(connection_t *self);

/* IDLE to OPENING, or at once to READY for inproc. Its descriptors are added to the epoll
 * `network_fd`; the `data.ptr` of their events is a bool, to be set when they come. DRAX_EIO: no
 * socket to be had, or ZeroMQ refuses the address; DRAX_EAGAIN: the program's route does not reach
 * it; DRAX_ENOTFOUND: the context was shut down; still IDLE. */
int connection_open(connection_t *self, void *context, int network_fd, uint64_t now_ms);

/* For an open connection to a node in this process; see embedded_hooks_t. DRAX_ENOMEM. */
int connection_line_open(connection_t *self, const embedded_hooks_t *hooks, void *node, int wake_fd);
/* Makes that node look at what was sent. It does nothing for other connections. */
void connection_flush(connection_t *self, void *node);

/* To IDLE, not to be opened again before a pause that grows with each failure in a row. */
void connection_fail(connection_t *self, uint64_t now_ms);

/* To IDLE at once; allowed in every state. */
void connection_close(connection_t *self);

/* To IDLE in the child of a fork. The sockets are the parent's: even to close them would disturb
 * its ZeroMQ threads. */
void connection_disown(connection_t *self);

typedef enum { CONNECTION_QUIET, CONNECTION_UP, CONNECTION_DOWN } connection_event_t;

/* Reads what the monitor saw. UP: it is READY now, or if it is `checked`, it can send and
 * stays OPENING until connection_admit. DOWN: call connection_fail. */
connection_event_t connection_event(connection_t *self, uint64_t now_ms);
void connection_admit(connection_t *self);

/* Sends one frame without waiting. DRAX_EAGAIN: not now. 0 does not mean that it arrived. */
int connection_send(connection_t *self, slice_t bytes);

/* Takes the next message; of several frames the last, which is the payload. False: there is none.
 * On true the caller closes `out`. */
bool connection_receive(connection_t *self, zmq_msg_t *out);

#endif

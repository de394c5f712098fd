/* node.h: what the services know of their node, for the headers of responses and for `hasleader`.
 *
 * It is given the gateway's facts in every turn. It also holds back the clients' requests
 * until the store is at revision 1 or later, because an empty etcd is at revision 1 and Kubernetes
 * relies on that. Drax starts at 0, so the first call makes a transaction put and delete
 * NODE_FIRST_KEY. Calls that need no login do not count, and wait only for a cluster.
 */
#ifndef DRAX_ACTORS_ETCD_NODE_H
#define DRAX_ACTORS_ETCD_NODE_H

#include "actors/etcd/services/native.h"
#include "actors/etcd/transport/call.h"
#include "actors/gateway/gateway_actor.h"

#define NODE_FIRST_KEY "drax-etcd-first-revision"

typedef struct node {
    native_t *native;
    timeouts_t *timeouts;

    uint64_t cluster, id, leader;
    uint64_t term, revision; /* the highest that were seen */
    uint64_t updated_ms;
    uint64_t leaderless_ms; /* for how long it has had no leader */
    availability_t availability;
    bool disk_awaited;     /* by storage, now or a moment ago */
    bool called;           /* a client has made a call */
    bool ready;            /* the clients' requests are admitted */
    bool authenticates;    /* logins are known to be on */
    requester_t requester; /* the port itself */
    native_request_t first;
    uint64_t first_ms; /* the earliest time to ask for the first revision again */
} node_t;

/* The first group of fields must be set, and the others zero. */
void node_start(node_t *self);
void node_stop(node_t *self);
/* Takes note that a client has made a call. */
void node_called(node_t *self);
void node_update(node_t *self, const gateway_facts_t *facts);

bool node_has_leader(const node_t *self);
/* Whether the node has had no leader for 3 s, or is stalled. A wait for the disk
 * does not count, as in etcd, because no other node has events that its watches lack. */
bool node_is_cut_off(const node_t *self);
/* A header with a revision that the store has reached. 0 stands for the highest one seen. */
Etcd__ResponseHeader node_header(node_t *self, uint64_t revision);

#endif

/* advertiser.h: publishes the node's etcd URL to its cluster, for etcd's MemberList.
 *
 * It is a client of the gateway inside the gateway's own thread. Once the node is ready, it sends
 * `member_advertise` until that succeeds. A file in the data directory records that a URL may have
 * been published, so that a node that restarts without --etcd withdraws its URL, and all other
 * nodes without --etcd send nothing.
 *
 * Publishing is a write, and a node that bootstrapped alone by mistake can rejoin its cluster only
 * while it has no writes (actors/raft/other_cluster.c). So the URL is held back until the cluster
 * has a write or a second member. Until then only this node's etcd port needs it, and knows it
 * anyway.
 */
#ifndef DRAX_ACTORS_ADVERTISER_H
#define DRAX_ACTORS_ADVERTISER_H

#include "actors/gateway/gateway_actor.h"
#include "actors/life/life.h"

#define ADVERTISER_FILE "run/etcd.advertised"

typedef enum {
    ADVERTISER_DONE,     /* the cluster has the URL of this node's settings */
    ADVERTISER_DUE,      /* it may have another one */
    ADVERTISER_POSTPONED /* likewise, but the cluster is still unused */
} advertiser_state_t;

typedef struct advertiser {
    const life_options_t *options;
    char path[LIMIT_PATH_BYTES + sizeof ADVERTISER_FILE];
    advertiser_state_t state;
    bool failed;                /* a failure has been logged, and readiness no longer waits */
    uint64_t first_ms, last_ms; /* the times of the first and the latest attempt; 0: none yet */
    uint64_t next_ms;           /* the earliest time for the next attempt */
} advertiser_t;

/* `options` is borrowed. */
void advertiser_open(advertiser_t *self, const life_options_t *options);
/* Call this after each turn of the gateway, and at advertiser_deadline. */
void advertiser_turn(advertiser_t *self, gateway_actor_t *gateway, uint64_t now_ms);
uint64_t advertiser_deadline(const advertiser_t *self, uint64_t now_ms);
/* Takes a response of the gateway. Returns false if it is for another client. */
bool advertiser_receive(advertiser_t *self, const envelope_t *envelope, slice_t message);
/* Whether the node may announce that it is ready. It does not wait for success for more than a few
 * seconds, because no attempt can succeed in a full cluster. */
bool advertiser_ready(const advertiser_t *self);

#endif

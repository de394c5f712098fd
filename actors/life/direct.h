/* direct.h: direct gets, which a host program's thread answers from its embedded node's memory.
 *
 * This is the one case in which an actor's state is used outside its turns: while storage waits for
 * its next turn, one caller at a time may use it for a get or `exists`. That saves a turn of the
 * gateway and of storage, and on a node with ports also two thread switches.
 *
 * Invariants
 *  1. The response is one that the gateway could give at that moment. In any doubt there is none,
 *     and the caller sends its request as usual.
 *  2. A caller sends no message, and never waits for an actor or for the disk.
 *  3. Storage waits for at most one get, because it shuts new callers out before it takes the lock.
 */
#ifndef DRAX_ACTORS_LIFE_DIRECT_H
#define DRAX_ACTORS_LIFE_DIRECT_H

#include <pthread.h>
#include <stdatomic.h>
#include <zmq.h>

#include "actors/gateway/gateway_actor.h"
#include "actors/storage/storage_actor.h"

/* It must outlast the node's actors and clients. */
typedef struct direct {
    storage_actor_t *_Atomic storage; /* NULL unless it waits */
    /* The gateway_bypass_t of the gateway's last turn. Each of the two is valid by itself. */
    _Atomic gateway_gets_t gets;
    _Atomic uint64_t revision;
    pthread_mutex_t queue; /* callers wait here, so that only one of them is ahead of storage */
    pthread_mutex_t lock;  /* for the use of `storage`, and for the fields below */
    stats_gateway_t *metrics;
    buffer_t response;
} direct_t;

void direct_open(direct_t *self, stats_t *stats);
void direct_close(direct_t *self);

/* Storage calls the first after each turn, and the second before the next. */
void direct_lend(direct_t *self, storage_actor_t *storage);
void direct_reclaim(direct_t *self);
/* The gateway calls this after each turn. */
void direct_allow(direct_t *self, gateway_bypass_t allowed);

/* For any thread. If it returns true, it has initialized `response`. */
bool direct_get(direct_t *self, slice_t request, zmq_msg_t *response);

/* As direct_answer, for the gateway, which serves the host's other processes with it. It
 * does not wait for another caller. */
slice_t direct_gateway_answer(void *self, gateway_bypass_t allowed, slice_t request, buffer_t *out);

/* A direct get without threads or a clock, for the simulator. It appends the response to `out`, and
 * returns the outcome within that. The outcome is empty if there is no response. */
slice_t direct_answer(storage_actor_t *storage, gateway_bypass_t allowed, slice_t request,
                      uint64_t now_ms, buffer_t *out);

#endif

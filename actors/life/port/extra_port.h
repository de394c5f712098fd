/* extra_port.h: a further port for clients, which the gateway's thread serves. That is the etcd
 * port. It is reached through these pointers, so that only drax-etcd links its libraries.
 *
 * Its requests have the connection CONNECTION_ETCD. It never calls the gateway from `respond`,
 * so neither side has to be reentrant.
 */
#ifndef DRAX_ACTORS_EXTRA_PORT_H
#define DRAX_ACTORS_EXTRA_PORT_H

#include "actors/gateway/gateway_actor.h"
#include "actors/life/loop.h"

typedef struct extra_port {
    void *self;
    /* Borrows its arguments until `close`. `stats` may be NULL. Logs why it fails, and returns the
     * errors of life_new. */
    int (*open)(void *self, loop_t *loop, gateway_actor_t *gateway, stats_t *stats);
    /* Also if `open` has failed or was never called. The loop does not run afterwards. */
    void (*close)(void *self);
    /* Around each turn of the gateway. The first returns 0, an error that ends the gateway, or
     * LOOP_DONE once `stopping` has ended the last connection. */
    int (*before_turn)(void *self, bool stopping, uint64_t now_ms);
    void (*after_turn)(void *self, uint64_t now_ms);
    loop_deadline_fn *deadline;
    int (*respond)(void *self, slice_t response, payload_t *holder); /* as clients_send */
    bool (*ready)(const void *self);         /* the node's readiness need not wait for it */
    size_t (*connections)(const void *self); /* how many are open */
    void (*reload)(void *self);              /* reads its secrets again */
} extra_port_t;

#endif

/* mail.h: an actor's post over real sockets: its inbox, the outlets to its neighbours and to its
 * peers.
 *
 * Owns: the sockets (through link.h and peers.h), the boot ids of the neighbours and the HELLO
 * handshake, and what waits for a slow neighbour. Must not know what messages mean.
 *
 * Invariants
 *  1. A local message reaches the actor only if it was meant for this boot and comes from the boot
 * that the neighbour's last HELLO named.
 *  2. To one boot of a neighbour, messages arrive in the order sent and none is left out. Where one
 *     is, for want of memory or room, both begin again as if the neighbour were new.
 *  3. After a HELLO that replaces a neighbour's boot, the neighbour is asked again, so the last
 *     HELLO is from the process that runs. The inbox reads its connections in turn, and so a dead
 *     process's HELLO can follow its successor's. Boots do not show which of the two is newer,
 *     because the clock can go back.
 *
 * A HELLO without the receiver's boot says that its sender has heard nothing yet; it is repeated
 * until it is answered. So the actor may be told of the same life of a neighbour more than once.
 */
#ifndef DRAX_ACTORS_MAIL_H
#define DRAX_ACTORS_MAIL_H

#include "actors/actor.h"
#include "actors/life/security.h"
#include "actors/life/loop.h"
#include "actors/life/transport.h"
#include "broker/link/queue.h"
#include "broker/log.h"
#include "broker/stats/stats.h"

typedef struct mail mail_t;

typedef struct mail_options {
    void *context; /* ZeroMQ's */
    actor_t actor;
    link_queue_t *const *queues; /* of each actor; NULL: ipc relative to the working directory */
    const char *raft_bind; /* HOST:PORT or ipc://PATH for peers; NULL for all but raft */
    uint64_t boot;         /* not 0 */
    uint32_t election_ms;  /* the election timeout; 0: the default */
    const log_t *log;
    stats_t *stats; /* NULL: nothing is counted */
    const security_t *security; /* NULL: no keys */
    const transport_t *transport; /* NULL: peers are reached over TCP */
    const actor_ops_t *ops;
    void *self; /* the actor; may be set later through mail_attach */
} mail_options_t;

/* Binds and begins to look for the neighbours. `detail` names what failed. DRAX_EINUSE and others.
 */
int mail_new(mail_t **out, const mail_options_t *options, char *detail, size_t detail_size);
void mail_destroy(mail_t **self);

/* The actor that gets what arrives. Must be called before the loop runs. */
void mail_attach(mail_t *self, void *actor);
const post_t *mail_post(mail_t *self);
/* Says that a neighbour runs another release, or is "". The text is valid as long as the mail, and
 * changes when a neighbour restarts. */
const char *mail_mix(const mail_t *self);
/* Where peers connect; NULL without raft_bind. */
void *mail_peers_socket(const mail_t *self);
/* The node key pairs have changed: recreates the port for peers, and the connections to them.
 * DRAX_EINUSE: the old port is not gone yet; others as of mail_new. */
int mail_keys_change(mail_t *self, loop_t *loop, char *detail, size_t detail_size);

/* The actor is another one now: to its neighbours it is a new life, with this boot. */
void mail_begin_again(mail_t *self, void *actor, uint64_t boot);

/* Puts the mail's sockets into a loop: delivery, handshakes and retries then happen by themselves.
 */
int mail_join(mail_t *self, loop_t *loop);

#endif

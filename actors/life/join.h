/* join.h: keeps a node in touch with the nodes named by --peer: until it has a cluster, and when it
 * cannot find it.
 *
 * Owns: a DEALER to the gateway of each, the node itself included when it is in the list. All are
 * asked at once, again and again, so that a dead one holds nobody up. Must not know: what is asked,
 * and what answers mean (newcomer.h, reunion.h).
 *
 * A node whose keys are not on yet asks its members too. One that proves to have the key, and to be
 * of its cluster, shows that they were switched on while this node was away: no leader reaches it
 * now.
 */
#ifndef DRAX_ACTORS_JOIN_H
#define DRAX_ACTORS_JOIN_H

#include "actors/life/loop.h"
#include "actors/life/security.h"
#include "actors/raft/raft_actor.h"

typedef struct join join_t;

/* `guard`, with its settings, and `log` are borrowed. DRAX_ENOMEM. */
int join_new(join_t **out, void *context, loop_t *loop, raft_actor_t *raft, security_t *security,
             const log_t *log);
void join_destroy(join_t **self);

#endif

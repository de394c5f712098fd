/* fleet.h: what a fleet's leader reports about its learners. internal.h has the rest of fleet.c. */
#ifndef DRAX_ACTORS_RAFT_FLEET_H
#define DRAX_ACTORS_RAFT_FLEET_H

#include "actors/raft/raft_actor.h"

/* Returns a bit for each member that is a spare, or 0 unless this node leads a fleet. Completes the
 * core's `waits`, so that exactly the learners that cannot inherit a seat wait for something. */
uint64_t raft_fleet_spares(raft_actor_t *self, learner_wait_t waits[static LIMIT_MEMBERS]);

#endif

/* users.h: the simulated users: what the world asks of them.
 *
 * Owns: their connections, operations and the history of what they were answered. They act through
 * world.h alone: users_new sets their first timers.
 */
#ifndef DRAX_TESTS_SIM_USERS_H
#define DRAX_TESTS_SIM_USERS_H

#include "tests/sim/history/history.h"
#include "tests/sim/world/world.h"

typedef struct users users_t;

typedef struct users_options {
    unsigned slots;      /* gateways may be at slots 0 .. slots - 1 */
    unsigned users;      /* how many at a time */
    uint64_t pause_us;   /* about, between an answer and a user's next operation */
    bool keyed;          /* the last one is an administrator, the others need rights */
    bool extended;       /* they also send the requests that need cluster version 2 or 6 */
    bool roams;          /* users_roam may be called */
    bool broken_on_test; /* a check must fail: the test of replaying and shrinking */
} users_options_t;

users_t *users_new(world_t *world, const users_options_t *options);
void users_destroy(users_t **self);

/* A node has just stopped answering: they send it writes, and the same ones to another. */
void users_ask_twice(users_t *self, unsigned still);
/* Until then the first user also sends a request to a random node, about every `pause_us`. */
void users_roam(users_t *self, uint64_t until_us, uint64_t pause_us);
/* Until then nothing new is begun, and what was is not asked again: hours pass. */
void users_rest(users_t *self, uint64_t until_us);
/* From now on nothing new is begun; what is under way is answered or given up (6 s at the most). */
void users_stop(users_t *self);
/* All close their connections for good, and what they were told is not judged any further. */
void users_leave(users_t *self);
/* After users_stop: nothing is under way any more. */
bool users_idle(const users_t *self);
/* The world is whole and quiet again: judges the history (world_fail). */
void users_finish(users_t *self);
/* What came of locks, and of rights. */
history_locks_t users_locks(const users_t *self);
history_rights_t users_rights(const users_t *self);
/* Operations answered so far. */
uint64_t users_operations(const users_t *self);

#endif

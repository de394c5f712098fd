/* timed.h: a simulated cluster (sim.h) whose disks take time, for cmocka tests of liveness.
 *
 * A disk works as storage does: one sync at a time, which covers the writes that were waiting when
 * it began. Entries are not fetched from a disk while it syncs. Messages take no time.
 */
#ifndef DRAX_TESTS_RAFT_TIMED_H
#define DRAX_TESTS_RAFT_TIMED_H

#include "tests/raft/sim.h"

#define TIMED_STEP_MS 10U

typedef struct timed_disk {
    uint64_t sync_ms;
    uint64_t paused_ms; /* it does nothing until this time */
    uint64_t done_ms;   /* when the current sync ends */
    size_t syncing;     /* the number of writes in the current sync */
} timed_disk_t;

typedef struct timed {
    sim_t sim;
    timed_disk_t disks[SIM_NODES + 1]; /* by node id */
    uint64_t loses_entries;            /* the node whose APPENDs with entries are lost, or 0 */
} timed_t;

/* A cluster of `voters` nodes without a leader. Any violation of safety fails the test. */
timed_t *timed_new(unsigned voters, uint64_t seed, uint64_t sync_ms);
void timed_destroy(timed_t **self);
void timed_run(timed_t *self, uint64_t duration_ms);
/* Runs until a leader has committed its whole log, and fails the test after `limit_ms`. */
sim_node_t *timed_leader_await(timed_t *self, uint64_t limit_ms);

#endif

/* schedule.h: everything that is decided before a run begins: the shape of the cluster and the
 * faults that will strike it, as plain items that can be printed, read back and left out.
 *
 * As text, a line each:
 *
 *   shape   = "seed" N | "nodes" N | "segment_bytes" N | ... (schedule_text.c has the names)
 *   fault   = "fault" MS KIND ["at" TARGET] ["with" OTHER] ["for" MS] ["value" N]
 *
 * TARGET is a slot, `leader` (whoever leads then), 100 + N for the Nth of the nodes that exist
 * then, or for links a set of slots as a bit mask.
 */
#ifndef DRAX_TESTS_SIM_SCHEDULE_H
#define DRAX_TESTS_SIM_SCHEDULE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#define SCHEDULE_FAULTS 80u
#define SCHEDULE_LEADER 255u           /* a target: whoever leads then */
#define SCHEDULE_LEADER_BIT (1u << 16) /* the same in a mask */
#define SCHEDULE_NTH 100u              /* plus N: the Nth node, modulo their number */
/* A stop-wait that leaves the leader its full last call. */
#define SCHEDULE_PATIENT_MS 10000u

typedef enum {
    /* links: from `target` to `other`, both bit masks; `lasts_ms` */
    FAULT_LOSS,      /* value: of 1000 */
    FAULT_DUPLICATE, /* value: of 1000 */
    FAULT_REORDER,   /* value: of 1000 */
    FAULT_DELAY,     /* value: milliseconds at the most */
    FAULT_PARTITION, /* both ways */
    FAULT_ONE_WAY,   /* from target to other alone */
    FAULT_FLAP,      /* both ways, on and off every `value` ms */
    FAULT_RESET,     /* the connections between them break */
    FAULT_CROSSTALK, /* every `value` ms a message that does not belong here */
    /* machines and processes; target: a slot */
    FAULT_CLIENTS,    /* users' connections break */
    FAULT_POWER,      /* power loss within the `value`th disk call (0: now), `other`: what is lost
                       * (0 all, 1 some) of what is not synced; off for `lasts_ms` */
    FAULT_KILL_NODE,  /* all processes die within the `value`th disk call (0: now) */
    FAULT_KILL,       /* actor `other` dies; storage within the `value`th disk call (0: now) */
    FAULT_PAUSE,      /* actor `other` (0: all) gets no time for `lasts_ms` */
    FAULT_STOP,       /* SIGTERM, and started again after `lasts_ms` */
    FAULT_CLOCK,      /* the clock jumps ahead by `value` ms */
    FAULT_WALL_CLOCK, /* the wall clock goes back by `value` ms */
    /* disks; target: a slot */
    FAULT_WRITE_ERROR, /* the `value`th write fails */
    FAULT_SYNC_ERROR,  /* the `value`th sync fails */
    FAULT_STATE_ERROR, /* the `value`th write of the state fails */
    FAULT_FULL,        /* room for `value` bytes, for `lasts_ms`; `other` 1: for one state */
    FAULT_SLOW,        /* a sync takes `value` ms more, for `lasts_ms` */
    FAULT_FLIP,        /* power loss; a bit of the journal has changed when it comes back */
    FAULT_CUT,         /* power loss; a segment is shorter when it comes back */
    FAULT_SPOIL,       /* power loss; the state cannot be read when it comes back */
    FAULT_WIPE,        /* comes back with an empty disk */
    /* membership */
    FAULT_ADD,      /* a node at an unused slot joins, unless `value` (not 0) nodes stay already */
    FAULT_REMOVE,   /* the member at slot `target`; its node runs for `value` ms more, and until the
                     * others can do without it (0: it is taken away at once) */
    FAULT_REPLACE,  /* a node joins, then the member at `target` is removed, likewise */
    FAULT_PROMOTE,  /* asked for by hand, of whatever is at `target` */
    FAULT_TRANSFER, /* leadership, to the member at `target` (WORLD_SLOTS: to any) */

    FAULT_FORGET, /* what the journal synced last is gone: `other` 0: damaged while the node is down,
                   * 1: the disk had lied, and forgets it with a power loss */
    FAULT_DIFFER,    /* its state is no longer what the log makes of it: another digest */
    FAULT_MOVE,      /* all processes die; comes back at other addresses after `lasts_ms` */
    FAULT_SIDE_LINK, /* storage's own connection to actor `other` (0: to the leader) lags by up to
                  * `value` ms for `lasts_ms`; 0: it fails */
    FAULT_COPY,      /* a copy of its home starts at another place after `value` ms, until the end;
                  * `other` 1: it knows that it is a copy */
    FAULT_HOURS,     /* `value` minutes pass in which the node stands still, and `lasts_ms` more */
    FAULT_MOVE_ALL,  /* the same of all nodes at once: nobody is where the log says */
    FAULT_OLD_HOME,  /* its home is put back as it was `value` ms ago; off for `lasts_ms` */
    FAULT_FOREIGN_HOME, /* it runs on a home of another cluster for `lasts_ms` */
    FAULT_NO_HOME,  /* after `lasts_ms` it starts without its home and without --peer; `other` 1:
                    * somebody writes to it `value` ms later; 2: and its operator comes only after
                    * the faults */
    FAULT_STALL,    /* for `lasts_ms`, actor `other` (0: all) stalls before `value` of 1000 sends */
    FAULT_SLOW_LOG, /* likewise, but each of its log lines takes up to `value` ms */
    FAULT_ROAM,     /* for `lasts_ms`, a user sends a request to a random node every `value` ms */
    /* fleets */
    FAULT_STOP_SEVERAL, /* SIGTERM to `value` nodes from `target` on; `other` 0: they start again
                         * after `lasts_ms`, 1: they go for good, as far as the fleet may shrink,
                         * 2: they all go for good, and new ones start after `lasts_ms`,
                         * 3: as 1, but only members go */
    FAULT_VANISH,   /* gone with its disk, `other` 1: silently; a new one comes after `lasts_ms`.
                     * `value` 1: even if the quorum goes with it */
    FAULT_RETURN,   /* away (`other`: away_t) until `value` ms after its removal, and at most for
                     * `lasts_ms` */
    FAULT_DEPLOY,   /* new instances replace all others, with `value` more at a time */
    FAULT_SETTING,  /* restarts after `lasts_ms`; `voters` and `other_voters` change places */
    FAULT_NAME_GAP, /* for `lasts_ms`, the lookups of the slots `target` lack the slots `other` */

    FAULT_ROLLBACK, /* a quorum of the membership of `target` is copied, and put back `value` ms
                     * later (`other`: rollback_kind_t); the others are then down for `lasts_ms` */
    FAULT_TWIN,     /* once a fleet has only one voter, its home is copied, and the copy starts
                     * `value` ms later, until the end; `other` 1: it knows that it is a copy */
    FAULT_ORPHANS,  /* all members vanish, and new instances come after `lasts_ms`. The client
                     * instances are killed, and start again after `value` ms (0: they go on) */
    FAULT_KINDS
} fault_kind_t;

typedef enum { SEVERAL_RESTART, SEVERAL_SCALE_IN, SEVERAL_DELETED, SEVERAL_MEMBERS } several_t;

typedef enum { AWAY_POWER, AWAY_KILL, AWAY_PAUSE } away_t;

typedef enum {
    ROLLBACK_UNSEEN,  /* whole volumes, so no node can tell */
    ROLLBACK_SEEN,    /* data directories, which know that they are copies */
    ROLLBACK_ACCEPTED /* likewise, and the operator runs `accept-loss` when a node suggests it */
} rollback_kind_t;

typedef struct fault {
    uint32_t at_ms;
    fault_kind_t kind;
    uint32_t target, other, lasts_ms, value;
} fault_t;

typedef struct schedule {
    uint64_t seed;
    /* the shape */
    uint32_t nodes;    /* at the beginning */
    uint32_t listed;   /* 1: each is given the list of all, and they found their cluster by it */
    uint32_t keyed;    /* 1: keys are on, and users' rights change all the time */
    uint32_t extended; /* users also send the requests of cluster version 2. 1: all nodes keep
                        * previous pairs; 2: each start of a node's storage decides anew */
    uint32_t group_commit_ms; /* the setting of the nodes that are of this release */
    uint32_t sync_thread;     /* so many of 1000 syncs of the log run on the sync thread */
    uint32_t impatient;  /* 1: the power-loss wait is short although a disk forgets (forks.c) */
    uint32_t clocks_set; /* 1: the wall clocks agree within 0.1 s; 0: they are hours apart */
    uint32_t scrub_rare; /* 1: no node checks its own state during the run */
    uint32_t voters;     /* the setting; 0: the run is not of a fleet */
    uint32_t other_voters, other_slots; /* these slots, as bits, have that value; 0: no setting */
    uint32_t named, name_lag_ms;        /* 1: --peer is one name, whose answers are up to so old */
    uint32_t existing;     /* 1: a node that starts after the first commit has that setting */
    uint32_t stop_wait_ms; /* the setting */
    uint32_t name_drops;   /* 1: the name lacks stopping nodes, and a bootstrap lets it rest */
    uint32_t kernels;      /* the nodes share so many machines; 0: they do not know theirs */
    uint32_t members_max;  /* further nodes are client instances; 0: there are never so many */
    uint32_t reused;       /* so many of 1000 new instances get the address of a former one */
    uint32_t formed;       /* 1: faults begin when the cluster is whole; 0: at their time */
    uint32_t ends_ms;      /* the last fault is over; then the world is healed */
    uint32_t segment_bytes, keep_bytes, keep_revisions, chunk_bytes;
    uint32_t users, pause_us;
    uint32_t latency_us, jitter_us; /* between nodes */
    uint32_t far_slots, far_us;     /* what goes to or from these, as bits, takes so much longer */
    uint32_t sync_us;
    uint32_t drift;  /* clocks run fast or slow by up to this many millionths */
    uint32_t old_ms; /* nodes that start earlier are of an earlier release; 0: none is */
    uint32_t codec;  /* one of this many messages goes through the codec; 0: none */
    fault_t faults[SCHEDULE_FAULTS]; /* by time */
    size_t count;
} schedule_t;

bool schedule_has(const schedule_t *self, fault_kind_t kind);
/* How long a node in doubt waits (RAFT_DOUBT_MS). Where a disk forgets that is longer than anything is
 * away, unless `impatient`: what only those have would be given up. */
uint32_t schedule_doubt_ms(const schedule_t *self);
/* How much longer than between others a message takes. */
uint32_t schedule_far_us(const schedule_t *self, unsigned from, unsigned to);
uint32_t schedule_voters_most(const schedule_t *self);
uint32_t schedule_voters_least(const schedule_t *self);
/* Whether nothing happens to a fleet but orderly stops, which it must survive with their disks
 * deleted. Slow disks and a twin may come with them. */
bool schedule_is_orderly(const schedule_t *self);
/* Whether this seed is normally run as a fleet. */
bool fleet_is_drawn(uint64_t seed);
/* Draws all of it from the seed. `nodes` 0: draws that as well. A `fleet` needs at least three. */
void schedule_draw(schedule_t *self, uint64_t seed, uint32_t nodes, bool fleet);
/* For some seeds, replaces the faults that schedule_draw gave with rollbacks, and returns true. */
bool rollbacks_draw(schedule_t *self);
void schedule_print(const schedule_t *self, FILE *out);
/* Reads what schedule_print wrote; a shape's missing lines are what the seed gives, except that
 * `extended`, `group_commit_ms`, `sync_thread` and those of a fleet are then 0. Returns 0, or -1
 * with the line in `error`. */
int schedule_read(schedule_t *self, FILE *in, char *error, size_t error_size);
const char *fault_name(fault_kind_t kind);
void fault_print(const fault_t *self, char *out, size_t size);

#endif

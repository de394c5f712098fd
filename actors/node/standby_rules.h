/* standby_rules.h: the states of a standby (standby.c), and its decisions. Nothing here has a side
 * effect. docs/internals/start.md has the table of the transitions.
 */
#ifndef DRAX_ACTORS_NODE_STANDBY_RULES_H
#define DRAX_ACTORS_NODE_STANDBY_RULES_H

#include <stdbool.h>
#include <stdint.h>

#define STANDBY_PAUSE_MS 1000U
/* A node that ends frees its ports shortly after its locks. */
#define STANDBY_PORT_WAIT_MS 2000U

typedef enum {
    STANDBY_READY,     /* it takes over as soon as no node runs */
    STANDBY_RUNNING,   /* the node runs in this process */
    STANDBY_PORT_WAIT, /* the same as READY, and a port in use is no error before `until_ms` */
    STANDBY_PAUSED,    /* it reports a failure, and starts no node before `until_ms` */
    STANDBY_BARRED     /* it reports a failed disk, and starts no node */
} standby_state_t;

typedef struct standby_phase {
    standby_state_t state;
    uint64_t until_ms;
} standby_phase_t;

/* What one look at the data directory has found. */
typedef struct standby_facts {
    uint64_t now_ms;
    bool same_place; /* it is the directory that this process has opened, and no copy */
    bool live;       /* the notice shows a running node */
    bool has_room;   /* this process has the file descriptors for a node */
} standby_facts_t;

typedef enum {
    STANDBY_REPORT_GONE,
    STANDBY_REPORT_RUNNING, /* here or elsewhere */
    STANDBY_KEEP_REPORT,    /* nothing new is known */
    STANDBY_TAKE_OVER       /* if the lock is free, and the store is still sound under it */
} standby_action_t;

typedef struct standby_decision {
    standby_action_t action;
    standby_phase_t next;
} standby_decision_t;

standby_decision_t standby_decide(standby_phase_t phase, const standby_facts_t *facts);

/* `error` is the result of node_start. `barred` is as below. */
standby_phase_t standby_after_start(standby_phase_t phase, int error, bool barred, uint64_t now_ms);

/* `barred`: the disk has failed, and no other process can learn that from the notice. */
standby_phase_t standby_after_failure(bool barred, uint64_t now_ms);

#endif

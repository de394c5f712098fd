/* internal.h: the inside of a drax_node_t, shared by node.c (the node) and part.c (one
 * actor of it, in a thread).
 *
 * States of a part
 *   MAKING --made--> MADE --stopped, failed--> ENDED
 * A part that is made waits for the others before it begins, so that a node whose port is in use
 * has not touched its home. The node is over when every part has ENDED.
 */
#ifndef DRAX_ACTORS_NODE_INTERNAL_H
#define DRAX_ACTORS_NODE_INTERNAL_H

#include <pthread.h>

#include "actors/life/direct.h"
#include "actors/life/life.h"
#include "actors/node/options.h"
#include "actors/node/ports.h"
#include "actors/node/sigterm.h"
#include "broker/base/clock.h"

#define NODE_PARTS 3
#define NODE_GATEWAY (NODE_PARTS - 1) /* its index among the parts */
#define NODE_LOCKS (NODE_PARTS + 1)
/* The name of a node among the inproc endpoints of its own context. */
#define NODE_INPROC "node"
/* A stop in good order may take so long; then the actors end where they are. */
#define NODE_STOP_MS 4500u

typedef enum { PART_MAKING, PART_MADE, PART_ENDED } part_state_t;

typedef struct part {
    drax_node_t *node;
    actor_t actor;
    log_t log;
    life_t *life; /* its thread's own */
    bool has_thread;
    pthread_t thread;
    int stop_fd;        /* eventfd */
    part_state_t state; /* under the node's lock, like the next two */
    bool ready;
    bool told; /* to stop */
} part_t;

/* The wait of a fleet's first start. Any number of threads may poll it. */
typedef struct first_start {
    _Atomic bool over, lacked_data;
    uint64_t begun_ms;
    _Atomic uint64_t warning_ms; /* when the next one is due */
    _Atomic uint64_t look_ms;    /* after `begun_ms`, when the status is due again */
} first_start_t;

struct drax_node {
    pid_t process; /* that has the threads: not the child of a fork */
    settings_t settings;
    bool unbound;
    bool shared; /* started by a standby */
    ports_t ports;
    drax_node_log_fn *log; /* NULL: none */
    void *log_hint;
    drax_node_ended_fn *ended; /* NULL: none */
    void *ended_hint;
    void *context;
    zap_t *zap;
    int locks[NODE_LOCKS];
    home_anchor_t anchor;
    int notice; /* notice.h; -1: none */
    stats_t stats;
    direct_t direct;
    pthread_mutex_t secret_lock; /* its clients take it under their own lock */
    connect_keys_t secret; /* with which they call the members, if this is a client instance */
    first_start_t first_start;
    sigterm_entry_t sigterm;
    _Atomic bool hurried;     /* its stop does not wait for a replacement */
    _Atomic uint64_t stop_ms; /* when the parts are forced to end; 0 until the stop begins */
    part_t parts[NODE_PARTS]; /* in the order of their dependence: storage, raft, gateway */

    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t changed;
    size_t references; /* the host's, waits', clients' */
    bool started;
    _Atomic bool disk_failed; /* as the storage actor has found; also read without the lock */
    bool lingers; /* the gateway is stopping, but serves (life_linger); then comes `stopping` */
    bool stopping;
    bool forced; /* to end without good order */
    int error;   /* DRAX_ERR_…, of the first failure */
    char detail[DRAX_NODE_DETAIL_BYTES];
    char obstacle[DRAX_NODE_DETAIL_BYTES]; /* why the node has not joined yet, or "" */
};

/* Whether TTLs run while the store is closed, because no other machine can reach the node. */
static inline bool node_counts_closed_time(const drax_node_t *self) {
    return self->unbound && !self->ports.route;
}

/* With the lock held: whether storage is still removing the keys that have expired meanwhile. */
static inline bool node_starting(const drax_node_t *self) {
    const part_t *storage = &self->parts[0];
    return node_counts_closed_time(self) && !storage->ready && storage->state != PART_ENDED;
}

/* What a standby gives to the node that it starts. */
typedef struct node_shared {
    const settings_t *settings; /* replace those of the options */
    int lock;                   /* the home's "lock", or -1; a node that takes it leaves -1 */
    bool disk_failed;           /* set by a start that fails for that reason */
} node_shared_t;

/* As drax_node_start. `shared` may be NULL. */
int node_start(drax_node_t **out, const drax_node_options_t *options, node_shared_t *shared,
               char *detail, size_t detail_size);

/* As drax_status, with a short timeout that does not depend on that of `store`. */
int node_status_ask(drax_t *store, drax_result_t **out);
/* Asks the node behind `store` once whether it is ready, as in drax_node_voters_wait, and explains
 * its state in `out`. If `voters` is 0, it asks as in drax_node_ready_wait. */
bool node_status_ready(const settings_t *settings, drax_t *store, size_t voters, char *out,
                       size_t size);
/* As node_status_ready, from a result of `status`. */
bool node_status_read(const settings_t *settings, const drax_field_t *status, size_t voters,
                      char *out, size_t size);
/* Returns false if neither a failure nor an attempt to join explains the node's state. */
bool node_obstacle_explain(drax_node_t *self, char *out, size_t size);

static inline first_start_t first_start_begin(const settings_t *settings) {
    constexpr uint64_t FIRST_WARNING_MS = 1000;
    const uint64_t now_ms = clock_now_ms();
    return (first_start_t) {.over = settings->start_wait_ms == 0,
                            .begun_ms = now_ms,
                            .warning_ms = now_ms + FIRST_WARNING_MS};
}

/* Asks the node behind `store` once, and returns as drax_node_start_poll. Unless `obstacle` is
 * NULL, it replaces the status as the reason for the wait. */
int first_start_poll(first_start_t *self, const settings_t *settings, const log_t *log,
                     drax_t *store, const char *obstacle, char *detail, size_t detail_size);
typedef int first_start_poll_fn(void *hint, char *detail, size_t detail_size);
/* Repeats `poll_once` while it returns DRAX_WOULD_WAIT. Returns 0 after SIGINT or SIGTERM, but does
 * not return if sigterm.h has taken the signal. */
int first_start_wait(first_start_poll_fn *poll_once, void *hint, char *detail, size_t detail_size);

/* The code of drax.h for one of broker/error.h. */
int node_error(int rc);

/* Waits until every part has been ready once. Fails like drax_node_ready_wait. */
int node_started_wait(drax_node_t *self, uint64_t timeout_ms);

/* With the lock held: records the first failure and ends all parts. */
void node_fail(drax_node_t *self, int error, const char *detail);
/* With the lock held: while stopping, tells the next part that is to stop; after a failure, all. */
void node_stop_next(drax_node_t *self);
/* With the lock held. */
bool node_over(const drax_node_t *self);
/* When a timeout that the host has given ends. UINT64_MAX does not overflow. */
uint64_t deadline_after(uint64_t timeout_ms);
/* When the last part has ended: gives the home up and ends what clients wait for. */
void node_close(drax_node_t *self);

/* The thread of a part. */
void *part_main(void *part);

#endif

/* internal.h: the inside of a drax_node_t, shared by node.c (the node) and part.c (its actors,
 * which actors/life/host/host.h runs).
 */
#ifndef DRAX_ACTORS_NODE_INTERNAL_H
#define DRAX_ACTORS_NODE_INTERNAL_H

#include <pthread.h>

#include "actors/life/direct.h"
#include "actors/life/host/host.h"
#include "actors/life/host/lines.h"
#include "actors/node/log_relay.h"
#include "actors/node/options.h"
#include "actors/node/ports.h"
#include "actors/node/sigterm.h"
#include "broker/base/clock.h"

#define NODE_LOCKS (HOSTED_COUNT + 1)
/* Where its clients connect, within its own context. Their calls take a line instead (lines.h), so
 * that socket only tells them of the node's end. */
#define NODE_INPROC "inproc://drax-node-clients"
/* A stop in good order may take so long; then the actors end where they are. */
#define NODE_STOP_MS 4500u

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
    log_relay_t relay;
    log_t logs[HOSTED_COUNT];
    drax_node_ended_fn *ended; /* NULL: none */
    void *ended_hint;
    void *context;
    zap_t *zap;
    int locks[NODE_LOCKS];
    home_anchor_t anchor;
    int notice; /* notice.h; -1: none */
    stats_t stats;
    direct_t direct;
    lines_t *lines;
    host_t *host; /* NULL only within a start that fails */
    pthread_mutex_t secret_lock; /* its clients take it under their own lock */
    connect_keys_t secret; /* with which they call the members, if this is a client instance */
    first_start_t first_start;
    sigterm_entry_t sigterm;
    _Atomic bool hurried; /* its stop, which may not have begun, skips the stop-wait */

    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t changed;
    size_t references; /* the host's, waits', clients' */
    bool started;
    _Atomic bool disk_failed; /* as the storage actor has found; also read without the lock */
    int64_t pulse;            /* notice.h */
    uint64_t stop_ms;         /* when the stop is forced; 0 until it begins */
    bool over;                /* all actors have ended, and the home is free */
    int error;                /* DRAX_ERR_…, of the first failure */
    char detail[DRAX_NODE_DETAIL_BYTES];
};

/* Whether TTLs run while the store is closed, because no other machine can reach the node. */
static inline bool node_counts_closed_time(const drax_node_t *self) {
    return self->unbound && !self->ports.route;
}

/* Whether storage is still removing the keys that have expired meanwhile. */
static inline bool node_starting(const drax_node_t *self) {
    return node_counts_closed_time(self) && !host_was_ready(self->host, HOSTED_STORAGE) &&
           host_phase(self->host, HOSTED_STORAGE) != LIFE_ENDED;
}

/* Whether the program has stopped the node. A gateway that lingers still serves. */
static inline bool node_stopping(const drax_node_t *self) {
    const host_stop_t level = host_stop_level(self->host);
    return level > STOP_LINGERING ||
           (level == STOP_LINGERING && host_phase(self->host, HOSTED_GATEWAY) == LIFE_ENDED);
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

/* A client of the standby's store, from drax_new. */
int standby_store(const drax_node_standby_t *self, drax_t **out);

/* Asks the node behind `store` once whether it is ready, as in drax_node_voters_wait, and explains
 * its state in `out`. If `voters` is 0, it asks as in drax_node_ready_wait. */
bool node_status_ready(drax_t *store, size_t voters, char *out, size_t size);
/* As node_status_ready, from a result of `status`. */
bool node_status_read(const drax_field_t *status, size_t voters, char *out, size_t size);

/* The explanation while the gateway has not begun (node_starting). */
#define NODE_STARTING_TEXT                                                                         \
    "the node is starting, and first removes any keys that have expired meanwhile"

static inline first_start_t first_start_begin(const settings_t *settings) {
    constexpr uint64_t FIRST_WARNING_MS = 1000;
    const uint64_t now_ms = clock_now_ms();
    return (first_start_t) {.over = settings->start_wait_ms == 0,
                            .begun_ms = now_ms,
                            .warning_ms = now_ms + FIRST_WARNING_MS};
}

/* Asks the node behind `store` once, and returns as drax_node_start_poll. */
int first_start_poll(first_start_t *self, const settings_t *settings, const log_t *log,
                     drax_t *store, char *detail, size_t detail_size);
typedef int first_start_poll_fn(void *hint, char *detail, size_t detail_size);
/* Repeats `poll_once` while it returns DRAX_WOULD_WAIT. Returns 0 after SIGINT or SIGTERM, but does
 * not return if sigterm.h has taken the signal. */
int first_start_wait(first_start_poll_fn *poll_once, void *hint, char *detail, size_t detail_size);

/* The code of drax.h for one of broker/error.h. */
int node_error(int rc);

/* Waits until every actor has been ready once. Fails like drax_node_ready_wait. */
int node_started_wait(drax_node_t *self, uint64_t timeout_ms);

/* When a timeout that the host has given ends. UINT64_MAX does not overflow. */
uint64_t deadline_after(uint64_t timeout_ms);

/* Creates `host`, and returns as host_new does. */
int parts_new(drax_node_t *self, gateway_operate_fn *operate);

#endif

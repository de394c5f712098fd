/* life.h: one life of one actor: its mail, the actor itself and the loop that gives it turns.
 *
 * Owns: those three. Must not know: whether it lives in a process of its own (run.c) or beside the
 * other actors (host/host.h); who that is adds what ends it to the loop. Everything but life_new's
 * options belongs to one thread at a time.
 */
#ifndef DRAX_ACTORS_LIFE_H
#define DRAX_ACTORS_LIFE_H

#include "actors/gateway/gateway_actor.h"
#include "actors/life/loop.h"
#include "actors/life/port/extra_port.h"
#include "actors/life/transport.h"
#include "broker/config/config.h"
#include "broker/link/queue.h"
#include "broker/link/zap.h"
#include "broker/log.h"
#include "broker/message/message.h"
#include "broker/stats/stats.h"
#include "store/home/anchor.h"

typedef struct life life_t;

/* Everything is borrowed for as long as the life lasts. */
typedef struct life_options {
    actor_t actor;
    const settings_t *settings;
    const log_t *log;
    stats_t *stats;        /* of the node; NULL: nothing is counted */
    void *context;         /* from life_context_new */
    zap_t *zap;            /* of that context; without a key, only the gateway needs it */
    const char *home;      /* "." for a process that made it its working directory, else its path */
    home_anchor_t *anchor; /* of that home; only storage checks it, because a disk can hang */
    const char *inproc;    /* the endpoint of an embedded node for its clients; else NULL */
    bool unbound;          /* no port for clients or peers */
    bool closed_time_runs; /* TTLs run while the node is stopped (actors/storage/closed_time.h) */
    bool local_required;   /* the host calls through the local socket */
    uint64_t memory_bytes; /* as in gateway_options_t */
    bool memory_advisory;  /* as in storage_options_t */
    const extra_port_t *extra_port; /* only for the gateway; may be NULL */
    struct direct *direct;          /* of an embedded node (direct.h); else NULL */
    struct lines *lines;            /* likewise (host/lines.h) */
    gateway_operate_fn *operate;    /* likewise */
    void *operate_hint;
    /* Carries the node's connections instead of TCP; may be NULL. */
    const transport_t *transport;
    /* Of each actor, where all three are in one process; else NULL. */
    link_queue_t *const *queues;
    /* Called once, when the actor can do its part. */
    void (*ready)(void *hint);
    /* Called now and then within a turn that takes long, and before a write; may be NULL. */
    void (*busy)(void *hint);
    void *hint;
} life_options_t;

/* Whether the node listens on TCP ports. */
static inline bool life_binds_tcp(const life_options_t *options) {
    return !options->unbound && !options->transport;
}

/* Opens the disk, binds the ports, and looks for the neighbours. `detail` gets a sentence or "".
 * DRAX_EINUSE and DRAX_EINVAL (a port), DRAX_ECONFIG (keys), DRAX_ECORRUPT, DRAX_EIO,
 * DRAX_EACCES, DRAX_ENOSPC, DRAX_ENOMEM, DRAX_EMFILE. */
int life_new(life_t **out, const life_options_t *options, char *detail, size_t detail_size);
void life_destroy(life_t **self);

/* A ZeroMQ context with room for the sockets of a node's lives; NULL: no descriptor or memory.
 * With a `client_port`, it has a second I/O thread, which serves the clients' TCP connections. */
void *life_context_new(bool client_port);
/* Whether the process can still open `count` descriptors. */
bool life_descriptors_left(unsigned count);

loop_t *life_loop(life_t *self);

/* Gives turns until the actor has stopped (0), cannot go on, or a source of the loop ends it. */
int life_run(life_t *self);
/* Instead of life_run: takes one turn, as loop_step does. */
int life_step(life_t *self, bool looks, uint64_t *due_ms);
/* As storage_actor_is_quick. */
bool life_storage_is_quick(const life_t *self);
/* Why life_run has failed with `rc`. */
const char *life_failure(const life_t *self, int rc);

/* Asks the actor to stop in good order; from a handler of the loop. `hurried`: the node skips
 * its stop-wait, which a repeated call can also cut short. */
void life_stop(life_t *self, bool hurried, uint64_t now_ms);
/* For a gateway, instead of life_stop or before it: see gateway_actor_linger. */
void life_linger(life_t *self, uint64_t now_ms);

/* Reads the key file again; likewise. */
void life_keys_reload(life_t *self);

#endif

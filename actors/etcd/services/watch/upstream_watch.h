/* upstream_watch.h: a native watch at the gateway.
 *
 * An upstream watch delivers each change of a range of keys once and in order, and keeps trying to
 * begin while the node has no quorum. If the gateway withdraws it because rights have changed, it
 * watches again from the first revision that it has not delivered, so every refusal arrives in the
 * same way.
 *
 * It buffers nothing. The gateway sends at most UPSTREAM_WATCH_CREDIT notifications after the last
 * upstream_watch_resume, and serves a watch that has fallen behind from the history.
 */
#ifndef DRAX_ACTORS_ETCD_UPSTREAM_WATCH_H
#define DRAX_ACTORS_ETCD_UPSTREAM_WATCH_H

#include "actors/etcd/services/native.h"

#define UPSTREAM_WATCH_CREDIT 8u

/* A callback may close or free its watch. */
typedef struct upstream_watch_handler {
    /* The watch has begun, or begun again, with the store at `revision`. May be NULL. */
    void (*opened)(void *hint, uint64_t revision);
    /* The new changes, which all come before the watch's `next`. A heartbeat has none. */
    void (*changed)(void *hint, elements_t changes);
    /* The watch is closed. `compacted` is the oldest revision that can be watched, or else it is 0
     * and `refusal` says why the watch is not possible. */
    void (*ended)(void *hint, uint64_t compacted, const native_answer_t *refusal);
} upstream_watch_handler_t;

typedef struct upstream_watches {
    native_t *native;
    RB_HEAD(upstream_watch_tree, upstream_watch) open; /* by id */
    buffer_t message;
} upstream_watches_t;

/* The owner sets the first group of fields while the watch is closed. It may raise `next` at any
 * time, if watch_progress has shown that the watch is further. */
typedef struct upstream_watch {
    upstream_watches_t *watches;
    const requester_t *requester;
    const upstream_watch_handler_t *handler;
    void *hint;
    span_t span;
    bool previous;         /* changes include the previous pair */
    uint32_t heartbeat_ms; /* 0: LIMIT_WATCH_IDLE_MS */
    uint64_t next;         /* the first revision that was not delivered; 0: start now */

    enum { UPSTREAM_WATCH_CLOSED, UPSTREAM_WATCH_OPENING, UPSTREAM_WATCH_OPEN } state;
    uint64_t id;              /* at the gateway, while the watch is open */
    uint64_t compacted_start; /* its first revision if Compact has named that one, otherwise 0 */
    unsigned credit;
    native_request_t request;
    RB_ENTRY(upstream_watch) link;
} upstream_watch_t;

/* Opens a closed watch, or renews the credit of an open one. A watch with a `next` opens with
 * credit for only one notification, because much history may be waiting for it. */
void upstream_watch_resume(upstream_watch_t *self);
/* Keeps `next`, so that the watch can be resumed. Does nothing if the watch is closed. */
void upstream_watch_close(upstream_watch_t *self);
/* Closes the watch, which will deliver its latest `changes`, at least one, again when resumed. */
void upstream_watch_rewind(upstream_watch_t *self, elements_t changes);

/* The callbacks of native_options_t. `hint` is the upstream_watches_t. */
void upstream_watches_notified(void *hint, uint64_t id, const fields_t *fields);
void upstream_watches_orphaned(void *hint, const requester_t *requester, const fields_t *result);
/* All watches must be closed. */
void upstream_watches_free(upstream_watches_t *self);

#endif

/* feed.h: native watches that outlive their connection.
 *
 * A feed delivers each change of a range of keys once and in order. If its connection ends, for
 * example because the gateway restarts, it watches again from the first revision that it has not
 * delivered, and keeps trying while the node has no quorum. It also watches again if the gateway
 * withdraws the watch because rights have changed, so every refusal arrives in the same way.
 *
 * A feed buffers nothing. The gateway sends at most FEED_CREDIT notifications after the last
 * feed_resume, and serves a feed that has fallen behind from the history.
 */
#ifndef DRAX_ACTORS_ETCD_FEED_H
#define DRAX_ACTORS_ETCD_FEED_H

#include "actors/etcd/services/native.h"

#define FEED_CREDIT 8u

/* A callback may close or free its feed. */
typedef struct feed_handler {
    /* The watch has begun, or begun again, with the store at `revision`. May be NULL. */
    void (*opened)(void *hint, uint64_t revision);
    /* The changes from the revision `from` up to the feed's `next`. A heartbeat has none. */
    void (*changed)(void *hint, elements_t changes, uint64_t from);
    /* The feed is closed. `compacted` is the oldest revision that can be watched, or else it is 0
     * and `refusal` says why the watch is not possible. */
    void (*ended)(void *hint, uint64_t compacted, const native_answer_t *refusal);
} feed_handler_t;

typedef struct feeds {
    native_t *native;
    RB_HEAD(feed_tree, feed) open; /* by id */
    buffer_t message;
} feeds_t;

/* The owner sets the first group of fields while the feed is closed. */
typedef struct feed {
    feeds_t *feeds;
    const requester_t *requester;
    const feed_handler_t *handler;
    void *hint;
    span_t span;
    bool previous;         /* changes include the previous pair */
    uint32_t heartbeat_ms; /* 0: LIMIT_WATCH_IDLE_MS */
    uint64_t next;         /* the first revision that was not delivered; 0: start now */

    enum { FEED_CLOSED, FEED_OPENING, FEED_OPEN } state;
    uint64_t id;              /* of the native watch, while the feed is open */
    uint64_t compacted_start; /* its first revision if Compact has named that one, otherwise 0 */
    unsigned credit;
    native_request_t request;
    RB_ENTRY(feed) link;
} feed_t;

/* Opens a closed feed with credit for one notification, or renews the credit of an open one. */
void feed_resume(feed_t *self);
/* Keeps `next`, so that the feed can be resumed. Does nothing if the feed is closed. */
void feed_close(feed_t *self);

/* The callbacks of native_options_t. `hint` is the feeds_t. */
void feeds_notified(void *hint, const fields_t *fields);
void feeds_orphaned(void *hint, const requester_t *requester, const fields_t *result);
void feeds_disconnected(void *hint);
/* All feeds must be closed. */
void feeds_free(feeds_t *self);

#endif

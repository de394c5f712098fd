/* view.h: the initial pairs of watches, and the lists, that need several pages. */
#ifndef DRAX_ACTORS_STORAGE_VIEW_H
#define DRAX_ACTORS_STORAGE_VIEW_H

#include "actors/storage/long_read.h"
#include "actors/storage/scan_queue.h"
#include "actors/storage/storage_actor.h"
#include "broker/message/past.h"
#include "broker/message/share.h"

/* How many watches and lists can read their pairs in pages at the same time. Further ones wait. */
#define STORAGE_VIEWS (PAST_VIEWS + SHARE_RESERVE(PAST_VIEWS))

typedef struct view_slot {
    uint64_t id;        /* 0: free */
    state_view_t *view; /* of a watch, or else NULL */
    state_t *pages;     /* of a list or a range, or else NULL */
    uint64_t time_ms;   /* the cluster time at which `pages` was opened, for its TTLs */
    long_read_t read;
    uint64_t used_ms;
    sender_kind_t kind; /* with `user`: the sender whose share it counts against */
    uint64_t user;
    uint64_t generation; /* of the store's write buffer when the view was opened */
} view_slot_t;

typedef struct storage_views {
    TAILQ_HEAD(, scan) waits; /* for a flush, and then for a free view */
    view_slot_t slots[STORAGE_VIEWS];
    uint64_t last_id;
} storage_views_t;

void storage_views_init(storage_actor_t *self);
/* Makes `query`, a watch, a list or the start of a snapshot, wait for a flush. DRAX_ENOMEM. */
int storage_view_wait(storage_actor_t *self, const scan_t *query);
int storage_view_turn(storage_actor_t *self, uint64_t now_ms);
bool storage_view_is_open(storage_actor_t *self, uint64_t id);
/* Appends the page that a list or a range with the id of a view asks for. DRAX_EAGAIN: `effort` was
 * not enough, and the next call continues the work. */
int storage_view_list(storage_actor_t *self, const request_t *request, uint64_t effort,
                      buffer_t *out);
/* The next page of a watch's view. */
int storage_view_page(storage_actor_t *self, uint64_t id, past_answer_t *out, uint64_t now_ms);
void storage_view_close(storage_actor_t *self, uint64_t id);
/* Closes all views, and also drops the requests that wait for one. */
void storage_views_clear(storage_actor_t *self);

#endif

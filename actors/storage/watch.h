/* watch.h: the part of the storage actor that serves watches (watch.c and view.c). */
#ifndef DRAX_ACTORS_STORAGE_WATCH_H
#define DRAX_ACTORS_STORAGE_WATCH_H

#include "actors/storage/long_read.h"
#include "actors/storage/scan_queue.h"
#include "actors/storage/storage_actor.h"
#include "actors/storage/watched_keys.h"
#include "broker/message/block.h"
#include "broker/message/past.h"
#include "broker/message/share.h"
#include "store/state/state.h"

/* How many watches can read their initial pairs in pages at the same time. Further ones wait. */
#define STORAGE_VIEWS (PAST_VIEWS + SHARE_RESERVE(PAST_VIEWS))

typedef struct question_item {
    payload_t *payload; /* of the HISTORY message */
    batch_t cursor;
    struct question_item *next;
} question_item_t;

typedef struct view_slot {
    uint64_t id; /* 0: free */
    state_view_t *view;
    long_read_t read;
    uint64_t used_ms;
    sender_kind_t kind; /* with `user`: the sender whose share it counts against */
    uint64_t user;
    uint64_t generation; /* of the store's write buffer when the view was opened */
} view_slot_t;

/* The state for serving the gateway's watches. */
typedef struct storage_watch {
    bool subscribed;
    uint64_t sent;    /* CHANGES messages were sent up to this revision */
    buffer_t changes; /* the changes after `sent`, as elements of a batch */
    size_t count;
    size_t unheard_bytes; /* of CHANGES that the gateway has not acknowledged */
    bool skipping;        /* changes were left out, and the gateway was not told of the gap yet */
    uint64_t skip_ms;     /* when the skipping began */
    question_item_t *questions, **questions_last;
    entries_t run;            /* entries that were read ahead from the journal */
    TAILQ_HEAD(, scan) waits; /* for a flush, and then for a free view */
    view_slot_t views[STORAGE_VIEWS];
    uint64_t view_count;
    uint64_t flushed_bytes; /* since the start; it determines the generation of a new view */
    uint64_t users_sent;    /* the digest of the users that the gateway knows */
    watched_keys_t watched;
} storage_watch_t;

/* watch.c */
/* Appends the outcome of the methods history and history_tree. */
int storage_history_answer(storage_actor_t *self, const request_t *request, buffer_t *out);
void storage_subscribe(storage_actor_t *self, bool on);
/* Call this after applying an `entry` that changed keys. */
int storage_changed(storage_actor_t *self, const entry_t *entry);
/* Sends the changes of keys and of users to the gateway. */
int storage_changes_turn(storage_actor_t *self);
/* Implements `entry` of history_source_t, and reads ahead in the journal. */
int storage_entry_find(void *storage, uint64_t index, slice_t *payload);
void storage_history_receive(storage_actor_t *self, message_t *message);
int storage_history_turn(storage_actor_t *self, uint64_t now_ms);
void storage_watch_clear(storage_actor_t *self);

/* view.c */
/* Makes `query`, a watch or the start of a snapshot, wait for a flush. DRAX_ENOMEM. */
int storage_view_wait(storage_actor_t *self, const scan_t *query);
int storage_view_turn(storage_actor_t *self, uint64_t now_ms);
/* The next page of a view. */
int storage_view_page(storage_actor_t *self, uint64_t id, past_answer_t *out, uint64_t now_ms);
void storage_view_close(storage_actor_t *self, uint64_t id);
/* Closes all views, and also drops the requests that wait for one. */
void storage_views_clear(storage_actor_t *self);

#endif

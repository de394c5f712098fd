/* watch.h: the part of the storage actor that serves watches (watch.c and view.c). */
#ifndef DRAX_ACTORS_STORAGE_WATCH_H
#define DRAX_ACTORS_STORAGE_WATCH_H

#include "actors/storage/storage_actor.h"
#include "broker/message/block.h"
#include "broker/message/past.h"
#include "broker/message/share.h"
#include "store/state/state.h"

/* Watches whose first pairs are being read in pages; others wait. */
#define STORAGE_VIEWS (PAST_VIEWS + SHARE_RESERVE(PAST_VIEWS))

typedef struct question_item {
    payload_t *payload; /* of HISTORY */
    batch_t cursor;
    struct question_item *next;
} question_item_t;

/* A watch whose first pairs need a view of what is flushed at `applied` or later, or a client that
 * wants a snapshot of it. */
typedef struct view_wait {
    uint64_t token, applied, since_ms;
    bool backup;
    size_t prefix_size;
    uint8_t prefix[LIMIT_KEY_BYTES + 1];
    struct view_wait *next;
    sender_t sender;
} view_wait_t;

typedef struct view_slot {
    uint64_t id; /* 0: free */
    state_view_t *view;
    uint64_t used_ms;
    sender_kind_t kind; /* of its sender, and its user's id: whose share it counts against */
    uint64_t user;
} view_slot_t;

/* What the gateway's watches want. */
typedef struct storage_watch {
    bool subscribed;
    uint64_t told;    /* the revision up to which CHANGES went out */
    buffer_t changes; /* since then: batch elements */
    size_t count;
    size_t unheard_bytes; /* of CHANGES that the gateway has not acknowledged */
    bool skipping;        /* changes were left out, and the gateway was not told of the gap yet */
    uint64_t skip_ms;     /* since when */
    question_item_t *questions, **questions_last;
    entries_t run;   /* of the journal, read ahead */
    buffer_t events; /* of the answer being made */
    view_wait_t *waits, **waits_last;
    view_slot_t views[STORAGE_VIEWS];
    uint64_t view_count;
    uint64_t users_told; /* the digest of the users that the gateway knows */
} storage_watch_t;

/* watch.c */
/* Appends the outcome of the methods history and history_tree. */
int storage_history_answer(storage_actor_t *self, const request_t *request, buffer_t *out);
void storage_subscribe(storage_actor_t *self, bool on);
/* After `entry` was applied, when it changed keys. */
int storage_changed(storage_actor_t *self, const entry_t *entry);
/* Tells the gateway what has changed, of keys and of users. */
int storage_changes_turn(storage_actor_t *self);
/* A history_source_t's entry: reads ahead in the journal. */
int storage_entry_find(void *storage, uint64_t index, slice_t *payload);
void storage_history_receive(storage_actor_t *self, message_t *message);
int storage_history_turn(storage_actor_t *self, uint64_t now_ms);
void storage_watch_clear(storage_actor_t *self);

/* view.c */
/* The answer to `request`, a watch or a snapshot's begin, waits for a flush. DRAX_ENOMEM. */
int storage_view_wait(storage_actor_t *self, uint64_t token, const request_t *request,
                      uint64_t now_ms);
bool storage_view_wants_flush(const storage_actor_t *self);
int storage_view_turn(storage_actor_t *self, uint64_t now_ms);
/* The next page of a view. */
int storage_view_page(storage_actor_t *self, uint64_t id, past_answer_t *out, uint64_t now_ms);
void storage_view_close(storage_actor_t *self, uint64_t id);
void storage_views_close(storage_actor_t *self);
/* Those that wait too. */
void storage_views_clear(storage_actor_t *self);

#endif

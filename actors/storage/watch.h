/* watch.h: the part of the storage actor that serves watches. */
#ifndef DRAX_ACTORS_STORAGE_WATCH_H
#define DRAX_ACTORS_STORAGE_WATCH_H

#include "actors/storage/storage_actor.h"
#include "actors/storage/watched_keys.h"
#include "broker/message/block.h"
#include "broker/message/past.h"
#include "store/state/state.h"

typedef struct question_item {
    payload_t *payload; /* of the HISTORY message */
    batch_t cursor;
    struct question_item *next;
} question_item_t;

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
    uint64_t users_sent; /* the digest of the users that the gateway knows */
    watched_keys_t watched;
} storage_watch_t;

void storage_watch_init(storage_actor_t *self);
/* Appends the outcome of the methods history and history_tree. */
int storage_history_answer(storage_actor_t *self, const request_t *request, buffer_t *out);
void storage_subscribe(storage_actor_t *self, bool on);
/* Tells a subscribed gateway that it has missed changes. */
void storage_changes_gap(storage_actor_t *self);
/* Call this after applying an `entry` that changed keys. */
int storage_changed(storage_actor_t *self, const entry_t *entry);
/* Sends the changes of keys and of users to the gateway. */
int storage_changes_turn(storage_actor_t *self);
void storage_history_receive(storage_actor_t *self, message_t *message);
int storage_history_turn(storage_actor_t *self, uint64_t now_ms);
void storage_watch_clear(storage_actor_t *self);

#endif

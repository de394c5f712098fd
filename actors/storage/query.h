/* query.h: reads, which wait until it is safe to answer them. */
#ifndef DRAX_ACTORS_STORAGE_QUERY_H
#define DRAX_ACTORS_STORAGE_QUERY_H

#include "actors/storage/scan_queue.h"
#include "actors/storage/storage_actor.h"
#include "broker/message/block.h"

/* A read whose index never came is forgotten; its gateway has given up long before. */
#define STORAGE_QUERY_MS 10000u
/* A larger batch of answers takes its buffer along; a smaller one is copied, and leaves it. */
#define STORAGE_COPY_BYTES (256u << 10)

typedef struct query_item {
    message_t message; /* QUERY */
    batch_t cursor;
    bool begun;
    uint64_t answered_bytes; /* in earlier turns */
    uint64_t received_ms;
    uint64_t index; /* the first read index that was named for it; 0: none yet */
    TAILQ_ENTRY(query_item) link;
} query_item_t;

typedef struct queries {
    TAILQ_HEAD(, query_item) items;
    uint64_t ready_id, ready_index; /* of raft's last READ_READY */
} queries_t;

void storage_queries_init(storage_actor_t *self);
void storage_query_receive(storage_actor_t *self, message_t *message, uint64_t now_ms);
void storage_read_ready(storage_actor_t *self, const message_t *message);
int storage_query_turn(storage_actor_t *self);
/* Drops the queries that have waited for STORAGE_QUERY_MS, and still cannot be answered. */
void storage_queries_expire(storage_actor_t *self, uint64_t now_ms);
void storage_queries_clear(storage_actor_t *self);
/* The batch that batch_count_begin began in self->scratch, as one ANSWER with the `held_id` of its
 * query; nothing when `count` is 0. */
int storage_answer_send(storage_actor_t *self, uint64_t held_id, size_t count);
/* The same for answers from an earlier state, whose index and digest are in `as`. */
int storage_answer_send_as(storage_actor_t *self, uint64_t held_id, message_digest_t as,
                           size_t count);
/* Nothing was added to the batch, because the query is answered later. It differs from
 * STATE_REFUSED, so that neither can be taken for the other. */
#define ANSWER_DEFERRED 2
/* Adds the answer to one query to that batch, unless it takes more than about `effort`: then it
 * returns what state_query_slice did. ANSWER_DEFERRED: it needs a view. */
int storage_query_answer(storage_actor_t *self, const scan_t *query, uint64_t effort);
message_stamp_t storage_stamp(const storage_actor_t *self);
/* Sends the gateway PAST or SETTLED, with a batch of `count` elements. DRAX_ENOMEM. */
int storage_batch_send(storage_actor_t *self, message_kind_t kind, const buffer_t *elements,
                       size_t count);

/* Whether a linearizable read needs no read index now (direct_get.c). There must be a state. */
bool storage_knows_all_writes(const storage_actor_t *self);

#endif

/* reads.h: the part of the gateway that sends queries to storage, for reads and checks of users. */
#ifndef DRAX_ACTORS_GATEWAY_READS_H
#define DRAX_ACTORS_GATEWAY_READS_H

#include "actors/gateway/admission.h"
#include "actors/gateway/answers.h"

/* A request for a read index is repeated after this long. */
#define GATEWAY_READ_REPEAT_MS 250u
/* A request for a read index, or a block, that raft has refused is repeated after this time. */
#define GATEWAY_REFUSED_MS 20u
/* A sole member asks raft for a read index only if storage has not answered within this time. */
#define GATEWAY_ALONE_MS 20u
/* Reads wait this long for more reads; beside writes, for so many times as many as storage has. */
#define GATEWAY_GATHER_READS_MS 2u
#define GATEWAY_MIXED_READS 3u
/* Answers are held for so many reads, and when they are no larger in all. */
#define GATEWAY_HELD_READS 16u
#define GATEWAY_HELD_BYTES (4u << 20)
/* A shorter wait for room does not count. A command then has the deadline of its block. */
#define GATEWAY_LATE_MS 250u
/* How long a Range or Txn repeats a scan that a probe has overtaken: kube-apiserver's timeout. */
#define GATEWAY_SCAN_REPEAT_MS 60000u
/* The token of a probe is this bit and the time when it was sent. */
#define GATEWAY_PROBE_TOKEN (UINT64_C(1) << 62)

/* The reads of one turn, whose answers are held. */
typedef struct held_reads {
    const gateway_node_t *node;

    uint64_t read_id; /* 0: there are none */
    size_t count;
    payload_t *queries; /* as QUERY carries them */
    payload_t *answers; /* as ANSWER did; NULL: not here yet */
    uint64_t applied;   /* where storage was then */
    bool lost;          /* they were not kept */
    bool indexed;       /* raft has named `index` */
    uint64_t index;
} held_reads_t;

typedef struct gateway_reads {
    const gateway_node_t *node;
    pendings_t *pendings;
    gateway_answers_t *answers;
    held_reads_t *held;

    admission_t admission;           /* reads that are not with storage yet */
    uint64_t read_id;                /* of the last linearizable query */
    uint64_t gather_until_ms;        /* reads wait for more; 0: none does */
    uint64_t served_late_ms[2];      /* when a read was last served late; [1]: linearizable */
    uint64_t asked_id, asked_ms;     /* the last read index wanted, and when */
    uint64_t patient_ms;             /* until then, raft is not asked for one; 0: it is */
    buffer_t queries, stale_queries; /* this turn's, as batch elements */
    size_t query_count, stale_count;
    uint64_t expected_bytes; /* of the answers to both */
    bool query_parks;        /* one of them is not for gateway_held_begin */
    buffer_t scratch;
} gateway_reads_t;

/* reads.c */
/* Which reads need no read index, as far as the gateway can tell. */
gateway_gets_t gateway_gets_allowed(const gateway_node_t *node);
/* Queues the request's query. `queued` is STAGE_CHECK_QUEUED or STAGE_READ_QUEUED. */
void gateway_read(gateway_reads_t *self, pending_t *pending, stage_t queued);
/* Storage had no room for the answer, so the query is queued again. `pending` may be NULL. */
void gateway_read_returned(gateway_reads_t *self, pending_t *pending);
/* A request ends while its query is with storage. */
void gateway_read_end(gateway_reads_t *self, const pending_t *pending, size_t outcome_bytes);
/* Notes that storage has answered, for gateway_read_waited. */
void gateway_read_served(gateway_reads_t *self, const pending_t *pending);
/* Whether a query that expires has lost its time to other work. */
bool gateway_read_waited(const gateway_reads_t *self, const pending_t *pending);
/* `writing`: blocks are in flight. `block_left`: one left in this turn, so reads go along. */
void gateway_reads_turn(gateway_reads_t *self, bool writing, bool block_left, uint64_t now_ms);
/* Sends the reads of probe.h. */
void gateway_reads_probe(gateway_reads_t *self);
void gateway_reads_again(gateway_reads_t *self);
/* Asks for the read index again in the next turn, because the leader or raft is new. */
void gateway_reads_index_again(gateway_reads_t *self);
void gateway_reads_refused(gateway_reads_t *self);
uint64_t gateway_reads_deadline(const gateway_reads_t *self);
void gateway_reads_free(gateway_reads_t *self);

/* held.c */
/* Sends `queries` (shared) to storage, and holds their answers. */
void gateway_held_begin(held_reads_t *self, uint64_t read_id, payload_t *queries, size_t count);
/* Takes a read index. Returns the answers that may be given out now (owned), or NULL. */
payload_t *gateway_held_ready(held_reads_t *self, const message_read_t *ready);
/* Takes answers that have a held_id. Returns true if they may be given out now. */
bool gateway_held_answers(held_reads_t *self, const message_answer_t *answers);
uint64_t gateway_held_id(const held_reads_t *self); /* their read_id; 0: none */
/* Raft came anew, and knows of no held reads: their queries wait in storage, as others do. */
void gateway_held_park(held_reads_t *self);
void gateway_held_end(held_reads_t *self);

#endif

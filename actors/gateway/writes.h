/* writes.h: the two parts of the gateway that have the writes. `order` decides when a write may
 * enter a block, and `blocks` has it from then on, in STAGE_PROPOSED. */
#ifndef DRAX_ACTORS_GATEWAY_WRITES_H
#define DRAX_ACTORS_GATEWAY_WRITES_H

#include "actors/gateway/limits/window.h"
#include "actors/gateway/locks.h"
#include "actors/gateway/reads.h"

/* If a later block is skipped, one that has had no result for this long is repeated at once. */
#define GATEWAY_REPEAT_MS 1000u
/* An open block waits for more commands no longer than this. */
#define GATEWAY_GATHER_MS 20u
/* But not where the network alone takes so long: what gathers would travel in bursts, which the
 * kernel spreads out again. Load is no such reason: small blocks would add to it. */
#define GATEWAY_FAR_MS 20u
/* Among reads, a block is to hold one command for so many reads, but waits no longer
 * than this for them. */
#define GATEWAY_MIXED_SHARE 8u
#define GATEWAY_MIXED_MS 3u
/* Boots are microseconds of the clock, or go on from the last in steps of up to this (17 s). */
#define GATEWAY_BOOT_STEP (1u << 24)
/* A large deletion waits so long at most until its keys are counted; so often storage is asked
 * whether they are, and the other nodes are told to count. */
#define GATEWAY_COUNT_AHEAD_MS 3000u
#define GATEWAY_COUNT_AHEAD_AGAIN_MS 10u
#define GATEWAY_ANNOUNCE_MS 1000u
/* Blocks without a result that hold commands whose cost depends on the data (order.c). With fewer,
 * txns could not keep a slow disk or a long link busy. */
#define GATEWAY_PACED_BLOCKS 8u
/* A block with a write that may touch many keys counts as this many, because it can take long to
 * apply. On a long link it counts as one, because most blocks are then still on the network. */
#define GATEWAY_WIDE_BLOCK_WEIGHT 4u
/* A block takes so many of these commands, of so many bytes, or one larger command. Then ordinary
 * ones stay within the budget of their entry. */
#define GATEWAY_PACED_COMMANDS 256u
#define GATEWAY_PACED_BYTES (128u << 10)
/* Of a command of the gateway's own. */
#define GATEWAY_NO_TOKEN UINT64_MAX

/* One turn's writes. */
typedef struct block_item {
    uint64_t seq;       /* 0: never proposed */
    uint64_t prev;      /* as in `payload` */
    payload_t *payload; /* the block, built for its first proposal and whenever `prev` changes */
    buffer_t commands;  /* until there is a payload; then they are its last `bytes` bytes */
    size_t bytes;
    uint64_t number;           /* counts the blocks of this life of the gateway, from 1 */
    size_t paced, paced_bytes; /* commands whose cost depends on the data */
    size_t weight;             /* its part of paced_blocks */
    size_t bulk_bytes;         /* of commands that count against the window */
    uint64_t late_ms; /* the earliest deadline of a command that has its own; UINT64_MAX: none */
    uint64_t *tokens;
    size_t count, capacity;
    uint64_t deadline_ms, proposed_ms;
    uint64_t taken_ms; /* cluster time when it was opened; 0: not known */
    uint64_t wall_s;   /* likewise, by this machine's clock */
    unsigned exposed;  /* proposals that may have reached a log */
    unsigned skipped;  /* of these, that came out of it in vain */
    bool proposed;     /* since the last change of leader */
    struct block_item *next;
} block_item_t;

typedef struct gateway_blocks {
    const gateway_node_t *node;
    pendings_t *pendings;
    gateway_answers_t *answers;
    gateway_locks_t *locks;

    uint64_t block_boot;         /* 0: not chosen yet */
    uint64_t block_node;         /* for which it was chosen */
    uint64_t boot_floor;         /* it must be above this */
    block_item_t *first, **last; /* not confirmed, in order */
    block_item_t *open;          /* the last of them while it takes commands */
    uint64_t seq, confirmed;
    uint64_t confirmed_index; /* the state had applied this much when `confirmed` last rose */
    uint64_t propose_ms;      /* not before, after a refusal */
    uint64_t block_count;
    size_t block_bytes, bulk_bytes, paced_blocks; /* of all blocks */
    window_t window;
    buffer_t scratch;
} gateway_blocks_t;

/* A deletion that waits until its keys are counted. */
typedef struct counting {
    uint64_t token;
    const payload_t *command; /* borrowed */
    uint64_t ask_ms, announce_ms, deadline_ms;
} counting_t;

typedef struct gateway_order {
    const gateway_node_t *node;
    pendings_t *pendings;
    gateway_answers_t *answers;
    gateway_reads_t *reads;
    gateway_blocks_t *blocks;

    TAILQ_HEAD(write_queues, write_queue) write_queues; /* of requests that wait in order.c */
    bool crowded;  /* one of these waited for room in the last turn */
    bool admitted; /* storage has confirmed an account's user since the last turn */
    buffer_t scratch;
} gateway_order_t;

/* blocks.c */
/* Adds a command of the gateway's own to the open block, unless its buffer has failed. */
void gateway_write(gateway_blocks_t *self, const buffer_t *command);
/* The same for a client's request, which may have waited. `paced`: its cost depends on the data.
 * `bulk`: it counts against the window (is_bulk in order.c). */
void gateway_client_write(gateway_blocks_t *self, pending_t *pending, slice_t command, bool paced,
                          bool bulk);
/* May another such command of `size` bytes be written now? */
bool gateway_blocks_take_paced(const gateway_blocks_t *self, size_t size);
/* Must a bulk write wait, because the window or the memory for proposals is used up? */
bool gateway_blocks_full(const gateway_blocks_t *self);
/* Are all blocks up to that `number` answered? */
bool gateway_blocks_done(const gateway_blocks_t *self, uint64_t number);
bool gateway_blocks_in_flight(const gateway_blocks_t *self);
bool gateway_blocks_ever_proposed(const gateway_blocks_t *self);
/* True: a block left. */
bool gateway_blocks_turn(gateway_blocks_t *self, uint64_t now_ms);
void gateway_blocks_again(gateway_blocks_t *self);
/* A new leader may lack what the old one got, so all are proposed again. `time_ms`: its time. */
void gateway_blocks_new_leader(gateway_blocks_t *self, uint64_t time_ms);
void gateway_result(gateway_blocks_t *self, const message_result_t *result, uint64_t now_ms);
void gateway_skipped(gateway_blocks_t *self, const message_skipped_t *skipped, uint64_t now_ms);
void gateway_refused(gateway_blocks_t *self, const message_refused_t *refused, uint64_t now_ms);
uint64_t gateway_blocks_deadline(const gateway_blocks_t *self);
void gateway_blocks_free(gateway_blocks_t *self);

/* order.c */
void gateway_order_init(gateway_order_t *self);
/* A write, or a txn without writes. It goes on now or when it may. */
void gateway_order(gateway_order_t *self, pending_t *pending, slice_t command);
void gateway_order_turn(gateway_order_t *self);
uint64_t gateway_order_deadline(const gateway_order_t *self);
void gateway_order_free(gateway_order_t *self);

/* count_ahead.c */
/* Asks storage whether the deletion is large. `command` is borrowed as long as `counting` is
 * used. */
void gateway_count_ahead_begin(gateway_order_t *self, counting_t *counting, uint64_t token,
                               const payload_t *command, uint64_t received_ms);
void gateway_count_ahead_answer(pending_t *pending, slice_t outcome);
/* Does it still wait for its keys to be counted? Then ask again at gateway_count_ahead_deadline. */
bool gateway_count_ahead_waits(gateway_order_t *self, counting_t *counting, pending_t *pending);
uint64_t gateway_count_ahead_deadline(const counting_t *counting);

/* unknown_users.c */
/* Must this write of a SENDER_USER wait until storage has confirmed that a user has its key? */
bool gateway_write_needs_check(gateway_order_t *self, const envelope_t *envelope);
void gateway_unknown_user_confirmed(gateway_order_t *self, account_t *account);
/* Lets the writes go on whose key storage has confirmed. */
void gateway_unknown_users_turn(gateway_order_t *self);

#endif

/* internal.h: the gateway actor's insides, shared by its files:
 *
 *   gateway_actor.c  life, requests in, messages, turns
 *   requests.c       routes a request through its stages (stage.h)
 *   order.c          when a write may enter a block
 *   count_ahead.c    deletions that may be large
 *   blocks.c         writes: blocks, proposed in order until their results come
 *   reads.c          reads: queries to storage, read indexes from raft
 *   held.c           on a quiet gateway, answers are held until the read index is known
 *   events.c         what watches hear
 *   watch.c          watches and long polls: how they begin, wait and end
 *   locks.c          requests that wait for a lock
 *   senders.c        who asks: told to the state, or asked of it
 *   proxy.c          requests that the etcd port makes on behalf of its clients
 *   local.c          ping, status and the membership methods
 *   readiness.c      when the node is ready, and what it logs until then
 *   unknown_users.c  writes from keys that belong to no known user
 *   pools.c          the sizes of the pools that users share, and their report
 *   answers.c        how a request ends
 *   slow_log.c       the log of slow requests
 *   probe.c          whether the node serves or steps aside
 *   pending.c, admission.c, shares.c, watches.c, intervals.c, waits.c: tables, which
 *   know no actor
 *
 * A file calls those below it, and its own, never one above: tests/circles.py.
 */
#ifndef DRAX_ACTORS_GATEWAY_INTERNAL_H
#define DRAX_ACTORS_GATEWAY_INTERNAL_H

#include "actors/gateway/limits/pools.h"
#include "actors/gateway/limits/window.h"
#include "actors/gateway/locks.h"
#include "actors/gateway/reads.h"
#include "actors/gateway/watches.h"
#include "broker/message/past.h"

/* A block without a result is repeated after this long where a leader of release 0.1.0 does not tell
 * what it has not taken; a read; and what was refused. */
#define GATEWAY_REPEAT_MS 1000u
/* An open block waits for more commands no longer than this; and reads for more reads. */
#define GATEWAY_GATHER_MS 20u
/* But not where the network alone takes so long: what gathers would travel in bursts, which the
 * kernel spreads out again. Load is no such reason: small blocks would add to it. */
#define GATEWAY_FAR_MS 20u
/* Where both are asked for: a block is to hold one command for so many reads, but waits no longer
 * than this for them; and reads are to be so many times as many as storage has. */
#define GATEWAY_MIXED_SHARE 8u
#define GATEWAY_MIXED_MS 3u
#define GATEWAY_UNSENT_RETRY_MS 5u
#define GATEWAY_STOP_MS 2000u
/* A turn comes every second. After a longer silence this process stood still, and for as long again
 * what clients send may be as old as that. */
#define GATEWAY_PAUSE_MS 2000u
/* Boots are microseconds of the clock, or go on from the last in steps of up to this (17 s). */
#define GATEWAY_BOOT_STEP (1u << 24)
/* A user's watches pause so long when there is no room for what they are told. */
#define GATEWAY_NO_ROOM_MS 50u
/* Watches wait so long for history that storage cannot read, and then end as compacted. The time
 * begins anew once there has been no such failure for GATEWAY_READABLE_MS. */
#define GATEWAY_UNREADABLE_MS 30000u
#define GATEWAY_READABLE_MS 5000u
/* Without watches, changes are still wanted for this long: pollers come back. */
#define GATEWAY_LINGER_MS 5000u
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
/* `ping` and `status` wait this long for a node that is just starting. */
#define GATEWAY_LOCAL_MS 3500u

/* One turn's writes. */
typedef struct block_item {
    uint64_t seq;       /* 0: never proposed */
    uint64_t prev;      /* as in `payload` */
    payload_t *payload; /* the block, built for its first proposal and whenever `prev` changes */
    buffer_t commands;  /* until there is a payload; then they are its last `bytes` bytes */
    size_t bytes;
    uint64_t number; /* counts the blocks of this life of the gateway, from 1 */
    size_t paced, paced_bytes; /* commands whose cost depends on the data */
    size_t weight;             /* its part of paced_blocks */
    size_t bulk_bytes;         /* of commands that count against the window */
    uint64_t late_ms; /* the earliest deadline of a command that has its own; UINT64_MAX: none */
    uint64_t *tokens;
    size_t count, capacity;
    uint64_t deadline_ms, proposed_ms;
    uint64_t taken_ms; /* cluster time when it was opened; 0: not known */
    uint64_t wall_s;   /* likewise, by this machine's clock */
    unsigned exposed; /* proposals that may have reached a log */
    unsigned skipped; /* of these, that came out of it in vain */
    bool proposed;    /* since the last change of leader */
    struct block_item *next;
} block_item_t;

typedef struct asked {
    uint64_t watch;
    share_t *share; /* that it counts against, also after the watch has ended */
} asked_t;

/* The list of the watched keys that storage has (watch_list.c). A stale one has too many. */
typedef enum { WATCH_LIST_NONE, WATCH_LIST_EXACT, WATCH_LIST_STALE } watch_list_t;

typedef struct gateway_watches {
    watches_t *table;
    bool subscribed;          /* storage is to tell changes */
    bool live_known;          /* it has told where it is */
    etcd_policy_t policy;     /* the watches that began under another one have been ended */
    uint64_t live;            /* the revision up to which it told all */
    uint64_t history_first;   /* the first revision that it keeps, as last told */
    uint64_t unsubscribe_ms;  /* when there are no watches */
    TAILQ_HEAD(, share) asking; /* shares with watches that want to ask for past changes */
    asked_t asked[GATEWAY_QUESTIONS + SHARE_RESERVE(GATEWAY_QUESTIONS)]; /* with storage */
    size_t asked_count;
    size_t copied_bytes; /* of large events, in this turn */
    size_t heard_bytes;  /* of CHANGES that were not acknowledged yet */
    uint64_t unreadable_first_ms, unreadable_last_ms; /* of failures to read history; 0: none */
    watch_list_t list;
    size_t unwatched; /* changes that no watch wanted, which count towards the next list */
    SLIST_HEAD(, watch_group) touched;
    buffer_t questions; /* for the next HISTORY */
    size_t notices;     /* among them, those that get no answer */
    buffer_t note;      /* the notification being made */
} gateway_watches_t;

/* A deletion that waits until its keys are counted. */
typedef struct counting {
    uint64_t token;
    const payload_t *command; /* borrowed */
    uint64_t ask_ms, announce_ms, deadline_ms;
} counting_t;

struct gateway_actor {
    gateway_node_t node;
    uint64_t paused_ms, pause_over_ms; /* cluster time before a pause, and until when it counts */
    pendings_t *pendings;
    shares_t *shares; /* those of `pendings` */
    pool_use_t connections; /* as last reported, and who had the most */
    sender_t connections_holder;
    bool admitted;                  /* an account has become so since the last turn */
    uint64_t stop_ms;
    bool stop_over;

    uint64_t raft_ms;          /* when node.raft was told */
    bool key_on_done;          /* raft has reported that a key_on is committed */
    bool store_known;
    uint64_t applied, digest; /* as last told by storage */
    bool no_space;
    const char *awaited;   /* what the node's start waits for */
    uint64_t readiness_ms; /* when to log that; 0: no turn yet; UINT64_MAX: the start is over */

    uint64_t block_boot;                 /* 0: not chosen yet */
    uint64_t block_node;                 /* for which it was chosen */
    uint64_t boot_floor;                 /* it must be above this */
    block_item_t *blocks, **blocks_last; /* not confirmed, in order */
    block_item_t *open;                  /* the last of them while it takes commands */
    uint64_t seq, confirmed;
    uint64_t propose_ms; /* not before, after a refusal */
    uint64_t block_count;
    size_t block_bytes, bulk_bytes, paced_blocks; /* of `blocks` */
    window_t window;
    TAILQ_HEAD(write_queues, write_queue) write_queues; /* of requests that wait in order.c */
    bool crowded;                     /* one of these waited for room in the last turn */

    gateway_watches_t watch;

    buffer_t scratch, command;

    /* The parts: */
    gateway_answers_t answers;
    gateway_locks_t locks;
    held_reads_t held;
    gateway_reads_t reads;
};

/* requests.c */
/* Opens a request that cannot be answered at once, and passes it on. Fails as pendings_open. */
int gateway_request_open(gateway_actor_t *self, envelope_t **envelope, const request_t *request,
                         slice_t payload);
/* Storage's answers to queries, and raft's read index for answers that are held. */
void gateway_answers(gateway_actor_t *self, const message_answer_t *answers);
void gateway_read_index(gateway_actor_t *self, const message_read_t *ready);
/* Ends the requests in the list by age whose time is over. */
void gateway_requests_expire(gateway_actor_t *self);
uint64_t gateway_requests_deadline(const gateway_actor_t *self);

/* blocks.c */
void gateway_write(gateway_actor_t *self, uint64_t token, slice_t command, uint64_t now_ms);
/* The same for a client's request, which may have waited. `paced`: its cost depends on the data.
 * `bulk`: its connection sends much, so it counts against the window. */
void gateway_client_write(gateway_actor_t *self, pending_t *pending, slice_t command, bool paced,
                          bool bulk);
/* May another such command of `size` bytes be written now? */
bool gateway_blocks_take_paced(const gateway_actor_t *self, size_t size);
/* Must a bulk write wait, because the window or the memory for proposals is used up? */
bool gateway_blocks_full(const gateway_actor_t *self);
/* Are all blocks up to that `number` answered? */
bool gateway_blocks_done(const gateway_actor_t *self, uint64_t number);
/* True: a block left. */
bool gateway_blocks_turn(gateway_actor_t *self, uint64_t now_ms);
void gateway_blocks_again(gateway_actor_t *self);
/* A leader does not count an outage, so blocks from that period may be dated after its `time_ms`.
 * They would still be applied when the responses to their writes have been forgotten. */
void gateway_blocks_backdate(gateway_actor_t *self, uint64_t time_ms);
void gateway_result(gateway_actor_t *self, const message_result_t *result, uint64_t now_ms);
void gateway_skipped(gateway_actor_t *self, const message_skipped_t *skipped, uint64_t now_ms);
void gateway_refused(gateway_actor_t *self, const message_refused_t *refused, uint64_t now_ms);
uint64_t gateway_blocks_deadline(const gateway_actor_t *self);
void gateway_blocks_free(gateway_actor_t *self);

/* order.c */
/* A write, or a txn without writes. It goes on now or when it may. */
void gateway_order(gateway_actor_t *self, pending_t *pending, slice_t command);
void gateway_order_turn(gateway_actor_t *self);
uint64_t gateway_order_deadline(const gateway_actor_t *self);
void gateway_order_free(gateway_actor_t *self);

/* count_ahead.c */
/* Asks storage whether the deletion is large. `command` is borrowed as long as `counting` is
 * used. */
void gateway_count_ahead_begin(gateway_actor_t *self, counting_t *counting, uint64_t token,
                               const payload_t *command, uint64_t received_ms);
void gateway_count_ahead_answer(pending_t *pending, slice_t outcome);
/* Does it still wait for its keys to be counted? Then ask again at gateway_count_ahead_deadline. */
bool gateway_count_ahead_waits(gateway_actor_t *self, counting_t *counting, pending_t *pending);
uint64_t gateway_count_ahead_deadline(const counting_t *counting);

/* unknown_users.c */
/* Must this write of a SENDER_USER wait until storage has confirmed that a user has its key? */
bool gateway_write_needs_check(gateway_actor_t *self, const envelope_t *envelope);
void gateway_unknown_user_confirmed(gateway_actor_t *self, account_t *account);
/* Lets the writes go on whose key storage has confirmed. */
void gateway_unknown_users_turn(gateway_actor_t *self);

/* readiness.c */
bool gateway_ready(const void *hint); /* as in actor_ops_t */
void gateway_readiness_turn(gateway_actor_t *self, uint64_t now_ms);
uint64_t gateway_readiness_deadline(const gateway_actor_t *self);

/* local.c */
void gateway_local(gateway_actor_t *self, method_t method, const sender_t *asker,
                   buffer_t *outcome);
void gateway_local_answer(gateway_actor_t *self, uint64_t token);
/* Answers those that waited, once raft and storage have told what there is to tell. */
void gateway_local_turn(gateway_actor_t *self);
bool gateway_node_known(const gateway_actor_t *self);
/* Whether the response to ping, status or key_on must wait, because the node is starting or has not
 * yet switched its client port to encryption. */
bool gateway_local_waits(const gateway_actor_t *self, const sender_t *asker);
/* Passes the request to raft. `user`: the name for the log, if a user has sent it. */
void gateway_admin(gateway_actor_t *self, pending_t *pending, const request_t *request,
                   slice_t user);
void gateway_admin_result(gateway_actor_t *self, const message_t *message);

/* watch.c */
/* Before the read that a watch begins with. */
void gateway_watch_begin(gateway_actor_t *self, const request_t *request);
void gateway_watch_answer(gateway_actor_t *self, uint64_t token, slice_t outcome);
/* Storage has answered a request that is gone. If the answer has opened a view, closes it. */
void gateway_watch_orphan(gateway_actor_t *self, slice_t outcome);
/* The question of the watch `id` is not with storage any more. */
void gateway_question_end(gateway_actor_t *self, uint64_t id);
void gateway_credit(gateway_actor_t *self, const envelope_t *envelope, const request_t *request);
void gateway_watch_cancel(gateway_actor_t *self, const envelope_t *envelope,
                          const request_t *request);
/* Appends the outcome of watch_progress. */
void gateway_watch_progress(gateway_actor_t *self, const envelope_t *envelope,
                            const request_t *request, buffer_t *outcome);
/* Lets a watch that is BEHIND ask for past changes, if it may be told of them. */
void gateway_watch_ask(gateway_actor_t *self, watch_t *watch);
/* The first revision that it has not heard of. */
uint64_t gateway_watch_next(const gateway_actor_t *self, const watch_t *watch);
/* Ends it; a poll is answered with `outcome`. */
void gateway_watch_end(gateway_actor_t *self, watch_t *watch, const buffer_t *outcome);
void gateway_watches_resume(gateway_actor_t *self, account_t *account);
void gateway_watches_again(gateway_actor_t *self);
void gateway_watches_tell(gateway_actor_t *self); /* raft, whether there are any */
void gateway_watches_stop(gateway_actor_t *self);
void gateway_watches_turn(gateway_actor_t *self);
uint64_t gateway_watches_deadline(const gateway_actor_t *self);

/* questions.c */
void gateway_question_put(gateway_actor_t *self, uint64_t token, const past_question_t *question,
                          buffer_t *scratch);
/* Tells storage something that needs no answer, with the next questions. */
void gateway_storage_tell(gateway_actor_t *self, const past_question_t *notice);
/* The same for a notice that has only a number, such as PAST_END. */
void gateway_storage_notify(gateway_actor_t *self, past_kind_t kind, uint64_t number);

/* watch_list.c */
void gateway_watch_list_unwatched(gateway_actor_t *self); /* a change matched no watch */
void gateway_watch_list_withdraw(gateway_actor_t *self);  /* storage sends all changes again */
void gateway_watch_list_opened(gateway_actor_t *self, const watch_t *watch);
void gateway_watch_list_closing(gateway_actor_t *self, const watch_t *watch);

/* events.c */
void gateway_changes(gateway_actor_t *self, const message_changes_t *changes);
void gateway_past(gateway_actor_t *self, const message_outcomes_t *answers);
void gateway_history_first(gateway_actor_t *self, uint64_t first);
/* Ends the watches of public keys and names that no user has any more. */
void gateway_events_strangers_end(gateway_actor_t *self);
/* Tells watches for which nothing came about where they are; before gateway_watches_turn. */
void gateway_events_turn(gateway_actor_t *self);
/* Tells all of them where they are, before the node stops: who goes on elsewhere, or later, goes on
 * from there, and not from the last change of its own keys, which history may not reach any more. */
void gateway_events_stop(gateway_actor_t *self);

#endif

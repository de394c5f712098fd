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
#include "actors/gateway/watches.h"
#include "actors/gateway/writes.h"
#include "broker/message/past.h"

#define GATEWAY_UNSENT_RETRY_MS 5u
#define GATEWAY_STOP_MS 2000u
/* A turn comes every second. After a longer silence this process stood still, and for as long again
 * what clients send may be as old as that. */
#define GATEWAY_PAUSE_MS 2000u
/* A user's watches pause so long when there is no room for what they are told. */
#define GATEWAY_NO_ROOM_MS 50u
/* Watches wait so long for history that storage cannot read, and then end as compacted. The time
 * begins anew once there has been no such failure for GATEWAY_READABLE_MS. */
#define GATEWAY_UNREADABLE_MS 30000u
#define GATEWAY_READABLE_MS 5000u
/* Without watches, changes are still wanted for this long: pollers come back. */
#define GATEWAY_LINGER_MS 5000u
/* `ping` and `status` wait this long for a node that is just starting. */
#define GATEWAY_LOCAL_MS 3500u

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

struct gateway_actor {
    gateway_node_t node;
    uint64_t paused_ms, pause_over_ms; /* cluster time before a pause, and until when it counts */
    pendings_t *pendings;
    shares_t *shares; /* those of `pendings` */
    pool_use_t connections; /* as last reported, and who had the most */
    sender_t connections_holder;
    uint64_t stop_ms;
    bool stop_over;

    uint64_t raft_ms;          /* when node.raft was told */
    bool key_on_done;          /* raft has reported that a key_on is committed */
    bool store_known;
    uint64_t applied, digest; /* as last told by storage */
    bool no_space;
    const char *awaited;   /* what the node's start waits for */
    uint64_t readiness_ms; /* when to log that; 0: no turn yet; UINT64_MAX: the start is over */

    gateway_watches_t watch;

    buffer_t scratch, command;

    /* The parts: */
    gateway_answers_t answers;
    gateway_locks_t locks;
    held_reads_t held;
    gateway_reads_t reads;
    gateway_blocks_t blocks;
    gateway_order_t order;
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

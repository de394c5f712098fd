/* watch.h: the part of the gateway that has the watches and long polls. */
#ifndef DRAX_ACTORS_GATEWAY_WATCH_H
#define DRAX_ACTORS_GATEWAY_WATCH_H

#include "actors/gateway/answers.h"
#include "actors/gateway/limits/pools.h"
#include "actors/gateway/watches.h"

/* A user's watches pause so long when there is no room for what they are told. */
#define GATEWAY_NO_ROOM_MS 50u
/* Watches wait so long for history that storage cannot read, and then end as compacted. The time
 * begins anew once there has been no such failure for GATEWAY_READABLE_MS. */
#define GATEWAY_UNREADABLE_MS 30000u
#define GATEWAY_READABLE_MS 5000u
/* Without watches, changes are still wanted for this long: pollers come back. */
#define GATEWAY_LINGER_MS 5000u

typedef struct asked {
    uint64_t watch;
    share_t *share; /* that it counts against, also after the watch has ended */
} asked_t;

/* The list of the watched keys that storage has (watch_list.c). A stale one has too many. */
typedef enum { WATCH_LIST_NONE, WATCH_LIST_EXACT, WATCH_LIST_STALE } watch_list_t;

typedef struct gateway_watches {
    const gateway_node_t *node;
    pendings_t *pendings;
    gateway_answers_t *answers;
    shares_t *shares;

    watches_t *table;
    bool subscribed;            /* storage is to tell changes */
    bool live_known;            /* it has told where it is */
    etcd_policy_t policy;       /* the watches that began under another one have been ended */
    uint64_t live;              /* the revision up to which it told all */
    uint64_t history_first;     /* the first revision that it keeps, as last told */
    uint64_t unsubscribe_ms;    /* when there are no watches */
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
    buffer_t scratch;
} gateway_watches_t;

/* watch.c */
int gateway_watches_init(gateway_watches_t *self); /* DRAX_ENOMEM */
void gateway_watches_free(gateway_watches_t *self);
size_t gateway_watches_count(const gateway_watches_t *self);
/* Before the read that a watch begins with. */
void gateway_watch_begin(gateway_watches_t *self, const request_t *request);
void gateway_watch_answer(gateway_watches_t *self, uint64_t token, slice_t outcome);
/* Storage has answered a request that is gone. If the answer has opened a view, closes it. */
void gateway_watch_orphan(gateway_watches_t *self, slice_t outcome);
/* The question of the watch `id` is not with storage any more. */
void gateway_question_end(gateway_watches_t *self, uint64_t id);
void gateway_credit(gateway_watches_t *self, const envelope_t *envelope, const request_t *request);
void gateway_watch_cancel(gateway_watches_t *self, const envelope_t *envelope,
                          const request_t *request);
/* Appends the outcome of watch_progress. */
void gateway_watch_progress(gateway_watches_t *self, const envelope_t *envelope,
                            const request_t *request, buffer_t *outcome);
/* Lets a watch that is BEHIND ask for past changes, if it may be told of them. */
void gateway_watch_ask(gateway_watches_t *self, watch_t *watch);
/* The first revision that it has not heard of. */
uint64_t gateway_watch_next(const gateway_watches_t *self, const watch_t *watch);
/* Ends it; a poll is answered with `outcome`. */
void gateway_watch_end(gateway_watches_t *self, watch_t *watch, const buffer_t *outcome);
void gateway_watches_resume(gateway_watches_t *self, account_t *account);
void gateway_watches_again(gateway_watches_t *self);
/* Whether it has watches, or had one within GATEWAY_LINGER_MS. */
bool gateway_watches_active(const gateway_watches_t *self);
void gateway_watches_stop(gateway_watches_t *self);
void gateway_watches_turn(gateway_watches_t *self);
uint64_t gateway_watches_deadline(const gateway_watches_t *self);

/* questions.c */
void gateway_question_put(gateway_watches_t *self, uint64_t token, const past_question_t *question,
                          buffer_t *scratch);
/* Tells storage something that needs no answer, with the next questions. */
void gateway_storage_tell(gateway_watches_t *self, const past_question_t *notice);
/* The same for a notice that has only a number, such as PAST_END. */
void gateway_storage_notify(gateway_watches_t *self, past_kind_t kind, uint64_t number);

/* watch_list.c */
void gateway_watch_list_unwatched(gateway_watches_t *self); /* a change matched no watch */
void gateway_watch_list_withdraw(gateway_watches_t *self);  /* storage sends all changes again */
void gateway_watch_list_opened(gateway_watches_t *self, const watch_t *watch);
void gateway_watch_list_closing(gateway_watches_t *self, const watch_t *watch);

/* events.c */
void gateway_changes(gateway_watches_t *self, const message_changes_t *changes);
void gateway_past(gateway_watches_t *self, const message_outcomes_t *answers);
void gateway_history_first(gateway_watches_t *self, uint64_t first);
/* Ends the watches of public keys and names that no user has any more. */
void gateway_events_strangers_end(gateway_watches_t *self);
/* Tells watches for which nothing came about where they are; before gateway_watches_turn. */
void gateway_events_turn(gateway_watches_t *self);
/* Tells each stream its position before the node stops. Otherwise its client would resume from the
 * last change of its own keys, which the history may no longer reach. */
void gateway_events_stop(gateway_watches_t *self);
/* Ends every stream, and tells its client, because the node has become a client instance. */
void gateway_events_leave(gateway_watches_t *self);

#endif

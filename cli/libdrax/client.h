/* client.h: the inside of a drax_t, shared by its parts:
 *
 *   client.c    life, endpoints, what is set for all calls
 *   drive.c     calls and their callers: who drives the network, who waits, who is called back
 *   router.c    connections, sending, and what comes back
 *   selection.c, schedule.c, trouble.c   its choice of endpoints, of times and of error texts
 *   watch*.c    streams of changes
 *   lock.c      locks;  keeper.c   leases, kept alive;  holder.c   who holds a lock
 *   listing.c   reads all pages of a list
 *   target.c    what `endpoints` stand for;  keys.c   files of keys
 *   wakeup.c    the descriptors: what the driver waits for, and what a host's event loop does
 *   fallback/   requests that an older cluster refuses
 *   failover.c  whether another endpoint serves better
 *   discovery.c which endpoints there are;  context.c   starting ZeroMQ safely
 *   identity.c  which cluster the client belongs to
 *   timers.c    what is due next, so that no turn has to visit every call or keeper
 *   future.c    outcomes kept for the program;  notifier.c   wakes it through descriptors
 *   subscription.c  tells notifiers of a change
 *   fork.c      what fork() does;  callbacks.c   which are running;  detail.c   why a call failed
 *
 * Everything below is under the client's lock, which is held for moments only. One thread at a time
 * is the driver: it alone touches connections, and it alone waits for the network, with the lock
 * free. A call is in exactly one list: `pending` until it has an outcome, then `completed` until
 * drax_poll or drax_process calls back; a blocking call leaves when its caller takes the outcome.
 */
#ifndef DRAX_CLI_CLIENT_H
#define DRAX_CLI_CLIENT_H

#include <pthread.h>
#include <stdatomic.h>
#include <sys/queue.h>

#include "broker/base/clock.h"
#include "broker/direct_hook.h"
#include "cli/libdrax/async/callbacks.h"
#include "cli/libdrax/async/future.h"
#include "cli/libdrax/async/notifier.h"
#include "cli/libdrax/call.h"
#include "cli/libdrax/connection.h"
#include "cli/libdrax/endpoints/target.h"
#include "cli/libdrax/limits.h"
#include "drax.h"

typedef struct call_list {
    call_t *first, *last;
} call_list_t;

/* A thread that waits for what the driver does; on its own stack. */
typedef struct waiter {
    drax_t *client;
    pthread_cond_t changed;
    const void *what; /* a call, a watch; NULL: whatever has a callback */
    struct waiter *previous, *next;
} waiter_t;

/* What wakes a thread that drives only when nobody else does: a host's event loop, or the client's
 * own thread. -1: not there. */
typedef struct standby {
    int fd;     /* epoll: network_fd and timer_fd */
    bool rests; /* it does not tell of network_fd */
    int timer_fd;
    uint64_t timer_ms; /* what it is set to; UINT64_MAX: nothing */
} standby_t;

/* See wakeup.c. -1: not there. */
typedef struct wakeup {
    int network_fd;     /* epoll: the connections and wake_fd; the driver waits for it */
    atomic_int wake_fd; /* eventfd: ends the driver's wait */
    bool woken;         /* wake_fd has been written to and not read since */
    bool wake_seen;     /* the driver found it readable: wakeup_signal does not set `woken` */
    standby_t host;     /* drax_fd gives its descriptor, which also tells of done_fd */
    int done_fd;        /* eventfd: a call has completed, and its callback is still to come */
    bool done;          /* done_fd has been written to */
    bool processing;    /* the driver is drax_process, which makes the callbacks next */
    standby_t thread;
} wakeup_t;

/* A message of a watch to its server, on its way. */
typedef struct note {
    struct note *next;
    connection_t *on;
    buffer_t bytes;
} note_t;

/* See watch.h. */
typedef struct watches {
    drax_watch_t *first;
    TAILQ_HEAD(, drax_watch) waiting; /* of them: WATCH_WAITING */
    size_t with_callback;             /* of them */
    drax_watch_t *streaming[CLIENT_WATCH_BUCKETS];
    TAILQ_HEAD(, drax_watch) ready; /* with something for their callback */
    note_t *notes;
    uint64_t check_ms; /* when silent ones are looked for next */
} watches_t;

/* See keeper.h. */
typedef struct keepers {
    LIST_HEAD(, drax_keeper) all;        /* including those of locks */
    LIST_HEAD(, drax_keeper) attempting; /* those that have an attempt */
    TAILQ_HEAD(, drax_keeper) lost;      /* those whose callback is still to come */
    timers_t timers;                     /* of those that are CONFIRMING or ALIVE */
    size_t alive;
    size_t renewing;  /* renewals under way */
    int64_t slept_ms; /* how far CLOCK_BOOTTIME was ahead when all timers were last set */
} keepers_t;

/* See failover.h. */
typedef struct failover {
    const connection_t *suspect; /* NULL: none */
    uint64_t since_ms, step_ms;
    connection_t *better; /* NULL, or another that has served since */
    uint64_t better_ms;
} failover_t;

/* See discovery.h. */
typedef struct discovery {
    bool enabled;
    uint64_t members_index; /* of the newest list of members seen */
    uint64_t asked_ms;      /* when the members were last asked for */
    uint64_t reloaded_ms;   /* when the credentials were last read because of a failure */
    bool referred;          /* the given endpoint that answered last is a client instance */
    /* While its own node is a client instance: */
    bool forwards;
    char member[LIMIT_ADDR_BYTES];     /* that the node has used last, or "" */
    char key_file[LIMIT_PATH_BYTES];   /* the node's cluster secret file, or "" */
    connect_keys_t keys;               /* from that file */
    char trouble[CLIENT_DETAIL_BYTES]; /* why there are none */
} discovery_t;

/* See identity.h. */
typedef struct identity {
    uint64_t cluster;                /* 0: none yet */
    uint64_t left;                   /* the cluster that it last moved away from; 0: none */
    bool bound;                      /* until then, any given endpoint may replace `cluster` */
    bool used;                       /* the client has made a call other than `status` and `ping` */
    uint64_t members[LIMIT_MEMBERS]; /* their ids */
    size_t member_count;
    uint64_t lost_ms;   /* when a connection to a member last ended */
    uint64_t absent_ms; /* when the first attempt to reach one failed after that; 0: none has */
} identity_t;

struct drax {
    pthread_mutex_t lock;
    LIST_ENTRY(drax) of_process; /* fork.c */
    bool inherited;              /* by fork(), and not used since */
    bool closing;                /* in drax_destroy */
    void *context;               /* NULL: a child has none of its own yet */
    bool own_context;
    void (*released)(void *hint); /* the caller's context: NULL, or whom to tell at the end */
    void *released_hint;
    target_t target;
    route_t route;
    size_t connection_count; /* it never shrinks, but a connection may become ORIGIN_NONE */
    size_t current;          /* of the connections: where calls go */
    connection_t connections[CLIENT_CONNECTIONS];
    wakeup_t wakeup;
    bool driven; /* a thread is the driver */
    waiter_t *waiters;
    failover_t failover;
    uint64_t late_ms; /* failover.c: no call becomes late before this */
    discovery_t discovery;
    identity_t identity;
    callbacks_t callbacks;
    futures_t futures;
    notifiers_t notifiers;
    pthread_t threads[DRAX_THREAD_CALLS_BACK]; /* the first drives, the second calls back */
    size_t thread_count;
    size_t threads_wanted;   /* by drax_thread_start; 0: the first thread only renews leases */
    atomic_bool interrupted; /* set by signal handlers, and so the next */
    atomic_uint interrupts;
    unsigned interrupts_told; /* to the waiters */
    client_id_t id;
    uint64_t seq;                    /* of the last write */
    uint32_t msgid;                  /* of the last call */
    atomic_uint_fast64_t timeout_ms; /* read without the lock, and so the next */
    atomic_bool timeout_chosen;
    call_list_t pending;                   /* in the order of submission */
    size_t pending_count, lock_call_count; /* of these: the program's, and those of locks */
    timers_t call_timers;
    call_t *unsent;       /* no pending call before this one is WAITING; NULL: none is */
    call_t *oldest_write; /* of the pending calls that have a `seq`, or NULL */
    call_list_t completed;
    watches_t watches;
    keepers_t keepers;
    uint64_t turned_ms; /* when the last turn looked at the timers */
    size_t submitted;   /* calls whose callback is still to come */
    uint64_t drains;    /* how often the last of these has been called back */
    bool called_back;   /* since drax_poll last found that nothing could */
    uint64_t outcomes; /* grows with all that may be waited for: a call that reaches DONE, news of a
                          watch, a lock that is gone */
    call_t *slots[CLIENT_TABLE];       /* pending calls, by msgid */
    char trouble[CLIENT_DETAIL_BYTES]; /* what last went wrong with a connection; "" after an answer
                                        */
    char detail[CLIENT_DETAIL_BYTES];  /* of the last call that failed */
    uint64_t detail_thread;            /* whose call that was */
    const embedded_hooks_t *_Atomic node; /* NULL unless its node is in this process */
};

/* Take and give back the lock. In the child of a fork the first makes the client the child's
 * own. In between, the thread cannot be cancelled. */
void client_enter(drax_t *self);
void client_exit(drax_t *self);
/* As client_enter, for a client that this process is already using. */
void client_lock(drax_t *self);
/* 0, or why nothing new can begin: DRAX_ERR_CLOSED, DRAX_ERR_SYSTEM. */
int client_refusal(const drax_t *self);
/* Starts the first `count` of `threads`, unless they run. DRAX_ERR_SYSTEM, with its detail set. */
int client_threads_start(drax_t *self, size_t count);
/* detail_set for an error without a sentence, with the lock free. */
int client_fail(drax_t *self, int error);

/* A deadline that cannot overflow: a century is as good as forever. */
static inline uint64_t client_deadline(uint64_t timeout_ms) {
    const uint64_t century_ms = 100ULL * 365 * 86400 * 1000;
    return clock_now_ms() + (timeout_ms < century_ms ? timeout_ms : century_ms);
}

/* ---- detail.c ---- */

/* Returns `error`. Unless that is 0, `text` is the calling thread's sentence about it; for NULL or
 * "", the error's own text. */
int detail_set(drax_t *self, int error, const char *text);
const char *detail_get(const drax_t *self);

/* ---- drive.c ---- */

/* Waits until `reached`, driving when nobody does, or until the time is up. What can be done at
 * once is done even without time. `what` is what client_waiters_tell will be called with.
 * DRAX_ERR_TIMEOUT, DRAX_ERR_INTERRUPTED, and those of client_refusal. */
typedef bool client_reached_fn(const drax_t *self, const void *what);
int client_drive_until(drax_t *self, client_reached_fn *reached, const void *what,
                       uint64_t until_ms);
void client_waiters_tell(drax_t *self, const void *what);
void client_waiters_tell_all(drax_t *self);
/* There is something to send, or to see for a driver that waits: whoever drives is to look. */
void client_nudge(drax_t *self);
/* The same, and when nobody drives, takes a turn without waiting. */
void client_flush(drax_t *self);
/* For a caller that is about to wait for the call that was submitted last. If its node is in this
 * process, it sends the call and takes the node's turns itself, with the lock free. It must go on
 * with client_drive_until. */
void client_node_serve(drax_t *self);
/* What the client's own threads do, until drax_destroy. */
void *client_thread_drive(void *client);
void *client_thread_call_back(void *client);
/* Whether drax_poll or drax_process has a callback to make. With the lock held. */
bool client_callbacks_ready(const drax_t *self);

/* Puts a call among the pending. DRAX_ERR_FULL and those of call_new. */
int client_call_submit(drax_t *self, const call_spec_t *spec, uint64_t deadline_ms, call_t **out);

/* Gives a pending write the client's next seq. If that would be too far ahead of the oldest write,
 * it sets the call's seq to 0 and returns false. */
bool client_call_renumber(drax_t *self, call_t *call);

/* Moves a call that reached DONE out of `pending`, and wakes who waits for it. */
void client_call_settle(drax_t *self, call_t *call);

/* Takes over a call that is DONE and counted in `submitted`, to call it back. */
void client_call_complete(drax_t *self, call_t *call);

/* Waits for the outcome of a pending call, and ends the call. A parting one goes on when the wait
 * is interrupted. */
int client_call_await(drax_t *self, call_t *call, drax_result_t **out);

/* The two halves of that: whether a call is DONE, and then taking its outcome and freeing it. */
bool client_call_done(const drax_t *self, const void *call);
int client_call_end(drax_t *self, call_t *call, drax_result_t **out);

/* For `settled`: nobody wants the outcome. */
void client_call_discard(drax_t *self, call_t *call);

/* Makes a call, waits for its outcome, and gives its result to `out` (NULL: not wanted). */
int client_call(drax_t *self, const call_spec_t *spec, drax_result_t **out);

/* Makes a call whose `done` will be called. DRAX_ERR_FULL and those of call_new. */
int client_submit(drax_t *self, const call_spec_t *spec, drax_done_fn *done, void *arg);

/* Ends every call and calls back; for drax_destroy. */
void client_calls_close(drax_t *self);
/* Drops every call without a callback; for the child of a fork. */
void client_calls_disown(drax_t *self);

/* ---- request.c ---- */

/* What to ask, borrowed from the request and the options, or the request's error. */
int request_spec(const drax_request_t *self, const drax_options_t *options, call_spec_t *out);

/* ---- router.c ---- */

/* One turn of the driver: takes in what has arrived, sends what is due. Returns how long the driver
 * may then wait for the network: until `until_ms` at the latest, and 0 if a call got its outcome.
 * `look`: this driver has not waited before, so the network is to be looked at first: nothing is
 * sent to a connection that is known to be lost. */
uint64_t router_turn(drax_t *self, uint64_t until_ms, bool look);
/* Only sends the calls that are due. */
void router_send(drax_t *self, uint64_t now_ms);

/* Ends a pending call whose deadline has passed, with what is known to be wrong. */
void router_call_expire(drax_t *self, call_t *call, uint64_t now_ms);

/* The next time at which a turn is needed even if nothing arrives; 0: at once. */
uint64_t router_next_ms(drax_t *self);

/* ---- wakeup.c ---- */

int wakeup_open(wakeup_t *self); /* DRAX_ERR_SYSTEM; to be closed also then */
void wakeup_close(wakeup_t *self);
/* Ends the driver's wait, now or when it begins, and makes drax_fd readable. */
void wakeup_send(wakeup_t *self);
/* The same without the lock; async-signal-safe. */
void wakeup_signal(const wakeup_t *self);
/* The driver's answer to it: what was asked for by then is seen to in this turn. */
void wakeup_take(wakeup_t *self);
/* Waits until a connection, which learns of it, or wakeup_send has something. */
void wakeup_wait(const wakeup_t *self, uint64_t wait_ms);
/* Opens `host`. DRAX_ERR_SYSTEM. */
int wakeup_host_open(wakeup_t *self);
/* Tells a host's event loop that calls have completed. It does nothing without drax_fd. */
void wakeup_done_set(wakeup_t *self, bool done);

/* A standby begins resting. DRAX_ERR_SYSTEM. The functions after this one do nothing unless it is
 * open. */
int standby_open(standby_t *self, const wakeup_t *wakeup);
/* While another thread drives, the network is not this one's business. */
void standby_rest(standby_t *self, const wakeup_t *wakeup, bool rests);
/* When it is to look again. */
void standby_timer_set(standby_t *self, uint64_t next_ms, uint64_t now_ms);
/* For a thread that has woken and finds another driving: it sleeps until that one leaves. */
void standby_yield(standby_t *self, const wakeup_t *wakeup);
/* Without the lock. */
void standby_wait(const standby_t *self);

#endif

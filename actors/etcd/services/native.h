/* native.h: an asynchronous client of this node's gateway.
 *
 * Owns: the connections, which are called lanes, the requests that wait for a lane or a response,
 * and their retries. Must not know: etcd.
 *
 * There are several lanes because the gateway limits each connection, and applies its writes in
 * order. A slow transaction must not delay the renewal of a lease, for example.
 *
 * Users share the lanes. Each message names its sender, so the gateway checks that user's rights.
 * Each user has its own queue on a lane and its own sessions. The queues take turns, and the room
 * for requests in flight is divided by the rule in broker/message/share.h.
 *
 * Invariants
 *  1. A write is applied at most once. It keeps its `client` and `seq` while its outcome is
 *     unknown, and its queue sends no write that would push that `seq` out of the session.
 *  2. A request is answered exactly once, within NATIVE_GIVE_UP_MS, unless it is cancelled.
 *  3. Callbacks run only from native_receive and from timeouts.
 *  4. A write that fails with UNAVAILABLE was not applied.
 */
#ifndef DRAX_ACTORS_ETCD_NATIVE_H
#define DRAX_ACTORS_ETCD_NATIVE_H

#include <bsd/sys/queue.h>

#include "actors/etcd/services/encode.h"
#include "actors/etcd/services/fields.h"
#include "actors/etcd/services/timeout.h"
#include "broker/message/sender.h"

#define NATIVE_GIVE_UP_MS 7000u /* as long as etcd waits, with its default settings */

enum {
    LANE_STATUS,
    LANE_OPEN, /* for the calls that need no login */
    LANE_RENEWALS,
    LANE_REQUESTS,
    LANE_REQUESTS_COUNT = 6,
    LANE_WATCHES = LANE_REQUESTS + LANE_REQUESTS_COUNT,
    LANE_WATCHES_COUNT = 4,
    LANE_COUNT = LANE_WATCHES + LANE_WATCHES_COUNT
};

typedef enum {
    NATIVE_REPEATABLE,   /* a read, or a write that may be applied twice */
    NATIVE_WRITE,        /* a write that must be applied only once */
    NATIVE_READING_WRITE /* the same, and its result may contain pairs */
} native_kind_t;

/* Failures that the protocol's error codes do not tell apart. None of them is retried. */
typedef enum {
    CAUSE_OTHER,
    CAUSE_NO_SPACE,
    CAUSE_TOO_MANY_WATCHES,
    CAUSE_REQUEST_SIZE,
    CAUSE_FUTURE_REVISION,
    CAUSE_NO_LOGIN,
    CAUSE_UNKNOWN_KEY,
    CAUSE_UNKNOWN_NAME
} native_cause_t;

/* Valid only during the callback. */
typedef struct native_answer {
    rpc_code_t code;
    native_cause_t cause;
    slice_t text;    /* of an error; empty if the gateway did not respond */
    fields_t fields; /* the result, or the details of an error */
} native_answer_t;

/* The request is idle by then, so the callback may send it again or free it. */
typedef void native_answered_fn(void *hint, const native_answer_t *answer);

TAILQ_HEAD(request_list, native_request);

/* The requests of one user, on all lanes. It is private, and must not move. */
typedef struct native_user {
    uint64_t id;
    bool limited;
    struct native_queue {
        struct request_list waiting;
        struct request_list session; /* the writes that have a seq, oldest first */
        uint64_t writes;             /* that have been given a seq */
        size_t in_flight, in_flight_bytes;
        TAILQ_ENTRY(native_queue) in_turns; /* while requests are waiting */
    } queues[LANE_COUNT];
} native_user_t;

/* On whose behalf a request is sent. It must not change or move until the request is idle. */
typedef struct requester {
    sender_t sender;
    native_user_t *user;
} requester_t;

/* A request that is all zeros is idle. Its owner writes `body`; the rest is private. */
typedef struct native_request {
    encoder_t body;
    enum { REQUEST_IDLE, REQUEST_QUEUED, REQUEST_SENT, REQUEST_PAUSED, REQUEST_FAILED } state;
    native_kind_t kind;
    bool uncertain; /* an earlier attempt may have been applied */
    bool untracked; /* it is sent without `client` and `seq` */
    const requester_t *requester;
    struct lane *lane;
    uint32_t msgid;
    uint64_t seq, started_ms;
    uint64_t ordinal; /* among the writes of its queue */
    native_answered_fn *answered;
    void *hint;
    timeout_t timeout;
    TAILQ_ENTRY(native_request) in_queue, in_session;
} native_request_t;

typedef struct native_options {
    const char *endpoint;
    bool ipv6;
    bool proxy;                 /* the endpoint is the proxy socket, which accepts senders */
    uint64_t max_request_bytes; /* the gateway's limit */
    uint64_t memory_bytes;      /* for the messages in ZeroMQ's queues */
    timeouts_t *timeouts;
    void *hint;
    void (*notified)(void *hint, size_t lane, const fields_t *fields);
    /* The result of a cancelled request, which may have begun a watch. */
    void (*orphaned)(void *hint, size_t lane, const sender_t *sender, const fields_t *result);
    /* The lane's connection has ended, and so have its watches. */
    void (*disconnected)(void *hint, size_t lane);
} native_options_t;

typedef struct native native_t;

/* Borrows the endpoint and the timeouts. Returns NULL if it runs out of memory or descriptors. */
native_t *native_new(const native_options_t *options);
/* All requests must be idle. */
void native_destroy(native_t **self);
/* Makes the requests on all lanes after `last_lane` wait. At first, that is LANE_STATUS. */
void native_admit(native_t *self, size_t last_lane);

/* `id` names the user's sessions. A user that is not `limited` may fill a lane. */
void native_user_init(native_user_t *self, uint64_t id, bool limited);
/* Whether the gateway has yet to answer a request, which may be a cancelled one. The user must not
 * be freed before then, or else before native_destroy. */
bool native_user_busy(const native_user_t *self);

/* Sends an idle request, whose body ends with its options. Consumes the body. */
void native_ask(native_t *self, const requester_t *requester, native_request_t *request,
                size_t lane, native_kind_t kind, native_answered_fn *answered, void *hint);
/* Makes the request idle and frees its body. A write that was sent may still be applied. */
void native_cancel(native_request_t *request);
/* Whether a request that is not idle may have reached the gateway. */
bool native_was_sent(const native_request_t *request);
/* Sends a whole message that needs no response, on the lane's current connection. */
void native_post(native_t *self, size_t lane, const sender_t *sender, const buffer_t *message);

/* A descriptor that becomes readable when native_receive has work. */
int native_fd(const native_t *self);
/* Handles a bounded number of the messages that have arrived. */
void native_receive(native_t *self);
/* Sends the requests for which there is room. */
void native_send(native_t *self);
/* Whether native_receive or native_send has work, even if the descriptor is not readable. */
bool native_busy(const native_t *self);

#endif

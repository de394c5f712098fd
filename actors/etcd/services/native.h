/* native.h: an asynchronous client of this node's gateway.
 *
 * Owns: the connections, which are called lanes, the requests that wait for a lane or a response,
 * and their retries. Must not know: etcd.
 *
 * There are several lanes because the gateway limits each connection, and applies its writes in
 * order. A slow transaction must not delay the renewal of a lease, for example.
 *
 * Invariants
 *  1. A write is applied at most once. It keeps its `client` and `seq` while its outcome is
 *     unknown, and its lane sends no write that would push that `seq` out of the session.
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

#define NATIVE_GIVE_UP_MS 7000u /* as long as etcd waits, with its default settings */

enum {
    LANE_STATUS, /* the only lane that sends before native_admit */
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
    CAUSE_FUTURE_REVISION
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

/* A request that is all zeros is idle. Its owner writes `body`; the rest is private. */
typedef struct native_request {
    encoder_t body;
    enum { REQUEST_IDLE, REQUEST_QUEUED, REQUEST_SENT, REQUEST_PAUSED, REQUEST_FAILED } state;
    native_kind_t kind;
    bool uncertain; /* an earlier attempt may have been applied */
    bool untracked; /* it is sent without `client` and `seq` */
    struct lane *lane;
    uint32_t msgid;
    uint64_t seq, started_ms;
    native_answered_fn *answered;
    void *hint;
    timeout_t timeout;
    TAILQ_ENTRY(native_request) in_queue, in_session;
} native_request_t;

typedef struct native_options {
    const char *endpoint;
    bool ipv6;
    uint64_t max_request_bytes; /* the gateway's limit */
    uint64_t memory_bytes;      /* for the messages in ZeroMQ's queues */
    timeouts_t *timeouts;
    void *hint;
    /* A notification, or the result of a cancelled request, which may have begun a watch. */
    void (*notified)(void *hint, size_t lane, const fields_t *fields);
    /* The lane's connection has ended, and so have its watches. */
    void (*disconnected)(void *hint, size_t lane);
} native_options_t;

typedef struct native native_t;

/* Borrows the endpoint and the timeouts. Returns NULL if it runs out of memory or descriptors. */
native_t *native_new(const native_options_t *options);
/* All requests must be idle. */
void native_destroy(native_t **self);
/* While `admitted` is false, as it is at first, requests wait, except on LANE_STATUS. */
void native_admit(native_t *self, bool admitted);

/* Sends an idle request, whose body ends with its options. Consumes the body. */
void native_ask(native_t *self, native_request_t *request, size_t lane, native_kind_t kind,
                native_answered_fn *answered, void *hint);
/* Makes the request idle and frees its body. A write that was sent may still be applied. */
void native_cancel(native_request_t *request);
/* Whether a request that is not idle may have reached the gateway. */
bool native_was_sent(const native_request_t *request);
/* Sends a whole message that needs no response, on the lane's current connection. */
void native_post(native_t *self, size_t lane, const buffer_t *message);

/* A descriptor that becomes readable when native_receive has work. */
int native_fd(const native_t *self);
/* Handles a bounded number of the messages that have arrived. */
void native_receive(native_t *self);
/* Sends the requests for which there is room. */
void native_send(native_t *self);
/* Whether native_receive or native_send has work, even if the descriptor is not readable. */
bool native_busy(const native_t *self);

#endif

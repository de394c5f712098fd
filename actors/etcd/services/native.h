/* native.h: an asynchronous client of the gateway, on the gateway's own thread.
 *
 * Owns: the requests that wait to be sent or for a response, their sessions and their retries, and
 * the messages that the gateway has delivered. Must not know: etcd.
 *
 * Each message names its origin and its sender. The gateway checks that user's rights, and decides
 * whose turn it is, so requests are simply sent in the order in which they are made.
 *
 * Invariants
 *  1. A write is applied at most once. It keeps its `client` and `seq` while its outcome is
 *     unknown, and no later write pushes that `seq` out of its session.
 *  2. A request is answered exactly once, unless it is cancelled. That takes at most
 *     NATIVE_GIVE_UP_MS, not counting the time that it waits for memory or for other requests.
 *  3. Callbacks run only from native_receive and from timeouts.
 *  4. A write that fails with UNAVAILABLE was not applied.
 */
#ifndef DRAX_ACTORS_ETCD_NATIVE_H
#define DRAX_ACTORS_ETCD_NATIVE_H

#include <bsd/sys/queue.h>

#include "actors/etcd/services/encode.h"
#include "actors/etcd/services/fields.h"
#include "actors/etcd/services/timeout.h"
#include "broker/message/etcd_request.h"
#include "broker/message/sender.h"

#define NATIVE_GIVE_UP_MS 7000u /* as long as etcd waits, with its default settings */

typedef enum {
    NATIVE_REPEATABLE, /* a read, or a write that may be applied twice */
    NATIVE_WRITE       /* a write that must be applied only once */
} native_kind_t;

/* What must be known of the node before a request is sent (native_admit). */
typedef enum { NEEDS_REVISION, NEEDS_CLUSTER, NEEDS_NOTHING, NEEDS_END } native_needs_t;

/* Valid only during the callback. */
typedef struct native_answer {
    rpc_code_t code;
    rpc_reason_t reason;
    slice_t text;    /* of an error; empty if the gateway did not respond */
    fields_t fields; /* the result, or the details of an error */
} native_answer_t;

/* Whether a read was refused because the store has not reached its revision. */
static inline bool native_is_future(const native_answer_t *answer) {
    return answer->code == RPC_INVALID_ARGUMENT && field_value(&answer->fields, "revision").size;
}

/* The request is idle by then, so the callback may send it again or free it. */
typedef void native_answered_fn(void *hint, const native_answer_t *answer);

/* On whose behalf a request is sent. It must not change or move until the request is idle. */
typedef struct requester {
    sender_t sender;
    call_info_t caller;
    uint64_t origin; /* the etcd connection; 0: the port itself */
    native_needs_t needs;
} requester_t;

typedef enum {
    REQUEST_IDLE,
    REQUEST_QUEUED,
    REQUEST_SENT,
    REQUEST_PAUSED,
    REQUEST_DEFERRED,
    REQUEST_FAILED
} request_state_t;

/* A request that is all zeros is idle. Its owner writes the first two fields, and may read
 * the next two. */
typedef struct native_request {
    encoder_t body;
    /* Whether there is room for a result of this size. If not, the result is dropped, and the
     * request is deferred until native_resume. NULL: there always is. */
    bool (*reserve)(void *hint, size_t bytes);

    request_state_t state;
    bool applied; /* it is a write that has succeeded */

    native_kind_t kind;
    bool uncertain; /* an earlier attempt may have been applied */
    bool untracked; /* it is sent without `client` and `seq` */
    unsigned busy_count;
    struct native *native;
    const requester_t *requester;
    struct native_session *session; /* NULL: it has no seq */
    uint32_t msgid;
    uint64_t seq, started_ms, deadline_ms;
    native_answered_fn *answered;
    void *hint;
    timeout_t timeout;
    TAILQ_ENTRY(native_request) in_queue, in_session;
} native_request_t;

/* The way to the gateway. `send` borrows the message, which has `failed` if memory has run out. It
 * may call native_deliver. */
typedef struct native_gateway {
    void *self;
    void (*send)(void *self, const requester_t *requester, const buffer_t *message);
} native_gateway_t;

typedef struct native_options {
    native_gateway_t gateway;
    uint64_t max_request_bytes; /* the gateway's limit */
    uint64_t memory_bytes;      /* for the requests in flight and the delivered messages */
    timeouts_t *timeouts;
    void *hint;
    void (*notified)(void *hint, uint64_t watch, const fields_t *fields);
    /* The result of a cancelled request, which may have begun a watch. */
    void (*orphaned)(void *hint, const requester_t *requester, const fields_t *result);
} native_options_t;

typedef struct native native_t;

/* Borrows the timeouts. Returns NULL if it runs out of memory. */
native_t *native_new(const native_options_t *options);
/* All requests must be idle. */
void native_destroy(native_t **self);
/* Makes the requests wait that need more than this. At first, that is NEEDS_NOTHING. */
void native_admit(native_t *self, native_needs_t known);

/* Sends an idle request, whose body ends with its options. Consumes the body. */
void native_ask(native_t *self, const requester_t *requester, native_request_t *request,
                native_kind_t kind, native_answered_fn *answered, void *hint);
/* Sends the request again, if it is deferred. A write then gets its stored response. */
void native_resume(native_request_t *request);
/* Makes the request idle and frees its body. A write that was sent may still be applied. */
void native_cancel(native_request_t *request);
/* Whether a request that is not idle may have reached the gateway. */
bool native_was_sent(const native_request_t *request);
/* Sends a whole message that needs no response. */
void native_post(native_t *self, const requester_t *requester, const buffer_t *message);

/* Queues a message of the gateway for native_receive. `holder` is NULL, or has those bytes and is
 * shared. DRAX_EAGAIN: too much is queued, so the gateway has to keep it for now. */
int native_deliver(native_t *self, slice_t message, payload_t *holder);
/* Handles a bounded number of the messages that have arrived. */
void native_receive(native_t *self);
/* Sends a bounded number of the requests for which there is room. */
void native_send(native_t *self);
/* Whether native_receive or native_send has work. */
bool native_busy(const native_t *self);

#endif

/* call.h: a call of an etcd method, as the services see it. gRPC and JSON calls look the same.
 *
 * The transport owns the memory of a call. The services may use a call from its first `request`
 * until they end it (call_reply, call_finish, call_fail) or are told `cancel`, whichever is first.
 *
 * Invariants
 *  1. No call_ function calls back into the services, and none can fail. If a response cannot be
 *     queued, the client gets an error, and the services get `cancel` later.
 *  2. The services hear nothing more of a call that they have ended.
 */
#ifndef DRAX_ACTORS_ETCD_CALL_H
#define DRAX_ACTORS_ETCD_CALL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "actors/etcd/transport/etcd.pb-c.h"
#include "actors/etcd/transport/methods.h"
#include "broker/base/grpc.h"

/* A call with at least this many unsent bytes is congested. */
#define CALL_CONGESTED_BYTES ((size_t) 256 << 10)
/* The sizes of a call's texts, with their NUL. */
#define CALL_TOKEN_BYTES 320u
#define CALL_NAME_BYTES 65u
#define CALL_PEER_BYTES 46u

typedef struct call {
    etcd_method_t method;
    bool needs_leader;    /* the client sent the metadata `hasleader` */
    uint64_t connection;  /* the same for all calls of a client's connection; never 0 or reused */
    uint64_t deadline_ms; /* when the transport will cancel the call; UINT64_MAX: never */
    void *data;           /* for the services; NULL at first */
    /* Set by the services if a write is applied, but its result is still to be fetched or sent.
     * While it is set, any error reaches the client as GRPC_DATA_LOSS. */
    bool irrevocable;
    /* Counted by the services: their requests to the node that may have had an effect. */
    uint64_t effects;
    /* Set by the transport when it ends the call so that its client goes elsewhere. Nothing may be
     * undone for it, because a Lock that is repeated there takes over the same key. */
    bool dismissed;

    /* Who is calling. None of this changes during a call. */
    bool probe;     /* the call is the request behind /health, /readyz or /livez */
    bool plain;     /* it came to an address without TLS, where --etcd-ca does not apply */
    bool guests;    /* that address serves guests (etcd_protocols_t) */
    bool certified; /* the client has presented a certificate that is valid for --etcd-ca */
    /* The certificate's CN. "" if it has none or several, or one that is too long or has a NUL. */
    char common_name[CALL_NAME_BYTES];
    /* From the metadata `token` or the header Authorization, without "Bearer ". "" if there is
     * none, and "?" if it is too long or not printable ASCII. */
    char token[CALL_TOKEN_BYTES];
    char peer[CALL_PEER_BYTES]; /* the client's IP address */
} call_t;

/* What the transport asks of the services. `now_ms` is a monotonic clock. Any call_ function may be
 * used, on any call, inside these functions. */
typedef struct call_handler {
    void *self;
    /* A request of the method's type. It has no unknown enum values, but a submessage may
     * be NULL and a oneof unset. If the method's shape is STREAMS, the request is valid only until
     * this function returns. Otherwise it is valid for as long as the call. */
    void (*request)(void *self, call_t *call, const ProtobufCMessage *request, uint64_t now_ms);
    /* Only for STREAMS: all requests have been delivered, and the client will send no more. */
    void (*requests_ended)(void *self, call_t *call, uint64_t now_ms);
    /* The call was congested, and is no longer. If it waited for a reservation, it has it. */
    void (*drained)(void *self, call_t *call, uint64_t now_ms);
    /* The call is over: the client has cancelled it or is gone, its deadline has passed, it has
     * broken a limit, or the process stops. The call and its request are valid until this returns,
     * and call_ functions do nothing with it. */
    void (*cancel)(void *self, call_t *call, uint64_t now_ms);
    /* The id for call_set_owner, of a call whose request has yet to be admitted. May be NULL. */
    uint64_t (*owner)(void *self, const call_t *call);
} call_handler_t;

/* Queues one response of a stream, also if the call is congested. The response is serialized at
 * once, so it may be on the stack and may borrow its bytes. */
void call_send(call_t *self, const ProtobufCMessage *response);
/* Queues a part of the single response of a UNARY method. Together, the parts must have each field
 * once and in order, except that a repeated field may continue in the next part. If the call fails
 * after a part has been sent, the client discards the parts. */
void call_send_part(call_t *self, const ProtobufCMessage *part);
/* Whether the parts are held back, because gRPC must begin with their size. */
bool call_needs_size(const call_t *self);
/* Whether `bytes` more may be held back, without a reservation. That is so only while the response
 * is small and memory is plentiful, because no client can free this memory by reading. */
bool call_may_hold_back(const call_t *self, size_t bytes);
/* Declares the packed size of all parts that will follow. Returns false if gRPC cannot carry the
 * whole response. */
bool call_set_size(call_t *self, uint64_t rest_bytes);
/* The most bytes that a single response can have. */
uint64_t call_max_response(const call_t *self);
/* Ends the call successfully, after the responses that are queued. */
void call_finish(call_t *self);
/* call_send and call_finish. */
void call_reply(call_t *self, const ProtobufCMessage *response);
/* Ends the call with an error, after the responses that are queued. The text is cut at 255 bytes,
 * and is sent as it is, so it must include "etcdserver: " where clients expect that. */
void call_fail(call_t *self, grpc_code_t code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Counts a refusal at a limit, and logs it unless something was logged recently. */
void call_log_refusal(call_t *self, const char *why);

/* Whether the client is behind with reading, or the call waits for a reservation. If so, produce
 * nothing more that can wait, until `drained`. No requests are delivered to a congested call. */
bool call_congested(const call_t *self);
/* Whether the call waits for a client that has moved nothing for BOUND_STALL_MS. */
bool call_stalled(const call_t *self);
/* Stops or resumes the delivery of a stream's requests. Flow control then holds the client back. */
void call_pause(call_t *self, bool paused);

/* Reserves memory for a response of about `bytes`, until it is sent or held. If this returns false,
 * drop the response, and fetch it again after `drained`. */
bool call_reserve(call_t *self, size_t bytes);
/* Ends the reservation, if its response has turned out to be empty. */
void call_unreserve(call_t *self);
/* Whether memory for responses is getting short, so that smaller ones should be fetched. */
bool call_memory_is_short(const call_t *self);
/* The most bytes of a result that one call may have in memory. */
size_t call_max_held(const call_t *self);
/* Declares that the services now hold `bytes` of a result that they are collecting. Returns false,
 * and changes nothing, if that is more than call_max_held. */
bool call_hold(call_t *self, size_t bytes);
/* Declares that the services keep `bytes` for as long as the client likes, for example for its
 * watches. Unless the shape is STREAMS, the request is counted with them from now on. Returns
 * false, and changes nothing, if a larger number exceeds the limit or the user's share of it. */
bool call_keep(call_t *self, size_t bytes);
/* Whether that memory is getting short, so that a call that can wait should keep less. */
bool call_kept_is_short(const call_t *self);

/* Claims a place for the call's connection, in the name of the logged-in user `id`, or of nobody if
 * that is 0. If there is none, it fails the call as call_fail does, and returns false. */
bool call_admit(call_t *self, uint64_t id);
/* Takes the call's user off its connection, which is then the first to give way. */
void call_login_rejected(call_t *self);
/* Declares that the call belongs to the user `id`, or to none if that is 0. Users share the port by
 * the rule in broker/message/share.h and BOUND_CALLS_RESERVE_PARTS. False: no more calls. */
bool call_set_owner(call_t *self, uint64_t id);

#endif

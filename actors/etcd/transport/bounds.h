/* bounds.h: the limits of the etcd port. ETCD.md states them for users. The size of a request
 * is limited by the setting --max-request. */
#ifndef DRAX_ACTORS_ETCD_BOUNDS_H
#define DRAX_ACTORS_ETCD_BOUNDS_H

#include <stddef.h>

/* ---- one request ---- */

#define BOUND_HEAD_BYTES ((size_t) 16 << 10) /* the path and all headers */
#define BOUND_DEPTH 64u     /* nested messages; protobuf-c and jansson are recursive */
#define BOUND_FIELDS 16384u /* a field takes up to 100 times its size once it is decoded */
/* A large --max-txn-ops raises that to this many for each operation, which is enough for a
 * comparison and two ranges that have all their fields. */
#define BOUND_FIELDS_PER_OPERATION 40u
/* What a JSON request may take for names and spaces, beyond its keys and values in base64. */
#define BOUND_JSON_EXTRA_BYTES ((size_t) 64 << 10)

/* ---- connections and calls ---- */

/* Estimated costs. That of a connection is for HTTP/2 with a full table of headers. */
#define BOUND_CONNECTION_BYTES ((size_t) 44 << 10)
#define BOUND_CALL_BYTES ((size_t) 4 << 10)
/* Calls may use a quarter of the memory, and each possible connection adds room for this many. */
#define BOUND_CALLS_ADDED 2u
/* A logged-in user is held to its fair share only in the last of so many parts of the calls. */
#define BOUND_CALLS_RESERVE_PARTS 16u
/* A request or a response that takes only this much is included, so it never waits for memory. */
#define BOUND_SMALL_BYTES ((size_t) 3 << 10)
#define BOUND_CALLS_PER_CONNECTION 4096u
/* Connections and calls beyond their limits that are kept until they have been told so. Such a
 * connection may still gain a place (places.c). */
#define BOUND_SURPLUS_CONNECTIONS 32u
#define BOUND_SURPLUS_CALLS 256u

/* Calls that a connection may cancel, at once and per second. Ending a watch cancels a call, so
 * nghttp2's defaults of 1,000 and 33 are too low. */
#define BOUND_RESET_BURST 50000u
#define BOUND_RESETS_PER_SECOND 10000u
/* What a client may send of a request before admission. A larger one takes a round trip more. */
#define BOUND_STREAM_WINDOW_BYTES (16 << 10)
#define BOUND_CONNECTION_WINDOW_BYTES (16 << 20)

/* The most that a gRPC response may hold back, in the hope that it ends before it is measured. All
 * responses together must then fit into one of so many parts of their memory. */
#define BOUND_HELD_BACK_BYTES ((size_t) 8 << 20)
#define BOUND_HELD_BACK_PARTS 8u

/* ---- TLS ---- */

/* What a session adds to the estimated cost of its connection, and what its handshake adds to that.
 * While a ClientHello is incomplete, OpenSSL has allocated the size that its header claims. */
#define BOUND_TLS_BYTES ((size_t) 28 << 10)
#define BOUND_HANDSHAKE_BYTES ((size_t) 64 << 10)
#define BOUND_HELLO_BYTES ((size_t) 192 << 10)
#define BOUND_HANDSHAKE_INPUT_BYTES ((size_t) 32 << 10) /* all that the client sends in it */
/* Reading stops while this much encrypted output waits, because TLS responds to some records. */
#define BOUND_TLS_OUTPUT_BYTES ((size_t) 128 << 10)

/* ---- time ---- */

#define BOUND_HANDSHAKE_MS 10000u

/* For a new connection's greeting, for the headers of a request, and for a pause in its body. */
#define BOUND_REQUEST_MS 30000u
/* For a client to read the last response of a connection that is being closed. */
#define BOUND_LINGER_MS 5000u
/* A client that moves nothing for this long has stalled, and is cut off if memory is needed. */
#define BOUND_STALL_MS 3000u
/* A client may not read while it processes what it has received. So it gets a second more for each
 * time that its connection has read this many bytes, up to a maximum. */
#define BOUND_STALL_BYTES_PER_S 16000000u
#define BOUND_STALL_MAX_MS 15000u
/* After this time, an idle connection or call must make room for another client. */
#define BOUND_GRACE_MS 1000u
/* How often the times above and the deadlines of calls are checked. */
#define BOUND_SWEEP_MS 250u

/* ---- one turn ---- */

#define BOUND_REQUESTS_PER_TURN 64u           /* of one stream */
#define BOUND_BATCH_BYTES ((size_t) 48 << 10) /* more output waits until this much is written */
/* After a turn has decoded and encoded this much, large messages wait for the next one. */
#define BOUND_CODED_BYTES ((size_t) 1 << 20)

#endif

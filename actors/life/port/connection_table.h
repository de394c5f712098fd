/* connection_table.h: tracks the connections to the client port, and closes some of them under
 * overload.
 *
 * ZeroMQ accepts every connection and reads every frame that has begun, and has no way to pause or
 * close a single connection. So when descriptors or memory run out, the gateway asks the kernel
 * about its sockets, and shuts down those of the user who has the most. Their clients reconnect and
 * retry.
 *
 * Owns: the last sender on each descriptor. Connections that have not sent a request yet have no
 * known user, and together count as one user. Must not know: what requests mean.
 */
#ifndef DRAX_ACTORS_CONNECTION_TABLE_H
#define DRAX_ACTORS_CONNECTION_TABLE_H

#include "actors/gateway/envelope.h"
#include "broker/message/share.h"

/* A connection is normally idle for this long before it is closed to free its descriptor. */
#define CONNECTION_IDLE_MS 400U
/* An unfinished request must have at least this size before its connection is closed to free
 * memory. */
#define UPLOAD_SMALL_BYTES (32U << 10)

typedef struct connection_table connection_table_t;

/* Returns the user id of `sender`, which sent the last request on `connection`. Returns 0 if there
 * is no such user, or if that connection has ended. */
typedef uint64_t connection_table_user_fn(void *hint, const sender_t *sender, uint64_t connection);

int connection_table_new(connection_table_t **out, connection_table_user_fn *user,
                         void *hint); /* 0 or DRAX_ENOMEM */
void connection_table_destroy(connection_table_t **self);

/* Records that a request of `size` bytes arrived on `descriptor`, which may be -1. */
void connection_table_record(connection_table_t *self, int descriptor, const envelope_t *envelope,
                             size_t size);

typedef struct connection_counts {
    size_t descriptors; /* all open descriptors of the process */
    size_t connections;
    /* The connections of the user who has the most; `holder` is one of that user's senders. */
    size_t held;
    sender_t holder;
} connection_counts_t;

/* Scans all connections that `listener` has accepted, at a cost of two system calls each. The next
 * two functions act on the result, and only one of them may be called after each scan. */
connection_counts_t connection_table_scan(connection_table_t *self, int listener);
/* Closes up to `count` connections of the user who has the most: first those that have sent no
 * request, and those that have been idle the longest. It stops at one that has been idle for less
 * than `idle_ms`. Returns the number closed. */
size_t connection_table_close_idle(connection_table_t *self, size_t count, uint32_t idle_ms);
/* Shares `bytes` among the partly received requests, favouring those that have received the most,
 * and closes the connections whose requests do not fit. Returns the number closed. */
size_t connection_table_close_uploads(connection_table_t *self, size_t bytes);

#endif

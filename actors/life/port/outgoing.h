/* outgoing.h: limits the bytes of responses that wait in ZeroMQ's queues.
 *
 * ZeroMQ limits a connection's queue by the number of messages, and one message can be a megabyte.
 * So a few clients that never read could otherwise use up all memory.
 *
 * Owns: the queued bytes of each connection and each user (broker/message/share.h). ZeroMQ's thread
 * reports when a message has been sent, and messages may outlive the outgoing_t. All functions must
 * be called from one thread.
 */
#ifndef DRAX_ACTORS_OUTGOING_H
#define DRAX_ACTORS_OUTGOING_H

#include <zmq.h>

#include "actors/gateway/envelope.h"
#include "broker/pack/pack.h"

/* Smaller messages are not counted, because ZeroMQ's limit on their number is enough. */
#define OUTGOING_LARGE_BYTES (16u << 10)
/* Under a memory limit, messages are counted from this size on. */
#define OUTGOING_COUNTED_BYTES (1u << 10)
#define OUTGOING_CLIENT_BYTES (4u << 20)
#define OUTGOING_ALL_BYTES (256u << 20)

typedef struct outgoing outgoing_t;

int outgoing_new(outgoing_t **out); /* 0 or DRAX_ENOMEM */
void outgoing_destroy(outgoing_t **self);
/* Sets the limit for all connections together, which is OUTGOING_ALL_BYTES by default. */
void outgoing_bound(outgoing_t *self, size_t bytes);

/* Makes the ZeroMQ message `out` from `payload`, for the client of `to`. Returns 0, DRAX_ENOMEM, or
 * DRAX_EAGAIN if too much is queued for that connection, for its user or in total. If nothing is
 * queued at all, a message of any size is allowed. `holder` is NULL, or a payload that has the same
 * bytes, in which case a large message shares them instead of copying. */
int outgoing_message(outgoing_t *self, const envelope_t *to, slice_t payload, payload_t *holder,
                     zmq_msg_t *out);

#endif

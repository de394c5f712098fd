/* outgoing.h: large answers that ZeroMQ holds for clients, counted in bytes.
 *
 * ZeroMQ bounds what waits for a connection in messages, and one may have a megabyte: some clients
 * that read nothing would take all memory there is.
 *
 * Owns: how much is under way to each connection, and to each user (broker/message/share.h).
 * ZeroMQ's thread tells when something has left; messages may outlive this.
 * All functions belong to one thread.
 */
#ifndef DRAX_ACTORS_OUTGOING_H
#define DRAX_ACTORS_OUTGOING_H

#include <zmq.h>

#include "actors/gateway/envelope.h"
#include "broker/pack/pack.h"

/* Smaller ones are not counted: a connection's queue holds no more than this many bytes of them. */
#define OUTGOING_LARGE_BYTES (16u << 10)
/* Under a memory limit they are counted from this size on. */
#define OUTGOING_COUNTED_BYTES (1u << 10)
#define OUTGOING_CLIENT_BYTES (4u << 20)
#define OUTGOING_ALL_BYTES (256u << 20)

typedef struct outgoing outgoing_t;

int outgoing_new(outgoing_t **out); /* DRAX_ENOMEM */
void outgoing_destroy(outgoing_t **self);
/* At most so much for all, instead of OUTGOING_ALL_BYTES. */
void outgoing_bound(outgoing_t *self, size_t bytes);

/* Makes `out` of `payload`, for the client of `to`. DRAX_EAGAIN: too much is under way to it, to
 * its user, or to all; one message alone always may. DRAX_ENOMEM. `holder`: NULL, or what has those
 * bytes; many are then shared and not copied. */
int outgoing_message(outgoing_t *self, const envelope_t *to, slice_t payload, payload_t *holder,
                     zmq_msg_t *out);

#endif

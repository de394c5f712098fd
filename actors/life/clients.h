/* clients.h: the gateway's side of its clients: one ROUTER socket, with every option set on
 * purpose.
 *
 * Owns: the socket. Knows frames: a message is [routing id, envelope frames…, payload]; everything
 * before the payload is kept as one envelope and goes back unchanged. Must not know what payloads
 * mean.
 */
#ifndef DRAX_ACTORS_CLIENTS_H
#define DRAX_ACTORS_CLIENTS_H

#include "actors/gateway/envelope.h"
#include "broker/link/zap.h"
#include "broker/pack/pack.h"

typedef struct clients clients_t;

/* Binds tcp://ADDRESS, or a transport's ipc:// endpoint; NULL: no port. `detail` gets a sentence:
 * DRAX_EINUSE, DRAX_EINVAL, DRAX_EIO, DRAX_ENOMEM. */
int clients_new(clients_t **out, void *context, const char *address, char *detail,
                size_t detail_size);
/* The same for those alone that know the first `server` key. Envelopes tell who they are. `zap` and
 * `keys` are borrowed; the pairs `node` count as they are at each message. */
int clients_new_keyed(clients_t **out, void *context, const char *address, zap_t *zap,
                      const keys_t *keys, char *detail, size_t detail_size);
/* Of one without a port: binds an ipc endpoint for root, this user and `owner`, and all that
 * it serves are administrators. DRAX_EIO with errno. */
int clients_bind_local(clients_t *self, const char *endpoint, uint32_t owner);
/* Somebody else asks its socket for events, before the next send. */
void clients_polled(clients_t *self);
/* Binds an inproc endpoint as well, for clients in the same process. DRAX_EIO. */
int clients_bind_inproc(clients_t *self, const char *endpoint);
void clients_destroy(clients_t **self);
void *clients_socket(clients_t *self);
/* How much may be under way to all; as outgoing_bound. */
void clients_bound(clients_t *self, size_t bytes);

/* The next message. `envelope` is the caller's (free); `payload` is borrowed until the next call.
 * DRAX_EAGAIN: none. DRAX_EPROTO: one with too many or too large envelope frames, or a mere sign of
 * life, was dropped.
 * DRAX_ENOMEM: dropped. */
int clients_receive(clients_t *self, envelope_t **envelope, slice_t *payload);

/* The descriptor on which the last message came, which is ZeroMQ's; -1 within the process. */
int clients_descriptor(const clients_t *self);
/* Names the connection of the last message; 0 for one within the process. ZeroMQ tells that a client
 * is gone only to who sends it something, so the name is that of the kernel's socket. */
uint64_t clients_line(const clients_t *self);
bool clients_line_stands(uint64_t line);
/* For how long that connection has received no byte; 0 unless it is TCP. */
uint64_t clients_line_silence_ms(uint64_t line);

/* Sends one payload back. DRAX_EAGAIN: the client does not take its answers just now;
 * DRAX_ENOTFOUND: it is gone. `holder`: NULL, or what has those bytes, to be shared. */
int clients_send(clients_t *self, const envelope_t *envelope, slice_t payload, payload_t *holder);

#endif

/* link.h: the one user of raw ZeroMQ sockets among actors.
 *
 * Owns: one inbox (ROUTER, bound) and the outlets (DEALER, connected), with every socket option set
 * on purpose (link.c says why for each). Knows frames and endpoints; decodes and encodes through
 * codec.h. A send never blocks and never queues to a peer that is not connected (ZMQ_IMMEDIATE):
 * what cannot go now is dropped with DRAX_EAGAIN, because every protocol above repeats what
 * matters.
 */
#ifndef DRAX_BROKER_LINK_H
#define DRAX_BROKER_LINK_H

#include "broker/keys/handshake.h"
#include "broker/link/queue.h"
#include "broker/message/codec.h"
#include "broker/message/message.h"

typedef struct link_inbox link_inbox_t;
typedef struct link_outlet link_outlet_t;

/* ipc; tcp between nodes, where an outlet for large messages alone must be told. */
typedef enum { LINK_LOCAL, LINK_PEER, LINK_PEER_LARGE } link_scope_t;

/* Binds (for tcp see endpoint_tcp_bind). `detail` gets a sentence that names the endpoint on
 * failure: DRAX_EINUSE (address in use), DRAX_EINVAL (no such address), DRAX_EIO, DRAX_ENOMEM,
 * DRAX_EMFILE, DRAX_ENOSPC.
 * Binding an ipc path takes it away from whoever else has bound it: a lock file must guard it. */
int link_inbox_new(link_inbox_t **out, void *context, link_scope_t scope, const char *endpoint,
                   char *detail, size_t detail_size);
/* The same for those alone that have one of the pairs `node`; NULL: for all. See zap.h.
 * The link's timeouts grow with `election_ms`, the node's election timeout; 0: the default. */
int link_inbox_new_keyed(link_inbox_t **out, void *context, link_scope_t scope,
                         const char *endpoint, const pairs_t *node, uint32_t election_ms,
                         char *detail, size_t detail_size);
void link_inbox_destroy(link_inbox_t **self);
void *link_inbox_socket(link_inbox_t *self); /* for zmq_poll */
/* The next message, or DRAX_EAGAIN when there is none. DRAX_EPROTO, DRAX_EVERSION, DRAX_ENOMEM: one
 * was malformed or had no room and is gone (count and go on). DRAX_EIO: the context is terminated.
 * On 0 the caller owns `out`, else it holds nothing. */
int link_receive(link_inbox_t *self, message_t *out);
/* The size of all frames of the message that link_receive has just given. */
size_t link_received_bytes(const link_inbox_t *self);
/* The message that link_receive has just given was meant for another node: tells its sender that it
 * has reached node `id` (not 0). Each connection is told once. */
void link_inbox_identify(link_inbox_t *self, uint64_t id);

/* Connects, in the background and again whenever the connection is lost. DRAX_EINVAL, DRAX_EIO,
 * DRAX_ENOMEM. */
int link_outlet_new(link_outlet_t **out, void *context, link_scope_t scope, const char *endpoint);
/* The same, with the keys that `handshake` chooses. After LINK_REFUSED it may never connect again:
 * make another. */
int link_outlet_new_keyed(link_outlet_t **out, void *context, link_scope_t scope,
                          const char *endpoint, const handshake_t *handshake,
                          const connect_keys_t *ticket, uint32_t election_ms);
/* One without a socket: what a receiver would decode goes into `queue`, which is borrowed. */
int link_outlet_new_queued(link_outlet_t **out, link_queue_t *queue);
void link_outlet_destroy(link_outlet_t **self);
/* Sends at once, sharing large payloads. DRAX_EAGAIN: not connected or its queue is full; nothing
 * was sent. DRAX_ETOOLARGE (its header), DRAX_EINVAL (see codec_encode), DRAX_ENOMEM: nothing was
 * sent. 0 does not mean that it arrived: for a moment after the connection is lost, also after
 * LINK_DOWN, a message may still be taken and is then discarded. */
int link_send(link_outlet_t *self, const message_t *message);
/* The size of all frames of the message that link_send has just sent to a socket. */
size_t link_sent_bytes(const link_outlet_t *self);
/* The id that the other end has given to link_inbox_identify since the last call; 0: none. Only for
 * outlets to peers. Does not wait. */
uint64_t link_outlet_identified(link_outlet_t *self);

/* Connection events of an outlet, as they were seen: poll link_outlet_monitor for input and call
 * link_outlet_event until DRAX_EAGAIN. Outlets of LINK_LOCAL have no monitor (NULL). */
typedef enum { LINK_UP, LINK_DOWN, LINK_REFUSED } link_event_t;
void *link_outlet_monitor(link_outlet_t *self);
int link_outlet_event(link_outlet_t *self, link_event_t *out);

#endif

/* queue.h: a message queue between the threads of one process.
 *
 * Waking the reader costs one system call, compared with about ten for ZeroMQ's inproc transport.
 * Any thread may push, and one thread pops.
 *
 * Invariant: after a pop that found the queue empty, the next push writes to the descriptor. The
 * descriptor is never read, so it must be polled with an edge-triggered epoll.
 */
#ifndef DRAX_BROKER_LINK_QUEUE_H
#define DRAX_BROKER_LINK_QUEUE_H

#include "broker/message/message.h"

typedef struct link_queue link_queue_t;

/* Returns 0, DRAX_ENOMEM or DRAX_EIO. */
int link_queue_new(link_queue_t **out);
void link_queue_destroy(link_queue_t **self);
int link_queue_fd(const link_queue_t *self);

/* Takes ownership of the message, even on failure. Returns 0, DRAX_ENOMEM, or DRAX_EAGAIN if
 * LIMIT_LINK_QUEUE messages of the same actor are already queued. */
int link_queue_push(link_queue_t *self, message_t *message);
/* Removes the oldest message, which the caller then owns. Returns DRAX_EAGAIN if there is none. */
int link_queue_pop(link_queue_t *self, message_t *out);

#endif

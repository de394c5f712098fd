/* queue.h: an inbox for threads of one process, at one system call a wake-up.
 *
 * ZeroMQ's inproc takes about ten. Any thread may push; one pops.
 *
 * Invariant: after a pop that found nothing, the next push writes to the descriptor. Nobody reads
 * that: it is for an edge-triggered epoll.
 */
#ifndef DRAX_BROKER_LINK_QUEUE_H
#define DRAX_BROKER_LINK_QUEUE_H

#include "broker/message/message.h"

typedef struct link_queue link_queue_t;

/* DRAX_ENOMEM, DRAX_EIO. */
int link_queue_new(link_queue_t **out);
void link_queue_destroy(link_queue_t **self);
int link_queue_fd(const link_queue_t *self);

/* Takes the message over in any case. DRAX_EAGAIN: LIMIT_LINK_QUEUE of its actor's wait already.
 * DRAX_ENOMEM. */
int link_queue_push(link_queue_t *self, message_t *message);
/* The oldest one, which the caller then owns, or DRAX_EAGAIN. */
int link_queue_pop(link_queue_t *self, message_t *out);

#endif

/* queue.h: a message queue between the actors of one process.
 *
 * Any thread may push, and one thread at a time pops. A push wakes nobody, because the thread that
 * has pushed looks at all queues after its turn (actors/life/host/scheduler.h).
 */
#ifndef DRAX_BROKER_LINK_QUEUE_H
#define DRAX_BROKER_LINK_QUEUE_H

#include "broker/message/message.h"

typedef struct link_queue link_queue_t;

/* Returns 0 or DRAX_ENOMEM. */
int link_queue_new(link_queue_t **out);
void link_queue_destroy(link_queue_t **self);
bool link_queue_is_empty(const link_queue_t *self);

/* Takes ownership of the message, even on failure. Returns 0, DRAX_ENOMEM, or DRAX_EAGAIN if
 * LIMIT_LINK_QUEUE messages of the same actor are already queued. */
int link_queue_push(link_queue_t *self, message_t *message);
/* Removes the oldest message, which the caller then owns. Returns DRAX_EAGAIN if there is none. */
int link_queue_pop(link_queue_t *self, message_t *out);

#endif

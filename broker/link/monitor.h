/* monitor.h: reads the connection events that ZeroMQ reports for a socket. */
#ifndef DRAX_BROKER_MONITOR_H
#define DRAX_BROKER_MONITOR_H

/* Returns a socket that receives the `events` (ZMQ_EVENT_...) of `socket`, or NULL with errno
 * set. */
void *monitor_new(void *context, void *socket, int events);
/* Must be called before `socket` is closed. `*self` may be NULL. */
void monitor_destroy(void **self, void *socket);
/* Returns the next event and stores its value. Returns DRAX_EAGAIN if there is no event, or
 * DRAX_EIO if the context has been terminated. */
int monitor_next(void *self, int *value);

#endif

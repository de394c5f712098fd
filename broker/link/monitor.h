/* monitor.h: what ZeroMQ tells of a socket's connections. */
#ifndef DRAX_BROKER_MONITOR_H
#define DRAX_BROKER_MONITOR_H

/* A socket from which `events` (ZMQ_EVENT_...) of `socket` can be read; NULL with errno. */
void *monitor_new(void *context, void *socket, int events);
/* Before `socket` is closed. A NULL `*self` is allowed. */
void monitor_destroy(void **self, void *socket);
/* The next event, and its value. DRAX_EAGAIN: there is none. DRAX_EIO: the context has ended. */
int monitor_next(void *self, int *value);

#endif

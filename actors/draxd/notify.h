/* notify.h: notifications to the service manager at NOTIFY_SOCKET, as in sd_notify(3).
 *
 * The socket is opened once, at the start, because descriptors may run out later. No function here
 * blocks. If the manager's queue is full, a state is sent again in later turns until it is
 * accepted.
 */
#ifndef DRAX_ACTORS_NOTIFY_H
#define DRAX_ACTORS_NOTIFY_H

#include <stddef.h>
#include <sys/socket.h>
#include <sys/un.h>

/* Room for READY=1 and STOPPING=1. */
#define NOTIFY_STATES 2

typedef struct notify {
    int fd; /* -1 if there is no service manager */
    struct sockaddr_un address;
    socklen_t address_size;
    const char *unsent[NOTIFY_STATES]; /* oldest first */
    size_t unsent_count;
} notify_t;

notify_t notify_open(void);
/* Reports `state`, which must be in static storage. It is dropped if NOTIFY_STATES states are
 * already waiting. */
void notify_state(notify_t *self, const char *state);
/* Call this in every turn. */
void notify_turn(notify_t *self);
/* Extends the start timeout to 30 s from now. The message is dropped if the queue is full, so it
 * must be repeated. */
void notify_starting(const notify_t *self);
/* Sends a watchdog heartbeat. It is dropped if the queue is full, because the next one will do. */
void notify_beat(const notify_t *self);

#endif

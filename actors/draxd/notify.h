/* notify.h: what a process tells its service manager: sd_notify(3), at NOTIFY_SOCKET.
 *
 * The socket is opened once, while there are descriptors. Nothing here waits: a state that the
 * manager has no room for just now is told again in later turns, until it is taken.
 */
#ifndef DRAX_ACTORS_NOTIFY_H
#define DRAX_ACTORS_NOTIFY_H

#include <stddef.h>
#include <sys/socket.h>
#include <sys/un.h>

/* READY=1 and STOPPING=1. */
#define NOTIFY_STATES 2

typedef struct notify {
    int fd; /* -1: nobody listens */
    struct sockaddr_un address;
    socklen_t address_size;
    const char *untold[NOTIFY_STATES]; /* in order */
    size_t untold_count;
} notify_t;

notify_t notify_open(void);
/* `state` is static storage. Once there is no room for more states, a further one is dropped. */
void notify_state(notify_t *self, const char *state);
/* To be called every turn. */
void notify_turn(notify_t *self);
/* Asks for 30 s more to start. Dropped when there is no room, so it must be repeated. */
void notify_starting(const notify_t *self);
/* A sign of life, which is dropped when there is no room: the next one serves as well. */
void notify_beat(const notify_t *self);

#endif

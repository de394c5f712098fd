/* acceptor.h: pauses an actor's listening port while few file descriptors are free.
 *
 * A connection that cannot be accepted for lack of a descriptor stays in the backlog, and ZeroMQ's
 * thread retries in a busy loop that uses a whole CPU. Pausing also keeps the remaining descriptors
 * for files and for existing connections.
 *
 * Owns: whether new connections are accepted. Must not know: what is sent on them.
 */
#ifndef DRAX_ACTORS_ACCEPTOR_H
#define DRAX_ACTORS_ACCEPTOR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "broker/log.h"

/* Pause below this many free descriptors, or below an eighth of the limit if that is less. */
#define ACCEPTOR_FREE_MIN 64u
#define ACCEPTOR_CHECK_MS 100u /* the interval between checks */
#define ACCEPTOR_WARN_MS 10000u

typedef struct acceptor {
    int listener; /* owned by ZeroMQ; -1 if there is none */
    int spare;    /* reserved for rejecting a connection; -1 if it has been lost */
    const log_t *log;
    size_t most; /* a lower limit on descriptors than the process's own; 0 for none */
    bool paused;
    bool warned;      /* the current pause has been logged */
    uint64_t warn_ms; /* the earliest time to log another pause */
    uint64_t next_ms;
} acceptor_t;

/* Manages the listener of the ZeroMQ `socket`, whose last bind must have been to a TCP port. If
 * `socket` is NULL, the acceptor does nothing. */
void acceptor_open(acceptor_t *self, void *socket, const log_t *log);
/* Call this in every turn. */
void acceptor_turn(acceptor_t *self, uint64_t now_ms);
void acceptor_close(acceptor_t *self);

/* The number of descriptors that the process may use, and the number of free descriptors below
 * which accepting is paused. */
size_t acceptor_descriptors(const acceptor_t *self);
unsigned acceptor_margin(const acceptor_t *self);
/* Whether the process can still open `count` descriptors. */
bool acceptor_descriptors_left(unsigned count);

#endif

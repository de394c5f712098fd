/* acceptor.h: the port on which an actor listens, shut while descriptors are few.
 *
 * A connection that cannot be accepted for want of a descriptor stays at the door, and ZeroMQ's
 * thread asks for it again and again, at the cost of a whole processor. What is left of descriptors
 * is for files, and for those that are in already.
 *
 * Owns: who may knock. Must not know: what comes in.
 */
#ifndef DRAX_ACTORS_ACCEPTOR_H
#define DRAX_ACTORS_ACCEPTOR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "broker/log.h"

#define ACCEPTOR_LEAST 64u /* it is shut with fewer free descriptors, or an eighth of the limit */
#define ACCEPTOR_LOOK_MS 100u /* between two looks */
#define ACCEPTOR_WARN_MS 10000u

typedef struct acceptor {
    int listener; /* ZeroMQ's; -1: there is none */
    int spare;    /* a descriptor to send somebody away with; -1: it is in use */
    const log_t *log;
    size_t most; /* descriptors that the process may use, if fewer than its limit; 0: all */
    bool shut;
    bool warned;      /* the log says that it is shut */
    uint64_t warn_ms; /* and does not say so again before */
    uint64_t next_ms;
} acceptor_t;

/* Of `socket`, a ZeroMQ one that was bound to a TCP port last; NULL: no door. */
void acceptor_open(acceptor_t *self, void *socket, const log_t *log);
/* To be called every turn. */
void acceptor_turn(acceptor_t *self, uint64_t now_ms);
void acceptor_close(acceptor_t *self);

/* How many descriptors the process may use, and with how few of them free the door is shut. */
size_t acceptor_descriptors(const acceptor_t *self);
unsigned acceptor_margin(const acceptor_t *self);
/* Can the process still open `count` descriptors? */
bool acceptor_descriptors_left(unsigned count);

#endif

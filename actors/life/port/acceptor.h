/* acceptor.h: pauses an actor's listening port while few file descriptors are free.
 *
 * A connection that cannot be accepted for lack of a descriptor stays in the backlog, and ZeroMQ's
 * thread retries in a busy loop that uses a whole CPU. Pausing also keeps the remaining descriptors
 * for files and for existing connections.
 *
 * If the actors are threads, both ports share the descriptors. So the peer port pauses later than
 * the client port, and peers can still connect while clients overload the node. If it is the peer
 * port that has taken the descriptors, its idle connections are closed.
 *
 * Owns: whether new connections are accepted. Must not know: what is sent on them.
 */
#ifndef DRAX_ACTORS_ACCEPTOR_H
#define DRAX_ACTORS_ACCEPTOR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "broker/log.h"

/* The client port pauses below this many free descriptors, or below an eighth of the limit if that
 * is less. The peer port pauses below a quarter of that. */
#define ACCEPTOR_FREE_MIN 64u
#define ACCEPTOR_CHECK_MS 100u /* the interval between checks */
#define ACCEPTOR_WARN_MS 10000u
/* After a pause of this length with hardly a free descriptor, busy connections are closed too. */
#define ACCEPTOR_STARVED_MS 2000u

typedef struct acceptor {
    int listener; /* owned by ZeroMQ; -1 if there is none */
    int spare;    /* reserved for rejecting a connection; -1 if it has been lost */
    const log_t *log;
    size_t most;      /* a lower limit on descriptors than the process's own; 0 for none */
    bool for_clients; /* otherwise for peers; the owner of a client port closes its connections */
    /* The etcd port is in this process too. A quarter of the descriptors is left to it, and its
     * connections, which the owner counts here, are not held against this port. */
    bool has_neighbour;
    size_t neighbour_count;
    bool paused;
    uint64_t paused_ms; /* since when */
    bool warned;        /* the current pause has been logged */
    uint64_t warn_ms;   /* the earliest time to log another pause */
    uint64_t next_ms;
} acceptor_t;

/* Manages the listener of the ZeroMQ `socket`, whose last bind must have been to a TCP port. If
 * `socket` is NULL, the acceptor does nothing. */
void acceptor_open(acceptor_t *self, void *socket, const log_t *log);
/* Call this in every turn. */
void acceptor_turn(acceptor_t *self, uint64_t now_ms);
void acceptor_close(acceptor_t *self);

/* The number of descriptors that the process may use, and the number of free descriptors below
 * which the client port is paused. */
size_t acceptor_descriptors(const acceptor_t *self);
unsigned acceptor_margin(const acceptor_t *self);
/* While paused: how long a connection must have been idle before it may be closed. */
uint32_t acceptor_idle_ms(const acceptor_t *self, uint64_t now_ms);
/* Whether the process can still open `count` descriptors. */
bool acceptor_descriptors_left(unsigned count);

#endif

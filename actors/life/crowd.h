/* crowd.h: the connections to the client port, and which of them are closed under pressure.
 *
 * ZeroMQ accepts every connection and reads every frame that has begun, and it can be told neither
 * to pause a connection nor to close it. So when descriptors or memory run out, the gateway asks
 * the kernel about its sockets, and shuts down those of the user who has the most. Their clients
 * connect again and repeat their requests.
 *
 * Owns: who last sent on each descriptor. A connection that has sent no request yet belongs to no
 * known user; all of those count as one user. Must not know: what requests mean.
 */
#ifndef DRAX_ACTORS_CROWD_H
#define DRAX_ACTORS_CROWD_H

#include "actors/gateway/envelope.h"
#include "broker/message/share.h"

/* A connection is not closed for its descriptor until it has been silent for so long. */
#define CROWD_IDLE_MS 400U
/* A connection is not closed for its unfinished request while that has fewer bytes than this. */
#define CROWD_SMALL_BYTES (32U << 10)

typedef struct crowd crowd_t;

/* Gives the id of the user who has `sender`, which last sent on `connection`. 0: there is no such
 * user, or that connection has ended. */
typedef uint64_t crowd_user_fn(void *hint, const sender_t *sender, uint64_t connection);

int crowd_new(crowd_t **out, crowd_user_fn *user, void *hint); /* DRAX_ENOMEM */
void crowd_destroy(crowd_t **self);

/* A request of `size` bytes came on `descriptor`, which may be -1. */
void crowd_heard(crowd_t *self, int descriptor, const envelope_t *envelope, size_t size);

typedef struct crowd_census {
    size_t descriptors; /* that the process has open */
    size_t connections;
    size_t held; /* by the user who has the most connections, and one of that user's senders */
    sender_t holder;
} crowd_census_t;

/* Looks at all connections that came in at `listener`, at two system calls for each. The next two
 * functions act on what this one has found, and one of them may follow it. */
crowd_census_t crowd_count(crowd_t *self, int listener);
/* Closes up to `count` connections of the user who has the most, those silent the longest first.
 * Returns how many. */
size_t crowd_close_idle(crowd_t *self, size_t count);
/* Shares `bytes` among the requests that are being received, those nearest to their end first, and
 * closes the connections whose requests do not fit. Returns how many. */
size_t crowd_close_uploads(crowd_t *self, size_t bytes);

#endif

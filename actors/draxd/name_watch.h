/* name_watch.h: notices that a host name has moved to another IP address of this machine.
 *
 * A process resolves the name that it listens on only once, while peers and clients follow the
 * name. So the supervisor restarts a process whose name has moved.
 *
 * Invariants
 *  1. Nothing here waits for a name server, and a watch has at most one lookup under way.
 *  2. A failed lookup, a loopback address and another machine's address are no move, because the
 *     process would lose a working address for one at which nobody can reach it.
 */
#ifndef DRAX_ACTORS_NAME_WATCH_H
#define DRAX_ACTORS_NAME_WATCH_H

#include <stdint.h>

#include "broker/lookup.h"

#define NAME_WATCH_MS 5000u /* between two lookups */

typedef struct name_watch {
    const char *addresses;          /* borrowed: HOST:PORT[,HOST:PORT...], or "" */
    const char *rest;               /* the part of `addresses` that comes next, or NULL */
    char address[LIMIT_ADDR_BYTES]; /* of the latest lookup */
    lookup_t *lookup;               /* the watch's owner destroys it at the end */
    uint64_t next_ms;
} name_watch_t;

/* Looks up `addresses` in turn. Call it about once a second, and only while the process listens.
 * Returns true if `address` has moved. */
bool name_watch_turn(name_watch_t *self, uint64_t now_ms);

#endif

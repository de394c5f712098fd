/* location.h: finds out whether an address leads to this machine or to another one. */
#ifndef DRAX_BROKER_LOCATION_H
#define DRAX_BROKER_LOCATION_H

#include "broker/address.h"
#include "broker/lookup.h"

#define LOCATIONS_MAX 16u
/* How long an actor may wait for lookups. */
#define LOCATION_LOOKUP_MS 3000u
/* How long a node waits that cannot start without the result. The resolver knows up to three name
 * servers, and takes 5 s to give up on each one that is down. */
#define LOCATION_START_MS 12000u

typedef enum {
    LOCATION_UNKNOWN, /* a host name that cannot be resolved just now */
    LOCATION_ELSEWHERE,
    LOCATION_HERE, /* an address of one of this machine's network interfaces */
    /* A host name that resolves to a loopback address. Debian's /etc/hosts maps the machine's own
     * name in this way, and other machines resolve that name to its real address. */
    LOCATION_OWN_NAME,
    LOCATION_LOOPBACK /* it leads every machine to itself */
} location_kind_t;

typedef struct location {
    location_kind_t kind;
    char number[LIMIT_ADDR_BYTES]; /* the address with a numeric host; "" if there is none */
} location_t;

/* Locates at most LOCATIONS_MAX valid addresses. Resolves host names in parallel, and blocks for at
 * most `wait_ms`. Returns false if the machine's interfaces cannot be listed. */
bool locations_find(location_t *out, const char *const *addresses, size_t count, unsigned wait_ms);

/* Whether the address is LOCATION_LOOPBACK, in any spelling. Asks no name server. */
bool location_loopback(const char *address);

/* Whether this numeric address is LOCATION_ELSEWHERE. */
bool location_elsewhere(const char *number);

/* Whether a program listens on this loopback address. Sends nothing. */
bool location_in_use(const char *loopback);

/* Whether the first address that `lookup` has found is LOCATION_HERE and its port is free, and no
 * program listens on any of its other addresses. Sends nothing. */
bool location_unserved(const lookup_t *lookup);

/* Writes the address, with `port`, from which this machine would connect to `target`. Sends
 * nothing. Returns false if there is no route. */
bool location_source(const location_t *target, unsigned port, char out[LIMIT_ADDR_BYTES]);

/* How this machine reaches the nodes under a host name. */
typedef struct location_route {
    bool resolved;
    char source[LIMIT_ADDR_BYTES]; /* this machine's address for them; "": there is no route */
    bool several;                  /* it reaches some of them from another address */
} location_route_t;

/* Blocks for at most `wait_ms`. `source` gets `port`. It is the lowest address of the name that is
 * this machine's, or else the source of the route to its lowest address. So machines that are on
 * the same networks choose the same network. */
location_route_t location_route(const char *name, unsigned port, unsigned wait_ms);

#endif

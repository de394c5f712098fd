/* lookup.h: resolves a host name without blocking.
 *
 * ZeroMQ resolves names on its only I/O thread, and an unresponsive name server blocks that thread
 * for 20 s or more, which would stall all connections. So ZeroMQ is given only IP addresses, and
 * each name is resolved here, on a separate thread.
 */
#ifndef DRAX_BROKER_LOOKUP_H
#define DRAX_BROKER_LOOKUP_H

#include "broker/address.h"

/* A response of a name server has at most 64 KiB, and 16 bytes for each address. */
#define LOOKUP_ADDRESSES 4096u

typedef struct lookup lookup_t;

/* Starts resolving the host of `address`, which must be valid. Returns 0, DRAX_ENOMEM, or DRAX_EIO
 * if no thread or descriptor is available. */
int lookup_new(lookup_t **out, const char *address);
/* Does not wait for the thread. Remove the descriptor from every epoll set first. */
void lookup_destroy(lookup_t **self);

/* A descriptor that becomes readable when the lookup has finished, and stays readable. */
int lookup_fd(const lookup_t *self);

/* Writes the endpoint to connect to. If the name has several addresses, `turn` selects one, modulo
 * their count. IPv6 addresses are used only if there is no IPv4 address. Returns 0, DRAX_EAGAIN if
 * the lookup has not finished, or DRAX_ENOTFOUND. */
int lookup_take(const lookup_t *self, size_t turn, char out[ENDPOINT_BYTES]);

/* For a lookup that has finished: how many addresses it has kept, and whether the name has more. */
size_t lookup_count(const lookup_t *self, bool *truncated);

#endif

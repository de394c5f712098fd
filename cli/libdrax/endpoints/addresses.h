/* addresses.h: a list of up to CLIENT_ENDPOINTS different addresses. A zeroed list is empty. */
#ifndef DRAX_CLI_ADDRESSES_H
#define DRAX_CLI_ADDRESSES_H

#include "broker/limits.h"
#include "cli/libdrax/limits.h"
#include "drax.h"

typedef struct addresses {
    size_t count;
    char items[CLIENT_ENDPOINTS][LIMIT_ADDR_BYTES];
} addresses_t;

bool addresses_contain(const addresses_t *self, const char *address);

/* All of these leave out an address that is empty, too long or in the list already, or for which
 * there is no room. */
void addresses_add(addresses_t *self, const char *address, size_t size);
/* From a comma-separated list. */
void addresses_add_list(addresses_t *self, const char *list);
/* From the `members` of a response, as far as a client could connect to them. */
void addresses_add_members(addresses_t *self, const drax_field_t *members);
void addresses_add_voters(addresses_t *self, const drax_field_t *members);

/* Writes them as a comma-separated list. */
void addresses_join(const addresses_t *self, char out[LIMIT_PEERS_BYTES]);

#endif

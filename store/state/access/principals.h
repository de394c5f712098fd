/* principals.h: all user accounts, kept in memory because every request looks up its sender.
 *
 * Owns: copies of their records, indexed by name and by public key. Must not know: requests,
 * overlays.
 */
#ifndef DRAX_STORE_PRINCIPALS_H
#define DRAX_STORE_PRINCIPALS_H

#include <bsd/sys/tree.h>

#include "store/state/access/roles.h"

/* The id of administrators that have no user account. The ids of users are greater. */
#define PRINCIPAL_OPERATOR 1u

/* A zeroed struct is an empty set. */
typedef struct principals {
    RB_HEAD(by_name, principal_node) by_name;
    RB_HEAD(by_key, key_node) by_key;
    size_t count;
    roles_t roles;   /* that the users refer to; not part of `count` and `digest` */
    uint64_t digest; /* the sum of the hashes of their records */
} principals_t;

/* The sender of all requests while authentication is disabled, and the author of expiries. It has
 * no name and no id, and may do everything. */
extern const principal_t principal_anybody;
/* The sender of a guest's requests (sender.h). It has no id, so its leases have no owner. */
extern const principal_t principal_guest;

/* Adds all users and roles that `kv` has. Fails with the errors of the kv store and of
 * principals_add. */
int principals_load(principals_t *self, kv_t *kv);
/* Adds the user in a stored record. Fails with DRAX_ENOMEM, or with DRAX_ECORRUPT if the record is
 * malformed or if its name or one of its public keys is already in the set. */
int principals_add(principals_t *self, slice_t key, slice_t value);
void principals_remove(principals_t *self, slice_t name);
void principals_free(principals_t *self);

/* These return NULL if there is no such user. The result is valid until that user is removed. */
const principal_t *principals_named(principals_t *self, slice_t name);
const principal_t *principals_after(principals_t *self, slice_t name);
const principal_t *principals_find(principals_t *self, const sender_t *sender);
/* The id of the sender's user; 0 if there is none. */
uint64_t principals_id(principals_t *self, const sender_t *sender);

/* Whether this user may use the lease. A lease that was granted without authentication belongs to
 * everybody. */
bool principal_owns(const principal_t *self, const lease_t *lease);

#endif

/* principals.h: all users, in memory: each request begins with a look into this.
 *
 * Owns: copies of their records, found by name and by public key. Must not know: requests,
 * overlays.
 */
#ifndef DRAX_STORE_PRINCIPALS_H
#define DRAX_STORE_PRINCIPALS_H

#include <bsd/sys/tree.h>

#include "store/record/principal.h"

/* The id of administrators who are no users. Those of users are greater. */
#define PRINCIPAL_OPERATOR 1u

/* Zeroed, it is empty. */
typedef struct principals {
    RB_HEAD(by_name, held_principal) by_name;
    RB_HEAD(by_key, held_key) by_key;
    size_t count;
    uint64_t digest; /* the sum of the hashes of their records */
} principals_t;

/* Who sends where there are no keys, and who lets things expire: without a name and an id, and may
 * do everything. */
extern const principal_t principal_anybody;

/* Reads all that `kv` has. Errors of the kv store, and of the next. */
int principals_load(principals_t *self, kv_t *kv);
/* Adds a pair of the store. DRAX_ECORRUPT, also when its name or one of its keys is there;
 * DRAX_ENOMEM. */
int principals_add(principals_t *self, slice_t key, slice_t value);
void principals_remove(principals_t *self, slice_t name);
void principals_free(principals_t *self);

/* These give NULL when there is none; else it is borrowed until it is removed. */
const principal_t *principals_named(principals_t *self, slice_t name);
const principal_t *principals_after(principals_t *self, slice_t name);
const principal_t *principals_find(principals_t *self, const sender_t *sender);
/* The id of the sender's user; 0 if there is none. */
uint64_t principals_id(principals_t *self, const sender_t *sender);

/* A lease that was made without keys is everybody's. */
bool principal_owns(const principal_t *self, const lease_t *lease);

#endif

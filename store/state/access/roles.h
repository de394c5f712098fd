/* roles.h: all roles, kept in memory, and which keys the roles of a user cover.
 *
 * Owns: copies of their records, indexed by name. Must not know: requests, overlays.
 *
 * As in etcd, the grants of all roles of a user count together. So a range is covered even if it
 * takes several adjacent grants, of one role or of different ones.
 */
#ifndef DRAX_STORE_ROLES_H
#define DRAX_STORE_ROLES_H

#include <bsd/sys/tree.h>

#include "store/record/principal.h"

/* A zeroed struct is an empty set. */
typedef struct roles {
    RB_HEAD(role_tree, role_node) by_name;
    size_t count;
} roles_t;

/* Adds the role in a stored record. Fails with DRAX_ENOMEM, or with DRAX_ECORRUPT if the record is
 * malformed or if its name is already in the set. */
int roles_add(roles_t *self, slice_t key, slice_t value);
void roles_remove(roles_t *self, slice_t name);
void roles_free(roles_t *self);

/* These return NULL if there is no such role. The result is valid until that role is removed. */
const role_t *roles_named(roles_t *self, slice_t name);
const role_t *roles_after(roles_t *self, slice_t name);

/* The end of a run of keys without a gap. */
typedef struct run_end {
    size_t size; /* 0: the run has no end */
    uint8_t bytes[LIMIT_PERMIT_BYTES + 1];
} run_end_t;

/* Whether the user's roles let it write `key`. If so, `out` is the end of the run of such keys. */
bool roles_write_run(roles_t *self, const principal_t *user, slice_t key, run_end_t *out);
/* Whether the user may read all these keys, or else write them: as an administrator, by one of its
 * own grants, or by its roles. The right to write does not imply the right to read. */
bool roles_allow(roles_t *self, const principal_t *user, const reach_t *reach, bool write);

#endif

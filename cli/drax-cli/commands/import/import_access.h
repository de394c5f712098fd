/* import_access.h: creates etcd's roles and users in Drax, and says what it has left out.
 *
 * Invariants
 *  1. A user that exists in Drax is never changed, because it may be somebody else.
 *  2. No user gets a right that it lacks in etcd. So a role that exists in Drax is used only if
 *     etcd's role has all its grants, as after an interrupted import.
 */
#ifndef DRAX_CLI_IMPORT_ACCESS_H
#define DRAX_CLI_IMPORT_ACCESS_H

#include "actors/etcd/transport/etcd.pb-c.h"
#include "broker/base/slice.h"
#include "cli/drax-cli/commands/import/names.pb-c.h"
#include "drax.h"

/* It begins with only `drax` set. */
typedef struct access_import {
    drax_t *drax;
    size_t roles, users; /* that Drax now has as etcd does */
    size_t passwordless; /* of those users, the new ones; they get no password */
    size_t omissions;    /* the number of warnings about what was left out */
    slice_t *unused;     /* the names of the roles that were left out; owns their bytes */
    size_t unused_count, unused_capacity;
} access_import_t;

/* Both print a warning for what Drax refuses, and go on. They return 0, or the error of a call that
 * has failed for another reason. Import all roles before the first user. */

int access_role_import(access_import_t *self, slice_t name, const Etcd__RoleGetResponse *role);
/* etcd reveals a user's roles, but not its password. */
int access_user_import(access_import_t *self, slice_t name, const Import__Names *roles);

/* Finds out whether Drax's authentication or its etcd logins are off. Returns 0 or an error. */
int access_open_read(const access_import_t *self, bool *open);

/* Prints the numbers. */
void access_import_report(const access_import_t *self);
void access_import_free(access_import_t *self);

#endif

/* principal.h: the record of a user account, and which keys its grants cover. It is called a
 * principal because elsewhere in the store "user" means a data key with its value.
 *
 *   pair      = "a" name -> principal
 *   principal = id:u64 flags:u8 key_count:u8 key{key_count} [roles] [password] right*
 *   roles     = count:u8 (size:u8 name){count}
 *   password  = password_id:u64 hash
 *   right     = flags:u8 size:varint path
 *
 * The flags of a principal are 1 admin, 2 compact, 4 backup, 8 with roles and 16 with a password.
 * Those of a right are 1 write and 2 prefix. Flags above 1 are written only from cluster version 2
 * on, and those above 4 from version 3 on.
 *
 * An id is never reused, so a new user with the name of a removed one inherits nothing.
 */
#ifndef DRAX_STORE_PRINCIPAL_H
#define DRAX_STORE_PRINCIPAL_H

#include "store/record/role.h"

/* `drax-cli backup` keeps its lock and its records in the keys with this prefix. */
#define PRINCIPAL_BACKUP_PREFIX ".drax/backup"

typedef struct right {
    /* A raw prefix, or a directory without its trailing slash, which is empty for all keys. */
    slice_t path;
    bool write, prefix;
} right_t;

/* The slices point into the record that was parsed. */
typedef struct principal {
    uint64_t id;
    slice_t name;
    bool admin;
    bool compact; /* it may compact the history */
    bool backup;  /* it may save snapshots, and write the keys with PRINCIPAL_BACKUP_PREFIX */
    size_t key_count, right_count;
    curve_key_t keys[LIMIT_USER_KEYS];
    right_t rights[LIMIT_USER_GRANTS];
    size_t role_count;
    slice_t roles[LIMIT_USER_ROLES]; /* ascending; `admin` stands for ROLE_ROOT */
    slice_t password;                /* the bcrypt hash of a chosen password; empty: none */
    uint64_t password_id;            /* differs each time that a password is set */
} principal_t;

void record_key_principal(record_key_t *out, slice_t name);
int principal_parse(slice_t key, slice_t value, principal_t *out); /* DRAX_ECORRUPT */
void principal_write(const principal_t *self, buffer_t *out);

/* The sender of requests after a login with the user's chosen password, which must exist. It has
 * the form of a public key, but nobody knows a matching secret key. It changes with the password,
 * so that ends the old password's tokens, just as the loss of a public key does. */
curve_key_t principal_password_key(const principal_t *self);

/* These three treat ROLE_ROOT as the flag `admin`. Adding borrows the name, and returns false if
 * the user would have too many roles. */
bool principal_has_role(const principal_t *self, slice_t role);
bool principal_role_add(principal_t *self, slice_t role);
void principal_role_remove(principal_t *self, slice_t role);

/* Visits the user's own grants as ranges, which are borrowed during the call. They are not sorted.
 * Stops at the first result that is not 0, and returns it. */
typedef int range_grant_fn(void *hint, const range_grant_t *grant);
int principal_grants_each(const principal_t *self, range_grant_fn *visit, void *hint);

/* The keys that a request accesses. */
typedef struct reach {
    enum { REACH_KEY, REACH_PREFIX, REACH_RANGE } kind;
    slice_t key; /* the key, the directory's prefix, or the start of the range */
    slice_t end; /* the end of the range, exclusive; empty for no bound */
} reach_t;

/* Whether each of these keys starts with the right's prefix, or else is its directory itself or
 * lies under it. */
bool reach_within(const reach_t *self, const right_t *right);
/* A grant of the user that covers all these keys, or NULL. It is borrowed from the user. */
const right_t *principal_grant_find(const principal_t *self, const reach_t *reach, bool write);
/* Whether there is such a grant. Always true for an administrator. It ignores the user's roles. */
bool principal_may(const principal_t *self, const reach_t *reach, bool write);

#endif

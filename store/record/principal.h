/* principal.h: the record of a user account, and which keys its grants cover. It is called a
 * principal because elsewhere in the store "user" means a data key with its value.
 *
 *   pair      = "a" name -> principal
 *   principal = id:u64 flags:u8 key_count:u8 key{key_count} right*
 *   right     = flags:u8 size:varint path
 *
 * The flags of a principal are 1 admin, 2 compact and 4 backup. Those of a right are 1 write and
 * 2 prefix. Flags above 1 are written only from cluster version 2 on.
 *
 * An id is never reused, so a new user with the name of a removed one inherits nothing.
 */
#ifndef DRAX_STORE_PRINCIPAL_H
#define DRAX_STORE_PRINCIPAL_H

#include "store/record/record.h"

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
} principal_t;

void record_key_principal(record_key_t *out, slice_t name);
int principal_parse(slice_t key, slice_t value, principal_t *out); /* DRAX_ECORRUPT */
void principal_write(const principal_t *self, buffer_t *out);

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
/* Whether there is such a grant. Always true for an administrator. */
bool principal_may(const principal_t *self, const reach_t *reach, bool write);

#endif

/* principal.h: the record of a user of the cluster, and what its grants cover. ("User" means a
 * user's key and its value all over the store, so here it has another name.)
 *
 *   pair      = "a" name -> principal
 *   principal = id:u64 admin:u8 key_count:u8 key{key_count} right*
 *   right     = write:u8 size:varint directory      without a slash at its end; empty: everything
 *
 * An id is never given again: who gets the name of one that was removed inherits nothing.
 */
#ifndef DRAX_STORE_PRINCIPAL_H
#define DRAX_STORE_PRINCIPAL_H

#include "store/record/record.h"

typedef struct right {
    slice_t directory;
    bool write;
} right_t;

/* Slices borrow. */
typedef struct principal {
    uint64_t id;
    slice_t name;
    bool admin;
    size_t key_count, right_count;
    curve_key_t keys[LIMIT_USER_KEYS];
    right_t rights[LIMIT_USER_GRANTS];
} principal_t;

void record_key_principal(record_key_t *out, slice_t name);
int principal_parse(slice_t key, slice_t value, principal_t *out); /* DRAX_ECORRUPT */
void principal_write(const principal_t *self, buffer_t *out);

/* Keys that a request is about. */
typedef struct reach {
    enum { REACH_KEY, REACH_PREFIX, REACH_RANGE } kind;
    slice_t key; /* or the prefix of a directory, or the start */
    slice_t end; /* empty: to the last key */
} reach_t;

/* Are they all the key `directory`, or under it? */
bool reach_within(const reach_t *self, slice_t directory);
/* Does one of its rights cover them all? An administrator's does. */
bool principal_may(const principal_t *self, const reach_t *reach, bool write);

#endif

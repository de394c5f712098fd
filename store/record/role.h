/* role.h: the record of a role, which is a named set of rights on ranges of keys.
 *
 *   pair  = "r" name -> grant*
 *   grant = flags:u8 size:varint start size:varint end
 *
 * The flags are 1 read, 2 write and 4 single. The grants ascend by range_grant_compare, so a role
 * has at most one for each range. Roles exist from cluster version 3 on.
 */
#ifndef DRAX_STORE_ROLE_H
#define DRAX_STORE_ROLE_H

#include "broker/base/root_role.h"
#include "store/record/record.h"

/* One grant of a role. Unlike a user's own grant, it may allow writing without reading. */
typedef struct range_grant {
    slice_t start;
    slice_t end; /* exclusive; empty for no bound, and if `single` */
    bool single; /* it covers only the key `start` */
    bool read, write;
} range_grant_t;

/* The slices point into the record that was parsed. */
typedef struct role {
    slice_t name;
    slice_t grants; /* for range_grant_next */
    size_t grant_count;
} role_t;

bool role_is_root(slice_t name);
void record_key_role(record_key_t *out, slice_t name);
int role_parse(slice_t key, slice_t value, role_t *out); /* DRAX_ECORRUPT */
/* Appends `grants`, with `grant` in place of the one for the same range, and returns their
 * number. A grant that allows neither reading nor writing only removes that one. */
size_t role_put(slice_t grants, const range_grant_t *grant, buffer_t *out);

/* The first key of a range. No key is empty, so an empty start is the same as one zero byte. */
slice_t range_first(slice_t start);
/* Whether it allows something for at least one key, and is within the limits. */
bool range_grant_valid(const range_grant_t *self);
/* Orders by the range alone, and first by its start. */
int range_grant_compare(const range_grant_t *a, const range_grant_t *b);
void range_grant_write(const range_grant_t *self, buffer_t *out);
/* Takes the first grant off `grants`. Returns false if there is none, or if it is malformed. */
bool range_grant_next(slice_t *grants, range_grant_t *out);

#endif

/* roster.h: all users of the cluster, as storage reports them to its gateway.
 *
 *   roster = batch of [id, user]                       the payload of a STORE_STATUS
 *   user   = admin:u8 key_count:u8 key{key_count} name
 *
 * The gateway needs it to count a user's keys as one, and to notice keys that no user has. It does
 * not decide rights by it, because a roster can be out of date.
 */
#ifndef DRAX_BROKER_ROSTER_H
#define DRAX_BROKER_ROSTER_H

#include "broker/curve.h"
#include "broker/message/block.h"

/* `name` and `keys` are borrowed. */
typedef struct roster_user {
    uint64_t id; /* not 0, and never used for another user */
    bool admin;
    slice_t name;
    size_t key_count;
    const curve_key_t *keys;
} roster_user_t;

/* Appends one element to a batch. */
void roster_add(buffer_t *out, const roster_user_t *user);
/* Reads the next element. False: the batch has ended, or is malformed. */
bool roster_next(batch_t *roster, roster_user_t *out);

#endif

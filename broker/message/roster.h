/* roster.h: the list of all users of the cluster, which storage sends to its gateway.
 *
 *   roster = batch of [id, user]                       the payload of a STORE_STATUS
 *   user   = admin:u8 key_count:u8 key{key_count} name
 *
 * The gateway uses it to account all public keys of a user together, and to notice public keys that
 * belong to no user. It never decides permissions from it, because a roster can be out of date.
 */
#ifndef DRAX_BROKER_ROSTER_H
#define DRAX_BROKER_ROSTER_H

#include "broker/curve.h"
#include "broker/message/block.h"

/* `name` and `keys` are borrowed. */
typedef struct roster_user {
    uint64_t id; /* never 0, and never reused for another user */
    bool admin;
    slice_t name;
    size_t key_count;
    const curve_key_t *keys;
} roster_user_t;

/* Appends one element to a batch. */
void roster_add(buffer_t *out, const roster_user_t *user);
/* Reads the next element. Returns false at the end of the batch, or if it is malformed. */
bool roster_next(batch_t *roster, roster_user_t *out);

#endif

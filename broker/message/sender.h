/* sender.h: the authenticated identity behind a request, which the gateway passes to the state.
 *
 *   command = [0xc1 sender] request
 *   sender  = 1 | 2                   SENDER_LOCAL, SENDER_NODE
 *           | 3 key                   SENDER_USER, by its public key of 32 bytes
 *           | 4 size:u8 name          SENDER_USER, by its name; from cluster version 2 on
 *
 * From cluster version 4 on, 8 is added to the 3 or 4 of a guest.
 *
 * Blocks, queries and history requests use this format.
 * A client cannot forge a sender, because no MessagePack value begins with 0xc1 and the gateway
 * forwards only requests that it could decode.
 */
#ifndef DRAX_BROKER_SENDER_H
#define DRAX_BROKER_SENDER_H

#include "broker/curve.h"
#include "broker/limits.h"
#include "broker/pack/pack.h"

typedef enum {
    SENDER_ANYBODY = 0, /* a client of a listener without authentication */
    SENDER_LOCAL,       /* an administrator: a client of the local socket, or the host program */
    SENDER_NODE,        /* an administrator: a client that has the cluster secret file */
    SENDER_USER         /* the user who has `key` or `name`; the state knows which user that is */
} sender_kind_t;

/* No real user can have these names. */
#define SENDER_NAME_LOCAL "@local"
#define SENDER_NAME_NODE "@node"
#define SENDER_NAME_GUEST "@etcd"

/* Why the etcd port refuses a request without a sender while authentication is enabled. */
#define SENDER_NO_LOGIN_TEXT "authentication is enabled, and the request names no user"

typedef struct sender {
    sender_kind_t kind;
    /* Only for a SENDER_USER: a client of the etcd port while its logins are off. The rights of a
     * guest do not depend on `key` or `name`, which may belong to no user. */
    bool guest;
    uint8_t name_size; /* 0 unless it is a SENDER_USER that is identified by its name */
    union {
        curve_key_t key;
        uint8_t name[LIMIT_USER_NAME_BYTES]; /* padded with zeros */
    };
} sender_t;

/* The user called `name`, which must have 1 to LIMIT_USER_NAME_BYTES bytes. */
sender_t sender_named(slice_t name);
/* The name or the public key of a user, borrowed from `self`. Empty for the other kinds. */
slice_t sender_identity(const sender_t *self);
/* Compares like memcmp. A user's name and its public keys are different senders. */
int sender_compare(const sender_t *a, const sender_t *b);

/* Appends the sender's prefix, which is empty for SENDER_ANYBODY. */
void sender_write(buffer_t *out, const sender_t *self);
/* Removes the sender's prefix from `bytes`. If there is no complete and valid prefix, leaves
 * `bytes` unchanged and returns SENDER_ANYBODY. */
sender_t sender_take(slice_t *bytes);

#endif

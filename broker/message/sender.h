/* sender.h: the authenticated identity behind a request, which the gateway passes to the state.
 *
 *   command = [0xc1 kind:u8 [key]] request        key: 32 bytes, only for SENDER_USER
 *
 * Blocks, queries and history requests use this format. A client cannot forge a sender, because no
 * MessagePack value begins with 0xc1 and the gateway forwards only requests that it could decode.
 */
#ifndef DRAX_BROKER_SENDER_H
#define DRAX_BROKER_SENDER_H

#include "broker/curve.h"
#include "broker/pack/pack.h"

typedef enum {
    SENDER_ANYBODY = 0, /* a client of a listener without authentication */
    SENDER_LOCAL,       /* an administrator: a client of the local socket, or the host program */
    SENDER_NODE,        /* an administrator: a client that has the cluster secret file */
    SENDER_USER         /* the owner of `key`; the state knows which user that is */
} sender_kind_t;

/* No real user can have these names. */
#define SENDER_NAME_LOCAL "@local"
#define SENDER_NAME_NODE "@node"

typedef struct sender {
    sender_kind_t kind;
    curve_key_t key;
} sender_t;

/* Appends the sender's prefix, which is empty for SENDER_ANYBODY. */
void sender_write(buffer_t *out, const sender_t *self);
/* Removes the sender's prefix from `bytes`. If there is no complete and valid prefix, leaves
 * `bytes` unchanged and returns SENDER_ANYBODY. */
sender_t sender_take(slice_t *bytes);

#endif

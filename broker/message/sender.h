/* sender.h: who sent a request, as its gateway knows and tells the state.
 *
 *   command = [0xc1 kind:u8 [key]] request        key: 32 bytes, of SENDER_USER alone
 *
 * So in blocks, queries and questions about the past. No MessagePack begins with 0xc1, and a
 * gateway passes on only what it could decode: no client can name a sender itself.
 */
#ifndef DRAX_BROKER_SENDER_H
#define DRAX_BROKER_SENDER_H

#include "broker/curve.h"
#include "broker/pack/pack.h"

typedef enum {
    SENDER_ANYBODY = 0, /* at a listener without keys */
    SENDER_LOCAL,       /* at the socket in the home, or in the host program: an administrator */
    SENDER_NODE,        /* has the cluster's key file: likewise */
    SENDER_USER         /* has `key`; whose that is, the state knows */
} sender_kind_t;

/* In a form that no user's name has. */
#define SENDER_NAME_LOCAL "@local"
#define SENDER_NAME_NODE "@node"

typedef struct sender {
    sender_kind_t kind;
    curve_key_t key;
} sender_t;

/* Nothing for SENDER_ANYBODY. */
void sender_write(buffer_t *out, const sender_t *self);
/* Takes it off the front of `bytes`. What is no whole one stays there, and is SENDER_ANYBODY's. */
sender_t sender_take(slice_t *bytes);

#endif

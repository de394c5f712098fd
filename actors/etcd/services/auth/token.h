/* token.h: passwords and tokens (docs/reference/SECURITY.md).
 *
 * A derived password is a user's secret key, and a token names the matching public key, or the key
 * that stands for a chosen password (store/record/principal.h). So a login stores nothing, and its
 * token stops working when the user loses that key. A token is valid at every node, because the key
 * that signs it is derived from the cluster secrets. Use extends it beyond `expires_s`
 * (token_uses.h).
 *
 *   token = hexadecimal(public_key expires_s:u64 mac)
 *   mac   = HMAC-SHA256(signing key, public_key expires_s)
 *
 * There is one signing key for each `node` key pair. As with those pairs, the first one is used and
 * both are accepted, so tokens stay valid until the last step of a rotation.
 */
#ifndef DRAX_ACTORS_ETCD_TOKEN_H
#define DRAX_ACTORS_ETCD_TOKEN_H

#include "broker/keys/keys.h"
#include "broker/message/sender.h"
#include "broker/pack/payload.h"

#define TOKEN_MAC_BYTES 32u
#define TOKEN_TEXT_BYTES (2 * (CURVE_KEY_BYTES + sizeof(uint64_t) + TOKEN_MAC_BYTES) + 1)

/* A zeroed struct signs no token and accepts none. */
typedef struct token_keys {
    size_t count;
    uint8_t items[KEYS_AT_ONCE][TOKEN_MAC_BYTES];
} token_keys_t;

typedef struct token {
    curve_key_t key;
    uint64_t expires_s; /* seconds since 1970 */
    uint64_t id;        /* a part of the mac, which tells tokens apart; token_sign ignores it */
} token_t;

static inline sender_t token_sender(const token_t *token) {
    return (sender_t) {.kind = SENDER_USER, .key = token->key};
}

/* Computes the public key of a password, which is a secret key in hexadecimal or Z85. Returns false
 * for any other text. Whether a user has that public key is for the state to say. */
bool password_key(curve_key_t *public_key, slice_t password);

/* Derives the keys from the cluster secret file (keys_read). Returns 0, or DRAX_ECONFIG with
 * `detail`, in which case `self` is unchanged. */
int token_keys_load(token_keys_t *self, const char *path, bool any_mode, char *detail,
                    size_t detail_size);
/* Writes the token as NUL-terminated text. Returns false if there is no key or no memory. */
bool token_sign(const token_keys_t *keys, const token_t *token, char out[TOKEN_TEXT_BYTES]);
/* Returns false if the text is malformed, or was not signed with one of the keys. */
bool token_open(const token_keys_t *keys, slice_t text, token_t *out);
/* The alias of the token's lease (token_lease.h), or 0 if the token cannot be opened. The token's
 * holder cannot compute it, and so cannot revive the token by granting that lease. Only an
 * administrator can find it, in the list of leases. */
int64_t token_alias(const token_keys_t *keys, slice_t text);

#endif

/* pair.c: key pairs and their text form; see keys.h. */
#include <assert.h>
#include <string.h>
#include <zmq.h>

#include "broker/keys/keys.h"

#define Z85_DIGITS                                                                                 \
    "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-:+=^!/*?&<>()[]{}@%$#"

bool pair_generate(pair_t *out) {
    z85_t public_key, secret_key;
    return zmq_curve_keypair(public_key.text, secret_key.text) == 0 &&
           zmq_z85_decode(out->public_key.bytes, public_key.text) &&
           zmq_z85_decode(out->secret_key.bytes, secret_key.text);
}

bool pair_complete(pair_t *self) {
    z85_t derived;
    return zmq_curve_public(derived.text, keys_z85(&self->secret_key).text) == 0 &&
           zmq_z85_decode(self->public_key.bytes, derived.text);
}

bool pair_valid(const pair_t *self) {
    pair_t derived = *self;
    return pair_complete(&derived) && curve_compare(&derived.public_key, &self->public_key) == 0;
}

bool pairs_contain(const pairs_t *self, const curve_key_t *public_key) {
    assert(self->count <= KEYS_AT_ONCE);
    for (size_t i = 0; i < self->count; i++)
        if (curve_compare(&self->items[i].public_key, public_key) == 0)
            return true;
    return false;
}

z85_t keys_z85(const curve_key_t *key) {
    z85_t z85;
    /* Fails only for a wrong size. */
    (void) zmq_z85_encode(z85.text, key->bytes, sizeof key->bytes);
    return z85;
}

bool keys_text_parse(curve_key_t *out, const char *text, size_t size) {
    z85_t z85 = {""};
    if (size != sizeof z85.text - 1)
        return curve_hex_parse(out, text, size);
    memcpy(z85.text, text, size);
    return strspn(z85.text, Z85_DIGITS) == size && zmq_z85_decode(out->bytes, z85.text);
}

connect_keys_t keys_for_connecting(const keys_t *self, const pairs_t *listeners) {
    assert(listeners->count <= KEYS_AT_ONCE);
    connect_keys_t keys = {.own = self->node.items[0], .server_count = listeners->count};
    for (size_t i = 0; i < listeners->count; i++)
        keys.servers[i] = listeners->items[i].public_key;
    return keys;
}

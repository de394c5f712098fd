/* token.c: see token.h. */
#include "actors/etcd/services/auth/token.h"

#include <assert.h>
#include <endian.h>
#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <string.h>

#include "broker/error.h"

/* Keeps the signing key apart from any other use of the node's secret key. */
#define DERIVATION_LABEL "drax etcd token 1"
#define CLAIM_BYTES (CURVE_KEY_BYTES + sizeof(uint64_t))
#define TOKEN_BYTES (CLAIM_BYTES + TOKEN_MAC_BYTES)

static_assert(TOKEN_MAC_BYTES == CURVE_KEY_BYTES, "both are keys for mac_compute");

bool password_key(curve_key_t *public_key, slice_t password) {
    pair_t pair = {0};
    bool valid = keys_text_parse(&pair.secret_key, (const char *) password.data, password.size) &&
                 pair_complete(&pair);
    *public_key = pair.public_key;
    OPENSSL_cleanse(&pair, sizeof pair);
    return valid;
}

static bool mac_compute(const uint8_t *key, const void *data, size_t size, uint8_t *out) {
    return HMAC(EVP_sha256(), key, TOKEN_MAC_BYTES, data, size, out, NULL) != NULL;
}

int token_keys_load(token_keys_t *self, const char *path, bool any_mode, char *detail,
                    size_t detail_size) {
    keys_t secrets;
    token_keys_t derived = {0};
    int rc = keys_read(&secrets, path, any_mode, detail, detail_size);
    for (; rc == 0 && derived.count < secrets.node.count; derived.count++) {
        if (mac_compute(secrets.node.items[derived.count].secret_key.bytes, DERIVATION_LABEL,
                        strlen(DERIVATION_LABEL), derived.items[derived.count]))
            continue;
        snprintf(detail, detail_size, "%s: OpenSSL cannot compute HMAC-SHA256", path);
        rc = DRAX_ECONFIG;
    }
    OPENSSL_cleanse(&secrets, sizeof secrets);
    if (rc == 0)
        *self = derived;
    return rc;
}

bool token_sign(const token_keys_t *keys, const token_t *token, char out[TOKEN_TEXT_BYTES]) {
    uint8_t bytes[TOKEN_BYTES];
    const uint64_t expires_s = htobe64(token->expires_s);
    memcpy(bytes, token->key.bytes, CURVE_KEY_BYTES);
    memcpy(bytes + CURVE_KEY_BYTES, &expires_s, sizeof expires_s);
    return keys->count && mac_compute(keys->items[0], bytes, CLAIM_BYTES, bytes + CLAIM_BYTES) &&
           OPENSSL_buf2hexstr_ex(out, TOKEN_TEXT_BYTES, NULL, bytes, sizeof bytes, '\0');
}

static bool hex_parse(slice_t text, uint8_t out[TOKEN_BYTES]) {
    if (text.size != 2 * TOKEN_BYTES)
        return false;
    for (size_t i = 0; i < TOKEN_BYTES; i++) {
        int high = OPENSSL_hexchar2int(text.data[2 * i]);
        int low = OPENSSL_hexchar2int(text.data[2 * i + 1]);
        if (high < 0 || low < 0)
            return false;
        out[i] = (uint8_t) (high << 4 | low);
    }
    return true;
}

/* Returns the key that has signed the token, or NULL. */
static const uint8_t *signature_check(const token_keys_t *keys, slice_t text,
                                      uint8_t bytes[TOKEN_BYTES]) {
    uint8_t mac[TOKEN_MAC_BYTES];
    if (!hex_parse(text, bytes))
        return NULL;
    for (size_t i = 0; i < keys->count; i++)
        if (mac_compute(keys->items[i], bytes, CLAIM_BYTES, mac) &&
            CRYPTO_memcmp(mac, bytes + CLAIM_BYTES, sizeof mac) == 0)
            return keys->items[i];
    return NULL;
}

static uint64_t number_read(const uint8_t *bytes) {
    uint64_t number;
    memcpy(&number, bytes, sizeof number);
    return be64toh(number);
}

bool token_open(const token_keys_t *keys, slice_t text, token_t *out) {
    uint8_t bytes[TOKEN_BYTES];
    if (!signature_check(keys, text, bytes))
        return false;
    memcpy(out->key.bytes, bytes, CURVE_KEY_BYTES);
    out->expires_s = number_read(bytes + CURVE_KEY_BYTES);
    out->id = number_read(bytes + CLAIM_BYTES);
    return true;
}

int64_t token_alias(const token_keys_t *keys, slice_t text) {
    uint8_t bytes[TOKEN_BYTES], mac[TOKEN_MAC_BYTES];
    const uint8_t *key = signature_check(keys, text, bytes);
    if (!key || !mac_compute(key, bytes, sizeof bytes, mac))
        return 0;
    /* It is positive, as etcd's ids are, and above every lease number. */
    return (int64_t) (number_read(mac) >> 2 | UINT64_C(1) << 62);
}

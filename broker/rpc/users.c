/* users.c: decodes the parameters of the user methods: names, public keys and directories. */
#include <string.h>

#include "broker/error.h"
#include "broker/limits.h"
#include "broker/pack/unpack.h"
#include "broker/rpc/internal.h"

/* Unlike isalnum, this does not depend on the locale. */
static bool is_alphanumeric(uint8_t byte) {
    return (byte >= '0' && byte <= '9') || ((byte | 0x20) >= 'a' && (byte | 0x20) <= 'z');
}

bool rpc_name_valid(slice_t name) {
    if (!name.size || name.size > LIMIT_USER_NAME_BYTES || !is_alphanumeric(name.data[0]))
        return false;
    for (size_t i = 1; i < name.size; i++)
        if (!is_alphanumeric(name.data[i]) && !(name.data[i] && strchr("._-@", name.data[i])))
            return false;
    return true;
}

bool rpc_string_next(slice_t *list, slice_t *out) {
    item_t item;
    if (unpack_item(list, &item) != 0 || (item.type != ITEM_STR && item.type != ITEM_BIN))
        return false;
    *out = item.bytes;
    return true;
}

/* Refuses empty strings, because an unset variable in a script must not grant the whole store. */
static int strings_decode(slice_t *rest, size_t most, size_t longest, slice_t *out) {
    item_t list;
    slice_t each;
    if (unpack_item(rest, &list) != 0 || list.type != ITEM_ARRAY || list.count > most)
        return DRAX_EPROTO;
    *out = *rest;
    for (size_t i = 0; i < list.count; i++)
        if (!rpc_string_next(rest, &each) || !each.size || each.size > longest)
            return DRAX_EPROTO;
    out->size -= rest->size;
    return 0;
}

int rpc_public_keys_decode(slice_t *rest, slice_t *out) {
    curve_key_t key;
    int rc = strings_decode(rest, LIMIT_USER_KEYS, CURVE_HEX_DIGITS, out);
    for (slice_t list = *out, each; rc == 0 && rpc_string_next(&list, &each);)
        rc = curve_hex_parse(&key, each.data, each.size) ? 0 : DRAX_EPROTO;
    return rc;
}

int rpc_directories_decode(slice_t *rest, slice_t *out) {
    return strings_decode(rest, LIMIT_USER_GRANTS, LIMIT_GRANT_BYTES, out);
}

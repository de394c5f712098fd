/* users.c: decodes the parameters of the methods for users and roles. */
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "broker/error.h"
#include "broker/limits.h"
#include "broker/message/message.h"
#include "broker/pack/unpack.h"
#include "broker/rpc/internal.h"

#define BCRYPT_COST_MIN 4
#define BCRYPT_HEAD_BYTES 7u /* such as $2a$10$ */

/* ---- names ---- */

/* Unlike isalnum, this does not depend on the locale. */
static bool is_alphanumeric(uint8_t byte) {
    return (byte >= '0' && byte <= '9') || ((byte | 0x20) >= 'a' && (byte | 0x20) <= 'z');
}

/* The rule before cluster version 3. */
static bool name_is_simple(slice_t name) {
    if (!is_alphanumeric(name.data[0]))
        return false;
    for (size_t i = 1; i < name.size; i++)
        if (!is_alphanumeric(name.data[i]) && !(name.data[i] && strchr("._-@", name.data[i])))
            return false;
    return true;
}

static bool name_valid(slice_t name, size_t longest) {
    if (!name.size || name.size > longest || name.data[0] == '@' ||
        !utf8_valid(name.data, name.size))
        return false;
    for (size_t i = 0; i < name.size; i++) {
        uint8_t byte = name.data[i];
        bool c1_control = byte == 0xc2 && name.data[i + 1] < 0xa0; /* U+0080 to U+009F */
        if (byte < ' ' || byte == 0x7f || c1_control)
            return false;
    }
    return true;
}

bool rpc_name_valid(slice_t name) {
    return name_valid(name, LIMIT_USER_NAME_BYTES);
}

bool rpc_role_valid(slice_t name) {
    return name_valid(name, LIMIT_ROLE_NAME_BYTES);
}

shown_name_t rpc_name_shown(slice_t name) {
    static const size_t escape_bytes = sizeof "\\xHH";
    shown_name_t out = {""};
    for (size_t i = 0, at = 0; i < name.size && at + escape_bytes <= sizeof out.text; i++) {
        uint8_t byte = name.data[i];
        if (byte > ' ' && byte <= '~' && byte != '\\')
            out.text[at++] = (char) byte;
        else
            at += (size_t) snprintf(out.text + at, escape_bytes, "\\x%02x", byte);
    }
    return out;
}

int rpc_user_decode(slice_t *rest, request_t *out) {
    if (!rpc_string_next(rest, &out->key) || !rpc_name_valid(out->key))
        return DRAX_EPROTO;
    if (!name_is_simple(out->key) && out->level < CLUSTER_VERSION_3)
        out->level = CLUSTER_VERSION_3; /* a read just finds no such user */
    return 0;
}

/* ---- passwords and rights ---- */

static bool is_digit(uint8_t byte) {
    return byte >= '0' && byte <= '9';
}

bool rpc_password_hash_valid(slice_t hash) {
    const uint8_t *text = hash.data;
    if (hash.size != LIMIT_PASSWORD_HASH_BYTES || text[0] != '$' || text[1] != '2' ||
        (text[2] != 'a' && text[2] != 'b' && text[2] != 'y') || text[3] != '$' ||
        !is_digit(text[4]) || !is_digit(text[5]) || text[6] != '$')
        return false;
    for (size_t i = BCRYPT_HEAD_BYTES; i < hash.size; i++)
        if (!is_alphanumeric(text[i]) && text[i] != '.' && text[i] != '/')
            return false;
    int cost = 10 * (text[4] - '0') + (text[5] - '0');
    return cost >= BCRYPT_COST_MIN && cost <= (int) LIMIT_PASSWORD_COST;
}

const char *rpc_right_name(bool read, bool write) {
    assert(read || write);
    if (!write)
        return "read";
    return read ? "write" : "write_only";
}

int rpc_right_decode(slice_t *rest, request_t *out) {
    slice_t name;
    if (!rpc_string_next(rest, &name))
        return DRAX_EPROTO;
    bool both = rpc_name_is(name, rpc_right_name(true, true));
    out->may_read = both || rpc_name_is(name, rpc_right_name(true, false));
    out->may_write = both || rpc_name_is(name, rpc_right_name(false, true));
    return out->may_read || out->may_write ? 0 : DRAX_EPROTO;
}

/* ---- lists ---- */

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

int rpc_roles_decode(slice_t *rest, slice_t *out) {
    int rc = strings_decode(rest, LIMIT_USER_ROLES, LIMIT_ROLE_NAME_BYTES, out);
    for (slice_t list = *out, each; rc == 0 && rpc_string_next(&list, &each);)
        rc = rpc_role_valid(each) ? 0 : DRAX_EPROTO;
    return rc;
}

int rpc_directories_decode(slice_t *rest, slice_t *out) {
    return strings_decode(rest, LIMIT_USER_GRANTS, LIMIT_GRANT_BYTES, out);
}

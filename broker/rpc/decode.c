/* decode.c: a client's payload to a request_t, by the rules of docs/reference/PROTOCOL.md.
 *
 *   payload = request | response | notification
 *   request = [0, msgid, method, [positional..., {options}?]]
 *   response = [1, any, any, any]              ignored
 *   notification = [2, "credit", [watch, n]]    any other is ignored
 *
 * Invariants
 *  1. The outcome depends on the bytes alone, so every node decodes a command in the log alike.
 *  2. Nothing is allocated; slices point into the payload.
 *  3. The pre-scan has accepted the whole payload before anything but the msgid and the method is
 *     looked at.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/address.h"
#include "broker/base/decimal.h"
#include "broker/base/minmax.h"
#include "broker/error.h"
#include "broker/limits.h"
#include "broker/message/message.h"
#include "broker/pack/unpack.h"
#include "broker/rpc/internal.h"

#define REFUSED_NAME_BYTES 40u
#define RAISE_MAX (UINT64_C(1) << 52) /* leaves as many revisions for later writes */
#define CREDIT_NAME "credit"

static int head_decode(slice_t *rest, size_t *arity, request_t *out);
static int notification_decode(slice_t rest, size_t arity, request_t *out, rpc_error_t *error);
static int positional_decode(slice_t *rest, param_t param, request_t *out, rpc_error_t *error);
static int options_decode(slice_t *rest, size_t count, request_t *out, rpc_error_t *error);
static int options_check(const request_t *out, rpc_error_t *error);

static int refuse(rpc_error_t *error, rpc_code_t code, const char *text) {
    error->code = code;
    snprintf(error->text, sizeof error->text, "%s", text);
    return DRAX_EPROTO;
}

int rpc_invalid(rpc_error_t *error, const char *text) {
    return refuse(error, RPC_INVALID_ARGUMENT, text);
}

/* As rpc_invalid(), with the offending name where it can be shown. */
static int name_refuse(rpc_error_t *error, rpc_code_t code, const char *text, slice_t name) {
    bool printable = name.size > 0 && name.size <= REFUSED_NAME_BYTES;
    for (size_t i = 0; printable && i < name.size; i++)
        printable = name.data[i] > ' ' && name.data[i] <= '~';
    error->code = code;
    if (printable)
        snprintf(error->text, sizeof error->text, "%s: %.*s", text, (int) name.size,
                 (const char *) name.data);
    else
        snprintf(error->text, sizeof error->text, "%s", text);
    return DRAX_EPROTO;
}

void rpc_version_need(request_t *request, unsigned version) {
    if (request->version < version)
        request->version = version;
    if (request->level < version)
        request->level = version;
}

/* `rest` starts at the method. Only a txn needs more levels, for the transactions inside it. */
static size_t nesting_limit(slice_t rest) {
    item_t method;
    bool txn = unpack_item(&rest, &method) == 0 && method.type == ITEM_STR &&
               rpc_name_is(method.bytes, method_name(METHOD_TXN));
    return txn ? LIMIT_TXN_NESTING : LIMIT_NESTING;
}

int request_decode(slice_t payload, request_t *out, rpc_error_t *error) {
    memset(out, 0, sizeof *out);
    slice_t rest = payload;
    size_t arity, used;
    /* The msgid is read first: it is echoed even when what follows it is damaged. */
    int head = head_decode(&rest, &arity, out);
    int rc = pack_scan(payload, nesting_limit(rest), LIMIT_ELEMENTS, &used);
    if (rc == DRAX_ETOOLARGE)
        return rpc_invalid(
            error, "the message is nested too deeply, or declares more data than it contains");
    if (rc != 0)
        return rpc_invalid(error, "the payload is not a MessagePack message");
    if (used != payload.size)
        return rpc_invalid(error, "unexpected bytes follow the message");
    if (head != 0)
        return rpc_invalid(error, "not a MessagePack-RPC message");
    if (out->kind == RPC_NOTIFICATION)
        return notification_decode(rest, arity, out, error);
    if (arity != 4)
        return rpc_invalid(error, "a request or a response must have four elements");
    if (out->kind == RPC_RESPONSE)
        return DRAX_EAGAIN;
    return rpc_call_decode(&rest, out, error);
}

int command_decode(slice_t command, request_t *out, rpc_error_t *error) {
    sender_t sender = sender_take(&command);
    int rc = request_decode(command, out, error);
    out->sender = sender;
    return rc;
}

/* Reads [kind, and the msgid of a request; leaves `rest` behind what it read. */
static int head_decode(slice_t *rest, size_t *arity, request_t *out) {
    item_t item;
    if (unpack_item(rest, &item) != 0 || item.type != ITEM_ARRAY)
        return DRAX_EPROTO;
    *arity = item.count;
    if (unpack_item(rest, &item) != 0 || item.type != ITEM_UINT || item.number > RPC_NOTIFICATION)
        return DRAX_EPROTO;
    out->kind = (rpc_kind_t) item.number;
    if (out->kind != RPC_REQUEST)
        return 0;
    if (unpack_item(rest, &item) != 0 || item.type != ITEM_UINT || item.number > UINT32_MAX)
        return DRAX_EPROTO;
    out->msgid = (uint32_t) item.number;
    return 0;
}

/* `method, params`: the positional parameters, then perhaps a map of options. */
int rpc_call_decode(slice_t *rest, request_t *out, rpc_error_t *error) {
    item_t item;
    if (unpack_item(rest, &item) != 0 || item.type != ITEM_STR)
        return rpc_invalid(error, "the method must be a string: encode it as str, not as bin");
    slice_t name = item.bytes;
    if (unpack_item(rest, &item) != 0 || item.type != ITEM_ARRAY)
        return rpc_invalid(error, "the parameters must be an array");
    out->method = method_find(name);
    if (out->method == METHOD_UNKNOWN)
        return name_refuse(error, RPC_UNKNOWN_METHOD, "unknown method", name);

    const method_spec_t *spec = method_spec(out->method);
    size_t left = item.count;
    rpc_version_need(out, spec->version);
    for (size_t i = 0; i < METHOD_POSITIONAL_MAX && spec->positional[i] != PARAM_NONE; i++) {
        slice_t peek = *rest;
        bool optional = spec->positional[i] == PARAM_ID_OR_NIL;
        bool none = left == 0 || (unpack_item(&peek, &item) == 0 && item.type == ITEM_MAP);
        if (none && optional)
            continue;
        if (none)
            return rpc_invalid(error, "a parameter is missing");
        int rc = positional_decode(rest, spec->positional[i], out, error);
        if (rc != 0)
            return rc;
        left--;
    }
    if (left == 0)
        return options_check(out, error);
    bool last = left == 1 && unpack_item(rest, &item) == 0;
    if (last && (item.type == ITEM_ARRAY || item.type == ITEM_NIL))
        return rpc_invalid(error, "the options must be a map, not an array or nil: leave them out "
                                  "if they are empty");
    if (!last || item.type != ITEM_MAP)
        return rpc_invalid(error, "too many parameters");
    return options_decode(rest, item.count, out, error);
}

int rpc_bytes_decode(slice_t *rest, size_t min, size_t max, slice_t *out) {
    item_t item;
    if (unpack_item(rest, &item) != 0 || (item.type != ITEM_STR && item.type != ITEM_BIN) ||
        item.bytes.size < min || item.bytes.size > max)
        return DRAX_EPROTO;
    *out = item.bytes;
    return 0;
}

static int uint_decode(slice_t *rest, uint64_t min, uint64_t max, uint64_t *out) {
    item_t item;
    if (unpack_item(rest, &item) != 0 || item.type != ITEM_UINT || item.number < min ||
        item.number > max)
        return DRAX_EPROTO;
    *out = item.number;
    return 0;
}

int rpc_alias_decode(slice_t *rest, uint64_t *out) {
    item_t item;
    if (unpack_item(rest, &item) != 0 || item.type != ITEM_BIN || item.bytes.size != sizeof *out)
        return DRAX_EPROTO;
    *out = 0;
    for (size_t i = 0; i < sizeof *out; i++)
        *out = *out << 8 | item.bytes.data[i];
    return 0;
}

/* A lease's number, or its alias. */
static int lease_decode(slice_t *rest, request_t *out) {
    slice_t peek = *rest;
    out->by_alias = rpc_alias_decode(&peek, &out->lease) == 0 && out->lease != 0;
    if (!out->by_alias)
        return uint_decode(rest, 1, LIMIT_INTEGER, &out->lease);
    *rest = peek;
    rpc_version_need(out, LEVEL_BOUNDS);
    return 0;
}

static int bool_decode(slice_t *rest, bool *out) {
    item_t item;
    if (unpack_item(rest, &item) != 0 || item.type != ITEM_BOOL)
        return DRAX_EPROTO;
    *out = item.number != 0;
    return 0;
}

static int notification_decode(slice_t rest, size_t arity, request_t *out, rpc_error_t *error) {
    item_t method, params;
    if (arity != 3 || unpack_item(&rest, &method) != 0 || method.type != ITEM_STR ||
        unpack_item(&rest, &params) != 0 || params.type != ITEM_ARRAY)
        return rpc_invalid(error, "a notification must be [2, method, [params]]");
    bool credit = method.bytes.size == strlen(CREDIT_NAME) &&
                  memcmp(method.bytes.data, CREDIT_NAME, method.bytes.size) == 0;
    if (!credit || params.count != 2 || uint_decode(&rest, 1, LIMIT_INTEGER, &out->watch) != 0 ||
        uint_decode(&rest, 1, LIMIT_INTEGER, &out->credit) != 0)
        out->credit = 0; /* nobody waits for an answer to a notification */
    return DRAX_EAGAIN;
}

static bool nil_take(slice_t *rest) {
    slice_t peek = *rest;
    item_t item;
    if (unpack_item(&peek, &item) != 0 || item.type != ITEM_NIL)
        return false;
    *rest = peek;
    return true;
}

/* Where others can connect to: HOST:PORT, and not the wildcard. */
static int addr_decode(slice_t *rest, slice_t *out) {
    item_t item;
    char text[LIMIT_ADDR_BYTES];
    if (unpack_item(rest, &item) != 0 || item.type != ITEM_STR || item.bytes.size >= sizeof text ||
        memchr(item.bytes.data, '\0', item.bytes.size))
        return DRAX_EPROTO;
    memcpy(text, item.bytes.data, item.bytes.size);
    text[item.bytes.size] = '\0';
    if (!address_valid(text) || address_wildcard(text))
        return DRAX_EPROTO;
    *out = item.bytes;
    return 0;
}

/* Nil stays an error, as in earlier releases, because a client could mean "no upper bound". */
int rpc_end_decode(slice_t *rest, slice_t *end, bool *single) {
    slice_t peek = *rest;
    bool has_end = true;
    *single = bool_decode(&peek, &has_end) == 0 && !has_end;
    if (!*single)
        return rpc_bytes_decode(rest, 0, LIMIT_KEY_BYTES, end);
    *rest = peek;
    return 0;
}

static int end_decode(slice_t *rest, request_t *out) {
    int rc = rpc_end_decode(rest, &out->end, &out->single);
    if (out->single)
        rpc_version_need(out, LEVEL_BOUNDS);
    return rc;
}

static int msgid_decode(slice_t *rest, request_t *out) {
    uint64_t number = 0;
    int rc = uint_decode(rest, 0, UINT32_MAX, &number);
    out->target = (uint32_t) number;
    return rc;
}

static int watches_decode(slice_t *rest, slice_t *out) {
    item_t list;
    uint64_t watch;
    *out = *rest;
    if (unpack_item(rest, &list) != 0 || list.type != ITEM_ARRAY ||
        list.count > LIMIT_CLIENT_WATCHES)
        return DRAX_EPROTO;
    for (size_t i = 0; i < list.count; i++)
        if (uint_decode(rest, 1, LIMIT_INTEGER, &watch) != 0)
            return DRAX_EPROTO;
    out->size -= rest->size;
    return 0;
}

static int fence_decode(slice_t *rest, request_t *out) {
    item_t item;
    if (unpack_item(rest, &item) != 0 || item.type != ITEM_ARRAY || item.count != 2)
        return DRAX_EPROTO;
    int rc = rpc_bytes_decode(rest, 1, LIMIT_KEY_BYTES, &out->fence_key);
    return rc == 0 ? uint_decode(rest, 0, LIMIT_INTEGER, &out->fence_token) : rc;
}

/* Reads an option that is true by default, and sets `*off` if it is false. */
static int off_decode(slice_t *rest, bool *off) {
    bool on = true;
    int rc = bool_decode(rest, &on);
    *off = !on;
    return rc;
}

static int alias_decode(slice_t *rest, request_t *out) {
    return rpc_alias_decode(rest, &out->alias) == 0 && out->alias ? 0 : DRAX_EPROTO;
}

static bool amount_valid(slice_t text) {
    int64_t amount;
    return decimal_parse(text, &amount);
}

/* ---- the rows of arguments.h ---- */

#define OFFSET(type, name) _Generic(((request_t *) 0)->name, type : offsetof(request_t, name))
#define FLAG(name) READ_FLAG, .field = OFFSET(bool, name)
#define NOT(name) READ_NOT, .field = OFFSET(bool, name)
#define INTEGER(name, min, max) READ_INTEGER, OFFSET(uint64_t, name), .least = (min), .most = (max)
#define STRING(name, min, max) READ_STRING, OFFSET(slice_t, name), .least = (min), .most = (max)
#define VALID(name, function) STRING(name, 0, SIZE_MAX), .valid = (function)
#define SLICE(name, function) READ_SLICE, OFFSET(slice_t, name), .slice = (function)
#define CUSTOM(function) READ_CUSTOM, .custom = (function)
#define GIVEN(name) .given = OFFSET(bool, name)
#define PARAM_ROW(id, ...) [PARAM_##id] = {__VA_ARGS__},
#define OPTION_ROW(id, ...) {__VA_ARGS__},

static const argument_t param_rows[] = {PARAMS_ALL(PARAM_ROW)};
static const argument_t option_rows[] = {OPTIONS_ALL(OPTION_ROW)};

static int argument_decode(const argument_t *row, slice_t *rest, request_t *out) {
    void *field = (char *) out + row->field;
    if (row->given)
        *(bool *) ((char *) out + row->given) = true;
    switch (row->reader) {
    case READ_FLAG:
        return bool_decode(rest, field);
    case READ_NOT:
        return off_decode(rest, field);
    case READ_INTEGER:
        return uint_decode(rest, row->least, row->most, field);
    case READ_STRING:
        if (rpc_bytes_decode(rest, (size_t) row->least, (size_t) row->most, field) != 0)
            return DRAX_EPROTO;
        return !row->valid || row->valid(*(slice_t *) field) ? 0 : DRAX_EPROTO;
    case READ_SLICE:
        return row->slice(rest, field);
    case READ_CUSTOM:
        break;
    }
    return row->custom(rest, out);
}

static int argument_refuse(const argument_t *row, rpc_error_t *error) {
    char least[24], most[24], type[96] = "true or false", text[sizeof error->text];
    snprintf(least, sizeof least, "%" PRIu64, row->least);
    snprintf(most, sizeof most, "%" PRIu64, row->most);
    if (row->most == LIMIT_INTEGER || row->most == UINT32_MAX)
        strcpy(most, row->most == LIMIT_INTEGER ? "2^53-1" : "2^32-1");
    if (row->reader == READ_INTEGER)
        snprintf(type, sizeof type, "an integer from %s to %s", least, most);
    if (row->reader == READ_STRING)
        snprintf(type, sizeof type, "a string of %s to %s bytes", row->least ? least : "up", most);
    snprintf(text, sizeof text, "%s must be %s", row->name, row->must_be ? row->must_be : type);
    return rpc_invalid(error, row->error ? row->error : text);
}

static int positional_decode(slice_t *rest, param_t param, request_t *out, rpc_error_t *error) {
    if (param == PARAM_COMPARES)
        return rpc_compares_decode(rest, out, error);
    if (param == PARAM_THEN)
        return rpc_operations_decode(rest, "then", &out->then, out, error);
    if (param == PARAM_ELSE)
        return rpc_operations_decode(rest, "else", &out->otherwise, out, error);
    const argument_t *row = &param_rows[param];
    if (row->may_be_nil && nil_take(rest))
        return 0;
    return argument_decode(row, rest, out) == 0 ? 0 : argument_refuse(row, error);
}

static const argument_t *option_find(slice_t name) {
    for (size_t i = 0; i < OPTION_ROWS; i++)
        if (rpc_name_is(name, option_rows[i].name))
            return &option_rows[i];
    return NULL;
}

static int options_decode(slice_t *rest, size_t count, request_t *out, rpc_error_t *error) {
    option_t accepted = method_spec(out->method)->options, seen = 0;
    for (size_t i = 0; i < count; i++) {
        item_t name;
        if (unpack_item(rest, &name) != 0 || name.type != ITEM_STR)
            return rpc_invalid(error, "the name of an option must be a string");
        const argument_t *row = option_find(name.bytes);
        option_t option = row ? UINT64_C(1) << (row - option_rows) : 0;
        if (!(accepted & option))
            return name_refuse(error, RPC_INVALID_ARGUMENT, "unknown option", name.bytes);
        if (seen & option)
            return name_refuse(error, RPC_INVALID_ARGUMENT, "option given twice", name.bytes);
        seen |= option;
        if (!nil_take(rest) && argument_decode(row, rest, out) != 0)
            return argument_refuse(row, error);
        rpc_version_need(out, row->version);
        out->level = MAX_OF(out->level, row->log_version);
        out->reads_alone |= row->reads_alone;
    }
    return options_check(out, error);
}

/* Rules that concern two options, and options that must be there. */
static int options_check(const request_t *out, rpc_error_t *error) {
    if (out->ttl_ms != 0 && out->lease != 0)
        return rpc_invalid(error, "ttl_ms and lease cannot be used together");
    if ((out->client.size != 0) != (out->seq != 0))
        return rpc_invalid(error, "client and seq must be given together");
    if (out->uncounted && out->count_only)
        return rpc_invalid(error, "count_only cannot be used with count: false");
    if (out->single && out->key.size == 0)
        return rpc_invalid(error, "if the end of a range is false, its start must be a key");
    if (out->view != 0 && out->revision != 0)
        return rpc_invalid(error, "the id of a view cannot be used with revision");
    if (out->keep_value && out->value.size != 0)
        return rpc_invalid(error, "the value must be empty with keep_value");
    if (out->keep_lease && (out->lease != 0 || out->ttl_ms != 0))
        return rpc_invalid(error, "keep_lease cannot be used with lease or ttl_ms");
    if (out->method == METHOD_LEASE_GET && !out->with_keys && (out->has_after || out->limit != 0))
        return rpc_invalid(error, "after and limit need the option with_keys");
    if (out->method == METHOD_REVISION_RAISE && out->revision > RAISE_MAX)
        return rpc_invalid(error, "the revision can be raised to at most 2^52");
    if (out->method == METHOD_LOCK && out->ttl_ms == 0)
        return rpc_invalid(error, "a lock needs ttl_ms");
    if (out->method == METHOD_ROLE_GRANT && !out->may_read && !out->may_write)
        return rpc_invalid(error, "role_grant needs the option right");
    if (out->method == METHOD_USER_REKEY && !out->public_keys.size)
        return rpc_invalid(error, "user_rekey needs the option keys, with at least one public key");
    return 0;
}

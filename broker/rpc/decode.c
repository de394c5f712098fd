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
#include <stdio.h>
#include <string.h>

#include "broker/address.h"
#include "broker/error.h"
#include "broker/limits.h"
#include "broker/message/message.h"
#include "broker/pack/unpack.h"
#include "broker/rpc/internal.h"

#define ID_MAX UINT32_MAX
#define REFUSED_NAME_BYTES 40u
#define RAISE_MAX (UINT64_C(1) << 52) /* leaves as many revisions for later writes */
#define LEASE_WANTED "a lease must be an integer from 1 to 2^53-1, or an alias of 8 bytes"
#define NAME_WANTED " bytes of UTF-8 without control characters, and must not start with @"
#define CREDIT_NAME "credit"

static int head_decode(slice_t *rest, size_t *arity, request_t *out);
static int notification_decode(slice_t rest, size_t arity, request_t *out, rpc_error_t *error);
static int positional_decode(slice_t *rest, param_t param, request_t *out, rpc_error_t *error);
static int options_decode(slice_t *rest, size_t count, request_t *out, rpc_error_t *error);
static bool *flag_find(option_t option, request_t *request);
static int option_decode(option_t option, slice_t *rest, request_t *out, const char **wanted);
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

static int flag_refuse(rpc_error_t *error, slice_t name) {
    error->code = RPC_INVALID_ARGUMENT;
    snprintf(error->text, sizeof error->text, "%.*s must be true or false", (int) name.size,
             (const char *) name.data);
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
        return rpc_invalid(error, "the method must be a string");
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
    if (left > 1 || unpack_item(rest, &item) != 0 || item.type != ITEM_MAP)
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

static int previous_decode(slice_t *rest, request_t *out) {
    if (nil_take(rest))
        return 0;
    out->has_previous = true;
    return uint_decode(rest, 1, LIMIT_INTEGER, &out->previous);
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

static int msgid_decode(slice_t *rest, uint32_t *out) {
    uint64_t number = 0;
    int rc = uint_decode(rest, 0, UINT32_MAX, &number);
    *out = (uint32_t) number;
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

static int positional_decode(slice_t *rest, param_t param, request_t *out, rpc_error_t *error) {
    int rc = 0;
    const char *wanted = "";
    switch (param) {
    case PARAM_KEY:
        wanted = "a key must be a string of 1 to 4096 bytes";
        rc = rpc_bytes_decode(rest, 1, LIMIT_KEY_BYTES, &out->key);
        break;
    case PARAM_DIRECTORY:
        wanted = "a directory must be a string of up to 4096 bytes";
        rc = rpc_bytes_decode(rest, 0, LIMIT_KEY_BYTES, &out->key);
        break;
    case PARAM_START:
    case PARAM_END:
        wanted = "the start and end of a range must be strings of up to 4096 bytes";
        rc = param == PARAM_END ? end_decode(rest, out)
                                : rpc_bytes_decode(rest, 0, LIMIT_KEY_BYTES, &out->key);
        break;
    case PARAM_VALUE:
        wanted = "a value must be a string";
        rc = rpc_bytes_decode(rest, 0, SIZE_MAX, &out->value);
        break;
    case PARAM_PREVIOUS:
        wanted = "previous must be nil or an index from 1 to 2^53-1";
        rc = previous_decode(rest, out);
        break;
    case PARAM_ID:
    case PARAM_ID_OR_NIL:
        wanted = "a member's id must be an integer from 1 to 2^32-1";
        if (param == PARAM_ID || !nil_take(rest))
            rc = uint_decode(rest, 1, ID_MAX, &out->id);
        break;
    case PARAM_ADDR:
    case PARAM_RAFT_ADDR:
        wanted = "an address must be a string HOST:PORT that others can connect to";
        rc = addr_decode(rest, param == PARAM_ADDR ? &out->addr : &out->raft_addr);
        break;
    case PARAM_LEASE:
        wanted = LEASE_WANTED;
        rc = lease_decode(rest, out);
        break;
    case PARAM_TTL_MS:
        wanted = "ttl_ms must be an integer from 1 to 2^53-1";
        rc = uint_decode(rest, 1, LIMIT_INTEGER, &out->ttl_ms);
        break;
    case PARAM_TOKEN:
        wanted = "a token must be an integer from 0 to 2^53-1";
        rc = uint_decode(rest, 0, LIMIT_INTEGER, &out->token);
        break;
    case PARAM_MSGID:
        wanted = "a msgid must be an integer from 0 to 2^32-1";
        rc = msgid_decode(rest, &out->target);
        break;
    case PARAM_COMPARES:
        return rpc_compares_decode(rest, out, error);
    case PARAM_THEN:
        return rpc_operations_decode(rest, "then", &out->then, out, error);
    case PARAM_ELSE:
        return rpc_operations_decode(rest, "else", &out->otherwise, out, error);
    case PARAM_SNAPSHOT:
    case PARAM_CHUNK:
        wanted = "a snapshot id and a chunk number must be integers from 0 to 2^53-1";
        rc = uint_decode(rest, 0, LIMIT_INTEGER,
                         param == PARAM_CHUNK ? &out->chunk : &out->snapshot);
        break;
    case PARAM_CHECK:
    case PARAM_LOG_INDEX:
        wanted = "a check id and a log index must be integers from 0 to 2^53-1";
        rc = uint_decode(rest, 0, LIMIT_INTEGER,
                         param == PARAM_CHECK ? &out->check : &out->log_index);
        break;
    case PARAM_WATCH:
        wanted = "a watch must be an integer from 1 to 2^53-1";
        rc = uint_decode(rest, 1, LIMIT_INTEGER, &out->watch);
        break;
    case PARAM_WATCHES:
        wanted = "watches must be an array of up to 16384 integers from 1 to 2^53-1";
        rc = watches_decode(rest, &out->watches);
        break;
    case PARAM_REVISION:
        wanted = "a revision must be an integer from 1 to 2^53-1";
        rc = uint_decode(rest, 1, LIMIT_INTEGER, &out->revision);
        break;
    case PARAM_NAME:
        wanted = "a user name has 1 to 64" NAME_WANTED;
        rc = rpc_user_decode(rest, out);
        break;
    case PARAM_ROLE:
        wanted = "a role name has 1 to 255" NAME_WANTED;
        rc = rpc_bytes_decode(rest, 0, SIZE_MAX, &out->role) || !rpc_role_valid(out->role);
        break;
    case PARAM_NONE:
        break;
    }
    return rc == 0 ? 0 : rpc_invalid(error, wanted);
}

static int options_decode(slice_t *rest, size_t count, request_t *out, rpc_error_t *error) {
    const method_spec_t *spec = method_spec(out->method);
    option_t seen = 0;
    for (size_t i = 0; i < count; i++) {
        item_t name;
        if (unpack_item(rest, &name) != 0 || name.type != ITEM_STR)
            return rpc_invalid(error, "the name of an option must be a string");
        option_t option = option_find(name.bytes) & spec->options;
        if (option == 0)
            return name_refuse(error, RPC_INVALID_ARGUMENT, "unknown option", name.bytes);
        if (seen & option)
            return name_refuse(error, RPC_INVALID_ARGUMENT, "option given twice", name.bytes);
        seen |= option;
        if (nil_take(rest))
            continue;
        const char *wanted = "";
        bool *flag = flag_find(option, out);
        if (flag && bool_decode(rest, flag) != 0)
            return flag_refuse(error, name.bytes);
        if (!flag && option_decode(option, rest, out, &wanted) != 0)
            return rpc_invalid(error, wanted);
    }
    out->reads_alone = seen & (OPTION_AS | OPTION_LIVES | OPTION_SIZES | OPTIONS_PROXY);
    if ((seen & OPTION_COUNT) && out->level < LEVEL_BOUNDS)
        out->level = LEVEL_BOUNDS;
    if (seen & OPTIONS_VERSION_2)
        rpc_version_need(out, LEVEL_BOUNDS);
    if (seen & OPTION_MAX_BYTES) /* a read may have it at any version */
        out->level = CLUSTER_VERSION_3;
    if (seen & OPTIONS_VERSION_3)
        rpc_version_need(out, CLUSTER_VERSION_3);
    return options_check(out, error);
}

static int fence_decode(slice_t *rest, request_t *out) {
    item_t item;
    if (unpack_item(rest, &item) != 0 || item.type != ITEM_ARRAY || item.count != 2)
        return DRAX_EPROTO;
    out->has_fence = true;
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

/* Returns the field of an option that is simply true or false, and NULL for any other option. */
static bool *flag_find(option_t option, request_t *request) {
    switch (option) {
    case OPTION_LIVES:
        return &request->lives;
    case OPTION_STALE:
        return &request->stale;
    case OPTION_KEYS_ONLY:
        return &request->keys_only;
    case OPTION_COUNT_ONLY:
        return &request->count_only;
    case OPTION_REVERSE:
        return &request->reverse;
    case OPTION_FORCE:
        return &request->force;
    case OPTION_ADMIN:
        return &request->admin;
    case OPTION_COMPACT:
        return &request->compact;
    case OPTION_BACKUP:
        return &request->backup;
    case OPTION_SHARED:
        return &request->shared;
    case OPTION_FULL:
        return &request->full;
    case OPTION_PIN:
        return &request->pin;
    case OPTION_PINNED:
        return &request->pinned;
    case OPTION_SIZES:
        return &request->sizes;
    case OPTION_WHOLE:
        return &request->whole;
    case OPTION_SHALLOW:
        return &request->shallow;
    case OPTION_PREVIOUS:
        return &request->with_previous;
    case OPTION_KEEP_VALUE:
        return &request->keep_value;
    case OPTION_KEEP_LEASE:
        return &request->keep_lease;
    case OPTION_WITH_KEYS:
        return &request->with_keys;
    default:
        return NULL;
    }
}

static int option_decode(option_t option, slice_t *rest, request_t *out, const char **wanted) {
    switch (option) {
    case OPTION_AS:
        *wanted = "the option as must be the name of a user";
        return rpc_bytes_decode(rest, 0, SIZE_MAX, &out->as) || !rpc_name_valid(out->as);
    case OPTION_COUNT:
        *wanted = "count must be true or false";
        return off_decode(rest, &out->uncounted);
    case OPTION_PAIRS:
        *wanted = "pairs must be true or false";
        return off_decode(rest, &out->no_pairs);
    case OPTION_CREDIT:
        *wanted = "credit must be an integer from 0 to 2^53-1";
        out->has_credit = true;
        return uint_decode(rest, 0, LIMIT_INTEGER, &out->credit);
    case OPTION_MAX_BYTES:
        *wanted = "max_bytes must be a positive integer";
        return uint_decode(rest, 1, LIMIT_INTEGER, &out->max_bytes);
    case OPTION_HEARTBEAT_MS:
        *wanted = "heartbeat_ms must be an integer from 100 to 10000";
        return uint_decode(rest, LIMIT_WATCH_IDLE_MIN_MS, LIMIT_WATCH_IDLE_MS, &out->heartbeat_ms);
    case OPTION_REVISION:
        *wanted = "revision must be an integer from 1 to 2^53-1";
        return uint_decode(rest, 1, LIMIT_INTEGER, &out->revision);
    case OPTION_LIMIT:
        *wanted = "limit must be an integer from 0 to 2^53-1";
        return uint_decode(rest, 0, LIMIT_INTEGER, &out->limit);
    case OPTION_AFTER:
        *wanted = "after must be a string of up to 4096 bytes";
        out->has_after = true;
        return rpc_bytes_decode(rest, 0, LIMIT_KEY_BYTES, &out->after);
    case OPTION_TTL_MS:
        *wanted = "ttl_ms must be an integer from 1 to 2^53-1";
        return uint_decode(rest, 1, LIMIT_INTEGER, &out->ttl_ms);
    case OPTION_LEASE:
        *wanted = LEASE_WANTED;
        return lease_decode(rest, out);
    case OPTION_ALIAS:
        *wanted = "alias must be a bin of 8 bytes, which are not all 0";
        return rpc_alias_decode(rest, &out->alias) || !out->alias;
    case OPTION_CLIENT:
        *wanted = "client must be a string of 1 to 32 bytes";
        return rpc_bytes_decode(rest, 1, LIMIT_CLIENT_ID_BYTES, &out->client);
    case OPTION_SEQ:
        *wanted = "seq must be an integer from 1 to 2^53-1";
        return uint_decode(rest, 1, LIMIT_INTEGER, &out->seq);
    case OPTION_FENCE:
        *wanted = "fence must be [key, token]";
        return fence_decode(rest, out);
    case OPTION_VALUE:
        *wanted = "a value must be a string";
        out->has_value = true;
        return rpc_bytes_decode(rest, 0, SIZE_MAX, &out->value);
    case OPTION_ID:
        *wanted = "id must be an integer from 1 to 2^32-1";
        return uint_decode(rest, 1, ID_MAX, &out->id);
    case OPTION_FROM:
        *wanted = "from must be a revision from 1 to 2^53-1";
        return uint_decode(rest, 1, LIMIT_INTEGER, &out->from);
    case OPTION_WAIT_MS:
        *wanted = "wait_ms must be an integer from 0 to 2^53-1";
        out->has_wait = true;
        return uint_decode(rest, 0, LIMIT_INTEGER, &out->wait_ms);
    case OPTION_KEYS:
        *wanted = "keys must be a list of up to 32 public keys, each 64 hexadecimal digits";
        return rpc_public_keys_decode(rest, &out->public_keys);
    case OPTION_ROLES:
        *wanted = "roles must be a list of up to 64 role names";
        return rpc_roles_decode(rest, &out->roles);
    case OPTION_PASSWORD_HASH:
        *wanted = "password_hash must be a bcrypt hash with a cost from 4 to 16";
        return rpc_bytes_decode(rest, 0, SIZE_MAX, &out->password_hash) ||
               !rpc_password_hash_valid(out->password_hash);
    case OPTION_RIGHT:
        *wanted = "right must be read, write or write_only";
        return rpc_right_decode(rest, out);
    case OPTION_READ:
    case OPTION_WRITE:
        *wanted = "read and write must be lists of up to 64 directories of 1 to 512 bytes; / means "
                  "all keys";
        return rpc_directories_decode(rest, option == OPTION_READ ? &out->read : &out->write);
    case OPTION_READ_PREFIX:
    case OPTION_WRITE_PREFIX:
        *wanted =
            "read_prefix and write_prefix must be lists of up to 64 prefixes of 1 to 512 bytes";
        return rpc_directories_decode(rest, option == OPTION_READ_PREFIX ? &out->read_prefix
                                                                         : &out->write_prefix);
    default:
        return DRAX_EPROTO;
    }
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

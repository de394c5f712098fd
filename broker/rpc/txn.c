/* txn.c: the lists of a transaction (grammar in rpc.h): checked when the request is decoded,
 * read again when it is applied. An operation is a call as any other, without client and seq.
 *
 * Checking and visiting descend into a nested transaction where they meet it, so they read each byte
 * once at any depth. Only txn_operation_next looks ahead for the ends of the nested lists, because
 * its caller runs one branch and skips the other.
 */
#include <stdio.h>
#include <string.h>

#include "broker/error.h"
#include "broker/limits.h"
#include "broker/message/message.h"
#include "broker/pack/unpack.h"
#include "broker/rpc/internal.h"

#define COMPARE_FIELDS 4u
#define OPERATION_FIELDS 2u
#define TXN_BRANCHES 2u
#define TXN_LISTS (1u + TXN_BRANCHES)

/* Reads a string that is one of `names`; its place among them, or -1. */
static int name_decode(slice_t *rest, const char *const *names, int count) {
    item_t item;
    if (unpack_item(rest, &item) != 0 || item.type != ITEM_STR)
        return -1;
    for (int i = 0; i < count; i++)
        if (rpc_name_is(item.bytes, names[i]))
            return i;
    return -1;
}

static bool fields_are(slice_t *rest, size_t count) {
    item_t item;
    return unpack_item(rest, &item) == 0 && item.type == ITEM_ARRAY && item.count == count;
}

/* ---- compares ---- */

static int operand_decode(slice_t *rest, compare_t *out, rpc_error_t *error) {
    if (out->target == COMPARE_VALUE)
        return rpc_bytes_decode(rest, 0, SIZE_MAX, &out->value) == 0
                   ? 0
                   : rpc_invalid(error, "the operand for value must be a string");
    if (out->target == COMPARE_ALIAS) {
        int rc = rpc_alias_decode(rest, &out->number);
        out->number = alias_rank(out->number);
        return rc == 0 ? 0 : rpc_invalid(error, "the operand for alias must be a bin of 8 bytes");
    }
    item_t item;
    if (unpack_item(rest, &item) != 0)
        return rpc_invalid(error, "a compare needs an operand");
    out->number = item.number;
    if (out->target == COMPARE_EXISTS)
        return item.type == ITEM_BOOL && out->op <= COMPARE_UNEQUAL
                   ? 0
                   : rpc_invalid(
                         error,
                         "a compare of exists needs the op = or != and the operand true or false");
    return item.type == ITEM_UINT && item.number <= LIMIT_INTEGER
               ? 0
               : rpc_invalid(error, "the operand must be an integer from 0 to 2^53-1");
}

/* Reads the head of a compare, and its key or its range. */
static int keys_decode(slice_t *rest, compare_t *out, rpc_error_t *error) {
    slice_t peek = *rest;
    bool has_end = fields_are(&peek, COMPARE_FIELDS + 1), single = !has_end;
    if (!fields_are(rest, COMPARE_FIELDS + has_end))
        return rpc_invalid(error, "a compare must be [key, target, op, operand] or "
                                  "[start, end, target, op, operand]");
    int rc = rpc_bytes_decode(rest, 0, LIMIT_KEY_BYTES, &out->key);
    if (rc == 0 && has_end && rpc_end_decode(rest, &out->end, &single) != 0)
        return rpc_invalid(error, "the end of a range must be a string of up to 4096 bytes");
    if (rc || (single && !out->key.size))
        return rpc_invalid(error, "a key must be a string of 1 to 4096 bytes");
    out->has_end = has_end;
    out->is_range = !single;
    return 0;
}

static int compare_decode(slice_t *rest, compare_t *out, rpc_error_t *error) {
    static const char *const targets[COMPARE_TARGETS] = {"index",   "version", "value", "exists",
                                                         "created", "lease",   "alias"};
    static const char *const ops[] = {"=", "!=", "<", ">"};
    *out = (compare_t){0};
    int rc = keys_decode(rest, out, error);
    if (rc)
        return rc;
    int target = name_decode(rest, targets, COMPARE_TARGETS);
    if (target < 0)
        return rpc_invalid(
            error,
            "a compare's target must be index, created, version, lease, alias, value or exists");
    int op = name_decode(rest, ops, 4);
    if (op < 0)
        return rpc_invalid(error, "a compare's op must be =, !=, < or >");
    out->target = (compare_target_t) target;
    out->op = (compare_op_t) op;
    return operand_decode(rest, out, error);
}

/* ---- operations ---- */

static method_t method_take(slice_t *rest) {
    item_t item;
    bool named = unpack_item(rest, &item) == 0 && item.type == ITEM_STR;
    return named ? method_find(item.bytes) : METHOD_UNKNOWN;
}

/* Takes a whole value off `rest`, without looking at what it means. */
static bool value_take(slice_t *rest, slice_t *out) {
    size_t size;
    if (pack_scan(*rest, LIMIT_TXN_NESTING, LIMIT_ELEMENTS, &size) != 0)
        return false;
    *out = (slice_t){rest->data, size};
    *rest = (slice_t){rest->data + size, rest->size - size};
    return true;
}

/* If `rest` begins with a nested transaction, moves it to the first of its three lists. */
static bool nested_enter(slice_t *rest) {
    slice_t peek = *rest;
    item_t name;
    bool nested = fields_are(&peek, OPERATION_FIELDS) && unpack_item(&peek, &name) == 0 &&
                  name.type == ITEM_STR && rpc_name_is(name.bytes, "txn") &&
                  fields_are(&peek, TXN_LISTS);
    if (nested)
        *rest = peek;
    return nested;
}

static int nested_decode(slice_t *rest, request_t *out, rpc_error_t *error) {
    out->method = METHOD_TXN;
    rpc_version_need(out, LEVEL_BOUNDS);
    bool taken = fields_are(rest, TXN_LISTS) && value_take(rest, &out->compares) &&
                 value_take(rest, &out->then) && value_take(rest, &out->otherwise);
    if (!taken)
        return rpc_invalid(error, "a nested txn takes compares, then and else, and no options");
    return 0;
}

/* The names of the methods that can be operations, each after a space. */
#define NAME_IN_TXN(name) " " name
#define NAME_NO_TXN(name)
#define NAME(number, id, name, handler, version, right, txn, ...) NAME_##txn(name)

static int operation_decode(slice_t *rest, request_t *out, rpc_error_t *error) {
    memset(out, 0, sizeof *out);
    if (!fields_are(rest, OPERATION_FIELDS))
        return rpc_invalid(error, "an operation must be [method, [parameters]]");
    slice_t params = *rest;
    method_t method = method_take(&params);
    if (method == METHOD_TXN) {
        *rest = params;
        return nested_decode(rest, out, error);
    }
    if (method == METHOD_UNKNOWN || !method_spec(method)->in_txn)
        return rpc_invalid(error, "the method of an operation must be one of:" METHODS_ALL(NAME));
    int rc = rpc_call_decode(rest, out, error);
    if (rc == 0 && out->client.size)
        rc = rpc_invalid(error, "client and seq belong on the transaction, not on an operation");
    if (rc == 0 && out->reads_alone) /* an older release would refuse the entry */
        rc = rpc_invalid(error,
                         "the options as, lives, sizes and view are not allowed in a transaction");
    return rc;
}

/* ---- lists ---- */

int txn_list_open(txn_list_t *out, slice_t list) {
    item_t item;
    out->rest = list;
    if (unpack_item(&out->rest, &item) != 0 || item.type != ITEM_ARRAY)
        return DRAX_EPROTO;
    out->left = item.count;
    return 0;
}

int txn_compare_next(txn_list_t *self, compare_t *out) {
    rpc_error_t error;
    if (self->left == 0)
        return 0;
    self->left--;
    int rc = compare_decode(&self->rest, out, &error);
    return rc == 0 ? 1 : rc;
}

int txn_operation_next(txn_list_t *self, request_t *out) {
    rpc_error_t error;
    if (self->left == 0)
        return 0;
    self->left--;
    int rc = operation_decode(&self->rest, out, &error);
    return rc == 0 ? 1 : rc;
}

/* ---- checking ---- */

/* Puts where it is before what is wrong. The outer places are left out if the text is too long. */
static int place_tell(rpc_error_t *error, const char *list, size_t at, int rc) {
    const rpc_error_t inner = *error;
    int size = snprintf(error->text, sizeof error->text, "%s[%zu]: %s", list, at, inner.text);
    if (size < 0 || (size_t) size >= sizeof error->text)
        *error = inner;
    return rc;
}

/* Each of these takes a list off `rest`, and tells the outermost `txn` what the list needs. */

static int compares_check(slice_t *rest, request_t *txn, rpc_error_t *error) {
    txn_list_t list;
    compare_t compare;
    if (txn_list_open(&list, *rest) != 0 || list.left > LIMIT_TXN_COMPARES)
        return rpc_invalid(error, "compares must be an array of up to 1024 elements");
    for (size_t at = 0; at < list.left; at++) {
        int rc = compare_decode(&list.rest, &compare, error);
        if (rc)
            return place_tell(error, "compares", at, rc);
        if (compare.target >= COMPARE_CREATED || compare.has_end)
            rpc_version_need(txn, LEVEL_BOUNDS);
    }
    *rest = list.rest;
    return 0;
}

bool request_deletes_all(const request_t *request) {
    if (request->method == METHOD_DELETE_TREE)
        return !request->key.size || (request->key.size == 1 && request->key.data[0] == '/');
    if (request->method == METHOD_DELETE_RANGE)
        return !request->key.size && !request->end.size && !request->single;
    return request->txn_deletes_all;
}

static int nested_check(slice_t *rest, unsigned depth, request_t *txn, rpc_error_t *error);

static int operation_check(slice_t *rest, request_t *txn, rpc_error_t *error) {
    request_t operation;
    int rc = operation_decode(rest, &operation, error);
    if (rc)
        return rc;
    txn->txn_writes |= request_kind(&operation) == METHOD_KIND_WRITE;
    txn->txn_deletes_all |= request_deletes_all(&operation);
    txn->level = operation.level > txn->level ? operation.level : txn->level;
    rpc_version_need(txn, operation.version);
    return 0;
}

/* `depth` is the number of transactions around the list. */
static int operations_check(slice_t *rest, const char *branch, unsigned depth, request_t *txn,
                            rpc_error_t *error) {
    txn_list_t list;
    if (txn_list_open(&list, *rest) != 0 || list.left > LIMIT_TXN_OPERATIONS)
        return rpc_invalid(error, "operations must be an array of up to 1024 elements");
    for (size_t at = 0; at < list.left; at++) {
        int rc = nested_enter(&list.rest) ? nested_check(&list.rest, depth + 1, txn, error)
                                          : operation_check(&list.rest, txn, error);
        if (rc)
            return place_tell(error, branch, at, rc);
    }
    *rest = list.rest;
    return 0;
}

static int nested_check(slice_t *rest, unsigned depth, request_t *txn, rpc_error_t *error) {
    if (depth > LIMIT_TXN_LEVELS)
        return rpc_invalid(error, "transactions can be nested up to 14 levels deep");
    txn->txn_nests = true;
    rpc_version_need(txn, LEVEL_BOUNDS);
    int rc = compares_check(rest, txn, error);
    if (rc == 0)
        rc = operations_check(rest, "then", depth, txn, error);
    return rc ? rc : operations_check(rest, "else", depth, txn, error);
}

int rpc_compares_decode(slice_t *rest, request_t *txn, rpc_error_t *error) {
    const slice_t start = *rest;
    int rc = compares_check(rest, txn, error);
    txn->compares = (slice_t){start.data, start.size - rest->size};
    return rc;
}

int rpc_operations_decode(slice_t *rest, const char *branch, slice_t *out, request_t *txn,
                          rpc_error_t *error) {
    const slice_t start = *rest;
    int rc = operations_check(rest, branch, 1, txn, error);
    *out = (slice_t){start.data, start.size - rest->size};
    return rc;
}

/* ---- visiting ---- */

/* These two also take a list off `rest`. It has been checked. */

static int compares_visit(slice_t *rest, txn_visit_fn *visit, void *hint) {
    txn_list_t list;
    compare_t compare;
    int rc = txn_list_open(&list, *rest);
    while (rc == 0 && txn_compare_next(&list, &compare) == 1) {
        const request_t read = {.method = compare.is_range ? METHOD_RANGE : METHOD_GET,
                                .key = compare.key,
                                .end = compare.end};
        rc = visit(hint, &read, true);
    }
    *rest = list.rest;
    return rc;
}

static int branch_visit(slice_t *rest, txn_visit_fn *visit, void *hint) {
    txn_list_t list;
    request_t operation;
    int rc = txn_list_open(&list, *rest);
    while (rc == 0 && list.left) {
        if (nested_enter(&list.rest)) {
            list.left--;
            rc = compares_visit(&list.rest, visit, hint);
            for (unsigned i = 0; rc == 0 && i < TXN_BRANCHES; i++)
                rc = branch_visit(&list.rest, visit, hint);
        } else {
            rc = txn_operation_next(&list, &operation);
            rc = rc == 1 ? visit(hint, &operation, false) : rc;
        }
    }
    *rest = list.rest;
    return rc;
}

int txn_visit(const request_t *txn, txn_visit_fn *visit, void *hint) {
    slice_t compares = txn->compares, then = txn->then, otherwise = txn->otherwise;
    int rc = compares_visit(&compares, visit, hint);
    if (rc == 0)
        rc = branch_visit(&then, visit, hint);
    return rc ? rc : branch_visit(&otherwise, visit, hint);
}

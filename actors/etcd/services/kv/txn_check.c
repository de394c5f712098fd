/* txn_check.c: see txn_check.h.
 *
 * The checks are in etcd's order, so that a request with several faults gets the same error. Nested
 * transactions can have thousands of writes, so duplicate keys are found by sorting.
 */
#include "actors/etcd/services/kv/txn_check.h"

#include <assert.h>
#include <stdlib.h>

#include "actors/etcd/services/kv/kv.h"
#include "broker/base/minmax.h"
#include "broker/limits.h"

/* ---- sizes and single operations ---- */

static const failure_t *operation_check(const Etcd__RequestOp *op) {
    if (put_of(op))
        return put_request_check(put_of(op));
    if (range_of(op))
        return range_of(op)->key.len ? NULL : &failure_empty_key;
    if (deletion_of(op))
        return deletion_of(op)->key.len ? NULL : &failure_empty_key;
    return &failure_key_not_found;
}

/* A list may have `room` items. A nested transaction gets what the longest list leaves of that. */
static const failure_t *lists_check(const Etcd__TxnRequest *txn, size_t room, unsigned level,
                                    size_t *operations) {
    static const failure_t too_deep = {GRPC_INVALID_ARGUMENT,
                                       "drax: transactions can be nested up to 14 levels deep"};
    size_t longest = MAX_OF(txn->n_success, txn->n_failure);
    longest = MAX_OF(txn->n_compare, longest);
    if (longest > room || txn_native_compares(txn) > LIMIT_TXN_COMPARES)
        return &failure_too_many_operations;
    if (level > LIMIT_TXN_LEVELS)
        return &too_deep;
    for (size_t i = 0; i < txn->n_compare; i++)
        if (!txn->compare[i]->key.len)
            return &failure_empty_key;
    const failure_t *failure = NULL;
    *operations += txn_width(txn);
    for (size_t i = 0; !failure && i < txn_width(txn); i++) {
        const Etcd__RequestOp *op = txn_operation(txn, i);
        failure = txn_of(op) ? lists_check(txn_of(op), room - longest, level + 1, operations)
                             : operation_check(op);
    }
    return failure;
}

/* ---- duplicate keys ----
 *
 * etcd checks a branch in steps: first its deletions, then each nested transaction as a whole, then
 * each put. A put is a duplicate if an earlier step has put or deleted its key.
 */

typedef struct write {
    slice_t key;
    const Etcd__DeleteRangeRequest *deletion; /* NULL: it is a put */
    size_t step;
} write_t;

/* Appends the writes of the operation at `out`, and returns their end. */
static write_t *writes_collect(const Etcd__RequestOp *op, size_t step, write_t *out) {
    if (put_of(op))
        *out++ = (write_t){slice_of(put_of(op)->key), NULL, step};
    else if (deletion_of(op))
        *out++ = (write_t){slice_of(deletion_of(op)->key), deletion_of(op), step};
    for (size_t i = 0; txn_of(op) && i < txn_width(txn_of(op)); i++)
        out = writes_collect(txn_operation(txn_of(op), i), step, out);
    return out;
}

/* By key, and then by step. */
static int write_compare(const void *left_item, const void *right_item) {
    const write_t *left = left_item, *right = right_item;
    int order = slice_compare(left->key, right->key);
    return order ? order : (int) left->step - (int) right->step;
}

/* `key` must not be less than the write's own key. As in etcd, the `range_end` "\0" is taken
 * literally here, so such a deletion conflicts with no put. */
static bool write_covers(const write_t *self, slice_t key) {
    if (self->deletion && self->deletion->range_end.len)
        return slice_compare(key, slice_of(self->deletion->range_end)) < 0;
    return slice_compare(self->key, key) == 0;
}

/* Goes through sorted writes, and remembers for each step the write that reaches furthest, until
 * the keys have passed it. */
static bool writes_overlap(const write_t *writes, const write_t *end) {
    const write_t *furthest[LIMIT_TXN_OPERATIONS + 1] = {NULL};
    for (const write_t *write = writes; write < end; write++) {
        for (size_t step = 0; !write->deletion && step < write->step; step++) {
            if (furthest[step] && write_covers(furthest[step], write->key))
                return true;
            furthest[step] = NULL;
        }
        const write_t *old = furthest[write->step];
        bool further = !old || !write_covers(old, write->key);
        if (!further && write->deletion && write->deletion->range_end.len)
            further = write_covers(write, write->key) &&
                      !write_covers(old, slice_of(write->deletion->range_end));
        if (further)
            furthest[write->step] = write;
    }
    return false;
}

/* `scratch` has room for all writes. */
static bool branch_has_duplicate(Etcd__RequestOp *const *ops, size_t count, write_t *scratch) {
    write_t *end = scratch;
    size_t step = 0;
    assert(count <= LIMIT_TXN_OPERATIONS);
    for (size_t i = 0; i < count; i++)
        if (!put_of(ops[i]))
            end = writes_collect(ops[i], txn_of(ops[i]) ? ++step : 0, end);
    for (size_t i = 0; i < count; i++)
        if (put_of(ops[i]))
            end = writes_collect(ops[i], ++step, end);
    qsort(scratch, (size_t) (end - scratch), sizeof *scratch, write_compare);
    return end - scratch > 1 && writes_overlap(scratch, end);
}

static bool has_duplicate(const Etcd__TxnRequest *txn, write_t *scratch) {
    for (size_t i = 0; i < txn_width(txn); i++) {
        const Etcd__TxnRequest *nested = txn_of(txn_operation(txn, i));
        if (nested && has_duplicate(nested, scratch))
            return true;
    }
    return branch_has_duplicate(txn->success, txn->n_success, scratch) ||
           branch_has_duplicate(txn->failure, txn->n_failure, scratch);
}

const failure_t *txn_check(const Etcd__TxnRequest *request, size_t max_operations,
                           size_t *operations) {
    *operations = 0;
    const failure_t *failure = lists_check(request, max_operations, 1, operations);
    if (failure || *operations < 2)
        return failure;
    write_t *scratch = malloc(*operations * sizeof *scratch);
    if (!scratch)
        return &failure_no_memory;
    bool duplicate = has_duplicate(request, scratch);
    free(scratch);
    return duplicate ? &failure_duplicate_key : NULL;
}

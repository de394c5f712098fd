/* txn.c: transactions (docs/PROTOCOL.md): compares, then one of two lists of operations, all of
 * them or none.
 *
 * An operation is applied as its method would be, and sees what those before it did. When one is
 * refused, the overlay and what the meta record counts go back to where they were.
 *
 * Invariants
 *  1. Either every operation succeeded and is kept, or nothing of the transaction is left, and its
 *     answer is the refusal.
 *  2. An answer has at most LIMIT_TXN_ANSWER_BYTES, and one transaction goes over at most
 *     LIMIT_TXN_KEYS keys; what a block answers is bounded through LIMIT_BLOCK_ANSWER_BYTES.
 */
#include "store/state/write.h"

#include <assert.h>

#include "broker/error.h"
#include "broker/pack/unpack.h"

#define WRITE_RESULT_BYTES 48u /* at most, of an operation that returns no key and no value */

/* ---- compares ---- */

static bool order_holds(compare_op_t op, int order) {
    switch (op) {
    case COMPARE_EQUAL:
        return order == 0;
    case COMPARE_UNEQUAL:
        return order != 0;
    case COMPARE_LESS:
        return order < 0;
    default:
        return order > 0;
    }
}

static int number_order(uint64_t a, uint64_t b) {
    return a < b ? -1 : a > b;
}

/* The number that a compare looks at. It is 0 if the key does not exist. */
static uint64_t target_number(compare_target_t target, const user_t *user) {
    if (!user->exists)
        return 0;
    switch (target) {
    case COMPARE_INDEX:
        return user->record.index;
    case COMPARE_VERSION:
        return user->record.version;
    case COMPARE_CREATED:
        return user->record.created;
    case COMPARE_LEASE:
        return user->record.lease;
    default:
        assert(target == COMPARE_EXISTS);
        return 1;
    }
}

static bool compare_holds(const compare_t *compare, const user_t *user) {
    if (compare->target != COMPARE_VALUE)
        return order_holds(compare->op,
                           number_order(target_number(compare->target, user), compare->number));
    if (!user->exists)
        return compare->op == COMPARE_UNEQUAL;
    return order_holds(compare->op, kv_key_compare(user->record.value, compare->value));
}

static int compares_check(state_t *self, slice_t compares, bool *hold) {
    txn_list_t list;
    compare_t compare;
    *hold = true;
    int rc = txn_list_open(&list, compares);
    if (rc)
        return rc;
    while (*hold && (rc = txn_compare_next(&list, &compare)) == 1) {
        user_t user;
        size_t bytes = compare.target == COMPARE_VALUE ? compare.value.size + 1 : 0;
        rc = user_start_load(self, compare.key, bytes, &user); /* they decide the order */
        if (rc)
            return rc;
        *hold = compare_holds(&compare, &user);
    }
    return rc < 0 ? rc : 0;
}

/* ---- operations ---- */

#define HANDLER_IN_TXN(number, handler) METHOD_HANDLER(write_handler_t, number, handler)
#define HANDLER_NO_TXN(number, handler)
#define HANDLER(number, id, name, handler, version, right, txn, ...) HANDLER_##txn(number, handler)

static int operation_apply(state_t *self, const request_t *operation, uint64_t time_ms,
                           buffer_t *out) {
    static write_handler_t *const handlers[METHOD_END] = {METHODS_WRITE(HANDLER)};
    if (method_kind(operation->method) == METHOD_KIND_READ)
        return query_answer(self, operation, time_ms, out);
    outcome_t outcome = {.code = RPC_OK};
    assert(handlers[operation->method]);
    write_handler_t *handler = handlers[operation->method];
    int rc = operation->with_previous ? previous_apply(self, handler, operation, &outcome, out)
                                      : handler(self, operation, &outcome);
    if (rc == 0 && !outcome.written)
        outcome_write(&outcome, operation, out);
    return rc;
}

/* Splits outcome bytes: true when they tell a success, with the map that it came to. */
static bool outcome_success(const buffer_t *outcome, slice_t *map) {
    item_t error;
    *map = (slice_t){outcome->data, outcome->size};
    return unpack_item(map, &error) == 0 && error.type == ITEM_NIL;
}

/* Applies one list after the other operation; `*kept` is false after a refusal, which then stands
 * in self->operation. Results go to `out`. */
static int operations_apply(state_t *self, txn_list_t *list, uint64_t time_ms, buffer_t *out,
                            bool *kept) {
    request_t operation;
    int rc;
    *kept = true;
    while ((rc = txn_operation_next(list, &operation)) == 1) {
        slice_t result;
        buffer_reset(&self->operation);
        rc = operation_apply(self, &operation, time_ms, &self->operation);
        if (rc == 0 && self->operation.failed)
            rc = DRAX_ENOMEM;
        if (rc == 0 && out->size + self->operation.size > LIMIT_TXN_ANSWER_BYTES)
            rc = DRAX_ETOOLARGE;
        if (rc == DRAX_ETOOLARGE) {
            buffer_reset(&self->operation);
            rpc_failure(&self->operation, RPC_TOO_LARGE,
                        "the transaction answers or goes over too much");
        } else if (rc) {
            return rc;
        }
        *kept = outcome_success(&self->operation, &result);
        if (!*kept)
            return 0;
        buffer_append(out, result.data, result.size);
    }
    return rc;
}

/* Writes the whole answer to self->outcome. `*kept` is false when that is a refusal. */
static int branch_apply(state_t *self, const request_t *request, uint64_t time_ms, bool *kept,
                        size_t *operations) {
    buffer_t *answer = &self->outcome;
    txn_list_t list;
    bool hold;
    int rc = compares_check(self, request->compares, &hold);
    if (rc == 0)
        rc = txn_list_open(&list, hold ? request->then : request->otherwise);
    if (rc)
        return rc;
    rpc_success(answer);
    pack_map(answer, 3);
    pack_str(answer, "succeeded");
    pack_bool(answer, hold);
    pack_str(answer, "results");
    pack_array(answer, list.left);
    *operations = list.left;
    self->keys_left = LIMIT_TXN_KEYS;
    rc = operations_apply(self, &list, time_ms, answer, kept);
    if (rc)
        return rc;
    if (*kept) {
        pack_str(answer, "revision");
        pack_uint(answer, self->meta.revision);
    } else {
        buffer_reset(answer);
        buffer_append(answer, self->operation.data, self->operation.size);
    }
    return answer->failed ? DRAX_ENOMEM : 0;
}

/* Can the answer be stored for a repetition? It always can if it only confirms writes: then it is
 * no larger than what the client had to send. */
static bool answer_storable(state_t *self, const request_t *request, size_t operations) {
    return !request->client.size || !state_bounded(self) ||
           self->outcome.size <= USAGE_SMALL_ANSWER_BYTES + operations * WRITE_RESULT_BYTES ||
           usage_answer_fits(self, request->client);
}

int txn_apply(state_t *self, const request_t *request, outcome_t *out) {
    size_t operations = 0;
    bool kept = false;
    if (self->results.size > LIMIT_BLOCK_ANSWER_BYTES) {
        *out = (outcome_t){.code = RPC_UNAVAILABLE,
                           .text = "too many large responses were requested at once"};
        return 0;
    }
    int rc = write_guard(self, request, &out->code);
    if (rc || out->code)
        return rc;
    savepoint_t before = changes_begin(self);
    rc = branch_apply(self, request, self->meta.time_ms, &kept, &operations);
    out->written = true;
    if (rc == 0 && kept && !answer_storable(self, request, operations)) {
        kept = false;
        buffer_reset(&self->outcome);
        *out = (outcome_t){.code = RPC_UNAVAILABLE,
                           .text = "too many large answers are stored for this user's retries; "
                                   "read large values outside of transactions that write"};
    }
    if (rc == 0 && kept)
        changes_keep(self);
    else
        changes_undo(self, &before);
    return rc;
}

/* ---- as a read ---- */

/* What a write would be refused for: its seq, and its fence. */
static int txn_guard(state_t *self, const request_t *request, outcome_t *out) {
    request_t owned = *request;
    self->author = principals_find(&self->principals, &request->sender);
    int rc = owned.client.size && self->author ? owned_name(self, &owned, self->client) : 0;
    self->author = &principal_anybody;
    if (rc == 0 && owned.client.size)
        rc = session_check(self, &owned, out);
    return rc || out->code ? rc : write_guard(self, request, &out->code);
}

int txn_answer(state_t *self, const request_t *request, uint64_t time_ms, buffer_t *out) {
    outcome_t refusal = {.code = RPC_OK};
    size_t operations;
    bool kept;
    assert(!request->txn_writes);
    buffer_reset(&self->outcome);
    int rc = txn_guard(self, request, &refusal);
    if (rc == 0 && refusal.code)
        outcome_write(&refusal, request, &self->outcome);
    else if (rc == 0)
        rc = branch_apply(self, request, time_ms, &kept, &operations);
    if (rc == 0)
        buffer_append(out, self->outcome.data, self->outcome.size);
    return rc == 0 && (out->failed || self->outcome.failed) ? DRAX_ENOMEM : rc;
}

/* txn.c: transactions (PROTOCOL.md): compares, then one of two lists of operations, all of
 * them or none.
 *
 * An operation is applied as its method would be, and sees what those before it did. When one is
 * refused, the overlay and what the meta record counts go back to where they were.
 *
 * Transactions may be nested. All compares see the state before the outermost one, so they are
 * evaluated first, and their results are kept for when the operations run.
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
#include "store/state/writes/compare.h"

#define WRITE_RESULT_BYTES 48u /* at most, of an operation that returns no key and no value */
#define NESTED_ELEMENTS 6u     /* at least, that a nested transaction has in a request */

typedef struct txn {
    state_t *state;
    uint64_t time_ms;
    uint64_t most_bytes; /* of the answer */
    /* Whether the compares held, for each transaction that runs, in the order of their starts. */
    bool held[1 + LIMIT_ELEMENTS / NESTED_ELEMENTS];
    size_t decided, started;
    size_t operations; /* in all the branches that were started */
} txn_t;

/* ---- choosing the branches ---- */

/* `nests` is false if the request is known to contain no transaction. */
static int branches_choose(txn_t *self, const request_t *request, bool nests) {
    txn_list_t list;
    request_t operation;
    assert(self->decided < sizeof self->held);
    bool *held = &self->held[self->decided++];
    int rc = compares_check(self->state, request->compares, held);
    if (rc || !nests)
        return rc;
    rc = txn_list_open(&list, *held ? request->then : request->otherwise);
    while (rc == 0 && txn_operation_next(&list, &operation) == 1)
        if (operation.method == METHOD_TXN)
            rc = branches_choose(self, &operation, true);
    return rc;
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
    assert(handlers[operation->method] && operation->method != METHOD_TXN);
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

/* Nesting lifts the limit on the number of operations, so a scan in a nested transaction counts as
 * the keys that would cost as much. */
static int nested_scan_take(state_t *state, const request_t *operation) {
    if (!method_scans(operation->method) || operation->single)
        return 0;
    if (state->keys_left < COST_SCAN_KEYS)
        return DRAX_ETOOLARGE;
    state->keys_left -= COST_SCAN_KEYS;
    return 0;
}

/* Appends the result to the answer. STATE_REFUSED: the refusal is in state->operation. */
static int operation_run(txn_t *self, const request_t *operation, bool nested) {
    state_t *state = self->state;
    slice_t result;
    buffer_reset(&state->operation);
    int rc = nested ? nested_scan_take(state, operation) : 0;
    if (rc == 0)
        rc = operation_apply(state, operation, self->time_ms, &state->operation);
    if (rc)
        return rc;
    if (state->operation.failed)
        return DRAX_ENOMEM;
    if (state->outcome.size + state->operation.size > self->most_bytes)
        return DRAX_ETOOLARGE;
    if (!outcome_success(&state->operation, &result))
        return STATE_REFUSED;
    buffer_append(&state->outcome, result.data, result.size);
    return 0;
}

/* Runs the branch that was chosen, and appends the transaction's result to the answer. */
static int branch_run(txn_t *self, const request_t *request, bool nested) {
    buffer_t *answer = &self->state->outcome;
    txn_list_t list;
    request_t operation;
    assert(self->started < self->decided);
    bool held = self->held[self->started++];
    int rc = txn_list_open(&list, held ? request->then : request->otherwise);
    if (rc)
        return rc;
    map_t map = map_begin(answer);
    map_bool(&map, "succeeded", held);
    pack_array(map_entry(&map, "results"), list.left);
    self->operations += list.left;
    while (rc == 0 && txn_operation_next(&list, &operation) == 1)
        rc = operation.method == METHOD_TXN ? branch_run(self, &operation, true)
                                            : operation_run(self, &operation, nested);
    map_uint(&map, "revision", self->state->meta.revision);
    return rc == 0 && nested && answer->size > self->most_bytes ? DRAX_ETOOLARGE : rc;
}

/* Writes the whole answer to state->outcome. `*kept` is false when that is a refusal. */
static int txn_run(state_t *state, const request_t *request, uint64_t time_ms, bool *kept,
                   size_t *operations) {
    buffer_t *answer = &state->outcome;
    txn_t txn; /* `held` is large, and is written before it is read */
    txn.state = state;
    txn.time_ms = time_ms;
    txn.most_bytes = request->max_bytes && request->max_bytes < LIMIT_TXN_ANSWER_BYTES
                         ? request->max_bytes
                         : LIMIT_TXN_ANSWER_BYTES;
    txn.decided = txn.started = txn.operations = 0;
    state->keys_left = LIMIT_TXN_KEYS;
    rpc_success(answer);
    int rc = branches_choose(&txn, request, request->txn_nests);
    if (rc == 0)
        rc = branch_run(&txn, request, false);
    *kept = rc == 0;
    *operations = txn.operations;
    if (!*kept)
        buffer_reset(answer);
    if (rc == DRAX_ETOOLARGE)
        rpc_failure(answer, RPC_TOO_LARGE, "the transaction answers or goes over too much");
    else if (rc == STATE_REFUSED)
        buffer_append(answer, state->operation.data, state->operation.size);
    else if (rc)
        return rc;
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
                           .reason = REASON_BUSY,
                           .text = "too many large responses were requested at once"};
        return 0;
    }
    int rc = write_guard(self, request, &out->code);
    if (rc || out->code)
        return rc;
    savepoint_t before = changes_begin(self);
    rc = txn_run(self, request, self->meta.time_ms, &kept, &operations);
    out->written = true;
    if (rc == 0 && kept && !answer_storable(self, request, operations)) {
        kept = false;
        buffer_reset(&self->outcome);
        *out = (outcome_t){.code = RPC_UNAVAILABLE,
                           .reason = REASON_NOT_STORABLE,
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
        rc = txn_run(self, request, time_ms, &kept, &operations);
    if (rc == 0)
        buffer_append(out, self->outcome.data, self->outcome.size);
    return rc == 0 && (out->failed || self->outcome.failed) ? DRAX_ENOMEM : rc;
}

/* txn.c: the method Txn, as one native transaction.
 *
 * A native transaction that writes cannot read at an older revision, because its outcome must not
 * depend on how much history a node keeps. But the past does not change, so such ranges are read
 * first. If one of them cannot be read, its branch is sent empty, and the call fails only if the
 * comparisons choose that branch.
 */
#include <stdlib.h>

#include "actors/etcd/services/kv.h"
#include "actors/etcd/services/reader.h"

#define OPERATIONS_MAX 128u /* comparisons, and operations in each branch: etcd's default */

typedef struct operation {
    const Etcd__RequestOp *request;
    selection_t selection; /* of a range */
    pair_list_t previous;  /* of a write */
    Etcd__ResponseOp response;
    Etcd__ResponseHeader header;
    union {
        Etcd__RangeResponse range;
        Etcd__PutResponse put;
        Etcd__DeleteRangeResponse deletion;
    };
} operation_t;

typedef struct branch {
    operation_t *operations;
    size_t count;
    const failure_t *failure; /* of a range at an older revision */
} branch_t;

typedef struct txn {
    reader_t reader;
    operation_t *operations; /* of both branches */
    size_t count;
    branch_t success, failure;
    size_t next;       /* the operations before it have read the past */
    size_t held_bytes; /* by the operations */
} txn_t;

static const Etcd__RangeRequest *range_of(const Etcd__RequestOp *op) {
    return op->request_case == ETCD__REQUEST_OP__REQUEST_REQUEST_RANGE ? op->request_range : NULL;
}

static const Etcd__PutRequest *put_of(const Etcd__RequestOp *op) {
    return op->request_case == ETCD__REQUEST_OP__REQUEST_REQUEST_PUT ? op->request_put : NULL;
}

static const Etcd__DeleteRangeRequest *deletion_of(const Etcd__RequestOp *op) {
    return op->request_case == ETCD__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE
               ? op->request_delete_range
               : NULL;
}

static bool reads_past(const Etcd__RequestOp *op) {
    return range_of(op) && range_of(op)->revision > 0;
}

/* ---- validation ---- */

static const failure_t *operation_check(const Etcd__RequestOp *op) {
    static const failure_t nested = {GRPC_UNIMPLEMENTED,
                                     "drax: a transaction inside a transaction is not supported"};
    if (put_of(op))
        return put_request_check(put_of(op));
    if (range_of(op))
        return range_of(op)->key.len ? NULL : &failure_empty_key;
    if (deletion_of(op))
        return deletion_of(op)->key.len ? NULL : &failure_empty_key;
    return op->request_case == ETCD__REQUEST_OP__REQUEST_REQUEST_TXN ? &nested
                                                                     : &failure_key_not_found;
}

/* As in etcd, the `range_end` "\0" is taken literally here, so such a deletion conflicts with no
 * put. */
static bool operation_writes(const Etcd__RequestOp *op, slice_t key) {
    const Etcd__DeleteRangeRequest *deletion = deletion_of(op);
    if (!deletion)
        return put_of(op) && slice_compare(slice_of(put_of(op)->key), key) == 0;
    int order = slice_compare(slice_of(deletion->key), key);
    if (!deletion->range_end.len)
        return order == 0;
    return order <= 0 && slice_compare(key, slice_of(deletion->range_end)) < 0;
}

static bool has_duplicate_key(Etcd__RequestOp *const *ops, size_t count) {
    for (size_t i = 0; i < count; i++)
        for (size_t j = 0; put_of(ops[i]) && j < count; j++)
            if (j != i && operation_writes(ops[j], slice_of(put_of(ops[i])->key)))
                return true;
    return false;
}

static const failure_t *compare_check(const Etcd__Compare *compare) {
    static const failure_t range = {
        GRPC_UNIMPLEMENTED, "drax: a comparison with range_end is not supported; compare each key"};
    if (!compare->key.len)
        return &failure_empty_key;
    return compare->range_end.len ? &range : NULL;
}

/* The checks are in etcd's order, so that a request with several faults gets the same error. */
static const failure_t *txn_check(const Etcd__TxnRequest *request) {
    const failure_t *failure = NULL;
    if (request->n_compare > OPERATIONS_MAX || request->n_success > OPERATIONS_MAX ||
        request->n_failure > OPERATIONS_MAX)
        return &failure_too_many_operations;
    for (size_t i = 0; !failure && i < request->n_compare; i++)
        failure = compare_check(request->compare[i]);
    for (size_t i = 0; !failure && i < request->n_success; i++)
        failure = operation_check(request->success[i]);
    for (size_t i = 0; !failure && i < request->n_failure; i++)
        failure = operation_check(request->failure[i]);
    if (!failure && (has_duplicate_key(request->success, request->n_success) ||
                     has_duplicate_key(request->failure, request->n_failure)))
        return &failure_duplicate_key;
    return failure;
}

/* ---- comparisons ---- */

static const char *const RELATIONS[] = {[ETCD__COMPARE__RESULT__EQUAL] = "=",
                                        [ETCD__COMPARE__RESULT__GREATER] = ">",
                                        [ETCD__COMPARE__RESULT__LESS] = "<",
                                        [ETCD__COMPARE__RESULT__NOT_EQUAL] = "!="};

static const struct {
    const char *name;
    Etcd__Compare__OperandCase operand;
} TARGETS[] = {
    [ETCD__COMPARE__TARGET__VERSION] = {"version", ETCD__COMPARE__OPERAND_VERSION},
    [ETCD__COMPARE__TARGET__CREATE] = {"created", ETCD__COMPARE__OPERAND_CREATE_REVISION},
    [ETCD__COMPARE__TARGET__MOD] = {"index", ETCD__COMPARE__OPERAND_MOD_REVISION},
    [ETCD__COMPARE__TARGET__VALUE] = {"value", ETCD__COMPARE__OPERAND_VALUE},
    [ETCD__COMPARE__TARGET__LEASE] = {"lease", ETCD__COMPARE__OPERAND_LEASE}};

/* An operand that belongs to another target counts as absent. */
static bool has_operand(const Etcd__Compare *compare) {
    return compare->operand_case == TARGETS[compare->target].operand;
}

static bool holds_for_zero(Etcd__Compare__Result relation, int64_t operand) {
    if (relation == ETCD__COMPARE__RESULT__GREATER)
        return 0 > operand;
    if (relation == ETCD__COMPARE__RESULT__LESS)
        return 0 < operand;
    return (operand == 0) == (relation == ETCD__COMPARE__RESULT__EQUAL);
}

/* The native comparison "!=" holds for a missing key, whereas none does in etcd. */
static void value_compare_encode(const Etcd__Compare *compare, encoder_t *out) {
    slice_t value = has_operand(compare) ? slice_of(compare->value) : slice_of_text("");
    encode_compare(out, slice_of(compare->key), "index", ">", 0);
    pack_array(&out->bytes, 4);
    pack_bin(&out->bytes, compare->key.data, compare->key.len);
    pack_str(&out->bytes, "value");
    pack_str(&out->bytes, RELATIONS[compare->result]);
    pack_bin(&out->bytes, value.data, value.size);
}

static bool is_value_compare(const Etcd__Compare *compare) {
    return compare->target == ETCD__COMPARE__TARGET__VALUE && compare->key.len <= LIMIT_KEY_BYTES;
}

/* A comparison with a negative operand, or of a key that is too long to exist, has a fixed result.
 * It is sent as a comparison that always or never holds. */
static void compare_encode(const Etcd__Compare *compare, encoder_t *out) {
    slice_t key = slice_of(compare->key);
    bool numeric = compare->target != ETCD__COMPARE__TARGET__VALUE;
    int64_t operand = numeric && has_operand(compare) ? compare->version : 0; /* any of the union */
    if (is_value_compare(compare)) {
        value_compare_encode(compare, out);
    } else if (operand >= 0 && key.size <= LIMIT_KEY_BYTES) {
        encode_compare(out, key, TARGETS[compare->target].name, RELATIONS[compare->result],
                       operand);
    } else {
        key.size = key.size < LIMIT_KEY_BYTES ? key.size : LIMIT_KEY_BYTES;
        encode_compare(out, key, "index", "<",
                       numeric && holds_for_zero(compare->result, operand) ? INT64_MAX : 0);
    }
}

static void compares_encode(const Etcd__TxnRequest *request, encoder_t *out) {
    size_t count = request->n_compare;
    for (size_t i = 0; i < request->n_compare; i++)
        count += is_value_compare(request->compare[i]);
    pack_array(&out->bytes, count);
    for (size_t i = 0; i < request->n_compare; i++)
        compare_encode(request->compare[i], out);
}

/* ---- the response ---- */

/* As in etcd, the header of an operation has only a revision. False: out of memory. */
static bool result_read(operation_t *self, const fields_t *result) {
    Etcd__ResponseOp *response = &self->response;
    etcd__response_op__init(response);
    etcd__response_header__init(&self->header);
    self->header.revision = (int64_t) field_number(result, "revision");
    if (put_of(self->request)) {
        bool read = put_response_read(&self->put, result, &self->previous);
        self->put.header = &self->header;
        response->response_case = ETCD__RESPONSE_OP__RESPONSE_RESPONSE_PUT;
        response->response_put = &self->put;
        return read;
    }
    if (deletion_of(self->request)) {
        bool read = delete_response_read(&self->deletion, result, &self->previous);
        self->deletion.header = &self->header;
        response->response_case = ETCD__RESPONSE_OP__RESPONSE_RESPONSE_DELETE_RANGE;
        response->response_delete_range = &self->deletion;
        return read;
    }
    slice_t last;
    if (!reads_past(self->request) && !selection_add(&self->selection, result, &last))
        return false;
    self->range = selection_response(&self->selection);
    self->range.header = &self->header;
    response->response_case = ETCD__RESPONSE_OP__RESPONSE_RESPONSE_RANGE;
    response->response_range = &self->range;
    return true;
}

static void txn_answered(void *hint, const native_answer_t *answer) {
    txn_t *self = hint;
    task_t *task = &self->reader.task;
    if (answer->code) {
        task_fail_native(task, answer);
        return;
    }
    Etcd__ResponseHeader header = task_header(task, &answer->fields);
    Etcd__ResponseOp *responses[OPERATIONS_MAX];
    Etcd__TxnResponse response = ETCD__TXN_RESPONSE__INIT;
    response.header = &header;
    response.succeeded = field_number(&answer->fields, "succeeded") != 0;
    response.responses = responses;
    const branch_t *branch = response.succeeded ? &self->success : &self->failure;
    const failure_t *failure = branch->failure;
    elements_t results = field_elements(&answer->fields, "results");
    for (fields_t result; !failure && response.n_responses < branch->count &&
                          elements_next_map(&results, &result);) {
        operation_t *operation = &branch->operations[response.n_responses];
        responses[response.n_responses++] = &operation->response;
        if (!result_read(operation, &result))
            failure = &failure_no_memory;
    }
    if (failure)
        task_fail(task, failure);
    else
        task_reply(task, &response.base);
}

/* ---- the native transaction ---- */

static void operation_encode(const operation_t *self, encoder_t *out) {
    pack_array(&out->bytes, 2);
    if (put_of(self->request)) {
        put_request_encode(put_of(self->request), out);
    } else if (deletion_of(self->request)) {
        delete_request_encode(deletion_of(self->request), out);
    } else if (reads_past(self->request)) { /* a cheap read, for the revision in the header */
        encode_method(out, METHOD_EXISTS, 1);
        slice_t key = slice_of(range_of(self->request)->key);
        pack_bin(&out->bytes, key.data, key.size < LIMIT_KEY_BYTES ? key.size : LIMIT_KEY_BYTES);
        encode_options(out);
    } else {
        selection_encode(&self->selection, (slice_t){NULL, 0}, out);
        encode_flag(out, "whole", true);
    }
}

static void branch_encode(const branch_t *self, encoder_t *out) {
    size_t count = self->failure ? 0 : self->count;
    pack_array(&out->bytes, count);
    for (size_t i = 0; i < count; i++)
        operation_encode(&self->operations[i], out);
}

static native_kind_t txn_kind(const txn_t *self) {
    bool writes = false, reads = false;
    for (size_t i = 0; i < self->count; i++) {
        const Etcd__RequestOp *op = self->operations[i].request;
        writes = writes || !range_of(op);
        reads = reads || range_of(op) || (put_of(op) && put_of(op)->prev_kv) ||
                (deletion_of(op) && deletion_of(op)->prev_kv);
    }
    if (!writes)
        return NATIVE_REPEATABLE;
    return reads ? NATIVE_READING_WRITE : NATIVE_WRITE;
}

static void txn_send(txn_t *self) {
    task_t *task = &self->reader.task;
    encoder_t *body = &task->request.body;
    encode_method(body, METHOD_TXN, 3);
    compares_encode(task->message, body);
    branch_encode(&self->success, body);
    branch_encode(&self->failure, body);
    encode_options(body);
    task_ask(task, txn_kind(self), txn_answered);
}

/* ---- ranges at older revisions ---- */

static void past_read(task_t *task, const failure_t *failure);

static void txn_continue(txn_t *self) {
    while (self->next < self->count && !reads_past(self->operations[self->next].request))
        self->next++;
    if (self->next < self->count)
        range_read(&self->reader, range_of(self->operations[self->next].request), past_read);
    else
        txn_send(self);
}

static void past_read(task_t *task, const failure_t *failure) {
    txn_t *self = (txn_t *) task;
    branch_t *branch = self->next < self->success.count ? &self->success : &self->failure;
    if (!branch->failure)
        branch->failure = failure;
    self->operations[self->next++].selection = self->reader.selection;
    self->reader.selection = (selection_t){0};
    self->held_bytes += self->reader.held_bytes;
    self->reader.held_bytes = 0;
    txn_continue(self);
}

static void txn_begin(task_t *task) {
    txn_t *self = (txn_t *) task;
    const Etcd__TxnRequest *request = task->message;
    const failure_t *failure = txn_check(request);
    size_t count = request->n_success + request->n_failure;
    if (!failure && !(self->operations = calloc(count + 1, sizeof *self->operations)))
        failure = &failure_no_memory;
    if (failure) {
        task_fail(task, failure);
        return;
    }
    self->count = count;
    self->success = (branch_t){self->operations, request->n_success, NULL};
    self->failure = (branch_t){self->operations + request->n_success, request->n_failure, NULL};
    for (size_t i = 0; i < count; i++) {
        const Etcd__RequestOp *op =
            i < request->n_success ? request->success[i] : request->failure[i - request->n_success];
        self->operations[i].request = op;
        self->operations[i].selection.request = range_of(op);
    }
    if (task_hold(task, &self->held_bytes, count * sizeof *self->operations))
        txn_continue(self);
}

static void txn_release(task_t *task) {
    txn_t *self = (txn_t *) task;
    for (size_t i = 0; i < self->count; i++) {
        selection_clear(&self->operations[i].selection);
        pair_list_free(&self->operations[i].previous);
    }
    free(self->operations);
    range_release(task);
}

const service_t txn_service = {.size = sizeof(txn_t), .request = txn_begin, .release = txn_release};

/* txn.c: the method Txn, as one native transaction.
 *
 * A native transaction that writes cannot read at an older revision, because its outcome must not
 * depend on how much history a node keeps. But the past does not change, so such ranges are read
 * first. One that cannot be read is sent with its revision. The native transaction then fails and
 * changes nothing, but only if the comparisons choose that range's branch.
 */
#include <assert.h>
#include <stdlib.h>

#include "actors/etcd/services/kv/kv.h"
#include "actors/etcd/services/kv/reader.h"
#include "actors/etcd/services/kv/txn_check.h"
#include "broker/base/minmax.h"
#include "broker/message/message.h"

typedef struct operation {
    const Etcd__RequestOp *request;
    selection_t selection;       /* of a range */
    bool read_ahead;             /* a range at an older revision: `selection` has its result */
    const failure_t *unreadable; /* or else why not */
    pair_list_t previous;        /* of a write */
    size_t first;                /* of a nested transaction: the index of its first operation */
    Etcd__ResponseOp response;
    Etcd__ResponseHeader header;
    union {
        Etcd__RangeResponse range;
        Etcd__PutResponse put;
        Etcd__DeleteRangeResponse deletion;
        Etcd__TxnResponse txn;
    };
} operation_t;

typedef struct txn {
    reader_t reader;
    /* Of all levels. Those of one transaction are adjacent, in the order of txn_operation, and the
     * outermost transaction is first. */
    operation_t *operations;
    Etcd__ResponseOp **responses; /* of the operations at the same indexes */
    size_t count;
    size_t next; /* the operations before it have read the past */
} txn_t;

static bool reads_past(const Etcd__RequestOp *op) {
    return range_of(op) && range_of(op)->revision > 0;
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
    [ETCD__COMPARE__TARGET__LEASE] = {"alias", ETCD__COMPARE__OPERAND_LEASE}};

/* An operand that belongs to another target counts as absent. */
static bool has_operand(const Etcd__Compare *compare) {
    return compare->operand_case == TARGETS[compare->target].operand;
}

/* Writes a comparison up to its operand. */
static void compare_begin(const Etcd__Compare *compare, const char *target, const char *relation,
                          encoder_t *out) {
    pack_array(&out->bytes, 5);
    encode_span(out, span_of(compare->key, compare->range_end));
    pack_str(&out->bytes, target);
    pack_str(&out->bytes, relation);
}

static void value_compare_encode(const Etcd__Compare *compare, encoder_t *out) {
    slice_t value = has_operand(compare) ? slice_of(compare->value) : slice_of_text("");
    if (needs_exists(compare)) {
        compare_begin(compare, "exists", "=", out);
        pack_bool(&out->bytes, true);
    }
    compare_begin(compare, "value", RELATIONS[compare->result], out);
    pack_bin(&out->bytes, value.data, value.size);
}

/* Only a lease id can be negative. Any other negative operand has a fixed result, and is sent as a
 * comparison that always or never holds. */
static void number_compare_encode(const Etcd__Compare *compare, encoder_t *out) {
    int64_t operand = has_operand(compare) ? compare->version : 0; /* any of the union */
    bool of_lease = compare->target == ETCD__COMPARE__TARGET__LEASE;
    if (operand >= 0 || of_lease) {
        compare_begin(compare, TARGETS[compare->target].name, RELATIONS[compare->result], out);
        if (of_lease)
            encode_alias(out, operand);
        else
            pack_uint(&out->bytes, native_integer(operand));
        return;
    }
    bool holds = compare->result == ETCD__COMPARE__RESULT__GREATER ||
                 compare->result == ETCD__COMPARE__RESULT__NOT_EQUAL;
    compare_begin(compare, "index", "<", out);
    pack_uint(&out->bytes, native_integer(holds ? INT64_MAX : 0));
}

static void compares_encode(const Etcd__TxnRequest *request, encoder_t *out) {
    pack_array(&out->bytes, txn_native_compares(request));
    for (size_t i = 0; i < request->n_compare; i++) {
        if (request->compare[i]->target == ETCD__COMPARE__TARGET__VALUE)
            value_compare_encode(request->compare[i], out);
        else
            number_compare_encode(request->compare[i], out);
    }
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
    self->selection.pairs.borrows = !self->read_ahead; /* the response is sent at once */
    if (!self->read_ahead && !selection_add(&self->selection, result))
        return false;
    self->range = selection_response(&self->selection);
    self->range.header = &self->header;
    response->response_case = ETCD__RESPONSE_OP__RESPONSE_RESPONSE_RANGE;
    response->response_range = &self->range;
    return true;
}

static bool nested_read(txn_t *self, operation_t *operation, const fields_t *result);

/* Makes the response, without its header, of the transaction whose operations start at `first`.
 * False: out of memory. */
static bool response_read(txn_t *self, const Etcd__TxnRequest *request, size_t first,
                          const fields_t *fields, Etcd__TxnResponse *out) {
    etcd__txn_response__init(out);
    out->succeeded = field_number(fields, "succeeded") != 0;
    size_t count = out->succeeded ? request->n_success : request->n_failure;
    first += out->succeeded ? 0 : request->n_success;
    out->responses = &self->responses[first];
    elements_t results = field_elements(fields, "results");
    for (fields_t result; out->n_responses < count && elements_next_map(&results, &result);) {
        operation_t *operation = &self->operations[first + out->n_responses];
        out->responses[out->n_responses++] = &operation->response;
        if (txn_of(operation->request) ? !nested_read(self, operation, &result)
                                       : !result_read(operation, &result))
            return false;
    }
    return true;
}

/* As in etcd, the header of a nested transaction is empty. */
static bool nested_read(txn_t *self, operation_t *operation, const fields_t *result) {
    bool read =
        response_read(self, txn_of(operation->request), operation->first, result, &operation->txn);
    etcd__response_header__init(&operation->header);
    operation->txn.header = &operation->header;
    etcd__response_op__init(&operation->response);
    operation->response.response_case = ETCD__RESPONSE_OP__RESPONSE_RESPONSE_TXN;
    operation->response.response_txn = &operation->txn;
    return read;
}

/* If a range at an older revision has stopped the transaction, returns why it was unreadable. */
static const failure_t *unreadable_find(const txn_t *self, const native_answer_t *answer) {
    uint64_t revision = field_number(&answer->fields, "requested");
    for (size_t i = 0; i < self->count; i++) {
        const operation_t *operation = &self->operations[i];
        if (operation->unreadable &&
            native_integer(range_of(operation->request)->revision) == revision)
            return operation->unreadable;
    }
    return NULL;
}

static void txn_answered(void *hint, const native_answer_t *answer) {
    txn_t *self = hint;
    task_t *task = &self->reader.task;
    Etcd__TxnResponse response;
    const failure_t *unreadable = answer->code ? unreadable_find(self, answer) : NULL;
    if (unreadable) {
        task_fail(task, unreadable);
    } else if (answer->code) {
        task_fail_native(task, answer);
    } else if (response_read(self, task->message, 0, &answer->fields, &response)) {
        Etcd__ResponseHeader header = task_header(task, &answer->fields);
        response.header = &header;
        task_reply(task, &response.base);
    } else {
        task_fail(task, &failure_no_memory);
    }
}

/* ---- the native transaction ---- */

static void operation_encode(const operation_t *self, encoder_t *out) {
    const Etcd__RangeRequest *range = range_of(self->request);
    if (put_of(self->request)) {
        put_request_encode(put_of(self->request), out);
    } else if (deletion_of(self->request)) {
        delete_request_encode(deletion_of(self->request), out);
    } else if (self->read_ahead) { /* a cheap read, for the revision in the header */
        encode_method(out, METHOD_EXISTS, 1);
        slice_t key = slice_of(range->key);
        pack_bin(&out->bytes, key.data, MIN_OF(key.size, LIMIT_KEY_BYTES));
        encode_options(out);
    } else {
        selection_encode(&self->selection, out);
        encode_flag(out, "whole", true);
        encode_number(out, "revision", range->revision);
    }
}

static void lists_encode(const txn_t *self, const Etcd__TxnRequest *request, size_t first,
                         encoder_t *out);

static void branch_encode(const txn_t *self, size_t first, size_t count, encoder_t *out) {
    pack_array(&out->bytes, count);
    for (size_t i = first; i < first + count; i++) {
        const operation_t *operation = &self->operations[i];
        pack_array(&out->bytes, 2);
        if (!txn_of(operation->request)) {
            operation_encode(operation, out);
            continue;
        }
        pack_str(&out->bytes, method_name(METHOD_TXN));
        pack_array(&out->bytes, 3); /* a nested transaction has no options */
        lists_encode(self, txn_of(operation->request), operation->first, out);
    }
}

/* Writes the three parameters of the transaction whose operations start at `first`. */
static void lists_encode(const txn_t *self, const Etcd__TxnRequest *request, size_t first,
                         encoder_t *out) {
    compares_encode(request, out);
    branch_encode(self, first, request->n_success, out);
    branch_encode(self, first + request->n_success, request->n_failure, out);
}

static native_kind_t txn_kind(const txn_t *self) {
    for (size_t i = 0; i < self->count; i++)
        if (put_of(self->operations[i].request) || deletion_of(self->operations[i].request))
            return NATIVE_WRITE;
    return NATIVE_REPEATABLE;
}

static void txn_send(txn_t *self) {
    task_t *task = &self->reader.task;
    encoder_t *body = &task->request.body;
    encode_method(body, METHOD_TXN, 3);
    lists_encode(self, task->message, 0, body);
    encode_options(body);
    size_t most = call_max_held(task->call);
    if (most < LIMIT_TXN_ANSWER_BYTES)
        encode_number(body, "max_bytes", (int64_t) most);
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
    operation_t *operation = &self->operations[self->next++];
    operation->unreadable = failure;
    operation->read_ahead = !failure;
    operation->selection = self->reader.selection;
    if (failure)
        selection_clear(&operation->selection);
    self->reader.selection = (selection_t){0};
    self->reader.held_bytes = 0; /* the task goes on holding them */
    txn_continue(self);
}

/* Appends the operations of one transaction, without those of the transactions inside it. */
static void operations_add(txn_t *self, const Etcd__TxnRequest *request) {
    for (size_t i = 0; i < txn_width(request); i++) {
        operation_t *operation = &self->operations[self->count++];
        operation->request = txn_operation(request, i);
        operation->selection.request = range_of(operation->request);
    }
}

static void txn_begin(task_t *task) {
    txn_t *self = (txn_t *) task;
    size_t count;
    const failure_t *failure =
        txn_check(task->message, task->context->settings->max_txn_ops, &count);
    if (!failure) {
        self->operations = calloc(count + 1, sizeof *self->operations);
        self->responses = (Etcd__ResponseOp **) calloc(count + 1, sizeof(Etcd__ResponseOp *));
    }
    if (failure || !self->operations || !self->responses) {
        task_fail(task, failure ? failure : &failure_no_memory);
        return;
    }
    operations_add(self, task->message);
    for (size_t i = 0; i < self->count; i++) {
        operation_t *operation = &self->operations[i];
        assert(operation->request);
        operation->first = self->count;
        if (txn_of(operation->request))
            operations_add(self, txn_of(operation->request));
    }
    assert(self->count == count);
    txn_continue(self);
}

static void txn_release(task_t *task) {
    txn_t *self = (txn_t *) task;
    for (size_t i = 0; i < self->count; i++) {
        selection_clear(&self->operations[i].selection);
        pair_list_free(&self->operations[i].previous);
    }
    free(self->operations);
    free((void *) self->responses);
    range_release(task);
}

const service_t txn_service = {.size = sizeof(txn_t), .request = txn_begin, .release = txn_release};

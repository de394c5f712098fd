/* pager.c: see pager.h. This file also has the methods Range and RangeStream. */
#include "actors/etcd/services/kv/pager.h"

#define PIN_INTERVAL_MS 10000u

static task_t *task_of(pager_t *self) {
    return &self->reader.task;
}

/* ---- failures ---- */

static void too_large_fail(pager_t *self) {
    static const failure_t too_large = {
        GRPC_RESOURCE_EXHAUSTED, "drax: the response would have more than 2 GiB, which gRPC cannot "
                                 "carry; use a limit, a smaller range, or RangeStream"};
    task_fail(task_of(self), &too_large);
}

/* Adds a page to the selection. Returns false if it has ended the task or asked again instead. */
static bool answer_accept(pager_t *self, selection_t *selection, const native_answer_t *answer,
                          pager_fn *ask) {
    if (!answer->code)
        return reader_page_add(&self->reader, selection, &answer->fields);
    const failure_t *unreadable = reader_unreadable(&self->reader, answer);
    bool transient = answer->code == RPC_UNAVAILABLE || answer->code == RPC_TIMEOUT;
    if (reader_page_repeats(&self->reader, answer) || (transient && self->deleted))
        ask(self);
    else if (unreadable)
        task_fail(task_of(self), unreadable);
    else
        task_fail_native(task_of(self), answer);
    return false;
}

/* ---- keeping the revision ---- */

void pager_pin_encode(const Etcd__RangeRequest *request, int64_t revision, encoder_t *out) {
    encode_method(out, METHOD_RANGE, 2);
    encode_span(out, (span_t){.start = slice_of(request->key), .single = true});
    encode_options(out);
    encode_flag(out, "count_only", true);
    encode_flag(out, "stale", true);
    encode_flag(out, "pinned", true);
    encode_number(out, "revision", revision);
}

static void pin_answered(void *hint, const native_answer_t *answer) {
    (void) hint;
    (void) answer; /* if the revision is lost, the next page says so */
}

/* Each page pins the revision, but the next one may have to wait for long. */
static void pin_due(void *hint) {
    pager_t *self = hint;
    const selection_t *selection = &self->reader.selection;
    timeout_start(&self->pin_due, &task_of(self)->context->timeouts, PIN_INTERVAL_MS, pin_due,
                  self);
    if (!self->reader.revision || self->pin.state != REQUEST_IDLE)
        return;
    pager_pin_encode(selection->request, reader_revision(&self->reader, selection),
                     &self->pin.body);
    task_send(task_of(self), &self->pin, NATIVE_REPEATABLE, pin_answered, self);
}

/* ---- the parts of the response ---- */

typedef struct part {
    Etcd__ResponseHeader header;
    Etcd__RangeResponse range;
    Etcd__RangeStreamResponse stream;
    Etcd__DeleteRangeResponse deletion;
} part_t;

/* `result` has the pairs of this part. As in etcd, a stream has its header in the last part. */
static const ProtobufCMessage *part_make(pager_t *self, Etcd__RangeResponse result, bool first,
                                         bool last, part_t *out) {
    out->header = node_header(&task_of(self)->context->node, self->reader.revision);
    out->range = result;
    out->range.header = (self->form == PAGER_RANGE_STREAM ? last : first) ? &out->header : NULL;
    out->range.count = last ? result.count : 0;
    out->range.more = last && result.more;
    if (self->form == PAGER_RANGE)
        return &out->range.base;
    if (self->form == PAGER_RANGE_STREAM) {
        etcd__range_stream_response__init(&out->stream);
        out->stream.range_response = &out->range;
        return &out->stream.base;
    }
    etcd__delete_range_response__init(&out->deletion);
    out->deletion.header = out->range.header;
    out->deletion.deleted = first ? (int64_t) self->deleted : 0;
    out->deletion.prev_kvs = result.kvs;
    out->deletion.n_prev_kvs = result.n_kvs;
    return &out->deletion.base;
}

static size_t later_part_size(pager_t *self, Etcd__RangeResponse result, bool last) {
    part_t part;
    return protobuf_c_message_get_packed_size(part_make(self, result, false, last, &part));
}

/* The last part ends the task. */
static void part_send(pager_t *self, Etcd__RangeResponse result, bool last) {
    part_t part;
    bool first = self->parts++ == 0;
    const ProtobufCMessage *message = part_make(self, result, first, last, &part);
    if (self->form == PAGER_RANGE_STREAM || (first && last))
        call_send(task_of(self)->call, message);
    else
        call_send_part(task_of(self)->call, message);
    if (last)
        task_finish(task_of(self));
}

/* ---- measuring ---- */

static void measure_answered(void *hint, const native_answer_t *answer);

static void measure_ask(pager_t *self) {
    task_t *task = task_of(self);
    reader_page_encode(&self->reader, &self->measure);
    task_send(task, &task->request, NATIVE_REPEATABLE, measure_answered, self);
}

static void measure_answered(void *hint, const native_answer_t *answer) {
    pager_t *self = hint;
    selection_t *measure = &self->measure;
    if (!answer_accept(self, measure, answer, measure_ask))
        return;
    self->measured_bytes += later_part_size(self, selection_response(measure), measure->complete);
    selection_pass(measure);
    if (self->measured_bytes > call_max_response(task_of(self)->call))
        too_large_fail(self);
    else if (measure->complete)
        self->measured(self);
    else
        measure_ask(self);
}

static void rest_measure(pager_t *self, pager_fn *measured) {
    self->measured = measured;
    self->measured_bytes = 0;
    if (selection_fork(&self->reader.selection, &self->measure))
        measure_ask(self);
    else
        task_fail(task_of(self), &failure_no_memory);
}

static void selection_begin(pager_t *self, const Etcd__RangeRequest *request, pager_form_t form) {
    self->form = form;
    self->reader.selection = (selection_t){
        .request = request, .uncounted = form == PAGER_DELETION, .pairs.borrows = true};
    if (request->range_end.len)
        timeout_start(&self->pin_due, &task_of(self)->context->timeouts, PIN_INTERVAL_MS, pin_due,
                      self);
}

void pager_measure(pager_t *self, const Etcd__RangeRequest *request, pager_fn *measured) {
    selection_begin(self, request, PAGER_DELETION);
    rest_measure(self, measured);
}

/* ---- in the order of the keys ---- */

static void page_answered(void *hint, const native_answer_t *answer);

/* A call that holds its parts back never drains, so it must not wait for a reservation. */
static void page_ask(pager_t *self) {
    task_t *task = task_of(self);
    reader_page_encode(&self->reader, &self->reader.selection);
    if (call_needs_size(task->call))
        task_send(task, &task->request, NATIVE_REPEATABLE, page_answered, self);
    else
        task_ask(task, NATIVE_REPEATABLE, page_answered);
}

/* If the client keeps up, storage reads the next page while this one is being sent. The memory is
 * reserved first, so that a page is not read in vain. */
static void pages_continue(pager_t *self) {
    call_t *call = task_of(self)->call;
    bool reads_ahead = self->client_keeps_up && !call_memory_is_short(call);
    self->awaits_drain = (call_congested(call) && !reads_ahead) ||
                         !call_reserve(call, reader_page_bytes(&self->reader) / 16 * 17);
    if (!self->awaits_drain)
        page_ask(self);
}

static void size_measured(pager_t *self) {
    if (call_set_size(task_of(self)->call, self->measured_bytes))
        pages_continue(self);
    else
        too_large_fail(self);
}

static void page_answered(void *hint, const native_answer_t *answer) {
    pager_t *self = hint;
    selection_t *selection = &self->reader.selection;
    call_t *call = task_of(self)->call;
    if (call_needs_size(call) &&
        !call_may_hold_back(call, field_value(&answer->fields, "pairs").size)) {
        rest_measure(self, size_measured); /* this page is read again afterwards */
        return;
    }
    if (!answer_accept(self, selection, answer, page_ask))
        return;
    bool last = selection->complete;
    self->client_keeps_up = !call_congested(task_of(self)->call);
    part_send(self, selection_response(selection), last);
    if (last)
        return;
    selection_pass(selection);
    if (!call_needs_size(call))
        pages_continue(self);
    else if (call_may_hold_back(call, reader_page_bytes(&self->reader)))
        page_ask(self);
    else
        rest_measure(self, size_measured);
}

/* ---- in another order ---- */

static Etcd__RangeResponse sorted_rest(const pager_t *self) {
    Etcd__RangeResponse rest = selection_response(&self->reader.selection);
    if (self->sorted) {
        rest.kvs += self->sorted;
        rest.n_kvs -= self->sorted;
    }
    return rest;
}

static void sorted_continue(pager_t *self) {
    call_t *call = task_of(self)->call;
    while (!call_congested(call)) {
        Etcd__RangeResponse part = sorted_rest(self);
        size_t count = 0;
        for (size_t bytes = 0; count < part.n_kvs && bytes < LIMIT_PAGE_BYTES; count++)
            bytes += protobuf_c_message_get_packed_size(&part.kvs[count]->base);
        bool last = count == part.n_kvs;
        part.n_kvs = count;
        self->sorted += count;
        part_send(self, part, last);
        if (last)
            return;
        if (call_needs_size(call)) /* it fits, because it fits into memory */
            (void) call_set_size(call, later_part_size(self, sorted_rest(self), true));
    }
    self->awaits_drain = true;
}

static void sorted_read(task_t *task, const failure_t *failure) {
    if (failure)
        task_fail(task, failure);
    else
        sorted_continue((pager_t *) task);
}

/* ---- the methods ---- */

void pager_send(pager_t *self, const Etcd__RangeRequest *request, pager_form_t form) {
    selection_begin(self, request, form);
    if (!request->key.len)
        task_fail(task_of(self), &failure_empty_key);
    else if (sorts_by_key(request))
        page_ask(self);
    else
        range_read(&self->reader, request, sorted_read);
}

void pager_drained(task_t *task) {
    pager_t *self = (pager_t *) task;
    if (!self->awaits_drain)
        return;
    self->awaits_drain = false;
    (sorts_by_key(self->reader.selection.request) ? pages_continue : sorted_continue)(self);
}

void pager_release(task_t *task) {
    pager_t *self = (pager_t *) task;
    timeout_stop(&self->pin_due);
    native_cancel(&self->pin);
    selection_clear(&self->measure);
    range_release(task);
}

static void range_begin(task_t *task) {
    pager_send((pager_t *) task, task->message, PAGER_RANGE);
}

const service_t range_service = {.size = sizeof(pager_t),
                                 .request = range_begin,
                                 .drained = pager_drained,
                                 .release = pager_release};

static void range_stream_begin(task_t *task) {
    pager_send((pager_t *) task, task->message, PAGER_RANGE_STREAM);
}

const service_t range_stream_service = {.size = sizeof(pager_t),
                                        .request = range_stream_begin,
                                        .drained = pager_drained,
                                        .release = pager_release};

/* reader.c: see reader.h. */
#include "actors/etcd/services/reader.h"

#define RESTARTS_MAX 3u

static void page_answered(void *hint, const native_answer_t *answer);

static void page_ask(reader_t *self, slice_t last) {
    const Etcd__RangeRequest *request = self->selection.request;
    encoder_t *body = &self->task.request.body;
    selection_encode(&self->selection, last, body);
    encode_flag(body, "stale", request->serializable);
    if (request->revision > 0)
        encode_number(body, "revision", request->revision);
    else if (self->selection.pages)
        encode_number(body, "revision", (int64_t) self->revision);
    task_ask(&self->task, NATIVE_REPEATABLE, page_answered);
}

/* The history no longer reaches back to the first page, so a read of the present starts over. */
static void read_restart(reader_t *self) {
    static const failure_t outrun = {
        GRPC_UNAVAILABLE, "drax: the history was compacted while this range was being read; use a "
                          "limit, or keep more history (draxd --history-age and --history-size)"};
    selection_clear(&self->selection);
    if (self->restarts++ < RESTARTS_MAX)
        page_ask(self, (slice_t){NULL, 0});
    else
        task_fail(&self->task, &outrun);
}

static void page_answered(void *hint, const native_answer_t *answer) {
    reader_t *self = hint;
    selection_t *selection = &self->selection;
    bool unreadable = answer->code == RPC_COMPACTED || answer->cause == CAUSE_FUTURE_REVISION;
    slice_t last;
    if (!selection->pages)
        self->revision = field_number(&answer->fields, "revision");
    if (unreadable && selection->request->revision <= 0)
        read_restart(self);
    else if (unreadable)
        self->done(&self->task, failure_of(answer, true));
    else if (answer->code)
        task_fail_native(&self->task, answer);
    else if (!selection_add(selection, &answer->fields, &last))
        task_fail(&self->task, &failure_no_memory);
    else if (!task_hold(&self->task, &self->held_bytes, selection->pairs.bytes))
        return;
    else if (selection->complete)
        self->done(&self->task, NULL);
    else
        page_ask(self, last);
}

void range_read(reader_t *self, const Etcd__RangeRequest *request, range_read_fn *done) {
    self->selection.request = request;
    selection_clear(&self->selection);
    self->restarts = 0;
    self->done = done;
    page_ask(self, (slice_t){NULL, 0});
}

void range_release(task_t *task) {
    selection_clear(&((reader_t *) task)->selection);
}

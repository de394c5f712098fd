/* reader.c: see reader.h. */
#include "actors/etcd/services/kv/reader.h"

int64_t reader_revision(const reader_t *self, const selection_t *selection) {
    int64_t requested = selection->request->revision;
    return requested > 0 ? requested : (int64_t) self->revision;
}

/* A slow client holds a page for long, so small pages let more clients share the memory. Other
 * requests wait behind a page, so only the first has the full size: most ranges need no second. */
size_t reader_page_bytes(const reader_t *self) {
    if (call_memory_is_short(self->task.call))
        return LIMIT_PAGE_BYTES / 8;
    return self->revision ? LIMIT_PAGE_BYTES / 2 : LIMIT_PAGE_BYTES;
}

void reader_page_encode(reader_t *self, const selection_t *selection) {
    const Etcd__RangeRequest *request = selection->request;
    encoder_t *body = &self->task.request.body;
    bool later = self->revision != 0;
    selection_encode(selection, body);
    /* This node has reached the revision of a later page, so that needs no quorum. */
    encode_flag(body, "stale", later ? !self->needs_quorum : request->serializable);
    encode_number(body, "revision", reader_revision(self, selection));
    if (!selection->measures && request->range_end.len)
        encode_number(body, "max_bytes", (int64_t) reader_page_bytes(self));
    encode_flag(body, later ? "pinned" : "pin", request->range_end.len != 0);
}

bool reader_page_add(reader_t *self, selection_t *selection, const fields_t *page) {
    if (!self->revision)
        self->revision = field_number(page, "revision");
    if (selection_add(selection, page))
        return true;
    task_fail(&self->task, &failure_no_memory);
    return false;
}

bool reader_page_repeats(reader_t *self, const native_answer_t *answer) {
    if (!self->revision || self->needs_quorum || !native_is_future(answer))
        return false;
    self->needs_quorum = true;
    return true;
}

const failure_t *reader_unreadable(const reader_t *self, const native_answer_t *answer) {
    static const failure_t not_kept = {
        GRPC_UNAVAILABLE, "drax: the node could not keep the revision while this range was being "
                          "read, because it is short of space or the client was too slow"};
    if (answer->code != RPC_COMPACTED && !native_is_future(answer))
        return NULL;
    return self->selection.request->revision > 0 ? failure_of(answer, true, false) : &not_kept;
}

/* ---- a range that is collected in memory ---- */

static void page_answered(void *hint, const native_answer_t *answer);

static void page_ask(reader_t *self) {
    reader_page_encode(self, &self->selection);
    task_ask(&self->task, NATIVE_REPEATABLE, page_answered);
}

static void page_collect(reader_t *self, const fields_t *page) {
    selection_t *selection = &self->selection;
    if (!reader_page_add(self, selection, page) ||
        !task_hold(&self->task, &self->held_bytes, selection->pairs.bytes))
        return;
    if (selection->complete)
        self->done(&self->task, NULL);
    else
        page_ask(self);
}

static void page_answered(void *hint, const native_answer_t *answer) {
    reader_t *self = hint;
    const failure_t *unreadable = reader_unreadable(self, answer);
    if (!answer->code)
        page_collect(self, &answer->fields);
    else if (reader_page_repeats(self, answer))
        page_ask(self);
    else if (unreadable)
        self->done(&self->task, unreadable);
    else
        task_fail_native(&self->task, answer);
}

void range_read(reader_t *self, const Etcd__RangeRequest *request, range_read_fn *done) {
    self->selection.request = request;
    selection_clear(&self->selection);
    self->revision = 0;
    self->done = done;
    page_ask(self);
}

void range_release(task_t *task) {
    selection_clear(&((reader_t *) task)->selection);
}

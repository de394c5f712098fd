/* history_read.c: reads past changes from the history (history.c), as pages of events.
 *
 * Invariant: a page has all matching changes of a revision, each in the form asked for, or none.
 */
#include "store/state/internal.h"

#include "broker/error.h"

typedef struct reading {
    const history_query_t *query;
    buffer_t *out;
    history_page_t *page;
    uint64_t revision;  /* of the last change that was packed */
    size_t size, count; /* of the page before the first change of that revision */
} reading_t;

/* Ends the page before the current revision, which is not kept in the form asked for. */
static int revision_drop(reading_t *self) {
    bool first = self->revision == self->query->from;
    self->out->size = self->size;
    *self->page = (history_page_t){.next = self->revision + first, .count = self->count};
    return first ? DRAX_ECOMPACTED : 1;
}

/* 1: the page ends before this change, and `next` is set. */
static int change_take(reading_t *self, const history_change_t *change) {
    const history_query_t *query = self->query;
    if (change->revision != self->revision) {
        if (self->out->size >= query->bytes && self->page->count) {
            self->page->next = change->revision;
            return 1;
        }
        self->revision = change->revision;
        self->size = self->out->size;
        self->count = self->page->count;
    }
    if (history_change_form(change) < query->filter.form)
        return revision_drop(self);
    if (query->dated)
        history_change_pack_dated(self->out, change);
    else
        history_change_pack(self->out, change, query->filter.form);
    self->page->count++;
    return 0;
}

/* The changes of one record. 1: the page has ended, and `next` is set; 0: all were looked at. */
static int record_take(reading_t *self, history_reader_t *record) {
    const history_query_t *query = self->query;
    history_change_t change;
    int rc;
    while ((rc = history_next(record, &change)) == 1) {
        if (change.revision < query->from || !filter_covers(&query->filter, change.key))
            continue;
        rc = change_take(self, &change);
        if (rc)
            return rc;
    }
    self->page->next = record->last + 1;
    return rc ? rc : self->out->size >= query->bytes && self->page->count;
}

static int records_take(reading_t *self, state_t *state, const history_source_t *source,
                        merge_t *walk) {
    history_reader_t record;
    size_t scanned = 0;
    int rc = history_seek(state, self->query->from, walk, &record);
    while (rc == 0) {
        slice_t payload = {NULL, 0};
        if (record.index)
            rc = source->entry(source->self, record.index, &payload);
        if (rc == DRAX_ECOMPACTED)
            self->page->next = record.last + 1;
        if (rc)
            return rc;
        history_payload(&record, payload);
        size_t bytes = payload.size + record.rest.size;
        scanned += bytes;
        (void) budget_effort(&state->budget, LIMIT_KEY_COST_BYTES + bytes);
        rc = record_take(self, &record);
        if (rc)
            return rc < 0 ? rc : 0;
        if (scanned >= self->query->scan_bytes)
            return 0;
        rc = history_step(walk, &record);
    }
    return rc == DRAX_ENOTFOUND ? 0 : rc;
}

int state_history(state_t *self, const history_query_t *query, const history_source_t *source,
                  buffer_t *out, history_page_t *page) {
    *page = (history_page_t){.next = query->from};
    if (query->from > self->meta.revision)
        return 0;
    if (query->from < state_history_first(self)) {
        page->next = state_history_first(self);
        return DRAX_ECOMPACTED;
    }
    reading_t reading = {.query = query, .out = out, .page = page};
    merge_t walk;
    int rc = records_take(&reading, self, source, &walk);
    merge_close(&walk);
    return rc == 0 && out->failed ? DRAX_ENOMEM : rc;
}

/* history_read.c: reads past changes from the history (history.c), as pages of events.
 *
 * Invariant: a page has all matching changes of a revision, each in the form asked for, or none.
 */
#include <assert.h>
#include <stdlib.h>

#include "broker/base/minmax.h"
#include "store/state/history/history_events.h"

#define PAGE_ENDED 1                /* and its `next` is set */
#define STRETCHES_BYTES (32U << 20) /* of memory */
#define MATCH_EFFORT_BYTES 16U      /* of looking at one key in a stretch */

typedef struct reading {
    state_t *state;
    const history_query_t *query;
    const history_source_t *source;
    buffer_t *out;
    history_page_t *page;
    events_t events;
    merge_t walk;
    size_t scanned;     /* bytes of the records and log entries that were read for events */
    size_t sorted;      /* likewise for new stretches */
    uint64_t revision;  /* of the last event that was packed */
    size_t size, count; /* of the page before the first event of that revision */
} reading_t;

void state_history_bound(state_t *self, uint64_t bytes) {
    self->revision_bytes = MIN_OF(bytes, JOURNAL_KEEP_BYTES);
}

/* ---- the page ---- */

static bool page_full(const reading_t *self) {
    return self->out->size >= self->query->bytes && self->page->count;
}

/* Ends the page before a revision that cannot be given in the form asked for. */
static int revision_drop(reading_t *self, uint64_t revision) {
    bool first = revision == self->query->from;
    if (revision == self->revision) {
        assert(self->size <= self->out->size && self->count <= self->page->count);
        self->out->size = self->size;
        self->page->count = self->count;
    }
    self->page->next = revision + first;
    return first ? DRAX_ECOMPACTED : PAGE_ENDED;
}

static int event_take(void *hint, const history_change_t *event) {
    reading_t *self = hint;
    const history_query_t *query = self->query;
    if (event->revision != self->revision) {
        if (page_full(self)) {
            self->page->next = event->revision;
            return PAGE_ENDED;
        }
        self->revision = event->revision;
        self->size = self->out->size;
        self->count = self->page->count;
    }
    if (history_change_form(event) < query->filter.form ||
        self->out->size - self->size > self->state->revision_bytes)
        return DRAX_ECOMPACTED;
    if (query->dated)
        history_change_pack_dated(self->out, event);
    else
        history_change_pack(self->out, event, query->filter.form);
    self->page->count++;
    return 0;
}

/* ---- records ---- */

/* Makes the record at which the walk stands ready for history_next, and adds its bytes to `*read`.
 * DRAX_ECOMPACTED: the journal lacks its entry. */
static int record_load(reading_t *self, history_reader_t *record, size_t *read) {
    int rc = history_whole(&self->walk, record);
    if (rc == 0)
        rc = history_entry_load(record, self->source);
    size_t bytes = record->payload.size + record->rest.size;
    *read += bytes;
    (void) budget_effort(&self->state->budget, LIMIT_KEY_COST_BYTES + bytes);
    return rc;
}

/* Ends the page before a record whose entry is gone. */
static int record_drop(reading_t *self, const history_head_t *record) {
    bool first = record->first <= self->query->from;
    self->page->next = first ? record->last + 1 : record->first;
    return first ? DRAX_ECOMPACTED : PAGE_ENDED;
}

static int record_take(reading_t *self, uint64_t first) {
    uint8_t key[HISTORY_KEY_BYTES];
    history_reader_t record = {0};
    history_key(key, first);
    int rc = merge_find(&self->walk, (slice_t){key, sizeof key});
    if (rc == 0)
        rc = record_load(self, &record, &self->scanned);
    if (rc)
        return rc == DRAX_ECOMPACTED ? record_drop(self, &record.head) : rc;
    rc = events_each(&self->events, &record);
    if (rc)
        return rc == DRAX_ECOMPACTED ? revision_drop(self, self->events.revision) : rc;
    self->page->next = record.head.last + 1;
    return page_full(self) || self->scanned >= self->query->scan_bytes ? PAGE_ENDED : 0;
}

/* ---- stretches ---- */

/* Reads the records from the page's next revision on, and not beyond `end`. */
static int stretch_fill(reading_t *self, stretch_t *stretch, uint64_t end) {
    history_reader_t record;
    int rc = history_seek_holder(&self->walk, self->page->next, &record);
    if (rc == 0 && record.head.last < self->page->next)
        rc = DRAX_ECORRUPT;
    while (rc == 0) {
        rc = record_load(self, &record, &self->sorted);
        if (rc == DRAX_ECOMPACTED)
            return stretch->count ? 0 : record_drop(self, &record.head);
        if (rc == 0)
            rc = stretch_add(stretch, &record);
        if (rc || stretch_full(stretch) || stretch->last + 1 >= end ||
            self->sorted >= self->query->scan_bytes)
            break;
        rc = history_step(&self->walk, &record);
        if (rc == 0 && record.head.first != stretch->last + 1)
            rc = DRAX_ECORRUPT;
    }
    return rc;
}

/* Finds the stretch with the page's next revision. */
static int stretch_get(reading_t *self, const stretch_t **out) {
    state_t *state = self->state;
    uint64_t end;
    *out = stretches_find(&state->stretches, self->page->next, &end);
    if (*out)
        return 0;
    if (self->sorted && self->sorted >= self->query->scan_bytes)
        return PAGE_ENDED;
    stretch_t *stretch = calloc(1, sizeof *stretch);
    if (!stretch)
        return DRAX_ENOMEM;
    int rc = stretch_fill(self, stretch, MIN_OF(end, state->meta.revision + 1));
    if (rc) {
        stretch_destroy(&stretch);
        return rc;
    }
    uint64_t bytes = state->revision_bytes;
    stretches_add(&state->stretches, stretch, MIN_OF(bytes, STRETCHES_BYTES));
    *out = stretch;
    return 0;
}

static int stretch_take(reading_t *self, const stretch_t *stretch) {
    record_set_t matches;
    size_t keys = stretch_match(stretch, &self->query->filter, &matches);
    (void) budget_effort(&self->state->budget, EFFORT_LOOKUP_BYTES + keys * MATCH_EFFORT_BYTES);
    for (size_t i = 0; i < stretch->count; i++) {
        if (!record_set_has(&matches, i) ||
            (i + 1 < stretch->count && stretch->firsts[i + 1] <= self->page->next))
            continue;
        int rc = record_take(self, stretch->firsts[i]);
        if (rc)
            return rc;
    }
    self->page->next = stretch->last + 1;
    return 0;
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
    reading_t reading = {.state = self, .query = query, .source = source, .out = out, .page = page};
    reading.events = (events_t){.state = self,
                                .filter = query->filter,
                                .from = query->from,
                                .visit = event_take,
                                .hint = &reading};
    history_walk(self, &reading.walk);
    int rc = 0;
    while (rc == 0 && page->next <= self->meta.revision) {
        const stretch_t *stretch;
        rc = stretch_get(&reading, &stretch);
        if (rc == 0)
            rc = stretch_take(&reading, stretch);
    }
    events_close(&reading.events);
    merge_close(&reading.walk);
    if (rc < 0)
        return rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc;
    return out->failed ? DRAX_ENOMEM : 0;
}

/* history_transfer.c: see history_transfer.h. */
#include "store/state/history/history_transfer.h"

#include "store/state/history/history_events.h"

/* ---- export ---- */

typedef struct exporting {
    history_writer_t *writer;
    uint64_t next; /* the first revision that the record does not cover yet */
    size_t bytes;
} exporting_t;

static int event_add(void *hint, const history_change_t *event) {
    exporting_t *self = hint;
    size_t size = event->key.size + event->value.size + event->previous.value.size;
    if (self->writer->record.size + size > self->bytes)
        return DRAX_ETOOLARGE;
    history_skip(self->writer, self->next, event->revision - 1);
    history_add(self->writer, event);
    self->next = event->revision + 1;
    return 0;
}

static int record_export(state_t *state, history_reader_t record, event_form_t form,
                         exporting_t *self) {
    events_t events = {.state = state,
                       .filter = {.keys = FILTER_PREFIX, .form = form},
                       .visit = event_add,
                       .hint = self};
    uint64_t total = self->writer->now.total;
    self->next = record.head.first;
    history_begin(self->writer, 0, (slice_t){NULL, 0});
    int rc = events_each(&events, &record);
    events_close(&events);
    history_skip(self->writer, self->next, record.head.last);
    if (rc == 0 && self->writer->record.size > self->bytes)
        rc = DRAX_ETOOLARGE;
    if (rc)
        self->writer->now.total = total;
    return rc;
}

int history_export(state_t *state, const history_reader_t *record, uint64_t kept, size_t bytes,
                   history_writer_t *writer, slice_t *out) {
    exporting_t self = {.writer = writer, .bytes = bytes};
    int rc = kept > bytes ? DRAX_ETOOLARGE : record_export(state, *record, EVENT_PREVIOUS, &self);
    if (rc == DRAX_ETOOLARGE)
        rc = record_export(state, *record, EVENT_FULL, &self);
    if (rc)
        return rc == DRAX_ETOOLARGE ? DRAX_ECOMPACTED : rc;
    *out = history_end(writer);
    return writer->record.failed ? DRAX_ENOMEM : 0;
}

/* ---- import ---- */

typedef struct importing {
    history_import_t *import;
    kv_batch_t *batch;
} importing_t;

static void version_build(buffer_t *out, const history_change_t *change) {
    const history_previous_t *previous = &change->previous;
    record_t record = {.index = previous->index,
                       .created = previous->full.created,
                       .version = previous->full.version,
                       .lease = previous->full.lease,
                       .alias = previous->full.lease ? previous->full.alias : 0,
                       .value = previous->value};
    uint8_t header[RECORD_HEADER_BYTES];
    record_key_t key;
    record_key_user(&key, change->key);
    record.hash = record_hash(&record, record_key(&key));
    buffer_append(out, header, record_header_write(&record, header));
    buffer_append(out, record.value.data, record.value.size);
}

/* A change without its previous pair fails the reads of its key, or all earlier reads if that key
 * is only in the log. */
static bool version_add(void *hint, const history_change_t *change) {
    const importing_t *self = hint;
    history_import_t *import = self->import;
    index_key_t key;
    if (history_change_creates(change) && !change->previous.index)
        return false;
    if (!change->key.size) {
        import->unindexed = change->revision;
        return false;
    }
    import->version.size = 0;
    if (change->previous.index)
        version_build(&import->version, change);
    version_key(&key, change->key, (moment_t){change->revision, change->ordinal});
    kv_batch_put(self->batch, index_key(&key), slice_of_buffer(&import->version));
    return true;
}

int history_import(history_import_t *self, kv_batch_t *batch, slice_t key, slice_t value) {
    history_reader_t record;
    uint64_t first;
    int rc = history_key_parse(key, &first);
    if (rc == 0)
        rc = history_open(&record, first, value);
    if (rc == 0 && !record.dated) {
        rc = history_convert(&record, self->time_ms, version_add, &(importing_t){self, batch},
                             &self->record);
        value = slice_of_buffer(&self->record);
    }
    if (rc == 0 && (self->record.failed || self->version.failed))
        rc = DRAX_ENOMEM;
    if (rc == 0)
        state_pair_write(batch, key, value);
    return rc;
}

void history_import_free(history_import_t *self) {
    buffer_free(&self->record);
    buffer_free(&self->version);
}

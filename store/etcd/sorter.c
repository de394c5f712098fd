/* sorter.c: see sorter.h. Entries are gathered in memory, and go to the spool as sorted runs. A
 * pass merges all runs at once.
 *
 *   gathered = (entry value)*
 *   run      = entry* value*                  both in the order of the keys
 *   entry    = header_t key note
 *
 * While merging, the runs share half of the sorter's memory. Each needs at least twice
 * AHEAD_LEAST_BYTES, so beyond a thousand runs the memory grows by 1/2000 of the data.
 */
#include "store/etcd/sorter.h"

#include <assert.h>
#include <stdlib.h>

#include "broker/base/array.h"
#include "broker/error.h"
#include "store/etcd/spool.h"

#define AHEAD_LEAST_BYTES ((size_t) 4 << 10)
#define AHEAD_MOST_BYTES ((size_t) 256 << 10)

typedef struct header {
    uint32_t value_size;
    uint16_t key_size, note_size;
} header_t;

typedef struct sorted_run {
    uint64_t start, values_start;
    uint64_t at, value_at; /* of the entry after `entry` */
    sorted_t entry;        /* borrows from `entries` */
    window_t entries, values;
} sorted_run_t;

struct sorter {
    spool_t spool;
    size_t memory_bytes;
    buffer_t gathered;
    size_t *offsets; /* of the gathered entries */
    size_t count, capacity;
    sorted_run_t *runs; /* oldest first */
    size_t run_count, run_capacity;
    sorted_run_t **heap; /* the runs that have an entry, except `current`; NULL while adding */
    size_t heap_size;
    sorted_run_t *current; /* whose entry was returned last */
    size_t ahead;          /* how much a run reads at a time */
    window_t large;        /* for a value that is larger than that */
};

sorter_t *sorter_new(conversion_t *conversion) {
    sorter_t *self = calloc(1, sizeof *self);
    if (!self)
        return NULL;
    self->spool = spool_empty(conversion);
    self->memory_bytes = conversion->sort_bytes ? conversion->sort_bytes : CONVERSION_SORT_BYTES;
    return self;
}

static void gathered_free(sorter_t *self) {
    buffer_free(&self->gathered);
    free(self->offsets);
    self->offsets = NULL;
    self->capacity = 0;
}

void sorter_destroy(sorter_t **self) {
    sorter_t *old = *self;
    *self = NULL;
    if (!old)
        return;
    for (size_t i = 0; i < old->run_count; i++) {
        buffer_free(&old->runs[i].entries.bytes);
        buffer_free(&old->runs[i].values.bytes);
    }
    gathered_free(old);
    spool_free(&old->spool);
    buffer_free(&old->large.bytes);
    free(old->runs);
    free(old->heap);
    free(old);
}

static sorted_t entry_parse(const uint8_t *bytes) {
    header_t header;
    memcpy(&header, bytes, sizeof header);
    const uint8_t *key = bytes + sizeof header;
    return (sorted_t){
        {key, header.key_size}, {key + header.key_size, header.note_size}, header.value_size};
}

static size_t entry_size(const sorted_t *entry) {
    return sizeof(header_t) + entry->key.size + entry->note.size;
}

/* ---- making runs ---- */

/* Of equal keys, the one that was added last comes first. */
static int offset_compare(const void *a, const void *b, void *gathered) {
    size_t left = *(const size_t *) a;
    size_t right = *(const size_t *) b;
    const uint8_t *bytes = gathered;
    int order = slice_compare(entry_parse(bytes + left).key, entry_parse(bytes + right).key);
    return order ? order : (left < right) - (left > right);
}

static void gathered_sort(sorter_t *self) {
    const uint8_t *bytes = self->gathered.data;
    size_t kept = 1;
    qsort_r(self->offsets, self->count, sizeof *self->offsets, offset_compare, self->gathered.data);
    for (size_t i = 1; i < self->count; i++)
        if (slice_compare(entry_parse(bytes + self->offsets[i]).key,
                          entry_parse(bytes + self->offsets[kept - 1]).key) != 0)
            self->offsets[kept++] = self->offsets[i];
    self->count = kept;
}

static int gathered_write(sorter_t *self, bool values) {
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < self->count; i++) {
        const uint8_t *bytes = self->gathered.data + self->offsets[i];
        sorted_t entry = entry_parse(bytes);
        size_t size = entry_size(&entry);
        rc = spool_append(&self->spool, values ? (slice_t){bytes + size, entry.value_size}
                                               : (slice_t){bytes, size});
    }
    return rc;
}

static int run_make(sorter_t *self) {
    if (!self->count)
        return 0;
    if (!ARRAY_RESERVE(self->runs, self->run_capacity, self->run_count + 1))
        return DRAX_ENOMEM;
    sorted_run_t *run = &self->runs[self->run_count++];
    *run = (sorted_run_t){.start = spool_size(&self->spool)};
    gathered_sort(self);
    int rc = gathered_write(self, false);
    run->values_start = spool_size(&self->spool);
    if (rc == 0)
        rc = gathered_write(self, true);
    buffer_reset(&self->gathered);
    self->count = 0;
    return rc;
}

int sorter_add(sorter_t *self, slice_t key, slice_t note, slice_t value) {
    assert(!self->heap);
    assert(key.size <= UINT16_MAX && note.size <= UINT8_MAX && value.size <= UINT32_MAX);
    const header_t header = {(uint32_t) value.size, (uint16_t) key.size, (uint16_t) note.size};
    size_t index_bytes = 2 * self->count * sizeof *self->offsets; /* qsort makes a copy */
    size_t size = sizeof header + key.size + note.size + value.size;
    int rc = self->gathered.size + index_bytes + size > self->memory_bytes ? run_make(self) : 0;
    if (rc || !ARRAY_RESERVE(self->offsets, self->capacity, self->count + 1))
        return rc ? rc : DRAX_ENOMEM;
    self->offsets[self->count++] = self->gathered.size;
    buffer_append(&self->gathered, &header, sizeof header);
    buffer_append(&self->gathered, key.data, key.size);
    buffer_append(&self->gathered, note.data, note.size);
    buffer_append(&self->gathered, value.data, value.size);
    return self->gathered.failed ? DRAX_ENOMEM : 0;
}

/* ---- merging ---- */

/* Of equal keys, that of the newer run comes first. */
static bool run_before(const sorted_run_t *a, const sorted_run_t *b) {
    int order = slice_compare(a->entry.key, b->entry.key);
    return order ? order < 0 : a > b;
}

static void heap_push(sorter_t *self, sorted_run_t *run) {
    assert(self->heap_size < self->run_count);
    size_t at = self->heap_size++;
    for (; at && run_before(run, self->heap[(at - 1) / 2]); at = (at - 1) / 2)
        self->heap[at] = self->heap[(at - 1) / 2];
    self->heap[at] = run;
}

static sorted_run_t *heap_pop(sorter_t *self) {
    assert(self->heap_size > 0);
    sorted_run_t *first = self->heap[0];
    sorted_run_t *last = self->heap[--self->heap_size];
    size_t at = 0;
    for (size_t child = 1; child < self->heap_size; child = 2 * at + 1) {
        if (child + 1 < self->heap_size && run_before(self->heap[child + 1], self->heap[child]))
            child++;
        if (!run_before(self->heap[child], last))
            break;
        self->heap[at] = self->heap[child];
        at = child;
    }
    self->heap[at] = last;
    return first;
}

/* Reads the next entry of a run that is not in the heap, and puts it there unless it has ended. */
static int run_advance(sorter_t *self, sorted_run_t *run) {
    slice_t bytes;
    header_t header;
    if (run->at == run->values_start)
        return 0;
    int rc = spool_read(&self->spool, &run->entries, run->at, sizeof header, self->ahead, &bytes);
    if (rc)
        return rc;
    memcpy(&header, bytes.data, sizeof header);
    size_t size = sizeof header + header.key_size + header.note_size;
    rc = spool_read(&self->spool, &run->entries, run->at, size, self->ahead, &bytes);
    if (rc)
        return rc;
    run->entry = entry_parse(bytes.data);
    run->at += size;
    run->value_at += header.value_size;
    heap_push(self, run);
    return 0;
}

static int merge_prepare(sorter_t *self) {
    int rc = run_make(self);
    gathered_free(self);
    if (rc)
        return rc;
    size_t share = self->memory_bytes / 4 / (self->run_count + 1);
    self->ahead = AHEAD_LEAST_BYTES; /* a power of two, because buffers grow by doubling */
    while (2 * self->ahead <= share && self->ahead < AHEAD_MOST_BYTES)
        self->ahead *= 2;
    self->heap = calloc(self->run_count + 1, sizeof(sorted_run_t *));
    return self->heap ? 0 : DRAX_ENOMEM;
}

int sorter_rewind(sorter_t *self) {
    int rc = self->heap ? 0 : merge_prepare(self);
    self->heap_size = 0;
    self->current = NULL;
    for (size_t i = 0; rc == 0 && i < self->run_count; i++) {
        sorted_run_t *run = &self->runs[i];
        run->at = run->start;
        run->value_at = run->values_start;
        rc = run_advance(self, run);
    }
    return rc;
}

int sorter_next(sorter_t *self, sorted_t *out) {
    assert(self->heap);
    int rc = self->current ? run_advance(self, self->current) : 0;
    self->current = NULL;
    if (rc || !self->heap_size)
        return rc ? rc : SORTER_END;
    self->current = heap_pop(self);
    *out = self->current->entry;
    while (rc == 0 && self->heap_size && slice_compare(self->heap[0]->entry.key, out->key) == 0)
        rc = run_advance(self, heap_pop(self));
    return rc ? rc : SORTER_ENTRY;
}

int sorter_value(sorter_t *self, slice_t *out) {
    sorted_run_t *run = self->current;
    assert(run);
    size_t size = run->entry.value_size;
    return spool_read(&self->spool, size > self->ahead ? &self->large : &run->values,
                      run->value_at - size, size, self->ahead, out);
}

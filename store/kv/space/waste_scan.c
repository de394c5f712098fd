/* waste_scan.c: see waste_scan.h. */
#include "store/kv/space/waste_scan.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "broker/base/array.h"
#include "broker/base/minmax.h"
#include "broker/error.h"
#include "store/kv/leveldb_internal.h"
#include "store/kv/leveldb_property.h"

#define READ_BYTES (128u << 20)       /* of live pairs per scan, divided among the cells */
#define READ_LEAST_BYTES (64u << 10)  /* each cell gets this much in addition */
#define PAIR_OVERHEAD_BYTES 12u       /* in a table: sizes, sequence number, Bloom filter */
#define WASTE_LEAST_BYTES (64u << 10) /* less is within the error of the estimate */
#define WASTE_SHARE 4u                /* a cell is compacted if 1/4 of it is waste */
/* A table leaves out the start that a key shares with the key before it, except in every 16th key
 * and at the start of a block. The blocks can be ignored if only this much of a key is compared. */
#define SHARED_MOST_BYTES 64u
#define RESTART_KEYS 16u

/* ---- the cells ---- */

/* A first key that is misread only moves the border between two cells. */
static int cell_add(void *hint, const property_table_t *table) {
    waste_scan_t *self = hint;
    if (!ARRAY_RESERVE(self->cells, self->capacity, self->count + 1))
        return DRAX_ENOMEM;
    waste_scan_cell_t *cell = &self->cells[self->count++];
    *cell = (waste_scan_cell_t){0};
    self->table_bytes += table->bytes;
    buffer_append(&cell->first, table->first_key.data, table->first_key.size);
    return cell->first.failed ? DRAX_ENOMEM : 0;
}

static slice_t cell_first(const waste_scan_cell_t *cell) {
    return (slice_t){cell->first.data, cell->first.size};
}

static int cell_compare(const void *a, const void *b) {
    return kv_key_compare(cell_first(a), cell_first(b));
}

int waste_scan_list(waste_scan_t *self, leveldb_t *db) {
    assert(!self->cells && self->count == 0);
    int rc = property_tables(db, cell_add, self);
    if (rc == 0 && self->count)
        qsort(self->cells, self->count, sizeof *self->cells, cell_compare);
    return rc;
}

void waste_scan_free(waste_scan_t *self) {
    for (size_t i = 0; i < self->count; i++)
        buffer_free(&self->cells[i].first);
    free(self->cells);
    *self = (waste_scan_t){0};
}

slice_t waste_scan_first(const waste_scan_t *self, size_t cell) {
    assert(cell < self->count);
    return cell_first(&self->cells[cell]);
}

slice_t waste_scan_end(const waste_scan_t *self, size_t cell) {
    assert(cell < self->count);
    static const uint8_t beyond[] = {0xff, 0xff, 0xff, 0xff};
    return cell + 1 < self->count ? waste_scan_first(self, cell + 1)
                                  : (slice_t){beyond, sizeof beyond};
}

/* ---- the sizes of the cells ---- */

static uint64_t bytes_between(leveldb_t *db, slice_t first, slice_t end) {
    const char *first_chars = kv_leveldb_chars(first), *end_chars = kv_leveldb_chars(end);
    uint64_t bytes = 0;
    leveldb_approximate_sizes(db, 1, &first_chars, &first.size, &end_chars, &end.size, &bytes);
    return bytes;
}

uint64_t waste_scan_bytes(const waste_scan_t *self, leveldb_t *db, size_t cell) {
    return bytes_between(db, waste_scan_first(self, cell), waste_scan_end(self, cell));
}

uint64_t waste_scan_waste(const waste_scan_t *self, leveldb_t *db, size_t cell) {
    uint64_t bytes = waste_scan_bytes(self, db, cell), live = self->cells[cell].live;
    bytes = MIN_OF(bytes, self->cells[cell].bytes);
    uint64_t waste = bytes > live ? bytes - live : 0;
    return waste >= WASTE_LEAST_BYTES && waste >= bytes / WASTE_SHARE ? waste : 0;
}

static slice_t iterator_key(const leveldb_iterator_t *at) {
    slice_t key;
    key.data = (const uint8_t *) leveldb_iter_key(at, &key.size);
    return key;
}

static bool iterator_before(const leveldb_iterator_t *at, slice_t key) {
    return leveldb_iter_valid(at) && kv_key_compare(iterator_key(at), key) < 0;
}

typedef struct key_start {
    uint8_t bytes[SHARED_MOST_BYTES];
    size_t size;
} key_start_t;

/* Estimates the bytes that `key` takes in a table after `previous`, and makes it the previous. */
static size_t key_stored_bytes(key_start_t *previous, slice_t key) {
    size_t shared = 0, most = MIN_OF(previous->size, key.size);
    while (shared < most && previous->bytes[shared] == key.data[shared])
        shared++;
    previous->size = MIN_OF(key.size, sizeof previous->bytes);
    memcpy(previous->bytes, key.data, previous->size);
    return key.size - shared * (RESTART_KEYS - 1) / RESTART_KEYS;
}

/* Estimates the bytes of live pairs in a cell. `at` must not be past any of them. It only moves
 * forward, so that it crosses a long run of tombstones only once. */
static uint64_t cell_live(const waste_scan_t *self, leveldb_t *db, leveldb_iterator_t *at,
                          size_t cell) {
    slice_t first = waste_scan_first(self, cell), end = waste_scan_end(self, cell);
    uint64_t most = READ_BYTES / self->count + READ_LEAST_BYTES, live = 0;
    key_start_t previous = {.size = 0};
    if (iterator_before(at, first))
        leveldb_iter_seek(at, kv_leveldb_chars(first), first.size);
    for (; live < most && iterator_before(at, end); leveldb_iter_next(at)) {
        size_t value_size;
        (void) leveldb_iter_value(at, &value_size);
        live += key_stored_bytes(&previous, iterator_key(at)) + value_size + PAIR_OVERHEAD_BYTES;
    }
    if (!iterator_before(at, end))
        return live;
    uint64_t bytes = self->cells[cell].bytes;
    uint64_t sampled = bytes_between(db, first, iterator_key(at));
    return sampled > live ? bytes * live / sampled : bytes;
}

int waste_scan_measure(waste_scan_t *self, leveldb_t *db) {
    char *text = NULL;
    leveldb_readoptions_t *options = leveldb_readoptions_create();
    leveldb_readoptions_set_verify_checksums(options, 1);
    leveldb_readoptions_set_fill_cache(options, 0);
    for (size_t i = 0; i < self->count; i++)
        self->cells[i].bytes = waste_scan_bytes(self, db, i);
    leveldb_iterator_t *at = leveldb_create_iterator(db, options);
    leveldb_iter_seek_to_first(at);
    for (size_t i = 0; i < self->count && !text; i++) {
        self->cells[i].live = cell_live(self, db, at, i);
        leveldb_iter_get_error(at, &text);
    }
    leveldb_iter_destroy(at);
    leveldb_readoptions_destroy(options);
    return kv_leveldb_error(text);
}

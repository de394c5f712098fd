/* snapshot.c: a read-only store that shows another store as it was at one moment.
 *
 * It has a single iterator of that store, because LevelDB's own snapshots are not safe to hold (see
 * leveldb_cursor.h). Its readers take turns with that iterator: each keeps a copy of the pair that
 * it stands at, and seeks back to it if another reader has moved the iterator meanwhile.
 *
 * Owns: that iterator. Must not know which backend it belongs to.
 */
#include <assert.h>
#include <stdlib.h>

#include "broker/error.h"
#include "store/bytes.h"
#include "store/kv/backend.h"

typedef struct reader reader_t;

typedef struct snapshot {
    kv_t kv;
    kv_t *inner;
    kv_iterator_t *shared; /* it spares large values */
    const reader_t *mover; /* the reader that moved it last; NULL: that one is gone */
} snapshot_t;

struct reader {
    kv_iterator_t kv;
    snapshot_t *store;
    kv_limit_t limit;
    bool spares_large, valid;
    int error;
    buffer_t key, value;
    size_t size; /* of the whole value */
};

static const kv_backend_t snapshot_backend;

/* ---- the shared iterator ---- */

static void bytes_set(buffer_t *buffer, slice_t bytes) {
    buffer_reset(buffer);
    buffer_append(buffer, bytes.data, bytes.size);
}

/* For a move that begins with a seek. */
static kv_iterator_t *shared_take(reader_t *self) {
    self->store->mover = self;
    kv_iterator_limit(self->store->shared, &self->limit);
    return self->store->shared;
}

/* Puts it back at the reader's pair. False: that failed, and the reader is no longer valid. */
static bool shared_resume(reader_t *self) {
    kv_iterator_t *at = self->store->shared;
    assert(self->valid);
    if (self->store->mover != self) {
        kv_iterator_limit(at, &(kv_limit_t){0}); /* the pair may lie past the reader's limit */
        kv_iterator_seek(at, slice_of_buffer(&self->key));
        self->valid = kv_iterator_valid(at);
        self->error = self->valid ? 0 : kv_iterator_error(at);
    }
    (void) shared_take(self);
    return self->valid;
}

static void pair_copy(reader_t *self, size_t bytes) {
    kv_iterator_t *at = self->store->shared;
    self->valid = kv_iterator_valid(at);
    self->error = self->valid ? 0 : kv_iterator_error(at);
    if (!self->valid)
        return;
    self->size = kv_iterator_size(at);
    bytes_set(&self->key, kv_iterator_key(at));
    self->error = kv_iterator_extend(at, bytes);
    if (!self->error)
        bytes_set(&self->value, kv_iterator_value(at));
    if (self->key.failed || self->value.failed)
        self->error = DRAX_ENOMEM;
    self->valid = !self->error;
}

/* ---- readers ---- */

static kv_iterator_t *reader_new(kv_t *kv) {
    reader_t *self = malloc(sizeof *self);
    if (!self)
        return NULL;
    *self = (reader_t){.kv = {&snapshot_backend}, .store = (snapshot_t *) kv};
    return &self->kv;
}

static void reader_destroy(kv_iterator_t *kv) {
    reader_t *self = (reader_t *) kv;
    if (self->store->mover == self)
        self->store->mover = NULL;
    buffer_free(&self->key);
    buffer_free(&self->value);
    free(self);
}

static void reader_spare_large(kv_iterator_t *kv) {
    ((reader_t *) kv)->spares_large = true;
}

static void reader_limit(kv_iterator_t *kv, const kv_limit_t *limit) {
    ((reader_t *) kv)->limit = *limit;
}

static void reader_seek(kv_iterator_t *kv, slice_t key) {
    reader_t *self = (reader_t *) kv;
    kv_iterator_seek(shared_take(self), key);
    pair_copy(self, self->spares_large ? 0 : SIZE_MAX);
}

static void reader_find(kv_iterator_t *kv, slice_t key) {
    reader_t *self = (reader_t *) kv;
    kv_iterator_find(shared_take(self), key);
    pair_copy(self, self->spares_large ? 0 : SIZE_MAX);
}

static void reader_seek_before(kv_iterator_t *kv, slice_t key) {
    reader_t *self = (reader_t *) kv;
    kv_iterator_seek_before(shared_take(self), key);
    pair_copy(self, self->spares_large ? 0 : SIZE_MAX);
}

static void reader_step(reader_t *self, void (*step)(kv_iterator_t *at)) {
    if (!shared_resume(self))
        return;
    step(self->store->shared);
    pair_copy(self, self->spares_large ? 0 : SIZE_MAX);
}

static void reader_next(kv_iterator_t *kv) {
    reader_step((reader_t *) kv, kv_iterator_next);
}

static void reader_prev(kv_iterator_t *kv) {
    reader_step((reader_t *) kv, kv_iterator_prev);
}

static int reader_extend(kv_iterator_t *kv, size_t bytes) {
    reader_t *self = (reader_t *) kv;
    if (shared_resume(self))
        pair_copy(self, bytes);
    return self->error;
}

static bool reader_valid(const kv_iterator_t *kv) {
    return ((const reader_t *) kv)->valid;
}

static slice_t reader_key(const kv_iterator_t *kv) {
    return slice_of_buffer(&((const reader_t *) kv)->key);
}

static slice_t reader_value(const kv_iterator_t *kv) {
    return slice_of_buffer(&((const reader_t *) kv)->value);
}

static size_t reader_size(const kv_iterator_t *kv) {
    return ((const reader_t *) kv)->size;
}

static int reader_error(const kv_iterator_t *kv) {
    return ((const reader_t *) kv)->error;
}

/* ---- the store ---- */

static void store_close(kv_t *kv) {
    snapshot_t *self = (snapshot_t *) kv;
    assert(!self->mover); /* its readers are gone */
    kv_iterator_destroy(&self->shared);
    free(self);
}

static int store_get(kv_t *kv, slice_t key, buffer_t *value) {
    return kv_peek(kv, key, SIZE_MAX, value, NULL);
}

static kv_batch_t *store_batch_new(kv_t *kv) {
    (void) kv;
    return NULL;
}

static void store_detail(kv_t *kv, char *out, size_t size) {
    kv_detail(((snapshot_t *) kv)->inner, out, size);
}

static const kv_backend_t snapshot_backend = {
    .close = store_close,
    .get = store_get,
    .batch_new = store_batch_new,
    .iterator_new = reader_new,
    .iterator_destroy = reader_destroy,
    .spare_large = reader_spare_large,
    .size = reader_size,
    .extend = reader_extend,
    .limit = reader_limit,
    .find = reader_find,
    .seek = reader_seek,
    .seek_before = reader_seek_before,
    .next = reader_next,
    .prev = reader_prev,
    .valid = reader_valid,
    .key = reader_key,
    .value = reader_value,
    .error = reader_error,
    .detail = store_detail,
};

int kv_snapshot_open(kv_t **out, kv_t *kv) {
    *out = NULL;
    snapshot_t *self = malloc(sizeof *self);
    if (!self)
        return DRAX_ENOMEM;
    *self = (snapshot_t){.kv = {&snapshot_backend}, .inner = kv, .shared = kv_iterator_new(kv)};
    if (!self->shared) {
        free(self);
        return DRAX_ENOMEM;
    }
    kv_iterator_spare_large(self->shared);
    *out = &self->kv;
    return 0;
}

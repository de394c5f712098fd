/* snapshot.c: a read-only store that shows another store as it was at one moment.
 *
 * Owns: one snapshot of that store. Must not know which backend it belongs to.
 */
#include <stdlib.h>

#include "broker/error.h"
#include "store/kv/backend.h"

typedef struct frozen_store {
    kv_t kv;
    kv_t *inner;
    kv_snapshot_t *snapshot;
} frozen_store_t;

static void store_close(kv_t *kv) {
    frozen_store_t *self = (frozen_store_t *) kv;
    kv_snapshot_destroy(self->inner, &self->snapshot);
    free(self);
}

static int store_get(kv_t *kv, slice_t key, buffer_t *value) {
    return kv_lookup(kv, key, true, value, NULL);
}

static kv_batch_t *store_batch_new(kv_t *kv) {
    (void) kv;
    return NULL;
}

/* Nothing ever changes here, so every snapshot is the same one. */
static kv_snapshot_t *store_snapshot_new(kv_t *kv) {
    return ((frozen_store_t *) kv)->snapshot;
}

static void store_snapshot_destroy(kv_t *kv, kv_snapshot_t *snapshot) {
    (void) kv;
    (void) snapshot;
}

static kv_iterator_t *store_iterator_new(kv_t *kv, kv_snapshot_t *snapshot) {
    frozen_store_t *self = (frozen_store_t *) kv;
    (void) snapshot;
    return kv_iterator_new(self->inner, self->snapshot);
}

static void store_detail(kv_t *kv, char *out, size_t size) {
    kv_detail(((frozen_store_t *) kv)->inner, out, size);
}

static const kv_backend_t frozen_backend = {
    .close = store_close,
    .get = store_get,
    .batch_new = store_batch_new,
    .snapshot_new = store_snapshot_new,
    .snapshot_destroy = store_snapshot_destroy,
    .iterator_new = store_iterator_new,
    .detail = store_detail,
};

int kv_snapshot_open(kv_t **out, kv_t *kv) {
    *out = NULL;
    frozen_store_t *self = calloc(1, sizeof *self);
    if (!self)
        return DRAX_ENOMEM;
    *self = (frozen_store_t){.kv = {&frozen_backend}, .inner = kv, .snapshot = kv_snapshot_new(kv)};
    if (!self->snapshot) {
        free(self);
        return DRAX_ENOMEM;
    }
    *out = &self->kv;
    return 0;
}

/* merge.c: the walk of merge.h.
 *
 * Invariant between calls: every layer, and kv, stands at its first key at or beyond `key` in the
 * direction of the walk; those that stand at `key` itself are moved on together.
 */
#include "store/overlay/merge.h"

#include "broker/error.h"

/* A shorter run of tombstones is cheaper to step over than to remember. */
#define RUN_LEAST 16u

/* The tombstones that one move has passed. */
typedef struct run {
    slice_t first, last; /* in the direction of the walk; borrowed from their nodes */
    size_t count;
} run_t;

/* True when `a` comes before `b` in the direction of the walk. */
static bool comes_first(const merge_t *self, slice_t a, slice_t b) {
    int order = kv_key_compare(a, b);
    return self->reverse ? order > 0 : order < 0;
}

/* Moves past `key` whoever stands at it. `key` may be borrowed from one of them, so kv, whose bytes
 * go away when it moves, is last. */
static void key_pass(merge_t *self) {
    for (int i = 0; i < MERGE_LAYERS; i++) {
        overlay_node_t *node = self->nodes[i];
        if (node && kv_key_compare(overlay_node_key(node), self->key) == 0)
            self->nodes[i] = self->reverse ? overlay_prev(node) : overlay_next(node);
    }
    if (kv_iterator_valid(self->kv) && kv_key_compare(kv_iterator_key(self->kv), self->key) == 0)
        (self->reverse ? kv_iterator_prev : kv_iterator_next)(self->kv);
}

static bool out_of_bounds(const merge_t *self, slice_t key) {
    return self->reverse ? kv_key_compare(key, self->low) < 0 : kv_limit_passed(&self->high, key);
}

static void layers_seek(merge_t *self, slice_t key) {
    for (int i = 0; i < MERGE_LAYERS; i++) {
        overlay_t *layer = self->layers[i];
        self->nodes[i] =
            layer ? (self->reverse ? overlay_seek_before : overlay_seek)(layer, key) : NULL;
    }
}

static void kv_seek(const merge_t *self, slice_t key) {
    (self->reverse ? kv_iterator_seek_before : kv_iterator_seek)(self->kv, key);
}

/* Moves all to the far end of the gap. kv is often beyond it already. */
static void gap_pass(merge_t *self, const gap_t *gap) {
    slice_t end = self->reverse ? gap->low : gap->high;
    layers_seek(self, end);
    if (kv_iterator_valid(self->kv) &&
        (kv_key_compare(kv_iterator_key(self->kv), end) < 0) != self->reverse)
        kv_seek(self, end);
}

/* Moves past the tombstone at `key`, and past the gap that it lies in, if any. Among keys of
 * another kind the walk may miss live ones, so nothing is known of those. */
static void tombstone_pass(merge_t *self, run_t *run) {
    const gap_t *gap = NULL;
    if (self->layers[0] && self->key.size && self->key.data[0] == self->kind) {
        gap = gaps_find(overlay_gaps(self->layers[0]), self->key, false);
        if (!run->count)
            run->first = self->key;
        run->last = self->key;
        run->count++;
    }
    if (gap)
        gap_pass(self, gap);
    else
        key_pass(self);
}

static void run_note(const merge_t *self, const run_t *run) {
    buffer_t above = {0};
    gap_t gap = {.low = self->reverse ? run->last : run->first,
                 .high = gaps_bound(&above, self->reverse ? run->first : run->last, true)};
    if (!above.failed)
        gaps_add(overlay_gaps(self->layers[0]), &gap);
    buffer_free(&above);
}

/* Finds the next pair from where all stand, skipping what was deleted. */
static int tombstones_skip(merge_t *self, run_t *run) {
    for (;;) {
        bool deleted = false;
        self->valid = kv_iterator_valid(self->kv);
        if (self->valid) {
            self->key = kv_iterator_key(self->kv);
            self->value = kv_iterator_value(self->kv);
            self->size = kv_iterator_size(self->kv);
        } else if (kv_iterator_error(self->kv)) {
            return kv_iterator_error(self->kv);
        }
        /* From the oldest layer to the newest, so that the newest wins among equals. */
        for (int i = MERGE_LAYERS - 1; i >= 0; i--) {
            const overlay_node_t *node = self->nodes[i];
            if (!node || (self->valid && comes_first(self, self->key, overlay_node_key(node))))
                continue;
            self->valid = true;
            self->key = overlay_node_key(node);
            self->value = overlay_node_value(node);
            self->size = self->value.size;
            deleted = overlay_node_deleted(node);
        }
        self->valid = self->valid && !out_of_bounds(self, self->key);
        if (!self->valid || !deleted)
            return 0;
        tombstone_pass(self, run);
    }
}

static int pair_find(merge_t *self) {
    run_t run = {0};
    int rc = tombstones_skip(self, &run);
    if (rc == 0 && run.count >= RUN_LEAST)
        run_note(self, &run);
    return rc;
}

static int all_seek(merge_t *self, slice_t key) {
    if (!self->kv)
        return DRAX_ENOMEM;
    layers_seek(self, key);
    kv_seek(self, key);
    return pair_find(self);
}

int merge_seek(merge_t *self, slice_t key) {
    self->reverse = false;
    self->kind = key.size ? key.data[0] : 0;
    return all_seek(self, key);
}

int merge_seek_before(merge_t *self, slice_t key) {
    self->reverse = true;
    self->kind = key.size ? key.data[0] : 0;
    if (key.size == 1 && self->kind) /* `key` is the end of all that begin with the byte before */
        self->kind--;
    return all_seek(self, key);
}

int merge_next(merge_t *self) {
    key_pass(self);
    return pair_find(self);
}

static bool stands_at(const merge_t *self, slice_t key) {
    return self->valid && kv_key_compare(self->key, key) == 0;
}

int merge_find(merge_t *self, slice_t key) {
    int rc = 0;
    if (self->valid && !self->reverse && kv_key_compare(self->key, key) < 0)
        rc = merge_next(self);
    if (rc || stands_at(self, key))
        return rc;
    rc = merge_seek(self, key);
    return rc || stands_at(self, key) ? rc : DRAX_ENOTFOUND;
}

static void bounds_set(merge_t *self, slice_t low, kv_limit_t high) {
    self->low = low;
    self->high = high;
    if (self->kv)
        kv_iterator_limit(self->kv, &high);
}

void merge_bound(merge_t *self, slice_t low, slice_t high) {
    bounds_set(self, low, (kv_limit_t){high, false});
}

void merge_bound_prefix(merge_t *self, slice_t prefix) {
    bounds_set(self, prefix, (kv_limit_t){prefix, true});
}

void merge_heads_only(merge_t *self) {
    if (self->kv)
        kv_iterator_spare_large(self->kv);
}

int merge_whole(merge_t *self) {
    if (self->value.size == self->size)
        return 0;
    int rc = kv_iterator_whole(self->kv, &self->value);
    self->valid = rc == 0;
    if (self->valid)
        self->key = kv_iterator_key(self->kv);
    return rc;
}

void merge_open(merge_t *self, overlay_t *overlay, overlay_t *frozen, kv_t *kv,
                kv_iterator_t **spare) {
    *self = (merge_t){.layers = {overlay, frozen}, .spare = spare};
    if (spare && *spare) {
        self->kv = *spare;
        *spare = NULL;
        kv_iterator_limit(self->kv, &self->high);
    } else {
        self->kv = kv_iterator_new(kv);
    }
}

void merge_close(merge_t *self) {
    if (self->kv && self->spare && !*self->spare && !kv_iterator_error(self->kv)) {
        *self->spare = self->kv;
        self->kv = NULL;
    }
    kv_iterator_destroy(&self->kv);
}

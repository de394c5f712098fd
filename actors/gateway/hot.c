/* hot.c: see hot.h. A tree by key, and a list by last use. */
#include "actors/gateway/hot.h"

#include <bsd/sys/queue.h>
#include <bsd/sys/tree.h>
#include <stdlib.h>

#include "broker/error.h"

typedef struct hot_item {
    RB_ENTRY(hot_item) by_key;
    TAILQ_ENTRY(hot_item) by_use;
    slice_t key; /* its bytes follow the item */
    uint64_t index, used_ms;
    size_t size;
    payload_t *value; /* NULL: it was seen once */
} hot_item_t;

struct hot {
    RB_HEAD(hot_tree, hot_item) by_key;
    TAILQ_HEAD(, hot_item) by_use; /* the least recently used first */
    size_t bytes, bytes_most;
};

static int item_compare(const hot_item_t *a, const hot_item_t *b) {
    return slice_compare(a->key, b->key);
}

RB_GENERATE_INTERNAL(hot_tree, hot_item, by_key, item_compare, static __attribute__((unused)))

/* ---- items ---- */

static hot_item_t *item_find(hot_t *self, slice_t key) {
    hot_item_t wanted = {.key = key};
    return RB_FIND(hot_tree, &self->by_key, &wanted);
}

static void item_remove(hot_t *self, hot_item_t *item) {
    RB_REMOVE(hot_tree, &self->by_key, item);
    TAILQ_REMOVE(&self->by_use, item, by_use);
    self->bytes -= item->size;
    payload_unref(&item->value);
    free(item);
}

static void item_add(hot_t *self, slice_t key, uint64_t index, size_t size, uint64_t now_ms) {
    hot_item_t *item = size <= self->bytes_most ? malloc(sizeof *item + key.size) : NULL;
    if (!item)
        return;
    *item = (hot_item_t){.index = index, .used_ms = now_ms, .size = size};
    item->key = (slice_t){memcpy(item + 1, key.data, key.size), key.size};
    while (self->bytes + size > self->bytes_most)
        item_remove(self, TAILQ_FIRST(&self->by_use));
    RB_INSERT(hot_tree, &self->by_key, item);
    TAILQ_INSERT_TAIL(&self->by_use, item, by_use);
    self->bytes += size;
}

/* ---- values ---- */

void hot_offer(hot_t *self, slice_t key, uint64_t index, slice_t value, uint64_t now_ms) {
    hot_item_t *item = item_find(self, key);
    if (item && item->index == index) {
        if (!item->value)
            item->value = payload_copy(value.data, value.size);
        item->used_ms = now_ms;
        TAILQ_REMOVE(&self->by_use, item, by_use);
        TAILQ_INSERT_TAIL(&self->by_use, item, by_use);
        return;
    }
    if (item)
        item_remove(self, item);
    item_add(self, key, index, value.size, now_ms);
}

uint64_t hot_find(hot_t *self, slice_t key, slice_t *value) {
    const hot_item_t *item = item_find(self, key);
    if (!item || !item->value)
        return 0;
    *value = payload_slice(item->value);
    return item->index;
}

void hot_forget(hot_t *self, slice_t key) {
    hot_item_t *item = item_find(self, key);
    if (item)
        item_remove(self, item);
}

bool hot_empty(const hot_t *self) {
    return TAILQ_EMPTY(&self->by_use);
}

void hot_expire(hot_t *self, uint64_t now_ms) {
    while (!hot_empty(self) && now_ms >= TAILQ_FIRST(&self->by_use)->used_ms + HOT_IDLE_MS)
        item_remove(self, TAILQ_FIRST(&self->by_use));
}

void hot_clear(hot_t *self) {
    hot_expire(self, UINT64_MAX);
}

/* ---- life ---- */

int hot_new(hot_t **out, size_t bytes) {
    hot_t *self = calloc(1, sizeof *self);
    *out = self;
    if (!self)
        return DRAX_ENOMEM;
    RB_INIT(&self->by_key);
    TAILQ_INIT(&self->by_use);
    self->bytes_most = bytes;
    return 0;
}

void hot_destroy(hot_t **self_p) {
    if (*self_p)
        hot_clear(*self_p);
    free(*self_p);
    *self_p = NULL;
}

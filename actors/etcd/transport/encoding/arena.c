/* arena.c: a list of blocks, of which only the newest is filled further. */
#include "actors/etcd/transport/encoding/arena.h"

#include <stdalign.h>
#include <stdckdint.h>
#include <stdint.h>
#include <stdlib.h>

#include "broker/base/minmax.h"

/* Enough for most requests, and small enough for malloc's per-thread cache. */
#define BLOCK_BYTES 960u

struct arena_block {
    struct arena_block *older;
    size_t size, used;
    alignas(max_align_t) uint8_t data[];
};

void *arena_alloc(arena_t *self, size_t size) {
    if (ckd_add(&size, size, alignof(max_align_t) - 1))
        return NULL;
    size &= ~(alignof(max_align_t) - 1);
    struct arena_block *block = self->newest;
    if (!block || size > block->size - block->used) {
        size_t room = MAX_OF(size, BLOCK_BYTES), bytes;
        block = ckd_add(&bytes, sizeof *block, room) ? NULL : malloc(bytes);
        if (!block)
            return NULL;
        *block = (struct arena_block){.older = self->newest, .size = room};
        self->newest = block;
        self->bytes += room;
    }
    block->used += size;
    return block->data + block->used - size;
}

void arena_clear(arena_t *self) {
    for (struct arena_block *block = self->newest, *older; block; block = older) {
        older = block->older;
        free(block);
    }
    *self = (arena_t){0};
}

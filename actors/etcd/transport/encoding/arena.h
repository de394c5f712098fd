/* arena.h: the memory of one decoded request, which is counted and freed as a whole. */
#ifndef DRAX_ACTORS_ETCD_ARENA_H
#define DRAX_ACTORS_ETCD_ARENA_H

#include <stddef.h>

/* An empty arena is all zeros. */
typedef struct arena {
    struct arena_block *newest;
    size_t bytes; /* of all blocks */
} arena_t;

/* Returns uninitialized memory that is aligned for any type, or NULL if memory has run out. */
void *arena_alloc(arena_t *self, size_t size);
/* Frees all allocations, and leaves the arena empty. */
void arena_clear(arena_t *self);

#endif

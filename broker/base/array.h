/* array.h: growth of heap arrays that are kept as a pointer and a capacity. */
#ifndef DRAX_BROKER_BASE_ARRAY_H
#define DRAX_BROKER_BASE_ARRAY_H

#include <stdbool.h>
#include <stddef.h>

/* Makes room for `count` elements in the array that the variables `items` (a pointer) and
 * `capacity` (a size_t) describe. An empty array is NULL and 0. The caller frees it.
 *
 * The capacity doubles, so appending takes amortized constant time. The elements may move, and new
 * elements are not initialized. Returns false, and changes nothing, if memory runs out or if the
 * size in bytes would overflow. Each argument is evaluated once. */
#define ARRAY_RESERVE(items, capacity, count)                                                      \
    /* NOLINTNEXTLINE(bugprone-sizeof-expression): the elements may be pointers */                 \
    array_ensure((void *) &(items), &(capacity), (count), sizeof *(items))

/* The two halves of ARRAY_RESERVE. `items` is the address of the array's pointer. */
bool array_grow(void *items, size_t *capacity, size_t count, size_t element_size);

static inline bool array_ensure(void *items, size_t *capacity, size_t count, size_t element_size) {
    return count <= *capacity || array_grow(items, capacity, count, element_size);
}

#endif

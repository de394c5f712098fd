/* array.c: see array.h. */
#include "broker/base/array.h"

#include <assert.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>

#define FIRST_CAPACITY 8

bool array_grow(void *items, size_t *capacity, size_t count, size_t element_size) {
    assert(count > *capacity && element_size > 0);
    size_t wanted = *capacity ? *capacity : FIRST_CAPACITY, bytes;
    while (wanted < count)
        if (ckd_mul(&wanted, wanted, 2))
            return false;
    if (ckd_mul(&bytes, wanted, element_size))
        return false;
    /* The caller's pointer is not a void *, so accessing it as one would break strict aliasing. */
    void *array;
    memcpy(&array, items, sizeof array);
    void *grown = realloc(array, bytes);
    if (!grown)
        return false;
    memcpy(items, &grown, sizeof grown);
    *capacity = wanted;
    return true;
}

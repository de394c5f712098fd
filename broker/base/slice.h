/* slice.h: borrowed bytes with their size. */
#ifndef DRAX_BROKER_BASE_SLICE_H
#define DRAX_BROKER_BASE_SLICE_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

/* A borrowed run of bytes. `data` may be NULL only when `size` is 0. */
typedef struct slice {
    const uint8_t *data;
    size_t size;
} slice_t;

static inline slice_t slice_of_text(const char *text) {
    return (slice_t) {(const uint8_t *) text, strlen(text)};
}

/* By bytes, a prefix before what it begins. */
static inline int slice_compare(slice_t a, slice_t b) {
    size_t size = a.size < b.size ? a.size : b.size;
    int order = size ? memcmp(a.data, b.data, size) : 0;
    return order ? order : (a.size > b.size) - (a.size < b.size);
}

#endif

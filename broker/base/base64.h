/* base64.h: base64, in which JSON carries bytes (RFC 4648). */
#ifndef DRAX_BROKER_BASE_BASE64_H
#define DRAX_BROKER_BASE_BASE64_H

#include <stdbool.h>

#include "broker/base/slice.h"

static inline size_t base64_size(size_t bytes) {
    return (bytes + 2) / 3 * 4;
}

/* Writes base64_size(bytes.size) characters of the standard alphabet, with padding. */
void base64_encode(slice_t bytes, uint8_t *out);

/* Decodes `text` into `out`, which has room for text.size * 3 / 4 bytes, and sets `*size`. Accepts
 * the standard and the URL alphabet, line breaks and missing padding. False: it is not base64. */
bool base64_decode(slice_t text, uint8_t *out, size_t *size);

/* Whether `text` is exactly what base64_encode writes for some bytes. */
bool base64_is_canonical(slice_t text);

#endif

/* envelope.c: see envelope.h. */
#include "actors/gateway/envelope.h"

#include <stdlib.h>
#include <string.h>

envelope_t *envelope_copy(const envelope_t *envelope) {
    size_t size = sizeof *envelope + envelope->size;
    envelope_t *copy = malloc(size);
    if (copy)
        memcpy(copy, envelope, size);
    return copy;
}

/* FNV-1a. */
size_t routing_id_hash(const uint8_t *id, size_t size) {
    uint64_t hash = 0xcbf29ce484222325u;
    for (size_t i = 0; i < size; i++)
        hash = (hash ^ id[i]) * 0x100000001b3u;
    return (size_t) hash;
}

int routing_id_compare(const uint8_t *a, size_t a_size, const uint8_t *b, size_t b_size) {
    if (a_size != b_size)
        return a_size < b_size ? -1 : 1;
    return memcmp(a, b, a_size);
}

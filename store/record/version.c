/* version.c: see version.h. */
#include "store/record/version.h"

#include <assert.h>
#include <string.h>

#include "broker/error.h"
#include "store/bytes.h"

#define ESCAPED_ZERO 255U
#define SUFFIX_BYTES 14U          /* the end of a name, and a moment */
#define DELETION_HEADER_BYTES 17U /* a prefix, a revision and an id */
#define HOLE_HEADER_BYTES 5U

/* Writes the prefix and the name without its end. */
static void name_write(index_key_t *out, slice_t key) {
    assert(key.size < RECORD_KEY_BYTES);
    uint8_t *at = out->bytes;
    *at++ = PREFIX_VERSION;
    for (size_t i = 0; i < key.size; i++) {
        *at++ = key.data[i];
        if (!key.data[i])
            *at++ = ESCAPED_ZERO;
    }
    out->size = (size_t) (at - out->bytes);
}

void version_key(index_key_t *out, slice_t key, moment_t ended) {
    name_write(out, key);
    uint8_t *at = out->bytes + out->size;
    at[0] = at[1] = 0;
    be64_write(at + 2, ended.revision);
    be32_write(at + 10, ended.ordinal);
    out->size += SUFFIX_BYTES;
}

void version_bound(index_key_t *out, slice_t bound) {
    assert(bound.size > 0);
    name_write(out, (slice_t){bound.data + 1, bound.size - 1});
    if (bound.data[0] != PREFIX_USER)
        out->bytes[0]++;
}

int version_key_parse(slice_t key, record_key_t *pair_key, moment_t *ended) {
    if (key.size < 1 + SUFFIX_BYTES || key.data[0] != PREFIX_VERSION)
        return DRAX_ECORRUPT;
    const uint8_t *end = key.data + key.size - SUFFIX_BYTES;
    pair_key->bytes[0] = PREFIX_USER;
    pair_key->size = 1;
    for (const uint8_t *at = key.data + 1; at < end; at += *at ? 1 : 2) {
        if (pair_key->size > LIMIT_KEY_BYTES || (!*at && at[1] != ESCAPED_ZERO))
            return DRAX_ECORRUPT;
        pair_key->bytes[pair_key->size++] = *at;
    }
    *ended = (moment_t){be64_read(end + 2), be32_read(end + 10)};
    return end[0] || end[1] ? DRAX_ECORRUPT : 0;
}

void deletion_key(index_key_t *out, uint8_t prefix, uint64_t revision, uint64_t id, slice_t key) {
    assert(key.size < RECORD_KEY_BYTES);
    out->bytes[0] = prefix;
    be64_write(out->bytes + 1, revision);
    be64_write(out->bytes + 9, id);
    if (key.size)
        memcpy(out->bytes + DELETION_HEADER_BYTES, key.data, key.size);
    out->size = DELETION_HEADER_BYTES + key.size;
}

int deletion_key_parse(slice_t stored, uint64_t *revision, slice_t *key) {
    if (stored.size < DELETION_HEADER_BYTES ||
        stored.size > DELETION_HEADER_BYTES + LIMIT_KEY_BYTES)
        return DRAX_ECORRUPT;
    *revision = be64_read(stored.data + 1);
    *key = (slice_t){stored.data + DELETION_HEADER_BYTES, stored.size - DELETION_HEADER_BYTES};
    return 0;
}

int deleted_version_key(index_key_t *out, slice_t key, slice_t value) {
    uint64_t revision;
    slice_t name;
    if (deletion_key_parse(key, &revision, &name) || (value.size && value.size != 4))
        return DRAX_ECORRUPT;
    if (!value.size)
        return DRAX_ENOTFOUND;
    version_key(out, name, (moment_t){revision, be32_read(value.data)});
    return 0;
}

void hole_write(const hole_t *self, buffer_t *out) {
    uint8_t header[HOLE_HEADER_BYTES] = {self->has_keys};
    be32_write(header + 1, (uint32_t) self->start.size);
    buffer_append(out, header, sizeof header);
    buffer_append(out, self->start.data, self->start.size);
    buffer_append(out, self->end.data, self->end.size);
}

int hole_parse(slice_t value, hole_t *out) {
    slice_t header;
    if (slice_take(&value, HOLE_HEADER_BYTES, &header) ||
        slice_take(&value, be32_read(header.data + 1), &out->start))
        return DRAX_ECORRUPT;
    out->has_keys = header.data[0];
    out->end = value;
    return 0;
}

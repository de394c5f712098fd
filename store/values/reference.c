/* reference.c: see reference.h. */
#include "store/values/reference.h"

#include <assert.h>
#include <string.h>

#include "broker/base/minmax.h"
#include "store/bytes.h"
#include "store/hash.h"

static const uint8_t mark[REFERENCE_MARK_BYTES] = {'D',  'R',  'A',  'X',  'L',  'A',  'R',  'G',
                                                   0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff};

bool reference_marked(slice_t record) {
    return record.size >= sizeof mark && memcmp(record.data, mark, sizeof mark) == 0;
}

bool reference_parse(slice_t record, reference_t *out) {
    if (record.size < REFERENCE_FIXED_BYTES || !reference_marked(record))
        return false;
    const uint8_t *at = record.data + sizeof mark;
    *out = (reference_t){
        .segment = be32_read(at),
        .offset = be32_read(at + 4),
        .size = be32_read(at + 8),
        .checksum = be64_read(at + 12),
        .start_checksum = be64_read(at + 20),
        .head = {record.data + REFERENCE_FIXED_BYTES, record.size - REFERENCE_FIXED_BYTES}};
    return out->head.size == MIN_OF(out->size, REFERENCE_HEAD_BYTES);
}

slice_t reference_write(const reference_t *self, uint8_t out[REFERENCE_BYTES]) {
    assert(self->head.size == MIN_OF(self->size, REFERENCE_HEAD_BYTES));
    uint8_t *at = out + sizeof mark;
    memcpy(out, mark, sizeof mark);
    be32_write(at, self->segment);
    be32_write(at + 4, self->offset);
    be32_write(at + 8, self->size);
    be64_write(at + 12, self->checksum);
    be64_write(at + 20, self->start_checksum);
    memcpy(out + REFERENCE_FIXED_BYTES, self->head.data, self->head.size);
    return (slice_t){out, REFERENCE_FIXED_BYTES + self->head.size};
}

reference_t reference_of(slice_t value) {
    assert(value.size > 0 && value.size <= UINT32_MAX);
    reference_t self = {.size = (uint32_t) value.size,
                        .checksum = XXH3_64bits(value.data, value.size),
                        .head = {value.data, MIN_OF(value.size, REFERENCE_HEAD_BYTES)}};
    self.start_checksum = value.size > REFERENCE_START_BYTES
                              ? XXH3_64bits(value.data, REFERENCE_START_BYTES)
                              : self.checksum;
    return self;
}

bool reference_matches(const reference_t *self, slice_t bytes) {
    return XXH3_64bits(bytes.data, bytes.size) ==
           (bytes.size == self->size ? self->checksum : self->start_checksum);
}

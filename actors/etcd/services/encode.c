/* encode.c: see encode.h. */
#include "actors/etcd/services/encode.h"

#include <assert.h>
#include <endian.h>

#include "broker/base/minmax.h"
#include "broker/limits.h"

/* native.c adds `client` and `seq` to a map's one-byte header, which can count up to 15. */
#define OPTIONS_MAX 13u

uint64_t native_integer(int64_t value) {
    if (value < 0)
        return 0;
    return MIN_OF((uint64_t) value, LIMIT_INTEGER);
}

void encode_method(encoder_t *self, method_t method, size_t positional) {
    pack_str(&self->bytes, method_name(method));
    pack_array(&self->bytes, positional + 1);
}

/* The smallest possible key that is at least `bound`, or greater than it if `after`. It is written
 * to `scratch` if necessary. The result is empty if there is no such key. */
static slice_t bound_shorten(slice_t bound, bool after, uint8_t scratch[LIMIT_KEY_BYTES]) {
    if (!after && bound.size <= LIMIT_KEY_BYTES)
        return bound;
    size_t size = MIN_OF(bound.size, LIMIT_KEY_BYTES);
    memcpy(scratch, bound.data, size);
    if (size < LIMIT_KEY_BYTES) {
        scratch[size] = 0;
        return (slice_t){scratch, size + 1};
    }
    while (size && scratch[size - 1] == UINT8_MAX)
        size--;
    if (size)
        scratch[size - 1]++;
    return (slice_t){scratch, size};
}

void encode_span(encoder_t *self, span_t span) {
    uint8_t scratch[LIMIT_KEY_BYTES];
    assert(span.start.size > 0);
    slice_t start = bound_shorten(span.start, span.after, scratch);
    if (!start.size || (span.single && span.start.size > LIMIT_KEY_BYTES)) {
        pack_bin(&self->bytes, "", 1); /* equal bounds, so no key */
        pack_bin(&self->bytes, "", 1);
        return;
    }
    pack_bin(&self->bytes, start.data, start.size);
    if (span.single) {
        pack_bool(&self->bytes, false);
        return;
    }
    slice_t end = bound_shorten(span.end, false, scratch);
    pack_bin(&self->bytes, end.data, end.size);
}

void encode_alias(encoder_t *self, int64_t lease) {
    uint64_t bytes = htobe64((uint64_t) lease);
    pack_bin(&self->bytes, &bytes, sizeof bytes);
}

void encode_lease(encoder_t *self, int64_t lease) {
    if (lease)
        encode_alias(self, lease);
    else
        pack_uint(&self->bytes, LIMIT_INTEGER);
}

void encode_options(encoder_t *self) {
    self->options = map_begin(&self->bytes);
}

void encode_option(encoder_t *self, const char *name) {
    assert(self->options.out == &self->bytes && self->options.count < OPTIONS_MAX);
    (void) map_entry(&self->options, name);
}

void encode_flag(encoder_t *self, const char *name, bool value) {
    if (!value)
        return;
    encode_option(self, name);
    pack_bool(&self->bytes, true);
}

void encode_number(encoder_t *self, const char *name, int64_t value) {
    if (value <= 0)
        return;
    encode_option(self, name);
    pack_uint(&self->bytes, native_integer(value));
}

void encode_compare(encoder_t *self, slice_t key, const char *target, const char *relation,
                    int64_t operand) {
    pack_array(&self->bytes, 4);
    pack_bin(&self->bytes, key.data, key.size);
    pack_str(&self->bytes, target);
    pack_str(&self->bytes, relation);
    pack_uint(&self->bytes, native_integer(operand));
}

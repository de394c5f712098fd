/* waste_estimate.c: see waste_estimate.h. */
#include "store/kv/space/waste_estimate.h"

#include <assert.h>
#include <stdlib.h>

#include "store/hash.h"

/* With one bit for each key, a million keys give one false hit in nine. */
#define FILTER_BYTES (1U << 20)

static size_t bit_of(slice_t key) {
    return (size_t) (XXH3_64bits(key.data, key.size) % (8 * (uint64_t) FILTER_BYTES));
}

static void filter_add(_Atomic uint8_t *filter, size_t bit) {
    if (filter)
        atomic_fetch_or_explicit(&filter[bit / 8], (uint8_t) (1U << bit % 8), memory_order_relaxed);
}

void waste_free(waste_t *self) {
    assert(!self->next);
    free((void *) self->logged);
    self->logged = NULL;
}

void waste_logged(waste_t *self, slice_t key) {
    size_t bit = bit_of(key);
    if (!self->logged)
        self->logged = calloc(FILTER_BYTES, 1);
    self->unknown |= !self->logged;
    filter_add(self->logged, bit);
    filter_add(self->next, bit);
}

bool waste_may_be_logged(const waste_t *self, slice_t key) {
    if (self->unknown || !self->logged)
        return self->unknown;
    size_t bit = bit_of(key);
    return self->logged[bit / 8] & 1U << bit % 8;
}

void waste_renew_begin(waste_t *self) {
    assert(!self->next);
    self->next = calloc(FILTER_BYTES, 1);
}

void waste_renew_add(const waste_t *self, slice_t key) {
    filter_add(self->next, bit_of(key));
}

void waste_renew_end(waste_t *self, bool complete) {
    _Atomic uint8_t *unused = self->next;
    if (complete && self->next) {
        unused = self->logged;
        self->logged = self->next;
        self->unknown = false;
    }
    self->next = NULL;
    free((void *) unused);
}

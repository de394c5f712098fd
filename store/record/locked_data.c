/* locked_data.c: see locked_data.h. */
#include "store/record/locked_data.h"

#include <stdlib.h>

#include "broker/base/array.h"
#include "broker/error.h"

int locked_data_note(locked_data_t *self, slice_t key, slice_t value) {
    uint64_t token;
    lock_t lock;
    if (record_key_lock_parse(key, &token) || lock_parse(value, &lock))
        return DRAX_ECORRUPT;
    if (lock.claim != CLAIM_DATA)
        return 0;
    if (!ARRAY_RESERVE(self->tokens, self->capacity, self->count + 1))
        return DRAX_ENOMEM;
    self->tokens[self->count++] = token;
    return 0;
}

static int token_compare(const void *a, const void *b) {
    const uint64_t left = *(const uint64_t *) a, right = *(const uint64_t *) b;
    return (left > right) - (left < right);
}

bool locked_data_has(const locked_data_t *self, const record_t *record) {
    return record->locked && self->count &&
           bsearch(&record->lease, self->tokens, self->count, sizeof *self->tokens, token_compare);
}

void locked_data_free(locked_data_t *self) {
    free(self->tokens);
    *self = (locked_data_t){};
}

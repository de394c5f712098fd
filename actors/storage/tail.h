/* tail.h: a contiguous run of entries that were written and wait to be applied. It saves reading
 * them back from the journal. */
#ifndef DRAX_ACTORS_STORAGE_TAIL_H
#define DRAX_ACTORS_STORAGE_TAIL_H

#include "broker/message/message.h"

typedef struct tail {
    entry_t *items; /* ring of `capacity` */
    size_t capacity, head, count;
    size_t bytes;
} tail_t;

/* Takes ownership of the entry, if it continues the run and there is room. */
void tail_push(tail_t *self, entry_t *entry, size_t most_bytes);
/* Drops the entries from the index `from` on. */
void tail_truncate(tail_t *self, uint64_t from);
/* Drops the entries up to `applied`, and returns the entry after that index, or NULL. */
const entry_t *tail_next(tail_t *self, uint64_t applied);
void tail_clear(tail_t *self);

#endif

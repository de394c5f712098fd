/* sorter.h: sorts more entries than fit in memory, by an external merge sort.
 *
 * etcd's file is ordered by revision and Drax's by key, so both conversions sort. The values travel
 * with their keys, because fetching them afterwards would cost a disk seek for each pair.
 *
 *   sorter_add ... -> sorter_rewind -> sorter_next ... -> sorter_rewind -> ...
 *
 * Of the entries with one key, only the one that was added last is returned. A pass that asks for
 * no values does not read them. Functions fail as those of spool.h do.
 */
#ifndef DRAX_STORE_ETCD_SORTER_H
#define DRAX_STORE_ETCD_SORTER_H

#include "store/etcd/conversion.h"

typedef struct sorter sorter_t;

typedef struct sorted {
    slice_t key;  /* less than 64 KiB */
    slice_t note; /* less than 256 bytes, which are read together with the key */
    size_t value_size;
} sorted_t;

/* Borrows `conversion`. NULL: out of memory. */
sorter_t *sorter_new(conversion_t *conversion);
void sorter_destroy(sorter_t **self);

[[nodiscard]] int sorter_add(sorter_t *self, slice_t key, slice_t note, slice_t value);

/* Begins a pass. No entry may be added afterwards. */
int sorter_rewind(sorter_t *self);
enum { SORTER_END = 0, SORTER_ENTRY };
/* Returns SORTER_ENTRY with the next entry, SORTER_END, or an error. The entry, and the value that
 * sorter_value gives for it, are valid until the next call. */
int sorter_next(sorter_t *self, sorted_t *out);
int sorter_value(sorter_t *self, slice_t *out);

#endif

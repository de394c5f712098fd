/* stretches.h: a cache that tells which records of the history concern which keys.
 *
 * Watches tend to fall behind together, for example when their clients reconnect. The first one
 * reads a stretch of consecutive records and sorts their keys. Each later one finds its own range
 * by a binary search, and reads only the records that it finds there.
 *
 * Owns: the stretches. Must not know: where records come from. A stretch never becomes wrong,
 * because a record's changes never change.
 */
#ifndef DRAX_STORE_STATE_HISTORY_STRETCHES_H
#define DRAX_STORE_STATE_HISTORY_STRETCHES_H

#include "store/record/history.h"

#define STRETCH_RECORDS 8192U /* at most */
#define STRETCHES 256U

typedef struct stretch_key {
    slice_t key; /* until the stretch is complete, only its size is set */
    uint32_t record;
} stretch_key_t;

/* A set of the records of a stretch, by their positions. */
typedef struct record_set {
    uint64_t bits[STRETCH_RECORDS / 64];
} record_set_t;

static inline bool record_set_has(const record_set_t *self, size_t record) {
    return self->bits[record / 64] >> record % 64 & 1;
}

typedef struct stretch {
    uint64_t *firsts; /* the first revision of each record */
    size_t count, capacity;
    uint64_t last; /* the last revision of the last record */
    stretch_key_t *keys;
    size_t key_count, key_capacity;
    buffer_t names;    /* the bytes of the keys */
    record_set_t bulk; /* the records with a bulk deletion, which may concern any key */
} stretch_t;

/* It starts as zeros. */
typedef struct stretches {
    stretch_t *items[STRETCHES];
    size_t count, bytes;
    uint64_t evicted; /* stretches so far */
    unsigned rests;   /* since the last use */
} stretches_t;

/* Adds the next record, which must be ready for history_next. DRAX_ECORRUPT, DRAX_ENOMEM. */
int stretch_add(stretch_t *self, history_reader_t *record);
bool stretch_full(const stretch_t *self);
void stretch_destroy(stretch_t **self);
/* Finds the records that may have a change of a key that `filter` covers. Returns how many keys it
 * has looked at. */
size_t stretch_match(const stretch_t *self, const filter_t *filter, record_set_t *out);

/* The stretch that has this revision, or NULL. It is borrowed until the next call that changes the
 * cache. `*next` is the first later revision with which a stretch begins, or UINT64_MAX. */
const stretch_t *stretches_find(stretches_t *self, uint64_t revision, uint64_t *next);
/* Takes over a stretch that has all its records, and evicts others beyond `bytes` of memory. */
void stretches_add(stretches_t *self, stretch_t *stretch, size_t bytes);
/* Empties the cache if it was not used during the last ten such calls. */
void stretches_rest(stretches_t *self);
void stretches_free(stretches_t *self);

#endif

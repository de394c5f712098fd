/* sizes.h: adds up the keys and bytes under each subdirectory, for `drax-cli du` and the web UI.
 *
 * Each key of the directory counts for one *entry*: the subdirectory that it lies in, `depth`
 * levels down, or else the key itself. As in a shallow `list`, a key's leading slash does not end a
 * subdirectory. A key's bytes are those of its name and its value.
 *
 * The keys are listed in small pages, with the sizes of their values instead of the values. They
 * arrive in order, so the keys of an entry are adjacent, and only the last entry is unfinished.
 *
 * Invariant: it holds one page and at most 2 * `limit` entries, however many keys there are.
 */
#ifndef DRAX_CLI_SIZES_H
#define DRAX_CLI_SIZES_H

#include <jansson.h>

#include "broker/base/slice.h"
#include "drax.h"

#define SIZES_KEY_BYTES 4096u

typedef struct sizes_sum {
    uint64_t keys, bytes;
} sizes_sum_t;

typedef struct sizes_entry {
    uint8_t *name; /* owned; a whole key, or a directory with its trailing slash */
    size_t name_size;
    bool directory;
    sizes_sum_t sum;
} sizes_entry_t;

/* Starts zeroed, except for the first block, whose pointers are borrowed. */
typedef struct sizes {
    drax_t *drax;
    slice_t directory;
    size_t depth, limit; /* both at least 1 */
    bool stale;
    const char *as; /* the user whose permissions apply, or NULL for the client's own */

    /* The position. Set it to continue where another sizes_t has stopped. */
    uint8_t after[SIZES_KEY_BYTES]; /* the last key that was counted */
    size_t after_size;
    sizes_sum_t unfinished; /* of the entry of that key */
    bool ended;

    /* The finished entries. */
    uint64_t count;
    sizes_sum_t total;
    sizes_entry_t *largest; /* after sizes_sort: up to `limit` of them, the largest first */
    size_t largest_count;
} sizes_t;

/* Counts the next page, and sets `ended` after the last one. Each page shows the keys at the time
 * at which it is read. A directory without keys has no entries. Returns 0, DRAX_ERR_NO_MEMORY or an
 * error of drax_list. */
int sizes_step(sizes_t *self);

/* Sorts `largest` by bytes and then by name, and drops the entries beyond `limit`. */
void sizes_sort(sizes_t *self);

/* Returns {"keys", "bytes", "count", "largest": [{"name", "directory", "keys", "bytes"}...]} for
 * the finished entries, with names as `name_json` encodes them. NULL: out of memory. */
json_t *sizes_json(const sizes_t *self, json_t *(*name_json)(const void *data, size_t size));

void sizes_end(sizes_t *self);

#endif

/* search.h: which keys a search in the web UI finds.
 *
 * A key's name below the directory must contain each word of the search, in any case. A search
 * with a slash is a path, and is compared with the whole key, with or without a leading slash.
 * Letters beyond ASCII have a case only if the process has a UTF-8 locale.
 */
#ifndef DRAX_WEB_SEARCH_H
#define DRAX_WEB_SEARCH_H

#include "broker/base/slice.h"
#include "broker/limits.h"

typedef struct search {
    char text[2 * LIMIT_KEY_BYTES]; /* in lower case, where a letter can be half as long again */
    size_t size;                    /* 0: there is no search */
} search_t;

/* `text` and `key` have at most LIMIT_KEY_BYTES. */
void search_begin(search_t *out, slice_t text);
bool search_finds(const search_t *self, slice_t key, size_t directory_size);

#endif

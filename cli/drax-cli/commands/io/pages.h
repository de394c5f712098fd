/* pages.h: a listing of any length, page by page, at one revision. */
#ifndef DRAX_CLI_PAGES_H
#define DRAX_CLI_PAGES_H

#include <stdbool.h>

#include "drax.h"

#define PAGES_KEY_BYTES 4096u

/* Begins zeroed, but for `drax` and what is wanted of the first block. Texts are borrowed. */
typedef struct pages {
    drax_t *drax;
    const char *directory;   /* NULL: the narrowest that holds `prefix`, or all from start to end */
    const char *prefix;      /* only keys that begin so */
    const char *start, *end; /* only those from start on, and before end */
    uint64_t limit;          /* pairs in all; 0: any number */
    uint64_t page_limit;     /* 0, or pairs at a time; each page then has its own revision */
    bool keys_only, stale;
    bool lives;        /* pairs tell their ttl_ms, and whether they are a lock */
    bool full;         /* pairs also have created, version and lease */
    bool shallow;      /* only one level of the directory; not with `revision` */
    uint64_t revision; /* the revision at which to read; 0: that of the first page */

    drax_result_t *page; /* owned; NULL before the first */
    size_t count;        /* of its pairs, so many are of the listing */
    uint64_t given;      /* in all */
    bool more;           /* there may be others beyond them */
    uint64_t view;       /* the node's view, from which the next page comes; 0: none */
    unsigned restarts;
    char after[PAGES_KEY_BYTES];
    size_t after_size;
} pages_t;

/* The next page, borrowed until the next call; NULL after the last. An error of drax_list: on the
 * first page KEY_NOT_FOUND means that nothing is there; later, that the rest was deleted meanwhile,
 * so it is the end. COMPACTED on a later page: the node has lost the view. */
int pages_next(pages_t *self, const drax_result_t **page);

/* For a caller that can discard the earlier pages. If `error` of pages_next means that the view was
 * lost, and that has not happened too often, returns true: the next page is the first again. */
bool pages_restart(pages_t *self, int error);

/* The next page begins behind all keys that begin with these bytes. */
void pages_skip(pages_t *self, const char *start, size_t size);

/* Also closes the view of a listing that was not read to its end. */
void pages_end(pages_t *self);

/* One end of a range of keys. As an upper bound, size 0 means that there is none. */
typedef struct bound {
    char bytes[PAGES_KEY_BYTES];
    size_t size;
} bound_t;

/* The range of the keys that begin with `prefix`, or that are in `directory`. False if the name is
 * so long that no key can match. */
bool pages_prefix_range(const char *prefix, bound_t *start, bound_t *end);
bool pages_directory_range(const char *directory, bound_t *start, bound_t *end);

#endif

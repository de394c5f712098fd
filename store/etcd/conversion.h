/* conversion.h: what the parts of one conversion between etcd's and Drax's snapshots share: where
 * temporary data goes, and whom to tell of progress, warnings and the first failure. */
#ifndef DRAX_STORE_ETCD_CONVERSION_H
#define DRAX_STORE_ETCD_CONVERSION_H

#include <stdbool.h>

#include "broker/pack/payload.h"

#define ETCD_HASH_BYTES 32U /* at the end of etcd's file */
#define CONVERSION_SORT_BYTES ((size_t) 16 << 20)
#define CONVERSION_TEXT_BYTES 400U

/* Both functions may be NULL. */
typedef struct observer {
    void (*warn)(void *hint, const char *text);
    void *warn_hint;
    void (*progress)(void *hint, unsigned percent);
    void *progress_hint;
} observer_t;

/* All zeros are the defaults. */
typedef struct conversion {
    const char *directory; /* for temporary files; NULL: $TMPDIR or a usual place */
    bool spares_disk;      /* they leave a tenth of their volume free, or 1 GiB if that is less */
    size_t sort_bytes;     /* of memory for sorting; 0: CONVERSION_SORT_BYTES */
    bool hash_optional;    /* etcd's file may lack its hash, as member/snap/db does */
    bool taken_over;       /* it is member/snap/db, has all writes, and its node starts next */
    observer_t observer;
    /* The part of the whole work that conversion_progress is about; 0 and 0 for all of it. */
    unsigned from_percent, to_percent;
    char problem[CONVERSION_TEXT_BYTES]; /* of the first failure; empty for a lack of memory */
} conversion_t;

/* Returns `rc`, and notes the text unless there is one already. */
int conversion_fail(conversion_t *self, int rc, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Returns DRAX_ECORRUPT. `what` continues "damaged: ". */
int conversion_damaged(conversion_t *self, const char *what);
void conversion_warn(const conversion_t *self, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* A step that takes from `from` to `to` percent of the work has come to `done` of `total`. */
void conversion_progress(const conversion_t *self, unsigned from, unsigned to, uint64_t done,
                         uint64_t total);

/* The beginning of a key or a name, as printable text. */
typedef struct shown {
    char text[100];
} shown_t;

shown_t conversion_show(slice_t bytes);

#endif

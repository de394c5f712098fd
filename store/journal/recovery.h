/* recovery.h: what the files of recovery share. Not for anyone else.
 *
 *   recovery.c  which files there are, and the judgement of what lies behind the end
 *   walk.c      from the oldest header to the end
 *   salvage.c   the same of a damaged journal, for who wants all that can be read
 *   repair.c    what a member needs beyond that to go on with it
 *   load.c      the files, and what is said of them
 */
#ifndef DRAX_STORE_JOURNAL_RECOVERY_INTERNAL_H
#define DRAX_STORE_JOURNAL_RECOVERY_INTERNAL_H

#include "store/journal/internal.h"

typedef struct recovery {
    journal_t *journal;
    char *detail;
    size_t detail_size;
    uint64_t *sequences; /* of the files, ascending */
    size_t count, capacity;
    uint8_t *data; /* the file being looked at, whole */
    uint64_t size, data_capacity;
    uint64_t vouched;   /* the greatest `durable` of what the chain holds */
    uint64_t evidence;  /* the greatest `durable` behind its end */
    const char *reason; /* why the chain ended; NULL: in zeros */
    bool sealed;        /* the last record taken is a SEAL */
    bool headless;      /* the chain ended before a SEAL whose next segment has no header */
    uint64_t seal_prev;
    bool passed; /* the walk passed over damage */
} recovery_t;

/* ---- load.c ---- */

/* Opens the file of the segment and reads all of it into `data`. `*file` may be open after a
 * failure too. */
int recovery_load(recovery_t *self, uint64_t sequence, fs_file_t **file);
/* The offset after the last byte of `data` from `from` on that is not zero; `from` when all are. */
uint64_t recovery_content_end(const recovery_t *self, uint64_t from);
/* The sentence for whoever opens the journal. */
void recovery_explain(recovery_t *self, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Says what is damaged, and where. DRAX_ECORRUPT. */
int recovery_corrupt(recovery_t *self, uint64_t sequence, uint64_t offset, const char *reason);

/* ---- salvage.c ---- */

/* Leaves the files out that the walk must not begin with. */
int salvage_begin(recovery_t *self);
/* The walk met damage at the end of `segment`, whose file is in `data`. True: it goes on behind. */
bool salvage_resume(recovery_t *self, segment_t *segment);
/* What the walk of segment `*walked` ended with, `rc`, is an end: gives what it means to it. */
int salvage_walked(recovery_t *self, size_t *walked, int rc);

/* ---- repair.c ---- */

/* After the walk, and before anything is cut: keeps what lies behind the end. */
[[nodiscard]] int repair_set_aside(recovery_t *self, size_t walked);
/* Once the journal's new beginning is durable: removes the segments before it. */
[[nodiscard]] int repair_finish(recovery_t *self);

/* ---- walk.c ---- */

/* Takes all that the chain holds into the journal: *walked segments. DRAX_ECORRUPT, DRAX_EVERSION,
 * DRAX_ENOMEM, DRAX_EIO. */
int recovery_walk(recovery_t *self, size_t *walked);

#endif

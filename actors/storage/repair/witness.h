/* witness.h: a second note of the journal's syncs (sync_note.h), outside the data directory. A
 * restore in place rolls back the first note, but not this one.
 *
 * The witness is usually on another disk, and a node works without it. So the node never waits long
 * for that disk: a thread writes the latest mark, and the witness lags while the disk stalls or
 * fails. The file is not mapped, because a stalled page fault would block the other threads' calls
 * of mmap.
 *
 * Owns: the file, its directory and that thread. Must not know: what a mark proves (loss.c).
 *
 * Invariant: the witness is never ahead of the journal, so lag can hide a restore, but cannot make
 * up one.
 */
#ifndef DRAX_ACTORS_STORAGE_REPAIR_WITNESS_H
#define DRAX_ACTORS_STORAGE_REPAIR_WITNESS_H

#include "store/journal/sync_note.h"

/* Opening and closing wait so long for the disk. */
#define WITNESS_WAIT_MS 2000U

typedef struct witness witness_t;

typedef struct witness_options {
    const fs_t *fs;   /* copied */
    const char *path; /* copied; its directories are created */
    uint64_t salt;
    bool threaded; /* false, for tests: each call does its work at once */
} witness_options_t;

/* Sets `*seen` to the last mark in the file, or to zeros. DRAX_ETIMEDOUT: the file could not be
 * read in time, but `*out` is a witness that catches up later. After other errors it is NULL. */
int witness_open(witness_t **out, const witness_options_t *options, sync_mark_t *seen);
void witness_put(witness_t *self, const sync_mark_t *mark);
/* For how long the oldest mark that is not in the file has waited, in real time, because
 * only a metric shows it. 0 if `self` is NULL. */
uint64_t witness_lag_ms(witness_t *self);
/* Writes the last mark. If the disk stalls, the thread ends when the disk responds again, and the
 * process cannot exit before that. */
void witness_close(witness_t **self);

#endif

/* value_log.h: append-only files for the values that are too large for LevelDB's tables.
 *
 * LevelDB rewrites a pair in every compaction, and reads its value to get at its key. So a large
 * value is appended here once, and LevelDB holds a reference to it (reference.h).
 *
 *   values/NNNNNNNN.vlog = value*      a segment; the checksums are in the references
 *
 * A segment that is no longer needed may stay as a spare, whose file the next segment overwrites.
 * That saves the file system from freeing and allocating its blocks and its cached pages.
 *
 * Owns: the segments and their descriptors. Must not know: keys, or which values are still needed.
 * The store finds that out, and has segments removed (store/kv/space/leveldb_clean.c).
 *
 * Any thread may read. The functions under "writing" are for one thread at a time.
 *
 * Invariants
 *  1. A committed value is not overwritten or moved until its segment is reaped.
 *  2. Only a segment that this process has started is appended to, and not after a failure. So
 *     nothing ever follows a torn write.
 *  3. A sealed segment is durable.
 */
#ifndef DRAX_STORE_VALUES_VALUE_LOG_H
#define DRAX_STORE_VALUES_VALUE_LOG_H

#include "store/fs/fs.h"
#include "store/values/reference.h"

#define VALUE_LOG_DIRECTORY "values"

typedef struct value_log value_log_t;

typedef struct value_log_options {
    const fs_t *fs;       /* copied */
    const char *parent;   /* the directory that has the log's directory in it; copied */
    size_t segment_bytes; /* a segment of this size is sealed */
    size_t open_files;    /* so many stay open for reading; others are opened when they are read */
    /* Called with each DRAX_ECORRUPT, on any thread. */
    void (*damaged)(void *hint, const char *path, const char *reason);
    void *hint;
} value_log_options_t;

/* Lists the segments, and changes nothing. DRAX_EINVAL: the path is too long. */
int value_log_open(value_log_t **out, const value_log_options_t *options);
void value_log_close(value_log_t **self);

/* The size of all files. */
uint64_t value_log_bytes(const value_log_t *self);
/* The same without what is there only because of readers: the retired segments that one of them can
 * still see, and the dead bytes of value_log_pin. */
uint64_t value_log_needed_bytes(value_log_t *self);
/* No segment has a higher number so far. */
uint32_t value_log_newest(const value_log_t *self);
/* Checks that each segment's file is there, and is not too short. */
int value_log_check(value_log_t *self);

/* Appends to `out` at least the first `bytes` of the value, verified. SIZE_MAX: all of it. The
 * caller must keep the segment from being removed meanwhile. DRAX_ECORRUPT. */
int value_log_read(value_log_t *self, const reference_t *reference, size_t bytes, buffer_t *out);

/* ---- writing ---- */

/* Creates the log's directory, durably, if it is missing. */
[[nodiscard]] int value_log_create(value_log_t *self);
/* Adds a value. It may be referred to after value_log_commit. `out` borrows from `value`. */
[[nodiscard]] int value_log_append(value_log_t *self, slice_t value, reference_t *out);
/* Adds a copy of a stored value, and points `reference` to it. The value is not verified, because
 * its checksum stays the same. DRAX_ENOTFOUND: it cannot be read, and nothing was added. */
[[nodiscard]] int value_log_relocate(value_log_t *self, reference_t *reference);
/* Makes all added values readable and, except during a bulk load, durable. */
[[nodiscard]] int value_log_commit(value_log_t *self);
/* Discards what was added since the last commit. Must follow any other error of these functions. */
void value_log_rollback(value_log_t *self);
/* Frees the part of a spare that has not been overwritten yet. */
void value_log_trim(value_log_t *self);
/* Two segments can be open for appending. Between commits, this switches to the other one. */
void value_log_switch(value_log_t *self);
/* During a bulk load, a segment is synced only when it is sealed. Ending the load seals it, and
 * fails if there has been a rollback, because earlier values may then not be durable. */
int value_log_load(value_log_t *self, bool loading);

/* ---- cleaning; these count as writing ---- */

typedef struct value_segment {
    uint32_t number;
    uint64_t bytes;
} value_segment_t;

/* Lists the segments that are not retired, in order, in memory that the caller frees. */
int value_log_list(value_log_t *self, value_segment_t **out, size_t *count);
/* The committed size of a listed segment. */
uint64_t value_log_size(value_log_t *self, uint32_t number);
/* Sets whether a segment is about to be retired, and seals it. The store must not create new
 * references to a condemned segment. */
void value_log_condemn(value_log_t *self, uint32_t number, bool condemned);
bool value_log_condemned(value_log_t *self, uint32_t number);
/* Records that a listed segment has `dead_bytes` that were not freed because of a reader. */
void value_log_pin(value_log_t *self, uint32_t number, uint64_t dead_bytes);
bool value_log_pinned(value_log_t *self, uint32_t number);
/* The store no longer refers to the segment. `mark`, which is not 0, says since when. */
void value_log_retire(value_log_t *self, uint32_t number, uint64_t mark);
/* Removes each retired segment, unless `reach` gives its number or a higher one for its mark. Up to
 * `spares` of them become spares instead. Returns the highest reach that has kept one, or 0. This
 * one is thread-safe. */
uint32_t value_log_reap(value_log_t *self, unsigned spares,
                        uint32_t (*reach)(void *hint, uint64_t mark), void *hint);

#endif

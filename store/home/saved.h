/* saved.h: the file of a saved snapshot.
 *
 *   file  = "DRAXSNAP" version:u32 frame{1,}    version 1; numbers are big endian
 *   frame = size:u32 chunk                      a snapshot's chunks, in order (state/snapshot.c)
 *
 * A snapshot file of etcd is read too, as if it had such chunks (store/etcd/reader.h).
 *
 * Owns: that format. Must not know: what the chunks are used for.
 */
#ifndef DRAX_STORE_HOME_SAVED_H
#define DRAX_STORE_HOME_SAVED_H

#include <stdio.h>

#include "broker/pack/payload.h"
#include "store/etcd/reader.h"
#include "store/state/state.h"

typedef struct saved {
    const char *path;
    FILE *file;
    uint8_t *room; /* the buffer of the chunk that was read last */
    char *detail;  /* gets a message on the first failure; must be empty at first */
    size_t detail_size;
    conversion_t conversion; /* for reading; the caller may set its directory and its observer */
    bool of_etcd;
    spool_t spool; /* then: the file, or a copy of a pipe */
    etcd_reader_t *etcd;
} saved_t;

/* Writing, to a `file` that the caller opens, syncs and closes: saved_begin empties it, saved_add
 * appends a chunk, and saved_flush lets others read it. DRAX_EIO, DRAX_ENOSPC. */
[[nodiscard]] int saved_begin(saved_t *self);
[[nodiscard]] int saved_add(saved_t *self, slice_t chunk);
[[nodiscard]] int saved_flush(saved_t *self);

/* Reading: saved_open opens `path`, or standard input for "-". saved_stage passes all chunks to
 * `staging`. saved_verify checks them and keeps nothing; `visit` may be NULL. saved_rewind prepares
 * for another pass, which a pipe does not allow. DRAX_EIO, DRAX_ECORRUPT, DRAX_EVERSION,
 * DRAX_ENOMEM, and the errors of state_staging_add and of reader.h. Call saved_close afterwards. */
int saved_open(saved_t *self);
int saved_stage(saved_t *self, state_staging_t *staging);
int saved_verify(saved_t *self, state_staging_visit_fn *visit, void *hint);
int saved_rewind(saved_t *self);

/* Checks a file `of_etcd` without making its chunks, and lends out its meta record. */
int saved_etcd_check(saved_t *self, const meta_t **meta);

void saved_close(saved_t *self);

/* Opens and verifies the file, and then overwrites the file `to`, which may be the same one, with
 * a snapshot of etcd. Closes `self`. Fails like saved_stage. */
[[nodiscard]] int saved_convert(saved_t *self, const char *to);

/* Checks that the file at `path` can be restored. Fails like saved_stage, with a message in
 * `detail`. */
int saved_check(const char *path, char *detail, size_t detail_size);

/* ---- saved_read.c ---- */

typedef struct saved_summary {
    uint64_t revision, keys, leases;
    uint64_t time_s;  /* Unix time of the last change; 0 if the history does not have it */
    uint64_t cluster; /* its id; 0 if the file does not name it */
} saved_summary_t;

typedef struct saved_key {
    slice_t key, value;
    uint64_t ttl_ms; /* what was left of its TTL or lease; 0 if it does not expire */
    bool lock;
} saved_key_t;

/* Returns false if it wants no more keys. */
typedef bool saved_key_fn(void *hint, const saved_key_t *key);

/* Opens, verifies, describes and closes the file. If it is valid, calls `each` for every key in
 * order, unless `each` is NULL. Fails like saved_stage. */
int saved_read(saved_t *file, saved_summary_t *out, saved_key_fn *each, void *hint);

#endif

/* saved.h: the file of a saved snapshot.
 *
 *   file  = "DRAXSNAP" version:u32 frame{1,}    version 1; numbers are big endian
 *   frame = size:u32 chunk                      a snapshot's chunks, in order (state/snapshot.c)
 *
 * Owns: that format. Must not know: what the chunks are used for.
 */
#ifndef DRAX_STORE_HOME_SAVED_H
#define DRAX_STORE_HOME_SAVED_H

#include <stdio.h>

#include "broker/pack/payload.h"
#include "store/state/state.h"

typedef struct saved {
    const char *path;
    FILE *file;
    uint8_t *room; /* the buffer of the chunk that was read last */
    char *detail;  /* gets a message on the first failure; must be empty at first */
    size_t detail_size;
} saved_t;

/* Writing: saved_create replaces any file at `path`, saved_add appends a chunk, and saved_sync
 * makes the file durable. DRAX_EIO, DRAX_ENOSPC. Call saved_close afterwards, also after a
 * failure. */
int saved_create(saved_t *self);
int saved_add(saved_t *self, slice_t chunk);
int saved_sync(saved_t *self);

/* Reading: saved_stage passes all chunks of the opened file to `staging`. DRAX_EIO, DRAX_ECORRUPT,
 * DRAX_EVERSION, DRAX_ENOMEM, and the errors of state_staging_add. */
int saved_open(saved_t *self);
int saved_stage(saved_t *self, state_staging_t *staging);

void saved_close(saved_t *self);

/* Checks that the file at `path` can be restored. Fails like saved_stage, with a message in
 * `detail`. */
int saved_check(const char *path, char *detail, size_t detail_size);

#endif

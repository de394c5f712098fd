/* spool.h: a sequence of bytes that may be larger than memory. It grows at its end, and can be read
 * anywhere. A small one stays in memory.
 *
 * Invariants
 *  1. Its temporary file has no name, so nothing stays behind, however the process ends.
 *  2. Files are read with pread and not mapped, so they add nothing to the resident memory, and a
 *     disk error is an ordinary error.
 *
 * Functions fail with DRAX_EIO, DRAX_ENOSPC or DRAX_ENOMEM, and tell the conversion why.
 */
#ifndef DRAX_STORE_ETCD_SPOOL_H
#define DRAX_STORE_ETCD_SPOOL_H

#include "broker/pack/pack.h"
#include "store/etcd/conversion.h"

typedef struct spool {
    conversion_t *conversion;
    int fd; /* -1: none yet */
    bool borrowed;
    uint64_t file_size;
    buffer_t tail; /* the bytes after those of the file */
} spool_t;

spool_t spool_empty(conversion_t *conversion);
/* The first `size` bytes of an open file, which is borrowed. Nothing may be appended. */
spool_t spool_of_file(conversion_t *conversion, int fd, uint64_t size);
void spool_free(spool_t *self);

[[nodiscard]] int spool_append(spool_t *self, slice_t bytes);
uint64_t spool_size(const spool_t *self);

/* A copy of a part of a spool. It begins as zeros, and its owner frees `bytes`. */
typedef struct window {
    uint64_t offset;
    buffer_t bytes;
} window_t;

bool window_has(const window_t *self, uint64_t offset, size_t size);
/* Gives `size` bytes at `offset`, which must be inside the spool. They are valid until the window
 * is used again. If the window lacks them, it is filled with at least `ahead` bytes. */
int spool_read(spool_t *self, window_t *window, uint64_t offset, size_t size, size_t ahead,
               slice_t *out);

#endif

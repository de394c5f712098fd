/* writer.h: turns the chunks of a Drax snapshot into a snapshot file of etcd (schema.h).
 *
 *   etcd_writer_add ... -> etcd_writer_end -> etcd_writer_read ...
 *
 * The file's first page describes all of it, so nothing can be read before the last chunk. Until
 * then the data is in a temporary file. The result is compacted at its revision.
 *
 * The writer gives the database, and the caller appends its SHA-256 hash. OpenSSL is several times
 * faster at that than libmd, but the libraries must not depend on it.
 *
 * Functions fail with DRAX_ECORRUPT or DRAX_EVERSION for invalid chunks, or as those of spool.h do.
 * After a failure, only etcd_writer_destroy may be called.
 */
#ifndef DRAX_STORE_ETCD_WRITER_H
#define DRAX_STORE_ETCD_WRITER_H

#include "store/etcd/conversion.h"

#define ETCD_PAGE_BYTES 4096U
#define ETCD_PIECE_BYTES ((size_t) 256 << 10)

typedef struct etcd_writer etcd_writer_t;

/* Borrows `conversion`. NULL: out of memory. */
etcd_writer_t *etcd_writer_new(conversion_t *conversion, size_t page_size);
void etcd_writer_destroy(etcd_writer_t **self);

/* Checks and takes the next chunk. */
[[nodiscard]] int etcd_writer_add(etcd_writer_t *self, slice_t chunk);
/* After the last chunk: gives the size of the database, and warns of what will not work in etcd. */
[[nodiscard]] int etcd_writer_end(etcd_writer_t *self, uint64_t *size);
/* Gives the next piece of the database, of at most ETCD_PIECE_BYTES, which is valid until the next
 * call. After the last one, the piece is empty. */
int etcd_writer_read(etcd_writer_t *self, slice_t *out);

#endif

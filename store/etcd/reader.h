/* reader.h: turns a snapshot file of etcd (schema.h) into the chunks of a Drax snapshot.
 *
 * Opening checks the whole file, so the chunks of a file that has opened can be restored. They have
 * the newest version of each pair, and no history. Memory grows only with the number of leases.
 *
 * Functions fail with DRAX_ECORRUPT, DRAX_EVERSION, DRAX_ETOOLARGE (something is beyond Drax's
 * limits), or as those of spool.h do. They tell the file's conversion why.
 */
#ifndef DRAX_STORE_ETCD_READER_H
#define DRAX_STORE_ETCD_READER_H

#include "store/etcd/spool.h"
#include "store/record/meta.h"

typedef struct etcd_reader etcd_reader_t;

/* Borrows `file`. Without `chunks`, none can be read, and the values need no temporary space. The
 * leases get numbers as in a cluster that begins at `wall_us`, and etcd's ids as their aliases. */
int etcd_reader_open(etcd_reader_t **out, spool_t *file, bool chunks, uint64_t wall_us);
void etcd_reader_close(etcd_reader_t **self);

/* The meta record of the first chunk. It is borrowed. */
const meta_t *etcd_reader_meta(const etcd_reader_t *self);
/* Gives the chunk `number`, which is 0 or the next one. It is valid until the next call. */
int etcd_reader_chunk(etcd_reader_t *self, uint64_t number, slice_t *out);

#endif

/* wal.h: finds out from etcd's write-ahead log where it ends, and who the members are there.
 *
 *   member/snap/TERM-INDEX.snap   = SnapshotFile     the members at INDEX
 *   member/wal/SEQUENCE-INDEX.wal = frame+ zero*     or in the directory that --wal-dir names
 *   frame = size:u56 flags:u8 Record padding         little-endian; flags: 0, or 0x80 + padding
 *
 * Capitals are protobuf messages. An entry replaces all earlier ones with the same or a higher
 * index.
 *
 * A damaged log must not pass for a shorter one, which might end just where the database does. Each
 * record has the CRC-32C of all data up to its own, across files, and the log must reach its commit
 * index. Like etcd, this takes a frame with a zeroed size in the last file for the end, and cannot
 * notice that whole frames are missing there.
 *
 * The database lists members too, but a restore by etcd 3.4 leaves those of the old cluster there.
 */
#ifndef DRAX_STORE_ETCD_WAL_H
#define DRAX_STORE_ETCD_WAL_H

#include "store/etcd/conversion.h"

/* For a log that does not end where the database does. */
#define ETCD_WAL_ADVICE                                                                            \
    "Start etcd without clients, put any key, stop etcd with SIGTERM, and try again"

typedef struct etcd_wal {
    uint64_t last_index;
    uint64_t applied_index; /* of the last entry that member/snap/db has recorded */
    bool has_others; /* voters or learners; one that etcd has refused to add may count, too */
} etcd_wal_t;

/* `member` is the open directory member/, and `wal_dir` is etcd's --wal-dir or "". Changes no file.
 * Fails with DRAX_ECORRUPT, DRAX_ETOOLARGE, DRAX_ECONFIG if both places have a log, or as the
 * functions of spool.h do, and tells the conversion why. */
int etcd_wal_read(int member, const char *wal_dir, conversion_t *conversion, etcd_wal_t *out);

#endif

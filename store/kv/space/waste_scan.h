/* waste_scan.h: finds the parts of LevelDB's tables that hold many deleted or replaced pairs.
 *
 * A waste scan divides the key space into cells, and starts a new cell at the first key of each
 * table. For each cell it compares the bytes on disk with the bytes of the live pairs. The
 * difference is the cell's waste. It needs no record of what was deleted, so it also works after a
 * restart or an upgrade.
 *
 * Owns: the cells. Must not know: when a scan is due, or how a cell is compacted.
 */
#ifndef DRAX_STORE_KV_SPACE_WASTE_SCAN_H
#define DRAX_STORE_KV_SPACE_WASTE_SCAN_H

#include <leveldb/c.h>

#include "store/kv/kv.h"

typedef struct waste_scan_cell {
    buffer_t first; /* the first key; the cell ends where the next one starts */
    uint64_t bytes; /* on disk, when it was measured */
    uint64_t live;  /* the estimated bytes of its live pairs at that time */
} waste_scan_cell_t;

/* A zeroed struct is an empty scan. */
typedef struct waste_scan {
    waste_scan_cell_t *cells;
    size_t count, capacity;
    uint64_t table_bytes;
} waste_scan_t;

/* Lists the cells in an empty scan, without reading from the disk. DRAX_ENOMEM. */
int waste_scan_list(waste_scan_t *self, leveldb_t *db);
/* Reads the live pairs of each cell, or a sample of them in a large database. DRAX_ECORRUPT,
 * DRAX_EIO. */
int waste_scan_measure(waste_scan_t *self, leveldb_t *db);
void waste_scan_free(waste_scan_t *self);

slice_t waste_scan_first(const waste_scan_t *self, size_t cell);
/* The first key after the cell. */
slice_t waste_scan_end(const waste_scan_t *self, size_t cell);
/* The bytes that the cell takes on disk now. */
uint64_t waste_scan_bytes(const waste_scan_t *self, leveldb_t *db, size_t cell);
/* The bytes that compacting the cell would free, or 0 if they are too few to be worth it. What
 * was written after waste_scan_measure does not count. */
uint64_t waste_scan_waste(const waste_scan_t *self, leveldb_t *db, size_t cell);

#endif

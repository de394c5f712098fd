/* leveldb_property.h: reads the text in which LevelDB describes an open database.
 *
 *   leveldb.sstables:  " number:size['first key' @ 7 : 1 .. 'last key' @ 9 : 1]" for each table
 *   leveldb.stats:     "level tables MiB ..." for each level that has been used
 *
 * LevelDB does not document this text, so tests/unit/store/test_kv_formats.c fails if it changes.
 * Owns nothing. No function reads from the disk.
 */
#ifndef DRAX_STORE_KV_LEVELDB_PROPERTY_H
#define DRAX_STORE_KV_LEVELDB_PROPERTY_H

#include <leveldb/c.h>

#include "store/kv/kv.h"

typedef struct property_table {
    uint64_t number, bytes;
    /* Borrowed for the call. The text is ambiguous, so a key that has \xNN or "' @ " in it is
     * misread. */
    slice_t first_key;
} property_table_t;

/* A nonzero result ends the list. */
typedef int property_table_fn(void *hint, const property_table_t *table);

/* Visits the current tables. Returns the last result of `visit`, or DRAX_ENOMEM. */
int property_tables(leveldb_t *db, property_table_fn *visit, void *hint);

/* LevelDB compacts a level that reaches these sizes. Its headers do not export them. */
#define LEVEL_0_TABLES 4u
#define LEVEL_1_MIB 10u

typedef struct property_level {
    unsigned tables, mib;
} property_level_t;

property_level_t property_level(leveldb_t *db, unsigned number);

/* The bytes in the write buffers and the block cache. UINT64_MAX: they are not known. */
uint64_t property_memory(leveldb_t *db);

#endif

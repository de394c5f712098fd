/* leveldb_survey.h: finds the parts of LevelDB's tables that hold many deleted or replaced pairs.
 *
 * A survey divides the key space into cells, and starts a new cell at the first key of each table.
 * For each cell it compares the bytes on disk with the bytes of the live pairs. The difference is
 * the cell's waste. A survey needs no record of what was deleted, so it also works after a restart
 * or an upgrade.
 *
 * Owns: the cells. Must not know: when a survey is due, or how a cell is compacted.
 */
#ifndef DRAX_STORE_KV_SPACE_LEVELDB_SURVEY_H
#define DRAX_STORE_KV_SPACE_LEVELDB_SURVEY_H

#include <leveldb/c.h>

#include "store/kv/kv.h"

typedef struct survey_cell {
    buffer_t first; /* the first key; the cell ends where the next one starts */
    uint64_t bytes; /* on disk, when it was measured */
    uint64_t live;  /* the estimated bytes of its live pairs at that time */
} survey_cell_t;

/* A zeroed struct is an empty survey. */
typedef struct survey {
    survey_cell_t *cells;
    size_t count;
    uint64_t table_bytes;
} survey_t;

/* Lists the cells in an empty survey, without reading from the disk. DRAX_ENOMEM. */
int survey_list(survey_t *self, leveldb_t *db);
/* Reads the live pairs of each cell, or a sample of them in a large database. DRAX_ECORRUPT,
 * DRAX_EIO. */
int survey_measure(survey_t *self, leveldb_t *db);
void survey_free(survey_t *self);

slice_t survey_first(const survey_t *self, size_t cell);
/* The first key after the cell. */
slice_t survey_end(const survey_t *self, size_t cell);
/* The bytes that the cell takes on disk now. */
uint64_t survey_bytes(const survey_t *self, leveldb_t *db, size_t cell);
/* The bytes that compacting the cell would free, or 0 if they are too few to be worth it. What
 * was written after survey_measure does not count. */
uint64_t survey_waste(const survey_t *self, leveldb_t *db, size_t cell);

#endif

/* leveldb_survey.h: which parts of LevelDB's tables hold mostly deleted or replaced pairs.
 *
 * A survey divides the keys into cells, one from the first key of each table. For each cell it
 * compares the bytes that the tables have there with the bytes of the live pairs. It needs no
 * record of what was deleted, so it works as well after a restart or an upgrade.
 *
 * Owns: the cells. Must not know: when a survey is due, or how a cell is compacted.
 */
#ifndef DRAX_STORE_KV_LEVELDB_SURVEY_H
#define DRAX_STORE_KV_LEVELDB_SURVEY_H

#include <leveldb/c.h>

#include "store/kv/kv.h"

typedef struct survey_cell {
    buffer_t first; /* key; the cell ends where the next one begins */
    uint64_t live;  /* bytes, estimated */
} survey_cell_t;

/* All zeros: empty. */
typedef struct survey {
    survey_cell_t *cells;
    size_t count;
    uint64_t table_bytes;
} survey_t;

/* Lists the cells, which reads nothing from the disk. DRAX_ENOMEM. */
int survey_list(survey_t *self, leveldb_t *db);
/* Reads the live pairs of each cell, or a sample of them in a large database. DRAX_ECORRUPT,
 * DRAX_EIO. */
int survey_measure(survey_t *self, leveldb_t *db);
void survey_free(survey_t *self);

slice_t survey_first(const survey_t *self, size_t cell);
/* The key at which the cell ends, and which is not in it. */
slice_t survey_end(const survey_t *self, size_t cell);
/* The bytes that the tables have in the cell now. */
uint64_t survey_bytes(const survey_t *self, leveldb_t *db, size_t cell);
/* How many of those a compaction would free; 0 if that is too small a part to be worth it. */
uint64_t survey_waste(const survey_t *self, leveldb_t *db, size_t cell);

#endif

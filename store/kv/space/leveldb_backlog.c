/* leveldb_backlog.c: keeps LevelDB's backlog of compactions small.
 *
 * LevelDB stops all writes when level 0 has 12 tables, and merging them can take half a minute. It
 * tries to avoid that by delaying each write by 1 ms, which has no effect on batches of many
 * megabytes. So batches are delayed here, in proportion to their size.
 *
 * A round of compaction can cause a backlog too, because its manual compactions take precedence
 * over LevelDB's own. Each starts by merging level 0 into level 1, which rewrites all of level 1,
 * and repeats that step as long as new tables arrive in level 0. Under sustained writes it would
 * never end, and level 1 would grow to the size of the store.
 *
 * LevelDB 1.23 also crashes if it records an error while a manual compaction is still running. A
 * write can cause that in two ways: the sync of the log fails, or the write buffer is full and its
 * table cannot be written. The first error is hidden from LevelDB (leveldb_env_sync_error), and
 * invariant 2 rules out the second. An error of the compaction itself is safe.
 *
 * Flushing the write buffer is a manual compaction too, of a range that has only the empty key. The
 * state has no such key, so no tables are merged, and neither problem arises. Writes are held back
 * for a flush only on a nearly full disk, where a longer log might not fit into a table any more.
 *
 * Owns: when writes and rounds wait. Must not know what a round compacts.
 *
 * Invariants
 *  1. The compaction of a range starts only when LevelDB has no backlog in levels 0 and 1.
 *  2. While it runs, no write finds the write buffer full, so LevelDB never starts a new one.
 *  3. A write that has waited for one such compaction goes before the next one.
 */
#include <assert.h>
#include <unistd.h>

#include "broker/error.h"
#include "store/kv/leveldb_env.h"
#include "store/kv/leveldb_internal.h"
#include "store/kv/leveldb_property.h"

/* A batch is delayed by this much, times the square of the excess tables in level 0. */
#define DELAY_MS_PER_MIB 4u
#define POLL_US 10000u
/* Roughly what a deletion takes in the write buffer. */
#define TOMBSTONE_BYTES 64u

/* ---- rounds ---- */

static bool backlog_exists(leveldb_t *db) {
    return property_level(db, 0).tables >= LEVEL_0_TABLES ||
           property_level(db, 1).mib > LEVEL_1_MIB;
}

bool kv_leveldb_top_large(const kv_leveldb_t *self) {
    uint64_t buffer_mib = leveldb_env_log_bytes(self->env) >> 20;
    return buffer_mib + property_level(self->db, 0).mib > LEVEL_1_MIB;
}

int kv_leveldb_backlog_wait(const kv_leveldb_t *self) {
    uint64_t until_ms = clock_now_ms() + ROUND_WAIT_MS;
    while (!self->stopped && (self->waiting_writers || backlog_exists(self->db))) {
        if (self->thread.stopping || self->write_failed || clock_now_ms() >= until_ms)
            return DRAX_EAGAIN;
        (void) usleep(POLL_US);
    }
    return 0;
}

/* ---- writes ---- */

/* LevelDB's figure includes the block cache, so this is true up to 4 MiB too early. */
static bool buffer_full(const kv_leveldb_t *self) {
    return property_memory(self->db) > self->buffer_bytes;
}

static bool write_waits(const kv_leveldb_t *self, bool exclusive) {
    if (self->manual == MANUAL_NONE)
        return false;
    return exclusive || (self->manual != MANUAL_FLUSH && buffer_full(self));
}

void kv_leveldb_write_lock(kv_leveldb_t *self, bool exclusive) {
    pthread_mutex_lock(&self->write_lock);
    while (write_waits(self, exclusive)) {
        self->waiting_writers++;
        pthread_mutex_unlock(&self->write_lock);
        (void) usleep(POLL_US);
        pthread_mutex_lock(&self->write_lock);
        self->waiting_writers--;
    }
}

static uint64_t delay_ms(leveldb_t *db, uint64_t bytes) {
    unsigned tables = property_level(db, 0).tables;
    uint64_t excess = tables > LEVEL_0_TABLES ? tables - LEVEL_0_TABLES : 0;
    return (excess * excess * DELAY_MS_PER_MIB * bytes) >> 20;
}

void kv_leveldb_write_admit(kv_leveldb_t *self, uint64_t deletions, uint64_t bytes) {
    bytes += deletions * TOMBSTONE_BYTES;
    uint64_t began_ms = clock_now_ms();
    kv_leveldb_write_lock(self, false);
    while (!self->write_failed && !self->stopped &&
           clock_now_ms() - began_ms < delay_ms(self->db, bytes))
        (void) usleep(POLL_US);
}

int kv_leveldb_database_write(kv_leveldb_t *self, leveldb_writebatch_t *batch, bool sync) {
    char *text = NULL;
    assert(!self->write_failed); /* the invariant of leveldb_write.c */
    leveldb_write(self->db, sync ? self->sync_options : self->write_options, batch, &text);
    return kv_leveldb_failure(self, text ? text : leveldb_env_sync_error(self->env));
}

int kv_leveldb_commit(kv_leveldb_t *self, leveldb_writebatch_t *records, int error, bool sync) {
    int rc = error ? error : value_log_commit(self->log);
    if (rc) {
        value_log_rollback(self->log);
        return rc;
    }
    /* Only a writer ever changes `db`, so `lock` is not needed here: readers must not wait behind a
     * write that stalls. */
    cursors_write_begin(&self->cursors, records);
    rc = kv_leveldb_database_write(self, records, sync);
    cursors_write_end(&self->cursors);
    self->write_failed = rc != 0; /* the values stay, because LevelDB's log may have the batch */
    return rc;
}

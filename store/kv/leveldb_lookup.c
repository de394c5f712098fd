/* leveldb_lookup.c: finds the present records of keys, with a get or, for a writer, with seeks.
 *
 * LevelDB compacts a table after a few hundred gets have had to look past it. With gets, each batch
 * would therefore have the tables of all its keys rewritten. A seek has no such effect, and seeks
 * in the order of the keys read each block only once.
 *
 * Owns nothing beyond a write.
 */
#include "broker/error.h"
#include "store/kv/leveldb_env.h"
#include "store/kv/leveldb_internal.h"

/* Sets *text, and returns DRAX_EIO, if LevelDB fails. */
static int record_get(const kv_leveldb_t *self, slice_t key, buffer_t *record, char **text) {
    size_t size = 0;
    char *bytes =
        leveldb_get(self->db, self->get_options, kv_leveldb_chars(key), key.size, &size, text);
    if (!bytes)
        return *text ? DRAX_EIO : DRAX_ENOTFOUND;
    buffer_append(record, bytes, size);
    leveldb_free(bytes);
    return record->failed ? DRAX_ENOMEM : 0;
}

int kv_leveldb_record_get(const kv_leveldb_t *self, slice_t key, buffer_t *record) {
    char *text = NULL;
    int rc = record_get(self, key, record, &text);
    return text ? kv_leveldb_failure(self, text) : rc;
}

int kv_leveldb_record_get_cached(kv_leveldb_t *self, slice_t key, buffer_t *record) {
    /* A get needs LevelDB's mutex. A write may create a log file under it, and a round of
     * compaction may open tables. One that begins during the get can still delay it. */
    if (self->thread.compacting || pthread_mutex_trylock(&self->write_lock) != 0)
        return DRAX_EAGAIN;
    char *text = NULL;
    int rc =
        leveldb_env_cached_begin(self->env) ? record_get(self, key, record, &text) : DRAX_EAGAIN;
    leveldb_env_cached_end();
    pthread_mutex_unlock(&self->write_lock);
    leveldb_free(text);
    return rc == 0 || rc == DRAX_ENOTFOUND ? rc : DRAX_EAGAIN;
}

void lookup_end(lookup_t *self) {
    if (self->cursor.at)
        cursor_close(&self->cursor);
    buffer_free(&self->found);
    *self = (lookup_t){0};
}

int lookup_find(lookup_t *self, kv_leveldb_t *store, slice_t key, slice_t *record) {
    cursor_t *cursor = &self->cursor;
    char *text = NULL;
    if (!cursor->at)
        cursor_open(cursor, &store->cursors, store->db);
    cursor_find(cursor, key);
    leveldb_iter_get_error(cursor->at, &text);
    if (kv_leveldb_error(text) == 0) {
        bool exists = cursor_valid(cursor) && kv_key_compare(cursor_key(cursor), key) == 0;
        *record = exists ? cursor_value(cursor) : (slice_t){NULL, 0};
        return exists ? 0 : DRAX_ENOTFOUND;
    }

    /* A seek also fails if only the key's neighbours are damaged. */
    lookup_end(self);
    int rc = kv_leveldb_record_get(store, key, &self->found);
    *record = (slice_t){self->found.data, rc ? 0 : self->found.size};
    return rc;
}

/* leveldb_lookup.c: finds the present records of keys, with a get or, for a writer, with seeks.
 *
 * LevelDB compacts a table after a few hundred gets have had to look past it. With gets, each batch
 * would therefore have the tables of all its keys rewritten. A seek has no such effect, and seeks
 * in the order of the keys read each block only once.
 *
 * Owns nothing beyond a write.
 */
#include "broker/error.h"
#include "store/kv/leveldb_internal.h"

int kv_leveldb_record_get(const kv_leveldb_t *self, slice_t key, buffer_t *record) {
    char *text = NULL;
    size_t size = 0;
    char *bytes =
        leveldb_get(self->db, self->get_options, kv_leveldb_chars(key), key.size, &size, &text);
    int rc = kv_leveldb_failure(self, text);
    if (rc)
        return rc;
    if (!bytes)
        return DRAX_ENOTFOUND;
    buffer_append(record, bytes, size);
    leveldb_free(bytes);
    return record->failed ? DRAX_ENOMEM : 0;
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

/* leveldb_iterator.c: iterators over the database, which show large values in place of their
 * references.
 *
 * Owns: LevelDB's iterator, the view that keeps large values alive as long as it may come to them,
 * and the large value it stands at. Must not know: batches.
 *
 * Invariants
 *  1. The view is opened before LevelDB's iterator and closed after it, so that no file goes which
 * that can still lead to.
 *  2. After an error it is not valid any more. LevelDB's own goes on behind a block or a table that
 * it cannot read, as if the keys there did not exist, or as older tables have them.
 *  3. An iterator that skips damage therefore confirms each pair near the damage with a get, which
 * fails instead of returning an older version.
 */
#include <assert.h>
#include <stdlib.h>

#include "broker/error.h"
#include "broker/limits.h"
#include "store/kv/leveldb_internal.h"

static_assert(KV_HEAD_BYTES == REFERENCE_HEAD_BYTES && KV_START_BYTES == REFERENCE_START_BYTES,
              "a reference provides what kv.h promises");

typedef struct iterator {
    kv_iterator_t kv;
    kv_leveldb_t *store;
    cursor_t cursor;
    view_t view;
    bool spares_large;
    buffer_t large; /* the last large value */
    int failed;     /* why a move or that value could not be read; the iterator is invalid then */
    bool valid;
    slice_t key, value; /* of the pair it stands at: LevelDB takes long to say it each time */
    size_t size;        /* of the whole value */
    /* For kv_iterator_skip_damage. */
    kv_damage_fn *report; /* NULL: damage stops the iterator */
    void *report_hint;
    bool near_damage;
    buffer_t sound_key; /* the last key before the damage */
    buffer_t renew_key;
} iterator_t;

static const kv_backend_t iterator_backend, closed_backend;

kv_iterator_t *kv_leveldb_iterator_new(kv_t *kv) {
    kv_leveldb_t *self = (kv_leveldb_t *) kv;
    iterator_t *iterator = calloc(1, sizeof *iterator);
    if (!iterator)
        return NULL;
    iterator->store = self;
    pthread_rwlock_rdlock(&self->lock);
    iterator->kv.backend = self->db ? &iterator_backend : &closed_backend;
    iterator->failed = self->open_error;
    if (self->db) {
        view_open(&self->views, &iterator->view);
        cursor_open(&iterator->cursor, &self->cursors, self->db);
        view_narrow(&self->views, &iterator->view, value_log_newest(self->log));
    }
    pthread_rwlock_unlock(&self->lock);
    return &iterator->kv;
}

static void iterator_destroy(kv_iterator_t *kv) {
    iterator_t *self = (iterator_t *) kv;
    cursor_close(&self->cursor);
    view_close(&self->store->views, &self->view);
    buffer_free(&self->large);
    buffer_free(&self->sound_key);
    buffer_free(&self->renew_key);
    free(self);
}

static int database_error(const iterator_t *self) {
    char *text = NULL;
    leveldb_iter_get_error(self->cursor.at, &text);
    return kv_leveldb_failure(self->store, text);
}

/* Shows the pair that LevelDB stands at: a reference's place is taken by what it stands for. */
static void pair_load(iterator_t *self, size_t bytes) {
    reference_t reference;
    self->key = cursor_key(&self->cursor);
    self->value = cursor_value(&self->cursor);
    self->size = self->value.size;
    if (!reference_marked(self->value))
        return;
    bool logged = reference_parse(self->value, &reference);
    if (logged && bytes <= KV_HEAD_BYTES) {
        self->value = reference.head;
    } else {
        buffer_reset(&self->large);
        self->failed = kv_leveldb_value_read(self->store, self->value, bytes, &self->large);
        self->valid = !self->failed;
        self->value = (slice_t){self->large.data, self->large.size};
    }
    self->size = logged ? reference.size : self->value.size;
}

/* Invariant 2. */
static bool database_valid(iterator_t *self) {
    self->failed = database_error(self);
    return !self->failed && cursor_valid(&self->cursor);
}

/* After each move. */
static void iterator_settle(iterator_t *self) {
    self->valid = database_valid(self);
    if (self->valid)
        pair_load(self, self->spares_large ? 0 : SIZE_MAX);
}

/* ---- skipping damage ---- */

static void damage_report(const iterator_t *self, kv_damage_t damage) {
    char detail[KV_LEVELDB_DETAIL_BYTES];
    kv_detail(&self->store->kv, detail, sizeof detail);
    damage.detail = detail;
    self->report(self->report_hint, &damage);
}

/* LevelDB's iterator never forgets an error. Only a new one, at the same key, can tell whether the
 * damage is behind it. */
static void database_renew(iterator_t *self) {
    slice_t key = gaps_bound(&self->renew_key, cursor_key(&self->cursor), false);
    if (self->renew_key.failed)
        return;
    cursor_renew(&self->cursor);
    cursor_seek(&self->cursor, key);
}

/* Reports the damaged blocks before `key`, if there were any. */
static void damage_end(iterator_t *self, slice_t key) {
    slice_t after = {self->sound_key.data, self->sound_key.size};
    if (self->near_damage)
        damage_report(self, (kv_damage_t){.after = after, .before = key});
    self->near_damage = false;
    gaps_bound(&self->sound_key, key, false);
}

/* Whether an error says nothing about the data. */
static bool is_shortage(int rc) {
    return rc == DRAX_ENOMEM || rc == DRAX_EMFILE || rc == DRAX_EACCES;
}

/* Notes where damaged blocks begin, and reports them where they end. Fails after a shortage. */
static int damage_track(iterator_t *self) {
    int rc = database_error(self);
    if (is_shortage(rc))
        return rc;
    self->near_damage = self->near_damage || rc;
    if (rc && cursor_valid(&self->cursor)) {
        database_renew(self);
        rc = database_error(self);
        if (is_shortage(rc))
            return rc;
        if (cursor_valid(&self->cursor) && rc)
            return 0;
    }
    damage_end(self, cursor_valid(&self->cursor) ? cursor_key(&self->cursor) : (slice_t){NULL, 0});
    return 0;
}

/* Invariant 3. */
static int pair_confirm(const iterator_t *self) {
    char *text = NULL;
    size_t size;
    slice_t key = cursor_key(&self->cursor);
    leveldb_free(leveldb_get(self->store->db, self->cursor.options, kv_leveldb_chars(key), key.size,
                             &size, &text));
    return kv_leveldb_failure(self->store, text);
}

/* Moves on to the first pair that can be read. */
static void damage_skip(iterator_t *self) {
    for (;; cursor_next(&self->cursor)) {
        self->failed = damage_track(self);
        if (!self->failed && cursor_valid(&self->cursor) && self->near_damage)
            self->failed = pair_confirm(self);
        self->valid = !self->failed && cursor_valid(&self->cursor);
        if (self->valid)
            pair_load(self, self->spares_large ? 0 : SIZE_MAX);
        if (!self->failed || is_shortage(self->failed))
            return;
        damage_report(self, (kv_damage_t){.key = cursor_key(&self->cursor)});
    }
}

static void iterator_skip_damage(kv_iterator_t *kv, kv_damage_fn *report, void *hint) {
    iterator_t *self = (iterator_t *) kv;
    self->report = report;
    self->report_hint = hint;
}

/* ---- moves ---- */

static void forward_settle(iterator_t *self) {
    if (self->report)
        damage_skip(self);
    else
        iterator_settle(self);
}

static void iterator_limit(kv_iterator_t *kv, const kv_limit_t *limit) {
    ((iterator_t *) kv)->cursor.limit = *limit;
}

static void iterator_spare_large(kv_iterator_t *kv) {
    ((iterator_t *) kv)->spares_large = true;
}

static void iterator_seek(kv_iterator_t *kv, slice_t key) {
    iterator_t *self = (iterator_t *) kv;
    if (self->report) {
        damage_end(self, (slice_t){NULL, 0});
        gaps_bound(&self->sound_key, key, false);
        cursor_renew(&self->cursor);
    }
    cursor_seek(&self->cursor, key);
    forward_settle(self);
}

static void iterator_find(kv_iterator_t *kv, slice_t key) {
    iterator_t *self = (iterator_t *) kv;
    cursor_find(&self->cursor, key);
    self->valid = database_valid(self) && kv_key_compare(cursor_key(&self->cursor), key) == 0;
    if (self->valid)
        pair_load(self, self->spares_large ? 0 : SIZE_MAX);
}

static void iterator_seek_before(kv_iterator_t *kv, slice_t key) {
    iterator_t *self = (iterator_t *) kv;
    cursor_seek_before(&self->cursor, key);
    iterator_settle(self);
}

static void iterator_next(kv_iterator_t *kv) {
    iterator_t *self = (iterator_t *) kv;
    cursor_next(&self->cursor);
    forward_settle(self);
}

static void iterator_prev(kv_iterator_t *kv) {
    iterator_t *self = (iterator_t *) kv;
    cursor_prev(&self->cursor);
    iterator_settle(self);
}

static bool iterator_valid(const kv_iterator_t *kv) {
    return ((const iterator_t *) kv)->valid;
}

static slice_t iterator_key(const kv_iterator_t *kv) {
    return ((const iterator_t *) kv)->key;
}

static slice_t iterator_value(const kv_iterator_t *kv) {
    return ((const iterator_t *) kv)->value;
}

static size_t iterator_size(const kv_iterator_t *kv) {
    return ((const iterator_t *) kv)->size;
}

static int iterator_extend(kv_iterator_t *kv, size_t bytes) {
    iterator_t *self = (iterator_t *) kv;
    pair_load(self, bytes);
    return self->failed;
}

static int iterator_error(const kv_iterator_t *kv) {
    return ((const iterator_t *) kv)->failed;
}

/* The part of the backend that iterators need. */
static const kv_backend_t iterator_backend = {
    .iterator_destroy = iterator_destroy,
    .spare_large = iterator_spare_large,
    .size = iterator_size,
    .extend = iterator_extend,
    .skip_damage = iterator_skip_damage,
    .limit = iterator_limit,
    .find = iterator_find,
    .seek = iterator_seek,
    .seek_before = iterator_seek_before,
    .next = iterator_next,
    .prev = iterator_prev,
    .valid = iterator_valid,
    .key = iterator_key,
    .value = iterator_value,
    .error = iterator_error,
};

/* ---- while the database cannot be opened again, an iterator has only the error ---- */

static void closed_destroy(kv_iterator_t *kv) {
    free(kv);
}

static void closed_seek(kv_iterator_t *kv, slice_t key) {
    (void) kv;
    (void) key;
}

static void closed_move(kv_iterator_t *kv) {
    (void) kv;
}

static const kv_backend_t closed_backend = {
    .iterator_destroy = closed_destroy,
    .seek = closed_seek,
    .seek_before = closed_seek,
    .next = closed_move,
    .prev = closed_move,
    .valid = iterator_valid,
    .key = iterator_key,
    .value = iterator_value,
    .error = iterator_error,
};

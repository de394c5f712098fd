/* salvage.c: see salvage.h.
 *
 * A storage actor runs without the other actors. It applies its whole journal, flushes, and reads a
 * snapshot as it would for a client. If the state turns out to be damaged, the actor restarts as it
 * does in a node (damage.h). It then rebuilds the state from the journal if that has all entries,
 * or else from the readable records.
 */
#include "actors/storage/repair/salvage.h"

#include <stdio.h>

#include "actors/storage/internal.h"

/* ---- a transport that discards all messages ---- */

static void nobody_local(void *self, actor_t to, message_t *message) {
    (void) self;
    (void) to;
    message_clear(message);
}

static uint64_t nobody_boot(void *self, actor_t neighbour) {
    (void) self;
    (void) neighbour;
    return 1;
}

/* ---- the data directory ---- */

static int kv_shadow_open(void *hint, kv_t **out, const char *directory, bool create) {
    const kv_leveldb_sizes_t sizes = {.no_upkeep = true};
    return kv_leveldb_open_sized(out, directory, create, hint, &sizes);
}

static int kv_shadow_open_damaged(void *hint, kv_t **out, const char *directory,
                                  const char *scratch) {
    return kv_leveldb_open_damaged(out, directory, scratch, hint);
}

static int kv_shadow_cut(void *hint, const char *directory) {
    int rc = kv_leveldb_correct(hint, directory);
    return rc ? rc : kv_leveldb_cut(hint, directory);
}

static int flush_turn(storage_actor_t *self, uint64_t now_ms) {
    storage_flush_turn(self, now_ms);
    return self->fatal ? self->fatal : flush_no_space(&self->flush) ? DRAX_ENOSPC : 0;
}

/* Applies the whole journal. The clock only counts turns, so flushes are triggered by size, and one
 * more follows at the end. */
static int journal_apply(storage_actor_t *self) {
    uint64_t now_ms = 1;
    int rc = 0;
    self->opened = true;
    uint64_t last = journal_last_index(self->journal);
    storage_commit_raise(self, last);
    if (storage_apply_limit(self) < last) {
        last = storage_apply_limit(self);
        log_warning(self->log, "the entries after %llu cannot be applied, and are left out",
                    (unsigned long long) last);
    }
    while (rc == 0 && state_applied(self->state) < last) {
        rc = storage_apply_turn(self, now_ms);
        if (rc == 0)
            rc = flush_turn(self, now_ms++);
    }
    self->stopping = true;
    while (rc == 0 && flush_pending(&self->flush))
        rc = flush_turn(self, now_ms++);
    return rc;
}

/* ---- the snapshot ---- */

typedef struct sink {
    int (*chunk)(void *hint, uint64_t number, slice_t bytes);
    void *hint;
    bool failed;  /* the callback failed, as opposed to reading the snapshot */
    bool log_cut; /* at any of the starts, because the next one finds an intact journal */
} sink_t;

static int chunks_export(storage_actor_t *self, sink_t *sink) {
    message_snapshot_t wanted = {0}, found = {0};
    int rc = 0;
    for (; rc == 0 && !found.last; wanted.chunk++) {
        rc = storage_snapshot_read(self, &found, &wanted, 0, 0);
        wanted.session = found.session;
        if (rc)
            break;
        rc = sink->chunk(sink->hint, wanted.chunk, payload_slice(found.payload));
        sink->failed = rc != 0;
        payload_unref(&found.payload);
    }
    return rc;
}

static void salvaged_set(const storage_actor_t *self, salvaged_t *out) {
    out->revision = state_revision(self->state);
    out->index = state_applied(self->state);
    out->term = state_applied_term(self->state);
    out->incomplete =
        damage_has_lost_data(&self->damage) || out->index < journal_last_index(self->journal);
}

/* Returns STORAGE_RESTART if the state turned out to be damaged. The next start repairs it. */
static int state_export(storage_actor_t *self, sink_t *sink) {
    int rc = journal_apply(self);
    if (rc)
        return rc == DRAX_ECORRUPT ? storage_turn_failed(self) : rc;
    rc = chunks_export(self, sink);
    if (sink->failed || (rc != DRAX_ECORRUPT && rc != DRAX_EUNSOUND && rc != DRAX_EIO))
        return rc;
    bool tried = self->damage.rebuilt || self->phase == STORAGE_STALLED;
    return tried ? DRAX_ECORRUPT : storage_rebuild_order(self);
}

static int home_read(const storage_options_t *options, sink_t *sink, salvaged_t *out, char *detail,
                     size_t detail_size) {
    storage_actor_t *self;
    int rc = storage_actor_new(&self, options, detail, detail_size);
    if (rc)
        return rc;
    if (self->phase == STORAGE_STATE_LOST) {
        snprintf(detail, detail_size,
                 "the state is unusable and cannot be rebuilt, because the write-ahead log only "
                 "begins at entry %llu",
                 (unsigned long long) journal_first_index(self->journal));
        storage_actor_destroy(&self);
        return DRAX_ECORRUPT;
    }
    sink->log_cut |= journal_cut_short(self->journal);
    rc = state_export(self, sink);
    salvaged_set(self, out);
    out->incomplete |= sink->log_cut;
    storage_actor_destroy(&self);
    return rc;
}

int storage_salvage(const char *home, const log_t *log,
                    int (*chunk)(void *hint, uint64_t number, slice_t bytes), void *hint,
                    salvaged_t *out, char *detail, size_t detail_size) {
    fs_t fs = fs_posix_shadow();
    const post_t nobody = {.local = nobody_local, .boot = nobody_boot};
    const storage_options_t options = {.home = home,
                                       .fs = &fs,
                                       .post = &nobody,
                                       .log = log,
                                       .kv_open = kv_shadow_open,
                                       .kv_cut = kv_shadow_cut,
                                       .kv_open_damaged = kv_shadow_open_damaged,
                                       .kv_hint = &fs,
                                       .workers = WORKER_INLINE,
                                       .salvage = true};
    sink_t sink = {.chunk = chunk, .hint = hint};
    for (;;) {
        int rc = home_read(&options, &sink, out, detail, detail_size);
        if (rc != STORAGE_RESTART)
            return rc;
        log_warning(log, "parts of the state cannot be read, so it must be rebuilt");
    }
}

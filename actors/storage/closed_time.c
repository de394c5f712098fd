/* closed_time.c: see closed_time.h. */
#include "actors/storage/internal.h"
#include "broker/base/availability.h"
#include "broker/layout.h"
#include "store/hash.h"

typedef struct record {
    char name[16]; /* shows that the file is Drax's (store/home/entries.c) */
    int64_t lead_ms;
    uint64_t seal;
} record_t;

/* ---- the file ---- */

static uint64_t seal_of(const storage_actor_t *self, int64_t lead_ms) {
    const uint64_t sealed[] = {self->options.boot_clock_id, self->identity.cluster,
                               journal_term(self->journal), (uint64_t) lead_ms};
    return XXH3_64bits(sealed, sizeof sealed);
}

/* After a failure there is no file, so the next start counts nothing. */
static void lead_save(storage_actor_t *self, int64_t lead_ms) {
    const fs_t *fs = self->options.fs;
    const layout_path_t path = layout_path(self->home, CLOSED_TIME_FILE);
    record_t old, record = {"drax-clock", lead_ms, seal_of(self, lead_ms)};
    fs_file_t *file;
    int rc = fs_open_fixed(fs, path.text, &old, sizeof old, &file);
    if (rc == 0) {
        rc = fs->pwritev(file, &(struct iovec){&record, sizeof record}, 1, 0);
        fs->close(&file);
    }
    if (rc)
        (void) fs->remove(fs->self, path.text);
    self->closed_time.has_lead = true;
    self->closed_time.lead_ms = lead_ms;
    self->closed_time.term = journal_term(self->journal);
}

void storage_closed_time_open(storage_actor_t *self) {
    if (!self->options.boot_clock_ms || !self->options.before_gateway || !storage_has_state(self) ||
        state_config(self->state)->count > 1)
        return;
    const layout_path_t path = layout_path(self->home, CLOSED_TIME_FILE);
    record_t record = {0};
    size_t size;
    if (fs_load(self->options.fs, path.text, &record, sizeof record, &size) != 0 ||
        record.seal != seal_of(self, record.lead_ms))
        return;
    const int64_t resume_ms = (int64_t) self->options.boot_clock_ms() - record.lead_ms;
    self->closed_time = (closed_time_t){.has_lead = true,
                                        .lead_ms = record.lead_ms,
                                        .term = journal_term(self->journal),
                                        .resume_ms = resume_ms > 0 ? (uint64_t) resume_ms : 0};
}

void storage_closed_time_cover(storage_actor_t *self, uint64_t time_ms) {
    if (!self->options.boot_clock_ms || !storage_has_log(self))
        return;
    const int64_t lead_ms = (int64_t) self->options.boot_clock_ms() - (int64_t) time_ms;
    if (!self->closed_time.has_lead || lead_ms > self->closed_time.lead_ms)
        lead_save(self, lead_ms);
}

/* ---- catching up ---- */

static bool has_overdue(storage_actor_t *self) {
    if (state_applied(self->state) < journal_last_index(self->journal))
        return true; /* the rest of the log may have some */
    uint64_t due_ms;
    return state_next_expiry(self->state, &due_ms) == 0 && due_ms &&
           due_ms <= self->closed_time.resume_ms;
}

_Static_assert(SYNC_OVERDUE_MS < CATCH_UP_LOOKS * CATCH_UP_LOOK_MS,
               "storage takes no turns during a longer sync, so a slow disk is never stuck");

/* Whether the log has stood still for long, as when the disk has no room for an entry. */
static bool is_stuck(storage_actor_t *self, uint64_t now_ms) {
    closed_time_t *own = &self->closed_time;
    if (now_ms < own->look_ms)
        return false;
    const uint64_t progress = journal_term(self->journal) + journal_last_index(self->journal) +
                              state_applied(self->state);
    own->idle_looks = progress == own->progress ? own->idle_looks + 1 : 0;
    own->progress = progress;
    own->look_ms = now_ms + CATCH_UP_LOOK_MS;
    return own->idle_looks >= CATCH_UP_LOOKS;
}

void storage_closed_time_turn(storage_actor_t *self, uint64_t now_ms) {
    closed_time_t *own = &self->closed_time;
    if (own->has_lead && own->term != journal_term(self->journal))
        lead_save(self, own->lead_ms);
    if (!own->resume_ms || !self->opened) /* raft has yet to learn the time */
        return;
    if (self->phase != STORAGE_SERVING || !has_overdue(self)) {
        own->resume_ms = 0;
    } else if (is_stuck(self, now_ms)) {
        log_warning(self->log, "the write-ahead log makes no progress, so reads may find keys that "
                               "have expired while the store was closed");
        own->resume_ms = 0;
    }
}

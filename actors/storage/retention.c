/* retention.c: the oldest part of the log. Followers that are behind read from it, and compaction
 * drops the entries that are no longer needed.
 *
 * Invariant: an entry is dropped only after its effects are in the flushed state.
 */
#include <assert.h>

#include "actors/storage/internal.h"
#include "broker/base/minmax.h"

/* Previous values are stored in the state, so they count against its quota. Unless it is kept
 * by age, the history takes at most this fraction of it, because otherwise deleting keys might free
 * nothing. */
#define QUOTA_SHARE 8u

void storage_retention_settle(storage_options_t *options) {
    if (!options->keep_bytes)
        options->keep_bytes = JOURNAL_KEEP_BYTES;
    options->keep_most_bytes = options->keep_bytes_firm ? options->keep_bytes : UINT64_MAX;
    if (options->keep_previous && options->quota_bytes)
        options->keep_bytes = MIN_OF(options->keep_bytes, 1 + options->quota_bytes / QUOTA_SHARE);
    if (options->keep_revisions)
        return;
    options->keep_revisions = options->keep_bytes * JOURNAL_KEEP_REVISIONS / JOURNAL_KEEP_BYTES;
    options->keep_revisions = MAX_OF(options->keep_revisions, JOURNAL_KEEP_REVISIONS);
}

void storage_history_set(storage_actor_t *self) {
    storage_history_fit(self, 0);
    state_history_previous_set(self->state, self->options.keep_previous);
    /* A watch needs several copies of a revision. */
    if (self->options.memory_bytes && !self->options.memory_advisory)
        state_history_bound(self->state, self->options.memory_bytes / 24);
}

/* History that is kept by age may grow until it is as large as the spare room, so it never makes
 * space tight. This bound stays the same while the history grows into that room. */
static history_age_t age_limits(const storage_actor_t *self, uint64_t time_ms) {
    const storage_options_t *options = &self->options;
    uint64_t room =
        space_spare_room(&self->space) / 2 + state_history_status(self->state).bytes / 2;
    uint64_t most = options->keep_most_bytes;
    return (history_age_t){
        .age_ms = options->keep_ms, .bytes = MIN_OF(room, most), .room = room, .now_ms = time_ms};
}

void storage_history_fit(storage_actor_t *self, uint64_t time_ms) {
    const history_age_t age = age_limits(self, time_ms);
    state_history_keep(self->state, space_history_bytes(&self->space, self->options.keep_bytes),
                       self->options.keep_revisions);
    state_history_age(self->state, &age);
    if (!self->options.stats)
        return;
    const history_status_t status = state_history_status(self->state);
    stats_storage_t *metrics = &self->options.stats->storage;
    metric_set(&metrics->history_age_ms, status.age_ms);
    metric_set(&metrics->history_bytes, status.bytes);
    metric_set(&metrics->history_short, status.cut_short);
}

/* With previous values, a snapshot has each value of the history twice, and its receiver stores
 * both. A peer's volume is taken to be like this node's. The history gets half of the room that two
 * states would leave there, or else the default size as far as that fits. */
uint64_t storage_snapshot_history_bytes(const storage_actor_t *self, bool for_peer) {
    const storage_options_t *options = &self->options;
    uint64_t copies = options->keep_previous ? 2 : 1;
    if (!for_peer)
        return options->keep_ms ? options->keep_bytes / copies : UINT64_MAX;
    uint64_t least = space_history_bytes(&self->space, JOURNAL_KEEP_BYTES);
    return MAX_OF(space_room_beside_copy(&self->space) / 2, least) / copies;
}

/* ---- entries for the history ---- */

int storage_entry_find(void *hint, uint64_t index, slice_t *payload) {
    storage_actor_t *self = hint;
    entries_t *run = &self->retention.run;
    bool here =
        run->count && index >= run->items[0].index && index - run->items[0].index < run->count;
    if (!here) {
        entries_clear(run);
        int rc = journal_read(self->journal, index, STORAGE_READ_AHEAD_BYTES, run);
        if (rc)
            return rc;
    }
    *payload = payload_slice(run->items[index - run->items[0].index].payload);
    return 0;
}

void storage_entries_release(storage_actor_t *self) {
    entries_clear(&self->retention.run);
}

/* ---- entries for a peer that is behind ---- */

/* Keeps the lowest index that was fetched in this period, and in the one before it. */
static void fetched_note(storage_actor_t *self, uint64_t index) {
    uint64_t period = self->now_ms / STORAGE_FETCHED_MS;
    storage_fetched_t *fetched = &self->retention.fetched[period % 2];
    if (!fetched->index || fetched->period != period || index < fetched->index)
        *fetched = (storage_fetched_t){period, index};
}

/* Reads in pieces, so that little is read in vain if the entries are small. */
static int fetch_read(journal_t *journal, uint64_t from, uint64_t max_bytes, entries_t *out) {
    uint64_t bytes = 0;
    int rc;
    do {
        size_t before = out->count;
        rc = journal_read(journal, from + before, MIN_OF(max_bytes, LIMIT_APPEND_BYTES), out);
        for (size_t i = before; i < out->count; i++)
            bytes += entry_size(&out->items[i]);
    } while (rc == 0 && bytes + LIMIT_APPEND_BYTES <= max_bytes &&
             out->count < LIMIT_APPEND_ENTRIES && from + out->count <= journal_last_index(journal));
    while (out->count > LIMIT_APPEND_ENTRIES) /* raft takes no more */
        entry_clear(&out->items[--out->count]);
    return rc;
}

void storage_fetch(storage_actor_t *self, const message_t *message) {
    if (!self->opened)
        return;
    message_t out = {.kind = MESSAGE_FETCHED,
                     .fetched = {.peer = message->fetch.peer, .from = message->fetch.from}};
    out.fetched.code = fetch_read(self->journal, message->fetch.from, message->fetch.max_bytes,
                                  &out.fetched.entries);
    if (out.fetched.code == 0)
        fetched_note(self, message->fetch.from);
    if (out.fetched.code == DRAX_ECORRUPT || out.fetched.code == DRAX_EIO) {
        log_error(self->log, "cannot read the write-ahead log for a follower from=%llu: %s",
                  (unsigned long long) message->fetch.from, error_text(out.fetched.code));
        self->fatal = out.fetched.code;
    }
    self->post->local(self->post->self, ACTOR_RAFT, &out);
}

/* ---- compaction ---- */

/* As space_log_bytes, unless all older segments must go. */
static uint64_t log_bytes(const storage_actor_t *self, uint64_t wanted_bytes) {
    uint64_t bytes = space_log_bytes(&self->space, wanted_bytes);
    return storage_pressure(self).drop_older ? MIN_OF(bytes, journal_newest_bytes(self->journal))
                                             : bytes;
}

static uint64_t keep_bytes(const storage_actor_t *self) {
    return log_bytes(self, self->options.keep_bytes);
}

/* How much of the log is kept for followers. A larger history keeps only the entries it needs. */
static uint64_t follower_bytes(const storage_actor_t *self) {
    return MIN_OF(self->options.keep_bytes, JOURNAL_KEEP_BYTES);
}

/* Returns the greatest index from `low` to `high` at which at least `bytes` of the log remain, or 0
 * if there is none. */
static uint64_t index_by_bytes(const storage_actor_t *self, uint64_t low, uint64_t high,
                               uint64_t bytes) {
    uint64_t found = 0;
    while (low <= high && low) {
        uint64_t middle = low + (high - low) / 2;
        if (journal_bytes_from(self->journal, middle) >= bytes) {
            found = middle;
            low = middle + 1;
        } else {
            high = middle - 1;
        }
    }
    return found;
}

/* The oldest entry that the history may refer to; 0: any. */
static uint64_t history_oldest(const storage_actor_t *self) {
    uint64_t first = journal_first_index(self->journal);
    bool is_long = journal_bytes_from(self->journal, first) >= 2 * keep_bytes(self);
    if (!is_long && !storage_pressure(self).drop_older)
        return 0;
    return index_by_bytes(self, first, state_flushed(self->state), keep_bytes(self));
}

bool storage_history_unsettled(const storage_actor_t *self) {
    return state_history_index(self->state) < history_oldest(self);
}

/* The history refers to log entries, so it can keep a log far longer than it otherwise needs to be,
 * for example if many entries changed nothing. Then the changes are copied from the log into the
 * history's own records, a part with each flush, so that the log can be compacted. */
int storage_history_settle(storage_actor_t *self, const history_source_t *source) {
    uint64_t oldest = history_oldest(self);
    size_t bytes = MIN_OF(self->sizes.flush, STORAGE_SETTLE_BYTES);
    bytes = (size_t) MIN_OF(bytes, storage_pressure(self).settle_bytes);
    return oldest ? state_history_settle(self->state, oldest - 1, bytes, source) : 0;
}

/* Returns the last index that may be dropped while followers catch up from the journal. Without
 * this limit, a follower that is a second behind a burst of large writes would need a snapshot,
 * which takes far longer. */
static uint64_t follower_pin(const storage_actor_t *self, uint64_t first, uint64_t flushed) {
    uint64_t pin = UINT64_MAX, period = self->now_ms / STORAGE_FETCHED_MS;
    for (size_t i = 0; i < 2; i++) {
        const storage_fetched_t *fetched = &self->retention.fetched[i];
        if (fetched->index && fetched->period + 1 >= period)
            pin = MIN_OF(pin, fetched->index - 1);
    }
    uint64_t most = STORAGE_FETCHED_KEEP_FACTOR * follower_bytes(self);
    uint64_t oldest = index_by_bytes(self, first, flushed, log_bytes(self, most));
    return oldest > pin ? oldest - 1 : pin;
}

void storage_members_keep(storage_actor_t *self, uint64_t dropped) {
    if (self->retention.members_index >= dropped)
        return;
    if (!storage_lacks_data(self) && !config_member(state_config(self->state), self->identity.node))
        return; /* it was removed, and the old file shows its next start that it has had the data */
    self->retention.members_index = state_applied(self->state);
    int rc = home_members_save(self->options.fs, self->home, journal_salt(self->journal),
                               self->retention.members_index, state_config(self->state));
    if (rc) /* it is needed only if the state is lost */
        log_warning(self->log, "cannot write the file members: %s", error_text(rc));
}

int storage_used_release(storage_actor_t *self) {
    return storage_pressure(self).keep_next_file ? journal_rest(self->journal)
                                                 : journal_used_release(self->journal);
}

int storage_log_drop(storage_actor_t *self, uint64_t upto) {
    storage_members_keep(self, upto);
    if (!journal_droppable(self->journal, upto))
        return 0;
    worker_wait(self->syncer);
    return journal_compact(self->journal, upto);
}

/* Keeps a number of revisions or of bytes of the log, whichever is less, and all entries that the
 * history needs. Never drops an entry that is not flushed yet or that a long read needs. */
int storage_compact(storage_actor_t *self) {
    self->retention.lacked_room = false;
    if (staging_active(&self->staging) && storage_state_wanted(self))
        return 0; /* the journal must continue from the snapshot that replaces a damaged state */
    uint64_t pin = long_reads_log_pin(&self->long_reads);
    uint64_t first = journal_first_index(self->journal);
    uint64_t flushed = state_flushed(self->state);
    uint64_t revision = state_revision(self->state);
    /* The oldest entry to keep. */
    uint64_t bytes = log_bytes(self, follower_bytes(self));
    uint64_t oldest = index_by_bytes(self, first, flushed, bytes);
    uint64_t upto = oldest ? oldest - 1 : 0;
    uint64_t keep = MIN_OF(self->options.keep_revisions, JOURNAL_KEEP_REVISIONS);
    if (revision > keep) {
        uint64_t index = state_index_of_revision(self->state, revision - keep);
        upto = MAX_OF(index, upto);
    }
    uint64_t history = state_history_index(self->state) - 1;
    upto = MIN_OF(upto, history);
    upto = MIN_OF(upto, flushed);
    uint64_t followed = follower_pin(self, first, flushed);
    upto = MIN_OF(upto, followed);
    uint64_t needed_bytes = journal_bytes_from(self->journal, upto + 1);
    upto = MIN_OF(upto, pin);
    space_log_pinned(&self->space, journal_bytes_from(self->journal, upto + 1) - needed_bytes);
    if (upto < first)
        return 0;
    assert(upto <= flushed && upto <= pin);
    int rc = storage_log_drop(self, upto);
    self->retention.lacked_room = rc == DRAX_ENOSPC; /* on btrfs, even its record needs space */
    if (self->retention.lacked_room)
        return 0;
    if (rc)
        log_error(self->log, "cannot compact the write-ahead log: %s", error_text(rc));
    if (journal_first_index(self->journal) != first) {
        log_debug(self->log, "write-ahead log compacted first_index=%llu",
                  (unsigned long long) journal_first_index(self->journal));
        self->written_changed = true;
    }
    return rc;
}

/* rebuild.c: replaces a damaged state with a copy of its readable part (state_rebuild).
 *
 * A node with peers accepts only a copy with the same digest, which it gets if just derived records
 * or the history are damaged. A node without peers has no other source for its data. So it also
 * accepts a copy that lacks the unreadable records, and keeps the damaged directory (lost_keys.c).
 * The only voter of a paused fleet does not, because the nodes that it has removed may return.
 *
 * Owns: how much may be lost, and the order of the steps on disk. Must not know: what records are.
 *
 * Invariant: the copy takes effect when CURRENT names it. Until then, the next start removes it.
 */
#include <assert.h>

#include "actors/storage/internal.h"
#include "broker/base/minmax.h"
#include "store/home/keyed.h"

typedef struct rebuild {
    storage_actor_t *storage;
    bool manifest_damaged; /* so whole batches with unknown keys may be missing */
    buffer_t ranges;
} rebuild_t;

/* Whether an entry after `applied` has a membership with other nodes. Also true if an entry cannot
 * be read. */
static bool log_adds_members(storage_actor_t *self, uint64_t applied) {
    bool adds = false;
    for (uint64_t at = applied + 1; !adds && at <= journal_last_index(self->journal);) {
        entries_t entries = {0};
        adds = journal_read(self->journal, at, STORAGE_APPLY_BYTES, &entries) != 0;
        for (size_t i = 0; i < entries.count; i++)
            adds = adds || (entries.items[i].config && entries.items[i].config->count > 1);
        at += entries.count;
        entries_clear(&entries);
    }
    return adds;
}

static state_tolerance_t tolerance_choose(void *hint, uint64_t applied, const config_t *config) {
    const rebuild_t *rebuild = hint;
    storage_actor_t *self = rebuild->storage;
    if (self->options.salvage)
        return STATE_LOSE_ANYTHING;
    bool alone = config->count == 1 && config_member(config, self->identity.node) &&
                 !config_is_short(config, self->options.voters) && !log_adds_members(self, applied);
    bool doubted = rebuild->manifest_damaged || self->damage.note.step == HOME_STEP_CHECK;
    return alone && !doubted ? STATE_LOSE_NAMED : STATE_LOSE_NOTHING;
}

static void loss_log(void *hint, const state_loss_t *loss) {
    rebuild_t *rebuild = hint;
    log_warning(rebuild->storage->log, "%s", loss->text);
    if (loss->keys)
        storage_lost_add(&rebuild->ranges, loss);
}

static void busy_forward(void *hint) {
    storage_watchdog_feed(&((rebuild_t *) hint)->storage->options);
}

static int source_open(rebuild_t *rebuild, kv_t **out) {
    storage_actor_t *self = rebuild->storage;
    const storage_options_t *options = &self->options;
    char path[LIMIT_PATH_BYTES];
    char scratch[LIMIT_PATH_BYTES];
    home_state_path(path, self->home, self->current.number);
    int rc = options->kv_open(options->kv_hint, out, path, false);
    rebuild->manifest_damaged =
        (rc == DRAX_ECORRUPT || rc == DRAX_ENOTFOUND) && options->kv_open_damaged;
    if (!rebuild->manifest_damaged)
        return rc;
    home_state_path(scratch, self->home, self->current.number + 2);
    rc = options->fs->mkdir(options->fs->self, scratch);
    return rc ? rc : options->kv_open_damaged(options->kv_hint, out, path, scratch);
}

/* The members are a placeholder, because a restore replaces them and keeps only whether clients
 * must authenticate. */
static state_position_t position_guess(void *hint, uint64_t least) {
    const storage_actor_t *self = ((const rebuild_t *) hint)->storage;
    const uint64_t before = journal_first_index(self->journal) - 1;
    const uint64_t index = MIN_OF(MAX_OF(least, before), journal_last_index(self->journal));
    return (state_position_t){
        .index = index,
        .term = journal_term_at(self->journal, index),
        .time_ms = journal_time_ms(self->journal),
        .config = {
            .level = LEVEL_LAST,
            .keyed = home_keyed(self->home),
            .count = 1,
            .members = {{.id = 1, .role = MEMBER_VOTER, .addr = "lost:1", .raft_addr = "lost:2"}}}};
}

static int state_copy(rebuild_t *rebuild, state_rebuilt_t *out) {
    storage_actor_t *self = rebuild->storage;
    const state_rebuild_t options = {.hint = rebuild,
                                     .tolerance = tolerance_choose,
                                     .lost = loss_log,
                                     .busy = busy_forward,
                                     .position = position_guess};
    char path[LIMIT_PATH_BYTES];
    kv_t *from = NULL;
    kv_t *to = NULL;
    home_state_path(path, self->home, self->current.number + 1);
    int rc = source_open(rebuild, &from);
    if (rc == 0)
        rc = self->options.kv_open(self->options.kv_hint, &to, path, true);
    if (rc == 0)
        rc = state_rebuild(from, to, &options, out);
    kv_close(&from);
    kv_close(&to);
    storage_state_remove(&self->options, self->current.number + 2);
    return rc;
}

/* Reports the result once the copy is installed. The previous state directory is the damaged
 * one. */
static int copy_report(storage_actor_t *self, const state_rebuilt_t *copy) {
    uint64_t damaged = self->current.number - 1;
    self->damage.rebuilt = true;
    if (copy->whole) {
        storage_state_remove(&self->options, damaged);
        log_warning(self->log, "the state was rebuilt from its own records, and no data was lost");
        storage_state_repaired(self, "the state was rebuilt");
        return 0;
    }
    log_warning(self->log,
                "the state was rebuilt without the records that cannot be read keys_lost=%llu",
                (unsigned long long) copy->keys_lost);
    (void) storage_damage_note(self, HOME_STEP_NONE); /* or the next start repairs it again */
    return storage_lost_load(self, damaged);
}

int storage_state_rebuild(storage_actor_t *self) {
    assert(!self->state);
    rebuild_t rebuild = {.storage = self};
    state_rebuilt_t copy = {0};
    home_current_t next = self->current;
    next.number++;
    int rc = state_copy(&rebuild, &copy);
    if (rc == 0 && !copy.whole)
        rc = storage_lost_begin(self, &copy, &rebuild.ranges);
    buffer_free(&rebuild.ranges);
    if (rc) {
        log_warning(self->log, "the state cannot be rebuilt from its own records: %s",
                    error_text(rc));
        storage_state_remove(&self->options, next.number);
        storage_applied_forget(self);
        return DRAX_EAGAIN;
    }
    rc = home_current_save(self->options.fs, self->home, &next);
    if (rc)
        return rc;
    self->current = next;
    return copy_report(self, &copy);
}

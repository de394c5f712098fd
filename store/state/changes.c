/* changes.c: taking back what a command did, once it turns out that it must not.
 *
 * The overlay undoes its own changes (overlay.h); this is what a change of a key moves besides.
 * Heads are not touched before all is kept: nobody asks for that of a key which the overlay has.
 */
#include "store/state/internal.h"

#include <assert.h>

savepoint_t changes_begin(state_t *self) {
    assert(!self->changing);
    self->changing = true;
    overlay_begin(self->overlay);
    usage_each(&self->usage, overlay_begin);
    const meta_t *meta = &self->meta;
    return (savepoint_t){
        .revision = meta->revision,
        .digest = meta->digest,
        .keys = meta->keys,
        .expiring = meta->expiring,
        .leases = meta->leases,
        .granted = meta->granted,
        .locks = meta->locks,
        .waiters = meta->waiters,
        .dues = {self->dues[DUE_KEY], self->dues[DUE_LEASE]},
        .settled_size = self->settled.size,
        .settled_count = self->settled_count,
        .tombstones = self->tombstones.count,
        .history = self->history.now,
        .history_meta = meta->history,
        .previous_bytes = self->previous_bytes,
    };
}

/* What heads are told when the change is not one of many. */
static void head_keep(state_t *self, const overlay_node_t *node) {
    slice_t key;
    record_t record;
    if (record_key_user_parse(overlay_node_key(node), &key))
        return;
    if (overlay_node_deleted(node))
        heads_remove(&self->heads, key);
    else if (record_parse(overlay_node_value(node), &record) == 0)
        heads_put(&self->heads, key, &record);
}

void changes_keep(state_t *self) {
    const overlay_node_t *node;
    for (size_t i = 0; (node = overlay_changed(self->overlay, i)); i++)
        head_keep(self, node);
    self->changing = false;
    overlay_commit(self->overlay);
    usage_each(&self->usage, overlay_commit);
}

/* What was remembered about the key while it was changed does not hold any more. */
static void key_forget(state_t *self, slice_t pair_key) {
    if (pair_key.data[0] != PREFIX_USER)
        return;
    counts_forget_key(&self->counts, pair_key);
    range_tombstones_written(&self->tombstones, pair_key);
}

void changes_undo(state_t *self, const savepoint_t *before) {
    const overlay_node_t *node;
    for (size_t i = 0; (node = overlay_changed(self->overlay, i)); i++)
        key_forget(self, overlay_node_key(node));
    self->changing = false;
    overlay_rollback(self->overlay);
    usage_each(&self->usage, overlay_rollback);
    meta_t *meta = &self->meta;
    meta->revision = before->revision;
    meta->digest = before->digest;
    meta->keys = before->keys;
    meta->expiring = before->expiring;
    meta->leases = before->leases;
    meta->granted = before->granted;
    meta->locks = before->locks;
    meta->waiters = before->waiters;
    meta->history = before->history_meta;
    self->previous_bytes = before->previous_bytes;
    memcpy(self->dues, before->dues, sizeof self->dues);
    self->settled.size = before->settled_size;
    self->settled_count = before->settled_count;
    while (self->tombstones.count > before->tombstones) {
        range_tombstone_t *tombstone = self->tombstones.items[self->tombstones.count - 1];
        range_tombstone_counts_forget(self, tombstone);
        range_tombstones_remove(&self->tombstones, tombstone);
    }
    history_rewind(&self->history, &before->history);
}

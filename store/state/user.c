/* user.c: users' keys, and all that follows from a change of one: digest, counts, due records.
 *
 * Invariants
 *  1. meta.digest, meta.keys and meta.expiring change in the same call as the key.
 *  2. A record's stored hash is right, so that taking a record out of the digest needs its header
 * alone.
 */
#include "store/state/history/history_bulk.h"

#include <assert.h>

#include "broker/error.h"

/* A record was found: is it the key's, or what is left of one? */
static void user_judge(const state_t *self, user_t *out) {
    out->bulk_deleted =
        self->tombstones.count && range_tombstones_of(&self->tombstones, record_key(&out->key), &out->record);
    out->exists = !out->bulk_deleted;
}

int user_load(state_t *self, slice_t key, user_t *out) {
    record_key_user(&out->key, key);
    out->given = key;
    out->exists = out->bulk_deleted = false;
    int rc = budget_spend(&self->budget, LIMIT_KEY_COST_BYTES);
    if (rc == 0)
        rc = state_lookup(self, record_key(&out->key), &out->at);
    if (rc == 0)
        rc = record_parse(out->at.value, &out->record);
    if (rc == 0)
        user_judge(self, out);
    if (out->exists)
        rc = budget_cost(&self->budget, out->record.value.size);
    return rc == DRAX_ENOTFOUND ? 0 : rc;
}

/* Loads the header and at least `bytes` of the value. */
static int user_peek(state_t *self, slice_t key, size_t bytes, user_t *out) {
    bool by_heads = bytes == 0;
    record_key_user(&out->key, key);
    out->given = key;
    out->exists = out->bulk_deleted = false;
    slice_t pair_key = record_key(&out->key), value = {NULL, 0};
    int rc = state_lookup_unflushed(self, pair_key, &out->at);
    if (rc == 0)
        value = out->at.value;
    size_t size = value.size;
    if (rc == DRAX_EAGAIN) {
        rc = by_heads ? heads_find(&self->heads, key, &out->record) : DRAX_EAGAIN;
        if (rc == 0)
            user_judge(self, out);
        if (rc != DRAX_EAGAIN)
            return 0;
        rc = kv_peek(self->kv, pair_key, RECORD_HEADER_BYTES + bytes, &self->scratch, &size);
        value = (slice_t){self->scratch.data, self->scratch.size};
        (void) budget_effort(&self->budget, EFFORT_WALK_BYTES + value.size);
        if (by_heads)
            state_heads_missed(self, key);
    }
    if (rc == 0)
        rc = record_parse_head(value, size, &out->record);
    if (rc == 0)
        user_judge(self, out);
    return rc == DRAX_ENOTFOUND ? 0 : rc;
}

int user_head_load(state_t *self, slice_t key, user_t *out) {
    return user_peek(self, key, 0, out);
}

int user_start_load(state_t *self, slice_t key, size_t bytes, user_t *out) {
    static_assert(USER_START_BYTES + RECORD_HEADER_BYTES <= KV_START_BYTES, "a peek has them");
    if (bytes > USER_START_BYTES || self->memory_only) /* a peek may wait for the disk */
        return user_load(self, key, out);
    int rc = budget_spend(&self->budget, LIMIT_KEY_COST_BYTES + bytes);
    return rc ? rc : user_peek(self, key, bytes, out);
}

static slice_t user_key(const user_t *user) {
    return (slice_t){user->key.bytes + 1, user->key.size - 1};
}

/* Clears what follows from the record of a bulk-deleted key; it counts for nothing any more. */
static int derived_clear(state_t *self, const user_t *user) {
    record_key_t key;
    int rc = bulk_key_keep(self, user);
    if (rc == 0 && user->record.due_ms) {
        record_key_due(&key, user->record.due_ms, user_key(user));
        rc = expiry_remove(self, DUE_KEY, user->record.due_ms, &key);
    }
    if (rc == 0 && user->record.lease) {
        record_key_lease_key(&key, user->record.lease, user_key(user));
        rc = state_pair_clear(self, record_key(&key));
    }
    return rc;
}

int user_erase(state_t *self, const user_t *user) {
    int rc = derived_clear(self, user);
    if (rc)
        return rc;
    if (!self->changing) /* see changes_keep */
        heads_remove(&self->heads, user_key(user));
    return state_pair_delete(self, &user->at, record_key(&user->key));
}

int users_erase(state_t *self) {
    user_t user;
    int rc = 0;
    for (size_t at = 0; rc == 0 && at < self->pairs.size;) {
        rc = user_gathered(self, &at, &user);
        if (rc == 0)
            rc = user_erase(self, &user);
    }
    return rc;
}

/* Whether `node` is a key that the current command has written, and is now deleting. */
static bool written_within(const state_t *self, const overlay_node_t *node,
                           const range_tombstone_t *tombstone) {
    slice_t key = overlay_node_key(node);
    record_t record;
    return !overlay_node_deleted(node) && key.data[0] == PREFIX_USER &&
           overlay_find(self->overlay, key) == node &&
           record_parse(overlay_node_value(node), &record) == 0 &&
           record.index == self->change_revision &&
           (tombstone->lease ? record.lease == tombstone->lease : span_has(&tombstone->span, key));
}

/* A range tombstone stands only for records of earlier revisions, because a transaction may write
 * the keys again after the deletion. So the keys that the transaction wrote before the deletion are
 * erased here. */
int users_written_erase(state_t *self) {
    const range_tombstone_t *tombstone = self->tombstones.items[self->tombstones.count - 1];
    const overlay_node_t *node;
    int rc = 0;
    buffer_reset(&self->pairs);
    for (size_t i = 0; rc == 0 && (node = overlay_changed(self->overlay, i)); i++) {
        slice_t record = overlay_node_value(node);
        if (written_within(self, node, tombstone))
            rc = user_gather(self, overlay_node_key(node), record, record.size);
    }
    if (rc == 0 && self->pairs.failed)
        rc = DRAX_ENOMEM;
    return rc ? rc : users_erase(self);
}

int user_gather(state_t *self, slice_t pair_key, slice_t bytes, size_t size) {
    record_t record;
    int rc = record_parse_head(bytes, size, &record);
    if (rc)
        return rc;
    size_t header_size = bytes.size - record.value.size;
    uint8_t sizes[12];
    be32_write(sizes, (uint32_t) pair_key.size);
    be32_write(sizes + 4, (uint32_t) header_size);
    be32_write(sizes + 8, (uint32_t) size);
    buffer_append(&self->pairs, sizes, sizeof sizes);
    buffer_append(&self->pairs, pair_key.data, pair_key.size);
    buffer_append(&self->pairs, bytes.data, header_size);
    return 0;
}

int user_gathered(const state_t *self, size_t *at, user_t *out) {
    const uint8_t *bytes = self->pairs.data + *at;
    size_t key_size = be32_read(bytes), header_size = be32_read(bytes + 4);
    *at += 12 + key_size + header_size;
    out->given = (slice_t){NULL, 0};
    out->key.size = key_size;
    memcpy(out->key.bytes, bytes + 12, key_size);
    out->at.node = overlay_find(self->overlay, record_key(&out->key));
    int rc = record_parse_head((slice_t){bytes + 12 + key_size, header_size}, be32_read(bytes + 8),
                               &out->record);
    if (rc == 0)
        user_judge(self, out);
    return rc;
}

/* Takes what the record counted for out of the meta. */
static int user_discount(state_t *self, const user_t *user) {
    if (!user->exists)
        return user->bulk_deleted ? derived_clear(self, user) : 0;
    self->meta.digest -= user->record.hash;
    self->meta.keys--;
    if (!user->record.due_ms)
        return 0;
    self->meta.expiring--;
    record_key_t due;
    record_key_due(&due, user->record.due_ms, user_key(user));
    return expiry_remove(self, DUE_KEY, user->record.due_ms, &due);
}

int user_put(state_t *self, user_t *user, slice_t value, life_t life) {
    uint64_t revision = self->meta.revision = self->change_revision;
    uint64_t lease = user->exists ? user->record.lease : 0;
    int rc = user_discount(self, user);
    if (rc == 0 && lease != life.lease)
        rc = lease_move(self, user_key(user), lease, life.lease);
    if (rc)
        return rc;
    record_t record = {
        .index = revision,
        .created = user->exists ? user->record.created : revision,
        .version = user->exists ? user->record.version + 1 : 1,
        .due_ms = life.due_ms,
        .lease = life.lease,
        .alias = life.alias,
        .locked = life.locked,
        .value = value,
        .value_size = value.size,
    };
    slice_t key = record_key(&user->key);
    uint8_t header[RECORD_HEADER_BYTES];
    record.hash = record_hash(&record, key);
    size_t size = record_header_write(&record, header);
    rc = history_change(self, user, HISTORY_PUT, &record);
    if (rc)
        return rc;
    uint8_t *room = overlay_put(self->overlay, user->at.node, key, size + value.size);
    if (!room)
        return DRAX_ENOMEM;
    memcpy(room, header, size);
    if (value.size)
        memcpy(room + size, value.data, value.size);
    if (!self->changing) /* see changes_keep */
        heads_put(&self->heads, user_key(user), &record);
    if (!user->exists)
        counts_change(&self->counts, key, 1);
    if (self->tombstones.count)
        range_tombstones_written(&self->tombstones, key);
    if (self->precount)
        precount_touch(self->precount, key, lease, life.lease);
    self->meta.digest += record.hash;
    self->meta.keys++;
    if (!life.due_ms)
        return 0;
    self->meta.expiring++;
    record_key_t due;
    record_key_due(&due, life.due_ms, user_key(user));
    return expiry_add(self, DUE_KEY, life.due_ms, &due);
}

int user_delete(state_t *self, user_t *user, history_type_t type) {
    self->meta.revision = self->change_revision;
    int rc = user_discount(self, user);
    if (rc == 0 && user->exists && user->record.lease)
        rc = lease_move(self, user_key(user), user->record.lease, 0);
    if (rc)
        return rc;
    if (!self->changing)
        heads_remove(&self->heads, user_key(user));
    if (user->exists)
        counts_change(&self->counts, record_key(&user->key), -1);
    if (self->precount)
        precount_touch(self->precount, record_key(&user->key), user->record.lease, 0);
    rc = history_change(self, user, type, NULL);
    return rc ? rc : state_pair_delete(self, &user->at, record_key(&user->key));
}

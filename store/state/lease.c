/* lease.c: leases: time that is granted, renewed and revoked, and the keys that live by it.
 *
 * A lease's number is higher than the last one's, and the same on every node. Granting and
 * renewing change no key and so no revision; when a lease ends, all its keys go at one revision.
 *
 * Clients outlive a cluster that is rebuilt, so its numbers must be unlike those of earlier ones.
 * From cluster version 3 on, they begin at the boot id of the block that asks for the first lease,
 * which is the time at which its gateway started, in microseconds. No cluster grants a million
 * leases a second, so the numbers of earlier clusters are lower.
 *
 * A client may choose an alias for its lease. etcd clients know a lease by its alias if it has one,
 * and otherwise by its number. An alias can be used again when its lease has ended. A number never
 * is, so all other records refer to a lease by its number.
 *
 * Invariants
 *  1. lease.keys is the number of records under the lease (kind x), at most LIMIT_LEASE_KEYS.
 *  2. A lease's due record moves with due_ms.
 *  3. No two leases have the same id for etcd clients. Each alias has one record of kind c.
 */
#include "store/state/internal.h"

#include "broker/error.h"

#define END_BATCH                                                                                  \
    1024u /* keys gathered before they are deleted: no change while a walk is open                 \
           */

/* A wall clock is taken to be correct from the year 2005 to 2112. That leaves 2^52 numbers below
 * 2^53, up to which JSON's numbers are exact. */
#define WALL_MIN_US (UINT64_C(1) << 50)
#define WALL_END_US (UINT64_C(1) << 52)

/* ---- records ---- */

int lease_load(state_t *self, uint64_t id, lease_use_t *out) {
    record_key_t key;
    out->id = id;
    record_key_lease(&key, id);
    int rc = state_lookup(self, record_key(&key), &out->at);
    return rc == 0 ? lease_parse(out->at.value, &out->lease) : rc;
}

/* The number of the lease that has this alias. DRAX_ENOTFOUND. */
static int alias_lookup(state_t *self, uint64_t alias, uint64_t *id) {
    record_key_t key;
    found_t at;
    record_key_alias(&key, alias);
    int rc = state_lookup(self, record_key(&key), &at);
    if (rc || at.value.size != sizeof *id)
        return rc ? rc : DRAX_ECORRUPT;
    *id = be64_read(at.value.data);
    return 0;
}

/* An `id` of 0 removes the alias. */
static int alias_save(state_t *self, uint64_t alias, uint64_t id) {
    record_key_t key;
    uint8_t bytes[sizeof id];
    record_key_alias(&key, alias);
    be64_write(bytes, id);
    return id ? state_pair_set(self, record_key(&key), (slice_t){bytes, sizeof bytes})
              : state_pair_clear(self, record_key(&key));
}

int lease_alias_load(state_t *self, uint64_t alias, lease_use_t *out) {
    int rc = alias <= self->meta.granted ? lease_load(self, alias, out) : DRAX_ENOTFOUND;
    if (rc == 0 ? !out->lease.alias : rc != DRAX_ENOTFOUND)
        return rc;
    uint64_t id = 0;
    rc = alias_lookup(self, alias, &id);
    if (rc)
        return rc;
    rc = lease_load(self, id, out);
    return rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc;
}

int lease_find(state_t *self, const request_t *request, lease_use_t *out) {
    return request->by_alias ? lease_alias_load(self, request->lease, out)
                             : lease_load(self, request->lease, out);
}

/* `was` (NULL: none) becomes `is` (NULL: none), with all that follows. */
static int lease_save(state_t *self, const lease_use_t *use, const lease_t *was,
                      const lease_t *is) {
    uint8_t old[LEASE_BYTES], new[LEASE_BYTES];
    slice_t old_bytes = {old, was ? lease_write(was, old) : 0};
    slice_t new_bytes = {new, is ? lease_write(is, new) : 0};
    record_key_t key, due;
    record_key_lease(&key, use->id);
    state_digest_swap(self, record_key(&key), old_bytes, new_bytes);
    int rc = is ? state_pair_put(self, &use->at, record_key(&key), new_bytes)
                : state_pair_delete(self, &use->at, record_key(&key));
    if (rc || (was && is && was->due_ms == is->due_ms))
        return rc;
    if (was) {
        record_key_lease_due(&due, was->due_ms, use->id);
        rc = expiry_remove(self, DUE_LEASE, was->due_ms, &due);
    }
    if (rc == 0 && is) {
        record_key_lease_due(&due, is->due_ms, use->id);
        rc = expiry_add(self, DUE_LEASE, is->due_ms, &due);
    }
    return rc;
}

/* ---- keys ---- */

/* So many keys more or less. */
static int keys_change(state_t *self, uint64_t id, uint64_t more, uint64_t less) {
    if (id == self->lease_ending) /* its record is about to be deleted */
        return 0;
    lease_use_t use;
    int rc = lease_load(self, id, &use);
    if (rc || use.lease.keys < less)
        return rc == DRAX_ENOTFOUND || rc == 0 ? DRAX_ECORRUPT : rc;
    lease_t changed = use.lease;
    changed.keys = changed.keys + more - less;
    return lease_save(self, &use, &use.lease, &changed);
}

int lease_keys_lose(state_t *self, uint64_t id, uint64_t count) {
    return keys_change(self, id, 0, count);
}

int lease_move(state_t *self, slice_t user_key, uint64_t from, uint64_t to) {
    record_key_t under;
    int rc = 0;
    if (from) {
        record_key_lease_key(&under, from, user_key);
        rc = state_pair_clear(self, record_key(&under));
        if (rc == 0)
            rc = keys_change(self, from, 0, 1);
    }
    if (rc == 0 && to) {
        record_key_lease_key(&under, to, user_key);
        rc = state_pair_set(self, record_key(&under), (slice_t){NULL, 0});
        if (rc == 0)
            rc = keys_change(self, to, 1, 0);
    }
    return rc;
}

/* Gathers up to END_BATCH keys of the lease from the record `from` on into self->pairs, each as its
 * size and its bytes; `from` then is behind the last of them. */
static int keys_gather(state_t *self, uint64_t id, record_key_t *from, size_t *count) {
    merge_t walk;
    record_key_t prefix;
    *count = 0;
    buffer_reset(&self->pairs);
    record_key_lease_key(&prefix, id, (slice_t){NULL, 0});
    state_walk_prefix(self, &walk, record_key(&prefix));
    int rc = merge_seek(&walk, record_key(from));
    for (; rc == 0 && walk.valid && *count < END_BATCH; rc = merge_next(&walk)) {
        uint64_t owner;
        slice_t key;
        if (record_key_lease_key_parse(walk.key, &owner, &key) || owner != id)
            break;
        uint8_t size[4];
        be32_write(size, (uint32_t) key.size);
        buffer_append(&self->pairs, size, sizeof size);
        buffer_append(&self->pairs, key.data, key.size);
        ++*count;
        record_key_lease_key(from, id, key);
        from->bytes[from->size++] = 0;
    }
    merge_close(&walk);
    return rc == 0 && self->pairs.failed ? DRAX_ENOMEM : rc;
}

static int gathered_end(state_t *self, uint64_t id, size_t count, history_type_t type,
                        gone_t *gone) {
    const uint8_t *at = self->pairs.data;
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < count; i++) {
        slice_t key = {at + 4, be32_read(at)};
        user_t user;
        rc = user_head_load(self, key, &user);
        if (rc == 0 && (!(user.exists || user.bulk_deleted) || user.record.lease != id))
            rc = DRAX_ECORRUPT;
        if (rc == 0 && user.exists) {
            *gone = (gone_t){gone->keys + 1, gone->key_bytes + key.size};
            rc = user_delete(self, &user, type);
        }
        at += 4 + key.size;
    }
    return rc;
}

/* All keys of the lease go. Those that a range tombstone covers are left to clear.c. */
static int keys_end(state_t *self, const lease_use_t *use, history_type_t type) {
    record_key_t from;
    gone_t gone = {0};
    uint64_t keys = use->lease.keys;
    bool in_bulk = bulk_delete_wanted(self, keys, keys * LIMIT_KEY_BYTES);
    size_t count = keys && !in_bulk ? END_BATCH : 0;
    int rc = budget_cost(&self->budget, keys * LIMIT_KEY_COST_BYTES);
    if (rc == 0 && in_bulk)
        rc = lease_bulk_delete(self, use->id, type, &gone);
    if (rc == 0 && in_bulk)
        rc = users_written_erase(self);
    record_key_lease_key(&from, use->id, (slice_t){NULL, 0});
    while (rc == 0 && count == END_BATCH) {
        rc = keys_gather(self, use->id, &from, &count);
        if (rc == 0)
            rc = gathered_end(self, use->id, count, type, &gone);
    }
    if (rc == 0 && gone.keys != keys)
        rc = DRAX_ECORRUPT; /* a record under the lease is missing */
    return rc ? rc : budget_cost(&self->budget, gone.key_bytes);
}

int lease_end(state_t *self, const lease_use_t *use, history_type_t type) {
    lease_use_t last = *use;
    int rc = use->lease.lock ? lock_end(self, use->id, type) : 0;
    if (rc == 0 && use->lease.lock)
        rc = lease_load(self, use->id, &last); /* a lock's has no key left */
    self->lease_ending = use->id;
    if (rc == 0)
        rc = keys_end(self, &last, type);
    self->lease_ending = 0;
    if (rc)
        return rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc;
    self->meta.leases--;
    rc = lease_save(self, &last, &last.lease, NULL);
    return rc == 0 && last.lease.alias ? alias_save(self, last.lease.alias, 0) : rc;
}

bool lease_large(const state_t *self, const lease_t *lease) {
    return lease->keys > PRECOUNT_RANGE_SHARE * self->bulk_delete_keys;
}

uint64_t lease_numbers_base(uint64_t wall_us, uint64_t node) {
    if (wall_us >= WALL_MIN_US && wall_us < WALL_END_US)
        return wall_us;
    return (node & UINT32_MAX) * (WALL_MIN_US >> 32);
}

/* The next number that is not an alias. Clients may have chosen a long run of consecutive aliases.
 * No run is longer than the number of leases, so a step of that size passes it at once. */
static int number_next(state_t *self, uint64_t *out) {
    uint64_t other;
    int rc;
    *out = self->meta.granted + 1;
    if (self->meta.granted == 0 && self->meta.config.level >= CLUSTER_VERSION_3)
        *out += lease_numbers_base(self->block_boot, self->block_node);
    while ((rc = alias_lookup(self, *out, &other)) == 0)
        *out += self->meta.leases + 1;
    return rc == DRAX_ENOTFOUND ? 0 : rc;
}

/* Completes `lease`, and stores it under a new number. */
static int lease_create(state_t *self, lease_t lease, bool shared, uint64_t *id) {
    record_key_t key;
    lease_use_t use = {0};
    int rc = number_next(self, &use.id);
    if (rc == 0 && lease.alias)
        rc = alias_save(self, lease.alias, use.id);
    if (rc)
        return rc;
    lease.due_ms = self->meta.time_ms + lease.ttl_ms;
    lease.owner = self->meta.config.keyed && !shared ? self->author->id : 0;
    record_key_lease(&key, use.id);
    use.at.node = overlay_find(self->overlay, record_key(&key));
    self->meta.granted = use.id;
    self->meta.leases++;
    *id = use.id;
    return lease_save(self, &use, NULL, &lease);
}

int lease_make(state_t *self, uint64_t ttl_ms, bool lock, uint64_t *id) {
    return lease_create(self, (lease_t){.ttl_ms = ttl_ms, .lock = lock}, false, id);
}

/* ---- methods ---- */

/* The revision is part of the stored response, and so of the digest. It stays 0 unless the request
 * asks for it, because release 0.2.0 stores 0. */
static uint64_t result_revision(const state_t *self, const request_t *request) {
    return request->full ? self->meta.revision : 0;
}

static int lease_renew(state_t *self, const lease_use_t *use, outcome_t *out) {
    lease_t lease = use->lease;
    lease.due_ms = self->meta.time_ms + lease.ttl_ms;
    lease.renewals++;
    out->index = use->id;
    out->number = lease.ttl_ms;
    return lease_save(self, use, &use->lease, &lease);
}

/* Refuses an alias by which etcd clients know a lease already. */
static int alias_check(state_t *self, uint64_t alias, outcome_t *out) {
    lease_use_t use;
    int rc = lease_alias_load(self, alias, &use);
    if (rc)
        return rc == DRAX_ENOTFOUND ? 0 : rc;
    *out = (outcome_t){.code = RPC_KEY_EXISTS, .written = true};
    rpc_failure(&self->outcome, out->code, "a lease with this id exists already");
    return 0;
}

int lease_grant_apply(state_t *self, const request_t *request, outcome_t *out) {
    int rc = write_guard(self, request, &out->code);
    if (rc == 0 && !out->code && request->alias)
        rc = alias_check(self, request->alias, out);
    if (rc || out->code)
        return rc;
    out->number = request->ttl_ms;
    out->revision = result_revision(self, request);
    return lease_create(self, (lease_t){.ttl_ms = request->ttl_ms, .alias = request->alias},
                        request->shared, &out->index);
}

/* Checks the fence, and loads the request's lease. */
static int lease_guard(state_t *self, const request_t *request, lease_use_t *use,
                       rpc_code_t *code) {
    int rc = write_guard(self, request, code);
    if (rc || *code)
        return rc;
    rc = lease_find(self, request, use);
    if (rc == DRAX_ENOTFOUND)
        *code = RPC_LEASE_NOT_FOUND;
    return *code ? 0 : rc;
}

int lease_keepalive_apply(state_t *self, const request_t *request, outcome_t *out) {
    lease_use_t use;
    int rc = lease_guard(self, request, &use, &out->code);
    if (rc || out->code)
        return rc;
    out->revision = result_revision(self, request);
    return lease_renew(self, &use, out);
}

int lease_revoke_apply(state_t *self, const request_t *request, outcome_t *out) {
    lease_use_t use;
    int rc = lease_guard(self, request, &use, &out->code);
    if (rc || out->code)
        return rc;
    rc = lease_end(self, &use, HISTORY_DELETE);
    out->revision = self->meta.revision;
    return rc;
}

/* expiry.c: which keys and leases are due, and the command that ends them.
 *
 * The leader's storage asks for what is due and proposes it; the command takes effect when it is
 * applied, and then only for keys that nobody wrote in between and leases that nobody renewed: a
 * key is named with its revision, a lease with how often it was renewed.
 *
 * Invariant: while dues[kind].known, first_ms is the time of the first due record of that kind, 0
 * when there is none. While it is not known, no record is before first_ms: a search begins there,
 * and does not go over those that were removed long ago.
 *
 * Many records may have the same time. So a search also marks where it ended, and counts the
 * records before that mark. When they are all gone, the next search resumes at the mark.
 */
#include "store/state/internal.h"

#include <assert.h>

#include "broker/error.h"
#include "broker/message/block.h"

#define LEASE_WAITS_MS 200u /* at the most, or it would end too late */
/* From cluster version 2 a command holds more, so that mass expiry takes fewer round trips; … */
#define BATCH_FACTOR 4u
#define BATCH_BYTES (256u << 10) /* … beyond EXPIRY_BATCH only with keys of so many bytes in all */

static bool before_mark(const state_t *self, due_kind_t kind, const record_key_t *key) {
    return self->dues[kind].marked &&
           kv_key_compare(record_key(key), record_key(&self->due_marks[kind])) < 0;
}

int expiry_add(state_t *self, due_kind_t kind, uint64_t due_ms, const record_key_t *key) {
    due_t *due = &self->dues[kind];
    if (due_ms < due->first_ms || (due->known && due->first_ms == 0))
        due->first_ms = due_ms;
    due->earlier += before_mark(self, kind, key);
    return state_pair_set(self, record_key(key), (slice_t){NULL, 0});
}

int expiry_remove(state_t *self, due_kind_t kind, uint64_t due_ms, const record_key_t *key) {
    due_t *due = &self->dues[kind];
    if (due_ms == due->first_ms)
        due->known = false;
    if (before_mark(self, kind, key)) {
        due->marked = due->earlier > 0; /* else a derived record is missing */
        due->earlier--;
    }
    return state_pair_clear(self, record_key(key));
}

/* Stands the walk at the first due record of a kind; `valid` is false when there is nothing. */
static int due_seek(const state_t *self, merge_t *walk, due_kind_t kind) {
    static const uint8_t prefixes[] = {[DUE_KEY] = PREFIX_DUE, [DUE_LEASE] = PREFIX_LEASE_DUE};
    const due_t *due = &self->dues[kind];
    uint8_t from[9] = {prefixes[kind]};
    merge_bound_prefix(walk, (slice_t){&prefixes[kind], 1});
    be64_write(from + 1, due->first_ms);
    slice_t start = {from, sizeof from}, mark = record_key(&self->due_marks[kind]);
    bool resumes = due->marked && !due->earlier && kv_key_compare(mark, start) > 0;
    return merge_seek(walk, resumes ? mark : start);
}

/* The due record the walk stands at: its key, or its lease; `*due_ms` 0 when it is past them. */
static int due_read(const merge_t *walk, due_kind_t kind, uint64_t *due_ms, expire_item_t *out) {
    *due_ms = 0;
    *out = (expire_item_t){0};
    if (!walk->valid)
        return 0;
    if (kind == DUE_KEY && walk->key.data[0] == PREFIX_DUE)
        return record_key_due_parse(walk->key, due_ms, &out->key);
    if (kind == DUE_LEASE && walk->key.data[0] == PREFIX_LEASE_DUE)
        return record_key_lease_due_parse(walk->key, due_ms, &out->lease);
    return 0;
}

static int due_find(state_t *self, due_kind_t kind) {
    assert(kind < DUE_KINDS);
    merge_t walk;
    expire_item_t item;
    state_walk(self, &walk);
    int rc = due_seek(self, &walk, kind);
    if (rc == 0)
        rc = due_read(&walk, kind, &self->dues[kind].first_ms, &item);
    merge_close(&walk);
    self->dues[kind].known = rc == 0;
    return rc;
}

int state_next_expiry(state_t *self, uint64_t *due_ms) {
    *due_ms = 0;
    for (due_kind_t kind = 0; kind < DUE_KINDS; kind++) {
        int rc = self->dues[kind].known ? 0 : due_find(self, kind);
        if (rc)
            return rc;
        uint64_t first_ms = self->dues[kind].first_ms;
        if (first_ms && (*due_ms == 0 || first_ms < *due_ms))
            *due_ms = first_ms;
    }
    return 0;
}

/* ---- the block ---- */

static void mark_set(state_t *self, due_kind_t kind, const merge_t *walk, size_t earlier) {
    record_key_t *mark = &self->due_marks[kind];
    self->dues[kind].marked = walk->valid && walk->key.size <= sizeof mark->bytes;
    self->dues[kind].earlier = earlier;
    if (!self->dues[kind].marked)
        return;
    memcpy(mark->bytes, walk->key.data, walk->key.size);
    mark->size = walk->key.size;
}

/* Gathers up to `max` due records of a kind into self->pairs, each as size and bytes of its key, or
 * of its lease's number. */
static int due_gather(state_t *self, due_kind_t kind, uint64_t time_ms, size_t max, size_t *count) {
    merge_t walk;
    *count = 0;
    buffer_reset(&self->pairs);
    state_walk(self, &walk);
    int rc = due_seek(self, &walk, kind);
    for (; rc == 0 && *count < max; rc = merge_next(&walk)) {
        uint64_t due_ms;
        expire_item_t item;
        rc = due_read(&walk, kind, &due_ms, &item);
        if (rc || due_ms == 0 || due_ms > time_ms ||
            (*count >= EXPIRY_BATCH && self->pairs.size > BATCH_BYTES))
            break;
        uint8_t size[4], number[8];
        be64_write(number, item.lease);
        slice_t bytes = kind == DUE_KEY ? item.key : (slice_t){number, sizeof number};
        be32_write(size, (uint32_t) bytes.size);
        buffer_append(&self->pairs, size, sizeof size);
        buffer_append(&self->pairs, bytes.data, bytes.size);
        ++*count;
    }
    if (rc == 0)
        mark_set(self, kind, &walk, *count);
    merge_close(&walk);
    return rc == 0 && self->pairs.failed ? DRAX_ENOMEM : rc;
}

/* A key that is due; one that was deleted in bulk is cleared away with its due record, which stood
 * in the way. */
static int key_add(state_t *self, slice_t key, size_t *count) {
    user_t user;
    int rc = user_head_load(self, key, &user);
    if (rc)
        return rc;
    if (user.bulk_deleted) {
        self->cleared = true;
        return user_erase(self, &user);
    }
    if (!user.exists)
        return DRAX_ECORRUPT; /* a due record without its key */
    expire_add(&self->operation, key, user.record.index);
    ++*count;
    return 0;
}

/* What the command will hold. */
typedef struct items {
    uint64_t time_ms;
    size_t cost; /* the keys that it will delete, and leases */
    size_t count;
    uint64_t untold; /* a lease that the nodes are to count first; 0: none */
} items_t;

/* Are its keys to be counted first? `*told`: the nodes know of that. */
static bool lease_waits(const state_t *self, const lease_use_t *use, uint64_t time_ms, bool *told) {
    *told = self->precount && self->precount->lease == use->id;
    return lease_large(self, &use->lease) && time_ms < use->lease.due_ms + LEASE_WAITS_MS &&
           (*told ? !precount_complete(self->precount) : !self->precount);
}

static int lease_add(state_t *self, uint64_t id, items_t *items) {
    lease_use_t use;
    bool told;
    int rc = lease_load(self, id, &use);
    if (rc)
        return rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc;
    if (lease_waits(self, &use, items->time_ms, &told)) {
        items->untold = told ? items->untold : id;
        return 0;
    }
    expire_add_lease(&self->operation, use.id, use.lease.renewals);
    items->cost += 1 + (size_t) use.lease.keys;
    items->count++;
    return 0;
}

/* Adds what is due of a kind until the command costs `bound`; always at least one, unless it
 * waits. */
static int items_add(state_t *self, due_kind_t kind, size_t bound, items_t *items) {
    size_t gathered = 0;
    size_t usual_cost = kind == DUE_LEASE ? 2 : 1; /* a lease usually has a key */
    int rc = due_gather(self, kind, items->time_ms, (bound - items->cost) / usual_cost, &gathered);
    const uint8_t *at = self->pairs.data;
    for (size_t i = 0; rc == 0 && i < gathered && items->cost < bound; i++) {
        slice_t bytes = {at + 4, be32_read(at)};
        items->cost += kind == DUE_KEY;
        (void) budget_effort(&self->budget, EFFORT_LOOKUP_BYTES);
        rc = kind == DUE_KEY ? key_add(self, bytes, &items->count)
                             : lease_add(self, be64_read(bytes.data), items);
        at += 4 + bytes.size;
    }
    return rc;
}

/* A block of storage itself with one command. */
static int block_wrap(buffer_t *out, const buffer_t *command, uint64_t wall_s) {
    block_begin_dated(out, 0, 0, 0, 0, 0, wall_s, 1);
    block_add(out, (slice_t){command->data, command->size});
    return out->failed || command->failed ? DRAX_ENOMEM : 0;
}

int state_expire_block(state_t *self, uint64_t time_ms, uint64_t wall_s, buffer_t *out,
                       size_t *count) {
    items_t items = {.time_ms = time_ms};
    size_t batch = state_bounded(self) ? BATCH_FACTOR * EXPIRY_BATCH : EXPIRY_BATCH;
    buffer_reset(&self->operation);
    /* Leases get only half of it if keys may be due too, so that neither kind has to wait. */
    int rc = items_add(self, DUE_LEASE, self->meta.expiring ? batch / 2 : batch, &items);
    if (rc == 0 && items.cost < batch)
        rc = items_add(self, DUE_KEY, batch, &items);
    *count = items.count;
    if (rc)
        return rc;
    buffer_reset(&self->outcome);
    if (!items.count && items.untold) {
        *count = 1;
        count_ahead_write(&self->outcome, &(deletion_t){.lease = items.untold});
        return block_wrap(out, &self->outcome, 0);
    }
    expire_begin(&self->outcome, items.count);
    buffer_append(&self->outcome, self->operation.data, self->operation.size);
    self->outcome.failed = self->outcome.failed || self->operation.failed;
    return block_wrap(out, &self->outcome, wall_s);
}

int state_clock_block(state_t *self, buffer_t *out) {
    buffer_reset(&self->outcome);
    expire_begin(&self->outcome, 0);
    return block_wrap(out, &self->outcome, 0);
}

/* ---- the command ---- */

static int key_expire(state_t *self, const expire_item_t *item) {
    user_t user;
    int rc = user_head_load(self, item->key, &user);
    if (rc)
        return rc;
    if (!user.exists || !user.record.due_ms || user.record.due_ms > self->meta.time_ms)
        return 0;
    if (user.record.index == item->mark)
        return user_delete(self, &user, HISTORY_EXPIRE);
    /* A replay after damage may have given the key another revision than it once had. */
    const request_t deletion = {
        .method = METHOD_ATOMIC_DELETE, .key = item->key, .has_previous = true};
    rc = self->lost ? self->lost(self->lost_hint, &deletion, false) : 0;
    return rc < 0 ? rc : 0;
}

static int lease_expire(state_t *self, const expire_item_t *item) {
    lease_use_t use;
    int rc = lease_load(self, item->lease, &use);
    if (rc)
        return rc == DRAX_ENOTFOUND ? 0 : rc;
    if (use.lease.renewals != item->mark || use.lease.due_ms > self->meta.time_ms)
        return 0;
    return lease_end(self, &use, HISTORY_EXPIRE);
}

int expiry_apply(state_t *self, expire_t *command, outcome_t *out) {
    expire_item_t item, next;
    for (bool more = expire_next(command, &next) == 1; more;) {
        item = next;
        more = expire_next(command, &next) == 1;
        if (more && !next.lease)
            heads_prefetch(&self->heads, next.key);
        if (item.lease && state_bounded(self) && budget_spent(&self->budget))
            continue; /* it stays due, and a later entry ends it */
        int rc = item.lease ? lease_expire(self, &item) : key_expire(self, &item);
        if (rc)
            return rc;
    }
    out->revision = self->meta.revision;
    return 0;
}

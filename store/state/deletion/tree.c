/* tree.c: deletes all keys of a directory or a range at one revision (delete_tree, delete_range).
 *
 * A small span is deleted key by key. The keys of a large one are counted, unless that was
 * done ahead of time (precount.h), and their records stay until clear.c removes them. Each node
 * chooses between these two paths by itself, so both must have the same outcome and the same cost.
 * That is why both call tree_check.
 */
#include <assert.h>
#include <stdlib.h>

#include "broker/error.h"
#include "store/state/internal.h"

/* If a transaction exceeds its limit of keys, it still fails with CANNOT_LOCK if there is a lock
 * within the limit, rounded down to a multiple of this number. */
#define LOCK_STEP_KEYS 1024u
#define NO_LOCK UINT64_MAX

/* A deletion of all keys in `span`. It may include a held lock only if the lock's lease is
 * one of `tokens`. */
typedef struct tree {
    span_t span;
    uint64_t tokens[2];       /* the fencing tokens of the operation and its txn; 0: none */
    uint64_t keys, key_bytes; /* of all keys, or of enough keys to refuse the deletion */
    uint64_t first_lock;      /* the number of keys before the first lock that must stay */
    bool unlocked[2];         /* the lock with this token is among the keys */
} tree_t;

/* Whether the deletion may include the lock with this lease. If so, notes that it does. */
static bool tree_may_unlock(tree_t *tree, uint64_t lease) {
    for (int i = 0; i < 2; i++) {
        if (tree->tokens[i] != lease)
            continue;
        tree->unlocked[i] = true;
        return true;
    }
    return false;
}

static void tree_add(tree_t *tree, const run_t *run) {
    if (run->locked && !tree_may_unlock(tree, run->lease) && tree->first_lock == NO_LOCK)
        tree->first_lock = tree->keys;
    tree->keys += run->keys;
}

static uint64_t keys_cost(uint64_t keys, uint64_t key_bytes) {
    return keys * LIMIT_KEY_COST_BYTES + key_bytes;
}

/* Whether the deletion must be refused, no matter how many more keys are found. */
static bool keys_excessive(const state_t *self, uint64_t keys, uint64_t key_bytes) {
    return keys > self->keys_left || keys_cost(keys, key_bytes) > budget_room(&self->budget);
}

/* Charges the deletion's cost and checks it, before anything is changed. Fails with DRAX_EINUSE if
 * a lock must stay, or with DRAX_ETOOLARGE or DRAX_EBUDGET. */
static int tree_check(state_t *self, const tree_t *tree) {
    uint64_t cost = keys_cost(tree->keys, tree->key_bytes), room = budget_room(&self->budget);
    if (cost > room)
        return budget_cost(&self->budget, room + 1);
    if (tree->keys > self->keys_left) {
        (void) budget_cost(&self->budget, keys_cost(self->keys_left, 0)); /* less than `cost` */
        bool seen = tree->first_lock / LOCK_STEP_KEYS < self->keys_left / LOCK_STEP_KEYS;
        return seen ? DRAX_EINUSE : DRAX_ETOOLARGE;
    }
    self->keys_left -= tree->keys;
    (void) budget_cost(&self->budget, cost);
    return tree->first_lock == NO_LOCK ? 0 : DRAX_EINUSE;
}

/* ---- a small span ---- */

/* Gathers the keys in self->pairs and adds them up. Stops and sets `*large` if they should be
 * deleted in bulk. */
static int tree_gather(state_t *self, tree_t *tree, bool *large) {
    slice_t start = record_key(&tree->span.start);
    merge_t walk;
    state_walk_range(self, &walk, start, record_key(&tree->span.end));
    buffer_reset(&self->pairs);
    int rc = range_tombstones_seek(&self->tombstones, &walk, start);
    while (rc == 0 && walk.valid && span_has(&tree->span, walk.key) && !*large) {
        record_t record;
        rc = record_parse(walk.value, &record);
        if (rc)
            break;
        tree_add(tree, &(run_t){.lease = record.lease, .keys = 1, .locked = record.locked});
        tree->key_bytes += walk.key.size - 1;
        *large = bulk_delete_wanted(self, tree->keys, tree->key_bytes);
        (void) budget_effort(&self->budget, keys_cost(1, walk.key.size) + walk.value.size);
        rc = user_gather(self, walk.key, walk.value, walk.size);
        if (rc || keys_excessive(self, tree->keys, tree->key_bytes))
            break;
        rc = range_tombstones_next(&self->tombstones, &walk);
    }
    merge_close(&walk);
    return rc == 0 && self->pairs.failed ? DRAX_ENOMEM : rc;
}

static int gathered_delete(state_t *self, const tree_t *tree) {
    user_t user;
    int rc = tree_check(self, tree);
    for (size_t at = 0; rc == 0 && at < self->pairs.size;) {
        rc = user_gathered(self, &at, &user);
        if (rc == 0)
            rc = user_delete(self, &user, HISTORY_DELETE);
    }
    return rc;
}

/* ---- a large span ---- */

static int run_compare(const void *a, const void *b) {
    uint64_t left = ((const run_t *) a)->lease, right = ((const run_t *) b)->lease;
    return left < right ? -1 : left > right;
}

/* Subtracts the deleted keys from their leases, with one update for each lease. */
static int leases_update(state_t *self, const buffer_t *runs) {
    run_t *items = (run_t *) (void *) runs->data;
    size_t count = runs->size / sizeof *items;
    int rc = 0;
    qsort(items, count, sizeof *items, run_compare);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        if (i + 1 < count && items[i + 1].lease == items[i].lease)
            items[i + 1].keys += items[i].keys;
        else if (items[i].lease)
            rc = lease_keys_lose(self, items[i].lease, items[i].keys);
    }
    return rc;
}

/* Gathers the runs of all ranges, and adds them up. */
static int runs_gather(const precount_t *precount, tree_t *tree, buffer_t *out) {
    tree->keys = tree->key_bytes = 0;
    tree->first_lock = NO_LOCK;
    for (size_t i = 0; i < precount->count; i++) {
        const buffer_t *runs = &precount->ranges[i].runs;
        const run_t *items = (const run_t *) (const void *) runs->data;
        for (size_t j = 0; j < runs->size / sizeof *items; j++)
            tree_add(tree, &items[j]);
        tree->key_bytes += precount->ranges[i].key_bytes;
        buffer_append(out, runs->data, runs->size);
    }
    assert(tree->keys == precount->keys && tree->key_bytes == precount->key_bytes);
    return out->failed ? DRAX_ENOMEM : 0;
}

static int precounted_delete(state_t *self, tree_t *tree, const precount_t *precount) {
    buffer_t runs = {0};
    int rc = runs_gather(precount, tree, &runs);
    if (rc == 0)
        rc = tree_check(self, tree);
    if (rc == 0 && tree->keys)
        rc = precount_delete(self, precount, HISTORY_DELETE);
    if (rc == 0 && tree->keys)
        rc = users_written_erase(self);
    if (rc == 0 && tree->keys)
        rc = leases_update(self, &runs);
    buffer_free(&runs);
    return rc;
}

/* Completes the count, deletes the keys, and destroys `precount`. A NULL `precount` means that
 * memory ran out. */
static int tree_bulk_delete(state_t *self, tree_t *tree, precount_t *precount) {
    int rc = precount ? 0 : DRAX_ENOMEM;
    while (rc == 0 && !precount_complete(precount) &&
           (precount->stale || !keys_excessive(self, precount->keys, precount->key_bytes)))
        rc = precount_step(self, precount);
    if (rc == 0)
        rc = precounted_delete(self, tree, precount);
    precount_destroy(&precount);
    return rc;
}

/* ---- the methods ---- */

static int tree_apply(state_t *self, tree_t *tree) {
    bool large = false;
    precount_t *precount = precount_take(self, &tree->span);
    if (precount)
        return tree_bulk_delete(self, tree, precount);
    int rc = tree_gather(self, tree, &large);
    if (rc)
        return rc;
    return large ? tree_bulk_delete(self, tree, precount_new(0, &tree->span, self->meta.time_ms))
                 : gathered_delete(self, tree);
}

int tree_delete(state_t *self, const request_t *request, outcome_t *out) {
    assert(self->applying);
    tree_t tree = {.first_lock = NO_LOCK};
    deletion_t deletion = {0};
    bool known = request_deletion(request, &deletion);
    assert(known && !deletion.lease);
    span_of_deletion(&tree.span, &deletion);
    tree.tokens[0] = request->has_fence ? request->fence_token : 0;
    tree.tokens[1] = self->fence_token == tree.tokens[0] ? 0 : self->fence_token;
    int rc = budget_cost(&self->budget, COST_SCAN_BYTES);
    if (rc == 0 && !span_is_empty(&tree.span))
        rc = tree_apply(self, &tree);
    for (int i = 0; rc == 0 && i < 2; i++)
        if (tree.unlocked[i])
            rc = lock_let_go(self, tree.tokens[i]);
    if (rc == DRAX_EINUSE) {
        out->code = RPC_CANNOT_LOCK;
        return 0;
    }
    if (rc)
        return rc;
    out->code = tree.keys || deletion.is_range ? RPC_OK : RPC_KEY_NOT_FOUND;
    out->number = tree.keys;
    out->revision = self->meta.revision;
    return 0;
}

/* tree.c: deleting a directory, with all that is in it, at one revision.
 *
 * A small one goes key by key; of a larger one the keys are counted, if they have not been already
 * (count_ahead.c), and their records stay until they are cleared away (clear.c). Each node chooses
 * between the two by itself, so both must have the same outcome and the same cost: tree_judge
 * decides these.
 */
#include <stdlib.h>

#include "broker/error.h"
#include "store/state/internal.h"
#include "store/state/page.h"

/* A transaction looks for locks in steps of so many keys, and only in steps within its limit. */
#define LOCK_STEP_KEYS 1024u
#define NO_LOCK UINT64_MAX

/* Deletes all keys that begin with `prefix`, locked ones only if their lease is one of `tokens`. */
typedef struct tree {
    record_key_t prefix;      /* of their pairs */
    uint64_t tokens[2];       /* 0: none */
    uint64_t keys, key_bytes; /* all of them, or enough to refuse the deletion */
    uint64_t first_lock;      /* how many keys come before the first one that has to stay */
    bool unlocked[2];         /* the locked key of that token was among them */
} tree_t;

/* May the tree's deletion take a key with it that is the lock of this lease? */
static bool tree_takes(tree_t *tree, uint64_t lease) {
    for (int i = 0; i < 2; i++) {
        if (tree->tokens[i] != lease)
            continue;
        tree->unlocked[i] = true;
        return true;
    }
    return false;
}

static void tree_add(tree_t *tree, const run_t *run) {
    if (run->locked && !tree_takes(tree, run->lease) && tree->first_lock == NO_LOCK)
        tree->first_lock = tree->keys;
    tree->keys += run->keys;
}

static uint64_t keys_cost(uint64_t keys, uint64_t key_bytes) {
    return keys * LIMIT_KEY_COST_BYTES + key_bytes;
}

/* Is it refused, however many keys are still to be found? */
static bool keys_excessive(const state_t *self, uint64_t keys, uint64_t key_bytes) {
    return keys > self->keys_left || keys_cost(keys, key_bytes) > budget_room(&self->budget);
}

/* Before a change. DRAX_EINUSE: a key has to stay. DRAX_ETOOLARGE, DRAX_EBUDGET. */
static int tree_judge(state_t *self, const tree_t *tree) {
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

/* ---- of a small one ---- */

/* Gathers its keys and adds them up. `*large`: it stopped, as they are better buried. */
static int tree_gather(state_t *self, tree_t *tree, bool *large) {
    slice_t prefix = record_key(&tree->prefix);
    merge_t walk;
    int rc = state_walk_prefix(self, &walk, prefix);
    if (rc)
        return rc;
    buffer_reset(&self->pairs);
    rc = range_tombstones_seek(&self->tombstones, &walk, prefix);
    while (rc == 0 && walk.valid && key_prefixed(walk.key, prefix) && !*large) {
        record_t record;
        rc = record_parse(walk.value, &record);
        if (rc)
            break;
        tree_add(tree, &(run_t){.lease = record.lease, .keys = 1, .locked = record.locked});
        tree->key_bytes += walk.key.size - 1;
        *large = bulk_delete_wanted(self, tree->keys, tree->key_bytes);
        (void) budget_effort(&self->budget, keys_cost(1, walk.key.size) + walk.value.size);
        rc = user_gather(self, walk.key, walk.value);
        if (rc || keys_excessive(self, tree->keys, tree->key_bytes))
            break;
        rc = range_tombstones_next(&self->tombstones, &walk);
    }
    merge_close(&walk);
    return rc == 0 && self->pairs.failed ? DRAX_ENOMEM : rc;
}

static int gathered_delete(state_t *self, const tree_t *tree) {
    user_t user;
    int rc = tree_judge(self, tree);
    for (size_t at = 0; rc == 0 && at < self->pairs.size;) {
        rc = user_gathered(self, &at, &user);
        if (rc == 0)
            rc = user_delete(self, &user, HISTORY_DELETE);
    }
    return rc;
}

/* ---- of a large one ---- */

static int run_compare(const void *a, const void *b) {
    uint64_t left = ((const run_t *) a)->lease, right = ((const run_t *) b)->lease;
    return left < right ? -1 : left > right;
}

/* Tells each lease once how many keys it has lost. */
static int runs_end(state_t *self, const buffer_t *runs) {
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
    return out->failed ? DRAX_ENOMEM : 0;
}

/* Is it a key of the directory that the current command has written? */
static bool written_within(const state_t *self, const overlay_node_t *node, slice_t prefix) {
    slice_t key = overlay_node_key(node);
    record_t record;
    return !overlay_node_deleted(node) && key_prefixed(key, prefix) &&
           overlay_find(self->overlay, key) == node &&
           record_parse(overlay_node_value(node), &record) == 0 &&
           record.index == self->change_revision;
}

/* The grave of a directory holds records of earlier revisions alone, because a transaction may
 * write there again after the deletion. So what it wrote before the deletion is erased at once. */
static int written_erase(state_t *self, slice_t prefix) {
    const overlay_node_t *node;
    int rc = 0;
    buffer_reset(&self->pairs);
    for (size_t i = 0; rc == 0 && (node = overlay_changed(self->overlay, i)); i++)
        if (written_within(self, node, prefix))
            rc = user_gather(self, overlay_node_key(node), overlay_node_value(node));
    if (rc == 0 && self->pairs.failed)
        rc = DRAX_ENOMEM;
    return rc ? rc : users_erase(self);
}

static int precounted_delete(state_t *self, tree_t *tree, const precount_t *precount) {
    buffer_t runs = {0};
    int rc = runs_gather(precount, tree, &runs);
    if (rc == 0)
        rc = tree_judge(self, tree);
    if (rc == 0 && tree->keys)
        rc = precount_delete(self, precount, HISTORY_DELETE);
    if (rc == 0 && tree->keys)
        rc = written_erase(self, record_key(&tree->prefix));
    if (rc == 0 && tree->keys)
        rc = runs_end(self, &runs);
    buffer_free(&runs);
    return rc;
}

/* Counts what the tally, which it ends, lacks. */
static int tree_bulk_delete(state_t *self, tree_t *tree, precount_t *precount) {
    int rc = precount ? 0 : DRAX_ENOMEM;
    while (rc == 0 && !precount_complete(precount) &&
           (precount->due || !keys_excessive(self, precount->keys, precount->key_bytes)))
        rc = precount_step(self, precount);
    if (rc == 0)
        rc = precounted_delete(self, tree, precount);
    precount_destroy(&precount);
    return rc;
}

/* ---- the method ---- */

static int tree_apply(state_t *self, tree_t *tree) {
    slice_t prefix = record_key(&tree->prefix);
    bool large = false;
    precount_t *precount = precount_take(self, prefix);
    if (precount)
        return tree_bulk_delete(self, tree, precount);
    int rc = tree_gather(self, tree, &large);
    if (rc)
        return rc;
    return large ? tree_bulk_delete(self, tree, precount_new(0, prefix, self->meta.time_ms))
                 : gathered_delete(self, tree);
}

int tree_delete(state_t *self, const request_t *request, outcome_t *out) {
    uint8_t scratch[LIMIT_KEY_BYTES + 1];
    tree_t tree = {.first_lock = NO_LOCK};
    record_key_user(&tree.prefix, rpc_directory_prefix(request->key, scratch));
    tree.tokens[0] = request->has_fence ? request->fence_token : 0;
    tree.tokens[1] = self->fence_token == tree.tokens[0] ? 0 : self->fence_token;
    int rc = budget_cost(&self->budget, COST_SCAN_BYTES);
    if (rc == 0)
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
    out->code = tree.keys ? RPC_OK : RPC_KEY_NOT_FOUND;
    out->number = tree.keys;
    out->revision = self->meta.revision;
    return 0;
}

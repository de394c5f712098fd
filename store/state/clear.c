/* clear.c: clearing away the records of keys that are gone (range_tombstones.h), a few at a time, between
 * entries. Nothing that users see depends on it.
 */
#include "store/state/internal.h"

#include "broker/error.h"
#include "store/state/page.h"

#define CLEAR_RECORDS 1024u  /* at once … */
#define CLEAR_BYTES 1048576u /* … with keys and headers of so much */
#define CLEAR_SHARE 4u

/* Gathers what the grave holds of the next `most` pairs. `*more`: there are pairs behind them. */
static int held_gather(state_t *self, range_tombstone_t *tombstone, size_t most, merge_t *walk,
                       merge_t *users, bool *more) {
    int rc = merge_seek(walk, record_key(&tombstone->next));
    while (rc == 0 && walk->valid) {
        const merge_t *at = tombstone->lease ? users : walk;
        if (most-- == 0 || self->pairs.size > CLEAR_BYTES) {
            *more = true;
            memcpy(tombstone->next.bytes, walk->key.data, walk->key.size);
            tombstone->next.size = walk->key.size;
            return 0;
        }
        if (tombstone->lease)
            rc = lease_pair_find(users, walk->key);
        if (rc == 0 && range_tombstones_hold(&self->tombstones, at->key, at->value))
            rc = user_gather(self, at->key, at->value);
        if (rc == 0)
            rc = merge_next(walk);
    }
    return rc;
}

static int pairs_gather(state_t *self, range_tombstone_t *tombstone, size_t most, bool *more) {
    merge_t walk, users = {0}; /* the second for a lease alone */
    *more = false;
    buffer_reset(&self->pairs);
    int rc = state_walk_prefix(self, &walk, record_key(&tombstone->prefix));
    if (rc)
        return rc;
    rc = tombstone->lease ? state_walk(self, &users) : 0;
    if (rc == 0) {
        rc = held_gather(self, tombstone, most, &walk, &users, more);
        merge_close(&users);
    }
    merge_close(&walk);
    return rc == 0 && self->pairs.failed ? DRAX_ENOMEM : rc;
}

static int range_tombstone_clear(state_t *self, range_tombstone_t *tombstone, size_t most) {
    bool more;
    int rc = pairs_gather(self, tombstone, most, &more);
    if (rc == 0)
        rc = users_erase(self);
    if (rc == 0 && !more) {
        record_key_t key;
        range_tombstone_key(tombstone, &key);
        range_tombstones_remove(&self->tombstones, tombstone);
        rc = state_pair_clear(self, record_key(&key));
    }
    return rc;
}

/* Walks pay back a part of what they went over: so whoever reads again and again where much is gone
 * is held up by it a few times, and not until there is time to clear. */
int state_clear(state_t *self, size_t most) {
    most += self->tombstones.passed / CLEAR_SHARE;
    self->tombstones.passed = 0;
    while (!self->failed && self->tombstones.count && most) {
        size_t now = most < CLEAR_RECORDS ? most : CLEAR_RECORDS;
        self->failed = range_tombstone_clear(self, self->tombstones.items[0], now);
        self->cleared = true;
        most -= now;
        (void) budget_effort(&self->budget, (uint64_t) now * EFFORT_LOOKUP_BYTES);
    }
    return self->failed;
}

bool state_clears(const state_t *self) {
    return self->tombstones.count > 0;
}

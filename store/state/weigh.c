/* weigh.c: which deletions are large, and counting their keys ahead.
 *
 * The gateway of whoever deletes asks its own storage first; a lease that is due is the leader's. A
 * directory or a lease of which one step counts all is small. Of a large one a command in the log
 * tells each node to count; there is room for one at a time, and others wait.
 */
#include "store/state/internal.h"

#include "broker/error.h"

#define TALLY_KEEP_MS 10000u /* of cluster time: nobody came to delete it */

static void prefix_set(record_key_t *out, const deletion_t *deletion) {
    uint8_t scratch[LIMIT_KEY_BYTES + 1];
    if (deletion->lease)
        record_key_lease_key(out, deletion->lease, (slice_t){NULL, 0});
    else
        record_key_user(out, rpc_directory_prefix(deletion->directory, scratch));
}

static bool tally_outdated(const state_t *self) {
    return self->meta.time_ms > self->tally->wanted_ms + TALLY_KEEP_MS;
}

/* Is it the end of a lease that has few keys, or is gone? */
static int lease_judge(state_t *self, const deletion_t *deletion, bool *small) {
    lease_use_t use;
    *small = false;
    if (!deletion->lease)
        return 0;
    int rc = lease_load(self, deletion->lease, &use);
    *small = rc == DRAX_ENOTFOUND || (rc == 0 && !lease_large(self, &use.lease));
    return rc == DRAX_ENOTFOUND ? 0 : rc;
}

int weigh_apply(state_t *self, const deletion_t *deletion) {
    record_key_t prefix;
    bool small;
    int rc = lease_judge(self, deletion, &small);
    if (rc || small)
        return rc;
    prefix_set(&prefix, deletion);
    if (tally_is_of(self->tally, record_key(&prefix)))
        self->tally->wanted_ms = self->meta.time_ms;
    else if (!self->tally) /* without memory, the deletion takes longer */
        self->tally = tally_new(deletion->lease, record_key(&prefix), self->meta.time_ms);
    return 0;
}

int state_weigh(state_t *self, const deletion_t *deletion, uint64_t effort, bool *ready) {
    record_key_t prefix;
    int rc = lease_judge(self, deletion, ready);
    if (rc || *ready)
        return rc;
    prefix_set(&prefix, deletion);
    if (tally_is_of(self->tally, record_key(&prefix))) {
        self->tally->wanted_ms = self->meta.time_ms;
        *ready = tally_complete(self->tally);
        return 0;
    }
    tally_t *look = tally_new(deletion->lease, record_key(&prefix), self->meta.time_ms);
    budget_begin(&self->budget, effort);
    rc = look ? tally_step(self, look) : DRAX_ENOMEM;
    budget_begin(&self->budget, UINT64_MAX);
    *ready = rc == 0 && tally_complete(look);
    tally_destroy(&look);
    return rc == DRAX_EBUDGET ? 0 : rc;
}

bool state_tallies(const state_t *self) {
    return self->tally && (!tally_complete(self->tally) || tally_outdated(self));
}

int state_tally(state_t *self) {
    if (self->failed || !state_tallies(self))
        return self->failed;
    if (tally_outdated(self))
        tally_destroy(&self->tally);
    else
        self->failed = tally_step(self, self->tally);
    return self->failed;
}

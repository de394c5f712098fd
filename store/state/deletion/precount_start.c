/* precount_start.c: decides whether a deletion is large, and starts to count its keys if it is.
 *
 * Before a gateway proposes a deletion, it asks its own storage actor. For an expired lease, the
 * leader's storage actor checks by itself. A deletion is small if one step counts all its keys.
 * For a large one, a command in the log tells every node to start counting. A node counts for
 * only one deletion at a time, and other deletions wait.
 */
#include <assert.h>

#include "store/state/internal.h"

#include "broker/error.h"

#define PRECOUNT_KEEP_MS 10000u /* of cluster time; then an unused count is dropped */

static bool precount_outdated(const state_t *self) {
    assert(self->precount);
    return self->meta.time_ms > self->precount->wanted_ms + PRECOUNT_KEEP_MS;
}

/* Sets `*small` if the deletion ends a lease that has few keys or no longer exists. Otherwise the
 * deletion names its lease by number afterwards. */
static int lease_is_small(state_t *self, deletion_t *deletion, bool *small) {
    lease_use_t use;
    *small = false;
    if (!deletion->lease)
        return 0;
    int rc = deletion->by_alias ? lease_alias_load(self, deletion->lease, &use)
                                : lease_load(self, deletion->lease, &use);
    if (rc == 0)
        *deletion = (deletion_t){.lease = use.id};
    *small = rc == DRAX_ENOTFOUND || (rc == 0 && !lease_large(self, &use.lease));
    return rc == DRAX_ENOTFOUND ? 0 : rc;
}

int count_ahead_apply(state_t *self, const deletion_t *deletion) {
    span_t span;
    bool small;
    deletion_t found = *deletion;
    int rc = lease_is_small(self, &found, &small);
    if (rc || small)
        return rc;
    span_of_deletion(&span, &found);
    if (precount_is_of(self->precount, &span))
        self->precount->wanted_ms = self->meta.time_ms;
    else if (!self->precount) /* out of memory only makes the deletion slower */
        self->precount = precount_new(found.lease, &span, self->meta.time_ms);
    return 0;
}

int state_count_ahead(state_t *self, const deletion_t *deletion, uint64_t effort, bool *ready) {
    span_t span;
    deletion_t found = *deletion;
    int rc = lease_is_small(self, &found, ready);
    if (rc || *ready)
        return rc;
    span_of_deletion(&span, &found);
    if (precount_is_of(self->precount, &span)) {
        self->precount->wanted_ms = self->meta.time_ms;
        *ready = precount_complete(self->precount);
        return 0;
    }
    precount_t *trial = precount_new(found.lease, &span, self->meta.time_ms);
    budget_begin(&self->budget, effort);
    rc = trial ? precount_step(self, trial) : DRAX_ENOMEM;
    budget_begin(&self->budget, UINT64_MAX);
    *ready = rc == 0 && precount_complete(trial);
    precount_destroy(&trial);
    return rc == DRAX_EBUDGET ? 0 : rc;
}

bool state_precounts(const state_t *self) {
    return self->precount && (!precount_complete(self->precount) || precount_outdated(self));
}

int state_precount(state_t *self) {
    if (self->failed || !state_precounts(self))
        return self->failed;
    if (precount_outdated(self))
        precount_destroy(&self->precount);
    else
        self->failed = precount_step(self, self->precount);
    return self->failed;
}

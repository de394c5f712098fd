/* lease_rights.c: finds out whether a user may write all keys of a lease.
 *
 * Every renewal asks this, and a lease may have LIMIT_LEASE_KEYS keys, so the keys are not visited
 * one by one. The lease's index is sorted by key, and a grant covers a contiguous range of keys. So
 * when a grant covers one key, the search skips to the end of that grant. That takes at most two
 * steps for each grant of the user or its roles. Nothing is cached, so nothing has to be updated
 * when grants or keys change.
 *
 * Invariant: the result depends only on the replicated state. The index still lists keys that were
 * deleted in bulk until this node has cleared them, so these are stepped over.
 */
#include <assert.h>

#include "store/state/internal.h"

/* Sets `out` to the first position in the lease's index after the range of `grant` that contains
 * `key`. */
static void grant_skip(record_key_t *out, uint64_t lease, const right_t *grant, slice_t key) {
    record_key_lease_key(out, lease, grant->path);
    if (grant->prefix)
        record_key_after_prefix(out, record_key(out));
    else /* a directory covers the key of its own name, and separately the keys below it */
        out->bytes[out->size++] = key.size == grant->path.size ? 0 : '/' + 1;
}

static int skip_to(merge_t *walk, const record_key_t *next) {
    assert(kv_key_compare(record_key(next), walk->key) > 0); /* so the search ends */
    return merge_seek(walk, record_key(next));
}

/* Moves the walk past its key, or sets `*writable` to false. */
static int key_pass(state_t *self, const principal_t *who, merge_t *walk, bool *writable) {
    uint64_t lease;
    reach_t reach = {.kind = REACH_KEY};
    int rc = record_key_lease_key_parse(walk->key, &lease, &reach.key);
    if (rc)
        return rc;
    (void) budget_effort(&self->budget, EFFORT_LOOKUP_BYTES);
    const right_t *grant = principal_grant_find(who, &reach, true);
    if (grant) {
        record_key_t next;
        grant_skip(&next, lease, grant, reach.key);
        return skip_to(walk, &next);
    }
    run_end_t run;
    if (roles_write_run(&self->principals.roles, who, reach.key, &run)) {
        record_key_t next; /* after an endless run, that is the start of the next lease */
        record_key_lease_key(&next, lease + !run.size, (slice_t){run.bytes, run.size});
        return skip_to(walk, &next);
    }
    user_t user;
    rc = user_head_load(self, reach.key, &user);
    *writable = !user.exists;
    return rc == 0 && *writable ? merge_next(walk) : rc;
}

int lease_keys_writable(state_t *self, const principal_t *who, uint64_t lease, bool *out) {
    record_key_t prefix;
    merge_t walk;
    assert(lease);
    *out = true;
    if (principal_may(who, &(reach_t){.kind = REACH_RANGE}, true)) /* it may write every key */
        return 0;
    record_key_lease_key(&prefix, lease, (slice_t){NULL, 0});
    state_walk_prefix(self, &walk, record_key(&prefix));
    int rc = merge_seek(&walk, record_key(&prefix));
    while (rc == 0 && walk.valid && *out)
        rc = key_pass(self, who, &walk, out);
    merge_close(&walk);
    return rc;
}

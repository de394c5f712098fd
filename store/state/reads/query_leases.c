/* query_leases.c: the responses to lease_get and lease_list. */
#include "broker/error.h"
#include "store/state/reads/page.h"

#define LEASES_PER_PAGE 1000u

static void revision_write(const state_t *self, buffer_t *out) {
    pack_str(out, "revision");
    pack_uint(out, self->meta.revision);
}

/* ---- lease_get ---- */

/* Adds the key of the lease's index record at the walk's position, unless it was deleted in bulk.
 * Sets `*denied` if `who` may not read the key. */
static int attached_add(state_t *self, const principal_t *who, const merge_t *walk, page_t *page,
                        bool *denied) {
    uint64_t lease;
    reach_t reach = {.kind = REACH_KEY};
    int rc = record_key_lease_key_parse(walk->key, &lease, &reach.key);
    if (rc == 0)
        rc = budget_effort(&self->budget, LIMIT_KEY_COST_BYTES + walk->key.size);
    if (rc == 0 && self->tombstones.count) {
        user_t user;
        rc = user_head_load(self, reach.key, &user);
        if (rc == 0 && !user.exists)
            return 0;
    }
    if (rc)
        return rc;
    page_key_add(page, reach.key);
    *denied = !page->full && !(who && roles_allow(&self->principals.roles, who, &reach, false));
    return page->pairs->failed ? DRAX_ENOMEM : 0;
}

static int attached_fill(state_t *self, const request_t *request, uint64_t lease, page_t *page,
                         bool *denied) {
    const principal_t *who = principals_find(&self->principals, &request->sender);
    record_key_t prefix, from;
    merge_t walk;
    record_key_lease_key(&prefix, lease, (slice_t){NULL, 0});
    record_key_lease_key(&from, lease, request->after);
    record_key_after(&from, record_key(&from));
    int rc = state_walk_prefix(self, &walk, record_key(&prefix));
    if (rc)
        return rc;
    rc = merge_seek(&walk, record_key(&from));
    while (rc == 0 && walk.valid && !page->full && !*denied) {
        rc = attached_add(self, who, &walk, page, denied);
        if (rc == 0)
            rc = merge_next(&walk);
    }
    merge_close(&walk);
    return rc;
}

int lease_answer(state_t *self, const request_t *request, uint64_t time_ms, buffer_t *out) {
    lease_use_t use;
    page_t page = page_begin(self, request);
    bool denied = false;
    int rc = lease_find(self, request, &use);
    if (rc == DRAX_ENOTFOUND) {
        rpc_failure(out, RPC_LEASE_NOT_FOUND, "there is no such lease");
        return 0;
    }
    if (rc == 0 && request->with_keys)
        rc = attached_fill(self, request, use.id, &page, &denied);
    if (rc)
        return rc;
    if (denied) {
        rpc_failure(out, RPC_PERMISSION_DENIED, "the lease has a key that the user may not read");
        return 0;
    }
    rpc_success(out);
    pack_map(out, 5u + 2u * request->with_keys + (use.lease.alias != 0));
    pack_str(out, "lease");
    pack_uint(out, use.id);
    alias_field_pack(out, use.lease.alias);
    ttl_write(use.lease.due_ms, time_ms, out);
    pack_str(out, "granted_ms");
    pack_uint(out, use.lease.ttl_ms);
    pack_str(out, "keys");
    pack_uint(out, use.lease.keys);
    if (request->with_keys) {
        pack_str(out, "attached");
        pack_array(out, page.count);
        buffer_append(out, page.pairs->data, page.pairs->size);
        pack_str(out, "more");
        pack_bool(out, page.full);
    }
    revision_write(self, out);
    return 0;
}

/* ---- lease_list ---- */

static int lease_add(buffer_t *out, const merge_t *walk, uint64_t time_ms) {
    lease_t lease;
    if (walk->key.size != 1 + sizeof(uint64_t) || lease_parse(walk->value, &lease) != 0)
        return DRAX_ECORRUPT;
    pack_map(out, 5u + (lease.alias != 0));
    pack_str(out, "lease");
    pack_uint(out, be64_read(walk->key.data + 1));
    alias_field_pack(out, lease.alias);
    ttl_write(lease.due_ms, time_ms, out);
    pack_str(out, "granted_ms");
    pack_uint(out, lease.ttl_ms);
    pack_str(out, "keys");
    pack_uint(out, lease.keys);
    pack_str(out, "lock");
    pack_bool(out, lease.lock);
    return out->failed ? DRAX_ENOMEM : 0;
}

static bool at_lease(const merge_t *walk) {
    return walk->valid && walk->key.data[0] == PREFIX_LEASE;
}

int leases_answer(state_t *self, const request_t *request, uint64_t time_ms, buffer_t *out) {
    record_key_t first;
    merge_t walk;
    size_t count = 0;
    record_key_lease(&first, request->from);
    buffer_reset(&self->pairs);
    int rc = state_walk_prefix(self, &walk, (slice_t){first.bytes, 1});
    if (rc)
        return rc;
    rc = merge_seek(&walk, record_key(&first));
    for (; rc == 0 && at_lease(&walk) && count < LEASES_PER_PAGE; count++) {
        rc = lease_add(&self->pairs, &walk, time_ms);
        if (rc == 0)
            rc = merge_next(&walk);
    }
    (void) budget_effort(&self->budget, count * LIMIT_KEY_COST_BYTES);
    if (rc == 0) {
        rpc_success(out);
        pack_map(out, 2u + request->full);
        pack_str(out, "leases");
        pack_array(out, count);
        buffer_append(out, self->pairs.data, self->pairs.size);
        pack_str(out, "more");
        pack_bool(out, at_lease(&walk));
        if (request->full)
            revision_write(self, out);
    }
    merge_close(&walk);
    return rc;
}

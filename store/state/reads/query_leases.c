/* query_leases.c: the responses to lease_get and lease_list. */
#include "broker/error.h"
#include "store/state/reads/page.h"

#define LEASES_PER_PAGE 1000u

static void lease_fields_pack(map_t *map, uint64_t id, const lease_t *lease, uint64_t time_ms) {
    map_uint(map, "lease", id);
    alias_field_pack(map, lease->alias);
    ttl_field_pack(map, lease->due_ms, time_ms);
    map_uint(map, "granted_ms", lease->ttl_ms);
    map_uint(map, "keys", lease->keys);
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
    state_walk_prefix(self, &walk, record_key(&prefix));
    int rc = merge_seek(&walk, record_key(&from));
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
    map_t map = map_begin(out);
    lease_fields_pack(&map, use.id, &use.lease, time_ms);
    if (request->with_keys) {
        page_pack(&page, map_entry(&map, "attached"));
        map_bool(&map, "more", page.full);
    }
    map_uint(&map, "revision", self->meta.revision);
    return 0;
}

/* ---- lease_list ---- */

static int lease_add(buffer_t *out, const merge_t *walk, uint64_t time_ms) {
    lease_t lease;
    if (walk->key.size != 1 + sizeof(uint64_t) || lease_parse(walk->value, &lease) != 0)
        return DRAX_ECORRUPT;
    map_t map = map_begin(out);
    lease_fields_pack(&map, be64_read(walk->key.data + 1), &lease, time_ms);
    map_bool(&map, "lock", lease.lock);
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
    state_walk_prefix(self, &walk, (slice_t){first.bytes, 1});
    int rc = merge_seek(&walk, record_key(&first));
    for (; rc == 0 && at_lease(&walk) && count < LEASES_PER_PAGE; count++) {
        rc = lease_add(&self->pairs, &walk, time_ms);
        if (rc == 0)
            rc = merge_next(&walk);
    }
    (void) budget_effort(&self->budget, count * LIMIT_KEY_COST_BYTES);
    if (rc == 0) {
        rpc_success(out);
        map_t map = map_begin(out);
        pack_array(map_entry(&map, "leases"), count);
        buffer_append(out, self->pairs.data, self->pairs.size);
        map_bool(&map, "more", at_lease(&walk));
        if (request->full)
            map_uint(&map, "revision", self->meta.revision);
    }
    merge_close(&walk);
    return rc;
}

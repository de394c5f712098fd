/* query_leases.c: the response to lease_list. */
#include "broker/error.h"
#include "store/state/page.h"

#define LEASES_PER_PAGE 1000u

static int lease_add(buffer_t *out, const merge_t *walk, uint64_t time_ms) {
    lease_t lease;
    if (walk->key.size != 1 + sizeof(uint64_t) || lease_parse(walk->value, &lease) != 0)
        return DRAX_ECORRUPT;
    pack_map(out, 5);
    pack_str(out, "lease");
    pack_uint(out, be64_read(walk->key.data + 1));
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
        pack_map(out, 2);
        pack_str(out, "leases");
        pack_array(out, count);
        buffer_append(out, self->pairs.data, self->pairs.size);
        pack_str(out, "more");
        pack_bool(out, at_lease(&walk));
    }
    merge_close(&walk);
    return rc;
}

/* model_due.c: what an expiry would delete, and when its TTL began. */
#include "tests/sim/model/model_internal.h"

static bool due_at(uint64_t time_ms, uint64_t due_ms, uint64_t ttl_ms, model_due_t *out) {
    *out = (model_due_t){due_ms - ttl_ms, ttl_ms};
    return due_ms <= time_ms;
}

bool model_due(const model_t *self, const expire_item_t *item, uint64_t time_ms, model_due_t *out) {
    if (item->lease) {
        bool granted = model_lease_granted(self, item->lease);
        const model_lease_t *lease = granted ? model_lease_at(self, item->lease) : NULL;
        return lease && lease->held && lease->renewals == item->mark &&
               due_at(time_ms, lease->due_ms, lease->ttl_ms, out);
    }
    const version_t *version = model_now(model_key(self, item->key));
    return version && version->due_ms && version->revision == item->mark &&
           due_at(time_ms, version->due_ms, version->ttl_ms, out);
}

/* etcd_locks.c: see etcd_locks.h. */
#include "store/state/locks/etcd_locks.h"

#include <inttypes.h>
#include <stdio.h>

#include "store/state/locks/rules.h"

/* The name for which the key is a candidate, or size 0. etcd prints an id as a signed number. */
static slice_t candidate_name(slice_t key, uint64_t etcd_id) {
    char suffix[sizeof "/-8000000000000000"];
    const bool negative = (int64_t) etcd_id < 0;
    const size_t size = (size_t) snprintf(suffix, sizeof suffix, "/%s%" PRIx64, negative ? "-" : "",
                                          negative ? -etcd_id : etcd_id);
    const bool matches =
        etcd_id && key.size > size && memcmp(key.data + key.size - size, suffix, size) == 0;
    return (slice_t){key.data, matches ? key.size - size : 0};
}

int etcd_locks_guard_lock(state_t *self, slice_t name, outcome_t *out) {
    record_key_t prefix;
    record_t record;
    merge_t walk;
    if (!lock_rules(&self->meta)->excludes_etcd)
        return 0;
    record_key_user(&prefix, name);
    prefix.bytes[prefix.size++] = '/';
    state_walk_prefix(self, &walk, record_key(&prefix));
    int rc = range_tombstones_seek(&self->tombstones, &walk, record_key(&prefix));
    if (rc == 0 && walk.valid) {
        rc = record_parse(walk.value, &record);
        if (rc == 0 &&
            candidate_name(data_key_of(walk.key), record_alias(&record)).size == name.size)
            *out = outcome_refusal(CAUSE_ETCD_LOCK_EXISTS);
    }
    merge_close(&walk);
    return rc;
}

slice_t etcd_locks_name(const state_t *self, slice_t key, uint64_t etcd_id) {
    return lock_rules(&self->meta)->excludes_etcd ? candidate_name(key, etcd_id) : (slice_t){};
}

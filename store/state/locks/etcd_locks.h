/* etcd_locks.h: a native lock and an etcd lock or election of the same name refuse each other.
 *
 * They cannot wait for each other, because etcd's clients build their own queue. Each of them
 * writes a *candidate*: the key NAME/HEX, on the lease whose etcd id is HEX.
 */
#ifndef DRAX_STORE_STATE_LOCKS_ETCD_LOCKS_H
#define DRAX_STORE_STATE_LOCKS_ETCD_LOCKS_H

#include "store/state/internal.h"

/* Refuses a native lock of `name` if the first key under NAME/ is a candidate. Looking at further
 * keys would make a lock as expensive as a list. */
int etcd_locks_guard_lock(state_t *self, slice_t name, outcome_t *out);
/* The name for which `key` would be a candidate on the lease with this etcd id. Size 0: none, or
 * the rules do not ask. */
slice_t etcd_locks_name(const state_t *self, slice_t key, uint64_t etcd_id);

#endif

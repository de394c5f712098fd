/* rules.c: today's rules of locks (docs/reference/PROTOCOL.md, "Locks").
 *
 * Invariant: a lock changes neither the value nor the expiry of data. An empty permanent key has
 * neither, so a lock with a value may take it over: libkv's users create one in order to watch it.
 */
#include "store/state/locks/rules.h"

const lock_rules_t lock_rules_today = {
    .claims = {[FOUND_NOTHING] = {.without_value = CLAIM_PLACEHOLDER, .with_value = CLAIM_OWN},
               [FOUND_EMPTY] = {.without_value = CLAIM_DATA, .with_value = CLAIM_OWN},
               [FOUND_PERMANENT] = {.without_value = CLAIM_DATA, .with_value = CLAIM_REFUSED},
               [FOUND_EXPIRING] = {.without_value = CLAIM_REFUSED, .with_value = CLAIM_REFUSED}},
    .has_parties = true,
    .excludes_etcd = true,
    .data_has_no_ttl = true,
};

/* old_rules.c: the rules of locks below cluster version 6, and where they still apply.
 *
 * They are those of release 0.9.0, with its faults, because its entries must replay with the same
 * effect, and because its nodes share the log until the upgrade is finished:
 *
 *  - Any existing key can be locked. It stays afterwards, but has lost its TTL or lease, and a
 *    lock's value has overwritten its own.
 *  - A key that the lock has created ends with the lock, whatever the holder has written to it.
 *  - A waiter gets the lock however long its client has been dead.
 */
#include "store/state/locks/rules.h"

static const lock_rules_t old_rules = {
    .claims = {[FOUND_NOTHING] = {.without_value = CLAIM_OWN, .with_value = CLAIM_OWN},
               [FOUND_EMPTY] = {.without_value = CLAIM_DATA, .with_value = CLAIM_DATA},
               [FOUND_PERMANENT] = {.without_value = CLAIM_DATA, .with_value = CLAIM_DATA},
               [FOUND_EXPIRING] = {.without_value = CLAIM_DATA, .with_value = CLAIM_DATA}},
};

const lock_rules_t *lock_rules(const meta_t *meta) {
    return meta->config.level < CLUSTER_VERSION_6 ? &old_rules : &lock_rules_today;
}

const lock_rules_t *lock_rules_of(const party_t *party) {
    return party->known ? &lock_rules_today : &old_rules;
}

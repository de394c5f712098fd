/* rules.h: the rules of locks that depend on the cluster version, as data.
 *
 * rules.c has today's rules. old_rules.c has those of the earlier versions, and chooses between
 * them, so nothing else about locks asks for the version.
 */
#ifndef DRAX_STORE_STATE_LOCKS_RULES_H
#define DRAX_STORE_STATE_LOCKS_RULES_H

#include "store/record/meta.h"
#include "store/record/record.h"

/* What a lock finds at a key that nobody holds. */
typedef enum {
    FOUND_NOTHING,
    FOUND_EMPTY,     /* a permanent key with an empty value */
    FOUND_PERMANENT, /* any other permanent key */
    FOUND_EXPIRING,  /* a key with a TTL or a lease */
    FOUND_KINDS
} lock_finds_t;

typedef struct lock_rules {
    struct {
        lock_claim_t without_value, with_value;
    } claims[FOUND_KINDS];
    bool has_parties;     /* holders and waiters are recorded, and waiters must be confirmed */
    bool excludes_etcd;   /* see etcd_locks.h */
    bool data_has_no_ttl; /* a get of locked data does not show the lock's TTL as the key's */
} lock_rules_t;

extern const lock_rules_t lock_rules_today;

/* The rules for a request that is applied now. */
const lock_rules_t *lock_rules(const meta_t *meta);
/* The rules under which this holder or waiter has asked, which it keeps. */
const lock_rules_t *lock_rules_of(const party_t *party);

#endif

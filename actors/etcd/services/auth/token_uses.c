/* token_uses.c: see token_uses.h. */
#include "actors/etcd/services/auth/token_uses.h"

#include "broker/base/minmax.h"

#define LAG_DIVISOR 10u /* the cluster may be behind by this part of the TTL */

typedef struct token_use use_t;

/* The token's entry, or else the entry to replace, which is the first to expire in its set. */
static use_t *slot_of(token_uses_t *self, const token_t *token) {
    use_t *set = self->sets[token->id % TOKEN_USES_SETS], *first = set;
    for (use_t *use = set; use < set + TOKEN_USES_WAYS; use++) {
        if (use->id == token->id)
            return use;
        first = use->until_ms < first->until_ms ? use : first;
    }
    return first;
}

static use_t use_of(const use_t *slot, const token_t *token) {
    uint64_t signed_ms = 1000 * token->expires_s;
    return slot->id == token->id ? *slot : (use_t){token->id, signed_ms, signed_ms};
}

token_state_t token_uses_extend(token_uses_t *self, const token_t *token, uint64_t now_ms,
                                uint64_t ttl_ms) {
    use_t *slot = slot_of(self, token), use = use_of(slot, token);
    if (now_ms >= use.until_ms)
        return TOKEN_LAPSED;
    use.until_ms = MAX_OF(use.until_ms, now_ms + ttl_ms);
    *slot = use;
    return use.cluster_ms + ttl_ms / LAG_DIVISOR < now_ms + ttl_ms ? TOKEN_DUE : TOKEN_EXTENDED;
}

void token_uses_share(token_uses_t *self, const token_t *token, uint64_t until_ms) {
    use_t *slot = slot_of(self, token), use = use_of(slot, token);
    *slot = (use_t){token->id, MAX_OF(use.until_ms, until_ms), MAX_OF(use.cluster_ms, until_ms)};
}

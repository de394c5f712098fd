/* budget.c: see budget.h. */
#include "actors/etcd/transport/budget.h"

#include <assert.h>
#include <stdlib.h>

#include "broker/base/minmax.h"

/* More would only make writes queue in the gateway, which has a few MiB of them in flight. */
#define REQUESTS_MAX_BYTES ((size_t) 96 << 20)
#define LIGHT_PARTS 256u /* an amount is small if its pool holds so many of it */
#define RESERVE_PARTS 8u

static int user_compare(const budget_user_t *left, const budget_user_t *right) {
    return (left->id > right->id) - (left->id < right->id);
}

RB_GENERATE_INTERNAL(user_tree, budget_user, link, user_compare, static __attribute__((unused)))

void budget_init(budget_t *self, size_t limit, size_t calls_bytes) {
    *self = (budget_t){.limit = limit, .calls_bytes = calls_bytes};
    TAILQ_INIT(&self->line);
}

size_t budget_fixed(const budget_t *self) {
    size_t sum = 0;
    for (budget_pool_t pool = BUDGET_CONNECTIONS; pool < BUDGET_POOLS; pool++)
        sum += self->used.bytes[pool];
    return sum;
}

size_t budget_size(const budget_t *self, budget_pool_t pool) {
    if (pool == BUDGET_CALLS)
        return self->calls_bytes;
    if (pool == BUDGET_UPLOADS) /* which shares its room with what is kept */
        return self->limit / 4 * 3 - self->used.bytes[BUDGET_KEPT];
    if (pool != BUDGET_REQUESTS && pool != BUDGET_RESPONSES)
        return self->limit / 2;
    size_t fixed = budget_fixed(self), least = self->limit / 4;
    size_t room = fixed + least < self->limit ? self->limit - fixed : least;
    size_t requests = MIN_OF(room / 3, REQUESTS_MAX_BYTES);
    return pool == BUDGET_REQUESTS ? requests : room - requests;
}

/* ---- shares ---- */

static void holding_change(holding_t *self, budget_pool_t pool, size_t before, size_t after) {
    assert(self->bytes[pool] >= before);
    self->bytes[pool] = self->bytes[pool] - before + after;
}

void budget_set(budget_t *self, budget_share_t *share, budget_pool_t pool, size_t bytes) {
    size_t before = share->held.bytes[pool];
    if (self->overdrawn == share && !share->collects) {
        self->overdrawn = NULL;
        self->changed = true;
    }
    if (bytes == before)
        return;
    share->held.bytes[pool] = bytes;
    holding_change(share->connection, pool, before, bytes);
    holding_change(&self->used, pool, before, bytes);
    if (share->user)
        holding_change(&share->user->held, pool, before, bytes);
    self->changed |= bytes < before;
}

static budget_user_t *user_find(budget_t *self, uint64_t id) {
    budget_user_t wanted = {.id = id}, *user = RB_FIND(user_tree, &self->users, &wanted);
    if (user)
        return user;
    user = malloc(sizeof *user);
    if (user) {
        *user = wanted;
        RB_INSERT(user_tree, &self->users, user);
    }
    return user;
}

void budget_assign(budget_t *self, budget_share_t *share, uint64_t id) {
    budget_user_t *old = share->user;
    if (id == (old ? old->id : 0))
        return;
    budget_user_t *user = share->user = id ? user_find(self, id) : NULL;
    for (budget_pool_t pool = 0; pool < BUDGET_POOLS; pool++) {
        if (old)
            holding_change(&old->held, pool, share->held.bytes[pool], 0);
        if (user)
            holding_change(&user->held, pool, 0, share->held.bytes[pool]);
    }
    if (user)
        user->shares++;
    if (old && --old->shares == 0) {
        RB_REMOVE(user_tree, &self->users, old);
        free(old);
    }
}

void budget_close(budget_t *self, budget_share_t *share) {
    share->collects = false;
    budget_withdraw(self, share);
    for (budget_pool_t pool = 0; pool < BUDGET_POOLS; pool++)
        budget_set(self, share, pool, 0);
    budget_assign(self, share, 0);
}

/* ---- the line ---- */

typedef enum { VERDICT_GRANTED, VERDICT_HOLDS_ENOUGH, VERDICT_NO_ROOM } verdict_t;

static bool holds_less(const holding_t *holder, const holding_t *used, budget_pool_t pool,
                       size_t size) {
    return !holder->bytes[pool] || holder->bytes[pool] + used->bytes[pool] < size;
}

bool budget_user_may_take(const budget_t *self, const budget_share_t *share, budget_pool_t pool) {
    return !share->user ||
           holds_less(&share->user->held, &self->used, pool, budget_size(self, pool));
}

static verdict_t verdict_of(budget_t *self, const budget_share_t *share, budget_pool_t pool,
                            size_t more) {
    size_t size = budget_size(self, pool);
    bool light = more <= size / LIGHT_PARTS;
    /* An amount that the pool could never hold must get its turn too. */
    more = MIN_OF(more, size / 2);
    size += light ? size / RESERVE_PARTS : 0;
    verdict_t verdict = VERDICT_GRANTED;
    if (!holds_less(share->connection, &self->used, pool, size) ||
        (share->user && !holds_less(&share->user->held, &self->used, pool, size)))
        verdict = VERDICT_HOLDS_ENOUGH;
    else if (self->used.bytes[pool] + more > size || (self->blocked[pool] && !light))
        verdict = VERDICT_NO_ROOM;
    if (verdict != VERDICT_GRANTED && share->collects && !self->overdrawn)
        self->overdrawn = share;
    if (self->overdrawn == share)
        return VERDICT_GRANTED;
    self->blocked[pool] |= verdict == VERDICT_NO_ROOM;
    return verdict;
}

static void wait_begin(budget_t *self, budget_share_t *share, budget_pool_t pool, size_t more) {
    assert(more > 0);
    budget_withdraw(self, share); /* a stream asks for its next request again later */
    share->pool = pool;
    share->wanted = more;
    self->waiting++;
    self->wanting[pool]++;
}

bool budget_ask(budget_t *self, budget_share_t *share, budget_pool_t pool, size_t more) {
    assert(more > 0 && (pool == BUDGET_REQUESTS || pool == BUDGET_RESPONSES));
    if (share->wanted && share->pool == pool) {
        share->wanted = MAX_OF(more, share->wanted);
        return false;
    }
    if (verdict_of(self, share, pool, more) == VERDICT_GRANTED)
        return true;
    wait_begin(self, share, pool, more);
    TAILQ_INSERT_TAIL(&self->line, share, link);
    return false;
}

void budget_wait_first(budget_t *self, budget_share_t *share, budget_pool_t pool, size_t more) {
    wait_begin(self, share, pool, more);
    TAILQ_INSERT_HEAD(&self->line, share, link);
    self->changed = true;
}

void budget_withdraw(budget_t *self, budget_share_t *share) {
    if (!share->wanted)
        return;
    share->wanted = 0;
    assert(self->waiting > 0 && self->wanting[share->pool] > 0);
    self->waiting--;
    self->wanting[share->pool]--;
    self->changed = true;
    TAILQ_REMOVE(&self->line, share, link);
}

void budget_grant(budget_t *self, budget_granted_fn *granted) {
    assert(!self->waiting == TAILQ_EMPTY(&self->line));
    if (!self->changed)
        return;
    self->blocked[BUDGET_REQUESTS] = self->blocked[BUDGET_RESPONSES] = false;
    for (budget_share_t *share = TAILQ_FIRST(&self->line), *next; share; share = next) {
        size_t more = share->wanted;
        next = TAILQ_NEXT(share, link);
        if (verdict_of(self, share, share->pool, more) != VERDICT_GRANTED)
            continue;
        budget_withdraw(self, share);
        granted(share, share->pool, more);
    }
    self->changed = false;
}

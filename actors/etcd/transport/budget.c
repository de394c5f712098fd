/* budget.c: the two lists of accounts, and eviction from their fronts. */
#include "actors/etcd/transport/budget.h"

#include <assert.h>

#include "actors/etcd/transport/bounds.h"

void budget_init(budget_t *self, size_t limit) {
    *self = (budget_t){.limit = limit};
    TAILQ_INIT(&self->waiting);
    TAILQ_INIT(&self->working);
}

static struct accounts *list_for(budget_t *self, bool waiting) {
    return waiting ? &self->waiting : &self->working;
}

void budget_set(budget_t *self, account_t *account, size_t bytes, bool waiting, uint64_t now_ms) {
    if (bytes == 0 && account->bytes == 0)
        return; /* its connection may be gone */
    bool stays = bytes && account->bytes && waiting == account->waiting;
    if (account->bytes && !stays)
        TAILQ_REMOVE(list_for(self, account->waiting), account, link);
    if (bytes && !stays) {
        account->since_ms = now_ms;
        TAILQ_INSERT_TAIL(list_for(self, waiting), account, link);
    }
    assert(account->bytes <= *account->client_bytes && account->bytes <= self->buffered);
    self->buffered = self->buffered - account->bytes + bytes;
    *account->client_bytes = *account->client_bytes - account->bytes + bytes;
    account->bytes = bytes;
    account->waiting = waiting;
}

static bool budget_fits(const budget_t *self, size_t more) {
    return self->fixed + self->buffered + more <= self->limit;
}

static bool must_yield(const account_t *account, const account_t *asker, size_t more,
                       uint64_t now_ms) {
    if (account == asker)
        return false;
    return (account->waiting && now_ms >= account->since_ms + BOUND_GRACE_MS) ||
           (asker && *account->client_bytes > *asker->client_bytes + more);
}

static void room_make(budget_t *self, struct accounts *list, const account_t *asker, size_t more,
                      uint64_t now_ms) {
    account_t *account = TAILQ_FIRST(list);
    while (account && !budget_fits(self, more)) {
        account_t *next = TAILQ_NEXT(account, link);
        if (must_yield(account, asker, more, now_ms)) {
            account->evict(account->owner);
            assert(account->bytes == 0);
        }
        account = next;
    }
}

bool budget_admit(budget_t *self, const account_t *asker, size_t more, uint64_t now_ms) {
    if (more > self->limit || self->fixed + asker->bytes + more > self->limit)
        return false; /* no eviction would help */
    room_make(self, &self->waiting, asker, more, now_ms);
    room_make(self, &self->working, asker, more, now_ms);
    return budget_fits(self, more);
}

void budget_trim(budget_t *self, uint64_t now_ms) {
    room_make(self, &self->waiting, NULL, 0, now_ms);
}

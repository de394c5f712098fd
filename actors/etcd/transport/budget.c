/* budget.c: the two lists of accounts, and eviction from their fronts. */
#include "actors/etcd/transport/budget.h"

#include <assert.h>
#include <stdlib.h>

#include "actors/etcd/transport/bounds.h"

void budget_init(budget_t *self, size_t limit) {
    *self = (budget_t){.limit = limit};
    TAILQ_INIT(&self->waiting);
    TAILQ_INIT(&self->working);
    LIST_INIT(&self->users);
}

static size_t *user_bytes(budget_t *self, const budget_client_t *client) {
    return client->user ? &client->user->bytes : &self->anonymous_bytes;
}

static budget_user_t *user_join(budget_t *self, uint64_t id) {
    budget_user_t *user = LIST_FIRST(&self->users);
    while (user && user->id != id)
        user = LIST_NEXT(user, link);
    if (!user) {
        user = calloc(1, sizeof *user);
        if (!user)
            return NULL;
        user->id = id;
        LIST_INSERT_HEAD(&self->users, user, link);
    }
    user->client_count++;
    return user;
}

void budget_assign(budget_t *self, budget_client_t *client, uint64_t id) {
    budget_user_t *old = client->user;
    if (id == (old ? old->id : 0))
        return;
    *user_bytes(self, client) -= client->bytes;
    client->user = id ? user_join(self, id) : NULL;
    *user_bytes(self, client) += client->bytes;
    if (old && --old->client_count == 0) {
        assert(old->bytes == 0);
        LIST_REMOVE(old, link);
        free(old);
    }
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
    size_t *sums[] = {&account->client->bytes, user_bytes(self, account->client), &self->buffered};
    for (size_t i = 0; i < sizeof sums / sizeof *sums; i++) {
        assert(account->bytes <= *sums[i]);
        *sums[i] = *sums[i] - account->bytes + bytes;
    }
    account->bytes = bytes;
    account->waiting = waiting;
}

static bool budget_fits(const budget_t *self, size_t more) {
    return self->fixed + self->buffered + more <= self->limit;
}

static bool holds_more(budget_t *self, const budget_client_t *client, const budget_client_t *asker,
                       size_t more) {
    if (client->user == asker->user)
        return client->bytes > asker->bytes + more;
    return *user_bytes(self, client) > *user_bytes(self, asker) + more;
}

static bool must_yield(budget_t *self, const account_t *account, const account_t *asker,
                       size_t more, uint64_t now_ms) {
    if (account == asker)
        return false;
    return (account->waiting && now_ms >= account->since_ms + BOUND_GRACE_MS) ||
           (asker && holds_more(self, account->client, asker->client, more));
}

static void room_make(budget_t *self, struct accounts *list, const account_t *asker, size_t more,
                      uint64_t now_ms) {
    account_t *account = TAILQ_FIRST(list);
    while (account && !budget_fits(self, more)) {
        account_t *next = TAILQ_NEXT(account, link);
        if (must_yield(self, account, asker, more, now_ms)) {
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

/* grouping.c: see grouping.h. Invariant: between calls, `grouped` is 0 in every account. */
#include "actors/gateway/grouping.h"

#include <assert.h>

static account_t *account_of(const grouping_t *self, const grouped_t *item) {
    const pending_t *pending = pendings_find(self->pendings, item->token);
    return pending ? pending->account : NULL;
}

/* Links the outcome after the last item of its connection. */
static void item_add(grouping_t *self, uint64_t number, slice_t outcome) {
    assert(self->count < GROUPING_ITEMS);
    grouped_t *item = &self->items[self->count++];
    uint64_t token = self->tokens ? self->tokens[self->batch->at - 1] : number;
    *item = (grouped_t){.token = token, .number = number, .outcome = outcome};
    account_t *account = account_of(self, item);
    if (!account)
        return;
    assert(account->grouped < self->count); /* it was set in this part */
    item->follows = account->grouped != 0;
    if (item->follows)
        self->items[account->grouped - 1].next = self->count;
    account->grouped = self->count;
}

/* Groups the next part of the batch. Returns false at the end of the batch. */
static bool part_take(grouping_t *self) {
    uint64_t number;
    slice_t outcome;
    self->count = self->first = 0;
    while (self->count < GROUPING_ITEMS && batch_next(self->batch, &number, &outcome) == 1)
        item_add(self, number, outcome);
    for (uint32_t i = 0; i < self->count; i++) {
        account_t *account = self->items[i].follows ? NULL : account_of(self, &self->items[i]);
        if (account)
            account->grouped = 0;
    }
    return self->count > 0;
}

void grouping_begin(grouping_t *self, pendings_t *pendings, batch_t *batch,
                    const uint64_t *tokens) {
    self->pendings = pendings;
    self->batch = batch;
    self->tokens = tokens;
    self->count = self->first = self->next = 0;
}

const grouped_t *grouping_next(grouping_t *self) {
    if (!self->next) {
        while (self->first < self->count && self->items[self->first].follows)
            self->first++;
        if (self->first == self->count && !part_take(self))
            return NULL;
        self->next = ++self->first;
    }
    const grouped_t *item = &self->items[self->next - 1];
    self->next = item->next;
    return item;
}

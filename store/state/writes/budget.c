/* budget.c: see budget.h. */
#include "store/state/writes/budget.h"

#include <assert.h>

#include "broker/error.h"

#define BUSY_EFFORT_BYTES (512u << 10) /* about half a millisecond */

void budget_begin(budget_t *self, uint64_t effort) {
    self->cost = 0;
    self->cost_limit = UINT64_MAX;
    self->effort_limit = effort == UINT64_MAX ? effort : self->effort + effort;
}

void budget_command_begin(budget_t *self) {
    assert(self->effort_limit == UINT64_MAX); /* effort must never decide what an entry does */
    if (!budget_spent(self))
        return;
    bool allowance = self->cost < 2 * (uint64_t) LIMIT_ENTRY_COST_BYTES;
    self->cost_limit = self->cost + (allowance ? LIMIT_LATE_COST_BYTES : 0);
}

void budget_command_end(budget_t *self) {
    self->cost_limit = UINT64_MAX;
}

uint64_t budget_room(const budget_t *self) {
    return self->cost < self->cost_limit ? self->cost_limit - self->cost : 0;
}

int budget_cost(budget_t *self, uint64_t bytes) {
    self->cost += bytes;
    return self->cost > self->cost_limit ? DRAX_EBUDGET : 0;
}

int budget_effort(budget_t *self, uint64_t bytes) {
    self->effort += bytes;
    if (self->busy && self->effort - self->busy_effort >= BUSY_EFFORT_BYTES) {
        self->busy_effort = self->effort;
        self->busy(self->busy_hint);
    }
    bool stopped = self->stop && atomic_load_explicit(self->stop, memory_order_relaxed);
    return stopped || self->effort > self->effort_limit ? DRAX_EBUDGET : 0;
}

int budget_spend(budget_t *self, uint64_t bytes) {
    int rc = budget_cost(self, bytes);
    return rc ? rc : budget_effort(self, bytes);
}

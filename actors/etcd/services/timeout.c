/* timeout.c: see timeout.h. */
#include "actors/etcd/services/timeout.h"

#include <assert.h>

static int due_compare(const timeout_t *left, const timeout_t *right) {
    if (left->due_ms != right->due_ms)
        return left->due_ms < right->due_ms ? -1 : 1;
    return ((uintptr_t) left > (uintptr_t) right) - ((uintptr_t) left < (uintptr_t) right);
}

RB_GENERATE_INTERNAL(timeout_tree, timeout, link, due_compare, static __attribute__((unused)))

void timeout_start(timeout_t *self, timeouts_t *timeouts, uint64_t delay_ms,
                   void (*expired)(void *hint), void *hint) {
    assert(delay_ms > 0); /* so that timeouts_run ends */
    timeout_stop(self);
    *self = (timeout_t){.running = timeouts,
                        .due_ms = timeouts->now_ms + delay_ms,
                        .expired = expired,
                        .hint = hint};
    RB_INSERT(timeout_tree, &timeouts->tree, self);
}

void timeout_stop(timeout_t *self) {
    if (self->running)
        RB_REMOVE(timeout_tree, &self->running->tree, self);
    self->running = NULL;
}

static timeout_t *timeouts_first(const timeouts_t *self) {
    timeout_t *first = RB_ROOT(&self->tree);
    while (first && RB_LEFT(first, link))
        first = RB_LEFT(first, link);
    return first;
}

void timeouts_run(timeouts_t *self) {
    for (timeout_t *first; (first = timeouts_first(self)) && first->due_ms <= self->now_ms;) {
        timeout_stop(first);
        first->expired(first->hint);
    }
}

uint64_t timeouts_deadline(const timeouts_t *self) {
    const timeout_t *first = timeouts_first(self);
    return first ? first->due_ms : UINT64_MAX;
}

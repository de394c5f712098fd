/* timers.c: see timers.h. The set is a pairing heap: no timer is earlier than its parent. */
#include "cli/libdrax/async/timers.h"

#include <assert.h>
#include <stddef.h>

/* Joins two heaps, either of which may be NULL. */
static timer_entry_t *join(timer_entry_t *a, timer_entry_t *b) {
    if (!a || !b)
        return a ? a : b;
    assert(!a->previous && !a->next && !b->previous && !b->next); /* both are roots */
    timer_entry_t *parent = b->at_ms < a->at_ms ? b : a;
    timer_entry_t *child = parent == a ? b : a;
    child->previous = parent;
    child->next = parent->child;
    if (child->next)
        child->next->previous = child;
    parent->child = child;
    return parent;
}

/* Takes the first heap off a list of siblings. Returns NULL if the list is empty. */
static timer_entry_t *sibling_take(timer_entry_t **list) {
    timer_entry_t *first = *list;
    if (first) {
        *list = first->next;
        first->previous = first->next = NULL;
    }
    return first;
}

/* Joining them in pairs first is what keeps later removals cheap. */
static timer_entry_t *siblings_join(timer_entry_t *siblings) {
    timer_entry_t *pairs = NULL, *heap = NULL;
    while (siblings) {
        timer_entry_t *first = sibling_take(&siblings);
        timer_entry_t *pair = join(first, sibling_take(&siblings));
        pair->next = pairs;
        pairs = pair;
    }
    while (pairs)
        heap = join(heap, sibling_take(&pairs));
    return heap;
}

void timers_clear(timers_t *self, timer_entry_t *timer) {
    if (!timer->owner)
        return;
    assert((timer == self->earliest) == (timer->previous == NULL));
    assert(!timer->child || timer->child->at_ms >= timer->at_ms);
    if (timer == self->earliest)
        self->earliest = NULL;
    else if (timer->previous->child == timer)
        timer->previous->child = timer->next;
    else
        timer->previous->next = timer->next;
    if (timer->next)
        timer->next->previous = timer->previous;
    self->earliest = join(self->earliest, siblings_join(timer->child));
    *timer = (timer_entry_t){0};
}

void timers_set(timers_t *self, timer_entry_t *timer, void *owner, uint64_t at_ms) {
    assert(owner);
    timers_clear(self, timer);
    *timer = (timer_entry_t){.owner = owner, .at_ms = at_ms};
    self->earliest = join(self->earliest, timer);
}

uint64_t timers_next_ms(const timers_t *self) {
    return self->earliest ? self->earliest->at_ms : UINT64_MAX;
}

void *timers_due(const timers_t *self, uint64_t now_ms) {
    return self->earliest && self->earliest->at_ms <= now_ms ? self->earliest->owner : NULL;
}

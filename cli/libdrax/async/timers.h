/* timers.h: a set of timers, ordered by their times.
 *
 * Finding the earliest takes constant time, and setting or clearing one takes amortized logarithmic
 * time. The timers are part of their owners, so nothing is allocated and nothing can fail. All
 * zeros is an empty set, or a timer that is not set.
 */
#ifndef DRAX_CLI_TIMERS_H
#define DRAX_CLI_TIMERS_H

#include <stdint.h>

typedef struct timer_entry {
    void *owner; /* NULL while it is not set */
    uint64_t at_ms;
    struct timer_entry *child, *next;
    struct timer_entry *previous; /* the parent, if this is its first child */
} timer_entry_t;

typedef struct timers {
    timer_entry_t *earliest;
} timers_t;

/* Sets the timer, or moves it if it is already set. `owner` must not be NULL. */
void timers_set(timers_t *self, timer_entry_t *timer, void *owner, uint64_t at_ms);
/* Does nothing if the timer is not set. */
void timers_clear(timers_t *self, timer_entry_t *timer);

/* The earliest time, or UINT64_MAX. */
uint64_t timers_next_ms(const timers_t *self);
/* The owner of the earliest timer if that is due, or NULL. The timer stays set. */
void *timers_due(const timers_t *self, uint64_t now_ms);

#endif

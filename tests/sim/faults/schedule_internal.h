/* schedule_internal.h: the random draws that schedule.c, churn.c and stories.c share. */
#ifndef DRAX_TESTS_SIM_SCHEDULE_INTERNAL_H
#define DRAX_TESTS_SIM_SCHEDULE_INTERNAL_H

#include "tests/sim/faults/schedule.h"
#include "tests/sim/random.h"

static inline uint32_t between(stream_t *random, uint32_t from, uint32_t to) {
    return (uint32_t) stream_range(random, from, (uint64_t) to + 1);
}

/* Small values are as likely as large ones: the logarithm is about even. */
static inline uint32_t skewed(stream_t *random, uint32_t from, uint32_t to) {
    uint32_t span = to - from;
    unsigned bits = 0;
    while (bits < 31 && span >> bits)
        bits++;
    uint32_t drawn = between(random, 0, (1u << between(random, 0, bits)) - 1);
    return from + (drawn < span ? drawn : span);
}

/* schedule.c */
void aim_draw(fault_t *fault, stream_t *random, uint32_t nodes);
fault_t fault_draw(stream_t *random, fault_kind_t kind, uint32_t nodes, uint32_t ends_ms);
void schedule_sort(schedule_t *self);

/* churn.c: for some seeds, replaces the faults drawn so far with many changes of membership. */
void churn_draw(schedule_t *self);
/* Lets the node go on running after half of the removals drawn so far. */
void lingering_draw(schedule_t *self);

/* fleet_draw.c: the first comes before all faults are drawn, and the second after them. */
void fleet_shape_draw(schedule_t *self, uint32_t nodes);
void fleet_faults_draw(schedule_t *self);
/* Adds `count` of an orchestrator's faults between these times, each with its companions. */
void fleet_events_draw(schedule_t *self, stream_t *random, uint32_t count, uint32_t from_ms,
                       uint32_t to_ms);

/* stories.c: for some seeds, replaces the random faults with a story. */
void stories_draw(schedule_t *self);

#endif

/* rollbacks_draw.c: draws the runs in which a quorum is rolled back, up to three times.
 *
 * A term can be used twice only if the abandoned history has begun one, so most rollbacks undo an
 * election. A fleet also gets the faults of its orchestrator, before and after each rollback.
 */
#include "actors/raft/internal.h"
#include "broker/base/minmax.h"
#include "tests/sim/faults/schedule_internal.h"
#include "tests/sim/world/world.h"

#define ROLLBACKS_IN_1000 60U
#define ROLLBACKS_STREAM 54U
#define CLOCKS_SET_IN_1000 750U
#define CLOCKS_SET_DRIFT 500U /* millionths */
#define ROLLBACKS_MAX 3U
#define ROLLBACK_AFTER_MS 3000U /* from the return of the other nodes to the next copy */

/* Returns a fault at a random time from `from_ms` to `to_ms`. */
static fault_t *fault_add(schedule_t *self, stream_t *random, fault_kind_t kind, uint32_t from_ms,
                          uint32_t to_ms) {
    fault_t *fault = &self->faults[self->count++];
    *fault = fault_draw(random, kind, self->nodes, to_ms + ROLLBACK_AFTER_MS);
    fault->at_ms = between(random, from_ms, to_ms);
    return fault;
}

static void elections_draw(schedule_t *self, stream_t *random, uint32_t from_ms, uint32_t to_ms) {
    static const fault_kind_t kinds[] = {FAULT_TRANSFER, FAULT_STOP, FAULT_KILL_NODE};
    static const uint32_t counts[] = {0, 1, 1, 1, 1, 2, 3};
    for (uint32_t left = counts[stream_range(random, 0, sizeof counts / sizeof *counts)]; left;
         left--) {
        const fault_kind_t kind = kinds[stream_range(random, 0, sizeof kinds / sizeof *kinds)];
        fault_t *fault = fault_add(self, random, kind, from_ms, to_ms);
        fault->target = kind == FAULT_TRANSFER ? WORLD_SLOTS : SCHEDULE_LEADER;
    }
}

/* Returns when the next one may begin. */
static uint32_t round_draw(schedule_t *self, stream_t *random, uint32_t at_ms) {
    fault_t *rollback = fault_add(self, random, FAULT_ROLLBACK, at_ms, at_ms);
    rollback->target = SCHEDULE_LEADER;
    rollback->lasts_ms =
        stream_chance(random, 850) ? between(random, 2000, 6000) : rollback->lasts_ms;
    rollback->other = stream_chance(random, 600)
                          ? ROLLBACK_UNSEEN
                          : between(random, ROLLBACK_SEEN, ROLLBACK_ACCEPTED);
    if (rollback->other == ROLLBACK_ACCEPTED)
        rollback->lasts_ms += RAFT_LOST_MS; /* no node asks for that earlier */
    const uint32_t back_ms = at_ms + rollback->value;
    const uint32_t end_ms = back_ms + rollback->lasts_ms + ROLLBACK_AFTER_MS;
    elections_draw(self, random, at_ms + 1, (at_ms + back_ms) / 2);
    if (stream_chance(random, 300)) /* a member that the copies do not know */
        (void) fault_add(self, random, FAULT_ADD, at_ms + 1, at_ms + 300);
    if (stream_chance(random, 300))
        elections_draw(self, random, back_ms, end_ms);
    self->ends_ms = end_ms;
    if (self->voters)
        fleet_events_draw(self, random, between(random, 0, 2), at_ms, end_ms);
    return end_ms;
}

bool rollbacks_draw(schedule_t *self) {
    stream_t random = stream_new(self->seed, ROLLBACKS_STREAM);
    if (self->nodes < 3 || !stream_chance(&random, ROLLBACKS_IN_1000))
        return false;
    self->count = 0;
    self->formed = 1;
    self->old_ms = self->far_slots = self->far_us = self->impatient = self->name_drops = 0;
    self->clocks_set = stream_chance(&random, CLOCKS_SET_IN_1000);
    if (self->clocks_set)
        self->drift = MIN_OF(self->drift, CLOCKS_SET_DRIFT);
    uint32_t at_ms = between(&random, 100, 1000);
    for (uint32_t left = between(&random, 1, ROLLBACKS_MAX); left; left--)
        at_ms = round_draw(self, &random, at_ms);
    schedule_sort(self);
    return true;
}

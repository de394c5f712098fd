/* moves.c: all nodes restart at new addresses at once. The log has none of these addresses, so the
 * nodes can find each other only through --peer (actors/raft/membership/seeker.h).
 */
#include "actors/storage/internal.h"
#include "tests/sim/world/world_internal.h"

#define MOVES_FOUND_US 1000000u

bool moves_all(world_t *self, uint32_t down_ms) {
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        if (self->machines[slot].inhabited && !operator_may_move(&self->machines[slot]))
            return false;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        if (self->machines[slot].inhabited)
            machine_move(&self->machines[slot],
                         1000 * stream_range(&self->random, 1, (uint64_t) down_ms + 2));
    /* A node whose log may lack committed entries reports nothing until it has settled. */
    self->apart_us =
        self->now_us + 1000 * (uint64_t) (down_ms + STORAGE_SETTLE_MS) + MOVES_FOUND_US;
    return true;
}

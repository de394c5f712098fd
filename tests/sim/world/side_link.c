/* side_link.c: the storage actor's own connections, which are delayed and fail independently of
 * raft's. One sends acknowledgements to the leader (actors/storage/write.c), and the others lead to
 * the node's other actors.
 *
 *   to          delay                            failure
 *   a leader    its messages arrive later than   messages are lost; once the silence is detected,
 *               raft's                           storage learns that it cannot send
 *   neighbours  in both directions               a queue overflows, and both ends start again
 */
#include "tests/sim/world/world_internal.h"

#define SIDE_LINK_SILENCE_US 1100000u

bool side_link_begin(machine_t *self, const fault_t *fault) {
    process_t *storage = &self->processes[ACTOR_STORAGE];
    side_link_t *side_link = &self->side_links[fault->other];
    if (!storage->alive)
        return false;
    side_link->lags_us = 1000u * fault->value;
    if (fault->value)
        return true;
    if (fault->other == ACTOR_NONE)
        side_link->silent_us = self->world->now_us + SIDE_LINK_SILENCE_US;
    else if (storage->neighbours[fault->other].boot)
        local_lose(storage, (actor_t) fault->other);
    else
        return false;
    return true;
}

void side_link_end(machine_t *self, actor_t to) {
    self->side_links[to].lags_us = 0;
    self->side_links[to].silent_us = 0;
}

bool side_links_well(const machine_t *self) {
    for (actor_t to = ACTOR_NONE; to < ACTOR_END; to++)
        if (self->side_links[to].lags_us || self->side_links[to].silent_us)
            return false;
    return true;
}

uint64_t side_link_later_us(const process_t *self, actor_t to) {
    const side_link_t *side_links = self->machine->side_links;
    uint32_t lags_us = self->actor == ACTOR_STORAGE ? side_links[to].lags_us
                       : to == ACTOR_STORAGE        ? side_links[self->actor].lags_us
                                                    : 0;
    return lags_us ? stream_range(&self->world->random, 0, lags_us) : 0;
}

bool side_link_lost(const process_t *self, bool *leaves) {
    uint64_t silent_us = self->machine->side_links[ACTOR_NONE].silent_us;
    if (self->actor != ACTOR_STORAGE || !silent_us)
        return false;
    *leaves = self->world->now_us < silent_us;
    return true;
}

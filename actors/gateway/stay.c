/* stay.c: see stay.h. */
#include "actors/gateway/stay.h"

#include "broker/base/minmax.h"

/* The leader gets this much of the wait, but at most half, to remove unreplaced voters. */
constexpr uint64_t LAST_CALL_MS = 5000;
/* A shorter wait is not logged. */
constexpr uint64_t QUIET_MS = 500;
constexpr uint64_t TURN_MS = 100;

bool gateway_stays(const gateway_stay_t *self) {
    return self->stage != STAY_POSSIBLE && self->stage != STAY_OVER;
}

bool gateway_stay_is_over(const gateway_stay_t *self) {
    return self->begun && !gateway_stays(self);
}

void gateway_stay_begin(gateway_stay_t *self) {
    self->begun = true;
    if (self->stage != STAY_POSSIBLE || !self->node->options.stop_wait_ms)
        return;
    self->stage = STAY_UNTOLD;
    self->begun_ms = self->node->now_ms;
}

void gateway_stay_end(gateway_stay_t *self) {
    self->stage = STAY_OVER;
}

void gateway_stay_again(gateway_stay_t *self) {
    if (gateway_stays(self))
        self->stage = STAY_UNTOLD;
}

static void raft_tell(gateway_stay_t *self, uint64_t left_ms) {
    const bool last_call = left_ms <= MIN_OF(LAST_CALL_MS, self->node->options.stop_wait_ms / 2);
    if (self->stage == (last_call ? STAY_LAST_CALL_TOLD : STAY_TOLD))
        return;
    self->stage = last_call ? STAY_LAST_CALL_TOLD : STAY_TOLD;
    gateway_post(self->node, ACTOR_RAFT, &(message_t){.kind = MESSAGE_STAY, .stay = {last_call}});
}

void gateway_stay_turn(gateway_stay_t *self, bool drained) {
    if (!gateway_stays(self))
        return;
    const gateway_node_t *node = self->node;
    drained = drained || !node->stopping; /* a gateway that lingers keeps taking calls */
    const uint64_t wait_ms = node->options.stop_wait_ms, waited_ms = node->now_ms - self->begun_ms;
    if (node->raft.released || !gateway_reaches(node, ACTOR_RAFT) ||
        probe_misses_raft(&node->probe)) {
        gateway_stay_end(self);
    } else if (waited_ms >= wait_ms) {
        log_warning(node->options.log,
                    "stopping although the quorum may need this node, because nobody has replaced "
                    "it within stop-wait. Start it again with its data directory");
        gateway_stay_end(self);
    } else if (drained) {
        raft_tell(self, wait_ms - waited_ms);
    }
    if (gateway_stays(self) && drained && waited_ms >= QUIET_MS && !self->logged) {
        self->logged = true;
        log_warning(node->options.log,
                    "the stop waits up to %g s (stop-wait) for a new instance, because the quorum "
                    "may need this node",
                    (double) wait_ms / 1000);
    }
}

uint64_t gateway_stay_deadline(const gateway_stay_t *self) {
    return gateway_stays(self) ? self->node->now_ms + TURN_MS : UINT64_MAX;
}

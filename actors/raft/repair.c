/* repair.c: chooses the node from which a damaged or lost state is replaced.
 *
 * The state is a function of the committed log, so any node's will do if this node's log continues
 * from it (pull.c). Even a removed node has one, which is all that a fleet's only voter has left.
 * The leader is asked first, and again after each other node, because only its snapshot also
 * helps if this node's log is too short.
 *
 * Owns: whom to ask, and when. Must not know: what is damaged.
 */
#include "actors/raft/internal.h"
#include "broker/base/minmax.h"

/* The pause between two attempts to replace a damaged state that still serves. */
#define PAUSE_MS 500u
#define PAUSE_MAX_MS 30000u

/* Of `best` and the reachable nodes, the one whose id follows that of the last source. */
static uint64_t source_after(const raft_actor_t *self, const config_t *nodes, uint64_t best) {
    const uint64_t start = self->repair.source + 1;
    for (size_t i = 0; i < nodes->count; i++) {
        const uint64_t id = nodes->members[i].id;
        const bool sooner = !best || id - start < best - start; /* the subtraction wraps */
        if (sooner && id != self->node && raft_actor_connected(self, id))
            best = id;
    }
    return best;
}

/* `leader` is 0 unless another node leads. Returns 0 if no node can be asked. */
static uint64_t source_next(raft_actor_t *self, uint64_t leader) {
    repair_t *repair = &self->repair;
    repair->leader_asked = leader && !repair->leader_asked;
    if (repair->leader_asked)
        return leader;
    repair->source =
        source_after(self, &repair->met, source_after(self, raft_config(self->core), leader));
    return repair->source;
}

/* Without a leader, a source gets several seconds for its first chunk, as its link may be slow. */
static bool pull_goes_on(const raft_actor_t *self, uint64_t leader, uint64_t now_ms) {
    const uint64_t from = self->pull.from;
    const bool awaited = !leader && raft_actor_connected(self, from) &&
                         self->pull.patience_ms < RAFT_PULL_RETRY_MAX_MS;
    return from && (from == leader || awaited || raft_pull_advances(self, now_ms));
}

/* Returns false if nothing can begin now. A leader also hands over, because nothing expires while
 * it cannot apply entries. */
static bool repair_begin(raft_actor_t *self, uint64_t now_ms) {
    const bool leads = raft_role(self->core) == RAFT_LEADER;
    const bool hands_over = leads && raft_transfer(self->core, 0) == 0;
    const uint64_t leader = leads ? 0 : raft_leader(self->core);
    const uint64_t source = pull_goes_on(self, leader, now_ms) ? 0 : source_next(self, leader);
    if (source)
        raft_pull_begin(self, source, now_ms);
    return source || hands_over;
}

/* A node that still serves pauses longer after each attempt, because all nodes may be damaged. Time
 * in which it could make no attempt does not count, so the repair begins as soon as a peer is
 * back. */
void raft_repair_ask(raft_actor_t *self, uint64_t now_ms) {
    repair_t *repair = &self->repair;
    const bool serves = self->digests.damage == DAMAGE_UNREADABLE;
    if (!self->core || (serves && now_ms < repair->due_ms) || !repair_begin(self, now_ms))
        return;
    repair->pause_ms = MIN_OF(repair->pause_ms * 3 / 2 + PAUSE_MS, PAUSE_MAX_MS);
    repair->due_ms = now_ms + repair->pause_ms;
}

void raft_repair_met(raft_actor_t *self, const member_t *node) {
    repair_t *repair = &self->repair;
    if (self->digests.damage == DAMAGE_NONE)
        return;
    const member_t *known = config_member(&repair->met, node->id);
    const size_t at = known ? (size_t) (known - repair->met.members) : repair->met_next++;
    repair->met_next %= LIMIT_MEMBERS; /* the oldest gives way, because instances come and go */
    repair->met.members[at] = *node;
    repair->met.count = MAX_OF(repair->met.count, at + 1);
}

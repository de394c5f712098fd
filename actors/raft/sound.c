/* sound.c: whether the cluster can do without one node's state.
 *
 * A follower may delete its state to make room for a snapshot (actors/storage/room.h), but only if
 * a quorum of the other voters is up to date and sound. A node is sound if it knows of no damage
 * and no loss, and needs no snapshot itself. Voters report that in their pings.
 *
 * Several followers can get the permission at once, because none of them counts for another.
 */
#include "actors/raft/internal.h"

/* A report counts until the next one is overdue. */
#define REPORT_MS (RAFT_PING_MS + RAFT_PING_MS / 4)

bool raft_sound(const raft_actor_t *self) {
    return self->digests.damage == DAMAGE_NONE && !self->digests.disputed &&
           raft_loss(self->core) == RAFT_LOSS_NONE && !self->pull.from;
}

void raft_sound_heard(raft_actor_t *self, uint64_t from, bool sound, uint64_t now_ms) {
    raft_peer_row(self, from, now_ms)->sound =
        (sound_report_t){raft_config(self->core)->index, sound ? now_ms + REPORT_MS : 0};
}

static bool member_counts(const raft_actor_t *self, const member_t *member, uint64_t now_ms) {
    uint64_t id = member->id;
    const sound_report_t *report = &raft_peer_find(self, id)->sound;
    if (member->role != MEMBER_VOTER)
        return false;
    if (id == self->node)
        return raft_sound(self);
    return report->config_index == raft_config(self->core)->index && now_ms < report->until_ms &&
           !raft_peer_silent(self->core, id) &&
           raft_match(self->core, id) >= raft_commit(self->core);
}

bool raft_sound_without(const raft_actor_t *self, uint64_t peer, uint64_t now_ms) {
    if (!self->core || raft_role(self->core) != RAFT_LEADER)
        return false;
    const config_t *config = raft_config(self->core);
    size_t count = 0;
    for (size_t i = 0; i < config->count; i++)
        count += config->members[i].id != peer && member_counts(self, &config->members[i], now_ms);
    return config->index <= raft_commit(self->core) && count > config_voters(config) / 2;
}

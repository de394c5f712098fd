/* claims.c: nodes that wrongly claim to be a member, because they run on a copy of a member's data
 * directory or were removed.
 *
 * The log says who the members are and at which addresses. A member that restarts at another
 * address announces that, and is accepted once nobody answers at the old address (core/clone.c).
 * Any other claimant is told that it is refused, over a separate connection with the node id
 * raft_claimant_id(id).
 *
 * Owns: which claims are accepted and which are refused. Must not know: what a refused node does
 * (not_member.c).
 *
 * Invariants
 *  1. While there is a leader, only the leader decides.
 *  2. Without a leader, the known address is valid as long as there is a connection to it.
 */
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "actors/raft/internal.h"

/* Longer than a reconnect takes. */
#define ADDRESS_LOST_MS 600u
#define ADDRESS_LOST_LEADER_MS 100u
/* After this time without an answer, the connected node is taken not to be the member. */
#define ADDRESS_SILENT_MS 3000u
#define REFUSED_KEPT_MS 5000u

static address_state_t *address_of(raft_actor_t *self, uint64_t id, uint64_t now_ms) {
    return &raft_peer_row(self, id, now_ms)->address;
}

void raft_address_connected(raft_actor_t *self, uint64_t id, bool up, uint64_t now_ms) {
    address_state_t *at = address_of(self, id, now_ms);
    if (!up && !at->up)
        return; /* another attempt has reached the wrong node */
    at->up = up;
    at->since_ms = now_ms;
}

void raft_address_heard(raft_actor_t *self, const message_t *message, uint64_t now_ms) {
    switch (message->kind) {
    case MESSAGE_PRE_VOTE_RESULT:
    case MESSAGE_VOTE_RESULT:
    case MESSAGE_APPEND:
    case MESSAGE_HEARTBEAT: {
        address_state_t *at = address_of(self, message->from, now_ms);
        at->boot = message->from_boot;
        at->answered_ms = now_ms;
        break;
    }
    case MESSAGE_HEARTBEAT_RESULT:
        if (message->from_boot == raft_clone_boot(self->core, message->from))
            address_of(self, message->from, now_ms)->refused_boot = 0;
        break;
    default:
        break; /* other messages do not show which address their sender has */
    }
}

/* Whether the address has been unreachable for `for_ms`. */
static bool address_lost(const address_state_t *self, uint64_t now_ms, uint64_t for_ms) {
    return !self->up && now_ms >= self->since_ms + for_ms;
}

static bool address_silent(const address_state_t *self, uint64_t now_ms) {
    return self->up && now_ms - self->since_ms >= ADDRESS_SILENT_MS &&
           now_ms - self->answered_ms >= ADDRESS_SILENT_MS;
}

bool raft_claim_accepted(raft_actor_t *self, uint64_t id, uint64_t boot, uint64_t now_ms) {
    const address_state_t *at = address_of(self, id, now_ms);
    uint64_t leader = raft_leader(self->core);
    if (leader == self->node) {
        raft_clone_t found = raft_clone_check(self->core, id, boot);
        return found == RAFT_CLONE_NO ||
               (found == RAFT_CLONE_UNSURE && address_lost(at, now_ms, ADDRESS_LOST_LEADER_MS));
    }
    if (leader == id && boot && boot == at->boot)
        return true; /* the leader is heard, and only its new address was unknown */
    if (leader && leader != id)
        return false; /* the leader will put the new address into the log */
    /* Silence means nothing while there is a leader, because followers send each other no
     * requests. */
    bool asked = now_ms - self->led_ms >= ADDRESS_SILENT_MS;
    return address_lost(at, now_ms, ADDRESS_LOST_MS) || (asked && address_silent(at, now_ms));
}

/* ---- refused nodes ---- */

uint64_t raft_claimant_id(uint64_t id) {
    return id ^ UINT32_MAX;
}

uint64_t raft_misdirected(const void *hint, const message_t *message) {
    const raft_actor_t *self = hint;
    bool own = message->to == self->node || message->to == raft_claimant_id(self->node);
    return own ? 0 : self->node;
}

static refused_t *refused_find(raft_actor_t *self, uint64_t id, uint64_t boot) {
    refused_t *found = NULL;
    for (size_t i = 0; i < RAFT_REFUSED_MAX; i++) {
        refused_t *refused = &self->refused[i];
        if (refused->id == id && refused->boot == boot)
            return refused;
        if (!refused->id)
            found = refused;
    }
    return found;
}

void raft_claim_refuse(raft_actor_t *self, uint64_t id, uint64_t boot, const char *raft_addr,
                       uint64_t now_ms) {
    refused_t *refused = refused_find(self, id, boot);
    if (!refused)
        return; /* the table is full, and the node will ask again */
    if (raft_clone_boot(self->core, id) == boot && boot)
        address_of(self, id, now_ms)->refused_boot = boot;
    refused->id = id;
    refused->boot = boot;
    refused->heard_ms = now_ms;
    refused->told = false;
    refused->removed = id != self->node && !config_member(raft_config(self->core), id);
    (void) snprintf(refused->raft_addr, sizeof refused->raft_addr, "%s", raft_addr);
}

void raft_refused_addresses(const raft_actor_t *self, config_t *addresses) {
    for (size_t i = 0; i < RAFT_REFUSED_MAX && addresses->count < LIMIT_MEMBERS; i++) {
        const refused_t *refused = &self->refused[i];
        if (!refused->id)
            continue;
        member_t *member = &addresses->members[addresses->count++];
        *member = (member_t){.id = raft_claimant_id(refused->id), .role = MEMBER_LEARNER};
        memcpy(member->raft_addr, refused->raft_addr, sizeof member->raft_addr);
    }
}

static void refusal_send(raft_actor_t *self, refused_t *refused) {
    assert(raft_role(self->core) == RAFT_LEADER); /* invariant 1 */
    message_t out = {.kind = MESSAGE_MEMBERS, .to_boot = refused->boot};
    refused->told = message_config_set(&out, raft_config(self->core)) == 0 &&
                    raft_actor_peer(self, raft_claimant_id(refused->id), &out);
}

/* A copy is also refused at its member's address, before it has told its own. The node at that
 * address may well be the original, so a message must not name it. */
static void copies_report(raft_actor_t *self) {
    uint64_t id = 0;
    const char *raft_addr = NULL;
    for (const refused_t *at = self->refused; at < self->refused + RAFT_REFUSED_MAX; at++) {
        const member_t *member = config_member(raft_config(self->core), at->id);
        if (raft_addr || !at->id || (!member && at->id != self->node))
            continue;
        id = at->id;
        if (!member || strcmp(member->raft_addr, at->raft_addr) != 0)
            raft_addr = at->raft_addr;
    }
    if (id)
        raft_actor_problem(self, RAFT_PROBLEM_COPIED,
                           "two nodes run as member %llu: the node %s%s runs on a copy of the "
                           "data directory and is rejected. Stop it, and let it join with an "
                           "empty data directory",
                           (unsigned long long) id, raft_addr ? "at " : "that has started later",
                           raft_addr ? raft_addr : "");
    else
        raft_actor_problem_end(self, RAFT_PROBLEM_COPIED);
}

/* Refuses copies that answer at the member's own address, because a host name may resolve to either
 * node. The core remembers a copy after it has stopped, when only the real member is at that
 * address, so a copy is refused again only if it has answered since. */
static void clones_refuse(raft_actor_t *self, uint64_t now_ms) {
    assert(raft_role(self->core) == RAFT_LEADER); /* invariant 1 */
    const config_t *config = raft_config(self->core);
    for (size_t i = 0; i < config->count; i++) {
        const member_t *member = &config->members[i];
        uint64_t boot = raft_clone_boot(self->core, member->id);
        const refused_t *refused = refused_find(self, member->id, boot);
        if (boot && refused && !refused->id &&
            address_of(self, member->id, now_ms)->refused_boot != boot)
            raft_claim_refuse(self, member->id, boot, member->raft_addr, now_ms);
    }
}

void raft_claims_turn(raft_actor_t *self, uint64_t now_ms) {
    bool leads = raft_role(self->core) == RAFT_LEADER;
    if (leads)
        clones_refuse(self, now_ms);
    for (size_t i = 0; i < RAFT_REFUSED_MAX; i++) {
        refused_t *refused = &self->refused[i];
        bool returned = refused->removed && config_member(raft_config(self->core), refused->id);
        if (!leads || returned || now_ms - refused->heard_ms >= REFUSED_KEPT_MS)
            *refused = (refused_t){0};
        else if (refused->id && !refused->told)
            refusal_send(self, refused);
    }
    copies_report(self);
}

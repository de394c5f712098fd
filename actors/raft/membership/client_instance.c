/* client_instance.c: see client_instance.h. */
#include "actors/raft/membership/client_instance.h"

#include <string.h>

#include "actors/raft/internal.h"
#include "broker/base/minmax.h"

/* A contact may lack a leader for this long, and the node stays ready for twice as long. */
constexpr uint64_t ELECTION_MS = 3000;
/* A member without a leader will soon know the next one. Meanwhile the name is searched only after
 * this time, or the instances' searches would add to the load that has cost the leader. */
constexpr uint64_t PATIENCE_MS = 10000;
/* The least time between two searches, in case each leads to a contact that fails at once. */
constexpr uint64_t SEARCH_PAUSE_MS = 200;

static const char FULL_TEXT[] =
    "waiting: the cluster is full; this node joins when a member leaves";
static const char SEARCH_TEXT[] = "waiting: a cluster exists, but no member with a leader answers";

/* A node at a member's address takes the place of that member. */
bool client_instance_fits(const client_instance_t *self, const config_t *members) {
    bool fits = members->count < self->raft->options.members_max ||
                config_member(members, self->raft->node);
    for (size_t i = 0; i < members->count; i++)
        fits = fits || strcmp(members->members[i].addr, self->raft->options.addr) == 0 ||
               strcmp(members->members[i].raft_addr, self->raft->options.raft_addr) == 0;
    return fits;
}

/* ---- the contact ---- */

static void contact_set(client_instance_t *self, const char *address) {
    self->moved = self->moved || strcmp(self->contact, address) != 0;
    memmove(self->contact, address, strlen(address) + 1);
}

/* A random one spreads the instances evenly over the members. */
static void contact_draw(client_instance_t *self) {
    const config_t *members = &self->members;
    size_t at = raft_actor_ticket(self->raft) % members->count;
    if (members->members[at].id == self->raft->node)
        at = (at + 1) % members->count;
    contact_set(self, members->members[at].addr);
}

static void search_begin(client_instance_t *self, uint64_t now_ms) {
    if (!self->contact[0])
        return;
    contact_set(self, "");
    self->of.member[0] = '\0';
    self->search_ms = MAX_OF(now_ms, self->search_ms + SEARCH_PAUSE_MS);
}

uint64_t client_instance_ask_ms(const client_instance_t *self) {
    return self->active && !self->contact[0] ? self->search_ms : 0;
}

uint64_t client_instance_lookup_ms(const client_instance_t *self) {
    if (!self->active)
        return 0;
    if (self->contact[0])
        return UINT64_MAX;
    return MAX_OF(self->search_ms + CLIENT_INSTANCE_PAUSE_MS,
                  MIN_OF(self->member_ms + ELECTION_MS, self->search_ms + PATIENCE_MS));
}

const char *client_instance_obstacle(const client_instance_t *self) {
    if (!self->active || !self->contact[0])
        return self->active ? SEARCH_TEXT : nullptr;
    return client_instance_fits(self, &self->members) ? nullptr : FULL_TEXT;
}

/* ---- what the peers say ---- */

static bool is_outside(const client_instance_t *self) {
    return self->raft->phase == RAFT_JOINING || raft_actor_returns(self->raft);
}

/* Whether the status names members of a cluster that this node could be in. */
static bool names_members(const client_instance_t *self, const rpc_node_t *node) {
    const uint64_t own = self->declared ? self->of.cluster : raft_actor_cluster(self->raft);
    return node && node->cluster && node->members.count && (!own || node->cluster == own);
}

/* A member that is behind may report any old membership. */
static bool is_current_member(const rpc_node_t *node) {
    const bool behind = node->standing == STANDING_CATCHING_UP || node->standing == STANDING_CLIENT;
    return !node->client_instance && config_member(&node->members, node->node) && node->addr[0] &&
           (!behind || node->leader == node->node);
}

/* Whether the status is a reason to become active. */
static bool shows_no_room(const client_instance_t *self, const rpc_node_t *node) {
    if (node->client_instance)
        return !config_member(&node->members, self->raft->node) &&
               node->members.index > raft_actor_members(self->raft)->index;
    return node->leader && is_current_member(node) && node->members.index <= node->commit &&
           !client_instance_fits(self, &node->members);
}

static void declare(client_instance_t *self) {
    self->declared = self->raft->options.embedded && self->raft->phase != RAFT_EXCLUDED;
    if (self->declared)
        log_info(self->raft->log, "the cluster is full, so this node is a client instance");
    else if (!self->of.settled)
        log_info(self->raft->log, "%s", FULL_TEXT);
    self->of.settled = !self->declared; /* then nothing depends on it */
}

/* Until then a new instance is not ready, or a deploy would stop the old instances faster than the
 * data is copied. It must not wait for all learners, because some may have a full disk. Only the
 * leader knows which of them lack the data. */
static bool most_learners_have_data(const rpc_node_t *node) {
    const size_t learners = node->members.count - config_voters(&node->members);
    return node->node == node->leader && 2 * node->copying <= learners;
}

static void member_hear(client_instance_t *self, const rpc_node_t *node, uint64_t now_ms) {
    const bool full = !client_instance_fits(self, &node->members);
    const bool listed = config_member(&node->members, self->raft->node);
    const member_t *leader = config_member(&node->members, node->leader);
    if (full && !self->declared)
        declare(self);
    self->led_ms = now_ms;
    self->members = node->members;
    self->of.cluster = node->cluster;
    self->of.leader =
        config_is_short(&node->members, self->raft->options.voters) ? 0 : node->leader;
    memcpy(self->of.member, node->addr, sizeof self->of.member);
    self->room = !full && is_outside(self) && !(listed && raft_actor_cluster(self->raft));
    const bool settles = !self->of.settled && full && most_learners_have_data(node);
    self->of.settled = self->of.settled || settles;
    if (self->room)
        contact_set(self, self->contact[0] ? self->contact : node->addr);
    else if (!self->of.settled && leader)
        contact_set(self, leader->addr);
    else if (settles || !self->contact[0] || node->standing == STANDING_LEAVING)
        contact_draw(self);
}

/* For a status that is no current member's, or has no leader. */
static void hearsay_take(client_instance_t *self, const rpc_node_t *node, uint64_t now_ms) {
    const bool same = node->cluster == self->of.cluster;
    if (same && is_current_member(node))
        self->member_ms = now_ms;
    if (!same || !is_current_member(node) || now_ms >= self->led_ms + ELECTION_MS)
        search_begin(self, now_ms);
    /* Among the instances of two clusters, only one that has heard of a leader counts. */
    if (same ? node->members.index <= self->members.index : self->of.cluster && !node->leader)
        return;
    self->of.cluster = node->cluster;
    self->members = node->members;
    self->moved = self->moved || !self->contact[0];
}

static void raft_tell(const client_instance_t *self) {
    if (self->declared)
        raft_actor_client_set(self->raft, &self->of, &self->members);
}

static void end_notice(client_instance_t *self) {
    const bool joined = self->declared ? !raft_actor_is_client(self->raft)
                                       : raft_actor_cluster(self->raft) && !is_outside(self);
    if (self->active && joined)
        *self = (client_instance_t){.raft = self->raft, .moved = true};
}

void client_instance_hear(client_instance_t *self, const rpc_node_t *node, uint64_t now_ms) {
    end_notice(self);
    if (self->moved || !self->raft->options.voters)
        return; /* the status is from a former peer */
    const bool names = names_members(self, node);
    if (!self->active && !(names && is_outside(self) && shows_no_room(self, node)))
        return;
    if (!self->active) {
        self->active = self->moved = true;
        self->search_ms = now_ms;
    }
    self->room = false;
    if (!names)
        search_begin(self, now_ms);
    else if (node->leader && is_current_member(node))
        member_hear(self, node, now_ms);
    else
        hearsay_take(self, node, now_ms);
    raft_tell(self);
}

void client_instance_turn(client_instance_t *self, uint64_t now_ms) {
    end_notice(self);
    if (!self->of.leader || now_ms < self->led_ms + 2 * ELECTION_MS)
        return;
    self->of.leader = 0;
    raft_tell(self);
}

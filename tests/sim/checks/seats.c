/* seats.c: checks of a fleet's membership, and the outcomes that its design accepts.
 *
 *   "floor"     a leader with `voters N` never leaves fewer than N-1 voters, unless an operator
 *               asks for the removal, a new node has taken the member's address, or a voter has
 *               made its last call
 *   "copies"    with fewer than N-1 voters, a leader has no write that it could commit
 *   "release"   in a run with only orderly stops, a quorum of the voters is never released, until
 *               a voter with a short stop-wait goes without a release
 *   "spread"    after the faults, the leader swaps voters only a few times
 *   "liveness"  after the faults, N members vote, on as many machines as possible, and each
 *               instance is a member and is ready (settle.c)
 *
 * The accepted outcomes end a run early. All other checks apply up to then, and the history must be
 * linearizable:
 *
 *  1. The quorum is lost for good, because too many voters have vanished. One is enough if the
 *     leader has just removed another, or if another has a history that a rollback abandoned. This
 *     is a failure in a run with only orderly stops.
 *  2. A new instance bootstraps a second cluster. It must lack `existing`, must never have heard
 *     from a member, and must have no member in its lookup. This too is a failure in a run with
 *     only orderly stops. Or it joins a second cluster that a node without its data directory has
 *     bootstrapped at a member's address.
 *  3. The voters' states differ, and the correct state has no majority among all voters. That is
 *     the case if one of three was removed just before the difference was noticed. The leader
 *     must report that in its `problem`.
 *  4. A last call has left one voter, whose state then turns out to be wrong.
 *  5. A copy has replaced its original, which then votes for a candidate that does not know of the
 *     copy. Two nodes then act as one voter, which can lose writes (FAILURES.md).
 *
 * If the quorum needs a voter that may have lost data, and that waits for a vanished member, the
 * operator runs `accept-loss`, and the run goes on (forks.c).
 */
#include <string.h>

#include "actors/raft/core/internal.h"
#include "tests/sim/array.h"
#include "tests/sim/world/world_internal.h"

/* ---- each change ---- */

static bool removal_was_asked(const raft_actor_t *leader, const member_t *member) {
    for (size_t i = 0; i < leader->admin_count; i++) {
        const message_admin_t *admin = &leader->admins[i].admin;
        if ((admin->op == ADMIN_REMOVE && admin->id == member->id) ||
            (admin->op == ADMIN_ADD && strcmp(admin->addr, member->addr) == 0))
            return true;
    }
    return false;
}

static bool ids_have(const ids_t *self, uint64_t id) {
    for (size_t i = 0; i < self->count; i++)
        if (self->items[i] == id)
            return true;
    return false;
}

/* Returns whether the id is new. */
static bool ids_add(ids_t *self, uint64_t id) {
    if (ids_have(self, id))
        return false;
    self->items = array_room(self->items, &self->capacity, self->count + 1, sizeof *self->items);
    self->items[self->count++] = id;
    return true;
}

static size_t voters_among(const config_t *config, const ids_t *ids) {
    size_t count = 0;
    for (size_t i = 0; i < config->count; i++)
        count += config->members[i].role == MEMBER_VOTER && ids_have(ids, config->members[i].id);
    return count;
}

static void removal_judge(machine_t *leader, const member_t *member, const config_t *before,
                          const config_t *after) {
    world_t *world = leader->world;
    world_fleet_t *fleet = &world->fleet;
    const raft_actor_t *raft = world_raft(world, leader->slot);
    (void) ids_add(&fleet->removed, member->id);
    if (removal_was_asked(raft, member))
        return;
    if (member->role != MEMBER_VOTER) {
        world->counts.spares_removed++;
        return;
    }
    world->counts.voters_removed++;
    const bool pauses = config_voters(after) + 1 < leader->voters;
    world->counts.shrunk += pauses;
    if (!leader->voters || (pauses && !voters_among(before, &fleet->last_calls)))
        world_fail(world, "floor", "n%u with voters %u removes a voter unasked, and leaves %zu",
                   leader->slot, leader->voters, config_voters(after));
}

/* Nothing tells a copy from its original once the member is removed. Either may ask to return, and
 * either may be the first to answer the leader afterwards. And a copy whose original has been out
 * of reach is a node that has moved. */
static bool copy_may_succeed(const world_t *self, const member_t *member) {
    return self->fleet.original_missed ||
           (member->role != MEMBER_VOTER && ids_have(&self->fleet.removed, member->id));
}

/* The one whose address the member gets is the member, and the operator takes the other away. */
static void copy_admit(world_t *self, const raft_actor_t *leader) {
    const member_t *member = config_member(raft_config(leader->core), self->fleet.original);
    if (!member || !copy_may_succeed(self, member))
        return;
    const unsigned slot = copies_called(self, leader);
    if (slot == WORLD_SLOTS)
        return;
    const raft_actor_t *copy = world_raft(self, slot);
    if (!copy || !copy->core) /* it has been rejected, and takes no part until it restarts */
        return;
    if (raft_clone_boot(leader->core, member->id) == raft_actor_boot(copy))
        return; /* the leader has heard both at once, and rejects it although it calls it */
    world_trace(self, "the copy n%u returns in the place of its original", slot);
    self->counts.copies_returned++;
    for (unsigned other = 0; other < WORLD_SLOTS; other++) {
        machine_t *original = &self->machines[other];
        if (original->node != member->id)
            continue;
        original->copy = true;
        original->replaced_term = raft_term(leader->core);
        original->node = 0;
        original->config_count = 0;
    }
    self->machines[slot].copy = false;
    self->machines[slot].replaced_term = 0;
    self->machines[slot].node = member->id;
    self->machines[slot].lost = self->machines[slot].heals = true;
    checks_copy_admitted(self->checks, slot, member->id);
}

static void demotion_judge(machine_t *leader, const config_t *after) {
    world_t *world = leader->world;
    world->counts.demotions++;
    if (config_voters(after) < leader->voters)
        world_fail(world, "floor", "n%u demotes a voter that is not extra", leader->slot);
    if (world->healed && ++world->fleet.late_swaps > UINT64_C(2) * WORLD_SLOTS)
        world_fail(world, "spread", "n%u keeps swapping its voters", leader->slot);
}

/* A voter that has a leader, and whose raft actor is not stopped yet, goes only if released. */
static void stop_watch(machine_t *machine, const raft_actor_t *raft) {
    world_t *world = machine->world;
    if (raft->fleet.last_call_index)
        (void) ids_add(&world->fleet.last_calls, raft->node);
    if (raft->fleet.stop == SEATS_GOES && !raft->stopping && raft_leader(raft->core) &&
        raft_voter(raft->core, raft->node))
        world->counts.released += ids_add(&world->fleet.released, raft->node);
    if (world->schedule->stop_wait_ms < SCHEDULE_PATIENT_MS && raft->stopping &&
        raft->fleet.last_call_index && !ids_have(&world->fleet.released, raft->node) &&
        raft_voter(raft->core, raft->node))
        world->fleet.went_unreleased = true;
}

static void quorum_judge(machine_t *leader, const config_t *config) {
    world_t *world = leader->world;
    if (config_voters(config) + 1 < schedule_voters_least(world->schedule) &&
        checks_has_open_block(world->checks, leader->slot))
        world_fail(world, "copies", "n%u could commit a write with %zu voters", leader->slot,
                   config_voters(config));
    if (world->fleet.released.count && !world->fleet.went_unreleased &&
        schedule_is_orderly(world->schedule) &&
        2 * voters_among(config, &world->fleet.released) >= config_voters(config))
        world_fail(world, "release", "n%u has no quorum without its released voters", leader->slot);
}

void seats_watch(machine_t *machine) {
    world_t *world = machine->world;
    const raft_t *core = world_raft(world, machine->slot)->core;
    copies_watch(world);
    if (!world->schedule->voters || !core)
        return;
    stop_watch(machine, world_raft(world, machine->slot));
    if (raft_role(core) != RAFT_LEADER || !machine->config_count)
        return;
    quorum_judge(machine, raft_config(core));
    copy_admit(world, world_raft(world, machine->slot));
    const config_t *before = &machine->configs[machine->config_count - 1];
    const config_t *after = raft_config(core);
    if (after->index <= before->index || after->index < core->term_start)
        return;
    for (size_t i = 0; i < before->count; i++)
        if (!config_member(after, before->members[i].id))
            removal_judge(machine, &before->members[i], before, after);
    for (size_t i = 0; i < after->count; i++) {
        const member_t *member = &after->members[i];
        const member_t *was = config_member(before, member->id);
        if (was && was->role == MEMBER_VOTER && member->role != MEMBER_VOTER)
            demotion_judge(machine, after);
        world->counts.promotions +=
            was && was->role != MEMBER_VOTER && member->role == MEMBER_VOTER;
        world->counts.returns += !was && ids_have(&world->fleet.removed, member->id);
    }
}

/* ---- a lost quorum ---- */

static uint64_t id_at(const machine_t *machine) {
    const raft_actor_t *raft = world_raft(machine->world, machine->slot);
    return machine->copy ? 0 : machine->node ? machine->node : raft ? raft->node : 0;
}

static bool has_quorum(const world_t *self, const config_t *config, unsigned without) {
    size_t count = 0;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const member_t *member = config_member(config, id_at(&self->machines[slot]));
        count += slot != without && member && member->role == MEMBER_VOTER;
    }
    return count > config_voters(config) / 2;
}

static const config_t *config_newest(const world_t *self) {
    const config_t *newest = NULL;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const machine_t *machine = &self->machines[slot];
        if (!machine->config_count)
            continue;
        const config_t *config = &machine->configs[machine->config_count - 1];
        if (!newest || config->index > newest->index)
            newest = config;
    }
    return newest;
}

bool seats_quorum_exists(const world_t *self, unsigned without) {
    const config_t *newest = config_newest(self);
    return !newest || has_quorum(self, newest, without);
}

/* That voter must know of the damage, which only a leader could repair. */
static bool only_voter_is_damaged(const world_t *self) {
    const config_t *newest = config_newest(self);
    if (!newest || config_voters(newest) != 1 || !self->fleet.last_calls.count)
        return false;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const raft_actor_t *raft = world_raft(self, slot);
        if (self->machines[slot].differs && !has_quorum(self, newest, slot) && raft &&
            raft->digests.damage == DAMAGE_STATE_LOST)
            return true;
    }
    return false;
}

/* A node that was added, but has not been told so, has no log and cannot answer a candidate. */
static bool lacks_a_member(const world_t *self, const config_t *config) {
    size_t count = 0;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const raft_actor_t *raft = world_raft(self, slot);
        const bool joins = raft && raft->phase == RAFT_JOINING;
        count += !joins && config_member(config, id_at(&self->machines[slot]));
    }
    return count < config->count;
}

/* A voter whose own log has removed it starts no election, so it does not count as up. */
static bool quorum_campaigns(const world_t *self, const config_t *config) {
    size_t count = 0;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const raft_actor_t *raft = world_raft(self, slot);
        const member_t *member = config_member(config, id_at(&self->machines[slot]));
        const bool removed = raft && raft->core && raft_config(raft->core)->index > config->index &&
                             !election_eligible(raft->core);
        count += member && member->role == MEMBER_VOTER && !removed;
    }
    return count > config_voters(config) / 2;
}

/* Whether its vote stays weak until all members answer, or an operator runs `accept-loss`. The wait
 * after a power loss runs only while a quorum of the node's own membership is up. */
static bool stays_in_doubt(const world_t *self, const raft_t *core) {
    return raft_doubt(core) &&
           (raft_doubt(core) != RAFT_DOUBT_POWER || !quorum_campaigns(self, raft_config(core)));
}

/* Whether the voters that would grant it their votes are a quorum of its membership. */
static bool could_lead(const world_t *self, const raft_t *core) {
    const config_t *config = raft_config(core);
    const uint64_t last = raft_last_index(core), term = log_term(&core->log, last);
    size_t votes = 0;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const member_t *member = config_member(config, id_at(&self->machines[slot]));
        const raft_actor_t *voter = world_raft(self, slot);
        if (!member || member->role != MEMBER_VOTER)
            continue;
        if (voter && voter->core && stays_in_doubt(self, voter->core) &&
            lacks_a_member(self, config))
            continue;
        if (voter && voter->core && fork_continues(voter->core, term))
            continue;
        const raft_log_t *log = voter && voter->core ? &voter->core->log : NULL;
        const uint64_t its_term = log ? log_term(log, log->last) : 0;
        votes += !log || its_term < term || (its_term == term && log->last <= last);
    }
    return votes > config_voters(config) / 2;
}

bool seats_voter_waits(const world_t *self) {
    bool doubts = false;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const raft_actor_t *raft = world_raft(self, slot);
        doubts = doubts || (raft && raft->core && stays_in_doubt(self, raft->core));
    }
    return doubts && seats_quorum_exists(self, WORLD_SLOTS);
}

bool seats_member_is_gone(const world_t *self) {
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const raft_actor_t *raft = world_raft(self, slot);
        const config_t *config = raft && raft->core ? raft_config(raft->core) : nullptr;
        if (config && config->count &&
            (lacks_a_member(self, config) || !config_member(config, raft->node)))
            return true;
    }
    return false;
}

bool seats_quorum_is_lost(const world_t *self) {
    bool any = false, refuses = false;
    bool barred = checks_cluster(self->checks) || self->counts.fleets_split;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const raft_actor_t *raft = world_raft(self, slot);
        if (self->machines[slot].inhabited && !raft)
            return false;
        barred = barred || (raft && self->machines[slot].joining.met);
        if (!raft || !raft->core)
            continue;
        any = true;
        refuses = refuses || raft->problem == RAFT_PROBLEM_REFUSES;
        if (self->counts.rollbacks && !election_eligible(raft->core))
            continue; /* a learner of the abandoned history, whose log may be the longest */
        if (config_member(raft_config(raft->core), raft->node) && could_lead(self, raft->core))
            return false;
    }
    if (any && self->counts.rollbacks) /* of two histories, neither has the newest membership */
        return seats_member_is_gone(self);
    if (self->counts.writes_given_up && refuses && seats_member_is_gone(self))
        return true; /* a reported tie of two histories, which only that member could have broken */
    if (only_voter_is_damaged(self))
        return true;
    /* If no disk of the cluster is left, nodes that know of it rightly wait for it. */
    return !schedule_is_orderly(self->schedule) &&
           (any ? seats_voter_waits(self) || !seats_quorum_exists(self, WORLD_SLOTS) : barred);
}

/* A machine's `differs` stays set after a repair, so this compares the states themselves. Only a
 * voter at the same index counts, because the digest of a node that is behind always differs. */
static bool still_differs(const world_t *self, const config_t *config, unsigned slot) {
    const struct storage_actor *own = world_storage(self, slot);
    if (!self->machines[slot].differs || !own || !own->state)
        return false;
    for (unsigned other = 0; other < WORLD_SLOTS; other++) {
        const member_t *member = config_member(config, id_at(&self->machines[other]));
        const struct storage_actor *storage = world_storage(self, other);
        if (!member || member->role != MEMBER_VOTER || !storage || !storage->state)
            continue;
        if (state_applied(storage->state) == state_applied(own->state) &&
            state_digest(storage->state) != state_digest(own->state))
            return true;
    }
    return false;
}

bool seats_tie_lasts(const world_t *self) {
    const unsigned leader = operator_leader(self);
    if (leader == WORLD_SLOTS || !strstr(machine_problem(&self->machines[leader]), "states differ"))
        return false;
    const config_t *config = raft_config(world_raft(self, leader)->core);
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        if (still_differs(self, config, slot) && !has_quorum(self, config, slot))
            return true;
    return false;
}

/* ---- a split: a second cluster, or two nodes as one voter ---- */

static bool sees_a_member(const machine_t *founder) {
    const world_t *world = founder->world;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const machine_t *other = &world->machines[slot];
        if (slot != founder->slot && (founder->joining.seen >> slot & 1) &&
            (other->config_count || other->joining.client_disk == other->disks + 1 ||
             config_member(&world->fleet.founders, id_at(other))))
            return true;
    }
    return false;
}

/* Takes all instances away before a user reaches a second history. settle.c then judges the
 * history, as after a lost quorum. */
static void split_end(void *hint, uint64_t argument) {
    world_t *self = hint;
    (void) argument;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        if (self->machines[slot].inhabited)
            machine_leave(&self->machines[slot]);
    faults_heal(self);
}

/* `count` is the statistic of the cause. */
static void split_begin(world_t *self, uint64_t *count) {
    *count = 1;
    checks_end(self->checks);
    world_event(self, self->now_us, split_end, self, 0);
}

/* Whether the node `id` has a log that gives the original's member another address. */
static bool knows_of_the_copy(const machine_t *original, uint64_t id) {
    const world_t *world = original->world;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const raft_actor_t *raft = world_raft(world, slot);
        if (!raft || !raft->core || raft->node != id || id == world->fleet.original)
            continue;
        const member_t *member = config_member(raft_config(raft->core), world->fleet.original);
        return member && strcmp(member->raft_addr, original->raft_addr) != 0;
    }
    return false;
}

void seats_replaced_watch(machine_t *self) {
    world_t *world = self->world;
    const raft_t *core = self->processes[ACTOR_RAFT].raft->core;
    if (!core || !raft_vote(core) || raft_term(core) <= self->replaced_term)
        return;
    self->replaced_term = raft_term(core); /* each vote is judged once */
    if (knows_of_the_copy(self, raft_vote(core)))
        return;
    world_trace(world, "n%u votes, although its copy has replaced it", self->slot);
    split_begin(world, &world->counts.originals_voted);
}

static bool is_a_strangers(const world_t *self, uint64_t cluster) {
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const machine_t *machine = &self->machines[slot];
        const raft_actor_t *raft = machine->processes[ACTOR_RAFT].raft;
        if (machine->stranger.own && raft && raft->cluster == cluster &&
            cluster != machine->stranger.expected)
            return true;
    }
    return false;
}

void seats_opened(machine_t *self, const message_opened_t *opened) {
    world_t *world = self->world;
    world_fleet_t *fleet = &world->fleet;
    if (world->schedule->voters && opened->formatted && !self->stranger.own &&
        is_a_strangers(world, opened->cluster)) {
        world_trace(world, "n%u joins a stranger's cluster", self->slot);
        split_begin(world, &world->counts.fleets_split);
        return;
    }
    if (!world->schedule->named || !opened->formatted || world_strange(world, self->slot))
        return;
    self->cluster = opened->cluster;
    if (opened->cluster == fleet->cluster)
        return;
    bool first = !checks_cluster(world->checks); /* or the only node of the first one has gone */
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        first = first && (slot == self->slot || !world->machines[slot].cluster);
    if (first) {
        const raft_actor_t *raft = world_raft(world, self->slot);
        fleet->cluster = opened->cluster;
        fleet->founders = raft ? raft->hint : (config_t){0};
    } else if (!self->existing && !self->joining.met && !sees_a_member(self) &&
               !schedule_is_orderly(world->schedule)) {
        world_trace(world, "n%u sees no member, and bootstraps a second cluster", self->slot);
        split_begin(world, &world->counts.fleets_split);
    }
}

/* ---- after the faults ---- */

bool seats_all_set(const world_t *self) {
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        if (self->machines[slot].inhabited && !self->machines[slot].voters)
            return false;
    return true;
}

/* Whether a spare's machine has no voter, while another machine has two. */
static bool could_spread(const world_t *self, const config_t *config) {
    uint32_t voting = 0, crowded = 0, all = 0;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const machine_t *machine = &self->machines[slot];
        const member_t *member = config_member(config, machine->node);
        const uint32_t kernel = machine->inhabited && member ? 1U << machine->kernel : 0;
        all |= kernel;
        if (member && member->role == MEMBER_VOTER) {
            crowded |= voting & kernel;
            voting |= kernel;
        }
    }
    return !(all & 1) && crowded && all != voting; /* bit 0: some node does not tell its machine */
}

const char *seats_missing(const world_t *self, const config_t *config) {
    size_t wanted = 0;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const machine_t *machine = &self->machines[slot];
        const process_t *gateway = &machine->processes[ACTOR_GATEWAY];
        if (machine->inhabited && !gateway->ops->ready(gateway->self))
            return "a node is not ready";
        if (machine->inhabited && machine->voters > wanted)
            wanted = machine->voters;
    }
    if (config_voters(config) < wanted)
        return "too few voters";
    if (could_spread(self, config))
        return "two voters share a machine";
    /* Members without the setting all vote, and no voter is removed beside them. */
    return config_voters(config) > wanted && seats_all_set(self) ? "too many voters" : "";
}

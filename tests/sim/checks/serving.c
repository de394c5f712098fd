/* serving.c: checks of availability while faults are still happening.
 *
 *   "service"         a quorum of healthy voters serves writes
 *   "slow leader"     a node with a slow disk does not lead such a quorum for long
 *   "founding"        the nodes of a --peer list bootstrap their cluster once all are up
 *   "learner"         with distant nodes and few faults, a healthy learner becomes a voter
 *   "back and forth"  in the same runs, leadership does not keep changing
 *   "spare"           while fewer than N voters of a fleet run, a healthy spare is promoted
 *
 * Owns: which nodes are healthy, since when, and the writes that are sent to them. Must not know:
 * how a leader treats the other nodes.
 *
 * A voter is healthy ("in order") if its processes run, its disk has space and its normal speed,
 * and its links to the other healthy voters work.
 *
 * When a quorum has been healthy for SERVING_PATIENCE_US without a new fault anywhere, each of its
 * nodes is sent a write, which must succeed within SERVING_ANSWER_US. The sum is the time that
 * docs/internals/testing.md, "Real faults", promises for the next write. If some nodes are
 * distant, all get up to 0.52 s more (answer_us). The write changes nothing, because it deletes a
 * key that does not exist. A node whose state is lost counts for the quorum, because it has its
 * log. But it applies nothing until it is repaired, so its own writes may fail during the first
 * SERVING_REPAIR_US.
 */
#include <stdlib.h>
#include <string.h>

#include "actors/raft/core/internal.h"
#include "tests/sim/world/world_internal.h"

#define SERVING_STEP_US 50000u
#define SERVING_PATIENCE_US 2000000u
#define SERVING_ANSWER_US 1000000u
#define SERVING_REPAIR_US 5000000u
/* How long it may take until eight samples, one second apart, have shown that a disk is slow, and
 * the least factor by which its syncs are then slower than the other nodes' acknowledgements. */
#define SERVING_SLOW_US 18000000u
#define SERVING_SLOW_TIMES 6u
#define SERVING_LEARNER_US 5000000u
/* A voter counts as silent after two election timeouts. */
#define SERVING_SPARE_US 3500000U
/* The time to elect a first leader, once all nodes are up and no further fault happens. */
#define SERVING_FOUNDING_US 5000000u
/* The first leader, one more because of a disk, and one to spare. */
#define SERVING_LEADERS_MAX 3u
#define SERVING_MSGID (WORLD_MSGIDS + 4u * WORLD_SLOTS)

typedef struct order {
    uint32_t slots;    /* the healthy voters, as bits; 0 if they are not a quorum */
    uint32_t learners; /* the healthy learners, whatever the state of their links */
    unsigned leader;   /* WORLD_SLOTS: none, or it does not matter */
    bool paused;       /* a fleet has too few voters to take writes */
    uint64_t events;   /* changes with every fault and every restart */
} order_t;

typedef struct serving {
    world_t *world;
    order_t order;
    uint64_t since_us;    /* when `order` last changed */
    uint64_t asked_us;    /* 0: not asked yet */
    uint32_t served;      /* those that have answered, or need not */
    unsigned slow;        /* the leader, if its disk is slow; otherwise WORLD_SLOTS */
    uint64_t slow_us;     /* since when */
    uint32_t learners;    /* in order */
    uint64_t learners_us; /* when `learners` last changed */
    uint64_t vacant_us;   /* since when a spare could take a seat; 0: none can */
    uint64_t founding_us; /* the time of the last fault or restart */
    uint64_t founding_events;
    unsigned leader;  /* the last leader, in runs with distant nodes; WORLD_SLOTS: none yet */
    unsigned leaders; /* how many since the last fault, restart or requested transfer */
    uint64_t events;
    uint32_t requests; /* the number sent so far, which makes each msgid unique */
    uint64_t connections[WORLD_SLOTS];
} serving_t;

/* ---- who is in order ---- */

static bool machine_well(const machine_t *machine) {
    if (!machine->inhabited || machine->down || machine->stopping || machine->lost ||
        !disk_well(machine->disk) || !side_links_well(machine) || hours_doubted(machine))
        return false;
    if (machine->world->forks.absent >> machine->slot & 1)
        return false; /* its history may differ */
    for (actor_t actor = ACTOR_STORAGE; actor < ACTOR_END; actor++) {
        const process_t *process = &machine->processes[actor];
        uint64_t now_us = machine->world->now_us;
        if (!process->alive || process->paused_us > now_us || stalls_possible(process) ||
            process->busy_us > now_us + SERVING_STEP_US) /* a slow disk still holds it up */
            return false;
    }
    return true;
}

static bool link_well(const world_t *self, unsigned from, unsigned to) {
    const link_state_t *link = &self->links[from][to];
    return !link->cut && !link->flaps && !link->loss && !link->reorder &&
           link->delay_us == self->schedule->latency_us;
}

static uint64_t events_number(const world_t *self) {
    uint64_t number = 0;
    for (fault_kind_t kind = 0; kind < FAULT_KINDS; kind++)
        number += kind == FAULT_ROAM ? 0 : self->counts.faults[kind]; /* which breaks nothing */
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        for (actor_t actor = ACTOR_STORAGE; actor < ACTOR_END; actor++)
            number += self->machines[slot].processes[actor].life;
    return number;
}

/* The current membership. NULL if there is no leader and the logs disagree. */
static const config_t *config_known(const world_t *self) {
    const config_t *known = NULL;
    unsigned leader = operator_leader(self);
    if (leader < WORLD_SLOTS)
        return raft_config(world_raft(self, leader)->core);
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const raft_actor_t *raft = world_raft(self, slot);
        if (!raft || !raft->core || !raft_config(raft->core)->count || self->machines[slot].removed)
            continue;
        if (known && known->index != raft_config(raft->core)->index)
            return NULL;
        known = raft_config(raft->core);
    }
    return known;
}

/* Whether the node can stand and vote. That does not matter while there is a leader, unless
 * the leader is away until its removal. */
static bool elects(const world_t *self, unsigned slot) {
    const raft_actor_t *raft = world_raft(self, slot);
    const unsigned leader = operator_leader(self);
    return (leader < WORLD_SLOTS && self->machines[leader].absent_us <= self->now_us) ||
           (raft && raft->core && raft_loss(raft->core) == RAFT_LOSS_NONE);
}

static bool node_slow(const world_t *self, uint64_t node) {
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        if (self->machines[slot].inhabited && self->machines[slot].node == node)
            return disk_slow_by_us(self->machines[slot].disk) > 0;
    return false;
}

/* Logs are short here, so a voter may need a snapshot. Each chunk takes a round trip and a turn of
 * the sender's storage, so no fixed time is enough if the sender is distant or its disk is slow. A
 * transfer that has taken over a second waits up to 4 s for a sender that has failed (pull.c). */
static bool voter_pulls_slowly(const world_t *self, unsigned slot, const member_t *member) {
    const raft_actor_t *raft = world_raft(self, slot);
    const pull_t *pull = &raft->pull;
    bool outlasts_leader = raft->core && pull->from != raft_leader(raft->core) &&
                           pull->stored_ms > pull->begun_ms + RAFT_PULL_RETRY_MS;
    return member->role == MEMBER_VOTER && pull->from &&
           (self->schedule->far_us || node_slow(self, pull->from) || outlasts_leader);
}

/* Once the original has been out of reach, a node cannot tell it from its copy. It keeps calling
 * the copy for as long as that answers. */
static bool copy_is_called(const world_t *self, const member_t *member) {
    if (member->id != self->fleet.original || !self->fleet.original_missed)
        return false;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const raft_actor_t *raft = world_raft(self, slot);
        if (raft && raft->core && raft->node != member->id &&
            copies_called(self, raft) < WORLD_SLOTS)
            return true;
    }
    return false;
}

static bool linked(const world_t *self, unsigned slot, unsigned other) {
    return slot == other || (link_well(self, slot, other) && link_well(self, other, slot));
}

/* With distant nodes, leadership may move without a fault, and requests to the previous leader are
 * delayed. So a new leader restarts the timer. */
static unsigned leader_awaited(const world_t *self) {
    return self->schedule->far_us ? operator_leader(self) : WORLD_SLOTS;
}

/* If a link has a fault, both of its ends are left out. So the set may be smaller than necessary,
 * but is never too large. */
static order_t order_find(const world_t *self) {
    order_t order = {.leader = leader_awaited(self), .events = events_number(self)};
    const config_t *config = config_known(self);
    if (!config || operator_busy(self) || hours_pass(self) || self->now_us < self->apart_us)
        return order;
    size_t count = 0;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const machine_t *machine = &self->machines[slot];
        const member_t *member = config_member(config, machine->node);
        if (machine_is_old(machine))
            return (order_t){.events = order.events}; /* older releases promised less */
        if (member && slot == operator_leader(self) && copy_is_called(self, member))
            return (order_t){.events = order.events}; /* such a node cannot answer this leader */
        if (member && machine_well(machine) && elects(self, slot) &&
            !voter_pulls_slowly(self, slot, member) && !copy_is_called(self, member))
            *(member->role == MEMBER_VOTER ? &order.slots : &order.learners) |= 1u << slot;
    }
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        for (unsigned other = 0; other < WORLD_SLOTS; other++)
            if ((order.slots >> slot & 1) && (order.slots >> other & 1) &&
                !linked(self, slot, other))
                order.slots &= ~(1u << slot | 1u << other);
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        count += order.slots >> slot & 1;
    if (count <= config_voters(config) / 2)
        order.slots = 0;
    order.paused = config_voters(config) + 1 < schedule_voters_most(self->schedule);
    return order;
}

/* ---- asking ---- */

static unsigned slot_of(const serving_t *self, uint64_t connection) {
    unsigned slot = 0;
    while (slot < WORLD_SLOTS && self->connections[slot] != connection)
        slot++;
    return slot;
}

static void served(void *hint, uint64_t connection, slice_t payload) {
    serving_t *self = hint;
    unsigned slot = slot_of(self, connection);
    answer_t answer;
    if (slot == WORLD_SLOTS || !answer_read(payload, &answer))
        return;
    if (strcmp(answer.code, "KEY_NOT_FOUND") == 0)
        self->served |= 1u << slot;
    /* A leader may have taken a copy for the member for a while. The copy's writes then look like
     * those of a later gateway, so the original cannot know its next write's outcome. */
    const world_t *world = self->world;
    if (strcmp(answer.code, "TIMEOUT") == 0 &&
        (world->schedule->voters || world->counts.copies_returned) &&
        world->machines[slot].node == world->fleet.original)
        connection_ask(self->world, connection, SERVING_MSGID + self->requests++, "delete",
                       "serving", nullptr);
}

static void broken(void *hint, uint64_t connection) {
    (void) hint, (void) connection; /* the fault that broke it restarts the timer */
}

static void ask(serving_t *self) {
    self->asked_us = self->world->now_us;
    self->served = 0;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        listener_t listener = {self, served, broken, NULL};
        if (!(self->order.slots >> slot & 1))
            continue;
        const storage_actor_t *storage = world_storage(self->world, slot);
        if (storage && storage->phase == STORAGE_STATE_LOST &&
            self->asked_us - self->since_us < SERVING_REPAIR_US)
            self->served |= 1u << slot;
        self->connections[slot] = world_connect(self->world, slot, &listener);
        connection_ask(self->world, self->connections[slot], SERVING_MSGID + self->requests++,
                       "delete", "serving", NULL);
    }
}

static void forget(serving_t *self) {
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        if (self->connections[slot])
            world_disconnect(self->world, self->connections[slot]);
        self->connections[slot] = 0;
    }
    self->asked_us = 0;
}

static void judge(serving_t *self) {
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        if ((self->order.slots & ~self->served) >> slot & 1)
            world_fail(self->world, "service",
                       "a majority (slots %#x) is up for %llu ms, but n%u does not write",
                       self->order.slots,
                       (unsigned long long) (self->world->now_us - self->since_us) / 1000u, slot);
    self->world->counts.served += self->order.slots != 0;
}

/* ---- who leads ---- */

/* An acknowledgement takes a round trip, a sync and a few turns. */
static bool much_slower(const world_t *self, unsigned slot) {
    const schedule_t *schedule = self->schedule;
    uint64_t quick_us =
        2 * (schedule->latency_us + schedule->jitter_us) + 2 * schedule->sync_us + 2000u;
    return disk_slow_by_us(self->machines[slot].disk) >= SERVING_SLOW_TIMES * quick_us;
}

static void leader_judge(serving_t *self) {
    world_t *world = self->world;
    unsigned leader = operator_leader(world);
    if (leader == WORLD_SLOTS)
        return;
    bool slow = self->order.slots && much_slower(world, leader);
    if (!slow || leader != self->slow) {
        world->counts.slow_ended += self->slow < WORLD_SLOTS && leader != self->slow;
        self->slow = slow ? leader : WORLD_SLOTS;
        self->slow_us = world->now_us;
    } else if (world->now_us - self->slow_us >= SERVING_SLOW_US) {
        world_fail(world, "slow leader", "n%u leads though slots %#x are quick", leader,
                   self->order.slots);
    }
}

/* The slots, as bits, that cannot exchange any message with the leader. */
static uint32_t cut_off(const world_t *self) {
    unsigned leader = operator_leader(self);
    uint32_t slots = 0;
    for (unsigned slot = 0; slot < WORLD_SLOTS && leader < WORLD_SLOTS; slot++)
        if (self->links[slot][leader].cut || self->links[leader][slot].cut)
            slots |= 1u << slot;
    return slots;
}

/* The slots, as bits, whose nodes have the setting `voters`. */
static uint32_t with_setting(const world_t *self) {
    uint32_t slots = 0;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        slots |= self->machines[slot].voters ? 1U << slot : 0;
    return slots;
}

/* A paused fleet promotes nobody while a copy of its only voter runs (is_rival in seeker.c). */
static bool is_rival(const world_t *world, unsigned slot, unsigned leader) {
    const raft_actor_t *copy = world_raft(world, slot), *own = world_raft(world, leader);
    return world->machines[slot].twin || (world->machines[slot].copy && copy &&
                                          copy->node == own->node && raft_only_voter(own->core));
}

/* Whether the leader lacks a voter that runs, and reaches a healthy spare. */
static bool seat_is_vacant(const serving_t *self, unsigned leader) {
    const world_t *world = self->world;
    const config_t *config = config_known(world);
    size_t running = 0;
    bool spare = false, rival = false;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const machine_t *machine = &world->machines[slot];
        const member_t *member = config_member(config, machine->node);
        rival = rival || is_rival(world, slot, leader);
        running += member && member->role == MEMBER_VOTER && !machine->down;
        spare = spare || ((self->order.learners & with_setting(world)) >> slot & 1 &&
                          linked(world, leader, slot) && !machine->differs);
    }
    return spare && !rival && running < world->machines[leader].voters &&
           !world_raft(world, leader)->digests.disputed;
}

static void spares_judge(serving_t *self) {
    world_t *world = self->world;
    const unsigned leader = operator_leader(world);
    if (!(self->order.slots >> leader & 1) || !seat_is_vacant(self, leader)) {
        self->vacant_us = 0;
    } else if (self->vacant_us < self->since_us) {
        self->vacant_us = world->now_us;
    } else if (world->now_us - self->vacant_us >=
               SERVING_SPARE_US + UINT64_C(8) * world->schedule->far_us) {
        world_fail(world, "spare", "a voter is missing, and n%u promotes none of the slots %#x",
                   leader, self->order.learners);
    }
}

static void learners_judge(serving_t *self) {
    world_t *world = self->world;
    uint32_t learners = self->order.slots ? self->order.learners & ~cut_off(world) : 0;
    const config_t *config = config_known(world);
    const unsigned leader = operator_leader(world);
    if (leader < WORLD_SLOTS && world->machines[leader].voters &&
        config_voters(config) >= world->machines[leader].voters)
        learners &= ~with_setting(world); /* they are spares (spares_judge) */
    /* Each leader of a fleet first waits for a notice from a learner that lacks the setting. */
    const bool mixed = world->schedule->voters && !seats_all_set(world);
    const uint64_t patience_us =
        SERVING_LEARNER_US + (mixed ? UINT64_C(1000) * SEATS_LEARNER_MS : 0);
    if (learners != self->learners || (mixed && leader != self->leader)) {
        self->learners = learners;
        self->learners_us = world->now_us;
    } else if (learners && world->schedule->far_us &&
               world->now_us - self->learners_us >= patience_us) {
        world_fail(world, "learner", "slots %#x are in order and no voters", learners);
    }
}

static bool all_well(const world_t *self) {
    if (self->schedule->far_us) /* an election takes longer there */
        return false;
    for (unsigned slot = 0; slot < self->schedule->nodes; slot++) {
        if (!machine_well(&self->machines[slot]) || name_has_gap(&self->machines[slot]))
            return false;
        const raft_t *core = world_raft(self, slot)->core;
        if (core && raft_loss(core) != RAFT_LOSS_NONE && self->counts.faults[FAULT_WIPE])
            return false; /* it waits for a wiped node, until the power-loss wait ends */
        for (unsigned other = 0; other < self->schedule->nodes; other++)
            if (slot != other && !link_well(self, slot, other))
                return false;
    }
    return true;
}

static void founding_judge(serving_t *self) {
    world_t *world = self->world;
    uint64_t events = events_number(world);
    const uint64_t rest_us = world->schedule->name_drops ? UINT64_C(1000) * SETTINGS_REST_MS : 0;
    if (!operator_founding(world) || events != self->founding_events || !all_well(world)) {
        self->founding_events = events;
        self->founding_us = world->now_us;
    } else if (world->now_us - self->founding_us >= SERVING_FOUNDING_US + rest_us) {
        world_fail(world, "founding", "all of the list are up for %u ms, and nobody leads",
                   SERVING_FOUNDING_US / 1000u);
    }
}

static void leader_changes_judge(serving_t *self) {
    world_t *world = self->world;
    unsigned leader = operator_leader(world);
    if (!world->schedule->far_us || leader == WORLD_SLOTS)
        return;
    /* The operator also transfers leadership outside the schedule of faults (joining.c). */
    const uint64_t events = self->order.events + world->counts.transfers;
    if (self->events != events) {
        self->events = events;
        self->leaders = 0;
    }
    self->leaders += leader != self->leader;
    if (self->leaders > SERVING_LEADERS_MAX)
        world_fail(world, "back and forth", "leadership changes again and again, now to n%u",
                   leader);
    self->leader = leader;
}

/* If a fault has dropped the gateway's last proposal, only the next write reveals that. Both are
 * then proposed again, which takes two more round trips to a distant leader. */
static uint64_t answer_us(const world_t *self) {
    return SERVING_ANSWER_US + UINT64_C(4) * self->schedule->far_us;
}

static void serving_step(void *hint, uint64_t argument) {
    serving_t *self = hint;
    world_t *world = self->world;
    order_t order = order_find(world);
    (void) argument;
    if (world->healed) {
        forget(self);
        return;
    }
    self->order.learners = order.learners;
    if (order.slots != self->order.slots || order.events != self->order.events ||
        order.leader != self->order.leader || order.paused != self->order.paused) {
        forget(self);
        self->order = order;
        self->since_us = world->now_us;
        self->slow = WORLD_SLOTS;
    } else if (self->asked_us && world->now_us - self->asked_us >= answer_us(world)) {
        judge(self);
        forget(self);
    } else if (order.slots && !order.paused && !self->asked_us &&
               world->now_us - self->since_us >= SERVING_PATIENCE_US) {
        ask(self);
    }
    leader_judge(self);
    learners_judge(self);
    spares_judge(self);
    founding_judge(self);
    leader_changes_judge(self);
    world_event(world, world->now_us + SERVING_STEP_US, serving_step, self, 0);
}

/* A follower cannot tell a replayed heartbeat from a new one. So for that follower the leader fails
 * only now, and the promised time counts from here. */
void serving_replayed(world_t *self, unsigned slot, const message_t *message) {
    serving_t *serving = self->serving;
    const raft_actor_t *raft = world_raft(self, slot);
    bool of_leader = message->kind == MESSAGE_HEARTBEAT || message->kind == MESSAGE_APPEND ||
                     message->kind == MESSAGE_SNAPSHOT_OFFER;
    if (!of_leader || !raft || !raft->core || message->to != raft->node ||
        message->cluster != raft->cluster || message->term < raft_term(raft->core))
        return;
    unsigned leader = operator_leader(self);
    if (serving->order.slots >> leader & 1 && self->machines[leader].node == message->from)
        return; /* it has not failed */
    forget(serving);
    serving->since_us = self->now_us;
}

void serving_begin(world_t *self) {
    serving_t *serving = calloc(1, sizeof *serving);
    if (!serving)
        abort();
    serving->world = self;
    serving->slow = serving->leader = WORLD_SLOTS;
    self->serving = serving;
    world_event(self, self->now_us + SERVING_STEP_US, serving_step, serving, 0);
}

void serving_clear(world_t *self) {
    free(self->serving);
    self->serving = NULL;
}

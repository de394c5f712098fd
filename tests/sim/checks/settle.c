/* settle.c: after the faults: within a bounded time the cluster must be whole and quiet, and serve
 * at every node (the check named "liveness"); then the history is judged.
 *
 * States: waiting for the users and for all nodes to agree, then asking every gateway for a write
 * and a read, then waiting for all nodes to agree again.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actors/raft/core/internal.h"
#include "tests/sim/world/world_internal.h"

#define SETTLE_LIMIT_US 11000000u /* after the longest doubt: twice its wait */
#define SETTLE_FLEET_US 10000000U /* more, because a leader waits so long for a silent learner */
#define SETTLE_LOST_US 4000000U
#define SETTLE_STEP_US 10000u
#define SETTLE_ASK_US 5000000u
#define SETTLE_LEADERLESS_US 2000000u /* counted as long */

typedef struct question {
    struct settle *settle;
    unsigned slot;
    uint64_t connection;
    bool again;    /* one of its requests was sent a second time */
    unsigned step; /* 0: the write is under way, 1: the read, 2: both are answered */
} question_t;

typedef struct settle {
    world_t *world;
    uint64_t limit_us, until_us;
    bool led; /* somebody has led since */
    bool asked;
    question_t questions[WORLD_SLOTS];
    size_t count;
} settle_t;

/* ---- does everybody agree? ---- */

/* What is missing at `slot`, "" when nothing is. */
static const char *node_missing(const world_t *self, unsigned slot, unsigned leader) {
    const storage_actor_t *storage = world_storage(self, slot);
    const raft_actor_t *raft = world_raft(self, slot);
    if (world_strange(self, slot))
        return "its cluster";
    if (!storage || !raft || !world_gateway(self, slot))
        return "a process";
    if (clients_include(&self->machines[slot]))
        return clients_missing(&self->machines[slot], leader);
    if (gateway_is_client(&world_gateway(self, slot)->node))
        return "the end of being a client instance";
    if (!raft->core || !storage->state)
        return "a core";
    const raft_actor_t *other = world_raft(self, leader);
    const member_t *member = config_member(raft_config(other->core), raft->node);
    if (!member)
        return "its membership";
    if (member->role != MEMBER_VOTER && !self->machines[slot].voters)
        return "its promotion";
    if (member->scheme != raft->options.scheme ||
        strcmp(member->name, member->scheme ? raft->options.name : "") != 0)
        return "its name";
    if (storage_no_space(storage))
        return "space";
    /* Of users that have gone: they may still delete all. */
    if (world_gateway(self, slot)->blocks.first ||
        !TAILQ_EMPTY(&world_gateway(self, slot)->order.write_queues))
        return "the end of writes";
    if (hours_doubted(&self->machines[slot]))
        return "trust in what it is sent";
    if (raft_leader(raft->core) != other->node)
        return "the leader";
    if (raft_config(raft->core)->index != raft_config(other->core)->index)
        return "the membership";
    if (raft_commit(raft->core) != raft_last_index(other->core))
        return "commits";
    if (raft_loss(raft->core) != RAFT_LOSS_NONE)
        return "what its disk lost";
    if (raft->no_space || raft->core->following.cluster_full || space_lacks(raft->core))
        return "the news that there is room";
    if (state_applied(storage->state) != raft_last_index(other->core))
        return "applied entries";
    /* A node that has stepped aside learns from its next probe that it has caught up. */
    const probe_t *probe = &world_gateway(self, slot)->node.probe;
    if (probe_refuses(probe) || probe->availability == AVAILABILITY_STALLED)
        return "a successful probe";
    return "";
}

/* A machine that asked to join under one id, failed, and was taken away leaves a member that nobody
 * is: its operator has that removed. A fleet has to do that by itself, except for a reservation. */
static void ghosts_remove(world_t *self) {
    unsigned leader = operator_leader(self);
    if (leader == WORLD_SLOTS || operator_busy(self))
        return;
    const config_t *config = raft_config(world_raft(self, leader)->core);
    for (size_t i = 0; i < config->count; i++) {
        bool lives = false;
        for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
            const machine_t *machine = &self->machines[slot];
            if (machine->inhabited && !clients_include(machine) &&
                (!world_raft(self, slot) || !world_raft(self, slot)->core))
                return; /* it may become this one */
            lives = lives || (machine->inhabited && machine->node == config->members[i].id);
        }
        if (lives || (seats_all_set(self) && !member_is_reserved(&config->members[i])))
            continue;
        operator_task(self, TASK_REMOVE, config->members[i].id, WORLD_SLOTS, 0);
        return;
    }
}

/* A request that has timed out can remove a member after a later one was refused. */
static void removed_take_away(world_t *self) {
    const unsigned leader = operator_leader(self);
    if (leader == WORLD_SLOTS || operator_busy(self) || self->schedule->voters)
        return;
    const config_t *config = raft_config_committed(world_raft(self, leader)->core);
    for (machine_t *each = self->machines; each < self->machines + WORLD_SLOTS; each++)
        if (each->inhabited && !each->removed && each->doomed && each->doomed == each->node &&
            !config_member(config, each->node))
            machine_leave(each);
}

/* Nobody knows of such a node, so its operator restarts it with a current --peer list. */
static void stranded_restart(world_t *self) {
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        machine_t *machine = &self->machines[slot];
        if (machine->inhabited && joining_is_stranded(machine))
            machine_stop(machine, SETTLE_STEP_US);
    }
}

/* A node that a fleet has removed needs the setting to return. */
static void setting_give(world_t *self) {
    const unsigned leader = operator_leader(self);
    for (unsigned slot = 0; slot < WORLD_SLOTS && leader < WORLD_SLOTS; slot++) {
        machine_t *machine = &self->machines[slot];
        if (machine->node && !machine->voters && !machine->down && !machine->stopping &&
            !config_member(raft_config(world_raft(self, leader)->core), machine->node))
            (void) fleet_setting_change(machine, 1);
    }
}

static bool agreed(const world_t *self, char *missing, size_t size) {
    unsigned leader = operator_leader(self);
    size_t nodes = 0, clients = 0;
    if (leader == WORLD_SLOTS || operator_busy(self)) {
        (void) snprintf(missing, size,
                        leader == WORLD_SLOTS ? "no leader" : "a change of membership");
        return false;
    }
    if (self->fleet.replacements) {
        (void) snprintf(missing, size, "an instance has yet to start");
        return false;
    }
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const machine_t *machine = &self->machines[slot];
        if (!machine->inhabited)
            continue;
        nodes++;
        clients += clients_include(machine);
        if (machine->stopping || machine->retires) {
            (void) snprintf(missing, size, "n%u is being stopped", slot);
            return false;
        }
        const char *lacks = node_missing(self, slot, leader);
        if (lacks[0]) {
            (void) snprintf(missing, size, "n%u (leader n%u) lacks %s", slot, leader, lacks);
            return false;
        }
    }
    const config_t *config = raft_config(world_raft(self, leader)->core);
    if (config->count != clients_members_wanted(self, nodes) || config->count + clients != nodes) {
        (void) snprintf(missing, size, "%zu members but %zu nodes", config->count, nodes);
        return false;
    }
    const char *lacks = self->schedule->voters ? seats_missing(self, config) : "";
    if (lacks[0])
        (void) snprintf(missing, size, "%s", lacks);
    return !lacks[0];
}

static bool has_state(const world_t *self, unsigned slot) {
    return self->machines[slot].inhabited && !clients_include(&self->machines[slot]);
}

/* Is there still a node with another state than the others, as a fault has made it? */
static bool state_wrong(const world_t *self) {
    uint64_t digests[2] = {0}; /* of those that were left alone, and of the one that was not */
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        if (has_state(self, slot))
            digests[self->machines[slot].differs] = state_digest(world_storage(self, slot)->state);
    return digests[1] && digests[0] != digests[1];
}

static bool digests_equal(world_t *self) {
    const state_t *first = world_storage(self, operator_leader(self))->state;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        if (!has_state(self, slot))
            continue;
        const state_t *state = world_storage(self, slot)->state;
        if (state_digest(state) != state_digest(first) ||
            state_revision(state) != state_revision(first)) {
            world_fail(self, "equal digest", "n%u differs from the leader at the end", slot);
            return false;
        }
    }
    world_mix(self, state_digest(first));
    world_mix(self, state_applied(first));
    return true;
}

/* ---- does everybody serve? ---- */

static void question_send(question_t *self, bool write) {
    char key[32], value[32];
    (void) snprintf(key, sizeof key, "settle/%u", self->slot);
    (void) snprintf(value, sizeof value, "value of %u", self->slot);
    uint32_t msgid = WORLD_MSGIDS + 4 * self->slot + (write ? 0 : 2) + (self->again ? 1 : 0);
    connection_ask(self->settle->world, self->connection, msgid, write ? "put" : "get", key,
                   write ? value : NULL);
}

static void question_received(void *hint, uint64_t connection, slice_t payload) {
    question_t *self = hint;
    world_t *world = self->settle->world;
    answer_t answer;
    char value[32];
    (void) connection;
    if (!answer_read(payload, &answer))
        return;
    if (!answer.ok && strcmp(answer.code, "TIMEOUT") == 0 && !self->again) {
        self->again = true; /* its outcome is unknown, which may be so once */
        question_send(self, self->step == 0);
        return;
    }
    if (!answer.ok) {
        world_fail(world, "liveness", "n%u answers a %s with %s though all is well", self->slot,
                   self->step ? "read" : "write", answer.code);
        return;
    }
    int size = snprintf(value, sizeof value, "value of %u", self->slot);
    if (self->step && !memmem(answer.result.data, answer.result.size, value, (size_t) size))
        world_fail(world, "liveness", "n%u does not read what was written", self->slot);
    if (self->step++ == 0)
        question_send(self, false);
}

static void question_broken(void *hint, uint64_t connection) {
    question_t *self = hint;
    (void) connection;
    world_fail(self->settle->world, "liveness", "the gateway of n%u ended", self->slot);
}

static void questions_ask(settle_t *self) {
    world_t *world = self->world;
    self->asked = true;
    self->until_us = world->now_us + SETTLE_ASK_US;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        if (!world->machines[slot].inhabited)
            continue;
        question_t *question = &self->questions[self->count++];
        *question = (question_t){.settle = self, .slot = slot};
        listener_t listener = {question, question_received, question_broken, NULL};
        const unsigned asked =
            has_state(world, slot) ? slot : clients_member(&world->machines[slot]);
        question->connection = world_connect(world, asked, &listener);
        question_send(question, true);
    }
}

static bool questions_answered(const settle_t *self) {
    for (size_t i = 0; i < self->count; i++)
        if (self->questions[i].step < 2)
            return false;
    return true;
}

/* ---- the steps ---- */

static void settle_judge(settle_t *self) {
    world_t *world = self->world;
    users_finish(world->users);
    checks_finish(world->checks);
    world->settled = true;
}

static void leader_await(settle_t *self) {
    counts_t *counts = &self->world->counts;
    self->led = self->led || operator_leader(self->world) < WORLD_SLOTS;
    if (self->led)
        return;
    counts->leaderless_us += SETTLE_STEP_US;
    if (counts->leaderless_us == SETTLE_LEADERLESS_US)
        counts->leaderless_long = 1;
}

/* New instances first get the time to do harm, for example with a second cluster. */
static bool outcome_is_final(const settle_t *self) {
    const world_t *world = self->world;
    return (world->schedule->voters || world->counts.rollbacks) && !self->asked &&
           world->now_us + self->limit_us >= self->until_us + SETTLE_LOST_US &&
           users_idle(world->users);
}

/* After a rollback, the nodes disagree on the members. So the operator goes by their `problem`. */
static bool copies_wait(const settle_t *self) {
    const world_t *world = self->world;
    if (!world->counts.rollbacks || !outcome_is_final(self) || !endings_member_is_gone(world))
        return false;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        if (accept_is_suggested(&world->machines[slot]))
            return true;
    return false;
}

/* The users' history is judged first, because it may lose writes from here on. */
static void losses_accept(settle_t *self) {
    world_t *world = self->world;
    world_trace(world, "the operator gives up the members that are missing");
    outcome_accept(world, OUTCOME_LOSS_AWAITED);
    users_finish(world->users);
    if (!world->forks.begun)
        forks_begin(world, UINT32_MAX);
    world->forks.accepts = true;
    self->until_us = world->now_us + self->limit_us;
}

static void settle_step(void *hint, uint64_t argument) {
    settle_t *self = hint;
    world_t *world = self->world;
    char missing[128] = "the users";
    (void) argument;
    leader_await(self);
    ghosts_remove(world);
    removed_take_away(world);
    stranded_restart(world);
    if (world->schedule->voters)
        setting_give(world);
    const outcome_t ending = outcome_is_final(self) ? endings_find(world) : OUTCOME_NONE;
    if (ending == OUTCOME_LOSS_AWAITED || (ending != OUTCOME_STATES_TIED && copies_wait(self))) {
        if (!world->counts.outcomes[OUTCOME_LOSS_AWAITED])
            losses_accept(self);
    } else if (ending && (world->schedule->voters || ending == OUTCOME_STATES_TIED)) {
        outcome_accept(world, ending);
        users_finish(world->users);
        world->settled = true;
        return;
    }
    const bool agrees = agreed(world, missing, sizeof missing);
    bool whole = agrees && users_idle(world->users);
    if (whole && self->asked && !questions_answered(self)) {
        whole = false;
        (void) snprintf(missing, sizeof missing, "an answer");
    }
    bool wrong = whole && state_wrong(world);
    if (wrong && self->asked) { /* it is found out by what was written since */
        whole = false;
        (void) snprintf(missing, sizeof missing, "the right state on all nodes");
    }
    if (whole && !wrong && !digests_equal(world))
        return;
    if (whole && self->asked) {
        settle_judge(self);
        return;
    }
    if (whole)
        questions_ask(self);
    /* An instance that has just gone for good may have a member_add on its way. */
    const bool late = !agrees && self->asked && world->schedule->voters && questions_answered(self);
    if (world->now_us >= self->until_us + (late ? SETTLE_FLEET_US : 0)) {
        world_fail(world, "liveness", "%llu s after the last fault: %s",
                   (unsigned long long) self->limit_us / 1000000u, missing);
        return;
    }
    world_event(world, world->now_us + SETTLE_STEP_US, settle_step, self, 0);
}

void settle_begin(world_t *self) {
    settle_t *settle = calloc(1, sizeof *settle);
    if (!settle)
        abort();
    settle->world = self;
    settle->limit_us = SETTLE_LIMIT_US + 2000u * schedule_doubt_ms(self->schedule);
    settle->limit_us += self->schedule->voters ? SETTLE_FLEET_US : 0;
    settle->limit_us += UINT64_C(1000) * self->schedule->stop_wait_ms;
    settle->until_us = self->now_us + settle->limit_us;
    self->settle = settle;
    users_stop(self->users);
    world_event(self, self->now_us + SETTLE_STEP_US, settle_step, settle, 0);
}

void settle_clear(world_t *self) {
    free(self->settle);
    self->settle = NULL;
}

/* forks.c: runs in which acknowledged writes are given up: the power-loss wait ends although a disk
 * has dropped them, a quorum is rolled back, or the operator runs `accept-loss`.
 *
 * Drax may lose those writes, so from that moment the checks of the log and of the users' history
 * no longer apply. What must still hold, from each such moment to the next:
 *
 *   "one history"  all nodes that answer a write or a linearizable read have the same log, and
 *                  none of them stops later because its history differs
 *   "wrong read"   all linearizable reads agree on whether the last rollback's marker exists. Only
 *                  the history before the rollback has that key. So this check also tells two logs
 *                  apart whose entries have the same terms
 *   "service"      the quorum that went on keeps serving (serving.c)
 *   "liveness"     in the end each node has the leader's state, or has stopped and reported that
 *                  its history differs; its operator then gives it an empty disk (settle.c)
 *
 * One outcome counts as a further such moment, because the design accepts it. If a wall clock is
 * behind the terms of the abandoned history, a node with that history may be elected, and replace
 * the states of the others with its snapshot.
 *
 * Owns: the requests that take the users' place, and the log from which they were answered.
 */
#include <stdio.h>
#include <string.h>

#include "actors/raft/core/internal.h"
#include "broker/base/minmax.h"
#include "tests/sim/array.h"
#include "tests/sim/world/world_internal.h"

#define FORKS_STEP_US 100000U
#define FORKS_REPLACE_IN_1000 150U /* of the steps, during the faults */
#define FORKS_MSGID (WORLD_MSGIDS + (1U << 20))

static void term_served(machine_t *machine, uint64_t index, uint64_t term) {
    forks_t *self = &machine->world->forks;
    self->terms = array_room(self->terms, &self->term_capacity, index + 1, sizeof *self->terms);
    while (self->term_count <= index)
        self->terms[self->term_count++] = 0;
    if (!self->terms[index])
        self->terms[index] = term;
    else if (term && term != self->terms[index])
        world_fail(machine->world, "one history", "n%u serves %llu/%llu, others of term %llu",
                   machine->slot, (unsigned long long) index, (unsigned long long) term,
                   (unsigned long long) self->terms[index]);
}

static void marker_read(machine_t *machine, bool found) {
    forks_t *self = &machine->world->forks;
    if (self->verdict == MARKER_UNREAD)
        self->verdict = found ? MARKER_FOUND : MARKER_MISSING;
    else if (found != (self->verdict == MARKER_FOUND))
        world_fail(machine->world, "wrong read", "n%u %s, unlike an earlier read", machine->slot,
                   found ? "finds a key of the abandoned history" : "lacks a key");
}

static void answered(void *hint, uint64_t connection, slice_t payload) {
    machine_t *machine = hint;
    forks_t *self = &machine->world->forks;
    const raft_actor_t *raft = world_raft(machine->world, machine->slot);
    const storage_actor_t *storage = world_storage(machine->world, machine->slot);
    answer_t answer;
    world_disconnect(machine->world, connection);
    self->asked[machine->slot] = 0;
    if (!answer_read(payload, &answer) || !raft || !raft->core || !storage || !storage->state)
        return;
    if (!answer.ok && strcmp(answer.code, "KEY_NOT_FOUND") != 0)
        return;
    self->absent &= ~(1U << machine->slot);
    self->kept &= ~(1U << machine->slot);
    if (self->reading >> machine->slot & 1)
        marker_read(machine, answer.ok);
    term_served(machine, state_applied(storage->state), state_applied_term(storage->state));
    if (state_applied(storage->state) > commit_reportable(raft->core))
        return; /* a snapshot has replaced the state and the log, and raft does not know it yet */
    const raft_log_t *log = &raft->core->log;
    for (uint64_t index = log->first - 1; index <= raft_commit(raft->core); index++)
        term_served(machine, index, log_term(log, index));
}

static void broken(void *hint, uint64_t connection) {
    machine_t *machine = hint;
    (void) connection;
    machine->world->forks.asked[machine->slot] = 0;
}

static void marker_ask(world_t *world, uint64_t connection, uint32_t marker, const char *value) {
    char key[32];
    (void) snprintf(key, sizeof key, "marker/%u", marker);
    connection_ask(world, connection, FORKS_MSGID + world->forks.requests++, value ? "put" : "get",
                   key, value);
}

static void ask(machine_t *machine) {
    world_t *world = machine->world;
    forks_t *self = &world->forks;
    listener_t listener = {machine, answered, broken, nullptr};
    const uint64_t connection = world_connect(world, machine->slot, &listener);
    if (!connection)
        return;
    const bool write = stream_chance(&world->random, 300);
    self->asked[machine->slot] = connection;
    self->reading &= ~(1U << machine->slot);
    if (write || !self->marker) {
        connection_ask(world, connection, FORKS_MSGID + self->requests++, write ? "put" : "get",
                       "forks", write ? machine->addr : nullptr);
        return;
    }
    self->reading |= 1U << machine->slot;
    marker_ask(world, connection, self->marker, nullptr);
}

static void marker_written(void *hint, uint64_t connection, slice_t payload) {
    (void) payload;
    world_disconnect(hint, connection);
}

static void marker_lost(void *hint, uint64_t connection) {
    (void) hint, (void) connection;
}

void forks_marker_write(world_t *self) {
    const listener_t listener = {self, marker_written, marker_lost, nullptr};
    const unsigned slot = (unsigned) stream_range(&self->forks.random, 0, WORLD_SLOTS);
    const uint64_t connection = world_connect(self, slot, &listener);
    if (connection)
        marker_ask(self, connection, self->forks.markers, "abandoned");
}

/* Without `voters`, a node that joined in the abandoned history is never called again. */
static bool is_forgotten(const machine_t *machine) {
    const world_t *world = machine->world;
    const unsigned leader = operator_leader(world);
    if (!world->healed || !machine->node || machine->voters || leader == WORLD_SLOTS ||
        !(world->forks.absent >> machine->slot & 1) || !world->counts.rollbacks)
        return false;
    return !config_member(raft_config(world_raft(world, leader)->core), machine->node);
}

/* An only voter cannot prove a fork (actors/raft/fork.c), so the operator has to decide. */
static bool refuses_a_paused_fleet(const world_t *self, const raft_actor_t *raft) {
    const unsigned leader = operator_leader(self);
    return self->healed && raft->problem == RAFT_PROBLEM_REFUSES && leader < WORLD_SLOTS &&
           self->machines[leader].voters && raft_only_voter(world_raft(self, leader)->core);
}

static void forked_replace(machine_t *machine) {
    world_t *world = machine->world;
    if (!(world->forks.absent >> machine->slot & 1))
        world_fail(world, "one history", "n%u stops, though it went on with the quorum",
                   machine->slot);
    world_trace(world, "n%u has another history, and gets an empty disk", machine->slot);
    world->counts.forked++;
    machine_replace(machine, 0);
}

static void forks_step(void *hint, uint64_t argument) {
    world_t *self = hint;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        machine_t *machine = &self->machines[slot];
        const raft_actor_t *raft = world_raft(self, slot);
        const bool stopped =
            raft && (raft->problem == RAFT_PROBLEM_FORKED || refuses_a_paused_fleet(self, raft));
        if (self->forks.accepts)
            accept_watch(machine);
        /* A stopped node is asked for a while, because it must not answer. */
        if (stopped &&
            (self->healed ||
             (self->forks.marker && stream_chance(&self->forks.random, FORKS_REPLACE_IN_1000))))
            forked_replace(machine);
        else if (is_forgotten(machine))
            machine_replace(machine, 0);
        else if (!self->forks.asked[slot] && (!self->healed || self->forks.absent >> slot & 1))
            ask(machine);
    }
    world_event(self, self->now_us + FORKS_STEP_US, forks_step, self, argument);
}

void forks_begin(world_t *self, uint32_t absent) {
    forks_t *forks = &self->forks;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        world_disconnect(self, forks->asked[slot]);
        forks->asked[slot] = 0;
    }
    forks->absent = absent;
    forks->term_count = 0;
    forks->verdict = MARKER_UNREAD;
    if (forks->begun)
        return;
    forks->begun = true;
    checks_end(self->checks);
    users_leave(self->users);
    world_event(self, self->now_us, forks_step, self, 0);
}

/* Whether a quorum of the voters in `config` are no members of the other history. */
static bool quorum_is_apart(const config_t *config, const raft_actor_t *other) {
    size_t apart = 0;
    for (const member_t *at = config->members; at < config->members + config->count; at++)
        apart += at->role == MEMBER_VOTER && other && other->core &&
                 !config_member(raft_config(other->core), at->id);
    return apart > config_voters(config) / 2;
}

static void takeover_watch(world_t *world, const raft_actor_t *raft) {
    forks_t *self = &world->forks;
    for (unsigned slot = 0; slot < WORLD_SLOTS && self->clock_behind && raft->pull.from; slot++) {
        if (!(self->kept >> slot & 1) || world->machines[slot].node != raft->pull.from)
            continue;
        world_trace(world, "n%u sends a snapshot of the abandoned history", slot);
        if (world->schedule->voters &&
            quorum_is_apart(raft_config(raft->core), world_raft(world, slot)))
            endings_split(world, OUTCOME_ABANDONED_HISTORY_RETURNS);
        else if (self->verdict == MARKER_MISSING)
            outcome_accept(world, OUTCOME_ABANDONED_HISTORY_RETURNS);
        self->kept = 0;
        forks_begin(world, UINT32_MAX);
    }
}

void forks_watch(machine_t *machine) {
    world_t *world = machine->world;
    const raft_t *core = machine->processes[ACTOR_RAFT].raft->core;
    if (!core)
        return;
    world->forks.term = MAX_OF(world->forks.term, raft_term(core));
    takeover_watch(world, machine->processes[ACTOR_RAFT].raft);
    if (!core->loss.given_up)
        return;
    world->counts.waits_ended = 1;
    if (world->counts.rollbacks && machine->heals && !raft_leader(core))
        forks_begin(world, UINT32_MAX);
    if (!world->schedule->impatient || !machine->heals ||
        world->counts.outcomes[OUTCOME_WRITES_GIVEN_UP])
        return;
    world_trace(world, "n%u gives up writes that its disk has dropped", machine->slot);
    outcome_accept(world, OUTCOME_WRITES_GIVEN_UP);
    uint32_t absent = 0;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const process_t *raft = world_process(world, slot, ACTOR_RAFT);
        if (slot != machine->slot && (!raft->alive || !raft->ready_us))
            absent |= 1U << slot;
    }
    forks_begin(world, absent);
}

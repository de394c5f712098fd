/* forks.c: runs in which the power-loss wait ends although a disk has dropped acknowledged writes.
 *
 * Drax may lose those writes, so from that moment the checks of the log and of the users' history
 * no longer apply. What must still hold:
 *
 *   "one history"  all nodes that answer a write or a linearizable read have the same log
 *   "service"      the quorum that went on keeps serving (serving.c)
 *   "liveness"     in the end each node has the leader's state, or has stopped and reported that
 *                  its history differs; its operator then gives it an empty disk (settle.c)
 *
 * Owns: the requests that take the users' place, and the log from which they were answered.
 */
#include <string.h>

#include "actors/raft/core/internal.h"
#include "tests/sim/array.h"
#include "tests/sim/world/world_internal.h"

#define FORKS_STEP_US 100000U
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

static void answered(void *hint, uint64_t connection, slice_t payload) {
    machine_t *machine = hint;
    const raft_actor_t *raft = world_raft(machine->world, machine->slot);
    const storage_actor_t *storage = world_storage(machine->world, machine->slot);
    answer_t answer;
    world_disconnect(machine->world, connection);
    machine->world->forks.asked &= ~(1U << machine->slot);
    if (!answer_read(payload, &answer) || !raft || !raft->core || !storage || !storage->state)
        return;
    if (!answer.ok && strcmp(answer.code, "KEY_NOT_FOUND") != 0)
        return;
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
    machine->world->forks.asked &= ~(1U << machine->slot);
}

static void ask(machine_t *machine) {
    world_t *world = machine->world;
    forks_t *self = &world->forks;
    listener_t listener = {machine, answered, broken, NULL};
    uint64_t connection = world_connect(world, machine->slot, &listener);
    if (!connection)
        return;
    bool write = stream_chance(&world->random, 300);
    self->asked |= 1U << machine->slot;
    connection_ask(world, connection, FORKS_MSGID + self->requests++, write ? "put" : "get",
                   "forks", write ? machine->addr : NULL);
}

static void forks_step(void *hint, uint64_t argument) {
    world_t *self = hint;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const raft_actor_t *raft = world_raft(self, slot);
        if (!self->healed && !(self->forks.asked >> slot & 1)) {
            ask(&self->machines[slot]);
        } else if (self->healed && raft && raft->problem == RAFT_PROBLEM_FORKED) {
            if (!(self->forks.absent >> slot & 1))
                world_fail(self, "one history", "n%u stops, though it went on with the quorum",
                           slot);
            self->counts.forked++;
            machine_replace(&self->machines[slot], 0);
        }
    }
    world_event(self, self->now_us + FORKS_STEP_US, forks_step, self, argument);
}

void forks_watch(machine_t *machine) {
    world_t *world = machine->world;
    const raft_t *core = machine->processes[ACTOR_RAFT].raft->core;
    if (!core || !core->loss.given_up)
        return;
    world->counts.waits_ended = 1;
    if (!world->schedule->impatient || !machine->heals || world->counts.writes_given_up)
        return;
    world_trace(world, "n%u gives up writes that its disk has dropped", machine->slot);
    world->counts.writes_given_up = 1;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const process_t *raft = world_process(world, slot, ACTOR_RAFT);
        if (slot != machine->slot && (!raft->alive || !raft->ready_us))
            world->forks.absent |= 1U << slot;
    }
    checks_end(world->checks);
    users_leave(world->users);
    world_event(world, world->now_us, forks_step, world, 0);
}

/* hours.c: simulates idle hours, with only heartbeats, in a few seconds of a run.
 *
 * All clocks jump forward together, each at its own rate, in steps that are shorter than an
 * election timeout. Between two steps the nodes exchange heartbeats. In the end the clocks are
 * minutes apart, as real ones are after weeks, and client sessions have expired. One node is paused
 * from shortly before the start, while it holds requests that the users then retry on other nodes.
 * The users send nothing during these hours. Current faults continue, and later faults are
 * postponed.
 */
#include "tests/sim/world/world_internal.h"

#define HOURS_STEP_US UINT64_C(700000)
/* The node is paused this long before the hours start, so that users retry their requests. */
#define HOURS_BEFORE_US 1000000u

static uint64_t wait_us(const world_t *self) {
    return 1000u + 3u * self->schedule->latency_us + 2u * self->schedule->jitter_us;
}

static void hours_step(void *hint, uint64_t left) {
    world_t *self = hint;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        machine_t *machine = &self->machines[slot];
        machine_clock_jump(machine, HOURS_STEP_US * machine->clock_rate / 1000000u);
    }
    self->passed_us += HOURS_STEP_US;
    if (left > 1)
        world_event(self, self->now_us + wait_us(self), hours_step, self, left - 1);
    else
        world_trace(self, "the hours are over");
}

static void hours_start(void *hint, uint64_t steps) {
    world_t *self = hint;
    users_rest(self->users, self->hours_over_us);
    for (size_t i = 0; i < WORLD_TASKS; i++) /* the operator does not give up meanwhile */
        self->tasks[i].until_us += self->hours_over_us - self->now_us;
    hours_step(self, steps);
}

bool hours_begin(machine_t *still, uint32_t minutes, uint32_t longer_ms) {
    world_t *self = still->world;
    uint64_t steps = minutes * UINT64_C(60000000) / HOURS_STEP_US;
    const gateway_actor_t *gateway = world_gateway(self, still->slot);
    if (self->hours_over_us || !steps || !gateway || !gateway->node.level)
        return false; /* a gateway that has just started cannot measure a pause */
    uint64_t begin_us = self->now_us + HOURS_BEFORE_US;
    self->hours_us = self->now_us;
    self->hours_over_us = begin_us + steps * wait_us(self);
    for (actor_t actor = ACTOR_STORAGE; actor < ACTOR_END; actor++)
        process_pause(&still->processes[actor], self->hours_over_us + UINT64_C(1000) * longer_ms);
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        if (slot != still->slot)
            network_reset(self, still->slot, slot); /* silence is found out */
    self->counts.leaders_paused += operator_leader(self) == still->slot;
    self->counts.sessions_ended += minutes * UINT64_C(60000) > SESSION_IDLE_MS;
    users_ask_twice(self->users, still->slot);
    world_event(self, begin_us, hours_start, self, steps);
    return true;
}

bool hours_pass(const world_t *self) {
    return self->now_us >= self->hours_us && self->now_us < self->hours_over_us;
}

bool hours_put_off(world_t *self, void (*happen)(void *hint, uint64_t argument),
                   uint64_t argument) {
    if (!hours_pass(self))
        return false;
    uint64_t at_us = self->hours_over_us + (self->now_us - self->hours_us);
    world_event(self, at_us, happen, self, argument);
    return true;
}

bool hours_doubted(const machine_t *self) {
    const gateway_actor_t *gateway = self->processes[ACTOR_GATEWAY].gateway;
    return gateway && gateway->node.now_ms < gateway->pause_over_ms;
}

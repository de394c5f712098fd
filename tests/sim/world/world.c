/* world.c: life of a world, its events, and what world.h offers that is not a connection. */
#include <assert.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/array.h"
#include "tests/sim/model/replay.h"
#include "tests/sim/world/world_internal.h"

/* ---- time and chance ---- */

uint64_t world_now_us(const world_t *self) {
    return self->now_us;
}

uint64_t world_clock_us(const world_t *self) {
    return self->now_us + self->passed_us;
}

uint64_t world_wrong_us(const world_t *self, uint64_t time_us) {
    return time_us * self->schedule->drift / 1000000u + self->jumps_us;
}

stream_t world_stream(const world_t *self, uint64_t label) {
    return stream_new(self->schedule->seed, label);
}

uint64_t world_soon(world_t *self, uint64_t low_us, uint64_t high_us) {
    return self->now_us + stream_range(&self->random, low_us, high_us);
}

void world_event(world_t *self, uint64_t at_us, void (*happen)(void *hint, uint64_t argument),
                 void *hint, uint64_t argument) {
    event_t event = {.at_us = at_us > self->now_us ? at_us : self->now_us,
                     .happen = happen,
                     .hint = hint,
                     .argument = argument};
    events_add(&self->events, &event);
}

void world_event_owning(world_t *self, uint64_t at_us,
                        void (*happen)(void *hint, uint64_t argument), void (*discard)(void *hint),
                        void *hint) {
    event_t event = {.at_us = at_us > self->now_us ? at_us : self->now_us,
                     .happen = happen,
                     .discard = discard,
                     .hint = hint};
    events_add(&self->events, &event);
}

typedef struct user_timer {
    world_timer_fn *fire;
    void *hint;
} user_timer_t;

static void timer_happen(void *hint, uint64_t argument) {
    (void) argument;
    user_timer_t timer = *(user_timer_t *) hint;
    free(hint);
    timer.fire(timer.hint);
}

void world_timer(world_t *self, uint64_t at_us, world_timer_fn *fire, void *hint) {
    user_timer_t *timer = malloc(sizeof *timer);
    if (!timer)
        abort();
    *timer = (user_timer_t){fire, hint};
    world_event_owning(self, at_us, timer_happen, free, timer);
}

/* ---- white box ---- */

const struct storage_actor *world_storage(const world_t *self, unsigned slot) {
    return world_strange(self, slot) ? NULL : world_process(self, slot, ACTOR_STORAGE)->storage;
}

const struct raft_actor *world_raft(const world_t *self, unsigned slot) {
    return world_strange(self, slot) ? NULL : world_process(self, slot, ACTOR_RAFT)->raft;
}

const struct gateway_actor *world_gateway(const world_t *self, unsigned slot) {
    return world_strange(self, slot) ? NULL : world_process(self, slot, ACTOR_GATEWAY)->gateway;
}

bool world_strange(const world_t *self, unsigned slot) {
    return self->machines[slot].stranger.own || self->machines[slot].twin;
}

bool world_differs(const world_t *self, unsigned slot) {
    return self->machines[slot].differs;
}

unsigned world_disk(const world_t *self, unsigned slot) {
    return self->machines[slot].disks;
}

uint64_t world_life(const world_t *self, unsigned slot, actor_t actor) {
    return self->machines[slot].processes[actor].life;
}

uint64_t world_awake_ms(const world_t *self, unsigned slot, actor_t actor) {
    const process_t *process = &self->machines[slot].processes[actor];
    uint64_t to_come_us = process->paused_us > self->now_us ? process->paused_us - self->now_us : 0;
    return (self->now_us + to_come_us - process->pauses_us) / 1000u;
}

struct checks *world_checks(const world_t *self) {
    return self->checks;
}

/* ---- telling ---- */

bool world_tracing(const world_t *self) {
    return self->options.trace != NULL;
}

void world_trace(world_t *self, const char *format, ...) {
    if (!self->options.trace || self->ending)
        return;
    va_list arguments;
    va_start(arguments, format);
    fprintf(self->options.trace, "%2llu.%06llu ", (unsigned long long) (self->now_us / 1000000u),
            (unsigned long long) (self->now_us % 1000000u));
    vfprintf(self->options.trace, format, arguments);
    fputc('\n', self->options.trace);
    va_end(arguments);
}

void world_mix(world_t *self, uint64_t fact) {
    uint64_t mixed = (self->hash ^ fact) * UINT64_C(0x9fb21c651e98df25);
    self->hash = mixed ^ mixed >> 32;
}

void world_fail(world_t *self, const char *check, const char *format, ...) {
    if (self->failed)
        return;
    self->failed = true;
    va_list arguments;
    va_start(arguments, format);
    (void) snprintf(self->check, sizeof self->check, "%s", check);
    (void) vsnprintf(self->text, sizeof self->text, format, arguments);
    va_end(arguments);
    world_trace(self, "VIOLATION %s: %s", self->check, self->text);
}

bool world_failed(const world_t *self) {
    return self->failed;
}

/* ---- life ---- */

#define WORLD_START_US 200000u

static void world_init(world_t *self, const schedule_t *schedule, const run_options_t *options) {
    self->options = *options;
    self->schedule = schedule;
    self->random = stream_new(schedule->seed, 1);
    self->damage = stream_new(schedule->seed, 2);
    self->fleet.random = stream_new(schedule->seed, 53);
    self->forks.random = stream_new(schedule->seed, 55);
    self->checks = checks_new(self);
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        machine_init(self, slot);
    network_init(self);
    self->machines[0].founds = !schedule->listed;
    for (unsigned slot = 0; slot < schedule->nodes; slot++)
        machine_start(&self->machines[slot], slot || schedule->listed
                                                 ? stream_range(&self->random, 1, WORLD_START_US)
                                                 : 0);
    const bool roams = schedule_has(schedule, FAULT_ROAM);
    users_options_t users = {.slots = WORLD_SLOTS,
                             .users = schedule->users + schedule->keyed + roams,
                             .roams = roams,
                             .keyed = schedule->keyed,
                             .extended = schedule->extended,
                             .pause_us = schedule->pause_us,
                             .broken_on_test = options->broken_on_test};
    self->users = users_new(self, &users);
    faults_plan(self);
    serving_begin(self);
}

static void world_clear(world_t *self) {
    self->ending = true;
    events_clear(&self->events);
    settle_clear(self);
    serving_clear(self);
    free(self->forks.terms);
    free(self->fleet.records);
    free(self->fleet.removed.items);
    free(self->fleet.last_calls.items);
    free(self->fleet.released.items);
    users_destroy(&self->users);
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        machine_clear(&self->machines[slot]);
    checks_destroy(&self->checks);
    connections_clear(self);
    for (size_t i = 0; i < WORLD_STALE; i++)
        frames_clear(&self->stale[i].frames);
    frames_clear(&self->frames);
}

/* The process whose turn is next, of several the one with the lowest place. */
static size_t process_next(const world_t *self) {
    uint64_t next_us = UINT64_MAX;
    for (size_t i = 0; i < WORLD_PROCESSES; i++)
        next_us = self->due_us[i] < next_us ? self->due_us[i] : next_us;
    size_t next = 0;
    while (self->due_us[next] != next_us)
        next++;
    return next;
}

/* One event or one turn; at equal times the event. False: nothing will ever happen again. */
static bool world_step(world_t *self) {
    size_t next = process_next(self);
    uint64_t due_us = self->due_us[next];
    event_t event;
    if (self->events.count && self->events.items[0].at_us <= due_us) {
        (void) events_next(&self->events, &event);
        self->now_us = event.at_us;
        event.happen(event.hint, event.argument);
        return true;
    }
    if (due_us == UINT64_MAX)
        return false;
    self->now_us = due_us;
    process_turn(world_process(self, (unsigned) (next / WORLD_ACTORS),
                               (actor_t) (ACTOR_STORAGE + next % WORLD_ACTORS)));
    return true;
}

static void world_run(world_t *self) {
    while (!self->failed && !self->settled && world_step(self))
        if (++self->steps == self->options.steps_max)
            break;
}

uint64_t world_other(const schedule_t *schedule, unsigned slot, disk_t *out) {
    world_t *self = array_new(1, sizeof *self);
    world_init(self, schedule, &(run_options_t){0});
    world_run(self);
    assert(!self->failed);
    uint64_t cluster = world_raft(self, slot)->cluster;
    disk_copy(out, self->machines[slot].disk);
    world_clear(self);
    free(self);
    return cluster;
}

void run(const schedule_t *schedule, const run_options_t *options, run_result_t *out) {
    world_t *self = calloc(1, sizeof *self);
    if (!self)
        abort();
    world_init(self, schedule, options);
    world_run(self);
    *out = (run_result_t){
        .failed = self->failed, .at_us = self->now_us, .hash = self->hash, .counts = self->counts};
    memcpy(out->check, self->check, sizeof out->check);
    memcpy(out->text, self->text, sizeof out->text);
    out->counts.runs = 1;
    for (fault_kind_t kind = 0; kind < FAULT_KINDS; kind++)
        out->counts.struck[kind] = self->counts.faults[kind] != 0;
    out->counts.steps = self->steps;
    out->counts.simulated_us = self->now_us;
    out->counts.operations = users_operations(self->users);
    out->counts.fleets = self->schedule->voters != 0;
    out->counts.fleets_named = self->schedule->named;
    out->counts.fleets_large = self->schedule->members_max != 0;
    out->counts.fleets_mixed = self->schedule->other_slots != 0;
    out->counts.fleet_steps = self->schedule->voters ? self->steps : 0;
    const replay_t *replay = checks_replay(self->checks);
    out->counts.raised = !self->counts.upgrades && replay_began_below(replay, CLUSTER_VERSION_6) &&
                         replay_level(replay) >= CLUSTER_VERSION_6;
    out->counts.keyed = self->schedule->keyed;
    out->counts.keyed_elections = self->schedule->keyed ? out->counts.elections : 0;
    history_rights_t rights = users_rights(self->users);
    out->counts.revoked = rights.revoked;
    out->counts.denied = rights.denied;
    history_locks_t locks = users_locks(self->users);
    out->counts.granted = locks.granted;
    out->counts.handed_on = locks.handed_on;
    out->counts.refused = locks.refused;
    out->counts.fenced = locks.fenced;
    world_clear(self);
    free(self);
}

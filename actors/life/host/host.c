/* host.c: see host.h. */
#include "actors/life/host/host.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "broker/base/clock.h"
#include "broker/base/minmax.h"
#include "broker/error.h"

/* Only its atomic fields may be used outside its turns. */
typedef struct hosted {
    host_t *host;
    size_t index;
    life_t *life;
    host_stop_t stop; /* that it has followed */
    unsigned reloads; /* likewise */
    int code;         /* that has ended its loop */
    _Atomic host_phase_t phase;
    atomic_bool ready;
    _Atomic uint64_t turn_ms;
} hosted_t;

struct host {
    host_options_t options;
    scheduler_t *scheduler;
    link_queue_t *queues[ACTOR_END];
    hosted_t actors[HOSTED_COUNT];
    _Atomic host_stop_t stop;
    atomic_bool failed;
    atomic_uint reloads;
};

static constexpr next_turn_t NEXT_PHASE = {.due_ms = 0, .risk = RISK_ANY};

/* ---- orders ---- */

void host_stop(host_t *self, host_stop_t level) {
    host_stop_t known = self->stop;
    while (known < level && !atomic_compare_exchange_weak(&self->stop, &known, level))
        ;
    scheduler_wake_all(self->scheduler);
}

void host_keys_reload(host_t *self) {
    self->reloads++;
    scheduler_wake_all(self->scheduler);
}

/* Invariant 2. */
static host_stop_t stop_due(const hosted_t *self) {
    const host_t *host = self->host;
    const host_stop_t level = host->stop;
    if (host->failed || level == STOP_FORCED)
        return MAX_OF(level, STOP_HURRIED);
    const bool is_next = self->index == 0 || host_phase(host, self->index - 1) == LIFE_ENDED;
    return is_next ? level : STOP_NONE;
}

static int orders_follow(void *hint, uint64_t now_ms) {
    hosted_t *self = hint;
    const unsigned reloads = self->host->reloads;
    const host_stop_t stop = stop_due(self);
    if (reloads != self->reloads)
        life_keys_reload(self->life);
    self->reloads = reloads;
    if (stop == self->stop)
        return 0;
    self->stop = stop;
    if (stop == STOP_LINGERING && self->index == HOSTED_GATEWAY)
        life_linger(self->life, now_ms);
    else
        life_stop(self->life, stop >= STOP_HURRIED, now_ms);
    return stop == STOP_FORCED ? LOOP_DONE : 0;
}

/* ---- what a life reports ---- */

/* The other actors may be waiting for this change too. */
static void change_tell(host_t *self) {
    self->options.changed(self->options.hint);
    scheduler_wake_all(self->scheduler);
}

static void ready_note(void *hint) {
    hosted_t *self = hint;
    self->ready = true;
    change_tell(self->host);
}

static void busy_note(void *hint) {
    hosted_t *self = hint;
    const uint64_t now_ms = clock_now_ms();
    stats_t *stats = self->host->options.lives[self->index].stats;
    if (stats)
        metric_set(&stats->actors[HOSTED_ACTORS[self->index]].turn_ms, now_ms);
    self->turn_ms = now_ms;
    scheduler_cover(self->host->scheduler);
}

static void failure_tell(hosted_t *self, int rc, bool ran, const char *why) {
    host_t *host = self->host;
    host->options.failed(host->options.hint, self->index, rc, ran, why[0] ? why : error_text(rc));
    host->failed = true;
    scheduler_wake_all(host->scheduler);
}

/* ---- a turn in each phase ---- */

static next_turn_t actor_make(hosted_t *self) {
    host_t *host = self->host;
    char detail[LIMIT_PATH_BYTES + LIMIT_PROBLEM_BYTES];
    int rc = life_new(&self->life, &host->options.lives[self->index], detail, sizeof detail);
    if (rc == 0)
        rc = loop_add_polled(life_loop(self->life), orders_follow, self);
    if (rc)
        failure_tell(self, rc, false, detail);
    self->phase = rc ? LIFE_ENDING : LIFE_MADE;
    change_tell(host);
    return NEXT_PHASE;
}

static next_turn_t actor_begin(hosted_t *self) {
    host_t *host = self->host;
    /* Invariant 1. The phases are read first, because an actor fails before it leaves ABSENT. */
    if (host_phase(host, HOSTED_GATEWAY) == LIFE_ABSENT ||
        host_phase(host, HOSTED_RAFT) == LIFE_ABSENT)
        return (next_turn_t){PLAN_NEVER, RISK_ANY};
    const bool waits = self->index == HOSTED_GATEWAY && !host_was_ready(host, HOSTED_STORAGE) &&
                       host->options.lives[HOSTED_GATEWAY].closed_time_runs;
    if (host->failed || (waits && host->stop != STOP_NONE)) {
        self->phase = LIFE_ENDING;
        return NEXT_PHASE;
    }
    if (waits)
        return (next_turn_t){host->options.gateway_waits(host->options.hint, clock_now_ms()),
                             RISK_ANY};
    self->code = scheduler_watch(host->scheduler, self->index, loop_fd(life_loop(self->life)));
    self->turn_ms = clock_now_ms();
    self->phase = self->code ? LIFE_ENDING : LIFE_RUNNING;
    return NEXT_PHASE;
}

/* A program's thread cannot leave a disk that hangs. So it takes storage's turn only while that is
 * quick, and only if the node has no ports, where this gains most. */
static risk_t risk_of(const hosted_t *self) {
    if (self->index != HOSTED_STORAGE)
        return RISK_NONE;
    const bool portless = self->host->options.lives[self->index].closed_time_runs;
    return portless && life_storage_is_quick(self->life) ? RISK_SYNC : RISK_ANY;
}

static next_turn_t actor_run(hosted_t *self, bool looks) {
    uint64_t due_ms;
    self->code = life_step(self->life, looks, &due_ms);
    if (self->code) {
        self->phase = LIFE_ENDING;
        return NEXT_PHASE;
    }
    const uint64_t every_ms = self->host->options.turn_every_ms;
    if (every_ms) {
        self->turn_ms = clock_now_ms();
        due_ms = MIN_OF(due_ms, self->turn_ms + every_ms);
    }
    return (next_turn_t){due_ms, risk_of(self)};
}

static next_turn_t actor_end(hosted_t *self) {
    host_t *host = self->host;
    if (self->code < 0)
        failure_tell(self, self->code, true, life_failure(self->life, self->code));
    if (self->life)
        scheduler_unwatch(host->scheduler, loop_fd(life_loop(self->life)));
    life_destroy(&self->life);
    self->phase = LIFE_ENDED;
    change_tell(host);
    return (next_turn_t){PLAN_NEVER, RISK_ENDED};
}

static next_turn_t turn_take(void *hint, size_t actor, bool looks) {
    hosted_t *self = &((host_t *) hint)->actors[actor];
    switch (self->phase) {
    case LIFE_ABSENT:
        return actor_make(self);
    case LIFE_MADE:
        return actor_begin(self);
    case LIFE_RUNNING:
        return actor_run(self, looks);
    default:
        return actor_end(self);
    }
}

static bool has_mail(void *hint, size_t actor) {
    const host_t *self = hint;
    return host_phase(self, actor) == LIFE_RUNNING &&
           !link_queue_is_empty(self->queues[HOSTED_ACTORS[actor]]);
}

/* ---- for the owner ---- */

host_stop_t host_stop_level(const host_t *self) {
    return self->stop;
}

host_phase_t host_phase(const host_t *self, size_t actor) {
    return self->actors[actor].phase;
}

bool host_has_reached(const host_t *self, host_phase_t phase) {
    for (size_t i = 0; i < HOSTED_COUNT; i++)
        if (host_phase(self, i) < phase)
            return false;
    return true;
}

bool host_was_ready(const host_t *self, size_t actor) {
    for (size_t i = 0; i < HOSTED_COUNT; i++)
        if ((i == actor || actor == HOSTED_COUNT) && !self->actors[i].ready)
            return false;
    return true;
}

uint64_t host_turn_ms(const host_t *self, size_t actor) {
    return host_phase(self, actor) == LIFE_ENDED ? 0 : self->actors[actor].turn_ms;
}

scheduler_t *host_scheduler(host_t *self) {
    return self->scheduler;
}

int host_new(host_t **out, const host_options_t *options) {
    host_t *self = *out = calloc(1, sizeof *self);
    if (!self)
        return DRAX_ENOMEM;
    self->options = *options;
    int rc = scheduler_new(&self->scheduler, &(scheduler_options_t){turn_take, has_mail, self});
    for (size_t i = 0; rc == 0 && i < HOSTED_COUNT; i++) {
        self->actors[i].host = self;
        self->actors[i].index = i;
        life_options_t *life = &self->options.lives[i];
        life->queues = self->queues;
        life->ready = ready_note;
        life->busy = busy_note;
        life->hint = &self->actors[i];
        rc = link_queue_new(&self->queues[HOSTED_ACTORS[i]]);
    }
    if (rc)
        host_destroy(out);
    return rc;
}

void host_destroy(host_t **self_p) {
    host_t *self = *self_p;
    *self_p = nullptr;
    if (!self)
        return;
    for (size_t i = 0; i < HOSTED_COUNT; i++)
        link_queue_destroy(&self->queues[HOSTED_ACTORS[i]]);
    scheduler_destroy(&self->scheduler);
    free(self);
}

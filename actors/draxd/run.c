#include "actors/draxd/run.h"

#include <signal.h>
#include <sys/prctl.h>
#include <zmq.h>

#include "actors/draxd/memory.h"
#include "actors/draxd/pid.h"
#include "actors/draxd/process.h"
#include "actors/draxd/watchdog.h"
#include "actors/life/life.h"
#include "broker/base/clock.h"
#include "broker/error.h"

typedef struct run {
    settings_t *settings;
    life_t *life;
    stats_actor_t *figures; /* NULL: nothing is counted */
    const stats_t *stats;   /* of all actors; likewise */
    actor_t actor;
    zap_t *zap;
    int signal_fd;
    notify_t notify;
    watchdog_t watchdog;
    uint64_t node_bytes, memory_bytes; /* the node's memory limit, and this actor's share */
    memory_t memory;
} run_t;

static int signal_read(void *hint, uint64_t now_ms) {
    run_t *self = hint;
    for (int number; (number = process_signal_next(self->signal_fd)) != 0;) {
        if (number == SIGHUP) {
            life_keys_reload(self->life);
            continue;
        }
        notify_state(&self->notify, "STOPPING=1");
        life_stop(self->life, now_ms);
    }
    return 0;
}

static int beat_turn(void *hint, uint64_t now_ms) {
    run_t *self = hint;
    notify_turn(&self->notify);
    watchdog_turn(&self->watchdog, &self->notify, now_ms);
    return 0;
}

static int memory_look(void *hint, uint64_t now_ms) {
    run_t *self = hint;
    if (now_ms < memory_deadline(&self->memory))
        return 0;
    if (self->stats)
        self->memory.borrowed = memory_loan(self->actor, self->node_bytes, self->stats);
    memory_turn(&self->memory, now_ms);
    if (self->figures) {
        metric_set(&self->figures->memory_bytes, self->memory.present);
        metric_set(&self->figures->resident_bytes, self->memory.resident);
        metric_set(&self->figures->memory_most_bytes, self->memory.most + self->memory.borrowed);
    }
    return 0;
}

static uint64_t memory_look_deadline(const void *hint, uint64_t now_ms) {
    const run_t *self = hint;
    (void) now_ms;
    return memory_deadline(&self->memory);
}

/* Within a turn that takes long. */
static void busy(void *hint) {
    const run_t *self = hint;
    if (self->figures)
        metric_set(&self->figures->turn_ms, clock_now_ms());
    (void) beat_turn(hint, clock_now_ms());
    (void) memory_look(hint, clock_now_ms());
}

static uint64_t beat_deadline(const void *hint, uint64_t now_ms) {
    const run_t *self = hint;
    (void) now_ms;
    return self->watchdog.interval_ms ? self->watchdog.next_ms : UINT64_MAX;
}

static void ready(void *hint) {
    run_t *self = hint;
    process_ready_fd(self->settings);
    notify_state(&self->notify, "READY=1");
}

static int run_life(run_t *self, actor_t actor, void *context, const log_t *log) {
    char detail[512] = "";
    life_options_t options = {.actor = actor,
                              .settings = self->settings,
                              .log = log,
                              .stats = stats_inherit(),
                              .context = context,
                              .zap = self->zap,
                              .home = ".",
                              .memory_bytes = self->memory_bytes,
                              .ready = ready,
                              .busy = busy,
                              .hint = self};
    self->figures = options.stats ? &options.stats->actors[actor] : NULL;
    self->stats = options.stats;
    int rc = life_new(&self->life, &options, detail, sizeof detail);
    if (rc == 0)
        rc = loop_add(life_loop(self->life), NULL, self->signal_fd, signal_read, self);
    if (rc == 0)
        rc = loop_each_turn(life_loop(self->life), beat_turn, beat_deadline, self);
    if (rc == 0)
        rc = loop_each_turn(life_loop(self->life), memory_look, memory_look_deadline, self);
    if (rc)
        log_error(log, "cannot start: %s", detail[0] ? detail : error_text(rc));
    if (rc == 0)
        rc = life_run(self->life);
    life_destroy(&self->life);
    return rc;
}

int run_actor(actor_t actor, settings_t *settings, const log_t *log) {
    if (!process_parent_tie())
        return EXIT_SOFTWARE;
    run_t self = {.settings = settings,
                  .actor = actor,
                  .node_bytes = memory_for_actors(memory_group_limit(""), settings->etcd[0]),
                  .signal_fd = process_signals(SIGHUP),
                  .notify = notify_open(),
                  .watchdog = watchdog_asked()};
    pid_cache();
    process_name_set(log->actor);
    process_files_raise();
    self.memory_bytes = memory_share(actor, self.node_bytes);
    self.memory = memory_allow(self.memory_bytes, log);
    if (actor != ACTOR_STORAGE) /* a large page would be touched with the first byte of a frame */
        (void) prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0);
    int code = process_home(settings, log);
    if (code)
        return code;
    code = process_lock_actor(actor, settings, log);
    if (code)
        return code;
    void *context = self.signal_fd < 0 ? NULL : life_context_new(actor == ACTOR_GATEWAY);
    bool needs_zap = actor == ACTOR_GATEWAY || (settings->key[0] && actor == ACTOR_RAFT);
    if (!context || (needs_zap && zap_new(&self.zap, context) != 0)) {
        log_error(log, "cannot start: out of file descriptors or memory");
        return EXIT_SOFTWARE;
    }
    int rc = run_life(&self, actor, context, log);
    zmq_ctx_term(context);
    zap_destroy(&self.zap);
    return process_exit_code(rc);
}

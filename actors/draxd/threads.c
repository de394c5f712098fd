/* threads.c: see threads.h. */
#include "actors/draxd/threads.h"

#include <signal.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <unistd.h>
#include <zmq.h>

#include "actors/draxd/actor_thread.h"
#include "actors/draxd/memory.h"
#include "actors/draxd/pid.h"
#include "actors/draxd/process.h"
#include "actors/draxd/watchdog.h"
#include "broker/base/minmax.h"

#define THREAD_COUNT 3

static const actor_t stopping_order[THREAD_COUNT] = {ACTOR_GATEWAY, ACTOR_RAFT, ACTOR_STORAGE};

typedef enum { THREADS_STARTING, THREADS_READY, THREADS_STOPPING } threads_phase_t;

typedef struct threads {
    settings_t *settings;
    life_options_t shared; /* the options that are the same for all actors */
    actor_thread_t actors[THREAD_COUNT];
    link_queue_t *queues[ACTOR_END];
    loop_t *loop;
    int signal_fd, wake_fd;
    notify_t notify;
    watchdog_t watchdog;
    memory_t memory;
    threads_phase_t phase;
} threads_t;

/* ---- while the actors run ---- */

static int actors_check(void *hint, uint64_t now_ms) {
    threads_t *self = hint;
    bool ready = true;
    (void) now_ms;
    for (size_t i = 0; i < THREAD_COUNT; i++) {
        ready = ready && self->actors[i].ready;
        if (self->actors[i].ended)
            self->phase = THREADS_STOPPING;
    }
    if (ready && self->phase == THREADS_STARTING) {
        self->phase = THREADS_READY;
        process_ready_fd(self->settings);
        notify_state(&self->notify, "READY=1");
    }
    if (self->phase != THREADS_STOPPING)
        return 0;
    for (size_t i = 0; i < THREAD_COUNT; i++)
        if (!self->actors[i].ended) {
            actor_thread_order(&self->actors[i], ORDER_STOP);
            return 0;
        }
    return LOOP_DONE;
}

static int signal_read(void *hint, uint64_t now_ms) {
    threads_t *self = hint;
    for (int number; (number = process_signal_next(self->signal_fd)) != 0;) {
        if (number == SIGHUP) {
            for (size_t i = 0; i < THREAD_COUNT; i++)
                actor_thread_order(&self->actors[i], ORDER_KEYS_RELOAD);
        } else if (self->phase != THREADS_STOPPING) {
            self->phase = THREADS_STOPPING;
            notify_state(&self->notify, "STOPPING=1");
        }
    }
    return actors_check(self, now_ms);
}

/* Whether all actors are making progress. An actor that is still opening its disk is not checked,
 * just as when it runs as a process. */
static bool actors_turning(const threads_t *self, uint64_t now_ms) {
    for (size_t i = 0; i < THREAD_COUNT; i++) {
        const actor_thread_t *thread = &self->actors[i];
        if (thread->turn_ms && !thread->ended &&
            now_ms > thread->turn_ms + 2 * thread->heartbeat_ms)
            return false;
    }
    return true;
}

static int threads_turn(void *hint, uint64_t now_ms) {
    threads_t *self = hint;
    notify_turn(&self->notify);
    if (actors_turning(self, now_ms))
        watchdog_turn(&self->watchdog, &self->notify, now_ms);
    memory_turn(&self->memory, now_ms);
    for (size_t i = 0; self->shared.stats && i < THREAD_COUNT; i++) {
        stats_actor_t *metrics = &self->shared.stats->actors[stopping_order[i]];
        metric_set(&metrics->memory_bytes, self->memory.present);
        metric_set(&metrics->resident_bytes, i ? 0 : self->memory.resident);
        metric_set(&metrics->memory_most_bytes, self->memory.most);
    }
    return 0;
}

static uint64_t threads_deadline(const void *hint, uint64_t now_ms) {
    const threads_t *self = hint;
    uint64_t heartbeat_ms = self->actors[0].heartbeat_ms, check_ms = memory_deadline(&self->memory);
    return heartbeat_ms ? MIN_OF(now_ms + heartbeat_ms, check_ms) : check_ms;
}

/* ---- starting and stopping ---- */

static bool threads_open(threads_t *self) {
    life_options_t *shared = &self->shared;
    shared->context = life_context_new(true);
    self->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    for (size_t i = 0; i < THREAD_COUNT; i++)
        if (link_queue_new(&self->queues[stopping_order[i]]) != 0)
            return false;
    return shared->context && zap_new(&shared->zap, shared->context) == 0 &&
           loop_new(&self->loop) == 0 &&
           loop_add(self->loop, NULL, self->signal_fd, signal_read, self) == 0 &&
           loop_add_bell(self->loop, self->wake_fd, actors_check, self) == 0 &&
           loop_each_turn(self->loop, threads_turn, threads_deadline, self) == 0;
}

static bool actors_start(threads_t *self) {
    uint64_t node_bytes = memory_for_actors(memory_group_limit(""), self->settings->etcd[0]);
    uint64_t bytes = 0;
    for (size_t i = 0; i < THREAD_COUNT; i++) {
        actor_thread_t *thread = &self->actors[i];
        thread->options = self->shared;
        thread->options.actor = stopping_order[i];
        thread->options.memory_bytes = memory_share(stopping_order[i], node_bytes);
        thread->heartbeat_ms = (self->watchdog.interval_ms + 3) / 4;
        thread->owner_wake_fd = self->wake_fd;
        bytes += thread->options.memory_bytes;
    }
    self->memory = memory_allow(bytes, self->shared.log);
    for (size_t i = THREAD_COUNT; i-- > 0;)
        if (!actor_thread_start(&self->actors[i]))
            return false;
    return true;
}

static void threads_close(threads_t *self) {
    for (size_t i = 0; i < THREAD_COUNT; i++)
        actor_thread_join(&self->actors[i]);
    for (size_t i = 0; i < THREAD_COUNT; i++)
        link_queue_destroy(&self->queues[stopping_order[i]]);
    (void) zmq_ctx_term(self->shared.context);
    zap_destroy(&self->shared.zap);
    loop_destroy(&self->loop);
}

int threads_run(settings_t *settings, const log_t *log) {
    if (!process_parent_tie())
        return EXIT_SOFTWARE;
    threads_t self = {.settings = settings,
                      .shared = {.settings = settings,
                                 .log = log,
                                 .stats = stats_inherit(),
                                 .home = ".",
                                 .queues = self.queues},
                      .signal_fd = process_signals(SIGHUP),
                      .notify = notify_open(),
                      .watchdog = watchdog_asked()};
    pid_cache();
    process_name_set(log->actor);
    process_files_raise();
    (void) prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0); /* as run.c does for the gateway */
    int code = process_home(settings, log);
    for (size_t i = 0; code == 0 && i < THREAD_COUNT; i++)
        code = process_lock_actor(stopping_order[i], settings, log);
    if (code)
        return code;
    if (!threads_open(&self) || !actors_start(&self) || loop_run(self.loop) != LOOP_DONE) {
        log_error(log, "cannot go on: out of file descriptors, threads or memory");
        _exit(EXIT_SOFTWARE); /* other threads may still be running */
    }
    threads_close(&self);
    return 0;
}

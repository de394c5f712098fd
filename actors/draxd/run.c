#include "actors/draxd/run.h"

#include <poll.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <unistd.h>
#include <zmq.h>

#include "actors/draxd/disk_wait.h"
#include "actors/draxd/home_wait.h"
#include "actors/draxd/memory.h"
#include "actors/draxd/pid.h"
#include "actors/draxd/process.h"
#include "actors/draxd/watchdog.h"
#include "actors/life/host/host.h"
#include "broker/base/clock.h"
#include "broker/base/minmax.h"
#include "broker/error.h"
#include "broker/thread.h"
#include "store/home/claim.h"
#include "store/home/prepare.h"

typedef struct run {
    /* These do not change while threads run. */
    settings_t *settings;
    const extra_port_t *etcd_port; /* may be NULL */
    log_t log;
    stats_t *stats; /* NULL: nothing is counted */
    void *context;
    zap_t *zap;
    int signal_fd, wake_fd;
    uint64_t node_bytes;   /* the memory limit of the node's three actors */
    uint64_t least_loan;   /* for the etcd port's connections */
    uint64_t heartbeat_ms; /* the maximum time between two turns of an actor; 0 for no limit */
    bool threaded;
    bool supervised; /* by draxd, which has passed `anchor` */
    size_t count;
    actor_t actors[HOSTED_COUNT];
    log_t logs[HOSTED_COUNT];
    host_t *host; /* if threaded */
    life_t *life; /* otherwise */

    home_anchor_t anchor;
    atomic_bool home_lost;    /* storage has lost its directory */
    _Atomic uint64_t turn_ms; /* of a single actor's last turn; 0 before the first */

    bool announced; /* its readiness */
    bool signalled; /* to stop */
    notify_t notify;
    watchdog_t watchdog;
    memory_t memory;
} run_t;

/* ---- the main thread ---- */

static void ready_announce(void *hint) {
    run_t *self = hint;
    if (self->announced || self->signalled)
        return;
    self->announced = true;
    if (!self->supervised && self->actors[0] == ACTOR_GATEWAY)
        process_ready_log(self->settings, &self->log);
    process_ready_fd(self->settings);
    notify_state(&self->notify, "READY=1");
}

static void stop_order(run_t *self, int signal_number, uint64_t now_ms) {
    if (!self->signalled)
        notify_state(&self->notify, "STOPPING=1");
    self->signalled = true;
    /* The stop of a gateway that runs alone is not that of its node, so it skips the stop-wait. */
    if (self->threaded)
        host_stop(self->host, signal_number == SIGINT ? STOP_HURRIED : STOP_ORDERLY);
    else
        life_stop(self->life, signal_number == SIGINT || !self->supervised, now_ms);
}

static int signal_read(void *hint, uint64_t now_ms) {
    run_t *self = hint;
    for (int number; (number = process_signal_next(self->signal_fd)) != 0;) {
        if (number != SIGHUP)
            stop_order(self, number, now_ms);
        else if (self->threaded)
            host_keys_reload(self->host);
        else
            life_keys_reload(self->life);
    }
    return 0;
}

static bool is_late(const run_t *self, uint64_t turn_ms, uint64_t now_ms) {
    return turn_ms && now_ms > turn_ms + 2 * self->heartbeat_ms;
}

/* An actor that is still opening its disk is not checked, and neither is such a process. */
static bool threads_turning(const run_t *self, uint64_t now_ms) {
    for (size_t i = 0; i < HOSTED_COUNT; i++) {
        if (!is_late(self, host_turn_ms(self->host, i), now_ms))
            continue;
        if (i != HOSTED_STORAGE || !disk_wait_check(self->stats, now_ms))
            return false;
    }
    return true;
}

static void memory_check(run_t *self, uint64_t now_ms) {
    if (self->stats && !self->threaded)
        self->memory.borrowed = memory_loan(self->actors[0], self->node_bytes, self->stats);
    self->memory.borrowed = MAX_OF(self->memory.borrowed, self->least_loan);
    memory_turn(&self->memory, now_ms);
    for (size_t i = 0; self->stats && i < self->count; i++) {
        stats_actor_t *metrics = &self->stats->actors[self->actors[i]];
        metric_set(&metrics->memory_bytes, self->memory.present);
        if (i == 0)
            memory_publish(&self->memory, metrics);
        metric_set(&metrics->memory_most_bytes, self->memory.most + self->memory.borrowed);
    }
}

static int run_turn(void *hint, uint64_t now_ms) {
    run_t *self = hint;
    notify_turn(&self->notify);
    atomic_store_explicit(&self->turn_ms, now_ms, memory_order_relaxed);
    if (!self->threaded || (self->heartbeat_ms && threads_turning(self, now_ms)))
        watchdog_turn(&self->watchdog, &self->notify, now_ms);
    if (now_ms >= memory_deadline(&self->memory))
        memory_check(self, now_ms);
    return 0;
}

static uint64_t run_deadline(const void *hint, uint64_t now_ms) {
    const run_t *self = hint;
    /* While a thread hangs, the time for the next heartbeat is in the past. */
    uint64_t beat_ms = self->threaded ? now_ms + self->heartbeat_ms : self->watchdog.next_ms;
    uint64_t check_ms = memory_deadline(&self->memory);
    return self->watchdog.interval_ms ? MIN_OF(beat_ms, check_ms) : check_ms;
}

static int run_attach(run_t *self, loop_t *loop) {
    int rc = loop_add(loop, NULL, self->signal_fd, signal_read, self);
    return rc ? rc : loop_each_turn(loop, run_turn, run_deadline, self);
}

/* ---- an actor ---- */

static life_options_t life_options(run_t *self, size_t index) {
    const actor_t actor = self->actors[index];
    self->logs[index] = settings_log(self->settings, actor_name(actor));
    return (life_options_t){.actor = actor,
                            .settings = self->settings,
                            .log = &self->logs[index],
                            .stats = self->stats,
                            .context = self->context,
                            .zap = self->zap,
                            .home = ".",
                            .anchor = &self->anchor,
                            .memory_bytes = memory_share(actor, self->node_bytes),
                            .extra_port = actor == ACTOR_GATEWAY ? self->etcd_port : NULL};
}

static void actor_failed(void *hint, size_t index, int rc, bool ran, const char *why) {
    run_t *self = hint;
    if (!ran)
        log_error(&self->logs[index], "cannot start: %s", why);
    if (self->actors[index] == ACTOR_STORAGE && !self->supervised &&
        home_anchor_check(&self->anchor))
        self->home_lost = true;
    else if (self->threaded)
        _exit(process_exit_code(rc));
}

/* ---- three actors ---- */

static void host_changed(void *hint) {
    (void) eventfd_write(((run_t *) hint)->wake_fd, 1);
}

static int host_check(void *hint, uint64_t) {
    run_t *self = hint;
    if (host_was_ready(self->host, HOSTED_COUNT) && !self->home_lost)
        ready_announce(self);
    return host_has_reached(self->host, LIFE_ENDED) ? LOOP_DONE : 0;
}

static int threads_run(run_t *self) {
    host_options_t options = {.turn_every_ms = self->heartbeat_ms,
                              .changed = host_changed,
                              .failed = actor_failed,
                              .hint = self};
    for (size_t i = 0; i < HOSTED_COUNT; i++)
        options.lives[i] = life_options(self, i);
    loop_t *loop;
    self->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (loop_new(&loop) != 0 || run_attach(self, loop) != 0 ||
        loop_add_bell(loop, self->wake_fd, host_check, self) != 0 ||
        host_new(&self->host, &options) != 0 || !scheduler_start(host_scheduler(self->host)) ||
        loop_run(loop) != LOOP_DONE) {
        log_error(&self->log, "cannot go on: out of file descriptors, threads or memory");
        _exit(EXIT_SOFTWARE); /* other threads may still be running */
    }
    scheduler_join(host_scheduler(self->host));
    host_destroy(&self->host);
    loop_destroy(&loop);
    return 0;
}

/* ---- a single actor ---- */

/* Within a turn that takes long. */
static void single_busy(void *hint) {
    run_t *self = hint;
    uint64_t now_ms = clock_now_ms();
    if (self->stats)
        metric_set(&self->stats->actors[self->actors[0]].turn_ms, now_ms);
    (void) run_turn(self, now_ms);
}

static int single_live(run_t *self) {
    life_options_t options = life_options(self, 0);
    options.ready = ready_announce;
    options.busy = single_busy;
    options.hint = self;
    char detail[LIMIT_LOG_LINE_BYTES] = "";
    int rc = life_new(&self->life, &options, detail, sizeof detail);
    if (rc == 0)
        rc = run_attach(self, life_loop(self->life));
    /* A new cluster has no leader until its gateways run, and another supervisor may start the
     * gateway only when raft is ready. */
    if (rc == 0 && options.actor == ACTOR_RAFT && !self->supervised)
        ready_announce(self);
    const bool runs = rc == 0;
    if (runs)
        rc = life_run(self->life);
    if (rc)
        actor_failed(self, 0, rc, runs, detail[0] ? detail : error_text(rc));
    life_destroy(&self->life);
    return rc;
}

/* Sends the heartbeats of a storage process while its main thread waits for the disk. */
static void *stand_in_main(void *hint) {
    const run_t *self = hint;
    struct pollfd end = {.fd = self->wake_fd, .events = POLLIN};
    while (poll(&end, 1, (int) self->heartbeat_ms) <= 0)
        if (is_late(self, self->turn_ms, clock_now_ms()) &&
            disk_wait_check(self->stats, clock_now_ms()))
            notify_beat(&self->notify);
    return NULL;
}

/* Runs a process's only actor, on the main thread. */
static int single_run(run_t *self) {
    if (self->actors[0] != ACTOR_STORAGE || !self->heartbeat_ms)
        return single_live(self);
    pthread_t stand_in;
    self->wake_fd = eventfd(0, EFD_CLOEXEC);
    if (self->wake_fd < 0 || !thread_start(&stand_in, stand_in_main, self)) {
        log_error(&self->log, "cannot start: out of file descriptors or threads");
        return DRAX_ENOMEM;
    }
    int rc = single_live(self);
    (void) eventfd_write(self->wake_fd, 1);
    (void) pthread_join(stand_in, NULL);
    return rc;
}

/* ---- starting and stopping ---- */

static void run_alive(void *hint) {
    run_t *self = hint;
    const uint64_t now_ms = clock_now_ms();
    notify_turn(&self->notify);
    watchdog_turn(&self->watchdog, &self->notify, now_ms);
    for (size_t i = 0; self->stats && i < self->count; i++)
        metric_set(&self->stats->actors[self->actors[i]].turn_ms, now_ms);
}

static int run_wait(run_t *self) {
    return home_wait(&self->anchor, self->signal_fd, &self->log, run_alive, self);
}

/* An actor checks for itself, because an operator's own supervisor may have started it. */
static int home_enter(run_t *self) {
    char detail[LIMIT_LOG_LINE_BYTES];
    int rc = home_prepare_check(self->settings, detail, sizeof detail);
    if (rc == 0 && self->supervised) /* somebody may have deleted run/ */
        rc = home_make(self->settings->home, detail, sizeof detail);
    int code = process_refusal(rc, detail, &self->log);
    if (code == 0 && !self->supervised)
        code = process_home_make(self->settings, &self->anchor, &self->log);
    return code ? code : process_home(self->settings, &self->log);
}

/* Takes the memory, the locks and the ZeroMQ context for `wanted`. 0 or an exit code. */
static int run_open(run_t *self, actor_t wanted) {
    uint64_t bytes = self->etcd_port ? memory_etcd_limit(memory_group_limit("")) : 0;
    if (self->etcd_port && !self->threaded)
        self->least_loan = memory_etcd_least_loan(memory_group_limit(""));
    self->heartbeat_ms = (self->watchdog.interval_ms + 3) / 4;
    int code = home_enter(self);
    for (size_t i = 0; code == 0 && i < self->count; i++) {
        bytes += memory_share(self->actors[i], self->node_bytes);
        code = process_lock_actor(self->actors[i], self->settings, &self->log);
    }
    if (code)
        return code;
    self->memory = memory_allow(bytes, &self->log);
    bool gateway = wanted == ACTOR_GATEWAY || wanted == RUN_ALL;
    bool needs_zap = gateway || (self->settings->key[0] && wanted == ACTOR_RAFT);
    self->context = self->signal_fd < 0 ? NULL : life_context_new(gateway);
    if (!self->context || (needs_zap && zap_new(&self->zap, self->context) != 0)) {
        log_error(&self->log, "cannot start: out of file descriptors or memory");
        return EXIT_SOFTWARE;
    }
    return 0;
}

int run_actor(actor_t actor, settings_t *settings, const extra_port_t *etcd_port) {
    if (!process_parent_tie())
        return EXIT_SOFTWARE;
    bool threaded = actor == RUN_ALL;
    run_t self = {.settings = settings,
                  .etcd_port = etcd_port,
                  .log = settings_log(settings, threaded ? RUN_ALL_NAME : actor_name(actor)),
                  .stats = stats_inherit(),
                  .signal_fd = process_signals(SIGHUP),
                  .node_bytes = memory_for_actors(memory_group_limit(""), settings->etcd[0]),
                  .threaded = threaded,
                  .notify = notify_open(),
                  .watchdog = watchdog_asked()};
    pid_cache();
    process_name_set(self.log.actor);
    process_files_raise();
    if (actor != ACTOR_STORAGE) /* a large page would be touched with the first byte of a frame */
        (void) prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0);
    for (size_t i = 0; i < HOSTED_COUNT; i++)
        if (threaded || actor == HOSTED_ACTORS[i])
            self.actors[self.count++] = HOSTED_ACTORS[i];
    self.supervised = home_anchor_inherit(&self.anchor, settings->home);
    if (self.supervised && home_anchor_check(&self.anchor) != 0)
        return run_wait(&self);
    int code = run_open(&self, actor);
    if (code)
        return code;
    int rc = threaded ? threads_run(&self) : single_run(&self);
    zmq_ctx_term(self.context);
    zap_destroy(&self.zap);
    return self.home_lost && !self.signalled ? run_wait(&self) : process_exit_code(rc);
}

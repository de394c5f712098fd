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
#include "actors/life/life.h"
#include "broker/base/clock.h"
#include "broker/base/minmax.h"
#include "broker/error.h"
#include "broker/thread.h"
#include "store/home/claim.h"
#include "store/home/prepare.h"

#define GUESTS_MAX 3

static const actor_t stopping_order[GUESTS_MAX] = {ACTOR_GATEWAY, ACTOR_RAFT, ACTOR_STORAGE};

enum { ORDER_STOP = 1, ORDER_HURRY = 2, ORDER_KEYS_RELOAD = 4 };

/* An actor in this process. If it has a thread, that thread shares only the atomic fields with the
 * main thread, and each wakes the other after changing a field that the other waits for. */
typedef struct guest {
    struct host *host;
    actor_t actor;
    life_t *life;
    pthread_t thread;
    int wake_fd;
    atomic_uint orders;
    atomic_bool ready, ended;
    _Atomic uint64_t turn_ms; /* the time of its thread's last turn; 0 before the first */
} guest_t;

typedef struct host {
    /* These do not change while threads run. */
    settings_t *settings;
    const extra_port_t *etcd_port; /* may be NULL */
    log_t log;
    stats_t *stats; /* NULL: nothing is counted */
    void *context;
    zap_t *zap;
    link_queue_t *queues[ACTOR_END];
    int signal_fd, wake_fd;
    uint64_t node_bytes;   /* the memory limit of the node's three actors */
    uint64_t least_loan;   /* for the etcd port's connections */
    uint64_t heartbeat_ms; /* the maximum time between two turns of a thread; 0 for no limit */
    bool threaded;
    bool supervised; /* by draxd, which has passed `anchor` */
    size_t count;

    home_anchor_t anchor;
    bool home_lost; /* storage has lost its directory; read after its thread has been joined */

    guest_t guests[GUESTS_MAX]; /* in the order in which they stop */
    enum { HOST_STARTING, HOST_READY, HOST_STOPPING } phase;
    bool signalled; /* to stop */
    bool patient;   /* that stop may take the stop-wait */
    notify_t notify;
    watchdog_t watchdog;
    memory_t memory;
} host_t;

/* On the actor's thread. */
static int orders_read(void *hint, uint64_t now_ms) {
    guest_t *self = hint;
    unsigned orders = atomic_exchange(&self->orders, 0);
    if (orders & ORDER_KEYS_RELOAD)
        life_keys_reload(self->life);
    if (orders & ORDER_STOP)
        life_stop(self->life, orders & ORDER_HURRY, now_ms);
    return 0;
}

/* ---- the main thread ---- */

static void order_give(guest_t *guest, unsigned order, uint64_t now_ms) {
    guest->orders |= order;
    if (guest->host->threaded)
        (void) eventfd_write(guest->wake_fd, 1);
    else
        (void) orders_read(guest, now_ms);
}

static void readiness_check(host_t *self) {
    for (size_t i = 0; i < self->count; i++)
        if (!self->guests[i].ready)
            return;
    if (self->phase != HOST_STARTING)
        return;
    self->phase = HOST_READY;
    if (!self->supervised && self->guests[0].actor == ACTOR_GATEWAY)
        process_ready_log(self->settings, &self->log);
    process_ready_fd(self->settings);
    notify_state(&self->notify, "READY=1");
}

static int guests_check(void *hint, uint64_t now_ms) {
    host_t *self = hint;
    for (size_t i = 0; i < self->count; i++)
        if (self->guests[i].ended)
            self->phase = HOST_STOPPING;
    readiness_check(self);
    if (self->phase != HOST_STOPPING)
        return 0;
    for (size_t i = 0; i < self->count; i++)
        if (!self->guests[i].ended) {
            order_give(&self->guests[i], ORDER_STOP | (self->patient ? 0 : ORDER_HURRY), now_ms);
            return 0;
        }
    return LOOP_DONE;
}

static int signal_read(void *hint, uint64_t now_ms) {
    host_t *self = hint;
    for (int number; (number = process_signal_next(self->signal_fd)) != 0;) {
        if (number == SIGHUP) {
            for (size_t i = 0; i < self->count; i++)
                order_give(&self->guests[i], ORDER_KEYS_RELOAD, now_ms);
        } else if (!self->signalled) {
            self->signalled = true;
            /* The stop of a gateway that runs alone is not that of its node. */
            self->patient = self->phase != HOST_STOPPING && (self->supervised || self->threaded);
            self->phase = HOST_STOPPING;
            notify_state(&self->notify, "STOPPING=1");
        }
        self->patient = self->patient && number != SIGINT;
    }
    return guests_check(self, now_ms);
}

static bool is_late(const guest_t *guest, uint64_t now_ms) {
    return guest->turn_ms && !guest->ended &&
           now_ms > guest->turn_ms + 2 * guest->host->heartbeat_ms;
}

/* A thread that is still opening its disk is not checked, and neither is such a process. */
static bool threads_turning(const host_t *self, uint64_t now_ms) {
    for (size_t i = 0; i < self->count; i++) {
        const guest_t *guest = &self->guests[i];
        if (!is_late(guest, now_ms))
            continue;
        if (guest->actor != ACTOR_STORAGE || !disk_wait_check(self->stats, now_ms))
            return false;
    }
    return true;
}

static void memory_check(host_t *self, uint64_t now_ms) {
    if (self->stats && !self->threaded)
        self->memory.borrowed = memory_loan(self->guests[0].actor, self->node_bytes, self->stats);
    self->memory.borrowed = MAX_OF(self->memory.borrowed, self->least_loan);
    memory_turn(&self->memory, now_ms);
    for (size_t i = 0; self->stats && i < self->count; i++) {
        stats_actor_t *metrics = &self->stats->actors[self->guests[i].actor];
        metric_set(&metrics->memory_bytes, self->memory.present);
        if (i == 0)
            memory_publish(&self->memory, metrics);
        metric_set(&metrics->memory_most_bytes, self->memory.most + self->memory.borrowed);
    }
}

static int host_turn(void *hint, uint64_t now_ms) {
    host_t *self = hint;
    notify_turn(&self->notify);
    if (!self->threaded)
        atomic_store_explicit(&self->guests[0].turn_ms, now_ms, memory_order_relaxed);
    if (!self->threaded || (self->heartbeat_ms && threads_turning(self, now_ms)))
        watchdog_turn(&self->watchdog, &self->notify, now_ms);
    if (now_ms >= memory_deadline(&self->memory))
        memory_check(self, now_ms);
    return 0;
}

static uint64_t host_deadline(const void *hint, uint64_t now_ms) {
    const host_t *self = hint;
    /* While a thread hangs, the time for the next heartbeat is in the past. */
    uint64_t beat_ms = self->threaded ? now_ms + self->heartbeat_ms : self->watchdog.next_ms;
    uint64_t check_ms = memory_deadline(&self->memory);
    return self->watchdog.interval_ms ? MIN_OF(beat_ms, check_ms) : check_ms;
}

static int host_attach(host_t *self, loop_t *loop) {
    int rc = loop_add(loop, NULL, self->signal_fd, signal_read, self);
    return rc ? rc : loop_each_turn(loop, host_turn, host_deadline, self);
}

/* ---- an actor ---- */

static int thread_turn(void *hint, uint64_t now_ms) {
    guest_t *self = hint;
    atomic_store_explicit(&self->turn_ms, now_ms, memory_order_relaxed);
    return 0;
}

static uint64_t thread_deadline(const void *hint, uint64_t now_ms) {
    const guest_t *self = hint;
    return self->host->heartbeat_ms ? now_ms + self->host->heartbeat_ms : UINT64_MAX;
}

/* Within a turn that takes long. */
static void guest_busy(void *hint) {
    guest_t *self = hint;
    uint64_t now_ms = clock_now_ms();
    if (self->host->stats)
        metric_set(&self->host->stats->actors[self->actor].turn_ms, now_ms);
    (void) (self->host->threaded ? thread_turn(self, now_ms) : host_turn(self->host, now_ms));
}

static void guest_ready(void *hint) {
    guest_t *self = hint;
    self->ready = true;
    if (self->host->threaded)
        (void) eventfd_write(self->host->wake_fd, 1);
    else
        readiness_check(self->host);
}

static int guest_attach(guest_t *self, loop_t *loop) {
    if (!self->host->threaded)
        return host_attach(self->host, loop);
    int rc = loop_add_bell(loop, self->wake_fd, orders_read, self);
    return rc ? rc : loop_each_turn(loop, thread_turn, thread_deadline, self);
}

static int guest_run(guest_t *self) {
    host_t *host = self->host;
    const log_t log = settings_log(host->settings, actor_name(self->actor));
    const extra_port_t *port = self->actor == ACTOR_GATEWAY ? host->etcd_port : NULL;
    const life_options_t options = {.actor = self->actor,
                                    .settings = host->settings,
                                    .log = &log,
                                    .stats = host->stats,
                                    .context = host->context,
                                    .zap = host->zap,
                                    .home = ".",
                                    .anchor = &host->anchor,
                                    .memory_bytes = memory_share(self->actor, host->node_bytes),
                                    .queues = host->threaded ? host->queues : NULL,
                                    .extra_port = port,
                                    .ready = guest_ready,
                                    .busy = guest_busy,
                                    .hint = self};
    char detail[LIMIT_LOG_LINE_BYTES] = "";
    int rc = life_new(&self->life, &options, detail, sizeof detail);
    if (rc == 0)
        rc = guest_attach(self, life_loop(self->life));
    /* A new cluster has no leader until its gateways run, and another supervisor may start the
     * gateway only when raft is ready. */
    if (rc == 0 && self->actor == ACTOR_RAFT && !host->supervised && !host->threaded)
        guest_ready(self);
    if (rc)
        log_error(&log, "cannot start: %s", detail[0] ? detail : error_text(rc));
    else
        rc = life_run(self->life);
    if (rc && self->actor == ACTOR_STORAGE && !host->supervised && home_anchor_check(&host->anchor))
        host->home_lost = true;
    else if (rc && host->threaded)
        _exit(process_exit_code(rc));
    life_destroy(&self->life);
    return rc;
}

static void *thread_main(void *hint) {
    guest_t *self = hint;
    (void) pthread_setname_np(pthread_self(), actor_name(self->actor));
    (void) guest_run(self);
    self->ended = true;
    (void) eventfd_write(self->host->wake_fd, 1);
    return NULL;
}

/* ---- starting and stopping ---- */

static bool threads_start(host_t *self, loop_t *loop) {
    self->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (host_attach(self, loop) != 0 || loop_add_bell(loop, self->wake_fd, guests_check, self) != 0)
        return false;
    for (size_t i = 0; i < self->count; i++)
        if (link_queue_new(&self->queues[self->guests[i].actor]) != 0)
            return false;
    for (size_t i = self->count; i-- > 0;) {
        guest_t *guest = &self->guests[i];
        guest->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
        if (guest->wake_fd < 0 || !thread_start(&guest->thread, thread_main, guest))
            return false;
    }
    return true;
}

static int threads_run(host_t *self) {
    loop_t *loop;
    if (loop_new(&loop) != 0 || !threads_start(self, loop) || loop_run(loop) != LOOP_DONE) {
        log_error(&self->log, "cannot go on: out of file descriptors, threads or memory");
        _exit(EXIT_SOFTWARE); /* other threads may still be running */
    }
    /* Every actor has ended, so none uses a queue. */
    for (size_t i = 0; i < self->count; i++) {
        (void) pthread_join(self->guests[i].thread, NULL);
        link_queue_destroy(&self->queues[self->guests[i].actor]);
    }
    loop_destroy(&loop);
    return 0;
}

/* Sends the heartbeats of a storage process while its main thread waits for the disk. */
static void *stand_in_main(void *hint) {
    guest_t *storage = hint;
    const host_t *host = storage->host;
    struct pollfd end = {.fd = storage->wake_fd, .events = POLLIN};
    while (poll(&end, 1, (int) host->heartbeat_ms) <= 0)
        if (is_late(storage, clock_now_ms()) && disk_wait_check(host->stats, clock_now_ms()))
            notify_beat(&host->notify);
    return NULL;
}

/* Runs a process's only actor, on the main thread. */
static int single_run(guest_t *guest) {
    if (guest->actor != ACTOR_STORAGE || !guest->host->heartbeat_ms)
        return guest_run(guest);
    guest->wake_fd = eventfd(0, EFD_CLOEXEC);
    if (guest->wake_fd < 0 || !thread_start(&guest->thread, stand_in_main, guest)) {
        log_error(&guest->host->log, "cannot start: out of file descriptors or threads");
        return DRAX_ENOMEM;
    }
    int rc = guest_run(guest);
    (void) eventfd_write(guest->wake_fd, 1);
    (void) pthread_join(guest->thread, NULL);
    return rc;
}

static void host_alive(void *hint) {
    host_t *self = hint;
    const uint64_t now_ms = clock_now_ms();
    notify_turn(&self->notify);
    watchdog_turn(&self->watchdog, &self->notify, now_ms);
    for (size_t i = 0; self->stats && i < self->count; i++)
        metric_set(&self->stats->actors[self->guests[i].actor].turn_ms, now_ms);
}

static int host_wait(host_t *self) {
    return home_wait(&self->anchor, self->signal_fd, &self->log, host_alive, self);
}

/* An actor checks for itself, because an operator's own supervisor may have started it. */
static int home_enter(host_t *self) {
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
static int host_open(host_t *self, actor_t wanted) {
    uint64_t bytes = self->etcd_port ? memory_etcd_limit(memory_group_limit("")) : 0;
    if (self->etcd_port && !self->threaded)
        self->least_loan = memory_etcd_least_loan(memory_group_limit(""));
    self->heartbeat_ms = (self->watchdog.interval_ms + 3) / 4;
    int code = home_enter(self);
    for (size_t i = 0; code == 0 && i < self->count; i++) {
        bytes += memory_share(self->guests[i].actor, self->node_bytes);
        code = process_lock_actor(self->guests[i].actor, self->settings, &self->log);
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
    host_t self = {.settings = settings,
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
    for (size_t i = 0; i < GUESTS_MAX; i++)
        if (threaded || actor == stopping_order[i])
            self.guests[self.count++] = (guest_t){.host = &self, .actor = stopping_order[i]};
    self.supervised = home_anchor_inherit(&self.anchor, settings->home);
    if (self.supervised && home_anchor_check(&self.anchor) != 0)
        return host_wait(&self);
    int code = host_open(&self, actor);
    if (code)
        return code;
    int rc = threaded ? threads_run(&self) : single_run(&self.guests[0]);
    zmq_ctx_term(self.context);
    zap_destroy(&self.zap);
    return self.home_lost && !self.signalled ? host_wait(&self) : process_exit_code(rc);
}

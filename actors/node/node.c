/* node.c: a node as threads of a host program.
 *
 * Owns: the locks on the home, the ZeroMQ context, and the host of the actors.
 *
 * Invariants
 *  1. Nothing is told to the host with the lock held.
 *  2. The context lives as long as anybody has a reference: the host until drax_node_stop, every
 *     wait, every client. It is shut down, which ends the clients' calls, when the last actor ends.
 */
#include <assert.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <zmq.h>

#include "actors/node/internal.h"
#include "actors/node/notice.h"
#include "broker/address.h"
#include "broker/base/clock.h"
#include "broker/base/minmax.h"
#include "broker/direct_hook.h"
#include "broker/error.h"
#include "broker/limits.h"
#include "broker/pack/map.h"
#include "broker/parent_only.h"
#include "broker/thread.h"
#include "store/home/claim.h"
#include "store/home/home.h"
#include "store/home/owner.h"
#include "store/home/prepare.h"

#define STORAGE_LOCK "run/storage.lock"
/* ZeroMQ aborts if a context cannot get the descriptors for its threads. */
#define CONTEXT_DESCRIPTORS 16u

static int node_new(drax_node_t **out, const drax_node_options_t *options, node_shared_t *shared,
                    char *detail, size_t detail_size);
static int node_claim(drax_node_t *self, char *detail, size_t detail_size);
static void threads_join(drax_node_t *self);
static void node_unref(void *node);

/* ---- the host's calls ---- */

static bool sigterm_leave(void *node, uint64_t timeout_ms) {
    return drax_node_leave(node, timeout_ms);
}

bool drax_node_starting(drax_node_t *self) {
    return self->process == getpid() && node_starting(self);
}

/* Only a shared node cannot do without its notice. */
static int notice_error(const drax_node_t *self, int cause, char *detail, size_t detail_size) {
    if (cause == 0 || !self->shared)
        return 0;
    return node_error(error_describe(cause, detail, detail_size, "cannot write %s/run/notice",
                                     self->settings.home));
}

/* Starts the threads, and waits until each actor has been made or has failed. If `wait`, it also
 * waits until the expired keys are gone. */
static int parts_start(drax_node_t *self, bool wait, char *detail, size_t detail_size) {
    int error =
        notice_error(self, notice_open(&self->notice, self->settings.home), detail, detail_size);
    if (error)
        return error;
    self->over = false;
    if (!scheduler_start(host_scheduler(self->host))) {
        self->over = true;
        snprintf(detail, detail_size, "cannot create a thread");
        return DRAX_ERR_SYSTEM;
    }
    pthread_mutex_lock(&self->lock);
    while (!host_has_reached(self->host, LIFE_MADE))
        pthread_cond_wait(&self->changed, &self->lock);
    error = self->error;
    snprintf(detail, detail_size, "%s", self->detail);
    if (node_starting(self)) /* before the notice is live, or it would show a node that serves */
        notice_pulse_set(self->notice, ++self->pulse);
    if (error == 0)
        error = notice_error(self, notice_publish(self->notice, &self->settings, self->unbound),
                             detail, detail_size);
    self->started = error == 0;
    while (self->started && wait && node_starting(self))
        pthread_cond_wait(&self->changed, &self->lock);
    pthread_mutex_unlock(&self->lock);
    return error;
}

int node_start(drax_node_t **out, const drax_node_options_t *options, node_shared_t *shared,
               char *detail, size_t detail_size) {
    char scratch[DRAX_NODE_DETAIL_BYTES];
    drax_node_t *self;
    *out = NULL;
    if (!detail || detail_size == 0) {
        detail = scratch;
        detail_size = sizeof scratch;
    }
    detail[0] = '\0';
    int error = node_new(&self, options, shared, detail, detail_size);
    if (error == 0) {
        error = node_claim(self, detail, detail_size);
        if (error == 0)
            error = parts_start(self, !shared && !options->no_start_wait, detail, detail_size);
        if (error == 0 && !shared && self->settings.voters) {
            self->sigterm = (sigterm_entry_t){.leave = sigterm_leave, .hint = self};
            sigterm_list(&self->sigterm);
        }
        if (error && shared)
            shared->disk_failed = self->disk_failed;
        if (error)
            drax_node_stop(&self);
        *out = self;
    }
    if (error && !detail[0])
        snprintf(detail, detail_size, "%s", drax_error_text(error));
    return error;
}

uint64_t deadline_after(uint64_t timeout_ms) {
    const uint64_t century_ms = 100ull * 365 * 86400 * 1000;
    return clock_now_ms() + MIN_OF(timeout_ms, century_ms);
}

static bool node_ready(const drax_node_t *self) {
    return host_was_ready(self->host, HOSTED_COUNT);
}

static bool node_over(const drax_node_t *self) {
    return self->over;
}

static void wait_end(void *node) {
    pthread_mutex_unlock(&((drax_node_t *) node)->lock);
    node_unref(node);
}

/* Waits until `reached`, until the node is over or being stopped, or until the time is up. */
static int node_wait(drax_node_t *self, bool (*reached)(const drax_node_t *), uint64_t timeout_ms,
                     char *detail, size_t detail_size) {
    uint64_t deadline_ms = deadline_after(timeout_ms);
    snprintf(detail, detail_size, "%s", "");
    if (self->process != getpid())
        return DRAX_ERR_CLOSED;
    pthread_mutex_lock(&self->lock);
    self->references++;
    pthread_cleanup_push(wait_end, self);
    while (!reached(self) && !node_over(self) && !node_stopping(self) &&
           condition_wait(&self->changed, &self->lock, deadline_ms))
        ;
    pthread_cleanup_pop(0);
    int error = node_stopping(self) ? DRAX_ERR_CLOSED
                : node_over(self)   ? self->error
                : !reached(self)    ? DRAX_ERR_TIMEOUT
                                    : 0;
    if (detail_size > 0)
        snprintf(detail, detail_size, "%s", error == self->error ? self->detail : "");
    wait_end(self);
    return error;
}

int node_started_wait(drax_node_t *self, uint64_t timeout_ms) {
    return node_wait(self, node_ready, timeout_ms, NULL, 0);
}

int drax_node_end_wait(drax_node_t *self, uint64_t timeout_ms, char *detail, size_t detail_size) {
    return node_wait(self, node_over, timeout_ms, detail, detail_size);
}

/* A signal handler may call this, so it takes no lock. */
void drax_node_hurry(drax_node_t *self) {
    if (self->process != getpid() || self->hurried)
        return;
    self->hurried = true;
    if (host_stop_level(self->host) != STOP_NONE)
        host_stop(self->host, STOP_HURRIED);
}

/* With the lock held. */
static void stop_begin(drax_node_t *self) {
    const uint64_t stay_ms = self->hurried || self->error ? 0 : self->settings.stop_wait_ms;
    self->stop_ms =
        deadline_after(NODE_STOP_MS + (self->settings.voters ? RAFT_LEAVE_MS : 0) + stay_ms);
    host_stop(self->host, stay_ms && sigterm_arrived() ? STOP_LINGERING : STOP_ORDERLY);
    if (self->hurried) /* after the stop has begun, so that no drax_node_hurry is missed */
        host_stop(self->host, STOP_HURRIED);
    pthread_cond_broadcast(&self->changed);
}

bool drax_node_leave(drax_node_t *self, uint64_t timeout_ms) {
    if (self->process != getpid())
        return true;
    const uint64_t deadline_ms = deadline_after(timeout_ms);
    pthread_mutex_lock(&self->lock);
    if (!self->stop_ms && self->host)
        stop_begin(self);
    bool in_time = true;
    while (!node_over(self) && in_time)
        in_time = condition_wait(&self->changed, &self->lock, MIN_OF(deadline_ms, self->stop_ms));
    const bool over = node_over(self), done = over || clock_now_ms() >= self->stop_ms;
    if (done && !over)
        host_stop(self->host, STOP_FORCED);
    pthread_mutex_unlock(&self->lock);
    if (over) /* after SIGTERM, the process ends next */
        log_relay_flush(&self->relay);
    return done;
}

void drax_node_stop(drax_node_t **self_p) {
    drax_node_t *self = *self_p;
    if (self)
        (void) drax_node_leave(self, DRAX_FOREVER);
    *self_p = NULL; /* only now, because a signal handler may pass it to drax_node_hurry */
    if (!self || self->process != getpid())
        return;
    sigterm_unlist(&self->sigterm);
    threads_join(self);
    ports_close(&self->ports);
    node_unref(self);
}

static bool direct_hook(void *node, const void *request, size_t size, zmq_msg_t *response) {
    return direct_get(&((drax_node_t *) node)->direct, (slice_t){request, size}, response);
}

static bool secret_hook(void *node, connect_keys_t *out) {
    drax_node_t *self = node;
    pthread_mutex_lock(&self->secret_lock);
    *out = self->secret;
    pthread_mutex_unlock(&self->secret_lock);
    return out->server_count;
}

static line_t *open_hook(void *node, int wake_fd) {
    return line_open(((drax_node_t *) node)->lines, wake_fd);
}

static void flush_hook(void *node, uint64_t line, effort_t effort) {
    lines_flush(host_scheduler(((drax_node_t *) node)->host), line, effort);
}

static const embedded_hooks_t hooks = {.get = direct_hook,
                                       .secret = secret_hook,
                                       .open = open_hook,
                                       .close = line_close,
                                       .id = line_id,
                                       .send = line_send,
                                       .flush = flush_hook,
                                       .is_readable = line_is_readable,
                                       .receive = line_receive};

/* Wipes `keys`. Only a fleet has client instances, whose calls need the secret. */
static void secret_take(drax_node_t *self, keys_t *keys) {
    if (self->settings.voters && keys->server.count) {
        pthread_mutex_lock(&self->secret_lock);
        self->secret = keys_for_connecting(keys, &keys->server);
        pthread_mutex_unlock(&self->secret_lock);
    }
    explicit_bzero(keys, sizeof *keys);
}

int drax_node_store(drax_node_t *self, drax_t **out) {
    *out = NULL;
    if (self->process != getpid())
        return DRAX_ERR_CLOSED;
    pthread_mutex_lock(&self->lock);
    self->references++;
    pthread_mutex_unlock(&self->lock);
    int error = drax_new_in(out, self->context, NODE_INPROC, node_unref, self);
    if (error) {
        node_unref(self);
        return error;
    }
    drax_private_direct_set(*out, &hooks);
    if (self->ports.route)
        drax_route_set(*out, ports_client_route, &self->ports);
    return 0;
}

int drax_node_connect(drax_node_t *self, drax_node_port_t port) {
    if (self->process != getpid())
        return DRAX_ERR_CLOSED;
    if (!self->ports.route || (port != DRAX_PORT_CLIENTS && port != DRAX_PORT_PEERS))
        return DRAX_ERR_USAGE;
    pthread_mutex_lock(&self->lock); /* after its end, the sockets may be another node's */
    int fd = node_over(self) ? DRAX_ERR_CLOSED : ports_connect(&self->ports, port);
    pthread_mutex_unlock(&self->lock);
    return fd;
}

int drax_node_key_reload(drax_node_t *self, char *detail, size_t detail_size) {
    snprintf(detail, detail_size, "%s",
             self->settings.key[0] ? "" : "the node has no cluster secret file");
    if (self->process != getpid())
        return DRAX_ERR_CLOSED;
    keys_t keys;
    if (!self->settings.key[0] || keys_load(&keys, self->settings.key, detail, detail_size))
        return DRAX_ERR_USAGE;
    secret_take(self, &keys);
    host_keys_reload(self->host);
    return 0;
}

/* So that the other processes of a shared node reach these two calls. */
static void operate_hook(void *node, method_t method, buffer_t *outcome) {
    char *text = nullptr, detail[LIMIT_LOG_LINE_BYTES] = "out of memory";
    const int error = method == METHOD_METRICS ? drax_node_metrics(node, &text)
                                               : drax_node_key_reload(node, detail, sizeof detail);
    if (error) {
        rpc_failure(outcome, error == DRAX_ERR_USAGE ? RPC_INVALID_ARGUMENT : RPC_UNAVAILABLE,
                    detail);
        return;
    }
    rpc_success(outcome);
    map_t result = map_begin(outcome);
    if (text)
        map_str(&result, "text", text);
    free(text);
}

int node_error(int rc) {
    switch (rc) {
    case 0:
        return 0;
    case DRAX_EUSAGE:
    case DRAX_ECONFIG:
    case DRAX_EINVAL: /* an address that is none of this machine's */
        return DRAX_ERR_USAGE;
    case DRAX_EINUSE:
        return DRAX_ERR_IN_USE;
    case DRAX_ENOMEM:
        return DRAX_ERR_NO_MEMORY;
    case DRAX_EIO:
    case DRAX_EACCES:
    case DRAX_EGONE:
    case DRAX_ENOSPC:
    case DRAX_ECORRUPT:
    case DRAX_EVERSION:
    case DRAX_ECONVERT:
    case DRAX_EAGAIN: /* the data directory's disk is not mounted */
        return DRAX_ERR_STORAGE;
    default:
        return DRAX_ERR_SYSTEM;
    }
}

/* ---- making and ending ---- */

/* An embedded node cannot have --etcd, so `doctor` must not advise it to be like the others. */
static void setting_add(void *stats, const char *name, const char *value) {
    if (strcmp(name, "etcd") != 0)
        stats_setting_add(stats, name, value);
}

/* A node with one reference, which counts as over until its threads start. */
static int node_new(drax_node_t **out, const drax_node_options_t *options, node_shared_t *shared,
                    char *detail, size_t detail_size) {
    *out = NULL;
    drax_node_t *self = calloc(1, sizeof *self);
    if (!self)
        return DRAX_ERR_NO_MEMORY;
    int error = shared ? 0 : node_options_settings(options, &self->settings, detail, detail_size);
    if (error) {
        free(self);
        return error;
    }
    condition_init(&self->changed);
    pthread_mutex_init(&self->lock, NULL);
    self->references = 1;
    self->process = getpid();
    self->unbound = options->unbound;
    self->ports = (ports_t){.route = options->route,
                            .route_hint = options->route_hint,
                            .lock = PTHREAD_MUTEX_INITIALIZER,
                            .folder = -1};
    self->secret_lock = (pthread_mutex_t) PTHREAD_MUTEX_INITIALIZER;
    log_relay_open(&self->relay, options->log, options->log_hint);
    self->over = true;
    self->ended = options->ended;
    self->ended_hint = options->ended_hint;
    self->notice = -1;
    direct_open(&self->direct, &self->stats);
    for (size_t i = 0; i < NODE_LOCKS; i++)
        self->locks[i] = -1;
    if (shared) {
        self->shared = true;
        self->settings = *shared->settings;
        self->locks[0] = shared->lock;
        shared->lock = -1;
    }
    self->first_start = first_start_begin(&self->settings);
    settings_common(&self->settings, setting_add, &self->stats);
    self->stats.portless = self->unbound || self->ports.route;
    for (size_t i = 0; i < HOSTED_COUNT; i++)
        self->logs[i] = (log_t){.level = (log_level_t) self->settings.log_level,
                                .actor = actor_name(HOSTED_ACTORS[i]),
                                .sink = log_relay_sink,
                                .hint = &self->relay};
    *out = self;
    return 0;
}

/* The first socket starts ZeroMQ's threads, which begin with the signal mask of this one. */
static bool context_start(drax_node_t *self) {
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    self->context = life_context_new(!node_counts_closed_time(self));
    bool started = self->context && zap_new(&self->zap, self->context) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return started;
}

/* A new store in an emptied home gets a new storage lock, and so a new home_place. That tells the
 * standbys of the old store that it is gone. */
static int place_renew(int *lock, const char *home, char *detail, size_t detail_size) {
    char path[LIMIT_PATH_BYTES + sizeof STORAGE_LOCK];
    if (home_identity_peek(fs_posix(), home, &(home_identity_t){0}) != DRAX_ENOTFOUND)
        return 0;
    snprintf(path, sizeof path, "%s/" STORAGE_LOCK, home);
    struct stat status;
    if (lstat(path, &status) != 0 || status.st_size != 0 || unlink(path) != 0)
        return 0;    /* a link, or a file with content, is not Drax's */
    int old = *lock; /* stays open, so that the new file gets another inode */
    int rc = home_lock(lock, home, STORAGE_LOCK, detail, detail_size);
    home_unlock(&old);
    return rc;
}

/* Makes the home this node's own, and gets what the threads need from the system. */
static int node_claim(drax_node_t *self, char *detail, size_t detail_size) {
    static const char *const names[NODE_LOCKS] = {"lock", STORAGE_LOCK, "run/raft.lock",
                                                  "run/gateway.lock"};
    const char *home = self->settings.home;
    const log_t *log = &self->logs[HOSTED_STORAGE];
    if (strlen(home) > LIMIT_HOME_BYTES) {
        snprintf(detail, detail_size, "home is longer than %u bytes as an absolute path",
                 LIMIT_HOME_BYTES);
        return DRAX_ERR_USAGE;
    }
    if (!life_descriptors_left(NODE_LOCKS + ANCHOR_DESCRIPTORS + CONTEXT_DESCRIPTORS)) {
        snprintf(detail, detail_size, "cannot start a node: %s", strerror(EMFILE));
        return DRAX_ERR_SYSTEM;
    }
    bool has_run = home_has_run(home);
    size_t taken = self->locks[0] >= 0; /* by a standby */
    int rc = taken ? 0 : home_idle_wait(home, detail, detail_size);
    if (rc == 0)
        rc = home_prepare_check(&self->settings, detail, detail_size);
    if (rc == 0)
        rc = home_make(home, detail, detail_size);
    if (rc == 0) {
        settings_layout_resolve(&self->settings);
        rc = home_anchor_open(&self->anchor, home, detail, detail_size);
    }
    for (size_t i = taken; rc == 0 && i < NODE_LOCKS; i++)
        rc = home_lock(&self->locks[i], home, names[i], detail, detail_size);
    if (rc == 0 && has_run)
        rc = place_renew(&self->locks[1], home, detail, detail_size);
    if (rc == 0) {
        const start_facts_t facts = start_facts(&self->settings);
        keys_t keys = {};
        rc = home_prepare(&self->settings, &facts, log, &keys, detail, detail_size);
        secret_take(self, &keys);
    }
    if (rc == 0 && self->ports.route)
        rc = ports_open(&self->ports, home, detail, detail_size);
    if (rc)
        return node_error(rc);
    const layout_t layout = settings_layout(&self->settings);
    if (!has_run) /* only once, because a short program opens its store at each run */
        owner_warn(&layout, log);
    /* The host may have taken descriptors during the wait for the locks. */
    if (!life_descriptors_left(CONTEXT_DESCRIPTORS) || !context_start(self))
        return DRAX_ERR_SYSTEM;
    rc = lines_new(&self->lines);
    return node_error(rc ? rc : parts_new(self, operate_hook));
}

static void threads_join(drax_node_t *self) {
    if (self->host)
        scheduler_join(host_scheduler(self->host));
    log_relay_flush(&self->relay);
    home_anchor_close(&self->anchor);
    notice_close(&self->notice, NULL);
    for (size_t i = 0; i < NODE_LOCKS; i++) /* where no actor was there to do it */
        home_unlock(&self->locks[i]);
}

/* Also what the clients call at their end. */
static void node_unref(void *node) {
    drax_node_t *self = node;
    pthread_mutex_lock(&self->lock);
    assert(self->references > 0);
    bool last = --self->references == 0;
    pthread_mutex_unlock(&self->lock);
    if (!last)
        return;
    while (self->context && zmq_ctx_term(self->context) != 0 && errno == EINTR)
        ;
    zap_destroy(&self->zap);
    host_destroy(&self->host);
    lines_destroy(&self->lines);
    parent_only_prune();
    direct_close(&self->direct);
    explicit_bzero(&self->secret, sizeof self->secret);
    (void) pthread_cond_destroy(&self->changed);
    (void) pthread_mutex_destroy(&self->lock);
    free(self);
}

#include "actors/life/life.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>
#include <zmq.h>

#include "actors/gateway/gateway_actor.h"
#include "actors/life/clients.h"
#include "actors/life/direct.h"
#include "actors/life/guard.h"
#include "actors/life/mail.h"
#include "actors/life/membership/join.h"
#include "actors/life/port/acceptor.h"
#include "actors/life/port/listeners.h"
#include "actors/raft/raft_actor.h"
#include "actors/storage/storage_actor.h"
#include "broker/base/clock.h"
#include "broker/base/minmax.h"
#include "broker/error.h"
#include "broker/parent_only.h"
#include "store/home/claim.h"
#include "store/home/mounts.h"
#include "store/home/owner.h"
#include "store/home/survey.h"

/* More than three actors and their links to LIMIT_MEMBERS peers can need. */
#define LIFE_SOCKETS_MAX 4096
/* ZeroMQ's thread closes a listener, mostly within a millisecond. */
#define LIFE_UNBIND_MS 2000u

struct life {
    life_options_t options;
    const actor_ops_t *ops;
    void *actor; /* one of the next three */
    storage_actor_t *storage;
    raft_actor_t *raft;
    gateway_actor_t *gateway;
    listeners_t *front;  /* gateway */
    join_t *join;        /* raft */
    acceptor_t acceptor; /* to peers */
    security_t security;
    unsigned node_changes, server_changes; /* of `security`, that were followed */
    mail_t *mail;
    loop_t *loop;
    char peers[LIMIT_PEERS_BYTES];      /* gateway */
    char witness[LIMIT_PATH_BYTES];     /* storage */
    guard_t guard;                      /* storage */
    char failure[LIMIT_LOG_LINE_BYTES]; /* why a turn has failed, or "" */
    bool told_ready, stopping;
    uint64_t figures_ms; /* when they are due */
    uint64_t boot;
};

static int storage_begin_again(life_t *self);

/* ---- the loop's sources ---- */

static int worker_read(void *hint, uint64_t now_ms) {
    (void) now_ms;
    worker_collect(hint);
    return 0;
}

/* ---- keys ---- */

static void peers_accept(life_t *self) {
    void *socket = life_binds_tcp(&self->options) ? mail_peers_socket(self->mail) : NULL;
    acceptor_open(&self->acceptor, socket, self->options.log);
}

static int peers_listen(life_t *self, char *detail, size_t detail_size) {
    acceptor_close(&self->acceptor);
    parent_only_bind_begin();
    int rc = mail_keys_change(self->mail, self->loop, detail, detail_size);
    peers_accept(self);
    parent_only_bind_end();
    return rc;
}

static int clients_listen(life_t *self, char *detail, size_t detail_size) {
    return listeners_port_open(self->front, detail, detail_size);
}

static int listen_anew(life_t *self, int (*listen)(life_t *, char *, size_t)) {
    char detail[LIMIT_PROBLEM_BYTES] = "";
    uint64_t until_ms = clock_now_ms() + LIFE_UNBIND_MS;
    int rc;
    while ((rc = listen(self, detail, sizeof detail)) == DRAX_EINUSE && clock_now_ms() < until_ms)
        (void) usleep(1000);
    owner_give_sockets(self->options.home);
    if (rc)
        log_error(self->options.log, "%s", detail);
    return rc;
}

static int raft_keys_turn(life_t *self) {
    security_t *security = &self->security;
    int rc = raft_actor_keyed(self->raft) ? security_switch(security, false) : 0;
    if (security->keys.node.count)
        raft_actor_keys_set(self->raft, &security->keys.node.items[0].public_key, security->on);
    return rc ? rc
              : security_store_secure(security, self->raft, self->failure, sizeof self->failure);
}

static int keys_turn(life_t *self, uint64_t now_ms) {
    int rc = self->raft ? raft_keys_turn(self) : 0;
    security_turn(&self->security, now_ms);
    if (rc == 0 && self->node_changes != self->security.node_changes)
        rc = listen_anew(self, peers_listen);
    if (rc == 0 && self->front && self->server_changes != self->security.server_changes)
        rc = listen_anew(self, clients_listen);
    self->node_changes = self->security.node_changes;
    self->server_changes = self->security.server_changes;
    return rc;
}

void life_keys_reload(life_t *self) {
    const extra_port_t *port = self->options.extra_port;
    security_reload(&self->security);
    if (port)
        port->reload(port->self);
}

/* ---- turns ---- */

static void figures_turn(life_t *self, uint64_t now_ms) {
    stats_t *stats = self->options.stats;
    struct statvfs disk;
    if (!stats || (now_ms < self->figures_ms && self->told_ready))
        return;
    self->figures_ms = now_ms + STATS_RENEW_MS;
    self->ops->figures(self->actor, now_ms);
    metric_set(&stats->actors[self->options.actor].turn_ms, now_ms);
    if (self->join) {
        char obstacle[sizeof stats->raft.obstacle];
        join_obstacle(self->join, obstacle, sizeof obstacle);
        stats_text_set(stats->raft.obstacle, sizeof stats->raft.obstacle, obstacle);
    }
    if (!self->storage || statvfs(self->options.home, &disk) != 0)
        return;
    metric_set(&stats->storage.disk_free_bytes, (uint64_t) disk.f_bavail * disk.f_frsize);
    metric_set(&stats->storage.disk_bytes, (uint64_t) disk.f_blocks * disk.f_frsize);
}

/* An extra port stops before its gateway, so that the calls that it has accepted are answered. */
static int actor_turn(life_t *self, uint64_t now_ms) {
    const extra_port_t *port = self->options.extra_port;
    if (!port)
        return self->ops->turn(self->actor, now_ms);
    int rc = port->before_turn(port->self, self->stopping, now_ms);
    if (rc == LOOP_DONE)
        self->ops->stop(self->actor, now_ms);
    else if (rc)
        return rc;
    rc = self->ops->turn(self->actor, now_ms);
    port->after_turn(port->self, now_ms);
    return rc;
}

static int life_turn(void *hint, uint64_t now_ms) {
    life_t *self = hint;
    acceptor_turn(&self->acceptor, now_ms);
    int rc = keys_turn(self, now_ms);
    if (rc == 0)
        rc = actor_turn(self, now_ms);
    if (rc == 0 && self->front)
        listeners_turn(self->front, now_ms);
    if (rc == DRAX_EVACATED)
        rc = storage_begin_again(self);
    if (rc) {
        if (!self->failure[0])
            snprintf(self->failure, sizeof self->failure, "%s", error_text(rc));
        if (self->options.actor == ACTOR_STORAGE)
            rc = guard_explain(&self->guard, rc, self->failure, sizeof self->failure);
        log_error(self->options.log, "cannot go on: %s", self->failure);
        return rc;
    }
    figures_turn(self, now_ms);
    /* Until `keyed` is written, a later start without `key` would leave the store open. */
    const bool securing = self->raft && self->security.securing;
    if (!self->told_ready && !securing && self->ops->ready(self->actor) &&
        (!self->front || listeners_ready(self->front))) {
        self->told_ready = true;
        if (self->options.stats) /* of threads, the supervisor hears only when all are ready */
            metric_set(&self->options.stats->actors[self->options.actor].running, 1);
        self->options.ready(self->options.hint);
    }
    return self->ops->stopped(self->actor) ? LOOP_DONE : 0;
}

static uint64_t life_deadline(const void *hint, uint64_t now_ms) {
    const life_t *self = hint;
    uint64_t at_ms = self->ops->deadline(self->actor, now_ms);
    const extra_port_t *port = self->options.extra_port;
    if (port)
        at_ms = MIN_OF(at_ms, port->deadline(port->self, now_ms));
    return at_ms < security_deadline(&self->security) ? at_ms : security_deadline(&self->security);
}

/* ---- making the actor ---- */

static uint64_t wall_us(void *hint) {
    (void) hint;
    return clock_wall_us();
}

static uint64_t wall_s(void) {
    time_t now = time(NULL);
    return now > 0 ? (uint64_t) now : 0;
}

static uint64_t random_seed(void) {
    uint64_t value;
    if (getrandom(&value, sizeof value, 0) != (ssize_t) sizeof value) {
        struct timespec now;
        clock_gettime(CLOCK_REALTIME, &now);
        value =
            (uint64_t) now.tv_nsec * 1000003u ^ (uint64_t) now.tv_sec ^ (uint64_t) getpid() << 32;
    }
    return value;
}

/* The size of the file system; 0: it does not tell. */
static uint64_t volume_bytes(const char *home) {
    struct statvfs disk;
    return statvfs(home, &disk) == 0 ? (uint64_t) disk.f_blocks * disk.f_frsize : 0;
}

static int storage_make(life_t *self, char *detail, size_t detail_size) {
    const char *directory = self->options.settings->witness_dir;
    bool witness = directory[0] && home_witness(self->witness, self->options.home, directory);
    if (directory[0] && !witness)
        log_info(self->options.log,
                 "cannot use the witness directory %s: a restore over this node's data directory "
                 "may go unnoticed",
                 directory);
    home_mount_note(self->options.settings);
    const char *home = self->options.home;
    if (settings_address_note(self->options.settings, home))
        owner_give_new(home, layout_path(home, SETTINGS_ADDRESS_NOTE).text);
    char exposed[LIMIT_ADDR_BYTES];
    bool etcd_guarded = self->options.settings->etcd[0] &&
                        !settings_etcd_unguarded(self->options.settings, exposed);
    storage_options_t options = {.home = self->options.home,
                                 .memory_bytes = self->options.memory_bytes,
                                 .memory_advisory = self->options.memory_advisory,
                                 .volume_bytes = volume_bytes(self->options.home),
                                 .quota_bytes = self->options.settings->quota_bytes,
                                 .keep_bytes = self->options.settings->history_bytes,
                                 .keep_bytes_firm = self->options.settings->history_size_given,
                                 .keep_ms = self->options.settings->history_age_ms,
                                 .keep_previous = self->options.settings->history_previous,
                                 .fs = &self->guard.fs,
                                 .leftovers_check = home_leftovers_check,
                                 .post = mail_post(self->mail),
                                 .log = self->options.log,
                                 .stats = self->options.stats,
                                 .workers = WORKER_THREAD,
                                 .seed = self->boot,
                                 .machine = home_machine(self->options.home),
                                 .witness = witness ? self->witness : NULL,
                                 .join = self->options.settings->peer_count > 0,
                                 .voters = self->options.settings->voters,
                                 .wall_s = wall_s,
                                 .clock_ms = clock_now_ms,
                                 .keyed = self->security.on,
                                 .etcd_guarded = etcd_guarded || self->options.settings->as_etcd,
                                 .busy = self->options.busy,
                                 .hint = self->options.hint};
    if (self->options.closed_time_runs) {
        options.boot_clock_ms = clock_boot_ms;
        options.boot_clock_id = home_boot_clock_id(self->options.home);
        options.before_gateway = !self->told_ready;
    }
    int rc = storage_actor_new(&self->storage, &options, detail, detail_size);
    if (rc)
        return guard_explain(&self->guard, rc, detail, detail_size);
    self->actor = self->storage;
    for (unsigned i = 0; rc == 0 && i < STORAGE_WORKERS; i++) {
        worker_t *worker = storage_actor_worker(self->storage, i);
        rc = loop_add(self->loop, NULL, worker_fd(worker), worker_read, worker);
    }
    return rc;
}

/* Its home is empty now. */
static int storage_begin_again(life_t *self) {
    char detail[LIMIT_PATH_BYTES + 128];
    for (unsigned i = 0; i < STORAGE_WORKERS; i++)
        loop_remove(self->loop, NULL, worker_fd(storage_actor_worker(self->storage, i)));
    storage_actor_destroy(&self->storage);
    self->boot++;
    int rc = storage_make(self, detail, sizeof detail);
    mail_begin_again(self->mail, self->actor, self->boot);
    if (rc)
        log_error(self->options.log, "%s", detail);
    return rc;
}

static int raft_make(life_t *self) {
    const settings_t *settings = self->options.settings;
    raft_actor_options_t options = {.post = mail_post(self->mail),
                                    .log = self->options.log,
                                    .stats = self->options.stats,
                                    .levels = LEVELS_SPOKEN,
                                    .memory_bytes = self->options.memory_bytes,
                                    .boot = self->boot,
                                    .seed = random_seed(),
                                    .wall_us = wall_us,
                                    .election_timeout_ms = settings->election_timeout_ms,
                                    .group_commit_ms = settings->group_commit_ms,
                                    .doubt_ms = settings->power_loss_wait_ms,
                                    .voters = settings->voters,
                                    .machine = (uint32_t) (home_machine(self->options.home) >> 32),
                                    .embedded = self->options.inproc != nullptr,
                                    .join = settings->peer_count > 0,
                                    .existing = settings->existing,
                                    .patient = settings->etcd_grows,
                                    .etcd_open = settings->as_etcd,
                                    .name = settings->etcd_name,
                                    .addr = settings->advertise,
                                    .raft_addr = settings->raft_advertise};
    if (!settings_portless(settings)) /* or else `addr` is not that of its peer URL */
        options.scheme = peer_scheme_of(settings->etcd_peer_url);
    int rc = raft_actor_new(&self->raft, &options);
    self->actor = self->raft;
    if (rc == 0)
        rc = raft_keys_turn(self);
    if (rc == 0)
        rc = join_new(&self->join, self->options.context, self->loop, self->raft, &self->security,
                      self->options.transport, self->options.log);
    return rc;
}

static int gateway_make(life_t *self, char *detail, size_t detail_size) {
    int rc = listeners_new(&self->front, &self->options, &self->security, self->loop, detail,
                           detail_size);
    if (rc)
        return rc;
    gateway_options_t options = {.post = mail_post(self->mail),
                                 .log = self->options.log,
                                 .stats = self->options.stats,
                                 .boot = self->boot,
                                 .seed = random_seed(),
                                 .max_request_bytes = self->options.settings->max_request_bytes,
                                 .memory_bytes = self->options.memory_bytes,
                                 .group_size = group_size(self->options.settings->group_commit_ms),
                                 .probes = true,
                                 .voters = self->options.settings->voters,
                                 .stop_wait_ms = self->options.settings->stop_wait_ms,
                                 .ready_as_learner = self->options.inproc != NULL,
                                 .addr = self->options.settings->advertise,
                                 .raft_addr = self->options.settings->raft_advertise,
                                 .peers = self->peers,
                                 .isolated = self->options.unbound && !self->options.transport,
                                 .routed = self->options.transport != nullptr,
                                 .as_etcd = self->options.settings->as_etcd,
                                 .home = self->options.settings->data_directory,
                                 .mix = mail_mix(self->mail),
                                 .keys = listeners_keys(self->front),
                                 .wall_s = wall_s,
                                 .respond = listeners_respond,
                                 .line = listeners_connection_id,
                                 .line_stands = clients_line_stands,
                                 .line_silence_ms = clients_line_silence_ms,
                                 .hint = self->front,
                                 .direct = self->options.direct ? direct_gateway_answer : nullptr,
                                 .direct_hint = self->options.direct,
                                 .operate = self->options.operate,
                                 .operate_hint = self->options.operate_hint};
    settings_peers(self->options.settings, self->peers);
    rc = gateway_actor_new(&self->gateway, &options);
    self->actor = self->gateway;
    if (rc == 0)
        listeners_attach(self->front, self->gateway);
    const extra_port_t *port = self->options.extra_port;
    if (rc == 0 && port)
        rc = port->open(port->self, self->loop, self->gateway, self->options.stats);
    return rc;
}

static int actor_make(life_t *self, char *detail, size_t detail_size) {
    switch (self->options.actor) {
    case ACTOR_STORAGE:
        return storage_make(self, detail, detail_size);
    case ACTOR_RAFT:
        return raft_make(self);
    default:
        return gateway_make(self, detail, detail_size);
    }
}

static const actor_ops_t *ops_of(actor_t actor) {
    switch (actor) {
    case ACTOR_STORAGE:
        return &storage_actor_ops;
    case ACTOR_RAFT:
        return &raft_actor_ops;
    default:
        return &gateway_actor_ops;
    }
}

/* ---- life ---- */

/* Grows from one life to the next, as the real-time clock does; see block_boot_choose for when it
 * does not. Below 2^53, as integers are in messages. */
static uint64_t boot_id(void) {
    return clock_wall_us();
}

static int life_open(life_t *self, char *detail, size_t detail_size) {
    const life_options_t *own = &self->options;
    bool listens = own->actor == ACTOR_RAFT && (own->transport || !own->unbound);
    const char *raft_bind =
        own->transport ? own->transport->listen[TRANSPORT_PEERS] : own->settings->raft_addr;
    mail_options_t options = {.context = own->context,
                              .actor = own->actor,
                              .queues = own->queues,
                              .raft_bind = listens ? raft_bind : NULL,
                              .transport = own->transport,
                              .boot = self->boot,
                              .election_ms = own->settings->election_timeout_ms,
                              .log = own->log,
                              .stats = own->stats,
                              .security = &self->security,
                              .ops = self->ops};
    int rc = security_open(&self->security, own->settings, own->log, detail, detail_size);
    if (rc == 0)
        rc = loop_new(&self->loop);
    if (rc)
        return rc;
    unsigned attempts = 0;
    parent_only_bind_begin();
    do {
        detail[0] = '\0';
        rc = mail_new(&self->mail, &options, detail, detail_size);
    } while (rc == DRAX_ENOSPC && storage_socket_room(own->home, &attempts));
    if (rc == 0 && listens)
        peers_accept(self);
    parent_only_bind_end();
    if (rc == 0)
        rc = actor_make(self, detail, detail_size);
    if (rc)
        return rc;
    mail_attach(self->mail, self->actor);
    rc = mail_join(self->mail, self->loop);
    return rc ? rc : loop_each_turn(self->loop, life_turn, life_deadline, self);
}

int life_new(life_t **out, const life_options_t *options, char *detail, size_t detail_size) {
    *out = NULL;
    detail[0] = '\0';
    life_t *self = calloc(1, sizeof *self);
    if (!self)
        return DRAX_ENOMEM;
    self->options = *options;
    self->options.unbound = options->unbound || settings_portless(options->settings);
    self->ops = ops_of(options->actor);
    acceptor_open(&self->acceptor, NULL, options->log);
    guard_open(&self->guard, options->anchor, options->log);
    self->boot = boot_id();
    int rc = life_open(self, detail, detail_size);
    owner_give_sockets(options->home);
    if (rc)
        life_destroy(&self);
    *out = self;
    return rc;
}

void life_destroy(life_t **self_p) {
    life_t *self = *self_p;
    *self_p = NULL;
    if (!self)
        return;
    acceptor_close(&self->acceptor);
    join_destroy(&self->join);
    storage_actor_destroy(&self->storage);
    raft_actor_destroy(&self->raft);
    if (self->options.extra_port)
        self->options.extra_port->close(self->options.extra_port->self);
    gateway_actor_destroy(&self->gateway);
    listeners_destroy(&self->front);
    mail_destroy(&self->mail);
    loop_destroy(&self->loop);
    free(self);
}

void *life_context_new(bool client_port) {
    void *context = zmq_ctx_new();
    if (context) {
        (void) zmq_ctx_set(context, ZMQ_MAX_SOCKETS, LIFE_SOCKETS_MAX);
        (void) zmq_ctx_set(context, ZMQ_IO_THREADS, client_port ? 2 : 1);
    }
    return context;
}

bool life_descriptors_left(unsigned count) {
    return acceptor_descriptors_left(count);
}

loop_t *life_loop(life_t *self) {
    return self->loop;
}

int life_run(life_t *self) {
    int rc = loop_run(self->loop);
    return rc == LOOP_DONE ? 0 : rc;
}

int life_step(life_t *self, bool looks, uint64_t *due_ms) {
    direct_t *direct = self->options.direct;
    if (direct && self->storage)
        direct_reclaim(direct);
    const int rc = loop_step(self->loop, looks, due_ms);
    if (direct && self->storage && rc == 0)
        direct_lend(direct, self->storage);
    if (direct && self->gateway)
        direct_allow(direct, rc ? (gateway_bypass_t){.gets = GATEWAY_GETS_NONE}
                                : gateway_actor_bypass(self->gateway));
    return rc;
}

bool life_storage_is_quick(const life_t *self) {
    return storage_actor_is_quick(self->storage);
}

const char *life_failure(const life_t *self, int rc) {
    const char *refusal = self->join ? join_refusal(self->join) : nullptr;
    return refusal ? refusal : self->failure[0] ? self->failure : error_text(rc);
}

void life_stop(life_t *self, bool hurried, uint64_t now_ms) {
    self->stopping = true;
    if (hurried && self->gateway)
        gateway_actor_hurry(self->gateway);
    if (!self->options.extra_port)
        self->ops->stop(self->actor, now_ms);
}

void life_linger(life_t *self, uint64_t now_ms) {
    gateway_actor_linger(self->gateway, now_ms);
}

/* port.c: see port.h. */
#include "actors/etcd/port.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "actors/draxd/memory.h"
#include "actors/etcd/services/services.h"
#include "actors/etcd/sockets.h"
#include "actors/storage/worker.h"
#include "broker/address.h"
#include "broker/base/clock.h"
#include "broker/base/minmax.h"
#include "broker/error.h"

/* The parts of the port's share of the memory. The rest is for malloc's overhead. */
#define TRANSPORT_MEMORY_DIVISOR 2u
#define SERVICES_MEMORY_DIVISOR 4u
/* Counting the open files delays the clients, so it is rarer the more there are. */
#define COUNT_MS 1000u
#define COUNT_MS_PER_FILE 10u
#define SERVICE_TLS_FILE "run/etcd.tls" /* the gateway runs in its data directory */

typedef enum { PORT_CLOSED, PORT_OPENING, PORT_OPEN, PORT_STOPPED } port_state_t;

typedef struct port {
    worker_job_t attempt; /* first, so that it can be cast to the port */
    const settings_t *settings;
    const log_t *log;
    uint64_t node_bytes;       /* the node's memory limit */
    const stats_t *node_stats; /* NULL without a supervisor */
    stats_etcd_t *stats;
    loop_t *loop;
    gateway_actor_t *gateway;
    worker_t *opener;

    /* While the port is opening, these belong to the opener's thread. */
    certificates_t *certificates; /* NULL without TLS */
    etcd_listener_t listeners[SETTINGS_ETCD_MAX];
    size_t listener_count;
    int attempt_rc;

    port_state_t state;
    uint64_t retry_ms, backoff_ms; /* 0 until an attempt has failed */
    services_t *services;
    server_t *server;
    sockets_t *sockets;
    server_phase_t phase;
    uint64_t now_ms, count_ms;
    bool turn_owed; /* the gateway has got a request since its turn, or has a response to repeat */
    int fatal;
} port_t;

static uint64_t wall_s(void) {
    return clock_wall_ms() / 1000;
}

/* ---- between the services and the gateway ---- */

/* Once a stop has ended the calls, the services must not undo anything for them. A client may be
 * repeating its Lock on another node already, where it takes over the same key. */
static bool services_run(const port_t *self) {
    return self->state != PORT_STOPPED &&
           (self->phase == SERVER_RUNNING || self->phase == SERVER_DRAINING);
}

static void request_pass(void *hint, const requester_t *requester, const buffer_t *message) {
    port_t *self = hint;
    const uint16_t id_size = sizeof requester->origin;
    const uint32_t size = sizeof id_size + id_size;
    if (!services_run(self))
        return;
    self->turn_owed = true;
    envelope_t *envelope = message->failed ? NULL : malloc(sizeof *envelope + size);
    if (!envelope) {
        self->fatal = DRAX_ENOMEM; /* a watch whose credit is lost would be silent for good */
        return;
    }
    *envelope = (envelope_t){.connection = CONNECTION_ETCD,
                             .sender = requester->sender,
                             .caller = requester->caller,
                             .size = size,
                             .id_size = id_size};
    memcpy(envelope->bytes, &id_size, sizeof id_size);
    memcpy(envelope->bytes + sizeof id_size, &requester->origin, id_size);
    gateway_actor_request(self->gateway, &envelope, (slice_t){message->data, message->size},
                          self->now_ms);
}

static int port_respond(void *hint, slice_t response, payload_t *holder) {
    port_t *self = hint;
    if (!services_run(self))
        return DRAX_ENOTFOUND;
    int rc = services_deliver(self->services, response, holder);
    if (rc == DRAX_EAGAIN)
        self->turn_owed = true;
    return rc;
}

/* ---- opening and closing ---- */

static int listeners_open(port_t *self) {
    char address[LIMIT_ADDR_BYTES];
    size_t count = 0;
    for (const char *rest = self->settings->etcd; address_next(&rest, address); count++) {
        errno = 0;
        const char *why = etcd_listener_open(&self->listeners[count], self->settings, address);
        if (!why)
            continue;
        log_error(self->log, "cannot listen on %s (--etcd): %s%s", address, why,
                  address_taken_advice(address, errno));
        while (count)
            etcd_listener_close(&self->listeners[--count]);
        return DRAX_EINUSE;
    }
    self->listener_count = count;
    return 0;
}

/* Up to 0.9.0, a separate service for drax-etcd could pass TLS settings in this file. The port
 * might be open without them. Under draxd's supervisor, there has never been such a service. */
static bool service_tls_is_left(const port_t *self) {
    return !self->node_stats && (access(SERVICE_TLS_FILE, F_OK) == 0 || errno != ENOENT);
}

static void attempt_run(worker_job_t *job) {
    port_t *self = (port_t *) job;
    if (service_tls_is_left(self)) {
        log_error(self->log,
                  "the etcd port stays closed, because its TLS settings may be only in "
                  "%s: give the gateway all --etcd settings, remove the service for drax-etcd, "
                  "and delete that file from the data directory",
                  SERVICE_TLS_FILE);
        self->attempt_rc = DRAX_ECONFIG;
        return;
    }
    bool tls = self->settings->etcd_cert[0];
    certificates_destroy(&self->certificates);
    if (tls)
        self->certificates = certificates_new(self->settings, self->log, self->stats, wall_s());
    self->attempt_rc = tls && !self->certificates ? DRAX_ECONFIG : listeners_open(self);
}

static int sockets_read(void *hint, uint64_t now_ms) {
    sockets_serve(hint, now_ms);
    return 0;
}

static int serving_begin(port_t *self) {
    self->server = server_new(&(server_options_t){
        .handler = services_handler(self->services),
        .settings = self->settings,
        .log = self->log,
        .stats = self->stats,
        .node_stats = self->node_stats,
        .certificates = self->certificates,
        .memory_bytes = (size_t) (memory_etcd_share(self->node_bytes) / TRANSPORT_MEMORY_DIVISOR),
        .connections_bytes = (size_t) memory_etcd_connections(self->node_bytes),
        .max_connections = sockets_max_connections(),
    });
    self->sockets =
        self->server ? sockets_new(self->server, self->listeners, self->listener_count) : NULL;
    if (!self->sockets ||
        loop_add(self->loop, NULL, sockets_fd(self->sockets), sockets_read, self->sockets) != 0) {
        log_error(self->log, "cannot start: %s", strerror(errno));
        return DRAX_ENOMEM;
    }
    self->state = PORT_OPEN;
    metric_set(&self->stats->running, 1);
    metric_set(&self->stats->has_run, 1);
    log_info(self->log, "serving the etcd API on %s%s", self->settings->etcd,
             self->certificates ? " with TLS" : "");
    return 0;
}

static void attempt_done(worker_job_t *job) {
    port_t *self = (port_t *) job;
    if (self->state != PORT_OPENING)
        return;
    if (self->attempt_rc == 0) {
        self->fatal = serving_begin(self);
        return;
    }
    uint64_t doubled_ms = MAX_OF(2 * self->backoff_ms, SUPERVISOR_BACKOFF_MIN_MS);
    self->backoff_ms = MIN_OF(doubled_ms, SUPERVISOR_BACKOFF_MAX_MS);
    self->retry_ms = self->now_ms + self->backoff_ms;
    self->state = PORT_CLOSED;
}

static void attempt_begin(port_t *self) {
    self->state = PORT_OPENING;
    worker_submit(self->opener, &self->attempt);
}

/* The turn that follows collects what another thread has finished. */
static int woken(void *hint, uint64_t now_ms) {
    (void) hint;
    (void) now_ms;
    return 0;
}

/* The counters outlive a restart of this process, but its gauges do not. */
static void gauges_reset(stats_etcd_t *stats) {
    metric_set(&stats->connections, 0);
    metric_set(&stats->streams, 0);
    metric_set(&stats->watches, 0);
    metric_set(&stats->buffered_bytes, 0);
    metric_set(&stats->waiting, 0);
    metric_set(&stats->client_expiry_s, 0);
}

static int port_open(void *hint, loop_t *loop, gateway_actor_t *gateway, stats_t *stats) {
    port_t *self = hint;
    self->loop = loop;
    self->gateway = gateway;
    self->node_stats = stats;
    if (stats)
        self->stats = &stats->etcd;
    gauges_reset(self->stats);
    self->services =
        services_new(self->settings, (native_gateway_t){self, request_pass}, self->stats, self->log,
                     memory_etcd_share(self->node_bytes) / SERVICES_MEMORY_DIVISOR, clock_now_ms());
    if (!self->services || worker_new(&self->opener, WORKER_THREAD) != 0 ||
        loop_add_bell(loop, worker_fd(self->opener), woken, NULL) != 0 ||
        loop_add_bell(loop, services_snapshot_fd(self->services), woken, NULL) != 0 ||
        loop_add_bell(loop, services_hasher_fd(self->services), woken, NULL) != 0)
        return DRAX_ENOMEM;
    attempt_begin(self);
    if (!stats || metric_get(&stats->etcd.has_run))
        return 0;
    worker_wait(self->opener);
    return self->attempt_rc;
}

static void serving_end(port_t *self) {
    self->state = PORT_STOPPED;
    if (self->sockets) {
        server_end_calls(self->server, self->now_ms);
        loop_remove(self->loop, NULL, sockets_fd(self->sockets));
    }
    sockets_destroy(&self->sockets);
    server_destroy(&self->server);
}

static void stop_continue(port_t *self, uint64_t now_ms) {
    metric_set(&self->stats->running, 0);
    if (self->state == PORT_OPEN) {
        sockets_stop_accepting(self->sockets);
        self->phase = server_stop(self->server, now_ms);
    }
    if (self->state != PORT_OPEN || self->phase == SERVER_STOPPED)
        serving_end(self);
}

static void port_close(void *hint) {
    port_t *self = hint;
    serving_end(self);
    worker_destroy(&self->opener);
    services_destroy(&self->services);
    certificates_destroy(&self->certificates);
}

/* ---- turns ---- */

static void calls_advance(port_t *self, uint64_t now_ms) {
    gateway_facts_t facts = gateway_actor_facts(self->gateway);
    if (services_run(self))
        services_receive(self->services, &facts, now_ms);
    server_set_logins_required(self->server, services_logins_required(self->services));
    server_set_availability(self->server, facts.availability, now_ms);
    server_turn(self->server, now_ms);
}

/* All requests that have arrived go to the gateway together, before anything is written. */
static int port_before_turn(void *hint, bool stopping, uint64_t now_ms) {
    port_t *self = hint;
    self->now_ms = now_ms;
    if (self->state == PORT_CLOSED && now_ms >= self->retry_ms)
        attempt_begin(self);
    if (self->state == PORT_OPENING)
        worker_collect(self->opener);
    if (stopping)
        stop_continue(self, now_ms);
    if (self->state == PORT_OPEN)
        calls_advance(self, now_ms);
    if (services_run(self))
        services_turn(self->services, now_ms);
    self->turn_owed = false;
    return self->state == PORT_STOPPED ? LOOP_DONE : self->fatal;
}

static void files_count(port_t *self, uint64_t now_ms) {
    uint64_t connections = metric_get(&self->stats->connections), count = 0;
    DIR *files = opendir("/proc/self/fd");
    if (files) {
        for (const struct dirent *entry; (entry = readdir(files));)
            count += entry->d_name[0] != '.';
        (void) closedir(files);
        metric_set(&self->stats->other_files, MAX_OF(count, connections) - connections);
    }
    metric_set(&self->stats->max_files, (uint64_t) sysconf(_SC_OPEN_MAX));
    self->count_ms = now_ms + MAX_OF(COUNT_MS, count * COUNT_MS_PER_FILE);
}

/* All responses for a client are written together, including those of the gateway's turn. */
static void port_after_turn(void *hint, uint64_t now_ms) {
    port_t *self = hint;
    if (self->state != PORT_OPEN)
        return;
    calls_advance(self, now_ms);
    sockets_flush(self->sockets, now_ms);
    if (self->certificates)
        certificates_check(self->certificates, now_ms, wall_s());
    if (now_ms >= self->count_ms)
        files_count(self, now_ms);
}

static uint64_t port_deadline(const void *hint, uint64_t now_ms) {
    const port_t *self = hint;
    if (self->state != PORT_OPEN)
        return self->state == PORT_CLOSED ? self->retry_ms : UINT64_MAX;
    uint64_t at_ms = self->turn_owed ? now_ms : server_deadline(self->server, now_ms);
    return services_run(self) ? MIN_OF(at_ms, services_deadline(self->services, now_ms)) : at_ms;
}

static bool port_ready(const void *hint) {
    const port_t *self = hint;
    return self->state == PORT_OPEN || self->retry_ms;
}

static size_t port_connections(const void *hint) {
    const port_t *self = hint;
    return (size_t) metric_get(&self->stats->connections);
}

static void port_reload(void *hint) {
    port_t *self = hint;
    self->now_ms = clock_now_ms();
    services_reload(self->services);
    if (self->state == PORT_OPEN && self->certificates)
        certificates_reload(self->certificates, wall_s());
}

int etcd_port_run(actor_t actor, settings_t *settings, const log_t *log) {
    stats_etcd_t unshared = {0};
    port_t self = {.attempt = {.run = attempt_run, .done = attempt_done},
                   .settings = settings,
                   .log = log,
                   .node_bytes = memory_group_limit(""),
                   .stats = &unshared};
    const extra_port_t port = {.self = &self,
                               .open = port_open,
                               .close = port_close,
                               .before_turn = port_before_turn,
                               .after_turn = port_after_turn,
                               .deadline = port_deadline,
                               .respond = port_respond,
                               .ready = port_ready,
                               .connections = port_connections,
                               .reload = port_reload};
    return run_actor(actor, settings, &port);
}

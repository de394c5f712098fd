/* listeners.c: see listeners.h. */
#include "actors/life/port/listeners.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actors/life/clients.h"
#include "actors/life/host/lines.h"
#include "actors/life/membership/advertiser.h"
#include "actors/life/port/acceptor.h"
#include "actors/life/port/connection_table.h"
#include "actors/life/port/memory_monitor.h"
#include "actors/storage/storage_actor.h"
#include "broker/base/clock.h"
#include "broker/base/minmax.h"
#include "broker/error.h"
#include "broker/keys/local.h"
#include "broker/parent_only.h"
#include "store/home/owner.h"

#define ZAP_POLL_MS 1000u
/* A turn stops reading requests after this time. Their size says little, because a txn takes a
 * hundred times as long to decode as a put of the same size. */
#define TURN_MS 2u
/* The memory that ZeroMQ needs per connection, and the descriptors needed for everything else. */
#define CONNECTION_BYTES (40u << 10)
#define OTHER_DESCRIPTORS 128u
/* Responses in ZeroMQ's queues get a sixth of the gateway's memory, and unfinished requests a
 * third. */
#define OUTGOING_PARTS 6u
#define UPLOAD_PARTS 3u
/* The local socket is hidden while fewer descriptors than this are free. A host program has no
 * other guard (draxd/zmq_accept.c), so it keeps this part of the acceptor's margin, usually 16. */
#define LOCAL_DESCRIPTORS 4u
#define HOST_MARGIN_PARTS 4u
/* How long ZeroMQ takes to free the descriptors of connections that were shut down. */
#define CLOSED_MS 10u
/* The interval between scans of the connections grows by 1 ms for every 64 connections. */
#define COUNTED_PER_MS 64u
#define OVERLOAD_REPORT_MS 10000u /* how long `status` keeps reporting too many connections */

typedef struct listener {
    listeners_t *owner;
    clients_t *clients;                                /* NULL if this listener is not open */
    char path[LIMIT_PATH_BYTES + sizeof LOCAL_SOCKET]; /* of a Unix socket */
    struct stat file;                                  /* that it has bound there */
} listener_t;

struct listeners {
    const life_options_t *options;
    const security_t *security;
    loop_t *loop;
    gateway_actor_t *gateway;
    listener_t port, local;
    acceptor_t acceptor; /* for `port` */
    advertiser_t advertiser;
    connection_table_t *connections;
    memory_monitor_t memory_monitor;
    uint64_t count_ms;    /* the earliest time for the next scan of the connections */
    uint64_t overload_ms; /* when the report of too many connections ends; 0 if there is none */
    sender_t holder;      /* the sender who has the most connections */
    uint64_t warn_ms;     /* the earliest time to log closed connections again */
    bool local_hidden;
    uint64_t visibility_ms; /* when `local_hidden` is next checked */
    uint64_t zap_poll_ms;
    gateway_keys_t keys;
    char warning[LIMIT_PROBLEM_BYTES];
    bool etcd_unguarded; /* only logins keep other machines from using the etcd port */
};

static bool has_secrets(const listeners_t *self) {
    return self->security->keys.node.count > 0;
}

/* ---- requests and responses ---- */

static int clients_read(void *hint, uint64_t now_ms) {
    listener_t *self = hint;
    assert(self->owner->gateway);
    for (unsigned i = 0; i < LIMIT_TURN_MESSAGES; i++) {
        envelope_t *envelope;
        slice_t payload;
        int rc = clients_receive(self->clients, &envelope, &payload);
        if (rc == DRAX_EAGAIN)
            return 0;
        if (rc)
            continue;
        connection_table_record(self->owner->connections, clients_descriptor(self->clients),
                                envelope, payload.size);
        gateway_actor_request(self->owner->gateway, &envelope, payload, now_ms);
        if (clock_now_ms() >= now_ms + TURN_MS)
            break;
    }
    return LOOP_MORE;
}

/* With a cluster secret, the program's own clients count as those of the local socket. */
static int lines_read(void *hint, uint64_t now_ms) {
    listeners_t *self = hint;
    for (unsigned i = 0; i < LIMIT_TURN_MESSAGES; i++) {
        envelope_t *envelope;
        payload_t *request;
        if (!lines_take(self->options->lines, &envelope, &request))
            return 0;
        envelope->connection = has_secrets(self) ? CONNECTION_LOCAL : 0;
        envelope->sender.kind = has_secrets(self) ? SENDER_LOCAL : SENDER_ANYBODY;
        gateway_actor_request(self->gateway, &envelope, payload_slice(request), now_ms);
        payload_unref(&request);
        if (clock_now_ms() >= now_ms + TURN_MS)
            break;
    }
    return LOOP_MORE;
}

static clients_t *clients_of(const listeners_t *self, const envelope_t *envelope) {
    return envelope->sender.kind == SENDER_LOCAL ? self->local.clients : self->port.clients;
}

int listeners_respond(void *hint, const envelope_t *envelope, slice_t response, payload_t *holder) {
    listeners_t *self = hint;
    const extra_port_t *extra = self->options->extra_port;
    if (envelope->connection == CONNECTION_ETCD)
        return extra->respond(extra->self, response, holder);
    if (envelope->of_line)
        return lines_respond(self->options->lines, envelope, response, holder);
    if (advertiser_receive(&self->advertiser, envelope, response))
        return 0;
    clients_t *to = clients_of(self, envelope);
    loop_used(self->loop, clients_socket(to));
    return clients_send(to, envelope, response, holder);
}

uint64_t listeners_connection_id(void *hint, const envelope_t *envelope) {
    return envelope->of_line ? 0 : clients_line(clients_of(hint, envelope));
}

/* ---- reporting the security status ---- */

/* Returns the warning for a node whose own ports are secured, or NULL. Logs it when it is new. */
static const char *etcd_warn(const listeners_t *self) {
    static const char open[] =
        "the etcd port needs neither a login nor a certificate: anyone who can reach it can read, "
        "change and delete everything. Set --etcd-ca, or add a user for each client and run "
        "drax-cli key on (see reference/SECURITY.md)";
    static const char closed[] =
        "the etcd port refuses other machines, because its logins are off. Add a user for each "
        "client and run drax-cli key on, or set --etcd-ca, or --open on (see "
        "reference/SECURITY.md)";
    const settings_t *settings = self->options->settings;
    const char *text = settings->open || settings->as_etcd ? open : closed;
    if (!self->etcd_unguarded || !self->gateway ||
        gateway_etcd_policy(self->gateway) != ETCD_POLICY_GUESTS)
        return NULL;
    if (self->keys.warning != text)
        log_warning(self->options->log, "%s", text);
    return text;
}

static void keys_status_update(listeners_t *self) {
    const security_t *security = self->security;
    self->keys.file = security->keys.node.count ? security->settings->key : NULL;
    self->keys.on = security->on;
    self->keys.warning = security->on ? etcd_warn(self) : self->warning[0] ? self->warning : NULL;
    self->keys.server_count = security->keys.server.count;
    for (size_t i = 0; i < security->keys.server.count; i++)
        self->keys.servers[i] = security->keys.server.items[i].public_key;
}

/* drax-web logs this itself. In the place of etcd, the port has no web UI. */
static void http_warn(listeners_t *self) {
    const settings_t *settings = self->options->settings;
    char address[LIMIT_ADDR_BYTES];
    for (const char *rest = settings->http; address_next(&rest, address);)
        if (!address_loopback(address) && !settings->as_etcd && settings->open)
            snprintf(self->warning, sizeof self->warning,
                     "the web UI at %s shows all keys to anyone who can reach it. Keep --http on "
                     "loopback, or enable authentication with --key (see reference/SECURITY.md)",
                     address);
}

/* In etcd, securing the peers does not turn logins on, so its clients may have no users. */
static const char *plain_advice(const settings_t *settings, bool has_secret) {
    if (settings->as_etcd)
        return "Start all members with the same DRAX_KEY=FILE, from drax-cli key new FILE, and "
               "DRAX_OPEN=on. Then run drax-cli key on --keep-logins, with --endpoints DATA_DIR";
    return has_secret ? "When all nodes have --key, run drax-cli key on"
                      : "Run drax-cli key new FILE, start all nodes with --key FILE, and keep "
                        "--open on until you have run drax-cli key on";
}

static void plain_warn(listeners_t *self) {
    const settings_t *settings = self->options->settings;
    const char *open = address_loopback(settings->addr) ? settings->raft_addr : settings->addr;
    bool off = security_off(self->security);
    char exposed[LIMIT_ADDR_BYTES];
    bool etcd = settings_etcd_unguarded(settings, exposed);
    self->etcd_unguarded = etcd;
    if (etcd)
        open = exposed;
    if (self->security->on || !life_binds_tcp(self->options))
        return;
    if (address_loopback(open) && !off) {
        http_warn(self);
        return;
    }
    snprintf(self->warning, sizeof self->warning,
             "%s%sanyone who can reach it can read, change and delete everything. %s (see "
             "reference/SECURITY.md)",
             address_loopback(open) ? settings->addr : open,
             etcd && settings->etcd_cert[0] ? " has no authentication: "
                                            : " is unencrypted and has no authentication: ",
             plain_advice(settings, off));
    log_warning(self->options->log, "%s", self->warning);
}

const gateway_keys_t *listeners_keys(const listeners_t *self) {
    return &self->keys;
}

/* ---- overload: too many connections, or too much unfinished input ---- */

static bool memory_limited(const listeners_t *self) {
    return self->options->memory_bytes && self->options->memory_bytes < LIMIT_ACTOR_BYTES;
}

static uint64_t connection_user(void *hint, const sender_t *sender, uint64_t connection) {
    listeners_t *self = hint;
    if (!self->security->on || !zap_client_connected(self->options->zap, connection))
        return 0;
    return sender->kind == SENDER_NODE ? UINT64_MAX : gateway_actor_user(self->gateway, sender);
}

static connection_counts_t connections_count(listeners_t *self) {
    if (self->security->on)
        zap_clients_poll(self->options->zap);
    return connection_table_scan(self->connections, self->acceptor.listener);
}

static void closed_log(listeners_t *self, size_t count, const char *why, uint64_t now_ms) {
    if (!count || now_ms < self->warn_ms)
        return;
    self->warn_ms = now_ms + ACCEPTOR_WARN_MS;
    log_warning(self->options->log, "closed %zu connections, because %s", count, why);
}

static void uploads_turn(listeners_t *self, uint64_t now_ms) {
    if (!memory_monitor_alarm(&self->memory_monitor, now_ms))
        return;
    (void) connections_count(self);
    size_t bytes = self->options->memory_bytes / UPLOAD_PARTS;
    closed_log(self, connection_table_close_uploads(self->connections, bytes),
               "too many large requests arrive at the same time", now_ms);
}

/* A client whose connections were closed reconnects without sending a request, so the new
 * connections have no known user. While the overload lasts, the report keeps naming the last known
 * one. */
static void overload_report(listeners_t *self, connection_counts_t counts, uint64_t now_ms) {
    bool named = counts.holder.kind != SENDER_ANYBODY;
    if (named || !self->overload_ms)
        self->holder = counts.holder;
    if (self->security->on && self->holder.kind == SENDER_ANYBODY)
        self->holder.kind = SENDER_USER; /* with a public key that belongs to no user */
    pool_use_t use = {counts.connections, counts.connections, counts.held};
    gateway_actor_connections(self->gateway, &self->holder, use);
    self->overload_ms = now_ms + OVERLOAD_REPORT_MS;
}

/* Closes idle connections while accepting is paused. With authentication, it closes enough for
 * other users to connect again. Without it, it closes only enough for the local administrator, and
 * for the files and peers of the other actors and for the etcd port, if these share the process. */
static void overload_turn(listeners_t *self, uint64_t now_ms) {
    if (self->overload_ms && now_ms >= self->overload_ms) {
        gateway_actor_connections(self->gateway, &(sender_t){0}, (pool_use_t){0});
        self->overload_ms = 0;
    }
    if (!self->acceptor.paused || now_ms < self->count_ms)
        return;
    connection_counts_t counts = connections_count(self);
    self->count_ms = now_ms + ACCEPTOR_CHECK_MS + counts.connections / COUNTED_PER_MS;
    size_t most = acceptor_descriptors(&self->acceptor), margin = acceptor_margin(&self->acceptor);
    if (4 * counts.connections + self->acceptor.neighbour_count < most)
        return; /* something else has taken the descriptors, for example a host program */
    overload_report(self, counts, now_ms);
    size_t wanted = counts.descriptors + (self->security->on ? 2 * margin + most / 32 : margin / 2);
    bool shared =
        self->options->inproc || self->options->settings->threads || self->options->extra_port;
    if (!(has_secrets(self) || shared) || wanted <= most)
        return;
    uint32_t idle_ms = acceptor_idle_ms(&self->acceptor, now_ms);
    size_t closed = connection_table_close_idle(self->connections, wanted - most, idle_ms);
    closed_log(self, closed, "there are too many; drax-cli doctor names their user", now_ms);
    if (closed)
        self->acceptor.next_ms = now_ms + CLOSED_MS;
}

/* A client is connecting, so check the free descriptors now instead of at the next interval. */
static int connection_arrived(void *hint, uint64_t now_ms) {
    listeners_t *self = hint;
    if (!self->acceptor.paused)
        self->acceptor.next_ms = now_ms;
    return 0;
}

static int listeners_idle(void *hint, uint64_t now_ms) {
    (void) hint;
    (void) now_ms;
    return 0; /* listeners_turn does the work; this callback exists only for its deadline */
}

static uint64_t listeners_deadline(const void *hint, uint64_t now_ms) {
    const listeners_t *self = hint;
    uint64_t at_ms = advertiser_deadline(&self->advertiser, now_ms);
    at_ms = MIN_OF(self->memory_monitor.wake_ms, at_ms);
    if (self->options->inproc)
        at_ms = MIN_OF(self->visibility_ms, at_ms);
    return self->acceptor.paused ? MIN_OF(self->acceptor.next_ms, at_ms) : at_ms;
}

/* ---- listening ---- */

static int acceptor_register(listeners_t *self, void *socket) {
    acceptor_open(&self->acceptor, socket, self->options->log);
    self->acceptor.for_clients = true;
    self->acceptor.has_neighbour = self->options->extra_port != NULL;
    if (memory_limited(self) && !self->options->inproc) /* it would count a host's descriptors */
        self->acceptor.most = OTHER_DESCRIPTORS + self->options->memory_bytes / CONNECTION_BYTES;
    if (self->acceptor.listener < 0)
        return 0;
    return loop_add_bell(self->loop, self->acceptor.listener, connection_arrived, self);
}

static void acceptor_unregister(listeners_t *self) {
    if (self->acceptor.listener >= 0)
        loop_remove(self->loop, NULL, self->acceptor.listener);
    acceptor_close(&self->acceptor);
    self->acceptor.paused = false;
}

static int listener_register(listeners_t *self, listener_t *listener) {
    listener->owner = self;
    if (memory_limited(self))
        clients_bound(listener->clients, self->options->memory_bytes / OUTGOING_PARTS);
    return loop_add(self->loop, clients_socket(listener->clients), -1, clients_read, listener);
}

static void listener_close(listeners_t *self, listener_t *listener) {
    if (listener->clients)
        loop_remove(self->loop, clients_socket(listener->clients), -1);
    clients_destroy(&listener->clients);
}

int listeners_port_open(listeners_t *self, char *detail, size_t detail_size) {
    const life_options_t *options = self->options;
    const char *address = options->transport ? options->transport->listen[TRANSPORT_CLIENTS]
                          : options->unbound ? NULL
                                             : options->settings->addr;
    acceptor_unregister(self);
    listener_close(self, &self->port);
    keys_status_update(self);
    parent_only_bind_begin();
    int rc = address && self->security->on
                 ? clients_new_keyed(&self->port.clients, options->context, address, options->zap,
                                     &self->security->keys, detail, detail_size)
                 : clients_new(&self->port.clients, options->context, address, detail, detail_size);
    if (rc == 0)
        rc = acceptor_register(self,
                               life_binds_tcp(options) ? clients_socket(self->port.clients) : NULL);
    parent_only_bind_end();
    return rc ? rc : listener_register(self, &self->port);
}

static int local_listen(listeners_t *self, const char *name, char *detail, size_t detail_size) {
    listener_t *listener = &self->local;
    char endpoint[ENDPOINT_BYTES];
    const char *home = self->options->home;
    snprintf(listener->path, sizeof listener->path, "%s/%s", home, name);
    int rc = clients_new(&listener->clients, self->options->context, NULL, detail, detail_size);
    if (rc)
        return rc;
    int home_fd = local_endpoint(endpoint, home, name);
    unsigned attempts = 0;
    do
        rc = clients_bind_local(listener->clients, endpoint, owner_find(home).uid);
    while (rc == DRAX_ENOSPC && storage_socket_room(home, &attempts));
    if (rc)
        snprintf(detail, detail_size, "cannot listen on %s: %s", listener->path,
                 zmq_strerror(errno));
    else
        parent_only_socket(endpoint + strlen("ipc://"));
    if (rc == 0)
        (void) lstat(listener->path, &listener->file);
    if (home_fd >= 0)
        (void) close(home_fd);
    return rc ? rc : listener_register(self, listener);
}

/* A node without secrets can do without the socket, as on a file system that has no sockets. */
static int administrator_listen(listeners_t *self, char *detail, size_t detail_size) {
    if (has_secrets(self))
        return local_listen(self, LOCAL_SOCKET, detail, detail_size);
    if (self->options->local_required)
        return local_listen(self, LOCAL_KEYLESS_SOCKET, detail, detail_size);
    char reason[LIMIT_LOG_LINE_BYTES] = "";
    int rc = local_listen(self, LOCAL_KEYLESS_SOCKET, reason, sizeof reason);
    if (rc) {
        log_warning(self->options->log, "drax-cli cannot connect through the data directory: %s",
                    reason[0] ? reason : error_text(rc));
        clients_destroy(&self->local.clients);
    }
    return 0;
}

/* If the data directory has been replaced, the path may lead to another node's socket. */
static bool listener_is_at(const listener_t *listener, const char *path) {
    struct stat found;
    return listener->clients && lstat(path, &found) == 0 && found.st_dev == listener->file.st_dev &&
           found.st_ino == listener->file.st_ino;
}

static void listener_hide(const listener_t *listener, bool hide) {
    char hidden[sizeof listener->path + 8];
    snprintf(hidden, sizeof hidden, "%s.shut", listener->path);
    if (listener_is_at(listener, hide ? listener->path : hidden))
        (void) (hide ? rename(listener->path, hidden) : rename(hidden, listener->path));
}

static void sockets_unlink(const listeners_t *self) {
    static const char *const names[] = {LOCAL_SOCKET, LOCAL_KEYLESS_SOCKET};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        char path[sizeof self->local.path];
        snprintf(path, sizeof path, "%s/%s", self->options->home, names[i]);
        (void) unlink(path);
    }
}

/* ZeroMQ aborts if it has no descriptor for a new ipc connection. So the Unix socket is renamed
 * while descriptors are short, which stops new connections and keeps the existing ones. A host
 * program can take the descriptors too, and its node may have no port that would pause. */
static void local_visibility_update(listeners_t *self, uint64_t now_ms) {
    self->visibility_ms = now_ms + ACCEPTOR_CHECK_MS;
    bool at_risk = self->acceptor.paused || self->options->inproc;
    unsigned margin = self->options->inproc ? acceptor_margin(&self->acceptor) : 0;
    unsigned wanted = MAX_OF(LOCAL_DESCRIPTORS, margin / HOST_MARGIN_PARTS);
    bool hide = at_risk && !acceptor_descriptors_left(wanted);
    if (self->local_hidden == hide)
        return;
    self->local_hidden = hide;
    listener_hide(&self->local, hide);
}

void listeners_turn(listeners_t *self, uint64_t now_ms) {
    bool checks = self->acceptor.listener >= 0 && now_ms >= self->acceptor.next_ms;
    const extra_port_t *extra = self->options->extra_port;
    if (checks && extra)
        self->acceptor.neighbour_count = extra->connections(extra->self);
    acceptor_turn(&self->acceptor, now_ms);
    if (checks || now_ms >= self->visibility_ms)
        local_visibility_update(self, now_ms);
    overload_turn(self, now_ms);
    uploads_turn(self, now_ms);
    advertiser_turn(&self->advertiser, self->gateway, now_ms);
    if (!has_secrets(self))
        return;
    keys_status_update(self);
    clients_polled(self->port.clients);
    if (now_ms >= self->zap_poll_ms) {
        self->zap_poll_ms = now_ms + ZAP_POLL_MS;
        zap_clients_poll(self->options->zap);
    }
}

bool listeners_ready(const listeners_t *self) {
    const extra_port_t *extra = self->options->extra_port;
    return advertiser_ready(&self->advertiser) && (!extra || extra->ready(extra->self));
}

/* ---- creation and destruction ---- */

int listeners_new(listeners_t **out, const life_options_t *options, const security_t *security,
                  loop_t *loop, char *detail, size_t detail_size) {
    listeners_t *self = calloc(1, sizeof *self);
    *out = self;
    if (!self)
        return DRAX_ENOMEM;
    self->options = options;
    self->security = security;
    self->loop = loop;
    acceptor_open(&self->acceptor, NULL, options->log);
    /* A stale socket would make clients assume that the node has --key. */
    sockets_unlink(self);
    advertiser_open(&self->advertiser, options);
    /* The memory of a host program's process says nothing about its node. */
    memory_monitor_open(&self->memory_monitor, options->inproc ? 0 : options->memory_bytes);
    int rc = connection_table_new(&self->connections, connection_user, self);
    if (rc == 0)
        rc = loop_each_turn(loop, listeners_idle, listeners_deadline, self);
    if (rc == 0)
        rc = listeners_port_open(self, detail, detail_size);
    if (rc == 0)
        rc = administrator_listen(self, detail, detail_size);
    if (rc == 0 && options->inproc)
        rc = clients_bind_inproc(has_secrets(self) ? self->local.clients : self->port.clients,
                                 options->inproc);
    if (rc == 0 && options->lines)
        rc = loop_add_polled(loop, lines_read, self);
    if (rc) {
        listeners_destroy(out);
        return rc;
    }
    plain_warn(self);
    keys_status_update(self);
    return 0;
}

void listeners_attach(listeners_t *self, gateway_actor_t *gateway) {
    assert(gateway && !self->gateway);
    self->gateway = gateway;
}

void listeners_destroy(listeners_t **self_p) {
    listeners_t *self = *self_p;
    *self_p = NULL;
    if (!self)
        return;
    if (self->options->lines)
        lines_end(self->options->lines);
    if (listener_is_at(&self->local, self->local.path))
        (void) unlink(self->local.path);
    acceptor_unregister(self);
    listener_close(self, &self->port);
    listener_close(self, &self->local);
    memory_monitor_close(&self->memory_monitor);
    connection_table_destroy(&self->connections);
    free(self);
}

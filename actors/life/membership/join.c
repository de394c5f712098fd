/* join.c: see join.h. */
#include "actors/life/membership/join.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <zmq.h>

#include "actors/life/membership/reach.h"
#include "actors/raft/membership/seeker.h"
#include "broker/error.h"
#include "broker/link/monitor.h"
#include "broker/location.h"

typedef struct connection {
    join_t *join;
    seeker_link_t *link; /* NULL before the first attempt */
    void *socket;        /* NULL if not open */
    void *monitor;
    char endpoint[ENDPOINT_BYTES];
} connection_t;

struct join {
    void *context;
    loop_t *loop;
    raft_actor_t *raft;
    security_t *security;
    const transport_t *transport; /* NULL for TCP */
    seeker_t *seeker;
    lookup_t *lookups[SEEKER_NAME_LOOKUP + 1]; /* NULL unless in progress */
    connection_t connections[SETTINGS_PEERS_MAX];
    reach_guard_t guard; /* not used with a transport */
    bool checked;        /* the guard has seen the membership that the node started with */
    int refusal;         /* the guard's; if it is not 0, the next turn ends the loop */
};

static bool name_resolve(void *hint, size_t index, const char *name, name_addresses_t *out) {
    join_t *self = hint;
    lookup_t **lookup = &self->lookups[index];
    char first[ENDPOINT_BYTES];
    if (!*lookup && lookup_new(lookup, name) != 0)
        return true;
    if (lookup_take(*lookup, 0, first) == DRAX_EAGAIN)
        return false;
    name_addresses_read(out, *lookup);
    lookup_destroy(lookup);
    for (size_t i = 0; !self->security->settings->voters && out->count > 1 && i < out->count; i++)
        out->elsewhere = out->elsewhere || location_elsewhere(out->addresses[i]);
    return true;
}

static void connection_close(void *hint, size_t peer) {
    join_t *join = hint;
    connection_t *self = &join->connections[peer];
    lookup_destroy(&join->lookups[peer]);
    if (self->link)
        handshake_end(&self->link->handshake);
    if (self->monitor)
        loop_remove(join->loop, self->monitor, -1);
    monitor_destroy(&self->monitor, self->socket);
    if (self->socket) {
        loop_remove(join->loop, self->socket, -1);
        zmq_close(self->socket);
        self->socket = nullptr;
    }
}

static int responses_read(void *hint, uint64_t now_ms) {
    connection_t *self = hint;
    zmq_msg_t frame;
    zmq_msg_init(&frame);
    while (zmq_msg_recv(&frame, self->socket, ZMQ_DONTWAIT) >= 0) {
        slice_t payload = {zmq_msg_data(&frame), zmq_msg_size(&frame)};
        if (!zmq_msg_more(&frame))
            (void) seeker_hear(self->join->seeker, self->link->peer, payload, now_ms);
    }
    zmq_msg_close(&frame);
    return 0;
}

static int handshake_read(void *hint, uint64_t now_ms) {
    connection_t *self = hint;
    connect_keys_t keys = security_join_keys(self->join->security);
    int value, event;
    while ((event = monitor_next(self->monitor, &value)) == ZMQ_EVENT_HANDSHAKE_SUCCEEDED)
        handshake_admitted(&self->link->handshake, &keys);
    if (event < 0)
        return 0;
    connection_close(self->join, self->link->peer);
    handshake_refused(&self->link->handshake, self->endpoint);
    seeker_refused(self->join->seeker, self->link->peer, now_ms);
    return 0;
}

static int handshake_probe(void *hint, size_t peer) {
    join_t *self = hint;
    connect_keys_t keys = security_join_keys(self->security);
    return handshake_learn(&self->connections[peer].link->handshake, &keys);
}

static bool socket_open(connection_t *self) {
    join_t *join = self->join;
    connect_keys_t keys = security_join_keys(join->security);
    int linger = 0, ipv6 = strchr(self->endpoint, '[') != nullptr;
    /* Nodes that start together open their ports within milliseconds of each other. */
    int reconnect_ms = SEEKER_HURRIED_MS, reconnect_max_ms = SEEKER_PAUSE_MS;
    int64_t max = (int64_t) LIMIT_REQUEST_MAX_BYTES;
    self->socket = zmq_socket(join->context, ZMQ_DEALER);
    if (!self->socket)
        return false;
    zmq_setsockopt(self->socket, ZMQ_LINGER, &linger, sizeof linger);
    zmq_setsockopt(self->socket, ZMQ_IPV6, &ipv6, sizeof ipv6);
    zmq_setsockopt(self->socket, ZMQ_RECONNECT_IVL, &reconnect_ms, sizeof reconnect_ms);
    zmq_setsockopt(self->socket, ZMQ_RECONNECT_IVL_MAX, &reconnect_max_ms, sizeof reconnect_max_ms);
    zmq_setsockopt(self->socket, ZMQ_MAXMSGSIZE, &max, sizeof max);
    self->monitor = monitor_new(join->context, self->socket,
                                ZMQ_EVENT_HANDSHAKE_SUCCEEDED | HANDSHAKE_FAILURES);
    if (self->monitor && handshake_prepare(&self->link->handshake, &keys, self->socket) == 0 &&
        zmq_connect(self->socket, self->endpoint) == 0 &&
        loop_add(join->loop, self->monitor, -1, handshake_read, self) == 0 &&
        loop_add(join->loop, self->socket, -1, responses_read, self) == 0)
        return true;
    connection_close(join, self->link->peer);
    return false;
}

static bool connection_open(void *hint, seeker_link_t *link, const char *address) {
    join_t *join = hint;
    connection_t *self = &join->connections[link->peer];
    const transport_t *transport = join->transport;
    uint64_t id;
    assert(!self->socket && !self->monitor);
    *self = (connection_t){.join = join, .link = link};
    if (transport)
        return transport->route(transport->hint, TRANSPORT_CLIENTS, address, self->endpoint) &&
               socket_open(self);
    /* If a new node's first connection gets a response, join_veto says more than this warning. */
    if (link->opened_ms || !raft_actor_wants_join(join->raft, &id))
        reach_warn(&join->guard, address);
    endpoint_tcp(self->endpoint, address);
    return socket_open(self);
}

static bool request_send(void *hint, size_t peer, slice_t request) {
    join_t *self = hint;
    void *socket = self->connections[peer].socket;
    bool sent = zmq_send(socket, request.data, request.size, ZMQ_DONTWAIT) >= 0;
    loop_used(self->loop, socket);
    return sent;
}

static const char *join_veto(void *hint, size_t peer, const config_t *members) {
    join_t *self = hint;
    assert(!self->transport);
    const char *address = self->connections[peer].endpoint + strlen("tcp://");
    int rc = self->refusal ? self->refusal : reach_join_check(&self->guard, address, members);
    self->refusal = rc == DRAX_EAGAIN ? 0 : rc;
    if (rc == 0)
        reach_warn(&self->guard, address);
    return self->refusal ? "" : rc ? self->guard.advice : nullptr;
}

/* This runs before the raft actor's first turn, in which a member would announce its address. */
static int refusal_find(join_t *self, uint64_t id) {
    const config_t *members = raft_actor_members(self->raft);
    if (!self->checked && members->count) {
        self->checked = true;
        self->refusal = reach_member_check(&self->guard, id, members);
    }
    if (self->refusal)
        log_error(self->guard.log, "%s", self->guard.advice);
    return self->refusal;
}

static int join_turn(void *hint, uint64_t now_ms) {
    join_t *self = hint;
    uint64_t id;
    bool joins = raft_actor_wants_join(self->raft, &id);
    self->checked = self->checked || joins;
    if (refusal_find(self, id))
        return self->refusal;
    /* A new data directory never starts unencrypted. */
    if (security_off(self->security) && (joins || seeker_keys_follow(self->seeker)))
        return security_switch(self->security, true);
    return seeker_turn(self->seeker, now_ms);
}

static uint64_t join_deadline(const void *hint, uint64_t now_ms) {
    const join_t *self = hint;
    return seeker_deadline(self->seeker, now_ms);
}

int join_new(join_t **out, void *context, loop_t *loop, raft_actor_t *raft, security_t *security,
             const transport_t *transport, const log_t *log) {
    join_t *self = calloc(1, sizeof *self);
    *out = self;
    if (!self)
        return DRAX_ENOMEM;
    self->context = context;
    self->loop = loop;
    self->raft = raft;
    self->security = security;
    self->transport = transport;
    self->guard = (reach_guard_t){.settings = security->settings, .log = log};
    self->guard.loopback_only = !transport && settings_loopback_only(security->settings);
    const seeker_io_t io = {.hint = self,
                            .routes_names = transport != nullptr,
                            .resolve = name_resolve,
                            .open = connection_open,
                            .send = request_send,
                            .probe = handshake_probe,
                            .close = connection_close,
                            .veto = transport ? nullptr : join_veto};
    int rc = seeker_new(&self->seeker, raft, security->settings, &io);
    return rc ? rc : loop_each_turn(loop, join_turn, join_deadline, self);
}

void join_obstacle(const join_t *self, char *out, size_t size) {
    seeker_obstacle(self->seeker, out, size);
}

const char *join_refusal(const join_t *self) {
    return self->refusal ? self->guard.advice : nullptr;
}

void join_destroy(join_t **self) {
    if (!*self)
        return;
    seeker_destroy(&(*self)->seeker);
    lookup_destroy(&(*self)->lookups[SEEKER_NAME_LOOKUP]);
    free(*self);
    *self = nullptr;
}

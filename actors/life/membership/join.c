#include "actors/life/membership/join.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <zmq.h>

#include "actors/life/membership/formation.h"
#include "actors/life/membership/peer_name.h"
#include "actors/life/membership/reach.h"
#include "actors/life/membership/rediscovery.h"
#include "broker/address.h"
#include "broker/base/minmax.h"
#include "broker/error.h"
#include "broker/keys/handshake.h"
#include "broker/link/monitor.h"
#include "broker/location.h"
#include "broker/lookup.h"

/* The timeout for one node's response. The node may be dead. If it completes the request anyway,
 * the next request finds that out. */
#define JOIN_RESPONSE_MS 2000u
#define JOIN_PAUSE_MS 200u
#define JOIN_HURRIED_MS 10u
#define JOIN_REFUSED_MS 500u
#define JOIN_LOOKUP_MS 20u
/* A connection is replaced after this time, because the host name may resolve to another node by
 * now. */
#define JOIN_RENEW_MS 3000u

typedef struct contact {
    join_t *join;
    size_t peer;
    lookup_t *lookup; /* NULL unless a lookup is in progress */
    uint64_t lookup_ms;
    size_t turn;  /* selects one of the addresses of a host name */
    void *socket; /* NULL if not open */
    void *monitor;
    uint64_t opened_ms;
    char endpoint[ENDPOINT_BYTES];
    handshake_t handshake;
    uint64_t refused_ms;
    handshake_verdict_t logged; /* the last verdict that was logged */
    bool asked;
    uint64_t deadline_ms; /* the response timeout, or the time of the next request */
} contact_t;

struct join {
    void *context;
    loop_t *loop;
    raft_actor_t *raft;
    settings_t settings; /* a copy of the node's settings, because peers may be added to it */
    security_t *security;
    const transport_t *transport; /* NULL for TCP */
    const log_t *log;
    peer_name_t name;
    lookup_t *name_lookup;     /* NULL unless a lookup of the followed name is in progress */
    formation_t *formation;    /* NULL once the node is in a cluster */
    rediscovery_t rediscovery; /* makes the requests when `formation` is NULL */
    contact_t contacts[SETTINGS_PEERS_MAX];
    reach_guard_t guard; /* not used with a transport */
    bool checked;        /* the guard has seen the membership that the node started with */
    int refusal;         /* the guard's; if it is not 0, the next turn ends the loop */
};

static void contact_close(contact_t *self) {
    lookup_destroy(&self->lookup);
    handshake_end(&self->handshake);
    if (self->monitor)
        loop_remove(self->join->loop, self->monitor, -1);
    monitor_destroy(&self->monitor, self->socket);
    if (self->socket) {
        loop_remove(self->join->loop, self->socket, -1);
        zmq_close(self->socket);
        self->socket = NULL;
    }
    self->asked = false;
}

/* The IP address and port that the contact was last opened to. */
static const char *contact_address(const contact_t *self) {
    assert(!self->join->transport);
    return self->endpoint + strlen("tcp://");
}

static const char *join_veto(void *hint, size_t peer, const config_t *members) {
    join_t *self = hint;
    const char *address = contact_address(&self->contacts[peer]);
    int rc = self->refusal ? self->refusal : reach_join_check(&self->guard, address, members);
    self->refusal = rc == DRAX_EAGAIN ? 0 : rc;
    if (rc == 0)
        reach_warn(&self->guard, address);
    return self->refusal ? "" : rc ? self->guard.advice : NULL;
}

static bool response_handle(contact_t *self, slice_t payload, uint64_t now_ms) {
    join_t *join = self->join;
    return join->formation ? formation_hear(join->formation, self->peer, payload)
                           : rediscovery_hear(&join->rediscovery, self->peer, payload, now_ms);
}

static int responses_read(void *hint, uint64_t now_ms) {
    contact_t *self = hint;
    zmq_msg_t frame;
    zmq_msg_init(&frame);
    while (zmq_msg_recv(&frame, self->socket, ZMQ_DONTWAIT) >= 0) {
        if (zmq_msg_more(&frame))
            continue;
        slice_t payload = {zmq_msg_data(&frame), zmq_msg_size(&frame)};
        if (!self->asked || !response_handle(self, payload, now_ms))
            continue;
        const formation_t *formation = self->join->formation;
        bool hurries = formation && formation_hurries(formation, self->peer);
        self->asked = false;
        self->deadline_ms = now_ms + (hurries ? JOIN_HURRIED_MS : JOIN_PAUSE_MS);
    }
    zmq_msg_close(&frame);
    return 0;
}

static int handshake_read(void *hint, uint64_t now_ms) {
    contact_t *self = hint;
    connect_keys_t keys = security_join_keys(self->join->security);
    int value, event;
    while ((event = monitor_next(self->monitor, &value)) == ZMQ_EVENT_HANDSHAKE_SUCCEEDED)
        handshake_admitted(&self->handshake, &keys);
    if (event < 0)
        return 0;
    contact_close(self);
    rediscovery_refused(&self->join->rediscovery, self->peer);
    handshake_refused(&self->handshake, self->endpoint);
    self->refused_ms = self->deadline_ms = now_ms;
    return 0;
}

/* Without `voters`, the only peer stays a name, which formation.h must know to be shared. */
static void name_examine(join_t *self, const lookup_t *lookup, uint64_t now_ms) {
    name_addresses_t found;
    if (!self->formation || self->settings.voters || self->settings.peer_count != 1)
        return;
    name_addresses_read(&found, lookup);
    for (size_t i = 0; i < found.count; i++)
        found.elsewhere = found.elsewhere || location_elsewhere(found.addresses[i]);
    (void) peer_name_update(&self->name, &self->settings, &found, now_ms);
}

/* Returns DRAX_EAGAIN while the host name is being resolved. */
static int contact_endpoint(contact_t *self, char out[ENDPOINT_BYTES], uint64_t now_ms) {
    const char *address = self->join->settings.peers[self->peer];
    const transport_t *transport = self->join->transport;
    if (transport)
        return transport->route(transport->hint, TRANSPORT_CLIENTS, address, out) ? 0 : DRAX_EIO;
    if (address_numeric(address)) {
        endpoint_tcp(out, address);
        return 0;
    }
    int rc = 0;
    if (!self->lookup) {
        rc = lookup_new(&self->lookup, address);
        self->lookup_ms = now_ms;
    }
    if (rc == 0)
        rc = lookup_take(self->lookup, self->turn, out);
    if (rc == DRAX_EAGAIN)
        return rc;
    if (rc == 0)
        name_examine(self->join, self->lookup, now_ms);
    lookup_destroy(&self->lookup);
    self->turn++;
    return rc;
}

static int contact_open(contact_t *self, uint64_t now_ms) {
    assert(!self->socket && !self->monitor);
    char *endpoint = self->endpoint;
    connect_keys_t keys = security_join_keys(self->join->security);
    int rc = contact_endpoint(self, endpoint, now_ms);
    if (rc)
        return rc;
    if (!self->join->transport && (self->opened_ms || !self->join->formation))
        reach_warn(&self->join->guard, contact_address(self));
    self->opened_ms = now_ms;
    int linger = 0, ipv6 = strchr(endpoint, '[') != NULL;
    /* Nodes that start together open their ports within milliseconds of each other. */
    int reconnect_ms = JOIN_HURRIED_MS, reconnect_max_ms = JOIN_PAUSE_MS;
    int64_t max = (int64_t) LIMIT_REQUEST_MAX_BYTES;
    self->socket = zmq_socket(self->join->context, ZMQ_DEALER);
    if (!self->socket)
        return DRAX_ENOMEM;
    zmq_setsockopt(self->socket, ZMQ_LINGER, &linger, sizeof linger);
    zmq_setsockopt(self->socket, ZMQ_IPV6, &ipv6, sizeof ipv6);
    zmq_setsockopt(self->socket, ZMQ_RECONNECT_IVL, &reconnect_ms, sizeof reconnect_ms);
    zmq_setsockopt(self->socket, ZMQ_RECONNECT_IVL_MAX, &reconnect_max_ms, sizeof reconnect_max_ms);
    zmq_setsockopt(self->socket, ZMQ_MAXMSGSIZE, &max, sizeof max);
    self->monitor = monitor_new(self->join->context, self->socket,
                                ZMQ_EVENT_HANDSHAKE_SUCCEEDED | HANDSHAKE_FAILURES);
    if (self->monitor && handshake_prepare(&self->handshake, &keys, self->socket) == 0 &&
        zmq_connect(self->socket, endpoint) == 0 &&
        loop_add(self->join->loop, self->monitor, -1, handshake_read, self) == 0 &&
        loop_add(self->join->loop, self->socket, -1, responses_read, self) == 0)
        return 0;
    contact_close(self);
    return DRAX_ENOMEM;
}

static bool request_make(contact_t *self, buffer_t *request, uint64_t now_ms) {
    join_t *join = self->join;
    return join->formation ? formation_ask(join->formation, self->peer, request)
                           : rediscovery_ask(&join->rediscovery, self->peer, request, now_ms);
}

static void contact_miss(contact_t *self) {
    if (self->join->formation)
        formation_miss(self->join->formation, self->peer);
}

static void contact_ask(contact_t *self, uint64_t now_ms) {
    assert(!self->asked);
    int rc = self->socket ? 0 : contact_open(self, now_ms);
    if (rc == DRAX_EAGAIN && now_ms - self->lookup_ms < JOIN_RESPONSE_MS)
        self->deadline_ms = now_ms + JOIN_LOOKUP_MS;
    else if (rc)
        contact_miss(self);
    if (rc)
        return;
    buffer_t request = {0};
    self->asked = request_make(self, &request, now_ms) &&
                  zmq_send(self->socket, request.data, request.size, ZMQ_DONTWAIT) >= 0;
    buffer_free(&request);
    loop_used(self->join->loop, self->socket);
    if (self->asked)
        self->deadline_ms = now_ms + JOIN_RESPONSE_MS;
}

/* Evaluates the probe that follows a failed handshake. Returns true if another attempt is worth
 * making immediately. */
static bool contact_learn(contact_t *self, uint64_t now_ms) {
    join_t *join = self->join;
    connect_keys_t keys = security_join_keys(join->security);
    int rc = handshake_learn(&self->handshake, &keys);
    self->deadline_ms = now_ms + HANDSHAKE_POLL_MS;
    if (rc == 0 || (rc == DRAX_EAGAIN && now_ms < self->refused_ms + HANDSHAKE_PROBE_TIMEOUT_MS))
        return rc == 0;
    handshake_end(&self->handshake);
    self->deadline_ms = now_ms + JOIN_REFUSED_MS;
    if (join->formation && self->handshake.verdict && self->handshake.verdict != self->logged) {
        self->logged = self->handshake.verdict;
        log_warning(join->log, "not joining: %s %s", join->settings.peers[self->peer],
                    handshake_advice(self->logged));
    }
    if (!self->handshake.verdict) /* a node that refuses our secrets may well be in a cluster */
        contact_miss(self);
    return false;
}

static void contact_turn(contact_t *self, uint64_t now_ms) {
    join_t *join = self->join;
    if (now_ms < self->deadline_ms ||
        (self->handshake.greeting.open && !contact_learn(self, now_ms)))
        return;
    bool missed = self->asked;
    bool wanted = join->formation || rediscovery_wants(&join->rediscovery, self->peer, now_ms);
    bool old = self->socket && now_ms - self->opened_ms >= JOIN_RENEW_MS;
    if (missed || !wanted || old)
        contact_close(self);
    if (missed)
        contact_miss(self);
    self->deadline_ms = now_ms + JOIN_PAUSE_MS;
    if (wanted)
        contact_ask(self, now_ms);
}

static void formation_end(join_t *self) {
    for (size_t i = 0; i < SETTINGS_PEERS_MAX; i++)
        contact_close(&self->contacts[i]);
    formation_destroy(&self->formation);
}

static void name_follow(join_t *self, uint64_t now_ms) {
    name_addresses_t found = {0};
    char first[ENDPOINT_BYTES];
    if (!self->name_lookup && now_ms < peer_name_due_ms(&self->name, self->raft))
        return;
    if (self->name_lookup || lookup_new(&self->name_lookup, self->name.followed) == 0) {
        if (lookup_take(self->name_lookup, 0, first) == DRAX_EAGAIN)
            return;
        name_addresses_read(&found, self->name_lookup);
        lookup_destroy(&self->name_lookup);
    }
    if (self->transport && !found.count && !self->name.count) /* only the transport may know it */
        memcpy(found.addresses[found.count++], self->name.followed, LIMIT_ADDR_BYTES);
    if (!peer_name_update(&self->name, &self->settings, &found, now_ms) && self->name.count)
        return; /* without any address, formation_restart logs that */
    for (size_t i = 0; i < SETTINGS_PEERS_MAX; i++) {
        contact_close(&self->contacts[i]);
        self->contacts[i] = (contact_t){.join = self, .peer = i};
    }
    rediscovery_restart(&self->rediscovery);
    if (self->formation)
        formation_restart(self->formation);
}

/* Without --peer, the node joins through the members that have contacted it. */
static void callers_take(join_t *self) {
    static_assert(LIMIT_MEMBERS <= SETTINGS_PEERS_MAX, "every member must fit into the peers");
    const config_t *callers = raft_actor_callers(self->raft);
    if (self->name.followed[0]) { /* the name leads to them too */
        self->name.met_cluster = self->name.met_cluster || callers->count;
        return;
    }
    for (size_t i = 0; i < callers->count; i++)
        memcpy(self->settings.peers[i], callers->members[i].addr, LIMIT_ADDR_BYTES);
    self->settings.peer_count = callers->count ? callers->count : self->settings.peer_count;
}

static void members_take(join_t *self) {
    const config_t *members = raft_actor_members(self->raft);
    settings_t *settings = &self->settings;
    for (size_t i = 0; i < members->count && settings->peer_count < SETTINGS_PEERS_MAX; i++) {
        const char *addr = members->members[i].addr;
        bool known = strcmp(addr, settings->advertise) == 0;
        for (size_t at = 0; at < settings->peer_count; at++)
            known = known || strcmp(addr, settings->peers[at]) == 0;
        if (!known)
            memcpy(settings->peers[settings->peer_count++], addr, LIMIT_ADDR_BYTES);
    }
}

/* While the node has a cluster secret file but authentication is disabled, enables it as soon as a
 * member of the same cluster completes a CURVE handshake. */
static int keys_follow(join_t *self) {
    members_take(self);
    for (size_t i = 0; i < self->settings.peer_count; i++)
        if (self->contacts[i].handshake.proved &&
            self->rediscovery.peers[i].state == REDISCOVERY_SAME_CLUSTER)
            return security_switch(self->security, true);
    return 0;
}

/* This runs before the raft actor's first turn, in which a member would announce its address. */
static int refusal_find(join_t *self, uint64_t id) {
    const config_t *members = raft_actor_members(self->raft);
    if (!self->checked && members->count) {
        self->checked = true;
        self->refusal = reach_member_check(&self->guard, id, members);
    }
    if (self->refusal)
        log_error(self->log, "%s", self->guard.advice);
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
    if (joins && security_off(self->security))
        return security_switch(self->security, true);
    if (self->formation && !joins)
        formation_end(self);
    if (joins && !self->formation) {
        callers_take(self);
        if (formation_new(&self->formation, self->raft, &self->settings, &self->name, self->log))
            return DRAX_ENOMEM;
        if (!self->transport)
            formation_veto_set(self->formation, join_veto, self);
        for (size_t i = 0; self->settings.voters && i < SETTINGS_PEERS_MAX; i++)
            if (!self->contacts[i].asked) /* it has paused while there was nothing to ask */
                self->contacts[i].deadline_ms = now_ms;
    }
    name_follow(self, now_ms);
    for (size_t i = 0; i < self->settings.peer_count; i++)
        contact_turn(&self->contacts[i], now_ms);
    return security_off(self->security) ? keys_follow(self) : 0;
}

static uint64_t join_deadline(const void *hint, uint64_t now_ms) {
    const join_t *self = hint;
    uint64_t at_ms =
        self->name_lookup ? now_ms + JOIN_LOOKUP_MS : peer_name_due_ms(&self->name, self->raft);
    for (size_t i = 0; i < self->settings.peer_count; i++)
        at_ms = MIN_OF(self->contacts[i].deadline_ms, at_ms);
    return at_ms;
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
    self->settings = *security->settings;
    peer_name_init(&self->name, &self->settings);
    self->security = security;
    self->transport = transport;
    self->log = log;
    self->guard = (reach_guard_t){.settings = security->settings, .log = log};
    self->guard.loopback_only = !transport && settings_loopback_only(security->settings);
    self->rediscovery = (rediscovery_t){.raft = raft, .settings = &self->settings, .log = log};
    for (size_t i = 0; i < SETTINGS_PEERS_MAX; i++)
        self->contacts[i] = (contact_t){.join = self, .peer = i};
    return loop_each_turn(loop, join_turn, join_deadline, self);
}

void join_obstacle(const join_t *self, char out[JOIN_OBSTACLE_BYTES]) {
    snprintf(out, JOIN_OBSTACLE_BYTES, "%s", self->refusal ? self->guard.advice : "");
    if (!self->formation || self->refusal)
        return;
    for (size_t i = 0; i < self->settings.peer_count; i++) {
        handshake_verdict_t verdict = self->contacts[i].handshake.verdict;
        if (!verdict)
            continue;
        snprintf(out, JOIN_OBSTACLE_BYTES, "not joining: %s %s", self->settings.peers[i],
                 handshake_advice(verdict));
        return;
    }
    formation_obstacle(self->formation, out, JOIN_OBSTACLE_BYTES);
}

void join_destroy(join_t **self) {
    if (!*self)
        return;
    formation_end(*self);
    lookup_destroy(&(*self)->name_lookup);
    free(*self);
    *self = NULL;
}

#include "actors/life/peers.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "broker/base/clock.h"
#include "broker/base/minmax.h"
#include "broker/error.h"
#include "broker/link/endpoint.h"
#include "broker/link/link.h"
#include "broker/lookup.h"

/* How often the host name of an unreachable peer is resolved again, in case the peer has moved. */
#define PEERS_LOOKUP_MS 1000u
/* The delay after a failed handshake, and the number of consecutive failures at which a warning is
 * logged. Fewer failures are normal while the cluster secrets are rotated. */
#define PEERS_REFUSED_MS 100u
#define PEERS_REFUSALS 20u
/* How often the connections are checked for a response from a wrong node. */
#define PEERS_CHECK_MS 100u
/* After such a response, how long the new connections must be in use without another one. */
#define PEERS_TRIAL_MS 1000u

typedef enum { CHANNEL_SMALL, CHANNEL_LARGE, CHANNELS } channel_t;

/* What is known about the node at the other end of a peer's connections. */
typedef enum {
    END_TRUSTED,
    END_WRONG,   /* another node has responded */
    END_RENEWED, /* the connections were replaced, and nothing has been sent since */
    END_ON_TRIAL /* something has been sent on the new connections */
} end_t;

typedef struct peer {
    peers_t *peers;
    uint64_t id;
    char raft_addr[LIMIT_ADDR_BYTES];
    /* Empty until the name is resolved; until then there are no outlets. */
    char endpoint[ENDPOINT_BYTES];
    lookup_t *lookup;   /* NULL unless a lookup is in progress */
    uint64_t lookup_ms; /* the earliest time for the next lookup */
    size_t turn;        /* selects one of the addresses of a host name */
    /* The large one is NULL if this actor sends no large messages. */
    link_outlet_t *outlets[CHANNELS];
    bool connected[CHANNELS];
    bool up; /* the state that was last reported */
    bool wanted;
    end_t end;
    uint64_t trusted_ms; /* when the trial ends */
    handshake_t handshake;
    uint64_t refused_ms;   /* when a handshake failed and the outlets were closed, or 0 */
    uint64_t handshake_ms; /* when to try again after that */
    unsigned refusals;     /* consecutive handshakes that failed because of mismatched secrets */
} peer_t;

struct peers {
    peers_options_t options;
    loop_t *loop;
    connect_keys_t keys;
    uint64_t check_ms;
    peer_t *items[2 * LIMIT_MEMBERS];
    size_t count;
};

static int events_read(void *hint, uint64_t now_ms);

/* ---- connections ---- */

static bool channel_open(peer_t *self, channel_t channel) {
    assert(!self->outlets[channel]);
    peers_t *peers = self->peers;
    link_scope_t scope = channel == CHANNEL_LARGE ? LINK_PEER_LARGE : LINK_PEER;
    self->connected[channel] = false;
    if (link_outlet_new_keyed(&self->outlets[channel], peers->options.context, scope,
                              self->endpoint, &self->handshake, &peers->keys,
                              peers->options.election_ms) != 0)
        return false;
    if (peers->loop)
        (void) loop_add(peers->loop, link_outlet_monitor(self->outlets[channel]), -1, events_read,
                        self);
    return true;
}

static void channel_close(peer_t *self, channel_t channel) {
    if (self->outlets[channel] && self->peers->loop)
        loop_remove(self->peers->loop, link_outlet_monitor(self->outlets[channel]), -1);
    link_outlet_destroy(&self->outlets[channel]);
}

/* Whether the peer's endpoint comes from resolving its host name. */
static bool peer_resolves(const peer_t *self) {
    return !self->peers->options.transport && !address_numeric(self->raft_addr);
}

static bool channels_open(peer_t *self) {
    const transport_t *transport = self->peers->options.transport;
    self->refused_ms = 0;
    handshake_end(&self->handshake);
    if (transport &&
        !transport->route(transport->hint, TRANSPORT_PEERS, self->raft_addr, self->endpoint))
        return false;
    return channel_open(self, CHANNEL_SMALL) &&
           (!self->peers->options.large || channel_open(self, CHANNEL_LARGE));
}

static void channels_close(peer_t *self) {
    for (channel_t channel = CHANNEL_SMALL; channel < CHANNELS; channel++)
        channel_close(self, channel);
}

static bool channels_connected(const peer_t *self) {
    return self->connected[CHANNEL_SMALL] &&
           (self->connected[CHANNEL_LARGE] || !self->peers->options.large);
}

/* Whether, as far as we know, the address in use reaches the peer. */
static bool peer_reached(const peer_t *self) {
    return channels_connected(self) && self->end != END_WRONG;
}

static void channels_renew(peer_t *self, uint64_t now_ms) {
    channels_close(self);
    if (self->end != END_TRUSTED)
        self->end = END_RENEWED;
    if (channels_open(self))
        return;
    channels_close(self);
    self->refused_ms = self->handshake_ms = now_ms; /* so that a later turn tries again */
}

static void peer_report(peer_t *self, uint64_t now_ms) {
    const peers_options_t *options = &self->peers->options;
    bool up = channels_connected(self) && self->end == END_TRUSTED;
    if (up == self->up)
        return;
    self->up = up;
    self->lookup_ms = now_ms + PEERS_LOOKUP_MS; /* it may come back soon at the same address */
    options->event(options->hint, self->id, up, now_ms);
}

/* ---- detecting a wrong node ---- */

static void wrong_node_answered(peer_t *self, uint64_t node, uint64_t now_ms) {
    const peers_options_t *options = &self->peers->options;
    if (self->end == END_TRUSTED && options->large)
        log_warning(options->log,
                    "the address %s of member %llu reaches node %llu instead (%s): connecting "
                    "again until the member answers",
                    self->raft_addr, (unsigned long long) self->id, (unsigned long long) node,
                    self->endpoint);
    self->end = END_WRONG;
    self->up = false;
    self->lookup_ms = now_ms + PEERS_LOOKUP_MS;
    /* Even if it was down already, because messages have been lost. */
    options->event(options->hint, self->id, false, now_ms);
}

static void end_check(peer_t *self, uint64_t now_ms) {
    for (channel_t channel = CHANNEL_SMALL; channel < CHANNELS; channel++) {
        uint64_t node = self->outlets[channel] ? link_outlet_identified(self->outlets[channel]) : 0;
        if (node && self->end != END_WRONG)
            wrong_node_answered(self, node, now_ms);
    }
    if (self->end == END_WRONG && now_ms >= self->lookup_ms && !peer_resolves(self))
        channels_renew(self, now_ms); /* a proxy or a NAT rule may lead elsewhere by now */
    if (self->end != END_ON_TRIAL || now_ms < self->trusted_ms || !channels_connected(self))
        return;
    if (self->peers->options.large)
        log_info(self->peers->options.log, "the address %s no longer reaches a wrong node",
                 self->raft_addr);
    self->end = END_TRUSTED;
    peer_report(self, now_ms);
}

/* ---- failed handshakes ---- */

static void handshake_retry(peer_t *self, uint64_t now_ms) {
    const peers_options_t *options = &self->peers->options;
    bool asks =
        self->handshake.greeting.open && now_ms < self->refused_ms + HANDSHAKE_PROBE_TIMEOUT_MS;
    int rc = asks ? handshake_learn(&self->handshake, &self->peers->keys) : 0;
    self->handshake_ms = now_ms + (rc == DRAX_EAGAIN ? HANDSHAKE_POLL_MS : PEERS_REFUSED_MS);
    if (rc == DRAX_ENOTFOUND && self->handshake.verdict && ++self->refusals == PEERS_REFUSALS &&
        options->large)
        log_warning(options->log, "the peer at %s %s", self->raft_addr,
                    handshake_advice(self->handshake.verdict));
    if (rc == 0 && !channels_open(self)) {
        channels_close(self);
        self->refused_ms = now_ms;
    }
}

/* ---- host names ---- */

static void lookup_close(peer_t *self) {
    if (self->lookup)
        loop_remove(self->peers->loop, NULL, lookup_fd(self->lookup));
    lookup_destroy(&self->lookup);
}

/* If the lookup fails, the peer's last known address stays in use. */
static int lookup_read(void *hint, uint64_t now_ms) {
    peer_t *self = hint;
    char endpoint[ENDPOINT_BYTES];
    int rc = lookup_take(self->lookup, self->turn, endpoint);
    if (rc == DRAX_EAGAIN)
        return 0;
    lookup_close(self);
    self->lookup_ms = now_ms + PEERS_LOOKUP_MS;
    if (rc || peer_reached(self))
        return 0;
    self->turn++;
    if (strcmp(endpoint, self->endpoint) == 0 && self->end != END_WRONG)
        return 0;
    memcpy(self->endpoint, endpoint, sizeof endpoint);
    channels_renew(self, now_ms);
    return 0;
}

static void lookup_open(peer_t *self) {
    assert(!self->lookup);
    assert(!self->peers->options.transport); /* transport.h */
    if (lookup_new(&self->lookup, self->raft_addr) == 0 &&
        loop_add(self->peers->loop, NULL, lookup_fd(self->lookup), lookup_read, self) != 0)
        lookup_destroy(&self->lookup);
}

static bool lookup_wanted(const peer_t *self) {
    return !peer_reached(self) && !self->lookup && peer_resolves(self);
}

static int peers_turn(void *hint, uint64_t now_ms) {
    peers_t *self = hint;
    /* Needs no deadline, because an actor that sends also takes turns. */
    bool checks = now_ms >= self->check_ms;
    if (checks)
        self->check_ms = now_ms + PEERS_CHECK_MS;
    for (size_t i = 0; i < self->count; i++) {
        peer_t *peer = self->items[i];
        if (checks)
            end_check(peer, now_ms);
        if (peer->refused_ms && now_ms >= peer->handshake_ms)
            handshake_retry(peer, now_ms);
        if (!lookup_wanted(peer) || now_ms < peer->lookup_ms)
            continue;
        peer->lookup_ms = now_ms + PEERS_LOOKUP_MS;
        lookup_open(peer);
    }
    return 0;
}

static uint64_t peers_deadline(const void *hint, uint64_t now_ms) {
    const peers_t *self = hint;
    uint64_t at_ms = UINT64_MAX;
    (void) now_ms;
    for (size_t i = 0; i < self->count; i++) {
        const peer_t *peer = self->items[i];
        if (lookup_wanted(peer))
            at_ms = MIN_OF(peer->lookup_ms, at_ms);
        if (peer->refused_ms)
            at_ms = MIN_OF(peer->handshake_ms, at_ms);
    }
    return at_ms;
}

/* ---- one peer ---- */

static void peer_free(peer_t *self) {
    lookup_close(self);
    channels_close(self);
    handshake_end(&self->handshake);
    free(self);
}

static void peer_open(peers_t *self, const member_t *member) {
    if (self->count == sizeof self->items / sizeof self->items[0])
        return;
    peer_t *peer = calloc(1, sizeof *peer);
    if (!peer)
        return;
    peer->peers = self;
    peer->id = member->id;
    peer->wanted = true;
    memcpy(peer->raft_addr, member->raft_addr, sizeof peer->raft_addr);
    bool numeric = !self->options.transport && address_numeric(peer->raft_addr);
    if (self->options.transport)
        channels_renew(peer, clock_now_ms());
    if (numeric)
        endpoint_tcp(peer->endpoint, peer->raft_addr);
    if (numeric && !channels_open(peer)) {
        log_error(self->options.log, "cannot connect to peer id=%llu addr=%s",
                  (unsigned long long) member->id, member->raft_addr);
        peer_free(peer);
        return;
    }
    self->items[self->count++] = peer;
}

/* ---- connection events ---- */

/* Only the small channel detects a silent peer, so the large channel is replaced whenever the small
 * one goes down. Otherwise, after a partition, TCP's backoff would delay the large channel for
 * about as long as the partition lasted. */
static void large_renew(peer_t *self) {
    channel_close(self, CHANNEL_LARGE);
    (void) channel_open(self,
                        CHANNEL_LARGE); /* on failure it stays down, and peers_set tries again */
}

/* Closes both channels. A later turn opens them again. */
static void peer_disconnect(peer_t *self, uint64_t now_ms) {
    channels_close(self);
    self->connected[CHANNEL_SMALL] = self->connected[CHANNEL_LARGE] = false;
    self->refused_ms = self->handshake_ms = now_ms;
    peer_report(self, now_ms);
}

void peers_keys_set(peers_t *self, connect_keys_t keys) {
    self->keys = keys;
    for (size_t i = 0; i < self->count; i++)
        if (self->items[i]->endpoint[0])
            peer_disconnect(self->items[i], clock_now_ms());
}

static int events_read(void *hint, uint64_t now_ms) {
    peer_t *peer = hint;
    link_event_t event;
    for (channel_t channel = CHANNEL_SMALL; channel < CHANNELS; channel++)
        while (peer->outlets[channel] && link_outlet_event(peer->outlets[channel], &event) == 0) {
            if (event == LINK_REFUSED) {
                handshake_refused(&peer->handshake, peer->endpoint);
                peer_disconnect(peer, now_ms);
                return 0;
            }
            if (event == LINK_UP) {
                handshake_admitted(&peer->handshake, &peer->peers->keys);
                peer->refusals = 0;
            }
            peer->connected[channel] = event == LINK_UP;
            if (channel == CHANNEL_SMALL && event == LINK_DOWN && peer->peers->options.large)
                large_renew(peer);
            peer_report(peer, now_ms);
        }
    return 0;
}

/* ---- the set of peers ---- */

static bool is_wanted(const peers_t *self, uint64_t id) {
    for (size_t i = 0; i < self->count; i++)
        if (self->items[i]->id == id && self->items[i]->wanted)
            return true;
    return false;
}

static void want(peers_t *self, uint64_t own, const config_t *config) {
    for (size_t i = 0; config && i < config->count; i++) {
        const member_t *member = &config->members[i];
        bool found = member->id == own || is_wanted(self, member->id);
        for (size_t j = 0; j < self->count && !found; j++) {
            peer_t *peer = self->items[j];
            if (peer->id == member->id && strcmp(peer->raft_addr, member->raft_addr) == 0)
                found = peer->wanted = true;
        }
        if (!found && !member_is_reserved(member))
            peer_open(self, member);
    }
}

void peers_set(peers_t *self, uint64_t own, const config_t *config, const config_t *extra) {
    for (size_t i = 0; i < self->count; i++)
        self->items[i]->wanted = false;
    want(self, own, config);
    want(self, own, extra);
    for (size_t i = self->count; i-- > 0;) {
        peer_t *peer = self->items[i];
        if (!peer->wanted) {
            peer_free(peer);
            self->items[i] = self->items[--self->count];
        } else if (self->options.large && peer->outlets[CHANNEL_SMALL] &&
                   !peer->outlets[CHANNEL_LARGE]) {
            (void) channel_open(peer, CHANNEL_LARGE);
        }
    }
}

/* ---- sending ---- */

static channel_t channel_of(const message_t *message) {
    switch (message->kind) {
    case MESSAGE_APPEND:
    case MESSAGE_FORWARD:
    case MESSAGE_SNAPSHOT_CHUNK:
        return CHANNEL_LARGE;
    default:
        return CHANNEL_SMALL;
    }
}

static bool peer_send(peer_t *self, const message_t *message) {
    bool large = self->peers->options.large;
    link_outlet_t *outlet = self->outlets[large ? channel_of(message) : CHANNEL_SMALL];
    if (!outlet || link_send(outlet, message) != 0)
        return false;
    stats_peer_sent(self->peers->options.stats, self->id, link_sent_bytes(outlet));
    if (self->end == END_RENEWED) {
        self->end = END_ON_TRIAL;
        self->trusted_ms = clock_now_ms() + PEERS_TRIAL_MS;
    }
    return large || self->end == END_TRUSTED;
}

bool peers_send(peers_t *self, message_t *message) {
    size_t at = 0;
    while (at < self->count && self->items[at]->id != message->to)
        at++;
    bool sent = at < self->count && peer_send(self->items[at], message);
    if (!sent && self->options.large) /* the other actors then try another route */
        stats_peer_send_failed(self->options.stats, message->to);
    message_clear(message);
    return sent;
}

/* ---- creation and destruction ---- */

int peers_new(peers_t **out, const peers_options_t *options) {
    peers_t *self = calloc(1, sizeof *self);
    *out = self;
    if (!self)
        return DRAX_ENOMEM;
    self->options = *options;
    return 0;
}

void peers_destroy(peers_t **self_p) {
    peers_t *self = *self_p;
    if (!self)
        return;
    while (self->count)
        peer_free(self->items[--self->count]);
    free(self);
    *self_p = NULL;
}

int peers_join(peers_t *self, loop_t *loop) {
    self->loop = loop;
    for (size_t i = 0; i < self->count; i++)
        for (channel_t channel = CHANNEL_SMALL; channel < CHANNELS; channel++)
            if (self->items[i]->outlets[channel])
                (void) loop_add(loop, link_outlet_monitor(self->items[i]->outlets[channel]), -1,
                                events_read, self->items[i]);
    return loop_each_turn(loop, peers_turn, peers_deadline, self);
}

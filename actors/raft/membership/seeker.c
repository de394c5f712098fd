/* seeker.c: see seeker.h. The connection to a peer is in one of these states:
 *
 *   CLOSED --a request is due--> RESOLVING (only a host name) --> IDLE
 *   IDLE --a request is due--> ASKING, ADDING or INTRODUCING --a response--> IDLE
 *   any of those --the handshake fails--> PROBING --> CLOSED
 *   any --a timeout, a renewal, or nothing to ask--> CLOSED
 */
#include "actors/raft/membership/seeker.h"

#include <assert.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actors/raft/internal.h"
#include "actors/raft/membership/client_instance.h"
#include "actors/raft/membership/formation.h"
#include "broker/base/minmax.h"
#include "broker/error.h"
#include "broker/rpc/members.h"

/* The timeout for one node's response. The node may be dead. If it completes the request anyway,
 * the next request finds that out. */
constexpr unsigned RESPONSE_MS = 2000;
constexpr unsigned REFUSED_PAUSE_MS = 500;
constexpr unsigned LOOKUP_POLL_MS = 20;
/* Under a sampled name: a new node's pause between two requests to a peer, and between two
 * addresses of its sample. */
constexpr unsigned LARGE_PAUSE_MS = 500;
constexpr unsigned SAMPLE_PAUSE_MS = 1000;
/* A connection is replaced after this time, because the host name may resolve to another node by
 * now. */
constexpr unsigned RENEW_MS = 3000;
/* While there is a leader: the pause between requests to a peer of a list that has reported no
 * cluster, and may be gone for good, and the pause while a peer is in another cluster. */
constexpr unsigned SILENT_PAUSE_MS = 10000;
constexpr unsigned OTHER_CLUSTER_PAUSE_MS = RAFT_FOREIGN_MS / 3;

static const char REMOVED_TEXT[] = "this node is no longer a member, and asks to be added again";
static const char FULL_TEXT[] =
    "waiting: the cluster is full; this node returns when a member leaves";

typedef enum {
    SEEKER_IDLE,   /* it is starting or excluded, and asks nobody */
    SEEKER_NEW,    /* it has no cluster yet */
    SEEKER_LOWEST, /* it is new, and has the lowest address of a sampled name (peer_name.h) */
    SEEKER_CROWD,  /* it is new, and has any other address of a sampled name */
    SEEKER_CLIENT, /* it is new or was removed, and its cluster is full (client_instance.h) */
    SEEKER_LOST,   /* it has a cluster, but seeks a leader, voters or an heir (raft_actor_seeks) */
    SEEKER_MEMBER  /* it has all of those, and asks only some peers (member_asks) */
} seeker_role_t;

typedef struct seeker_rules {
    bool asks_all;     /* it asks every peer repeatedly */
    bool forms;        /* formation.h decides what the responses mean */
    unsigned pause_ms; /* after a response */
    unsigned spent_ms; /* instead, if the peer then makes way for the next address of the sample */
    unsigned crowd_ms; /* the limit of crowd_pause_ms */
} seeker_rules_t;

/* A client's search must not take long, because the members may have only their stop-wait left. */
static const seeker_rules_t RULES[] = {
    [SEEKER_IDLE] = {false, false, SEEKER_PAUSE_MS, SEEKER_PAUSE_MS, 0},
    [SEEKER_NEW] = {true, true, SEEKER_PAUSE_MS, SEEKER_PAUSE_MS, 0},
    [SEEKER_LOWEST] = {true, true, LARGE_PAUSE_MS, SAMPLE_PAUSE_MS, 0},
    [SEEKER_CROWD] = {true, true, LARGE_PAUSE_MS, SAMPLE_PAUSE_MS, UINT_MAX},
    [SEEKER_CLIENT] = {true, false, CLIENT_INSTANCE_PAUSE_MS, SAMPLE_PAUSE_MS, PEER_NAME_LED_MS},
    [SEEKER_LOST] = {true, false, SEEKER_PAUSE_MS, SEEKER_PAUSE_MS, 0},
    [SEEKER_MEMBER] = {false, false, SEEKER_PAUSE_MS, PEER_NAME_LED_MS, 0},
};

typedef enum {
    CONTACT_CLOSED,
    CONTACT_RESOLVING,
    CONTACT_IDLE,
    CONTACT_ASKING, /* `status` is pending */
    CONTACT_ADDING, /* `member_add` is pending */
    CONTACT_INTRODUCING,
    CONTACT_PROBING
} contact_state_t;

typedef struct contact {
    seeker_link_t link;
    contact_state_t state;
    uint64_t since_ms;          /* when the lookup or the probe began */
    uint64_t deadline_ms;       /* the response timeout, or the time of the next step */
    size_t turn;                /* selects one of the addresses of a host name */
    handshake_verdict_t logged; /* the last verdict that was logged */
    uint32_t msgid;             /* of the last request */
    bool tried;                 /* it has responded, or has failed to */
    /* The rest is used only while this node is in a cluster. */
    uint64_t asked_ms;  /* 0: ask at once */
    uint64_t cluster;   /* the last one that the peer reported; 0: none */
    bool confirmed;     /* that is this node's cluster, and no handshake has failed since */
    bool lacks_node;    /* the peer is a member, and its last status did not list this node */
    bool is_new;        /* its last status had no cluster */
    unsigned rivalries; /* how many of its last responses in a row came from a rival */
} contact_t;

struct seeker {
    raft_actor_t *raft;
    settings_t settings; /* a copy of the node's settings, because its peers change */
    seeker_io_t io;
    peer_name_t name;
    client_instance_t client;
    bool had_voters;        /* since its start, it has had a leader and enough voters */
    bool resolving;         /* a lookup of the followed name is in progress */
    formation_t *formation; /* NULL while the node is in a cluster */
    const char *logged;     /* the last message about its removal; NULL once it was added again */
    uint32_t msgid;
    contact_t contacts[SETTINGS_PEERS_MAX];
};

/* The role is not stored, because any response can change it. */
static seeker_role_t role_of(const seeker_t *self) {
    if (self->client.active)
        return SEEKER_CLIENT;
    if (self->formation && !self->name.sampled)
        return SEEKER_NEW;
    if (self->formation)
        return strcmp(self->settings.peers[0], self->settings.advertise) == 0 ? SEEKER_LOWEST
                                                                              : SEEKER_CROWD;
    if (!raft_actor_cluster(self->raft))
        return SEEKER_IDLE;
    return raft_actor_seeks(self->raft) ? SEEKER_LOST : SEEKER_MEMBER;
}

/* ---- connections ---- */

static bool is_pending(const contact_t *contact) {
    return contact->state == CONTACT_ASKING || contact->state == CONTACT_ADDING ||
           contact->state == CONTACT_INTRODUCING;
}

/* All new nodes of a large fleet ask its lowest address at once. If they gave up and connected
 * again after the usual time, their handshakes could keep that node from ever answering. They need
 * not hurry either, because its roll call finds any cluster. Client instances that search are as
 * many. */
static unsigned crowd_pause_ms(const seeker_t *self) {
    const uint64_t most_ms = self->name.sampled ? RULES[role_of(self)].crowd_ms : 0;
    return (unsigned) MIN_OF(peer_name_crowd_pause_ms(&self->name, self->raft), most_ms);
}

static void contact_close(seeker_t *self, size_t peer) {
    if (self->contacts[peer].state != CONTACT_CLOSED)
        self->io.close(self->io.hint, peer);
    self->contacts[peer].state = CONTACT_CLOSED;
}

static void contact_miss(seeker_t *self, size_t peer, uint64_t now_ms) {
    contact_t *contact = &self->contacts[peer];
    contact->tried = true;
    contact->rivalries = 0;
    if (RULES[role_of(self)].forms)
        formation_miss(self->formation, peer);
    else if (role_of(self) == SEEKER_CLIENT)
        client_instance_hear(&self->client, nullptr, now_ms);
}

/* Writes one address of the peer's host name. Returns 0, DRAX_ENOTFOUND, or DRAX_EAGAIN while the
 * lookup is in progress. */
static int contact_resolve(seeker_t *self, size_t peer, char out[static LIMIT_ADDR_BYTES],
                           uint64_t now_ms) {
    contact_t *contact = &self->contacts[peer];
    name_addresses_t found = {};
    if (contact->state != CONTACT_RESOLVING)
        contact->since_ms = now_ms;
    contact->state = CONTACT_RESOLVING;
    if (!self->io.resolve(self->io.hint, peer, self->settings.peers[peer], &found))
        return DRAX_EAGAIN;
    contact->state = CONTACT_CLOSED;
    const int rc = found.count ? 0 : DRAX_ENOTFOUND;
    if (found.count)
        memcpy(out, found.addresses[contact->turn++ % found.count], LIMIT_ADDR_BYTES);
    /* Without `voters`, the only peer stays a name, which formation.h must know to be shared. */
    if (self->formation && !self->settings.voters && self->settings.peer_count == 1)
        (void) peer_name_update(&self->name, &self->settings, &found, 0, now_ms);
    name_addresses_clear(&found);
    return rc;
}

/* Returns DRAX_EAGAIN if the lookup is in progress, and has not timed out. */
static int contact_open(seeker_t *self, size_t peer, uint64_t now_ms) {
    contact_t *contact = &self->contacts[peer];
    char address[LIMIT_ADDR_BYTES];
    memcpy(address, self->settings.peers[peer], sizeof address);
    const bool numeric = self->io.routes_names || address_numeric(address);
    const int rc = numeric ? 0 : contact_resolve(self, peer, address, now_ms);
    if (rc)
        return rc == DRAX_EAGAIN && now_ms - contact->since_ms >= RESPONSE_MS ? DRAX_ETIMEDOUT : rc;
    if (!self->io.open(self->io.hint, &contact->link, address))
        return DRAX_EIO;
    contact->state = CONTACT_IDLE;
    contact->link.opened_ms = now_ms;
    return 0;
}

/* Evaluates the probe that follows a failed handshake. Returns true if another attempt is worth
 * making immediately. */
static bool contact_probe(seeker_t *self, size_t peer, uint64_t now_ms) {
    contact_t *contact = &self->contacts[peer];
    int rc = self->io.probe(self->io.hint, peer);
    contact->deadline_ms = now_ms + HANDSHAKE_POLL_MS;
    if (rc == DRAX_EAGAIN && now_ms - contact->since_ms < HANDSHAKE_PROBE_TIMEOUT_MS)
        return false;
    contact_close(self, peer);
    if (rc == 0)
        return true;
    contact->deadline_ms = now_ms + MAX_OF(REFUSED_PAUSE_MS, crowd_pause_ms(self) / 4);
    contact->tried = true;
    handshake_verdict_t verdict = contact->link.handshake.verdict;
    if (self->formation && verdict && verdict != contact->logged) {
        contact->logged = verdict;
        log_warning(self->raft->log, "not joining: %s %s", self->settings.peers[peer],
                    handshake_advice(verdict));
    }
    /* A node that refuses our secrets may be in a cluster, so it does not count as silent. */
    if (!verdict || role_of(self) == SEEKER_CLIENT)
        contact_miss(self, peer, now_ms);
    return false;
}

void seeker_refused(seeker_t *self, size_t peer, uint64_t now_ms) {
    contact_t *contact = &self->contacts[peer];
    assert(contact->state == CONTACT_IDLE || is_pending(contact));
    contact->state = CONTACT_PROBING;
    contact->since_ms = contact->deadline_ms = now_ms;
    contact->asked_ms = 0; /* another node may have the address now */
    contact->confirmed = false;
}

/* ---- a node that is in a cluster ---- */

static bool member_asks(const seeker_t *self, const contact_t *contact, uint64_t now_ms) {
    if (!contact->cluster) /* under a name, it may begin to listen, and bootstrap, at any time */
        return self->name.followed[0] || !contact->asked_ms ||
               now_ms - contact->asked_ms >= SILENT_PAUSE_MS;
    return contact->cluster != raft_actor_cluster(self->raft) &&
           now_ms - contact->asked_ms >= OTHER_CLUSTER_PAUSE_MS;
}

/* `node` is the status of a peer in this node's cluster. A peer that is no member itself cannot
 * reach the leader. */
static void removal_notice(seeker_t *self, contact_t *contact, const rpc_node_t *node) {
    const config_t *members = &node->members;
    if (!raft_actor_returns(self->raft) || !config_member(members, node->node) ||
        config_member(members, self->raft->node))
        return;
    contact->lacks_node = client_instance_fits(&self->client, members);
    const char *news = contact->lacks_node ? REMOVED_TEXT : FULL_TEXT;
    if (news != self->logged && role_of(self) != SEEKER_CLIENT)
        log_info(self->raft->log, "%s", news);
    self->logged = news;
}

/* Whether the peer has this node's id, or leads its cluster although it is no member here. */
static bool is_rival(const seeker_t *self, const rpc_node_t *node) {
    if (!raft_actor_too_few(self->raft) || node->cluster != raft_actor_cluster(self->raft))
        return false;
    if (node->node == self->raft->node)
        return strcmp(node->addr, self->settings.advertise) != 0;
    return node->leader == node->node && !config_member(raft_actor_members(self->raft), node->node);
}

/* One response is not worth a warning, because a leader that was removed takes a moment to go. */
static void rival_notice(const seeker_t *self, contact_t *contact, const rpc_node_t *node) {
    contact->rivalries = is_rival(self, node) ? contact->rivalries + 1 : 0;
    if (contact->rivalries == 2)
        log_warning(self->raft->log,
                    "admitting no instance, because %s runs on another copy of this cluster. Keep "
                    "one data directory, and start the other instances with empty ones",
                    node->addr);
}

/* Under a sampled name, only a roll call finds every rival. That can take longer than a stop-wait,
 * so a node that has seen its fleet shrink leaves it to its copies, which have all started
 * later. */
static bool calls_roll(const seeker_t *self) {
    return raft_actor_too_few(self->raft) && !self->had_voters;
}

/* An address that has not been tried yet may be a rival's too. A rival keeps its peer. */
static bool is_rivalled(const seeker_t *self) {
    for (size_t i = 0; i < self->settings.peer_count; i++)
        if (self->contacts[i].rivalries ||
            (!self->contacts[i].tried && !peer_name_in_sample(&self->name, i)))
            return true;
    return !self->name.found.count || (calls_roll(self) && !peer_name_roll_is_over(&self->name));
}

static void member_hear(seeker_t *self, size_t peer, const rpc_node_t *node, uint64_t now_ms) {
    contact_t *contact = &self->contacts[peer];
    uint64_t own = raft_actor_cluster(self->raft);
    /* A client instance that finds no member needs an introduction as much as a new node does. */
    contact->is_new = !node->cluster || (node->client_instance && !node->leader);
    rival_notice(self, contact, node);
    if (!own || !node->cluster)
        return;
    contact->cluster = contact->is_new ? 0 : node->cluster;
    contact->confirmed = node->cluster == own;
    if (node->cluster != own) {
        if (!node->client_instance)
            raft_actor_met_other_cluster(self->raft, self->settings.peers[peer], node->cluster,
                                         node->restored_alone, now_ms);
        return;
    }
    removal_notice(self, contact, node);
    if (node->raft_addr[0]) {
        member_t member = {.id = node->node, .role = MEMBER_VOTER};
        memcpy(member.addr, node->addr, sizeof member.addr);
        memcpy(member.raft_addr, node->raft_addr, sizeof member.raft_addr);
        raft_actor_met(self->raft, &member, now_ms);
    }
}

/* ---- requests ---- */

/* Whether to send member_add to the peer, and with which ticket. Only one is pending at a time,
 * because each would start a membership change, and the leader has room for only a few. */
static bool adds_next(seeker_t *self, size_t peer, uint32_t *ticket) {
    for (size_t i = 0; i < self->settings.peer_count; i++)
        if (self->contacts[i].state == CONTACT_ADDING)
            return false;
    if (role_of(self) == SEEKER_CLIENT && !self->client.room)
        return false;
    if (self->formation)
        return self->raft->phase == RAFT_JOINING && formation_adds(self->formation, peer, ticket);
    return raft_actor_returns(self->raft) && self->contacts[peer].lacks_node;
}

static void request_send(seeker_t *self, size_t peer, uint64_t now_ms) {
    contact_t *contact = &self->contacts[peer];
    const settings_t *settings = &self->settings;
    uint32_t ticket = 0;
    const seeker_role_t role = role_of(self);
    contact_state_t next = CONTACT_ASKING;
    if (adds_next(self, peer, &ticket))
        next = CONTACT_ADDING;
    else if (contact->is_new && self->name.followed[0] &&
             (role == SEEKER_LOST || role == SEEKER_MEMBER))
        next = CONTACT_INTRODUCING;
    const bool hurried_in_vain = self->client.room && next != CONTACT_ADDING;
    self->client.room = false;
    if (hurried_in_vain)
        return;
    buffer_t request = {};
    contact->msgid = ++self->msgid;
    contact->asked_ms = self->formation ? 0 : now_ms;
    contact->lacks_node = contact->is_new = false;
    if (next == CONTACT_INTRODUCING)
        rpc_member_introduce(&request, self->msgid, settings->advertise, settings->raft_advertise);
    else if (next == CONTACT_ADDING)
        rpc_member_add(&request, self->msgid, self->raft->node, settings->advertise,
                       settings->raft_advertise, ticket);
    else
        rpc_request_begin(&request, self->msgid, METHOD_STATUS, 0);
    if (!request.failed &&
        self->io.send(self->io.hint, peer, (slice_t){request.data, request.size})) {
        contact->state = next;
        contact->deadline_ms = now_ms + MAX_OF(RESPONSE_MS, crowd_pause_ms(self));
    }
    buffer_free(&request);
}

static bool formation_takes(seeker_t *self, size_t peer, const rpc_node_t *node) {
    const char *veto =
        node && self->io.veto ? self->io.veto(self->io.hint, peer, &node->members) : nullptr;
    formation_hear(self->formation, peer, node, veto);
    return !veto;
}

/* The formation of a client instance only hears of members that have room for it. */
static void status_hear(seeker_t *self, size_t peer, const rpc_node_t *node, uint64_t now_ms) {
    if (RULES[role_of(self)].forms &&
        !(formation_takes(self, peer, node) && formation_is_unanimous(self->formation, peer)))
        return;
    client_instance_hear(&self->client, node, now_ms);
    if (self->formation && self->client.room && !self->client.moved)
        (void) formation_takes(self, peer, node);
    if (!self->formation && node)
        member_hear(self, peer, node, now_ms);
}

/* Whether a peer of the sample has served its purpose, and makes way for the next address. */
static bool contact_is_spent(const seeker_t *self, size_t peer) {
    const contact_t *contact = &self->contacts[peer];
    if (!peer_name_in_sample(&self->name, peer) || !contact->tried)
        return false;
    if (RULES[role_of(self)].forms)
        return !formation_keeps(self->formation, peer);
    return role_of(self) == SEEKER_CLIENT ||
           !(contact->is_new || contact->lacks_node || contact->rivalries);
}

/* The pause after a response. */
static unsigned pause_ms(const seeker_t *self, size_t peer) {
    const contact_t *contact = &self->contacts[peer];
    const seeker_rules_t *rules = &RULES[role_of(self)];
    const bool hunts_rivals = role_of(self) == SEEKER_LOST && calls_roll(self) &&
                              peer_name_roll_needs(&self->name, peer) && !contact->rivalries &&
                              !contact->lacks_node;
    if (self->client.room)
        return 0;
    if (hunts_rivals || (rules->forms && formation_hurries(self->formation, peer)))
        return SEEKER_HURRIED_MS;
    return contact_is_spent(self, peer) ? MAX_OF(rules->spent_ms, crowd_pause_ms(self))
                                        : MAX_OF(rules->pause_ms, crowd_pause_ms(self) / 4);
}

bool seeker_hear(seeker_t *self, size_t peer, slice_t payload, uint64_t now_ms) {
    contact_t *contact = &self->contacts[peer];
    if (!is_pending(contact))
        return false;
    bool added = contact->state == CONTACT_ADDING;
    rpc_response_t response;
    rpc_node_t result;
    int rc = rpc_node_read(&result, &response, payload, contact->msgid);
    bool asked = contact->state == CONTACT_ASKING;
    if (rc == DRAX_EAGAIN || (asked && rpc_response_is_transient(&response)))
        return false;
    const rpc_node_t *node = rc ? nullptr : &result;
    if (self->formation && added)
        formation_added(self->formation, peer, node, &response);
    else if (self->formation || asked)
        status_hear(self, peer, node, now_ms);
    else if (node && added)
        self->logged = nullptr;
    contact->state = CONTACT_IDLE;
    contact->tried = true;
    contact->deadline_ms = now_ms + pause_ms(self, peer);
    return true;
}

static void contact_rotate(seeker_t *self, size_t peer) {
    contact_close(self, peer);
    if (self->formation)
        formation_pass(self->formation, peer);
    peer_name_rotate(&self->name, &self->settings, peer);
    self->contacts[peer] = (contact_t){.link.peer = peer};
}

/* The peers of a large fleet are too many to renew their connections for nothing. */
static bool contact_is_old(const seeker_t *self, size_t peer, uint64_t now_ms) {
    const contact_t *contact = &self->contacts[peer];
    const bool large = role_of(self) == SEEKER_CLIENT || self->name.sampled;
    return contact->state == CONTACT_IDLE && now_ms - contact->link.opened_ms >= RENEW_MS &&
           !(large && address_numeric(self->settings.peers[peer]));
}

static void contact_turn(seeker_t *self, size_t peer, uint64_t now_ms) {
    contact_t *contact = &self->contacts[peer];
    if (now_ms < contact->deadline_ms ||
        (contact->state == CONTACT_PROBING && !contact_probe(self, peer, now_ms)))
        return;
    if (is_pending(contact)) {
        contact_close(self, peer);
        contact_miss(self, peer, now_ms);
    }
    if (self->client.moved)
        return;
    if (contact_is_spent(self, peer))
        contact_rotate(self, peer);
    const seeker_role_t role = role_of(self);
    const bool wanted =
        RULES[role].asks_all || (role == SEEKER_MEMBER && member_asks(self, contact, now_ms));
    if (!wanted || contact_is_old(self, peer, now_ms))
        contact_close(self, peer);
    contact->deadline_ms =
        now_ms + (role == SEEKER_CLIENT ? CLIENT_INSTANCE_PAUSE_MS : SEEKER_PAUSE_MS);
    if (!wanted)
        return;
    int rc = contact->state == CONTACT_IDLE ? 0 : contact_open(self, peer, now_ms);
    if (rc == DRAX_EAGAIN)
        contact->deadline_ms = now_ms + LOOKUP_POLL_MS;
    else if (rc)
        contact_miss(self, peer, now_ms);
    else
        request_send(self, peer, now_ms);
}

/* ---- the peers ---- */

static void contacts_reset(seeker_t *self) {
    const uint64_t ask_ms = client_instance_ask_ms(&self->client);
    for (size_t i = 0; i < SETTINGS_PEERS_MAX; i++) {
        contact_close(self, i);
        self->contacts[i] = (contact_t){.link.peer = i, .deadline_ms = ask_ms};
    }
    self->client.room = false;
    if (self->formation)
        formation_restart(self->formation);
}

/* Tells the name what else the peers depend on. */
static void name_inform(seeker_t *self) {
    peer_name_t *name = &self->name;
    name->callers = raft_actor_callers(self->raft);
    if (self->settings.voters && (name->callers->count || self->client.active))
        name->met_cluster = true;
    if (!self->formation && !raft_actor_seeks(self->raft))
        self->had_voters = true;
    if (!self->formation && !calls_roll(self))
        name->roll_from = name->cursor; /* it has no need to look for rivals yet */
    name->guides = self->client.active ? &self->client.members : nullptr;
    name->contact = self->client.contact;
}

static uint64_t lookup_due_ms(const seeker_t *self) {
    return MAX_OF(peer_name_due_ms(&self->name, self->raft),
                  client_instance_lookup_ms(&self->client));
}

static void name_follow(seeker_t *self, uint64_t now_ms) {
    if (!self->resolving && now_ms < lookup_due_ms(self))
        return;
    name_addresses_t found = {};
    self->resolving =
        !self->io.resolve(self->io.hint, SEEKER_NAME_LOOKUP, self->name.followed, &found);
    if (self->resolving)
        return;
    if (self->io.routes_names && !found.count && !self->name.found.count)
        name_addresses_add(&found, self->name.followed); /* only `open` may know it */
    /* Until the name resolves, a member asks those that it knows, in case they have removed it. */
    if (!found.count && !self->name.found.count && role_of(self) == SEEKER_LOST)
        self->name.callers = raft_actor_members(self->raft);
    const uint64_t random = self->raft->node + now_ms;
    /* Without any address, formation_restart logs that. */
    if (peer_name_update(&self->name, &self->settings, &found, random, now_ms) ||
        !self->settings.peer_count)
        contacts_reset(self);
}

static void client_follow(seeker_t *self, uint64_t now_ms) {
    if (!self->client.moved)
        return;
    self->client.moved = false;
    if (self->client.contact[0] || !self->client.active)
        peer_name_forget(&self->name);
    if (peer_name_select(&self->name, &self->settings, now_ms) || self->client.contact[0])
        contacts_reset(self);
}

/* Without --peer, the node joins through the members that have contacted it. */
static void callers_take(seeker_t *self, uint64_t now_ms) {
    static_assert(LIMIT_MEMBERS <= SETTINGS_PEERS_MAX, "every member must fit into the peers");
    const config_t *callers = raft_actor_callers(self->raft);
    if (self->name.followed[0] || !callers->count)
        return; /* name_follow adds them to the name's addresses */
    if (self->settings.voters) {
        if (peer_name_select(&self->name, &self->settings, now_ms))
            contacts_reset(self);
        return;
    }
    for (size_t i = 0; i < callers->count; i++)
        memcpy(self->settings.peers[i], callers->members[i].addr, LIMIT_ADDR_BYTES);
    self->settings.peer_count = callers->count;
}

static void members_take(seeker_t *self) {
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

bool seeker_keys_follow(seeker_t *self) {
    if (role_of(self) != SEEKER_CLIENT)
        members_take(self);
    for (size_t i = 0; i < self->settings.peer_count; i++)
        if (self->contacts[i].link.handshake.proved && self->contacts[i].confirmed)
            return true;
    return false;
}

const char *seeker_peer(const seeker_t *self, size_t peer) {
    return peer < self->settings.peer_count ? self->settings.peers[peer] : nullptr;
}

/* ---- turns ---- */

/* A request that is still pending is dropped, because a member_add was made for the node's former
 * id. With `voters`, no peer's pause is waited out. */
static int formation_begin(seeker_t *self, uint64_t now_ms) {
    for (size_t i = 0; i < SETTINGS_PEERS_MAX; i++) {
        if (self->settings.voters || is_pending(&self->contacts[i]))
            self->contacts[i].deadline_ms = now_ms;
        contact_close(self, i);
    }
    callers_take(self, now_ms);
    return formation_new(&self->formation, self->raft, &self->settings, &self->name);
}

static void formation_end(seeker_t *self) {
    for (size_t i = 0; i < SETTINGS_PEERS_MAX; i++)
        contact_close(self, i);
    formation_destroy(&self->formation);
}

int seeker_turn(seeker_t *self, uint64_t now_ms) {
    const bool joins = self->raft->phase == RAFT_JOINING;
    client_instance_turn(&self->client, now_ms);
    name_inform(self);
    if (self->formation && !joins)
        formation_end(self);
    if (joins && !self->formation && formation_begin(self, now_ms) != 0)
        return DRAX_ENOMEM;
    client_follow(self, now_ms);
    name_follow(self, now_ms);
    for (size_t i = 0; i < self->settings.peer_count && !self->client.moved; i++)
        contact_turn(self, i, now_ms);
    self->raft->rivalled = is_rivalled(self);
    return 0;
}

uint64_t seeker_deadline(const seeker_t *self, uint64_t now_ms) {
    if (self->client.moved)
        return now_ms;
    uint64_t at_ms = self->resolving ? now_ms + LOOKUP_POLL_MS : lookup_due_ms(self);
    for (size_t i = 0; i < self->settings.peer_count; i++)
        at_ms = MIN_OF(self->contacts[i].deadline_ms, at_ms);
    return at_ms;
}

void seeker_obstacle(const seeker_t *self, char *out, size_t size) {
    out[0] = '\0';
    if (!self->formation || self->client.declared)
        return;
    for (size_t i = 0; i < self->settings.peer_count; i++) {
        handshake_verdict_t verdict = self->contacts[i].link.handshake.verdict;
        if (!verdict)
            continue;
        snprintf(out, size, "not joining: %s %s", self->settings.peers[i],
                 handshake_advice(verdict));
        return;
    }
    const char *of_client = client_instance_obstacle(&self->client);
    if (of_client)
        snprintf(out, size, "%s", of_client);
    else
        formation_obstacle(self->formation, out, size);
}

int seeker_new(seeker_t **out, raft_actor_t *raft, const settings_t *settings,
               const seeker_io_t *io) {
    seeker_t *self = calloc(1, sizeof *self);
    *out = self;
    if (!self)
        return DRAX_ENOMEM;
    self->raft = raft;
    self->settings = *settings;
    self->io = *io;
    self->client = (client_instance_t){.raft = raft};
    contacts_reset(self);
    return peer_name_init(&self->name, &self->settings, raft->options.members_max);
}

void seeker_destroy(seeker_t **self) {
    if (!*self)
        return;
    formation_end(*self);
    peer_name_clear(&(*self)->name);
    free(*self);
    *self = nullptr;
}

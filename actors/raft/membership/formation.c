#include "actors/raft/membership/formation.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actors/raft/internal.h"
#include "broker/base/minmax.h"
#include "broker/error.h"

/* The index of the membership with which a cluster is bootstrapped. */
#define INITIAL_INDEX 1u
#define ERROR_SHOWN_BYTES 120u
/* How many responses of a peer are followed by a short pause, once any peer's state changes. */
#define HURRIED_RESPONSES 50u
/* The same for a member of a cluster. These short pauses add up to one full pause. */
#define HURRIED_MEMBER_RESPONSES 20u

typedef enum {
    PEER_UNKNOWN, /* not queried yet, or its first response is pending */
    PEER_SILENT,
    PEER_STARTS, /* it does not know its state yet, or is about to join a cluster */
    PEER_NEW,
    PEER_CLIENT, /* a client instance */
    PEER_MEMBER
} peer_state_t;

typedef struct peer {
    peer_state_t state;
    uint64_t responses; /* since the state of any peer last changed */
    rpc_node_t node;
} peer_t;

struct formation {
    raft_actor_t *raft;
    const settings_t *settings;
    peer_name_t *name;
    char list[LIMIT_PEERS_BYTES];
    uint32_t ticket; /* lets the leader repeat a reserved id whose answer was lost; 0: none yet */
    bool stuck;      /* the cluster has lost quorum, so it cannot add this node */
    size_t add_peer; /* the peer that gets the next member_add */
    bool calls_roll;
    config_t agreed;        /* the last other nodes that have agreed in the roll call */
    uint64_t objection_due; /* the position from which an objection is logged again */
    char logged[2 * LIMIT_PEERS_BYTES];
    peer_t peers[SETTINGS_PEERS_MAX];
};

/* Logs a message, unless it is the same as the previous one. */
__attribute__((format(printf, 2, 3))) static void log_once(formation_t *self, const char *format,
                                                           ...) {
    char text[sizeof self->logged];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    if (strcmp(text, self->logged) == 0)
        return;
    memcpy(self->logged, text, sizeof text);
    log_info(self->raft->log, "%s", text);
}

static const char *name_of(const formation_t *self, size_t peer) {
    return self->settings->peers[peer];
}

/* The peers that must all agree to a bootstrap at once. A roll call covers the others. */
static size_t fixed_count(const formation_t *self) {
    return self->name->sampled ? self->name->fixed : self->settings->peer_count;
}

/* How many of the first `among` peers are in this state. */
static size_t peers_count(const formation_t *self, size_t among, peer_state_t state) {
    size_t count = 0;
    for (size_t i = 0; i < among; i++)
        count += self->peers[i].state == state;
    return count;
}

/* Whether `member` has this node's advertised addresses. */
static bool is_here(const formation_t *self, const member_t *member) {
    return strcmp(member->addr, self->settings->advertise) == 0 &&
           strcmp(member->raft_addr, self->settings->raft_advertise) == 0;
}

/* Whether the node at `addr` advertises the Raft address of `other`, which is a different node, and
 * logs that. Containers do so if their host publishes the same inner port under several numbers. */
static bool raft_addr_shared(formation_t *self, const char *addr, const char *raft_addr,
                             const member_t *other) {
    if (strcmp(addr, other->addr) == 0 || strcmp(raft_addr, other->raft_addr) != 0)
        return false;
    log_once(self,
             "waiting: %s and %s both advertise the Raft address %s. On each, set --raft-advertise "
             "to the address at which the other nodes reach its Raft port",
             other->addr, addr, raft_addr);
    return true;
}

/* ---- a cluster exists ---- */

/* Joins if the membership that `node` reports already includes this node's id. Returns true if
 * nothing more needs to be decided. An uncommitted membership can be truncated, so it does not
 * count, unless this node is a voter in it: then it is an initial member, whose vote may be needed
 * to commit that membership. */
static bool cluster_take(formation_t *self, uint64_t id, const rpc_node_t *node) {
    const member_t *own = config_member(&node->members, id);
    uint64_t index = node->members.index;
    if (!own || index == 0 || (own->role != MEMBER_VOTER && index > node->commit))
        return false;
    if (!is_here(self, own)) { /* the data directory is a copy of another node's */
        raft_actor_rename(self->raft);
        return true;
    }
    config_t members = node->members;
    bool initial = index == INITIAL_INDEX && config_voters(&members) == members.count &&
                   node->as_etcd == self->settings->as_etcd;
    members.index = initial ? INITIAL_INDEX : 0;
    raft_actor_joined(self->raft, id, node->cluster, &members);
    return true;
}

static bool clusters_differ(formation_t *self) {
    size_t first = SETTINGS_PEERS_MAX;
    for (size_t i = 0; i < self->settings->peer_count; i++) {
        const peer_t *peer = &self->peers[i];
        if (peer->state != PEER_MEMBER && !(peer->state == PEER_CLIENT && peer->node.leader))
            continue;
        if (first == SETTINGS_PEERS_MAX)
            first = i;
        if (self->peers[i].node.cluster == self->peers[first].node.cluster)
            continue;
        log_once(self, "not joining: %s and %s are in different clusters", name_of(self, first),
                 name_of(self, i));
        return true;
    }
    return false;
}

/* Whether an empty node with another id answers at the address of `member`. */
static bool data_lost(const formation_t *self, const member_t *member) {
    for (size_t i = 0; i < self->settings->peer_count; i++) {
        const rpc_node_t *node = &self->peers[i].node;
        if (self->peers[i].state == PEER_NEW && node->node != member->id &&
            strcmp(node->members.members[0].addr, member->addr) == 0)
            return true;
    }
    return false;
}

/* Whether so many voters have lost their data directories that the cluster cannot add this node.
 * The loss may have happened during bootstrap, but the disks may also just be mounted late and
 * still hold all data, so this only reports the problem. A peer that has a leader shows no loss:
 * it may be catching up, and report former voters whose addresses new nodes have got. */
static bool quorum_lost(formation_t *self, const rpc_node_t *node) {
    char names[LIMIT_PEERS_BYTES] = "";
    size_t used = 0, gone = 0;
    for (size_t i = 0; i < node->members.count; i++) {
        const member_t *member = &node->members.members[i];
        if (member->role != MEMBER_VOTER || !data_lost(self, member))
            continue;
        used += (size_t) snprintf(names + used, sizeof names - used, "%s%s", used ? "," : "",
                                  member->addr);
        gone++;
    }
    if (node->leader || 2 * gone < config_voters(&node->members) || !gone)
        return false;
    log_once(
        self,
        "cluster %llu has lost quorum: the data directories of %s are empty; mount their disks, or "
        "see RECOVERY.md",
        (unsigned long long) node->cluster, names);
    return true;
}

/* Whether any peer is in a cluster. If so, this node must join that cluster and not bootstrap
 * one. */
static bool cluster_find(formation_t *self, uint64_t id) {
    bool found = false;
    self->stuck = false;
    for (size_t i = 0; i < self->settings->peer_count; i++) {
        if (self->peers[i].state != PEER_MEMBER)
            continue;
        found = true;
        if (cluster_take(self, id, &self->peers[i].node))
            return true;
        self->stuck = self->stuck || quorum_lost(self, &self->peers[i].node);
    }
    return found;
}

/* ---- no cluster exists yet ---- */

/* The first new peer that has `id`, and for which is_here gives `here`; or the number of peers. */
static size_t peer_with_id(const formation_t *self, uint64_t id, bool here) {
    size_t i = 0;
    while (i < self->settings->peer_count &&
           (self->peers[i].state != PEER_NEW || self->peers[i].node.node != id ||
            is_here(self, &self->peers[i].node.members.members[0]) != here))
        i++;
    return i;
}

/* Whether something prevents `peer` and this node from bootstrapping a cluster together, and logs
 * what it is. */
static bool list_differs(formation_t *self, size_t peer) {
    const rpc_node_t *node = &self->peers[peer].node;
    if (strcmp(node->peers, self->list) != 0) {
        log_once(self, "waiting: %s has a different --peer list, %s; this node has %s",
                 name_of(self, peer), node->peers[0] ? node->peers : "none", self->list);
        return true;
    }
    if (node->as_etcd != self->settings->as_etcd) {
        log_once(self, "waiting: of %s and this node, only one runs as etcd", name_of(self, peer));
        return true;
    }
    for (size_t i = 0; i < peer; i++) {
        const member_t *member = &node->members.members[0];
        const member_t *other = &self->peers[i].node.members.members[0];
        if (self->peers[i].state != PEER_NEW)
            continue;
        if (raft_addr_shared(self, member->addr, member->raft_addr, other))
            return true;
        /* An instance of a fleet may be on several networks, and have an address on each. */
        if (strcmp(member->addr, other->addr) != 0 ||
            (self->settings->voters && member->id == other->id))
            continue;
        log_once(self, "waiting: %s and %s are the same node", name_of(self, i),
                 name_of(self, peer));
        return true;
    }
    return false;
}

/* Whether all nodes of the list are up, are new, and have the same list. If not, logs what this
 * node is waiting for. */
static bool list_agrees(formation_t *self) {
    char missing[LIMIT_PEERS_BYTES] = "";
    size_t used = 0, ready = 0;
    for (size_t i = 0; i < fixed_count(self); i++) {
        if (self->peers[i].state == PEER_NEW && list_differs(self, i))
            return false;
        ready += self->peers[i].state == PEER_NEW;
        if (self->peers[i].state == PEER_SILENT)
            used += (size_t) snprintf(missing + used, sizeof missing - used, "%s%s",
                                      used ? "," : "", name_of(self, i));
    }
    if (used)
        log_once(self,
                 "waiting for %s: no other node is in a cluster yet, and all nodes must be up to "
                 "bootstrap one",
                 missing);
    return ready == fixed_count(self);
}

/* Whether every peer has reported a definite state or has timed out. */
static bool all_known(const formation_t *self) {
    return !peers_count(self, fixed_count(self), PEER_UNKNOWN) &&
           !peers_count(self, fixed_count(self), PEER_STARTS);
}

static int member_order(const void *a, const void *b) {
    const member_t *first = a, *second = b;
    return first->id < second->id ? -1 : first->id > second->id;
}

/* The new nodes among the peers, each once, in the order of the peers. */
static config_t nodes_gather(const formation_t *self) {
    static_assert(SETTINGS_PEERS_MAX <= LIMIT_MEMBERS, "every peer must fit into a membership");
    config_t nodes = {.level = UINT64_MAX};
    for (size_t i = 0; i < self->settings->peer_count; i++) {
        const config_t *alone = &self->peers[i].node.members;
        assert(self->peers[i].state == PEER_NEW);
        size_t at = 0;
        while (at < nodes.count && strcmp(nodes.members[at].addr, alone->members[0].addr) != 0)
            at++;
        nodes.members[at] = alone->members[0];
        nodes.count += at == nodes.count;
        nodes.level = MIN_OF(nodes.level, alone->level);
    }
    return nodes;
}

static bool peers_wait_for(formation_t *self, uint64_t id) {
    for (size_t i = 0; i < fixed_count(self); i++) {
        const peer_t *peer = &self->peers[i];
        if (peer->node.awaits == id || peer->node.node == id)
            continue;
        if (peer->responses > HURRIED_RESPONSES)
            log_once(self, "waiting: %s does not agree to bootstrap a cluster; see its log",
                     name_of(self, i));
        return false;
    }
    return true;
}

static bool are_enough(formation_t *self, size_t nodes) {
    if (nodes >= self->settings->voters)
        return true;
    log_once(self, "waiting: a new cluster needs %u nodes, because of --voters, and %s has %zu",
             (unsigned) self->settings->voters, self->list, nodes);
    return false;
}

/* The first of the `nodes` is this one. */
static void bootstrap(formation_t *self, config_t nodes) {
    if (self->settings->voters)
        nodes.count = self->settings->voters; /* the others join */
    qsort(nodes.members, nodes.count, sizeof nodes.members[0], member_order);
    for (size_t i = 1; i < nodes.count; i++)
        if (nodes.members[i].id == nodes.members[i - 1].id)
            return; /* copied data directories; those nodes will choose new ids */
    raft_actor_found(self->raft, &nodes);
}

/* Why this node takes no part in a bootstrap, or NULL if it does. */
static const char *bootstrap_obstacle(const formation_t *self) {
    if (self->settings->existing)
        return "its data directory is empty, and --existing says that the cluster exists";
    if (self->name->met_cluster)
        return "it has met one, which may still have the data. If that cluster is gone for good, "
               "start this node with an empty data directory";
    if (self->name->found.truncated)
        return "the name has more addresses than a lookup keeps";
    if (self->name->shared)
        return "the name stands for several machines, and each would bootstrap its own. Set "
               "--voters on all nodes, or omit --peer for a single node";
    return NULL;
}

/* Whether another node may still bootstrap with this node's earlier consent. */
static bool founder_insists(const formation_t *self, const peer_t *founder) {
    if (founder->state != PEER_NEW)
        return founder->state != PEER_SILENT;
    return self->raft->phase == RAFT_JOINING && founder->node.node != self->raft->node &&
           founder->node.awaits == founder->node.node;
}

/* A founder that is forgotten may leave the peers, and must not find the consent if it returns. */
static void consent_withdraw(formation_t *self) {
    self->name->founder[0] = '\0';
    raft_actor_await(self->raft, 0);
}

/* Waits for the first peer to bootstrap a cluster if it is new, or withdraws that consent. If a
 * name gains a lower address, the earlier founder has to give way first, or both could bootstrap.
 */
static void founder_choose(formation_t *self) {
    char *founder = self->name->founder;
    size_t chosen = 0;
    for (size_t i = 0; i < self->settings->peer_count; i++) {
        if (strcmp(name_of(self, i), founder) != 0)
            continue;
        if (founder_insists(self, &self->peers[i]))
            chosen = i;
        if (self->peers[i].state == PEER_SILENT && peer_name_lacks(self->name, founder))
            consent_withdraw(self);
    }
    if (bootstrap_obstacle(self)) {
        consent_withdraw(self);
    } else if (self->peers[chosen].state == PEER_NEW) {
        memcpy(founder, name_of(self, chosen), LIMIT_ADDR_BYTES);
        raft_actor_await(self->raft, self->peers[chosen].node.node);
    }
}

/* Members that the name lacks need this time to find the new nodes, and to introduce themselves. */
static bool name_has_rested(formation_t *self) {
    const uint32_t rest_ms = self->settings->name_rest_ms;
    if (self->name->updated_ms >= self->name->changed_ms + rest_ms)
        return true;
    log_once(self,
             "waiting: a new cluster is bootstrapped once %s has not changed for %u s, because "
             "members that the name lacks may still introduce themselves",
             self->list, (unsigned) rest_ms / 1000);
    return false;
}

/* Whether this node comes first, and nothing but a roll call may be missing. If not, logs why. */
static bool may_bootstrap(formation_t *self, uint64_t id) {
    const settings_t *settings = self->settings;
    const char *obstacle = bootstrap_obstacle(self);
    const bool sampled = self->name->sampled;
    size_t own = peer_with_id(self, id, true);
    if (!all_known(self))
        return false;
    if (!sampled && peers_count(self, settings->peer_count, PEER_SILENT) == settings->peer_count)
        log_once(
            self,
            "waiting: no answer from --peer %s: check that a node is running there, that this is "
            "its --addr and not its etcd or raft port, and that the port is open",
            self->list);
    else if (obstacle)
        log_once(
            self,
            "waiting: no node of %s is in a cluster, and this node bootstraps none, because %s",
            self->list, obstacle);
    else if (sampled && own != 0)
        log_once(self,
                 "waiting: no cluster has been found under %s. Its lowest address, %s, bootstraps "
                 "one when all of its addresses answer",
                 self->list, name_of(self, 0));
    else if (sampled)
        return list_agrees(self) && name_has_rested(self) && peers_wait_for(self, id);
    else if (!are_enough(self, settings->peer_count))
        return false;
    else if (own == settings->peer_count && self->name->followed[0])
        log_once(self, "waiting: no node of %s is in a cluster, and that name lacks this node",
                 self->list);
    else if (own == settings->peer_count)
        log_once(
            self,
            "waiting: no node of %s is in a cluster; to bootstrap one, give every node the same "
            "--peer list, which includes all of them",
            self->list);
    else
        return list_agrees(self) && are_enough(self, nodes_gather(self).count) && own == 0 &&
               name_has_rested(self) && peers_wait_for(self, id);
    return false;
}

/* ---- the roll call ---- */

static void roll_restart(formation_t *self) {
    self->name->roll_from = self->name->cursor;
    self->agreed = (config_t){.level = UINT64_MAX};
}

static bool peer_agrees(const formation_t *self, size_t peer) {
    const rpc_node_t *node = &self->peers[peer].node;
    const uint64_t id = self->raft->node;
    if (self->peers[peer].state != PEER_NEW || strcmp(node->peers, self->list) != 0)
        return false;
    return node->node == id ? is_here(self, &node->members.members[0]) : node->awaits == id;
}

static bool members_collide(const member_t *one, const member_t *other) {
    return one->id == other->id || strcmp(one->addr, other->addr) == 0 ||
           strcmp(one->raft_addr, other->raft_addr) == 0;
}

/* `alone` is the membership of a new node. */
static void agreement_note(formation_t *self, const config_t *alone) {
    config_t *agreed = &self->agreed;
    agreed->level = MIN_OF(agreed->level, alone->level);
    if (members_collide(&alone->members[0], &self->peers[0].node.members.members[0]))
        return;
    size_t kept = 0;
    for (size_t i = 0; i < agreed->count; i++)
        if (!members_collide(&agreed->members[i], &alone->members[0]))
            agreed->members[kept++] = agreed->members[i];
    if (kept + 1 == self->settings->voters)
        memmove(agreed->members, agreed->members + 1, --kept * sizeof(member_t));
    agreed->members[kept] = alone->members[0];
    agreed->count = kept + 1;
}

static void objection_note(formation_t *self, size_t peer) {
    const uint64_t position = self->name->positions[peer - self->name->fixed];
    roll_restart(self);
    if (position < self->objection_due)
        return;
    self->objection_due = position + self->name->found.count;
    log_once(self, "waiting for %s: all nodes must be up and agree to bootstrap a cluster",
             name_of(self, peer));
}

void formation_pass(formation_t *self, size_t peer) {
    if (self->calls_roll && peer_agrees(self, peer))
        agreement_note(self, &self->peers[peer].node.members);
    else if (self->calls_roll)
        objection_note(self, peer);
    self->peers[peer].state = PEER_UNKNOWN;
}

static void roll_turn(formation_t *self) {
    if (!peer_name_roll_is_over(self->name) || !are_enough(self, self->agreed.count + 1))
        return;
    const config_t *alone = &self->peers[0].node.members;
    config_t nodes = self->agreed;
    nodes.members[nodes.count++] = alone->members[0];
    nodes.level = MIN_OF(nodes.level, alone->level);
    bootstrap(self, nodes);
}

/* ---- the decision ---- */

static void bootstrap_turn(formation_t *self, uint64_t id) {
    founder_choose(self);
    const bool may = may_bootstrap(self, id);
    if (may && self->name->sampled && !self->calls_roll)
        roll_restart(self);
    self->calls_roll = may && self->name->sampled;
    if (self->calls_roll)
        roll_turn(self);
    else if (may)
        bootstrap(self, nodes_gather(self));
}

static void decide(formation_t *self) {
    const uint64_t id = self->raft->node;
    if (self->raft->phase != RAFT_JOINING || clusters_differ(self) || cluster_find(self, id))
        self->calls_roll = false;
    else if (peer_with_id(self, id, false) < self->settings->peer_count)
        raft_actor_rename(self->raft); /* one of the two data directories is a copy */
    else
        bootstrap_turn(self, id);
}

/* ---- responses ---- */

/* Whether this node stands in for an etcd that was to found another cluster than the one of `peer`.
 * As etcd does, it then stays out, so that a reused port does not merge two clusters. */
static bool founds_another(formation_t *self, size_t peer) {
    const settings_t *settings = self->settings;
    const rpc_node_t *node = &self->peers[peer].node;
    bool founder = false, expected = strcmp(node->peers, self->list) == 0;
    for (size_t i = 0; i < settings->peer_count; i++)
        founder = founder || strcmp(settings->peers[i], settings->advertise) == 0;
    for (size_t i = 0; i < node->members.count; i++)
        expected = expected || is_here(self, &node->members.members[i]);
    if (!settings->as_etcd || !founder || expected)
        return false;
    log_once(self,
             "not joining: a peer is in a cluster with another --initial-cluster; to join it, "
             "use --initial-cluster-state existing");
    return true;
}

bool formation_adds(formation_t *self, size_t peer, uint32_t *ticket) {
    assert(peer < self->settings->peer_count);
    if (self->peers[peer].state != PEER_MEMBER || clusters_differ(self))
        return false;
    if (formation_hurries(self, peer) && !all_known(self))
        return false; /* another peer may still report a different cluster */
    while (self->peers[self->add_peer].state != PEER_MEMBER)
        self->add_peer = self->add_peer + 1 < self->settings->peer_count ? self->add_peer + 1 : 0;
    if (self->add_peer != peer || founds_another(self, peer))
        return false;
    if (!self->ticket)
        self->ticket = raft_actor_ticket(self->raft);
    *ticket = self->ticket;
    log_debug(self->raft->log, "asking to join the cluster peer=%s", name_of(self, peer));
    self->add_peer = (peer + 1) % self->settings->peer_count;
    return true;
}

/* An address that is dead delays this only briefly, and one in a sample not at all. */
bool formation_is_unanimous(formation_t *self, size_t peer) {
    const bool sampled = self->name->sampled;
    const size_t unknown = peers_count(self, self->settings->peer_count, PEER_UNKNOWN);
    const bool waits = sampled ? unknown > 1 && self->peers[peer].responses <= 1
                               : unknown && self->peers[peer].responses <= HURRIED_MEMBER_RESPONSES;
    return !waits && !clusters_differ(self);
}

static peer_state_t state_of(const rpc_node_t *node) {
    if (node->client_instance)
        return PEER_CLIENT;
    if (node->cluster)
        return node->members.count ? PEER_MEMBER : PEER_STARTS;
    bool alone = node->members.count == 1 && node->members.members[0].id == node->node;
    return alone ? PEER_NEW : PEER_STARTS;
}

void formation_hear(formation_t *self, size_t peer, const rpc_node_t *node, const char *veto) {
    assert(peer < SETTINGS_PEERS_MAX);
    peer_t *asked = &self->peers[peer];
    peer_state_t state = !node ? PEER_SILENT : veto ? PEER_UNKNOWN : state_of(node);
    const bool news = state != asked->state && !peer_name_in_sample(self->name, peer);
    for (size_t i = 0; news && i < self->settings->peer_count; i++)
        self->peers[i].responses = 0;
    asked->state = state;
    asked->responses++;
    if (node)
        asked->node = *node;
    if (veto && veto[0])
        log_once(self, "not joining: %s", veto);
    if ((state == PEER_MEMBER || state == PEER_CLIENT) && self->settings->voters) {
        self->name->met_cluster = true;
        founder_choose(self);
    }
    decide(self);
}

static void refusal_log(formation_t *self, const peer_t *peer, const rpc_response_t *response) {
    const settings_t *own = self->settings;
    const config_t *members = &peer->node.members;
    for (size_t i = 0; response->code == RPC_INVALID_ARGUMENT && i < members->count; i++)
        if (raft_addr_shared(self, own->advertise, own->raft_advertise, &members->members[i]))
            return;
    if (response->code == RPC_INVALID_ARGUMENT && peer->node.members.count == LIMIT_MEMBERS)
        log_once(self,
                 "waiting: the cluster is full, with %u members; this node joins when one leaves",
                 LIMIT_MEMBERS);
    else if (response->code)
        log_once(self, "cannot join the cluster yet: %s: %.*s", rpc_code_name(response->code),
                 (int) MIN_OF(response->text.size, ERROR_SHOWN_BYTES),
                 (const char *) response->text.data);
    else
        log_once(self, "cannot join the cluster yet: %s", error_text(DRAX_EPROTO));
}

void formation_added(formation_t *self, size_t peer, const rpc_node_t *node,
                     const rpc_response_t *response) {
    assert(peer < SETTINGS_PEERS_MAX);
    peer_t *asked = &self->peers[peer];
    asked->responses = HURRIED_RESPONSES + 1; /* a refused request is not repeated in a hurry */
    const member_t *added = node ? config_member(&node->members, node->added) : NULL;
    const uint64_t id =
        added && self->ticket && is_here(self, added) ? added->id : self->raft->node;
    if (node && node->cluster && node->members.count)
        raft_actor_joined(self->raft, id, node->cluster, &node->members);
    else if (!self->stuck)
        refusal_log(self, asked, response);
}

bool formation_hurries(const formation_t *self, size_t peer) {
    assert(peer < SETTINGS_PEERS_MAX);
    const peer_t *asked = &self->peers[peer];
    if (self->name->sampled)
        return self->calls_roll && peer_name_roll_needs(self->name, peer) &&
               peer_agrees(self, peer);
    if (asked->state == PEER_MEMBER)
        return self->settings->voters && asked->responses <= HURRIED_MEMBER_RESPONSES;
    return (asked->state == PEER_NEW || asked->state == PEER_STARTS) &&
           asked->responses <= HURRIED_RESPONSES;
}

bool formation_keeps(const formation_t *self, size_t peer) {
    return self->peers[peer].state == PEER_MEMBER;
}

void formation_miss(formation_t *self, size_t peer) {
    assert(peer < SETTINGS_PEERS_MAX);
    self->peers[peer].state = PEER_SILENT;
    decide(self);
}

void formation_obstacle(const formation_t *self, char *out, size_t size) {
    if (self->logged[0])
        snprintf(out, size, "%s", self->logged);
    else
        snprintf(out, size, "waiting for an answer from %s", self->list);
}

/* ---- creation and destruction ---- */

int formation_new(formation_t **out, raft_actor_t *raft, const settings_t *settings,
                  peer_name_t *name) {
    formation_t *self = calloc(1, sizeof *self);
    *out = self;
    if (!self)
        return DRAX_ENOMEM;
    self->raft = raft;
    self->settings = settings;
    self->name = name;
    if (name->followed[0])
        snprintf(self->list, sizeof self->list, "%s", name->followed);
    else
        settings_peers(settings, self->list);
    if (!self->list[0])
        log_once(self, "waiting: the data directory is empty, and --existing says that the cluster "
                       "exists. Mount its disk, restore a snapshot, or set --peer");
    return 0;
}

void formation_restart(formation_t *self) {
    memset(self->peers, 0, sizeof self->peers);
    self->add_peer = 0;
    self->calls_roll = false;
    if (!self->settings->peer_count)
        log_once(self, "waiting: --peer %s does not resolve", self->list);
}

void formation_destroy(formation_t **self) {
    free(*self);
    *self = NULL;
}

/* start.c: how a node gets its identity, and a core: from nothing, or from what storage holds.
 *
 * Owns: the phases (phase.h). Must not know: what a core does, or how a new node finds its
 * cluster (formation.h).
 *
 * Invariants
 *  1. A core is made from OPENED alone, which storage tells once all of it is durable; with a new
 *     life of storage the old core goes first.
 *  2. Each core is a life of its own to the peers: it has a boot that none before it had.
 *  3. An id or a cluster is drawn only where storage says that the home is empty.
 *  4. Others hear of an id or a cluster once it is durable, and that a node is new only until it has
 *     chosen its cluster.
 */
#include <assert.h>
#include <string.h>

#include "actors/raft/internal.h"
#include "broker/message/block.h"

/* How a node came into its cluster. That decides where its first log entry comes from. */
typedef enum {
    ORIGIN_ALONE,   /* without a list of members: it writes an entry that names only itself */
    ORIGIN_FOUNDER, /* as one of the first members, each of which writes the same entry */
    ORIGIN_JOINER   /* later: it gets the entry from the leader */
} origin_t;

/* Messages and the file `identity` have no field for the origin. They have a membership, which has
 * the index of the first log entry if the node is a founder. */
#define FOUNDERS_INDEX 1u

static origin_t origin_decode(const config_t *members) {
    if (members->count == 0)
        return ORIGIN_ALONE;
    return members->index == FOUNDERS_INDEX ? ORIGIN_FOUNDER : ORIGIN_JOINER;
}

static config_t origin_encode(origin_t origin, const config_t *members) {
    config_t encoded = *members;
    encoded.index = origin == ORIGIN_FOUNDER ? FOUNDERS_INDEX : 0;
    return encoded;
}

static void phase_set(raft_actor_t *self, raft_phase_t phase) {
    assert(raft_phase_may_change(self->phase, phase));
    assert(self->phase != RAFT_EXCLUDED || self->problem == RAFT_PROBLEM_SECOND);
    assert((phase == RAFT_RUNNING) == (self->core != NULL));
    assert(phase != RAFT_JOINING || (self->node && !self->cluster));
    self->phase = phase;
}

static void core_drop(raft_actor_t *self) {
    if (!self->core)
        return;
    /* A leader that is about to forget what it is tells a successor to go ahead. */
    raft_abdicate(self->core);
    raft_ready_t *ready = raft_ready(self->core);
    for (size_t i = 0; i < ready->message_count; i++) {
        raft_mark_stamp(self, &ready->messages[i]);
        (void) self->post->peer(self->post->self, &ready->messages[i]);
    }
    raft_destroy(&self->core);
    raft_quorum_rtt_reset(self);
    raft_admin_fail_all(self, DRAX_ETIMEDOUT);
    raft_pull_end(self);
    raft_pushes_end(self);
    self->status_role = RAFT_FOLLOWER;
}

void raft_exclude(raft_actor_t *self) {
    core_drop(self);
    phase_set(self, RAFT_EXCLUDED);
    raft_client_end(self);
}

void raft_exclusion_end(raft_actor_t *self) {
    phase_set(self, RAFT_WAITING);
    raft_actor_problem_end(self, RAFT_PROBLEM_SECOND);
    raft_storage_ask(self);
}

void raft_doubt_store(raft_actor_t *self, raft_doubt_t doubt) {
    message_t out = {.kind = MESSAGE_CLOCK,
                     .clock = {.time_ms = raft_time_ms(self->core), .doubt = doubt}};
    raft_actor_local(self, ACTOR_STORAGE, &out);
}

void raft_forked(raft_actor_t *self) {
    raft_exclude(self);
    raft_actor_problem(self, RAFT_PROBLEM_FORKED,
                       "this node's history differs from its cluster's, because a data directory "
                       "was restored or lost writes were given up. It has stopped serving, and "
                       "keeps its data. Stop it, save the data with drax-cli snapshot save FILE "
                       "--home DIR, and let it join with an empty data directory and --peer");
}

void raft_storage_ask(raft_actor_t *self) {
    if (self->phase == RAFT_EXCLUDED)
        return;
    core_drop(self);
    phase_set(self, RAFT_WAITING);
    message_t out = {.kind = MESSAGE_OPEN};
    raft_actor_local(self, ACTOR_STORAGE, &out);
}

/* Storage keeps `members` in the identity, and returns them in each OPENED. They are the callers
 * while the node has no cluster. */
static void format_send(raft_actor_t *self, const config_t *members) {
    phase_set(self, RAFT_FORMATTING);
    raft_status_send(self); /* before it is so: whoever asks must not take the node for a new one */
    message_t out = {.kind = MESSAGE_FORMAT,
                     .format = {.cluster = self->cluster, .node = self->node}};
    self->fatal = message_config_set(&out, members);
    if (self->fatal)
        return;
    raft_actor_local(self, ACTOR_STORAGE, &out);
    out = (message_t){.kind = MESSAGE_OPEN};
    raft_actor_local(self, ACTOR_STORAGE, &out);
}

static void cluster_store(raft_actor_t *self, origin_t origin, const config_t *members) {
    const config_t encoded = origin_encode(origin, members);
    format_send(self, &encoded);
}

/* The members of a cluster that is founded: none when this node is alone. */
static void cluster_draw(raft_actor_t *self, origin_t origin, const config_t *members) {
    do
        self->cluster = raft_actor_random(self) & ((1ull << 53) - 1);
    while (self->cluster == 0);
    log_info(self->log, "bootstrapping a cluster cluster=%llu node=%llu",
             (unsigned long long) self->cluster, (unsigned long long) self->node);
    cluster_store(self, origin, members);
}

void raft_home_vacate(raft_actor_t *self, const config_t *callers) {
    core_drop(self);
    self->vacated = true;
    self->cluster = self->node = self->gateway_boot = 0;
    self->latest = self->previous = self->told = (config_t){0};
    for (size_t i = 0; i < RAFT_PEER_ROWS; i++)
        self->peers[i].moved_to[0] = '\0';
    format_send(self, callers);
}

static void node_draw(raft_actor_t *self) {
    do
        self->node = raft_actor_random(self) & UINT32_MAX;
    while (self->node == 0);
}

/* `node`: what it was told it would be, in an earlier life; 0: nothing. A founder takes another id:
 * a cluster that has let in that one would not be known for another when it calls
 * (other_cluster.c).
 * `callers`: for whom the home was given up; they stand for --peer, where there is none or it has
 * just led to a second cluster. */
static void home_is_empty(raft_actor_t *self, uint64_t node, const config_t *callers) {
    bool founds = !self->options.join && !self->options.existing && !callers->count;
    self->cluster = self->awaits = 0;
    self->callers = *callers;
    self->node = node;
    if (!node || founds)
        node_draw(self);
    if (founds) {
        cluster_draw(self, ORIGIN_ALONE, &config_none);
    } else if (node) {
        phase_set(self, RAFT_JOINING);
        raft_status_send(self);
    } else {
        format_send(self, &self->callers);
    }
}

bool raft_actor_wants_join(const raft_actor_t *self, uint64_t *id) {
    *id = self->node;
    return self->phase == RAFT_JOINING;
}

void raft_actor_rename(raft_actor_t *self) {
    if (self->phase != RAFT_JOINING)
        return;
    node_draw(self);
    config_t stored = {};
    for (size_t i = 0; i < self->callers.count; i++)
        if (self->callers.members[i].id) /* an introduction has none, and is repeated anyway */
            stored.members[stored.count++] = self->callers.members[i];
    format_send(self, &stored);
}

void raft_actor_await(raft_actor_t *self, uint64_t id) {
    if (self->phase != RAFT_JOINING || self->awaits == id)
        return;
    self->awaits = id;
    raft_status_send(self);
}

/* It stores the voters as its callers once, so that it bootstraps no empty store after a
 * restart. */
void raft_actor_client_set(raft_actor_t *self, const message_client_of_t *of,
                           const config_t *members) {
    raft_client_set(self, of, members);
    bool stored = self->phase != RAFT_JOINING;
    for (size_t i = 0; i < self->callers.count; i++)
        stored = stored || self->callers.members[i].id;
    config_t voters = {};
    for (size_t i = 0; !stored && i < members->count; i++)
        if (members->members[i].role == MEMBER_VOTER)
            voters.members[voters.count++] = members->members[i];
    if (voters.count)
        format_send(self, &voters);
}

void raft_actor_found(raft_actor_t *self, const config_t *members) {
    if (self->phase != RAFT_JOINING)
        return;
    config_t first = *members;
    if (first.count == 1) { /* a founder like any other, see home_is_empty */
        node_draw(self);
        first.members[0].id = self->node;
    }
    cluster_draw(self, ORIGIN_FOUNDER, &first);
}

void raft_actor_joined(raft_actor_t *self, uint64_t id, uint64_t cluster, const config_t *members) {
    if (self->phase != RAFT_JOINING)
        return;
    self->node = id;
    self->cluster = cluster;
    log_info(self->log, "joined a cluster cluster=%llu node=%llu", (unsigned long long) cluster,
             (unsigned long long) self->node);
    cluster_store(self, origin_decode(members), members);
}

uint32_t raft_actor_ticket(raft_actor_t *self) {
    return (uint32_t) (1 + raft_actor_random(self) % (TICKET_COPY_FIRST - 1));
}

void raft_actor_keys_set(raft_actor_t *self, const curve_key_t *node_key, bool on) {
    uint64_t bits = 0;
    for (size_t i = 0; i < sizeof bits; i++)
        bits = bits << 8 | node_key->bytes[i];
    self->key_mark = 1 + bits % (MESSAGE_FINGERPRINT_END - 1);
    self->keys_on = on;
    if (self->core)
        raft_key_mark_set(self->core, self->key_mark);
}

bool raft_actor_keyed(const raft_actor_t *self) {
    return self->core && raft_keyed(self->core);
}

bool raft_actor_key_on_alone(raft_actor_t *self, bool keep_logins) {
    const config_t *config = self->core ? raft_config(self->core) : NULL;
    if (!config || config->keyed)
        return true;
    if (config->count != 1 || !config_member(config, self->node))
        return false;
    uint64_t index, lacks;
    (void) raft_key_on(self->core, keep_logins, 0, &index, &lacks);
    return true;
}

/* Storage's own blocks, which expire keys, have no client. */
static size_t block_writes(const payload_t *payload) {
    block_t block;
    return block_open(&block, payload_slice(payload)) == 0 && block.node ? block.count : 0;
}

/* Those who found a cluster together have talked to each other: all have keys on, or none, and
 * all have the same `etcd_open` (formation.h). */
static int core_bootstrap(raft_actor_t *self, origin_t origin, const config_t *members) {
    config_t first = origin == ORIGIN_FOUNDER ? *members : raft_config_alone(self);
    first.keyed = self->keys_on;
    first.etcd_open = first.keyed && self->options.etcd_open;
    int rc = raft_bootstrap(self->core, &first);
    /* A new cluster has no leader to wait for. The node that bootstrapped it does wait, because the
     * others cannot answer it yet, and as a candidate it would refuse some of them its pre-vote. */
    if (rc == 0 && first.count > 1 && self->awaits != self->node)
        raft_election_hasten(self->core);
    return rc;
}

void raft_opened_receive(raft_actor_t *self, const message_t *message, uint64_t now_ms) {
    const message_opened_t *opened = &message->opened;
    bool joins = self->phase == RAFT_JOINING && opened->node == self->node;
    if (!raft_phase_is_starting(self->phase) || joins)
        return;
    if (!opened->formatted) {
        /* Others were asked for before the last FORMAT, and say less. */
        if (self->phase == RAFT_WAITING || (!self->cluster && opened->node == self->node))
            home_is_empty(self, opened->node, message_config(message));
        return;
    }
    const config_t *members = message_config(message);
    const origin_t origin = origin_decode(members);
    self->cluster = opened->cluster;
    self->node = opened->node;
    self->hint = *members;
    self->restored = opened->restored;
    self->confirmed = opened->confirmed;
    self->digests = (digests_t){0}; /* it may be another state */
    self->repair = (repair_t){};
    self->gateway_boot = opened->gateway_boot;
    self->no_space = opened->no_space;
    self->foreign_ms = 0;
    if (opened->vote == raft_vote_of_acceptance(opened->node))
        self->accepted_term = opened->term;
    if (opened->doubt == RAFT_DOUBT_FORKED) {
        raft_forked(self);
        return;
    }
    /* With --peer, a node that is alone may be in the place of another cluster's member. It gives
     * that cluster's leader time to call (other_cluster.c) before it serves for the first time. */
    bool patient =
        (self->options.join || self->options.patient) && !self->confirmed && self->cores == 0;
    raft_options_t options = {.cluster = opened->cluster,
                              .id = opened->node,
                              .levels = self->options.levels,
                              .boot = self->options.boot + ++self->cores,
                              .seed = raft_actor_random(self),
                              .wall_us = self->options.wall_us,
                              .wall_hint = self->options.wall_hint,
                              .election_timeout_ms = self->options.election_timeout_ms,
                              .doubt_ms = self->options.doubt_ms,
                              .memory_bytes = self->options.memory_bytes,
                              .patient = patient,
                              .voters = self->options.voters,
                              .members_max = self->options.members_max,
                              .thrifty = true,
                              .group_commit_ms = self->options.group_commit_ms,
                              .block_writes = block_writes};
    raft_boot_t boot = {.term = opened->term,
                        .vote = opened->vote,
                        .first_index = opened->first_index,
                        .last_index = opened->last_index,
                        .commit = opened->commit,
                        .time_ms = opened->time_ms,
                        .time_lost = opened->time_lost,
                        .lost_index = opened->lost_index,
                        .lost_term = opened->lost_term,
                        .doubt = opened->doubt,
                        .storage_up_ms = now_ms - self->storage_ms,
                        .no_space = opened->no_space,
                        .runs = opened->runs,
                        .run_count = opened->run_count,
                        .configs = opened->configs,
                        .config_count = opened->config_count};
    int rc = raft_new(&self->core, &options, &boot, now_ms);
    if (rc == 0 && opened->last_index == 0 && origin != ORIGIN_JOINER)
        rc = core_bootstrap(self, origin, members);
    if (rc) {
        log_error(self->log, "cannot start from the stored log: %s", error_text(rc));
        raft_destroy(&self->core);
        phase_set(self, RAFT_WAITING);
        self->fatal = rc;
        return;
    }
    if (!self->latest.count) /* a member that is being removed must be reached, too */
        self->latest = *raft_config_committed(self->core);
    raft_watched(self->core, self->watched);
    raft_key_mark_set(self->core, self->key_mark);
    phase_set(self, RAFT_RUNNING);
    log_info(self->log, "running node=%llu term=%llu first=%llu last=%llu commit=%llu",
             (unsigned long long) opened->node, (unsigned long long) opened->term,
             (unsigned long long) opened->first_index, (unsigned long long) opened->last_index,
             (unsigned long long) opened->commit);
    if (self->restored && raft_config(self->core)->count <= 1)
        log_info(self->log, "this data directory was restored from a snapshot and is a new "
                            "cluster; let the other nodes join it with empty data directories");
    raft_status_changed(self);
}

/* local.c: what the gateway answers by itself, and membership requests. */
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include <xxhash.h>

#include "actors/gateway/internal.h"
#include "broker/location.h"
#include "broker/pack/map.h"
#include "broker/rpc/members.h"

static void pack_id(map_t *map, const char *name, uint64_t id) {
    buffer_t *out = map_entry(map, name);
    if (id)
        pack_uint(out, id);
    else
        pack_nil(out);
}

/* Storage may have told of more than raft has yet. Whether that includes the membership only raft
 * knows: a snapshot may have taken its place, and a new node would join by one that is gone. */
static uint64_t commit_told(const gateway_actor_t *self) {
    uint64_t commit = self->node.raft.commit;
    if (self->applied <= commit)
        return commit;
    bool open = self->node.members.index > commit && self->node.members.index <= self->applied;
    return open ? self->node.members.index - 1 : self->applied;
}

static void keys_pack(const gateway_keys_t *keys, sender_kind_t asker, map_t *map) {
    map_text(map, "keys", keys->on ? "on" : keys->file ? "off" : "none");
    map_text(map, "key_file", asker == SENDER_LOCAL ? keys->file : NULL);
    buffer_t *out = map_entry(map, "server_keys");
    pack_array(out, keys->server_count);
    for (size_t i = 0; i < keys->server_count; i++)
        pack_str(out, curve_hex(&keys->servers[i]).text);
}

/* A restored node has had no write of its own, and a node that joins may know only the founder. */
static bool node_unused(const gateway_actor_t *self) {
    return gateway_actor_unused(self) && self->node.revision == 0 &&
           config_member(&self->node.members, self->node.raft.node);
}

static raft_role_t role_told(const gateway_node_t *node) {
    bool outdated = node->raft.role == RAFT_LEADER && probe_misses_raft(&node->probe);
    return outdated ? RAFT_FOLLOWER : node->raft.role;
}

void gateway_client_pack(const gateway_node_t *node, map_t *status) {
    if (!gateway_is_client(node))
        return;
    const message_client_of_t *of = &node->client.of;
    map_t map = map_begin(map_entry(status, "client_of"));
    map_uint(&map, "cluster", of->cluster);
    pack_id(&map, "leader", of->leader);
    map_text(&map, "member", of->member[0] ? of->member : nullptr);
    rpc_members(map_entry(&map, "members"), &node->client.members, nullptr);
    map_uint(&map, "members_index", node->client.members.index);
    if (node->options.routed)
        map_bool(&map, "routed", true);
}

static void status_pack(const gateway_actor_t *self, const sender_t *sender, buffer_t *out) {
    static const char *const logins[] = {
        [ETCD_POLICY_NONE] = "off", [ETCD_POLICY_GUESTS] = "off", [ETCD_POLICY_LOGINS] = "on"};
    sender_kind_t asker = sender->kind;
    const message_raft_status_t *raft = &self->node.raft;
    map_t map = map_begin(out);
    map_uint(&map, "cluster", raft->cluster);
    map_uint(&map, "node", raft->node);
    /* where it is now; the members' are in the log, and may be older */
    map_str(&map, "addr", self->node.options.addr);
    map_str(&map, "raft_addr", self->node.options.raft_addr);
    map_str(&map, "role", raft_role_name(role_told(&self->node)));
    pack_id(&map, "leader", gateway_leader(&self->node));
    map_uint(&map, "term", raft->term);
    map_uint(&map, "revision", self->node.revision);
    map_uint(&map, "commit", commit_told(self));
    map_uint(&map, "applied", self->applied);
    rpc_members(map_entry(&map, "members"), &self->node.members,
                raft->role == RAFT_LEADER ? raft : NULL);
    map_uint(&map, "members_index",
             self->node.members.index); /* the log entry that they come from */
    if (self->node.options.voters)
        map_uint(&map, "voters", self->node.options.voters);
    map_str(&map, "peers", self->node.options.peers ? self->node.options.peers : "");
    if (self->node.options.as_etcd)
        map_bool(&map, "as_etcd", true);
    if (raft->restored_alone)
        map_bool(&map, "restored_alone", true);
    pack_id(&map, "awaits", raft->awaits);
    map_bool(&map, "unused", node_unused(self));
    map_str(&map, "version", DRAX_VERSION);
    map_bool(&map, "no_space", self->no_space || raft->no_space);
    if (raft->cluster_full)
        map_bool(&map, "cluster_full", true);
    /* on this node's disk, of what it had acknowledged */
    map_str(&map, "loss", raft_loss_name(raft->loss));
    map_text(&map, "availability", availability_name(self->node.probe.availability));
    gateway_readiness_pack(self, &map);
    map_text(&map, "storage", probe_storage_state(&self->node.probe));
    char reworded[LIMIT_LOG_LINE_BYTES];
    char digest[17]; /* of the state at `applied`; all 64 bits, so as text */
    snprintf(digest, sizeof digest, "%016llx", (unsigned long long) self->digest);
    map_str(&map, "digest", digest);
    const stats_t *stats = self->node.options.stats;
    pack_id(&map, "verified_s", stats ? metric_get(&stats->storage.verified_s) : 0);
    map_uint(&map, "level", self->node.members.level);
    /* does something wait for upgrade_finish? */
    map_bool(&map, "upgrade_due", self->node.members.level < LEVEL_LAST);
    keys_pack(self->node.options.keys, asker, &map);
    map_text(&map, "warning",
             gateway_advice(&self->node, reworded, self->node.options.keys->warning));
    map_text(&map, "etcd_logins", logins[gateway_policy(&self->node)]);
    map_text(&map, "home", asker == SENDER_USER ? NULL : self->node.options.home);
    stats_vitals_pack(self->node.options.stats, map_entry(&map, "vitals"));
    (void) map_entry(&map, "pools"); /* it names users, so it is for administrators */
    if (shares_find(self->shares, sender)->admin)
        gateway_pools_pack(self->shares, self->connections, &self->connections_holder, out);
    else
        pack_nil(out);
    gateway_client_pack(&self->node, &map);
}

/* A gateway that just started knows nothing, and what it said then would seem to go back: a lower
 * revision, another role. */
bool gateway_node_known(const gateway_actor_t *self) {
    return self->node.raft_known && self->store_known;
}

/* Whether the cluster has enabled authentication, but the client port is still unencrypted. That
 * lasts a fraction of a second (actors/life/security.h). */
static bool port_switching(const gateway_actor_t *self) {
    const config_t *members = &self->node.members;
    bool committed = members->index <= self->node.raft.commit || members->index <= self->applied;
    return (self->key_on_done || (members->keyed && committed)) && self->node.options.keys->file &&
           !self->node.options.keys->on;
}

/* A client of the port cannot wait for the switch, because that closes its connection. */
bool gateway_local_waits(const gateway_actor_t *self, const sender_t *asker) {
    const bool starts = !gateway_node_known(self) && !self->node.options.mix[0]; /* or never will */
    return starts || (asker->kind == SENDER_LOCAL && port_switching(self));
}

void gateway_local_turn(gateway_actor_t *self) {
    if (!gateway_node_known(self))
        return;
    pending_t *next;
    for (pending_t *pending = pendings_oldest(self->pendings);
         pending && pendings_count_stage(self->pendings, STAGE_AWAITING_NODE); pending = next) {
        next = pendings_newer(pending);
        if (pending->stage == STAGE_AWAITING_NODE &&
            !gateway_local_waits(self, &pending->envelope->sender))
            gateway_local_answer(self, pendings_token(self->pendings, pending));
    }
}

void gateway_local_answer(gateway_actor_t *self, uint64_t token) {
    buffer_t outcome = {0};
    const pending_t *pending = pendings_find(self->pendings, token);
    gateway_local(self, pending->method, &pending->envelope->sender, &outcome);
    if (outcome.failed)
        gateway_fail(&self->answers, token, RPC_UNAVAILABLE, "out of memory");
    else
        gateway_answer(&self->answers, token, (slice_t){outcome.data, outcome.size});
    buffer_free(&outcome);
}

static void ping_pack(const gateway_actor_t *self, const sender_t *asker, buffer_t *out) {
    (void) asker;
    pack_map(out, 3);
    pack_str(out, "version");
    pack_str(out, DRAX_VERSION);
    pack_named(out, "node", self->node.raft.node);
    pack_named(out, "revision", self->node.revision);
}

static void changes_pack(const gateway_actor_t *self, const sender_t *asker, buffer_t *out) {
    (void) asker;
    stats_changes_pack(self->node.options.stats, out);
}

/* Replaces the outcome, because these two methods can fail. */
static void operate(const gateway_options_t *options, method_t method, buffer_t *outcome) {
    buffer_reset(outcome);
    if (options->operate)
        options->operate(options->operate_hint, method, outcome);
    else
        rpc_failure(outcome, RPC_INVALID_ARGUMENT,
                    "only an embedded node has this method. draxd serves its metrics with --http, "
                    "and reloads its secrets at SIGHUP");
}

static void metrics_pack(const gateway_actor_t *self, const sender_t *asker, buffer_t *out) {
    (void) asker;
    operate(&self->node.options, METHOD_METRICS, out);
}

static void key_reload_pack(const gateway_actor_t *self, const sender_t *asker, buffer_t *out) {
    (void) asker;
    operate(&self->node.options, METHOD_KEY_RELOAD, out);
}

/* Appends the result map. */
typedef void local_handler_t(const gateway_actor_t *self, const sender_t *asker, buffer_t *out);

#define HANDLER(number, id, name, handler, ...) METHOD_HANDLER(local_handler_t, number, handler)

void gateway_local(gateway_actor_t *self, method_t method, const sender_t *asker,
                   buffer_t *outcome) {
    static local_handler_t *const handlers[METHOD_END] = {METHODS_LOCAL(HANDLER)};
    assert(handlers[method] || method == METHOD_KEY_ON || method == METHOD_MEMBER_ADD);
    rpc_success(outcome);
    if (handlers[method])
        handlers[method](self, asker, outcome);
    else /* an introduction, or a key_on that was committed and has only waited for the port */
        pack_map(outcome, 0);
}

/* ---- membership ---- */

#define OPERATION(number, id, name, handler, ...) [number] = (handler),

static admin_op_t admin_op(method_t method) {
    static const admin_op_t operations[METHOD_END] = {METHODS_ADMIN(OPERATION)};
    assert(method_kind(method) == METHOD_KIND_ADMIN);
    return operations[method];
}

static bool text_copy(char out[LIMIT_ADDR_BYTES], slice_t text) {
    if (text.size >= LIMIT_ADDR_BYTES)
        return false;
    memcpy(out, text.data, text.size);
    out[text.size] = '\0';
    return true;
}

/* The id of a member that is to be added. A repetition, at any node, must find the one it added
 * before, so that depends on client and seq alone; 0: the leader chooses. */
static uint64_t member_id(const request_t *request) {
    if (request->method != METHOD_MEMBER_ADD || request->id || !request->client.size)
        return request->id;
    uint64_t sum = XXH3_64bits_withSeed(request->client.data, request->client.size, request->seq);
    return 1 + sum % UINT32_MAX;
}

static bool adds_member(admin_op_t op) {
    return op == ADMIN_ADD || op == ADMIN_RESERVE;
}

/* Whether an operator adds a loopback address to members that have different hosts, none of which
 * is a loopback address. A joining node gives its id, and has made a more exact check itself. */
static bool adds_loopback(const config_t *members, const request_t *request, const char *address) {
    if (!adds_member(admin_op(request->method)) || request->id || !location_loopback(address))
        return false;
    bool spread = false;
    for (size_t i = 0; i < members->count; i++) {
        const char *other = members->members[i].raft_addr;
        if (location_loopback(other))
            return false;
        spread = spread || !address_same_host(members->members[0].raft_addr, other);
    }
    return spread;
}

void gateway_admin(gateway_actor_t *self, pending_t *pending, const request_t *request,
                   slice_t user) {
    uint64_t token = pendings_token(self->pendings, pending);
    pendings_stage_set(self->pendings, pending, STAGE_WITH_RAFT);
    if (!request->introduce)
        gateway_audit(&self->node, request, user);
    message_t message = {.kind = MESSAGE_ADMIN};
    message.admin.token = token;
    message.admin.op = request->keep_logins ? ADMIN_KEY_ON_KEEP_LOGINS
                       : request->introduce ? ADMIN_INTRODUCE
                                            : admin_op(request->method);
    message.admin.id = member_id(request);
    if (message.admin.op == ADMIN_RESERVE)
        message.admin.scheme = request->https ? PEER_SCHEME_HTTPS : PEER_SCHEME_HTTP;
    else if (message.admin.op == ADMIN_ADD)
        message.admin.ticket = request->ticket;
    else
        message.admin.force = request->force;
    if ((request->addr.size && !text_copy(message.admin.addr, request->addr)) ||
        (request->raft_addr.size && !text_copy(message.admin.raft_addr, request->raft_addr))) {
        gateway_fail(&self->answers, token, RPC_INVALID_ARGUMENT, "the address is too long");
        return;
    }
    if (adds_member(message.admin.op) && self->node.options.isolated) {
        gateway_fail(&self->answers, token, RPC_INVALID_ARGUMENT,
                     "this node has no peer ports, so another member could not reach it. In the "
                     "place of etcd, it needs DRAX_KEY=FILE (from drax-cli key new FILE) and free "
                     "peer ports");
        return;
    }
    if (adds_member(message.admin.op) && self->node.raft.damaged && self->node.members.count == 1) {
        gateway_fail(&self->answers, token, RPC_UNAVAILABLE,
                     "the only member's data is damaged, and a new member would not know what it "
                     "lacks; see drax-cli status");
        return;
    }
    const char *address = request->raft_addr.size ? message.admin.raft_addr : message.admin.addr;
    if (adds_loopback(&self->node.members, request, address)) {
        gateway_fail(
            &self->answers, token, RPC_INVALID_ARGUMENT,
            "the members are on several machines, so they cannot reach a loopback address");
        return;
    }
    if (!gateway_reaches(&self->node, ACTOR_RAFT)) {
        gateway_fail(&self->answers, token, RPC_UNAVAILABLE, "the node is starting");
        return;
    }
    gateway_post(&self->node, ACTOR_RAFT, &message);
    if (request->introduce) /* raft has nothing to say to it */
        gateway_local_answer(self, token);
}

static const char *admin_refusal(const message_t *result, char text[LIMIT_PROBLEM_BYTES]) {
    const message_admin_t *admin = &result->admin;
    if (admin->op == ADMIN_REMOVE && config_voters(message_config(result)) > 1) {
        snprintf(text, LIMIT_PROBLEM_BYTES,
                 "no quorum would remain, because member %llu is down or behind; bring it back or "
                 "remove it first, or use force",
                 (unsigned long long) admin->lacking);
        return text;
    }
    if (admin_is_key_on(admin->op)) {
        snprintf(text, LIMIT_PROBLEM_BYTES,
                 "not possible: member %llu is unreachable, has no --key, or has a different "
                 "cluster secret file than the leader",
                 (unsigned long long) admin->lacking);
        return text;
    }
    if (admin->op == ADMIN_UPGRADE)
        return "not possible: a member is unreachable or runs an earlier release";
    return "not possible: the member is the last voter, or the cluster has the maximum number of members";
}

static void admin_fail(gateway_actor_t *self, uint64_t token, const message_t *result) {
    const message_admin_t *admin = &result->admin;
    char text[LIMIT_PROBLEM_BYTES];
    switch (admin->code) {
    case DRAX_ENOTFOUND:
        gateway_fail(&self->answers, token, RPC_INVALID_ARGUMENT,
                     admin->op == ADMIN_TRANSFER ? "no such voter can take over leadership"
                                                 : RPC_NO_MEMBER_TEXT);
        break;
    case DRAX_EEXIST:
        gateway_fail(&self->answers, token, RPC_INVALID_ARGUMENT,
                     "the address belongs to an active member");
        break;
    case DRAX_EINVAL:
        gateway_fail(&self->answers, token, RPC_INVALID_ARGUMENT, admin_refusal(result, text));
        break;
    case DRAX_ESILENT:
    case DRAX_ESNAPSHOT:
    case DRAX_EBEHIND:
        gateway_fail(&self->answers, token, RPC_INVALID_ARGUMENT, error_text(admin->code));
        break;
    case DRAX_ETIMEDOUT:
        gateway_fail(&self->answers, token, RPC_TIMEOUT,
                     "not committed in time; it may still be applied");
        break;
    default:
        gateway_fail(&self->answers, token, RPC_UNAVAILABLE, error_text(admin->code));
    }
}

void gateway_admin_result(gateway_actor_t *self, const message_t *message) {
    const message_admin_t *admin = &message->admin;
    pending_t *pending = pendings_find(self->pendings, admin->token);
    admin_op_t op = admin_is_key_on(admin->op) ? ADMIN_KEY_ON : admin->op;
    if (!pending || pending->stage != STAGE_WITH_RAFT || op != admin_op(pending->method))
        return;
    if (admin->code) {
        admin_fail(self, admin->token, message);
        return;
    }
    if (op == ADMIN_KEY_ON) {
        self->key_on_done = true;
        pendings_stage_set(self->pendings, pending, STAGE_AWAITING_NODE);
        return;
    }
    buffer_t outcome = {0};
    rpc_success(&outcome);
    map_t map = map_begin(&outcome);
    if (admin->op == ADMIN_TRANSFER) {
        pack_id(&map, "leader", admin->leader);
    } else if (admin->op == ADMIN_UPGRADE) {
        map_uint(&map, "level", message_config(message)->level);
    } else if (admin->op != ADMIN_ETCD_OPEN) {
        if (adds_member(admin->op)) {
            map_uint(&map, "id", admin->id);
            map_uint(&map, "cluster", self->node.raft.cluster);
        }
        rpc_members(map_entry(&map, "members"), message_config(message), NULL);
    }
    if (outcome.failed)
        gateway_fail(&self->answers, admin->token, RPC_TIMEOUT, "out of memory");
    else
        gateway_answer(&self->answers, admin->token, (slice_t){outcome.data, outcome.size});
    buffer_free(&outcome);
}

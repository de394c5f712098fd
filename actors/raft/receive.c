/* receive.c: messages of this node's other actors, and of peers, to whom in here they are for.
 *
 * Owns nothing. Must not know: how connections are made, and that there are turns.
 *
 * What a peer sends may be anything: it counts only from a node that the log, or who let this one
 * in, or a member knows (peer_known), and is dropped in silence otherwise.
 */
#include "actors/raft/internal.h"

/* ---- messages of this node ---- */

static void propose(raft_actor_t *self, message_t *message) {
    message_propose_t *propose = &message->propose;
    int rc = DRAX_ENOTLEADER;
    bool expiry = message->actor == ACTOR_STORAGE;
    if (propose->boot > self->gateway_boot)
        self->gateway_boot = propose->boot;
    if (self->core && (!expiry || raft_role(self->core) == RAFT_LEADER))
        rc = raft_propose(self->core, propose->boot, propose->seq, propose->payload);
    if (rc == 0 || expiry)
        return;
    message_t out = {.kind = MESSAGE_PROPOSE_REFUSED,
                     .refused = {.boot = propose->boot, .seq = propose->seq, .code = rc}};
    raft_actor_local(self, ACTOR_GATEWAY, &out);
}

static void read(raft_actor_t *self, const message_read_request_t *read) {
    uint64_t *wanted = &self->reads_wanted[read->held ? READS_HELD : READS_PARKED];
    if (read->read_id > *wanted)
        *wanted = read->read_id;
    int rc = self->core ? raft_read(self->core, read->boot, read->read_id) : DRAX_ENOTLEADER;
    if (rc == 0)
        return;
    message_t out = {.kind = MESSAGE_READ_FAILED,
                     .read = {.boot = read->boot, .read_id = read->read_id, .code = rc}};
    raft_actor_local(self, ACTOR_GATEWAY, &out);
}

static void written(raft_actor_t *self, const message_written_t *written) {
    if (!self->core)
        return;
    if (written->ack.to)
        self->acked = written->ack;
    raft_written(self->core, written->seq);
    raft_compacted(self->core, written->first_index);
    raft_reserve(self->core, written->reserve_left);
    if (written->no_space != self->no_space) {
        self->no_space = written->no_space;
        raft_space(self->core, written->no_space);
        raft_status_send(self);
    }
}

static void staged(raft_actor_t *self, const message_snapshot_t *staged, uint64_t now_ms) {
    if (staged->last && staged->code == 0) {
        raft_storage_ask(self); /* the log begins anew after the snapshot */
        return;
    }
    raft_pull_staged(self, staged, now_ms);
}

void raft_local_receive(raft_actor_t *self, message_t *message, uint64_t now_ms) {
    switch (message->kind) {
    case MESSAGE_OPENED:
        raft_opened_receive(self, message, now_ms);
        break;
    case MESSAGE_WRITTEN:
        written(self, &message->written);
        break;
    case MESSAGE_FETCHED:
        if (self->core)
            raft_fetched(self->core, message->fetched.peer, message->fetched.code,
                         &message->fetched.entries);
        break;
    case MESSAGE_SNAPSHOT_CHUNK:
        raft_push_chunk(self, message, now_ms);
        break;
    case MESSAGE_SNAPSHOT_FETCH:
        raft_repair_ask(self, now_ms);
        break;
    case MESSAGE_SNAPSHOT_STAGED:
        staged(self, &message->snapshot, now_ms);
        break;
    case MESSAGE_PROPOSE:
        propose(self, message);
        break;
    case MESSAGE_READ:
        read(self, &message->read_request);
        break;
    case MESSAGE_DIGEST:
        raft_digest_keep(self, &message->digest);
        break;
    case MESSAGE_DAMAGE:
        raft_damage_set(self, message->damage.kind);
        break;
    case MESSAGE_SUBSCRIBE:
        raft_actor_watched(self, message->subscribe.on);
        break;
    case MESSAGE_ADMIN:
        raft_admin_receive(self, message, now_ms);
        break;
    case MESSAGE_STAY:
        raft_stay_receive(self, message, now_ms);
        break;
    case MESSAGE_CAUGHT_UP:
        if (raft_actor_is_client(self))
            log_info(self->log, "this node has caught up, and is a client instance no longer");
        raft_client_end(self);
        break;
    case MESSAGE_PING:
        raft_actor_local(self, ACTOR_GATEWAY,
                         &(message_t){.kind = MESSAGE_PING, .ping.back = true});
        break;
    default:
        log_warning(self->log, "unexpected message kind=%s", message_kind_name(message->kind));
    }
}

/* ---- messages of peers ---- */

/* A leader that was removed answers the request that did it, when it is no member any more; and the
 * leader whose snapshot the core wants may have come after all that this node has heard of. Who was
 * removed asks whether it is a member. */
static bool peer_known(const raft_actor_t *self, const message_t *message) {
    return self->core && message->cluster == self->cluster && message->to == self->node &&
           (message->kind == MESSAGE_ADMIN_RESULT || message->kind == MESSAGE_MEMBERS ||
            (message->kind == MESSAGE_ADMIN && message->admin.op == ADMIN_MOVE) ||
            (self->pull.from && message->from == self->pull.from) ||
            config_member(raft_config(self->core), message->from) ||
            config_member(&self->hint, message->from) || config_member(&self->told, message->from));
}

/* The doubt begins with a new core. So it is durable before this node answers again, and a leader
 * takes no earlier answer for a later one. */
static bool mark_passes(raft_actor_t *self, message_t *message, uint64_t now_ms) {
    const raft_mark_t mark = raft_mark_judge(self, message, now_ms);
    if (mark == RAFT_MARK_SUPERSEDED) {
        log_warning(self->log, "the cluster knows another node as this member, so a copy of this "
                               "data directory may have taken its place");
        raft_doubt_store(self, RAFT_DOUBT_COPY);
        raft_storage_ask(self);
    }
    return mark == RAFT_MARK_PASSES;
}

void raft_peer_receive(raft_actor_t *self, message_t *message, uint64_t now_ms) {
    if (message->cluster != self->cluster) {
        raft_other_cluster_receive(self, message, now_ms);
        return;
    }
    if (message->kind == MESSAGE_MEMBERS && message->to == raft_claimant_id(self->node)) {
        raft_not_member_receive(self, message);
        return;
    }
    if (self->core && raft_fork_receive(self, message, now_ms))
        return;
    if (self->core && message->to == self->node && !mark_passes(self, message, now_ms))
        return;
    if (!peer_known(self, message) && message->kind >= MESSAGE_SNAPSHOT_FETCH)
        return;
    switch (message->kind) {
    case MESSAGE_ADMIN:
        raft_admin_receive(self, message, now_ms);
        break;
    case MESSAGE_ADMIN_RESULT:
        raft_admin_result(self, message);
        break;
    case MESSAGE_MEMBERS:
        raft_members_receive(self, message, now_ms);
        break;
    case MESSAGE_SNAPSHOT_FETCH:
        raft_push_fetch(self, message, now_ms);
        break;
    case MESSAGE_SNAPSHOT_CHUNK:
        raft_pull_chunk(self, message, now_ms);
        break;
    default:
        if (peer_known(self, message)) {
            raft_address_heard(self, message, now_ms);
            raft_metrics_heard(self, message);
            raft_changes_heard(self, message);
            raft_digest_heard(self, message, now_ms);
        }
        if (message->kind == MESSAGE_PING)
            raft_ping_receive(self, message, now_ms);
        else if (self->core)
            (void) raft_step(self->core, message); /* out of memory: as if the network lost it */
    }
}

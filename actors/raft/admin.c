/* admin.c: membership and leadership requests, from any node's gateway to the leader and back.
 */
#include <stdio.h>
#include <string.h>

#include "actors/raft/internal.h"

/* One that finds no memory is lost, as it may be on its way: the gateway knows when to give up. */
static void result_send(raft_actor_t *self, const message_admin_t *admin, uint64_t origin,
                        int code) {
    message_t out = {.kind = MESSAGE_ADMIN_RESULT, .cluster = self->cluster, .admin = *admin};
    out.admin.code = code;
    out.admin.leader = self->core ? raft_leader(self->core) : 0;
    if (self->core && message_config_set(&out, raft_config(self->core)))
        return;
    if (origin)
        raft_actor_peer(self, origin, &out);
    else
        raft_actor_local(self, ACTOR_GATEWAY, &out);
}

/* A removal takes effect as soon as it is in the log. If the remaining voters cannot commit it,
 * nothing can undo it either. So a quorum of them must first answer, after the request arrived: a
 * voter that died a moment earlier still looks alive by every timeout. */
static int removal_begin(raft_actor_t *self, admin_request_t *request) {
    uint64_t id = request->admin.id;
    if (!request->admin.force)
        request->lacking = raft_quorum_lacks(self->core, id, request->asked_ms, request->commit);
    return request->lacking ? DRAX_EINVAL : raft_member_remove(self->core, id, &request->index);
}

static int addition_begin(raft_actor_t *self, admin_request_t *request, uint64_t now_ms) {
    const message_admin_t *admin = &request->admin;
    int rc = raft_reservation_use(self->core, (uint32_t) admin->ticket, admin->addr,
                                  admin->raft_addr, &request->index);
    if (rc != DRAX_ENOTFOUND)
        return rc;
    /* Before the check of the address, which a member may still have after it has moved away. */
    request->held = !config_member(raft_config(self->core), admin->id) &&
                    !raft_fleet_admits(self, request->asked_ms, now_ms);
    if (request->held)
        return DRAX_EPENDING;
    return raft_member_add(self->core, admin->id, admin->addr, admin->raft_addr, &request->index);
}

/* A join gets a reserved id only when its use of the reservation is committed. Until then, another
 * leader can still give that id to another join. */
static void reserved_id_take(const raft_actor_t *self, message_admin_t *admin) {
    const config_t *config = raft_config_committed(self->core);
    for (size_t i = 0; i < config->count; i++) {
        const member_t *member = &config->members[i];
        if (member->ticket == admin->ticket && strcmp(member->addr, admin->addr) == 0)
            admin->id = member->id;
    }
}

static int request_begin(raft_actor_t *self, admin_request_t *request, uint64_t now_ms) {
    message_admin_t *admin = &request->admin;
    switch (admin->op) {
    case ADMIN_ADD:
        return addition_begin(self, request, now_ms);
    case ADMIN_RESERVE:
        return raft_member_reserve(self->core, &admin->id, admin->addr,
                                   (peer_scheme_t) admin->scheme, &request->index);
    case ADMIN_REMOVE:
        return removal_begin(self, request);
    case ADMIN_PROMOTE:
        return raft_member_promote(self->core, admin->id, &request->index);
    case ADMIN_TRANSFER:
        request->index = UINT64_MAX; /* decided by the change of leader */
        return raft_transfer(self->core, admin->id);
    case ADMIN_UPGRADE:
        return raft_upgrade(self->core, request->asked_ms, &request->index);
    case ADMIN_KEY_ON:
    case ADMIN_KEY_ON_KEEP_LOGINS:
        return raft_key_on(self->core, admin->op == ADMIN_KEY_ON_KEEP_LOGINS, request->asked_ms,
                           &request->index, &admin->lacking);
    case ADMIN_ETCD_OPEN:
        return raft_etcd_open(self->core, &request->index);
    case ADMIN_MOVE:
    case ADMIN_NAME:
    case ADMIN_NOTICE:
    case ADMIN_INTRODUCE:
    case ADMIN_END:
        break; /* is not kept */
    }
    return DRAX_EINVAL;
}

/* Committed, and what it was to bring about is so: leadership and term may have changed since (a
 * leader that was removed hands over at once). */
static bool request_done(const raft_actor_t *self, const admin_request_t *request) {
    const member_t *member = config_member(raft_config(self->core), request->admin.id);
    if (request->admin.op == ADMIN_TRANSFER && request->admin.id == self->node)
        return raft_role(self->core) == RAFT_LEADER;
    if (request->admin.op == ADMIN_TRANSFER)
        return request->index && raft_role(self->core) != RAFT_LEADER && raft_leader(self->core);
    if (!request->index || raft_commit(self->core) < request->index)
        return false;
    if (request->admin.op == ADMIN_UPGRADE)
        return raft_config(self->core)->level >= levels_highest(self->options.levels);
    if (request->admin.op == ADMIN_KEY_ON)
        return config_etcd_logins(raft_config_committed(self->core));
    if (request->admin.op == ADMIN_KEY_ON_KEEP_LOGINS)
        return raft_config_committed(self->core)->keyed;
    if (request->admin.op == ADMIN_ETCD_OPEN)
        return !config_etcd_logins(raft_config_committed(self->core));
    if (request->admin.op == ADMIN_REMOVE)
        return !member;
    return member && (request->admin.op != ADMIN_PROMOTE || member->role == MEMBER_VOTER);
}

/* A node is ready as soon as it hears the leader, which may hear of it only a little later. */
static bool member_awaited(const admin_request_t *request, int code, uint64_t now_ms) {
    admin_op_t op = request->admin.op;
    return (op == ADMIN_UPGRADE || admin_is_key_on(op) || request->lacking) &&
           code == DRAX_EINVAL && now_ms < request->asked_ms + RAFT_ADMIN_HEAR_MS;
}

/* 1: not decided yet; else the request's code. */
static int request_progress(raft_actor_t *self, admin_request_t *request, uint64_t now_ms) {
    if (request->admin.op == ADMIN_ADD && request->admin.ticket && request->index)
        reserved_id_take(self, &request->admin);
    if (request_done(self, request))
        return 0;
    if (now_ms >= request->asked_ms + RAFT_ADMIN_MS)
        return request->index ? DRAX_ETIMEDOUT : DRAX_EPENDING;
    if (request->index)
        return 1;
    int rc = request_begin(self, request, now_ms);
    if (rc)
        request->index = 0;
    else if (request->admin.op == ADMIN_TRANSFER)
        raft_change_intend(self, RAFT_LEADERSHIP, "a client asked for it");
    else if (request->admin.op == ADMIN_REMOVE || request->admin.op == ADMIN_PROMOTE)
        raft_change_intend(self, request->admin.id, "a client asked for it");
    return rc == DRAX_EPENDING || rc == 0 || member_awaited(request, rc, now_ms) ? 1 : rc;
}

static void request_log(const raft_actor_t *self, const message_admin_t *admin, int code) {
    static const char *const actions[ADMIN_END] = {
        [ADMIN_ADD] = "add a member",          [ADMIN_REMOVE] = "remove a member",
        [ADMIN_PROMOTE] = "promote a member",  [ADMIN_TRANSFER] = "transfer leadership",
        [ADMIN_MOVE] = "move a member",        [ADMIN_UPGRADE] = "finish the upgrade",
        [ADMIN_RESERVE] = "reserve a member",
        [ADMIN_KEY_ON] = "enable authentication",
        [ADMIN_KEY_ON_KEEP_LOGINS] = "enable authentication without changing logins",
        [ADMIN_ETCD_OPEN] = "turn the etcd port's logins off"};
    char id[32] = "";
    if (admin->id)
        (void) snprintf(id, sizeof id, " id=%llu", (unsigned long long) admin->id);
    const char *action = admin->op < ADMIN_END ? actions[admin->op] : NULL;
    log_info(self->log, "request to %s%s: %s", action ? action : "change the cluster", id,
             code ? error_text(code) : "done");
}

static void request_end(raft_actor_t *self, admin_request_t *request, int code) {
    message_admin_t *admin = &request->admin;
    if (code == DRAX_EINVAL && request->lacking) {
        log_warning(self->log,
                    "not removing member %llu: no quorum would remain, because member %llu is "
                    "down or behind",
                    (unsigned long long) admin->id, (unsigned long long) request->lacking);
        admin->lacking = request->lacking;
    } else {
        request_log(self, admin, code);
    }
    result_send(self, admin, request->origin, code);
}

/* A node that catches up may pass through old cluster versions, which is no problem. */
void raft_floor_turn(raft_actor_t *self, uint64_t now_ms) {
    const raft_t *core = self->core;
    bool catches_up = self->pull.from || raft_commit(core) < raft_leader_commit(core);
    if (!raft_below_floor(core) || !raft_config(core)->count || !raft_leader(core) || catches_up) {
        self->floor_ms = now_ms;
        raft_actor_problem_end(self, RAFT_PROBLEM_FLOOR);
    } else if (now_ms >= self->floor_ms + RAFT_FLOOR_MS && self->problem == RAFT_PROBLEM_NONE) {
        raft_actor_problem(self, RAFT_PROBLEM_FLOOR,
                           "writes fail here, because the cluster version is still below %u. If a "
                           "member runs an earlier release, upgrade all members",
                           LEVEL_FLOOR);
    }
}

void raft_admin_turn(raft_actor_t *self, uint64_t now_ms) {
    for (size_t i = 0; self->core && i < self->admin_count;) {
        admin_request_t *request = &self->admins[i];
        int rc = request_progress(self, request, now_ms);
        if (rc == 1) {
            i++;
            continue;
        }
        request_end(self, request, rc);
        self->admins[i] = self->admins[--self->admin_count];
    }
}

uint64_t raft_admin_deadline(const raft_actor_t *self, uint64_t now_ms) {
    return self->admin_count ? now_ms + RAFT_ADMIN_RETRY_MS : UINT64_MAX;
}

/* What was begun may still come about. */
void raft_admin_fail_all(raft_actor_t *self, int code) {
    while (self->admin_count) {
        admin_request_t *request = &self->admins[--self->admin_count];
        result_send(self, &request->admin, request->origin, code);
    }
}

/* Who has moved may know no address of the leader, so whoever it reaches hands it on. */
static void move_receive(raft_actor_t *self, const message_t *message, uint64_t now_ms) {
    uint64_t leader = self->core ? raft_leader(self->core) : 0;
    message_t out = {.kind = MESSAGE_ADMIN, .admin = message->admin};
    if (leader && leader == self->node && message->actor != ACTOR_GATEWAY)
        raft_members_move(self, &message->admin, now_ms);
    else if (leader && message->from == message->admin.id)
        (void) raft_actor_peer(self, leader, &out);
}

/* The latest members replace the earliest, which may be gone. */
static void introduction_receive(raft_actor_t *self, const char *addr) {
    config_t *callers = &self->callers;
    if (self->phase != RAFT_JOINING || !self->options.voters)
        return;
    for (size_t i = 0; i < callers->count; i++)
        if (strcmp(callers->members[i].addr, addr) == 0)
            return;
    if (callers->count == LIMIT_MEMBERS)
        memmove(callers->members, callers->members + 1, --callers->count * sizeof(member_t));
    member_t *caller = &callers->members[callers->count++];
    *caller = (member_t){};
    memcpy(caller->addr, addr, sizeof caller->addr);
}

void raft_admin_receive(raft_actor_t *self, const message_t *message, uint64_t now_ms) {
    uint64_t origin = message->actor == ACTOR_GATEWAY ? 0 : message->from;
    bool leads = self->core && raft_role(self->core) == RAFT_LEADER;
    if (message->admin.op == ADMIN_MOVE) {
        move_receive(self, message, now_ms);
        return;
    }
    if (message->admin.op == ADMIN_NOTICE) {
        if (self->core && origin)
            raft_fleet_notice(self, message, now_ms);
        return;
    }
    if (message->admin.op == ADMIN_INTRODUCE) {
        if (!origin)
            introduction_receive(self, message->admin.addr);
        return;
    }
    if (message->admin.op == ADMIN_NAME) {
        if (leads) /* after a failure, the member asks again */
            (void) raft_member_name(self->core, origin, message->admin.name,
                                    (peer_scheme_t) message->admin.scheme);
        return;
    }
    if (!leads) {
        uint64_t leader = self->core ? raft_leader(self->core) : 0;
        if (origin || !leader) {
            result_send(self, &message->admin, origin, DRAX_ENOTLEADER);
            return;
        }
        message_t out = {.kind = MESSAGE_ADMIN, .admin = message->admin};
        raft_actor_peer(self, leader, &out);
        return;
    }
    if (self->admin_count == RAFT_ADMIN_MAX) {
        result_send(self, &message->admin, origin, DRAX_EAGAIN);
        return;
    }
    admin_request_t *request = &self->admins[self->admin_count++];
    *request = (admin_request_t){.admin = message->admin,
                                 .origin = origin,
                                 .asked_ms = now_ms,
                                 .commit = raft_commit(self->core)};
    bool adds = request->admin.op == ADMIN_ADD || request->admin.op == ADMIN_RESERVE;
    while (adds && request->admin.id == 0)
        request->admin.id = raft_actor_random(self) & UINT32_MAX;
    raft_admin_turn(self, now_ms);
}

void raft_admin_result(raft_actor_t *self, message_t *message) {
    message_t out = {
        .kind = MESSAGE_ADMIN_RESULT, .config = message->config, .admin = message->admin};
    message->config = NULL;
    raft_actor_local(self, ACTOR_GATEWAY, &out);
}

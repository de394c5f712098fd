/* members.c: which peers this node keeps connections to, and telling its own place to those
 * who may not know it.
 *
 * A node that was away, or that joined through members which have gone since, may know no address
 * of the leader: it hears it, but its answers have no way back, so the log that would name the
 * leader never comes. Therefore a leader tells its membership to whoever does not answer it, and a
 * candidate to everybody. It only says where to connect to: what the log says is untouched.
 *
 * A node that was started again at other addresses asks the leader to enter them into the log,
 * until the log has them. Until then it is heard, and its answers are, as it tells where it is.
 * Whether it is who it says: claims.c. A node that hears no leader for long asks as well, as it may
 * have been removed while it was away.
 *
 * When all have moved at once, none can tell the others. They meet through the nodes named by
 * --peer (actors/raft/membership/seeker.h).
 */
#include <stdio.h>
#include <string.h>

#include "actors/raft/internal.h"

/* ---- where they are ---- */

/* The members that this node goes by: a learner whose log does not reach to its own entering goes
 * by what it was told as it joined. */
static const config_t *members_known(const raft_actor_t *self) {
    const config_t *config = raft_config(self->core);
    bool entered = raft_role(self->core) != RAFT_LEARNER || config_member(config, self->node);
    return entered ? config : &self->hint;
}

/* A member of the log's membership, at its latest known address; NULL: it is none. The log of a
 * joining node is older than what the node was told. Its addresses may belong to other nodes by
 * now, for example to this one. */
static const member_t *member_latest(const raft_actor_t *self, uint64_t id) {
    const member_t *logged = config_member(raft_config(self->core), id);
    const member_t *known = config_member(members_known(self), id);
    return logged && known ? known : logged;
}

/* As member_latest, but also a member that only the hint has. A node whose log ends with its own
 * removal goes by a hint that is empty or old, so it needs the log's members to return. */
static const member_t *member_known(const raft_actor_t *self, uint64_t id) {
    const member_t *known = config_member(members_known(self), id);
    return known ? known : config_member(raft_config(self->core), id);
}

/* Does it say of its teller what the log does not? */
static bool told_counts(const raft_actor_t *self, const config_t *told, uint64_t teller) {
    const member_t *known = member_latest(self, teller);
    const member_t *there = config_member(told, teller);
    return there && (!known || strcmp(known->raft_addr, there->raft_addr) != 0);
}

static void moved_forget(raft_actor_t *self, uint64_t id, uint64_t now_ms) {
    raft_peer_row(self, id, now_ms)->moved_to[0] = '\0';
}

/* `there`: a member, and where it is. */
static void moved_keep(raft_actor_t *self, const member_t *there, uint64_t now_ms) {
    const member_t *known = member_known(self, there->id);
    char *moved_to = raft_peer_row(self, there->id, now_ms)->moved_to;
    if (!known || strcmp(moved_to, there->raft_addr) == 0)
        return;
    memcpy(moved_to, there->raft_addr, sizeof there->raft_addr);
    if (strcmp(known->raft_addr, there->raft_addr) != 0)
        log_info(self->log, "member id=%llu has moved to raft_addr=%s from raft_addr=%s",
                 (unsigned long long) there->id, there->raft_addr, known->raft_addr);
}

/* Forgets those that are where the log says. */
static void moved_settle(raft_actor_t *self) {
    for (peer_row_t *row = self->peers; row < self->peers + RAFT_PEER_ROWS; row++) {
        const member_t *known = member_known(self, row->id);
        if (!known || strcmp(known->raft_addr, row->moved_to) == 0)
            row->moved_to[0] = '\0';
    }
}

static void moved_places(const raft_actor_t *self, const config_t *members, config_t *places) {
    config_assign(places, members);
    for (size_t i = 0; i < places->count; i++) {
        member_t *place = &places->members[i];
        const char *moved_to = raft_peer_find(self, place->id)->moved_to;
        const member_t *latest = member_latest(self, place->id);
        if (moved_to[0] || latest)
            memcpy(place->raft_addr, moved_to[0] ? moved_to : latest->raft_addr, LIMIT_ADDR_BYTES);
    }
}

void raft_members_connect(raft_actor_t *self) {
    const config_t *config = raft_config(self->core);
    if (config->index != self->latest.index) {
        self->previous = self->latest;
        self->latest = *config;
    }
    if (raft_client_rests(self)) {
        self->post->peers(self->post->self, self->node, &config_none, &config_none);
        return;
    }
    moved_settle(self);
    if (!told_counts(self, &self->told, self->told_by))
        self->told.count = 0;
    /* Once the log names the members with this node among them, it knows better than the hint. A
     * member that a change takes out, perhaps the leader, must still hear that it has our log. */
    bool known = config_member(config, self->node) != NULL;
    const config_t *extra = self->told.count ? &self->told : known ? &self->previous : &self->hint;
    config_t places, others;
    moved_places(self, config, &places);
    moved_places(self, extra, &others);
    raft_refused_addresses(self, &places);
    const config_t *met = self->digests.damage ? &self->repair.met : &config_none;
    for (size_t i = 0; i < met->count && places.count < LIMIT_MEMBERS; i++)
        if (!config_member(&places, met->members[i].id))
            places.members[places.count++] = met->members[i];
    self->post->peers(self->post->self, self->node, &places, &others);
}

/* Is who tells it looked for where it says? */
static bool told_believed(raft_actor_t *self, const message_t *message, uint64_t now_ms) {
    uint64_t leader = raft_leader(self->core);
    if (!config_member(raft_config(self->core), message->from))
        return !leader || leader == message->from;
    return raft_claim_accepted(self, message->from, message->from_boot, now_ms);
}

void raft_members_receive(raft_actor_t *self, const message_t *message, uint64_t now_ms) {
    const config_t *config = message_config(message);
    if (!self->core || message->cluster != self->cluster || message->to != self->node ||
        message->from == self->node)
        return;
    if (!told_counts(self, config, message->from)) {
        moved_forget(self, message->from, now_ms);
        if (message->from == self->told_by)
            self->told.count = 0;
    } else if (told_believed(self, message, now_ms)) {
        self->told = *config;
        self->told_by = message->from;
        moved_keep(self, config_member(config, message->from), now_ms);
    } else {
        return;
    }
    raft_members_connect(self);
}

void raft_actor_met(raft_actor_t *self, const member_t *member, uint64_t now_ms) {
    if (!self->core || member->id == self->node)
        return;
    if (!config_member(raft_config(self->core), member->id))
        raft_repair_met(self, member);
    const member_t *known = member_known(self, member->id);
    if (!known)
        return;
    if (strcmp(known->raft_addr, member->raft_addr) == 0)
        moved_forget(self, member->id, now_ms);
    else if (raft_claim_accepted(self, member->id, 0, now_ms))
        moved_keep(self, member, now_ms);
    raft_members_connect(self);
}

bool raft_restored_alone(const raft_actor_t *self) {
    const member_t *own = config_member(&self->latest, self->node);
    return self->restored && own && own->role == MEMBER_VOTER && config_voters(&self->latest) == 1;
}

uint64_t raft_actor_cluster(const raft_actor_t *self) {
    return self->core || self->problem == RAFT_PROBLEM_SECOND ? self->cluster : 0;
}

bool raft_actor_too_few(const raft_actor_t *self) {
    return self->core && config_pauses(raft_config(self->core), self->options.voters, self->node);
}

bool raft_actor_seeks(const raft_actor_t *self) {
    return !self->core || !raft_leader(self->core) || raft_actor_too_few(self) ||
           self->leave.stop == SEATS_WAITS;
}

bool raft_actor_returns(const raft_actor_t *self) {
    return self->options.voters && self->core && self->leave.stop == SEATS_STAYS &&
           !raft_leader(self->core);
}

const config_t *raft_actor_members(const raft_actor_t *self) {
    return self->core ? raft_config(self->core) : &config_none;
}

/* ---- telling ---- */

/* The membership, with this node where it is now. */
static void members_now(const raft_actor_t *self, config_t *out) {
    config_assign(out, members_known(self));
    for (size_t i = 0; i < out->count; i++) {
        member_t *member = &out->members[i];
        if (member->id != self->node)
            continue;
        (void) snprintf(member->addr, sizeof member->addr, "%s", self->options.addr);
        (void) snprintf(member->raft_addr, sizeof member->raft_addr, "%s", self->options.raft_addr);
    }
}

/* Does `config` name this node at other addresses than it was started with? */
static bool named_elsewhere(const raft_actor_t *self, const config_t *config) {
    const member_t *own = config_member(config, self->node);
    return own && (strcmp(own->addr, self->options.addr) != 0 ||
                   strcmp(own->raft_addr, self->options.raft_addr) != 0);
}

/* Until the change is committed, it may be that this node alone has it in its log. */
static bool has_moved(const raft_actor_t *self) {
    return named_elsewhere(self, members_known(self)) ||
           named_elsewhere(self, raft_config_committed(self->core));
}

/* To those who may not know; one that has moved tells all, also as a learner that never stands: the
 * others may need its vote, as they may know of its promotion and it may not. */
static void members_tell(raft_actor_t *self) {
    config_t config;
    members_now(self, &config);
    for (size_t i = 0; i < config.count; i++) {
        uint64_t peer = config.members[i].id;
        if (peer == self->node || (!has_moved(self) && !raft_peer_silent(self->core, peer)))
            continue;
        message_t out = {.kind = MESSAGE_MEMBERS};
        if (message_config_set(&out, &config) == 0)
            raft_actor_peer(self, peer, &out);
    }
}

/* Nodes that changed places: the log gives an address to one member only, and stays as it was. */
static bool place_left(const raft_actor_t *self, const char *raft_addr) {
    const config_t *config = raft_config(self->core);
    size_t i = 0;
    while (i < config->count && strcmp(config->members[i].raft_addr, raft_addr) != 0)
        i++;
    uint64_t owner = i < config->count ? config->members[i].id : 0;
    return owner == self->node ? has_moved(self) : raft_peer_find(self, owner)->moved_to[0] != '\0';
}

static void member_move(raft_actor_t *self, const message_admin_t *admin) {
    int rc = raft_member_move(self->core, admin->id, admin->addr, admin->raft_addr);
    if (rc != DRAX_EPENDING && (rc != DRAX_EEXIST || !place_left(self, admin->raft_addr)))
        log_info(self->log, "member id=%llu moves to addr=%s raft_addr=%s: %s",
                 (unsigned long long) admin->id, admin->addr, admin->raft_addr, error_text(rc));
}

/* The move is logged only when this very boot has acknowledged the latest membership. Otherwise an
 * original could take its address back without learning of its copy (superseded.c). The node must
 * also have caught up, because it would take itself for replaced if it moved again before it has
 * stored this move. */
static void peer_move(raft_actor_t *self, const message_admin_t *admin, uint64_t now_ms) {
    member_t there = {.id = admin->id};
    memcpy(there.raft_addr, admin->raft_addr, sizeof there.raft_addr);
    moved_keep(self, &there, now_ms);
    raft_members_connect(self);
    raft_peer_facts_t peer;
    if (raft_peer_facts(self->core, admin->id, &peer) && peer.boot == admin->boot && peer.current &&
        raft_match(self->core, admin->id) >= raft_config(self->core)->index)
        member_move(self, admin);
}

void raft_members_move(raft_actor_t *self, const message_admin_t *admin, uint64_t now_ms) {
    const member_t *member = config_member(raft_config(self->core), admin->id);
    bool own = admin->id == self->node;
    bool near = member && strcmp(member->raft_addr, admin->raft_addr) == 0;
    if (near && strcmp(member->addr, admin->addr) == 0)
        return;
    if (own ? admin->boot == raft_actor_boot(self) : near)
        member_move(self, admin);
    else if (!own && member && raft_claim_accepted(self, admin->id, admin->boot, now_ms))
        peer_move(self, admin, now_ms);
    else if (own || !member ||
             (admin->boot && raft_clone_boot(self->core, admin->id) == admin->boot))
        raft_claim_refuse(self, admin->id, admin->boot, admin->raft_addr, now_ms);
}

void raft_members_ask(raft_actor_t *self, const config_t *config, uint64_t leader) {
    message_admin_t admin = {.op = ADMIN_MOVE, .id = self->node, .boot = raft_actor_boot(self)};
    (void) snprintf(admin.addr, sizeof admin.addr, "%s", self->options.addr);
    (void) snprintf(admin.raft_addr, sizeof admin.raft_addr, "%s", self->options.raft_addr);
    if (leader == self->node) {
        member_move(self, &admin);
        return;
    }
    for (size_t i = 0; i < config->count; i++) {
        uint64_t peer = config->members[i].id;
        message_t out = {.kind = MESSAGE_ADMIN, .admin = admin};
        if (peer != self->node && (!leader || peer == leader))
            (void) raft_actor_peer(self, peer, &out);
    }
}

/* Asks the leader to log this node's name, until the log has it. The leader makes one change at a
 * time and drops other requests, so each new membership is a reason to ask again. */
void raft_name_announce(raft_actor_t *self, uint64_t now_ms) {
    const config_t *config = raft_config(self->core);
    const member_t *own = config_member(config, self->node);
    peer_scheme_t scheme = self->options.scheme;
    const char *name = scheme ? self->options.name : "";
    if (!own || (own->scheme == scheme && strcmp(own->name, name) == 0))
        return;
    uint64_t leader = raft_leader(self->core);
    if (!leader || config->index > raft_commit(self->core) ||
        (now_ms < self->name_ms && config->index == self->name_index))
        return;
    self->name_ms = now_ms + RAFT_MEMBERS_MS;
    self->name_index = config->index;
    message_t out = {.kind = MESSAGE_ADMIN, .admin = {.op = ADMIN_NAME, .scheme = scheme}};
    (void) snprintf(out.admin.name, sizeof out.admin.name, "%s", name);
    if (leader == self->node)
        (void) raft_member_name(self->core, self->node, name, scheme);
    else
        (void) raft_actor_peer(self, leader, &out);
}

void raft_members_turn(raft_actor_t *self, uint64_t now_ms) {
    raft_peers_watch(self, now_ms);
    if (now_ms >= self->connect_ms) {
        self->connect_ms = now_ms + RAFT_CONNECT_MS;
        raft_members_connect(self);
    }
    raft_member_log_turn(self, now_ms);
    if (now_ms < self->members_ms)
        return;
    uint64_t leader = raft_leader(self->core);
    if (leader)
        self->led_ms = now_ms;
    raft_role_t role = raft_role(self->core);
    bool moved = has_moved(self), lost = now_ms - self->led_ms >= RAFT_LOST_MS;
    if (role != RAFT_LEADER && role != RAFT_CANDIDATE && !moved && !lost)
        return;
    self->members_ms = now_ms + RAFT_MEMBERS_MS;
    members_tell(self);
    if (moved || lost)
        raft_members_ask(self, members_known(self), leader);
}

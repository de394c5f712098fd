/* membership.c: adding, promoting, moving and removing members, and raising the level, one at a time
 * (dissertation 4.1, 4.2).
 *
 * Owns: which changes are allowed, and the leader's own initiative: promoting learners that have
 * caught up, stepping down once it is out. Must not know: how entries travel.
 *
 * Invariants
 *  1. Two successive memberships differ in one member at most, so their majorities overlap.
 *  2. A change is appended only when the one before it, and an entry of the leader's own term, are
 *     committed.
 *  3. A membership is in force from the moment it is in the log, and no longer when it is cut off.
 *  4. A reserved id goes to one ticket, and never becomes a reservation again. A node that has lost
 *     its data has forgotten its votes, and also its ticket, so it cannot get the id back.
 *  5. Below the lowest level that this node speaks, its floor, it appends no block and no change
 *     but the one that raises the level. So every block that it accepts is applied at or above it.
 *  6. In a fleet of N voters, every block is committed by at least a quorum of N.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actors/raft/core/internal.h"
#include "broker/base/minmax.h"

bool raft_below_floor(const raft_t *self) {
    return raft_config(self)->level < levels_lowest(self->options.levels);
}

bool raft_change_pending(const raft_t *self) {
    return self->commit < self->term_start || log_config(&self->log)->index > self->commit ||
           self->leading.transfer_to;
}

bool raft_too_few(const raft_t *self) {
    return config_is_short(raft_config(self), self->options.voters);
}

static int change_allowed(const raft_t *self) {
    return raft_change_pending(self) || raft_below_floor(self) ? DRAX_EPENDING : 0;
}

/* Takes `config`, which was made from the one in force. */
static int change_append(raft_t *self, config_t *config, uint64_t *index) {
    int rc = leader_append(self, ENTRY_CONFIG, NULL, config);
    if (rc) {
        free(config);
        return rc;
    }
    *index = self->log.last;
    return 0;
}

/* What a change may be made of, for change_append. */
static int change_begin(const raft_t *self, config_t **out) {
    int rc = change_allowed(self);
    if (rc)
        return rc;
    *out = config_copy(log_config(&self->log));
    return *out ? 0 : DRAX_ENOMEM;
}

static bool peer_heard(const raft_t *self, uint64_t id, uint64_t within_ms) {
    const progress_t *peer = peer_get(self, id);
    assert(peer);
    return self->now_ms - peer->heard_ms < within_ms;
}

/* Whether the peer has answered after `since_ms`. An earlier answer proves nothing: the peer may
 * have died since, or have been restarted with another release or cluster secret file. */
static bool peer_answered(const raft_t *self, uint64_t id, uint64_t since_ms) {
    return peer_heard(self, id, self->options.election_timeout_ms) &&
           peer_get(self, id)->heard_ms > since_ms;
}

/* The member other than `id` that `raft_addr` or `addr` belongs to already. */
static const member_t *address_owner(const config_t *config, uint64_t id, const char *addr,
                                     const char *raft_addr) {
    for (size_t i = 0; i < config->count; i++)
        if (config->members[i].id != id && (strcmp(config->members[i].raft_addr, raft_addr) == 0 ||
                                            strcmp(config->members[i].addr, addr) == 0))
            return &config->members[i];
    return NULL;
}

/* Both fit; the rest is zeroed, as equal members are equal byte by byte. */
static void member_place(member_t *member, const char *addr, const char *raft_addr) {
    memset(member->addr, 0, sizeof member->addr);
    memset(member->raft_addr, 0, sizeof member->raft_addr);
    memcpy(member->addr, addr, strlen(addr));
    memcpy(member->raft_addr, raft_addr, strlen(raft_addr));
}

static int member_insert(raft_t *self, uint64_t id, const char *addr, const char *raft_addr,
                         peer_scheme_t scheme, uint64_t *index) {
    config_t *config = config_copy(log_config(&self->log));
    if (!config)
        return DRAX_ENOMEM;
    size_t at = 0;
    while (at < config->count && config->members[at].id < id)
        at++;
    memmove(&config->members[at + 1], &config->members[at],
            (config->count - at) * sizeof *config->members);
    config->count++;
    member_t *member = &config->members[at];
    memset(member, 0, sizeof *member);
    member->id = id;
    member->role = MEMBER_LEARNER;
    member->scheme = scheme;
    member_place(member, addr, raft_addr);
    return change_append(self, config, index);
}

static bool addresses_fit(const char *addr, const char *raft_addr) {
    return strlen(addr) < LIMIT_ADDR_BYTES && strlen(raft_addr) < LIMIT_ADDR_BYTES;
}

static bool member_is_at(const member_t *member, const char *addr, const char *raft_addr) {
    return strcmp(member->addr, addr) == 0 && strcmp(member->raft_addr, raft_addr) == 0;
}

int raft_member_add(raft_t *self, uint64_t id, const char *addr, const char *raft_addr,
                    uint64_t *index) {
    if (self->role != RAFT_LEADER)
        return DRAX_ENOTLEADER;
    if (id == 0 || !addresses_fit(addr, raft_addr))
        return DRAX_EINVAL;
    const config_t *config = log_config(&self->log);
    const member_t *member = config_member(config, id);
    if (member) {
        *index = config->index;
        return member_is_at(member, addr, raft_addr) ? 0 : DRAX_EEXIST;
    }
    int rc = change_allowed(self);
    if (rc)
        return rc;
    const member_t *owner = address_owner(config, id, addr, raft_addr);
    if (owner) {
        if (owner->id == self->options.id ||
            peer_heard(self, owner->id, self->options.election_timeout_ms))
            return DRAX_EEXIST;
        /* A node that lost its home comes back under a new id: its old self goes first. */
        uint64_t removal = 0;
        rc = raft_member_remove(self, owner->id, &removal);
        return rc ? rc : DRAX_EPENDING;
    }
    if (config->count >= self->options.members_max)
        return DRAX_EINVAL;
    return member_insert(self, id, addr, raft_addr, PEER_SCHEME_NONE, index);
}

/* Appends a membership in which `changed` takes the place of the member with its id. */
static int member_change(raft_t *self, const member_t *changed, uint64_t *index) {
    config_t *config;
    int rc = change_begin(self, &config);
    if (rc)
        return rc;
    for (size_t i = 0; i < config->count; i++)
        if (config->members[i].id == changed->id)
            config->members[i] = *changed;
    return change_append(self, config, index);
}

int raft_member_reserve(raft_t *self, uint64_t *id, const char *addr, peer_scheme_t scheme,
                        uint64_t *index) {
    int rc = self->role == RAFT_LEADER ? change_allowed(self) : DRAX_ENOTLEADER;
    if (rc)
        return rc;
    const config_t *config = log_config(&self->log);
    const member_t *owner = address_owner(config, 0, addr, addr);
    if (owner && member_is_reserved(owner) && owner->scheme == scheme) {
        *id = owner->id;
        *index = config->index;
        return 0;
    }
    if (owner || config_member(config, *id))
        return DRAX_EEXIST;
    if (!*id || !scheme || scheme > PEER_SCHEME_HTTPS || !addresses_fit(addr, addr) ||
        config->count >= self->options.members_max)
        return DRAX_EINVAL;
    return member_insert(self, *id, addr, addr, scheme, index);
}

int raft_reservation_use(raft_t *self, uint32_t ticket, const char *addr, const char *raft_addr,
                         uint64_t *index) {
    if (self->role != RAFT_LEADER)
        return DRAX_ENOTLEADER;
    const config_t *config = log_config(&self->log);
    const member_t *member = address_owner(config, 0, addr, addr);
    if (!ticket || !member || !addresses_fit(addr, raft_addr))
        return DRAX_ENOTFOUND;
    if (member->ticket == ticket) {
        *index = config->index;
        return 0;
    }
    if (!member_is_reserved(member))
        return DRAX_ENOTFOUND;
    if (address_owner(config, member->id, addr, raft_addr))
        return DRAX_EEXIST;
    member_t used = *member;
    used.ticket = ticket;
    member_place(&used, addr, raft_addr);
    return member_change(self, &used, index);
}

int raft_member_name(raft_t *self, uint64_t id, const char *name, peer_scheme_t scheme) {
    if (self->role != RAFT_LEADER)
        return DRAX_ENOTLEADER;
    const member_t *member = config_member(log_config(&self->log), id);
    if (!member)
        return DRAX_ENOTFOUND;
    if (strlen(name) >= sizeof member->name || scheme > PEER_SCHEME_HTTPS || !scheme != !name[0])
        return DRAX_EINVAL;
    if (member->scheme == scheme && strcmp(member->name, name) == 0)
        return 0;
    member_t named = *member;
    named.scheme = scheme;
    strncpy(named.name, name, sizeof named.name - 1);
    uint64_t index;
    return member_change(self, &named, &index);
}

int raft_member_move(raft_t *self, uint64_t id, const char *addr, const char *raft_addr) {
    if (self->role != RAFT_LEADER)
        return DRAX_ENOTLEADER;
    if (!addresses_fit(addr, raft_addr))
        return DRAX_EINVAL;
    const member_t *member = config_member(log_config(&self->log), id);
    if (!member)
        return DRAX_ENOTFOUND;
    if (member_is_at(member, addr, raft_addr))
        return 0;
    if (address_owner(log_config(&self->log), id, addr, raft_addr))
        return DRAX_EEXIST;
    member_t moved = *member;
    member_place(&moved, addr, raft_addr);
    uint64_t index;
    return member_change(self, &moved, &index);
}

int raft_member_remove(raft_t *self, uint64_t id, uint64_t *index) {
    if (self->role != RAFT_LEADER)
        return DRAX_ENOTLEADER;
    const config_t *current = log_config(&self->log);
    const member_t *member = config_member(current, id);
    if (!member)
        return DRAX_ENOTFOUND;
    if (member->role == MEMBER_VOTER && config_voters(current) == 1)
        return DRAX_EINVAL;
    config_t *config;
    int rc = change_begin(self, &config);
    if (rc)
        return rc;
    size_t at = (size_t) (member - current->members);
    config->count--;
    memmove(&config->members[at], &config->members[at + 1],
            (config->count - at) * sizeof *config->members);
    memset(&config->members[config->count], 0, sizeof *config->members);
    /* The new quorum would also commit the blocks that are in flight (invariant 6). */
    if (config_is_short(config, self->options.voters) && self->commit < self->log.last) {
        self->leading.drain_ms = self->now_ms + self->options.election_timeout_ms;
        free(config);
        return DRAX_EPENDING;
    }
    return change_append(self, config, index);
}

int raft_member_demote(raft_t *self, uint64_t id, uint64_t *index) {
    if (self->role != RAFT_LEADER)
        return DRAX_ENOTLEADER;
    if (id == self->options.id || !raft_voter(self, id))
        return DRAX_ENOTFOUND;
    member_t learner = *config_member(log_config(&self->log), id);
    learner.role = MEMBER_LEARNER;
    return member_change(self, &learner, index);
}

static bool voter_live(const raft_t *self, uint64_t id, uint64_t since_ms, uint64_t index) {
    return id == self->options.id ||
           (peer_answered(self, id, since_ms) && peer_get(self, id)->match >= index);
}

uint64_t raft_quorum_lacks(const raft_t *self, uint64_t id, uint64_t since_ms, uint64_t index) {
    if (self->role != RAFT_LEADER || !raft_voter(self, id))
        return 0;
    const config_t *config = log_config(&self->log);
    uint64_t lacking = 0;
    size_t live = 0;
    for (size_t i = 0; i < config->count; i++) {
        const member_t *member = &config->members[i];
        if (member->role != MEMBER_VOTER || member->id == id)
            continue;
        if (voter_live(self, member->id, since_ms, index))
            live++;
        else
            lacking = member->id;
    }
    return live > (config_voters(config) - 1) / 2 ? 0 : lacking;
}

int raft_upgrade(raft_t *self, uint64_t since_ms, uint64_t *index) {
    if (self->role != RAFT_LEADER)
        return DRAX_ENOTLEADER;
    const config_t *current = log_config(&self->log);
    uint64_t level = levels_highest(self->options.levels);
    if (current->level >= level) {
        *index = current->index;
        return 0;
    }
    for (size_t i = 0; i < current->count; i++) {
        uint64_t id = current->members[i].id;
        if (id != self->options.id &&
            (!peer_answered(self, id, since_ms) || !levels_hold(peer_get(self, id)->levels, level)))
            return DRAX_EINVAL;
    }
    config_t *config;
    int rc = change_begin(self, &config);
    if (rc)
        return rc;
    config->level = level;
    return change_append(self, config, index);
}

/* Every release that may run beside this one knows version 6, so that raise prevents no downgrade.
 * A later version waits for raft_upgrade.
 *
 * A silent member is not awaited, because a cluster must start with a mere quorum. A member that
 * responds must speak the level, because its release could not read the entry. A new leader takes
 * every member for responding, so each has an election timeout to tell what it speaks. */
void membership_version_raise(raft_t *self) {
    uint64_t level = MIN_OF(levels_highest(self->options.levels), CLUSTER_VERSION_6), index;
    if (raft_config(self)->level >= level || raft_change_pending(self))
        return;
    for (size_t i = 0; i < self->leading.peer_count; i++) {
        const progress_t *peer = &self->leading.peers[i];
        if (peer_heard(self, peer->id, self->options.election_timeout_ms) &&
            !levels_hold(peer->levels, level))
            return;
    }
    config_t *config = config_copy(log_config(&self->log));
    if (!config)
        return; /* with the next ready */
    config->level = level;
    (void) change_append(self, config, &index); /* likewise */
}

/* Returns the boot of the node that answers as the member `id`, if that is a copy. Otherwise 0. */
static uint64_t copy_boot(const raft_t *self, uint64_t id) {
    if (id == self->options.id)
        return raft_is_copy(self) ? self->options.boot : 0;
    const progress_t *peer = peer_get(self, id);
    return peer->copy ? peer->boot : 0;
}

void membership_copies_admit(raft_t *self) {
    bool any = raft_is_copy(self);
    for (size_t i = 0; i < self->leading.peer_count; i++)
        any = any || self->leading.peers[i].copy;
    const config_t *config = log_config(&self->log);
    for (const member_t *at = config->members; any && at < config->members + config->count; at++) {
        const uint64_t boot = copy_boot(self, at->id);
        if (!boot || at->ticket == ticket_of_copy(boot))
            continue;
        member_t admitted = *at;
        admitted.ticket = ticket_of_copy(boot);
        uint64_t index;
        (void) member_change(self, &admitted, &index); /* otherwise with a later ready */
        return;
    }
}

void raft_key_mark_set(raft_t *self, uint64_t mark) {
    assert(mark < MESSAGE_FINGERPRINT_END);
    self->key_mark = mark;
}

/* A member that could not talk to this node with keys on; 0: there is none. */
static uint64_t key_lacker(const raft_t *self, const config_t *config, uint64_t since_ms) {
    for (size_t i = 0; self->key_mark && i < config->count; i++) {
        uint64_t id = config->members[i].id;
        if (id != self->options.id &&
            (!peer_answered(self, id, since_ms) || peer_get(self, id)->key_mark != self->key_mark))
            return id;
    }
    return self->key_mark ? 0 : self->options.id;
}

int raft_key_on(raft_t *self, bool keep_logins, uint64_t since_ms, uint64_t *index,
                uint64_t *lacks) {
    if (self->role != RAFT_LEADER)
        return DRAX_ENOTLEADER;
    const config_t *current = log_config(&self->log);
    if (keep_logins ? current->keyed : config_etcd_logins(current)) {
        *index = current->index;
        return 0;
    }
    *lacks = current->keyed ? 0 : key_lacker(self, current, since_ms);
    config_t *config;
    int rc = *lacks ? DRAX_EINVAL : change_begin(self, &config);
    if (rc)
        return rc;
    config->keyed = true;
    config->etcd_open = keep_logins; /* logins are always off without authentication */
    return change_append(self, config, index);
}

int raft_etcd_open(raft_t *self, uint64_t *index) {
    if (self->role != RAFT_LEADER)
        return DRAX_ENOTLEADER;
    const config_t *current = log_config(&self->log);
    if (!config_etcd_logins(current)) {
        *index = current->index;
        return 0;
    }
    config_t *config;
    int rc = change_begin(self, &config);
    if (rc)
        return rc;
    config->etcd_open = true;
    return change_append(self, config, index);
}

bool raft_keyed(const raft_t *self) {
    for (size_t i = 0; i < self->log.config_count; i++)
        if (self->log.configs[i].keyed && self->log.configs[i].index <= self->commit)
            return true;
    return false;
}

static int promote(raft_t *self, uint64_t id, uint64_t *index) {
    config_t *config = config_copy(log_config(&self->log));
    if (!config)
        return DRAX_ENOMEM;
    for (size_t i = 0; i < config->count; i++)
        if (config->members[i].id == id)
            config->members[i].role = MEMBER_VOTER;
    return change_append(self, config, index);
}

int raft_member_promote(raft_t *self, uint64_t id, uint64_t *index) {
    if (self->role != RAFT_LEADER)
        return DRAX_ENOTLEADER;
    const config_t *config = log_config(&self->log);
    const member_t *member = config_member(config, id);
    if (!member)
        return DRAX_ENOTFOUND;
    if (member->role == MEMBER_VOTER) {
        *index = config->index;
        return 0;
    }
    int rc = change_allowed(self);
    if (rc)
        return rc;
    static const int refusals[] = {[LEARNER_WAITS_CONTACT] = DRAX_ESILENT,
                                   [LEARNER_WAITS_SNAPSHOT] = DRAX_ESNAPSHOT,
                                   [LEARNER_WAITS_LOG] = DRAX_EBEHIND};
    learner_wait_t wait = raft_learner_wait(self, id);
    return wait ? refusals[wait] : promote(self, id, index);
}

learner_wait_t raft_learner_wait(const raft_t *self, uint64_t id) {
    const member_t *member = config_member(log_config(&self->log), id);
    bool own = id == self->options.id; /* a learner may have to lead: election_eligible */
    if (self->role != RAFT_LEADER || own || !member || member->role != MEMBER_LEARNER)
        return LEARNER_WAITS_NOTHING;
    const progress_t *peer = peer_get(self, id);
    assert(peer);
    if (!peer_heard(self, id, self->options.election_timeout_ms) || !peer->boot)
        return LEARNER_WAITS_CONTACT;
    if (peer->state == PROGRESS_SNAPSHOT)
        return LEARNER_WAITS_SNAPSHOT;
    return peer->caught_rounds ? LEARNER_WAITS_NOTHING : LEARNER_WAITS_LOG;
}

bool raft_peer_facts(const raft_t *self, uint64_t id, raft_peer_facts_t *out) {
    const progress_t *peer = self->role == RAFT_LEADER ? peer_get(self, id) : NULL;
    if (!peer)
        return false;
    *out = (raft_peer_facts_t){.boot = peer->boot,
                               .quiet_ms = self->now_ms - peer->heard_ms,
                               .keeps_up = peer->caught_rounds >= RAFT_PROMOTE_ROUNDS,
                               .no_space = peer->no_space,
                               .current = peer->match >= self->leading.beat_commit};
    return true;
}

/* The peer has answered the heartbeat that was timed: had it all that was committed a heartbeat
 * before that left? So it may be far: what it lacks came in while a message went there and back,
 * and a commit that needs it takes no longer. Where the answer itself was held up, by a line that
 * is full of what the peer lacks, it does not count. */
static bool keeps_up(const raft_t *self, const progress_t *peer) {
    uint64_t usual_ms = 2 * (rtt_shortest_ms(&peer->rtt) + self->options.heartbeat_ms);
    return peer->state == PROGRESS_REPLICATE && peer->match >= peer->caught_target &&
           peer->rtt.took_ms && peer->rtt.took_ms <= usual_ms;
}

/* With each heartbeat. */
void membership_tick(raft_t *self) {
    const config_t *config = log_config(&self->log);
    /* It had to lead (election_eligible), and has done what nobody else could. */
    if (!raft_voter(self, self->options.id) && self->commit >= self->term_start)
        (void) raft_transfer(self, 0);
    uint64_t ready = 0;
    for (size_t i = 0; i < self->leading.peer_count; i++) {
        progress_t *peer = &self->leading.peers[i];
        const member_t *member = config_member(config, peer->id);
        if (!member || member->role != MEMBER_LEARNER || peer->rtt.number)
            continue;
        peer->caught_rounds = keeps_up(self, peer) ? peer->caught_rounds + 1 : 0;
        peer->caught_target = self->leading.beat_commit;
        if (peer->caught_rounds >= RAFT_PROMOTE_ROUNDS && ready == 0)
            ready = peer->id;
    }
    uint64_t index;
    if (ready && !self->options.voters && change_allowed(self) == 0)
        (void) promote(self, ready, &index); /* without memory: tried again next time */
}

/* A leader that is no member any more goes once its removal is committed (4.2.2), after handing
 * over. */
void membership_flush(raft_t *self) {
    const config_t *config = log_config(&self->log);
    if (config->index > self->commit || config_member(config, self->options.id))
        return;
    raft_abdicate(self);
    become_follower(self, self->term, 0);
}

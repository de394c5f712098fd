/* digests.c: checks that all nodes have the same state.
 *
 * Storage reports the digest of its state at certain indexes, which are the same on every node. The
 * leader names the newest such index in its heartbeats, and the voters answer with their digests.
 * The digest that a majority has is the correct one, and goes out with the next heartbeats. A node
 * with a different digest, even the leader, tells its storage to set its state aside and fetch a
 * snapshot. If no digest has a majority, every node reports that.
 *
 * A DIGEST from storage with index 0 reports damage in the state, which `status` then shows.
 *
 * Must not know: how a digest is computed.
 *
 * Invariants
 *  1. No state is set aside unless a majority of the voters has the same digest at one index.
 */
#include <string.h>

#include "actors/raft/internal.h"

/* How long the leader asks for one index: ten heartbeats. */
#define DIGESTS_ROUND_MS 1000u
/* Between two renewals. A voter that cannot apply makes each attempt to break a tie fail. */
#define DIGESTS_RENEW_PAUSE_MS 5000u

/* This node's digest at `index`. Returns false if the node has not reached it, or has dropped
 * it. */
static bool digest_find(const digests_t *self, uint64_t index, uint64_t *out) {
    for (size_t age = 1; index && age <= DIGESTS_KEPT; age++) {
        const message_digest_t *kept =
            &self->kept[(self->next + DIGESTS_KEPT - age) % DIGESTS_KEPT];
        *out = kept->digest;
        if (kept->index <= index)
            return kept->index == index;
    }
    return false;
}

static void dispute_report(raft_actor_t *self, const message_digest_t *agreed) {
    if (agreed->index || agreed->digest) /* otherwise, too few voters have answered to tell */
        self->digests.disputed = !agreed->index;
    if (agreed->index)
        raft_actor_problem_end(self, RAFT_PROBLEM_DISPUTE);
    else if (agreed->digest && raft_problem_is_free(self))
        raft_actor_problem(self, RAFT_PROBLEM_DISPUTE,
                           "the nodes' states differ at index=%llu, and none has a majority",
                           (unsigned long long) agreed->digest);
}

static void agreed_compare(raft_actor_t *self, const message_digest_t *agreed) {
    uint64_t own;
    dispute_report(self, agreed);
    if (!digest_find(&self->digests, agreed->index, &own) || own == agreed->digest)
        return;
    log_error(self->log, "this node's state differs from that of the other nodes at index=%llu",
              (unsigned long long) agreed->index);
    self->digests = (digests_t){0}; /* so that it is reported only once */
    message_t out = {.kind = MESSAGE_DIGEST, .digest = *agreed};
    raft_actor_local(self, ACTOR_STORAGE, &out);
}

static const char *const damage_texts[DAMAGE_KINDS] = {
    [DAMAGE_UNREADABLE] = "a part of this node's state is damaged, and reads of that part fail. It "
                          "is restored as soon as a healthy node runs. Without one, restore a "
                          "backup, or save the rest with drax-cli snapshot save --home",
    [DAMAGE_STALLED] = "this node's state is damaged, and it cannot apply writes. It is restored "
                       "as soon as a healthy node runs. Without one, restore a backup, or save "
                       "the rest with drax-cli snapshot save --home",
    [DAMAGE_STATE_LOST] =
        "this node's state is damaged or missing, or was deleted for space, and it "
        "serves no reads. It is restored as soon as a healthy node runs. Without one, "
        "restore a backup, or save the rest with drax-cli snapshot save --home",
    [DAMAGE_DATA_LOST] =
        "data was damaged on this node's disk, and no other node had a copy. "
        "Reads of the lost keys, and backups, fail. The node's log names them, and "
        "says how to accept the loss; or restore a backup",
};

/* `status` has room for one problem, and the others need an operator more urgently. */
static void damage_report(raft_actor_t *self) {
    const char *text = damage_texts[self->digests.damage];
    if (!text)
        raft_actor_problem_end(self, RAFT_PROBLEM_DAMAGE);
    else if (raft_problem_is_free(self) || self->problem == RAFT_PROBLEM_DAMAGE)
        raft_actor_problem(self, RAFT_PROBLEM_DAMAGE, "%s", text);
}

void raft_damage_set(raft_actor_t *self, damage_kind_t damage) {
    self->digests.damage = damage;
    self->status_due = true;
    damage_report(self);
}

void raft_digest_keep(raft_actor_t *self, const message_digest_t *digest) {
    digests_t *digests = &self->digests;
    digests->kept[digests->next] = *digest;
    digests->next = (digests->next + 1) % DIGESTS_KEPT;
    digests->last = digest->index;
}

/* ---- the leader ---- */

/* The digests that the voters have named in this round. */
typedef struct round {
    uint64_t digests[LIMIT_MEMBERS];
    size_t count;
} round_t;

static round_t round_gather(const raft_actor_t *self) {
    const config_t *config = raft_config(self->core);
    round_t round = {0};
    for (size_t i = 0; self->digests.asked && i < config->count; i++) {
        const told_digest_t *told = &raft_peer_find(self, config->members[i].id)->told;
        if (config->members[i].role == MEMBER_VOTER && told->round_ms == self->digests.round_ms)
            round.digests[round.count++] = told->digest;
    }
    return round;
}

static size_t voters_with(const round_t *round, uint64_t digest) {
    size_t count = 0;
    for (size_t i = 0; i < round->count; i++)
        count += round->digests[i] == digest;
    return count;
}

static void digest_told(raft_actor_t *self, uint64_t id, uint64_t digest, uint64_t now_ms) {
    told_digest_t *told = &raft_peer_row(self, id, now_ms)->told;
    if (told->round_ms != self->digests.round_ms)
        *told = (told_digest_t){self->digests.round_ms, digest};
}

/* The result of the round, for `agreed` in a HEARTBEAT. */
static message_digest_t round_judge(const raft_actor_t *self, const round_t *round) {
    size_t voters = config_voters(raft_config(self->core));
    for (size_t i = 0; i < round->count; i++)
        if (voters_with(round, round->digests[i]) > voters / 2)
            return (message_digest_t){self->digests.asked, round->digests[i]};
    bool equal = voters_with(round, round->digests[0]) == round->count;
    return (message_digest_t){0, equal ? 0 : self->digests.asked};
}

/* Whether a voter has named no digest in this round, although it responds and has the log. */
static bool round_lacks_a_voter(const raft_actor_t *self, const round_t *round) {
    const config_t *config = raft_config(self->core);
    size_t expected = 0;
    for (size_t i = 0; i < config->count; i++) {
        const member_t *member = &config->members[i];
        expected += member->role == MEMBER_VOTER && !raft_peer_silent(self->core, member->id) &&
                    raft_match(self->core, member->id) >= raft_commit(self->core);
    }
    return round->count < expected;
}

/* Digests exist only at the multiples of DIGEST_STEP, which an idle cluster would never reach. */
void raft_digests_renew(raft_actor_t *self, uint64_t now_ms) {
    if (now_ms < self->digests.renew_ms || raft_cluster_full(self->core))
        return;
    self->digests.renew_ms = now_ms + DIGESTS_RENEW_PAUSE_MS;
    for (unsigned i = 0; i < DIGEST_STEP; i++)
        if (raft_append_noop(self->core))
            return; /* until the next attempt */
}

void raft_digests_turn(raft_actor_t *self, uint64_t now_ms) {
    digests_t *digests = &self->digests;
    damage_report(self);
    if (raft_role(self->core) != RAFT_LEADER) {
        digests->asked = 0;
        return;
    }
    if (now_ms < digests->round_ms)
        return;
    const round_t round = round_gather(self);
    digests->round_ms = now_ms + DIGESTS_ROUND_MS;
    message_digest_t agreed = round_judge(self, &round);
    /* A voter that has restarted or installed a snapshot has no digest to break a tie with. */
    if (digests->disputed && !agreed.index && round_lacks_a_voter(self, &round))
        raft_digests_renew(self, now_ms);
    digests->agreed = agreed;
    digests->asked = digests->last;
    uint64_t own;
    if (digest_find(digests, digests->asked, &own))
        digest_told(self, self->node, own, now_ms);
    agreed_compare(self, &agreed);
}

/* ---- heartbeats and their results ---- */

void raft_digest_stamp(const raft_actor_t *self, message_t *message) {
    const digests_t *digests = &self->digests;
    uint64_t own;
    if (message->kind == MESSAGE_HEARTBEAT && digests->asked) {
        message->heartbeat.digest_of = digests->asked;
        message->heartbeat.agreed = digests->agreed;
    } else if (message->kind == MESSAGE_HEARTBEAT_RESULT &&
               digest_find(digests, digests->wanted, &own)) {
        message->heartbeat_result.digest = (message_digest_t){digests->wanted, own};
    }
}

void raft_digest_heard(raft_actor_t *self, const message_t *message, uint64_t now_ms) {
    digests_t *digests = &self->digests;
    if (message->kind == MESSAGE_HEARTBEAT) {
        digests->wanted = message->heartbeat.digest_of;
        /* If the logs have not been compared yet, a different digest may mean a fork, and then this
         * node must keep its state. */
        if (raft_log_compared(self->core, message->term))
            agreed_compare(self, &message->heartbeat.agreed);
    } else if (message->kind == MESSAGE_HEARTBEAT_RESULT && digests->asked &&
               message->heartbeat_result.digest.index == digests->asked) {
        digest_told(self, message->from, message->heartbeat_result.digest.digest, now_ms);
    }
}

/* quorum.c: counts the answers of the voters, for commits, reads and the leader's own quorum.
 *
 * Owns: whose answers are a quorum. Must not know: what they answer.
 *
 * Invariant: any two quorums share a node, even if a copy and its original both answer as one
 * voter, because a copy counts only together with all other voters (loss.h).
 */
#include <assert.h>

#include "actors/raft/core/internal.h"
#include "broker/base/minmax.h"

/* By insertion: they are a handful, and are sorted for each acknowledgement. */
static void sort_descending(uint64_t *values, size_t count) {
    for (size_t i = 1; i < count; i++) {
        uint64_t value = values[i];
        size_t at = i;
        for (; at > 0 && values[at - 1] < value; at--)
            values[at] = values[at - 1];
        values[at] = value;
    }
}

typedef struct tally {
    uint64_t own, sure;
    uint64_t (*value)(const progress_t *);
} tally_t;

typedef struct answer {
    uint64_t value;
    bool copy;
} answer_t;

/* An only voter waits for nobody, because its original would be a quorum by itself anyway. */
static answer_t answer_of(const raft_t *self, const tally_t *tally, uint64_t id) {
    if (id == self->options.id)
        return (answer_t){tally->own, raft_is_copy(self) && !raft_only_voter(self)};
    const progress_t *peer = peer_get(self, id);
    assert(peer);
    return (answer_t){id == tally->sure ? UINT64_MAX : tally->value(peer), peer->copy};
}

/* A voter counts until its removal or demotion is committed, because it could form a quorum of the
 * earlier membership with a copy's original. */
static uint64_t unanimous_value(const raft_t *self, const tally_t *tally) {
    const config_t *latest = log_config(&self->log);
    uint64_t least = UINT64_MAX;
    for (const config_t *at = latest - (self->log.config_count > 1); at <= latest; at++)
        for (size_t i = 0; i < at->count; i++)
            if (at->members[i].role == MEMBER_VOTER)
                least = MIN_OF(least, answer_of(self, tally, at->members[i].id).value);
    return least;
}

uint64_t quorum_value(const raft_t *self, uint64_t own, uint64_t (*value)(const progress_t *),
                      uint64_t sure) {
    const tally_t tally = {own, sure, value};
    const config_t *config = log_config(&self->log);
    uint64_t values[LIMIT_MEMBERS];
    size_t count = 0, copies = 0;
    for (size_t i = 0; i < config->count; i++) {
        const member_t *member = &config->members[i];
        if (member->role != MEMBER_VOTER)
            continue;
        const answer_t answer = answer_of(self, &tally, member->id);
        values[count++] = answer.copy ? 0 : answer.value;
        copies += answer.copy;
    }
    assert(count > 0);
    sort_descending(values, count);
    const uint64_t unanimous = copies ? unanimous_value(self, &tally) : 0;
    return MAX_OF(values[count / 2], unanimous);
}

uint64_t round_of(const progress_t *peer) {
    return peer->round;
}

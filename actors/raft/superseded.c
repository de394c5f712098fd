/* superseded.c: how a node finds out that a copy of its data directory has taken its place.
 *
 * A leader that cannot reach a member accepts a copy, and logs its ticket and its address. The
 * original may still run, and lacks the votes and acknowledgements of the copy. So each request of
 * a leader or a candidate has a mark of what its log says of the receiver. A node that does not
 * know that mark as its own answers nothing, and soon counts as a copy itself (core/loss.h). A node
 * that has only moved knows its previous address from its own log.
 *
 * A copy that Drax has not detected gets no ticket, so only its address shows it.
 *
 * Owns: the marks. Must not know: how a copy takes part.
 *
 * Invariant: unless its operator has accepted a loss, a node stores another node's address or
 * ticket for itself only when its doubt is durable. Otherwise it would take them for its own.
 */
#include <string.h>
#include <xxhash.h>

#include "actors/raft/internal.h"

/* A single foreign mark may be in a delayed message from before this node's own move. */
#define FOREIGN_MS (UINT64_C(2) * RAFT_HEARTBEAT_MS)

/* A join's ticket is left out, because that node's log begins before it. */
static uint64_t mark_make(const char *raft_addr, uint32_t ticket) {
    const uint64_t seed = ticket >= TICKET_COPY_FIRST ? ticket : 0;
    return 1 + XXH3_64bits_withSeed(raft_addr, strlen(raft_addr), seed) % (MESSAGE_MARK_END - 1);
}

static uint64_t logged_mark(const config_t *config, uint64_t id) {
    const member_t *member = config_member(config, id);
    return member ? mark_make(member->raft_addr, member->ticket) : 0;
}

/* Returns NULL for a kind without a mark. */
static uint64_t *mark_field(message_t *message) {
    switch (message->kind) {
    case MESSAGE_PRE_VOTE:
    case MESSAGE_VOTE:
        return &message->vote.member_mark;
    case MESSAGE_APPEND:
        return &message->append.member_mark;
    case MESSAGE_HEARTBEAT:
        return &message->heartbeat.member_mark;
    case MESSAGE_READ_INDEX_RESULT:
        return &message->read.member_mark;
    default:
        return nullptr;
    }
}

void raft_mark_stamp(const raft_actor_t *self, message_t *message) {
    uint64_t *mark = mark_field(message);
    if (!mark)
        return;
    *mark = logged_mark(raft_config(self->core), message->to);
    if (!*mark) /* it is being removed */
        *mark = logged_mark(raft_config_committed(self->core), message->to);
}

/* Returns 0 if the mark proves nothing, because the core refuses the sender as out of date. */
static uint64_t mark_of(const raft_actor_t *self, message_t *message) {
    const bool asks = message->kind == MESSAGE_PRE_VOTE || message->kind == MESSAGE_VOTE;
    if (message->term < raft_term(self->core) ||
        (asks && !election_log_fresh(self->core, &message->vote)))
        return 0;
    if (message->kind == MESSAGE_SNAPSHOT_OFFER)
        return logged_mark(message_config(message), self->node);
    const uint64_t *mark = mark_field(message);
    return mark ? *mark : 0;
}

/* A removed node that returns is a member without a ticket. */
static bool mark_has(uint64_t mark, const char *raft_addr, uint32_t ticket) {
    return mark == mark_make(raft_addr, ticket) || mark == mark_make(raft_addr, 0);
}

static bool mark_is_own(const raft_actor_t *self, uint64_t mark) {
    const member_t *latest = config_member(raft_config(self->core), self->node);
    const member_t *earlier = config_member(raft_config_committed(self->core), self->node);
    if (!latest && !earlier)
        earlier = config_member(&self->hint, self->node);
    const uint32_t ticket = latest ? latest->ticket : earlier ? earlier->ticket : 0;
    return mark_has(mark, self->options.raft_addr, ticket) ||
           (latest && mark_has(mark, latest->raft_addr, ticket)) ||
           (earlier && mark_has(mark, earlier->raft_addr, ticket));
}

raft_mark_t raft_mark_judge(raft_actor_t *self, message_t *message, uint64_t now_ms) {
    if (raft_is_copy(self->core) || raft_last_term(self->core) < self->accepted_term)
        return RAFT_MARK_PASSES;
    const uint64_t mark = mark_of(self, message);
    if (!mark)
        return RAFT_MARK_PASSES;
    if (mark_is_own(self, mark)) {
        self->foreign_ms = 0;
        return RAFT_MARK_PASSES;
    }
    if (!self->foreign_ms)
        self->foreign_ms = now_ms + FOREIGN_MS;
    return now_ms < self->foreign_ms ? RAFT_MARK_FOREIGN : RAFT_MARK_SUPERSEDED;
}

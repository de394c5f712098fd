/* commit.c: what is committed, and how much is not (dissertation 3.6.2).
 *
 * Owns: the commit index, and the bytes proposed in this term that wait for it. Must not know: how
 * entries travel.
 *
 * Invariant: a leader moves the commit index only to an entry of its own term that a majority of
 * the voters in force holds durably, as quorum.c counts them.
 */
#include <assert.h>
#include <stdlib.h>

#include "actors/raft/core/internal.h"

static uint64_t match_of(const progress_t *peer) {
    return peer->match;
}

/* A majority holds `index`; but only an entry of the leader's own term commits by being counted,
 * earlier ones come with it. */
static uint64_t counted(const raft_t *self, uint64_t index) {
    bool commits = index > self->commit && log_term(&self->log, index) == self->term;
    return commits ? index : self->commit;
}

/* Nothing can make this untrue: the voters that are counted hold the entries, and this node, which
 * is one of them or does not count, lets no log without them win its vote. So it stays true when a
 * new membership counts otherwise. */
uint64_t commit_reportable(const raft_t *self) {
    if (self->role != RAFT_LEADER)
        return self->replica.lent > self->commit && self->replica.lent <= self->log.offered
                   ? self->replica.lent
                   : self->commit;
    uint64_t index = counted(self, quorum_value(self, self->log.offered, match_of, 0));
    return index > self->commit_reported ? index : self->commit_reported;
}

uint64_t commit_for(const raft_t *self, const progress_t *peer) {
    if (peer->commit_wanted <= peer->commit_sent || !peer->levels || !raft_voter(self, peer->id))
        return self->commit;
    uint64_t index = quorum_value(self, self->log.durable, match_of, peer->id);
    return counted(self, index < peer->next - 1 ? index : peer->next - 1);
}

void leader_commit_advance(raft_t *self) {
    uint64_t index = counted(self, quorum_value(self, self->log.durable, match_of, 0));
    if (index == self->commit)
        return;
    uint64_t before = self->commit;
    raft_commit_to(self, index);
    backlog_commit(&self->leading.backlog, index);
    const config_t *config = log_config(&self->log);
    bool membership = config->index > before && config->index <= index;
    bool busy =
        group_writes_overlap(&self->leading.group); /* then watches hear of several at a time */
    for (size_t i = 0; i < self->leading.peer_count; i++)
        if (membership || (self->leading.peers[i].watched && !busy))
            peer_commit_want(&self->leading.peers[i], index);
}

/* ---- what is proposed and not committed ---- */

#define BACKLOG_MARK_BYTES (1u << 20)

/* What the newest mark covers begins where the one before it ends. */
static uint64_t backlog_begin(const backlog_t *self) {
    if (self->count < 2)
        return self->committed;
    return self->marks[(self->head + self->count - 2) % BACKLOG_MARKS].total;
}

void backlog_add(backlog_t *self, uint64_t index, uint64_t bytes) {
    self->total += bytes;
    /* Within a mebibyte the newest mark moves on. */
    if (self->count == 0 || self->total - backlog_begin(self) >= BACKLOG_MARK_BYTES)
        self->count++;
    assert(self->count <= BACKLOG_MARKS);
    size_t at = (self->head + self->count - 1) % BACKLOG_MARKS;
    self->marks[at].index = index;
    self->marks[at].total = self->total;
}

void backlog_commit(backlog_t *self, uint64_t index) {
    while (self->count && self->marks[self->head].index <= index) {
        self->committed = self->marks[self->head].total;
        self->head = (self->head + 1) % BACKLOG_MARKS;
        self->count--;
    }
}

uint64_t backlog_bytes(const backlog_t *self) {
    return self->total - self->committed;
}

/* pull.c: fetches a snapshot from the leader, or from another node that has a state.
 *
 * Owns: which chunks are requested. Must not know: what the chunks contain, and why the snapshot is
 * needed.
 *
 * Chunks arrive in order, and go to storage at once, so that its thread always has work:
 *
 *   0 .. chunk    stored    .. next    with storage    .. asked    in flight
 *
 * The window grows by one with each chunk, up to SNAPSHOT_WINDOW, or fewer if chunks are large. If
 * nothing arrives in time, the pull starts again at `chunk` with a window of one. The timeout then
 * doubles, because on a slow link the chunk may still be in flight.
 */
#include <assert.h>

#include "actors/raft/internal.h"
#include "broker/base/minmax.h"

void raft_pull_end(raft_actor_t *self) {
    self->pull = (pull_t){0};
}

static bool staging(const pull_t *self) {
    return self->chunk < self->next;
}

/* A snapshot has only committed entries, so a former leader's is as valid as the new leader's. But
 * early on, starting again costs less than waiting for a sender that is gone or stands still. */
bool raft_pull_advances(const raft_actor_t *self, uint64_t now_ms) {
    const pull_t *pull = &self->pull;
    if (!pull->stored_ms)
        return false;
    uint64_t spent_ms = MIN_OF(pull->stored_ms - pull->begun_ms, RAFT_PULL_STALL_MS);
    if (now_ms >= pull->stored_ms + MAX_OF(spent_ms, RAFT_PULL_RETRY_MS))
        return false;
    return raft_actor_connected(self, pull->from) || spent_ms == RAFT_PULL_STALL_MS;
}

static void ask(raft_actor_t *self, uint64_t now_ms) {
    pull_t *pull = &self->pull;
    assert(pull->from && pull->chunk <= pull->next && pull->next <= pull->asked);
    pull->news_ms = now_ms;
    uint64_t window = pull->session ? pull->window : 1;
    for (; !pull->ended && pull->asked < pull->chunk + window; pull->asked++) {
        message_t out = {.kind = MESSAGE_SNAPSHOT_FETCH,
                         .snapshot = {.session = pull->session, .chunk = pull->asked}};
        raft_actor_peer(self, pull->from, &out);
    }
}

void raft_pull_begin(raft_actor_t *self, uint64_t from, uint64_t now_ms) {
    raft_pull_end(self);
    self->pull.from = from;
    self->pull.term = from == raft_leader(self->core) ? raft_term(self->core) : 0;
    self->pull.begun_ms = now_ms;
    self->pull.window = 1;
    self->pull.patience_ms = RAFT_PULL_RETRY_MS;
    ask(self, now_ms);
}

static void ask_again(raft_actor_t *self, uint64_t now_ms) {
    pull_t *pull = &self->pull;
    pull->next = pull->asked = pull->chunk;
    pull->window = 1;
    pull->ended = false;
    ask(self, now_ms);
}

/* A leader that was elected again may have restarted, and so forgotten this transfer. It is asked
 * at once, because the timeout has grown while it was away. */
static void reelection_follow(raft_actor_t *self, uint64_t now_ms) {
    pull_t *pull = &self->pull;
    if (!pull->from || staging(pull) || !self->core || raft_leader(self->core) != pull->from ||
        raft_term(self->core) == pull->term)
        return;
    pull->term = raft_term(self->core);
    pull->resumed = true;
    pull->patience_ms = RAFT_PULL_RETRY_MS;
    ask_again(self, now_ms);
}

/* The new leader may send entries instead of an offer, and then nothing else would end the pull. */
static bool abandoned(const raft_actor_t *self, uint64_t now_ms) {
    uint64_t leader = self->core ? raft_leader(self->core) : 0;
    return leader && leader != self->node && leader != self->pull.from && !staging(&self->pull) &&
           !raft_pull_advances(self, now_ms);
}

void raft_pull_turn(raft_actor_t *self, uint64_t now_ms) {
    pull_t *pull = &self->pull;
    reelection_follow(self, now_ms);
    if (!pull->from || now_ms < pull->news_ms + pull->patience_ms)
        return;
    if (abandoned(self, now_ms)) {
        raft_pull_end(self);
        return;
    }
    if (pull->patience_ms < RAFT_PULL_RETRY_MAX_MS)
        pull->patience_ms *= 2;
    ask_again(self, now_ms);
}

void raft_pull_connected(raft_actor_t *self, uint64_t peer, uint64_t now_ms) {
    const pull_t *pull = &self->pull;
    if (pull->from && peer == pull->from && !staging(pull))
        ask_again(self, now_ms);
}

/* Limits the window so that chunks of this size take no more memory than a window of usual
 * chunks. */
static void window_widen(pull_t *self, const payload_t *chunk) {
    uint64_t usual_bytes = (uint64_t) SNAPSHOT_WINDOW * SNAPSHOT_CHUNK_BYTES;
    uint64_t most = usual_bytes / (payload_size(chunk) + 1);
    most = MIN_OF(most, SNAPSHOT_WINDOW);
    self->window = MAX_OF(MIN_OF(self->window + 1, most), 1u);
}

/* A snapshot that the log does not have would replace the log. Only a leader may cause that,
 * because another node may have an abandoned history. */
static bool snapshot_fits(const raft_actor_t *self, const message_t *first) {
    return (self->pull.term && first->term == self->pull.term) ||
           raft_log_has(self->core, first->snapshot.index, first->snapshot.snapshot_term);
}

void raft_pull_chunk(raft_actor_t *self, message_t *message, uint64_t now_ms) {
    pull_t *pull = &self->pull;
    const message_snapshot_t *chunk = &message->snapshot;
    if (message->from != pull->from || chunk->chunk != pull->next || pull->next >= pull->asked ||
        pull->ended)
        return;
    if (chunk->code || (!pull->session && !snapshot_fits(self, message))) {
        if (pull->resumed)
            raft_pull_begin(self, pull->from, now_ms);
        else
            raft_pull_end(self); /* the leader offers again */
        return;
    }
    if (pull->session && chunk->session != pull->session)
        return;
    pull->session = chunk->session;
    pull->ended = chunk->last;
    window_widen(pull, chunk->payload);
    pull->next++;
    assert(pull->next - pull->chunk <= SNAPSHOT_WINDOW);
    bool leads = message->from == raft_leader(self->core) && message->term == raft_term(self->core);
    message->snapshot.state_bytes = leads ? chunk->may_free_bytes : 0;
    raft_actor_local(self, ACTOR_STORAGE, message);
    ask(self, now_ms);
}

/* While storage stores chunks of an earlier transfer, it drops those of this one. It may be free
 * now, and the timeouts so far say nothing about the link. */
static void dropped_ask_again(raft_actor_t *self, uint64_t now_ms) {
    if (!staging(&self->pull))
        return;
    self->pull.patience_ms = RAFT_PULL_RETRY_MS;
    ask_again(self, now_ms);
}

void raft_pull_staged(raft_actor_t *self, const message_snapshot_t *staged, uint64_t now_ms) {
    pull_t *pull = &self->pull;
    if (!pull->from)
        return;
    if (staged->session != pull->session) {
        dropped_ask_again(self, now_ms);
    } else if (staged->code) {
        raft_pull_end(self); /* the leader offers again */
    } else if (staged->chunk == pull->chunk && staging(pull)) {
        pull->chunk++;
        pull->stored_ms = now_ms;
        ask(self, now_ms);
    }
}

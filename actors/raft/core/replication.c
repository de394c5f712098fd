/* replication.c: the leader's side of replication (dissertation 3.5, 3.6, 10.2).
 *
 * Owns: what leaves for whom, and the commit index. Must not know: how the followers keep their
 * logs.
 *
 * Everything is sent from leader_flush, once a ready: so all that was proposed in one turn travels
 * in one APPEND a peer, in the same ready as the leader's own write.
 *
 * Lost messages. No entry is sent again because time has passed: on a narrow line it may still be
 * on its way. When heartbeats are answered but what was sent is not acknowledged for two of them
 * and the way there and back, an empty APPEND follows it. That arrives after it, and its answer
 * says what is there.
 */
#include <assert.h>
#include <string.h>

#include "actors/raft/core/internal.h"
#include "broker/base/minmax.h"

static void peer_flush(raft_t *self, progress_t *peer);
static void leaving_drop(raft_t *self);
static void offer_send(raft_t *self, progress_t *peer);

void leader_flush(raft_t *self) {
    if (self->leading.transfer_to)
        group_hurry(&self->leading.group);
    group_turn(&self->leading.group, commit_reportable(self), self->now_ms);
    leadership_measure(self);
    thrifty_turn(self);
    for (size_t i = 0; i < self->leading.peer_count; i++)
        peer_flush(self, &self->leading.peers[i]);
    leaving_drop(self);
}

/* ---- proposals ---- */

int leader_refuses(const raft_t *self, const payload_t *payload) {
    if (payload_size(payload) > LIMIT_ENTRY_BYTES)
        return DRAX_ETOOLARGE;
    bool lacks = space_lacks(self);
    if (lacks && !self->reserve_left)
        return DRAX_ENOSPC;
    if ((self->no_space && !lacks) || self->leading.transfer_to || raft_below_floor(self) ||
        memory_full(self, backlog_bytes(&self->leading.backlog)))
        return DRAX_EAGAIN;
    const bool paused = raft_too_few(self) || self->now_ms < self->leading.drain_ms;
    return payload && paused ? DRAX_EAGAIN : 0; /* a tie of digests needs empty entries */
}

int raft_propose(raft_t *self, uint64_t boot, uint64_t seq, payload_t *payload) {
    if (self->role == RAFT_LEADER) {
        int rc = leader_refuses(self, payload);
        return rc ? rc : leader_append(self, ENTRY_BLOCK, payload, NULL);
    }
    if (self->leader == 0)
        return DRAX_ENOTLEADER;
    if (raft_below_floor(self)) /* a leader of an earlier release would take the block */
        return DRAX_EAGAIN;
    if (!self->reserve_left && (self->following.cluster_full || space_stuck(self)))
        return DRAX_ENOSPC;
    message_t message = message_make(self, MESSAGE_FORWARD, self->leader);
    message.propose.boot = boot;
    message.propose.seq = seq;
    message.propose.payload = payload_ref(payload);
    message_send(self, &message);
    return 0;
}

int raft_append_noop(raft_t *self) {
    int rc = self->role == RAFT_LEADER ? leader_refuses(self, NULL) : DRAX_ENOTLEADER;
    return rc ? rc : leader_append(self, ENTRY_NOOP, NULL, NULL);
}

void handle_forward(raft_t *self, progress_t *peer, const message_t *message) {
    payload_t *payload = message->propose.payload;
    if (leader_refuses(self, payload) || leader_append(self, ENTRY_BLOCK, payload, NULL)) {
        peer->refused = (peer->refused + 1) % MESSAGE_REFUSED_END;
        return;
    }
    peer_commit_want(peer, self->log.last);
}

static size_t entry_writes(const raft_t *self, const entry_t *entry) {
    if (entry->kind != ENTRY_BLOCK)
        return 0;
    return self->options.block_writes ? self->options.block_writes(entry->payload) : 1;
}

int leader_append(raft_t *self, entry_kind_t kind, payload_t *payload, config_t *config) {
    int rc = log_reserve(&self->log, 1, config != NULL);
    if (rc)
        return rc;
    entry_t entry = {self->log.last + 1,   self->term, raft_time_ms(self), kind,
                     payload_ref(payload), config};
    if (config)
        config->index = entry.index;
    backlog_add(&self->leading.backlog, entry.index, entry_size(&entry));
    group_add(&self->leading.group, entry.index, entry_writes(self, &entry));
    log_append(&self->log, &entry);
    if (config)
        peers_sync(self);
    return 0;
}

/* ---- peers ---- */

progress_t *peer_find(raft_t *self, uint64_t id) {
    const progress_t *peer = peer_get(self, id);
    return peer ? &self->leading.peers[peer - self->leading.peers] : NULL;
}

void peer_commit_want(progress_t *peer, uint64_t index) {
    if (index > peer->commit_wanted)
        peer->commit_wanted = index;
}

/* A conditional commit saves one write a round trip, but all reads wait until the entry is really
 * committed. That takes too long while many bytes are still on their way to the peer. */
static uint64_t commit_to_send(const raft_t *self, const progress_t *peer) {
    return peer->inflight_bytes > RAFT_LEND_BYTES ? self->commit : commit_for(self, peer);
}

bool peer_lacks_commit(const raft_t *self, const progress_t *peer) {
    return commit_to_send(self, peer) > peer->commit_sent && peer->next - 1 > peer->commit_sent;
}

/* A new leader also calls a member whose removal is not committed, as a copy may need its answer. */
void peers_sync(raft_t *self) {
    const config_t *electorate = log_electorate(&self->log);
    for (size_t i = 0; i < electorate->count; i++) {
        uint64_t id = electorate->members[i].id;
        if (id == self->options.id || peer_find(self, id))
            continue;
        assert(self->leading.peer_count < RAFT_PROGRESS_MAX);
        progress_init(&self->leading.peers[self->leading.peer_count++], id, self->log.last + 1,
                      self->now_ms);
    }
    const config_t *config = log_config(&self->log);
    for (size_t i = 0; i < self->leading.peer_count; i++) {
        progress_t *peer = &self->leading.peers[i];
        if (config_member(config, peer->id))
            peer->leaving = 0;
        else if (peer->leaving == 0)
            peer->leaving = config->index;
    }
}

/* A removed peer is kept until it was told that its removal is committed, once. */
static void leaving_drop(raft_t *self) {
    size_t kept = 0;
    for (size_t i = 0; i < self->leading.peer_count; i++) {
        progress_t *peer = &self->leading.peers[i];
        if (peer->leaving && peer->leaving <= self->commit)
            continue;
        if (kept != i)
            self->leading.peers[kept] = *peer;
        kept++;
    }
    self->leading.peer_count = kept;
}

/* ---- sending ---- */

/* Sends what follows prev = next - 1. `entries` is taken over, and may be empty. */
static void append_send(raft_t *self, progress_t *peer, entries_t *entries) {
    uint64_t bytes = 0;
    for (size_t i = 0; i < entries->count; i++)
        bytes += entry_size(&entries->items[i]);
    uint64_t prev = peer->next - 1, last = prev + entries->count;
    uint64_t commit = entries->count ? self->commit : commit_to_send(self, peer);
    if (commit > self->leading.commit_lent)
        self->leading.commit_lent = commit;
    message_t message = message_make(self, MESSAGE_APPEND, peer->id);
    message.append.prev_index = prev;
    message.append.prev_term = log_term(&self->log, prev);
    message.append.commit = commit;
    message.append.time_ms = raft_time_ms(self);
    message.append.entries = *entries;
    memset(entries, 0, sizeof *entries);
    message_send(self, &message);
    if (bytes)
        progress_sent(peer, last, bytes, self->now_ms);
    if (peer->state == PROGRESS_PROBE) {
        peer->probe_sent = true;
        peer->probed_ms = self->now_ms;
        peer->sent = last;
    } else {
        peer->next = last + 1;
    }
    peer->commit_sent = commit < last ? commit : last;
}

/* The entries of the peer's next APPEND, which must be in memory and released. */
static int append_slice(const raft_t *self, const progress_t *peer, entries_t *out) {
    size_t count = MIN_OF(raft_released(self) - peer->next + 1, LIMIT_APPEND_ENTRIES);
    return log_slice(&self->log, peer->next, LIMIT_APPEND_BYTES, count, out);
}

static void probe_send(raft_t *self, progress_t *peer) {
    entries_t entries = {0};
    /* Without memory, or with nothing in memory to send, an empty probe does as well. */
    if (!peer->probe_empty && peer->next >= self->log.cached && peer->next <= raft_released(self))
        (void) append_slice(self, peer, &entries);
    append_send(self, peer, &entries);
}

/* Storage answers one fetch between two syncs, and a sync writes up to the whole backlog. So a peer
 * catches up under load only if a fetch brings more than that. */
static uint64_t fetch_bytes(const raft_t *self, const progress_t *peer) {
    uint64_t room = memory_inflight_bytes(self) - peer->inflight_bytes;
    return MAX_OF(MIN_OF(2 * backlog_bytes(&self->leading.backlog), room), LIMIT_APPEND_BYTES);
}

static void fetch_ask(raft_t *self, progress_t *peer) {
    if (peer->fetching || self->now_ms < peer->fetch_retry_ms)
        return;
    peer->fetching = true;
    self->fetches[self->fetch_count++] =
        (raft_fetch_t){peer->id, peer->next, fetch_bytes(self, peer)};
}

static void pipeline_send(raft_t *self, progress_t *peer) {
    if (thrifty_waits(self, peer))
        return;
    bool sent = false;
    uint64_t last = raft_released(self);
    while (peer->next <= last && !progress_full(peer, memory_inflight_bytes(self))) {
        if (peer->fetching || peer->next < self->log.cached) {
            fetch_ask(self, peer);
            break;
        }
        entries_t entries = {0};
        if (append_slice(self, peer, &entries))
            break;
        append_send(self, peer, &entries);
        sent = true;
    }
    if (!sent && peer_lacks_commit(self, peer)) {
        entries_t none = {0};
        append_send(self, peer, &none);
    }
}

static void peer_flush(raft_t *self, progress_t *peer) {
    if (peer->leaving && peer->leaving <= self->commit)
        peer_commit_want(peer, self->commit);
    if (peer->state != PROGRESS_SNAPSHOT && peer->next < self->log.first) {
        /* What was lost may be the acknowledgement alone: ask before sending everything. */
        if (peer->state != PROGRESS_PROBE || !peer->probe_empty)
            progress_snapshot(peer);
        else if (!peer->probe_sent) /* the answer to a probe is recognized by `next` */
            peer->next = self->log.first;
    }
    if (peer->state == PROGRESS_REPLICATE)
        pipeline_send(self, peer);
    else if (peer->state == PROGRESS_PROBE && !peer->probe_sent)
        probe_send(self, peer);
    else if (peer->state == PROGRESS_SNAPSHOT && peer->offered_ms == 0)
        offer_send(self, peer);
}

static void offer_send(raft_t *self, progress_t *peer) {
    message_t message = message_make(self, MESSAGE_SNAPSHOT_OFFER, peer->id);
    message.snapshot.index = self->log.first - 1;
    message.snapshot.snapshot_term = log_term(&self->log, self->log.first - 1);
    message.snapshot.time_ms = raft_time_ms(self);
    if (message_config_set(&message, log_config(&self->log)))
        return; /* with the next round */
    message_send(self, &message);
    peer->offered_ms = self->now_ms ? self->now_ms : 1;
}

/* What cannot be sent now is fetched again. */
static void fetched_send(raft_t *self, progress_t *peer, const entries_t *all) {
    size_t sent = 0;
    while (sent < all->count && !progress_full(peer, memory_inflight_bytes(self))) {
        entries_t part = {0};
        if (entries_fill(&part, all->items + sent, all->count - sent, LIMIT_APPEND_BYTES))
            return;
        sent += part.count;
        append_send(self, peer, &part);
    }
}

/* The entries come from disk and go out as they are; they do not enter the memory. */
void raft_fetched(raft_t *self, uint64_t peer_id, int code, entries_t *entries) {
    progress_t *peer = self->role == RAFT_LEADER ? peer_find(self, peer_id) : NULL;
    if (!peer || !peer->fetching) {
        entries_clear(entries);
        return;
    }
    peer->fetching = false;
    if (code == DRAX_ECOMPACTED && peer->state != PROGRESS_SNAPSHOT) {
        progress_snapshot(peer);
    } else if (code || entries->count == 0) {
        peer->fetch_retry_ms = self->now_ms + self->options.heartbeat_ms;
    } else {
        while (entries->count > LIMIT_APPEND_ENTRIES)
            entry_clear(&entries->items[--entries->count]);
        bool fits = peer->state == PROGRESS_REPLICATE; /* nothing was sent since it was asked */
        for (size_t i = 0; fits && i < entries->count; i++)
            fits = entries->items[i].index == peer->next + i &&
                   entries->items[i].term == log_term(&self->log, peer->next + i);
        if (fits && peer->next >= self->log.first)
            fetched_send(self, peer, entries);
    }
    entries_clear(entries);
}

/* ---- heartbeats ---- */

void heartbeat_send(raft_t *self, progress_t *peer) {
    message_t message = message_make(self, MESSAGE_HEARTBEAT, peer->id);
    message.heartbeat.cluster_full = space_lacks(self);
    message.heartbeat.refused_blocks = peer->refused;
    uint64_t commit = self->commit < peer->held ? self->commit : peer->held;
    message.heartbeat.commit = commit;
    message.heartbeat.round = self->leading.round;
    message.heartbeat.time_ms = raft_time_ms(self);
    message_send(self, &message);
    if (commit > peer->commit_sent)
        peer->commit_sent = commit;
}

void heartbeats_send(raft_t *self) {
    for (size_t i = 0; i < self->leading.peer_count; i++)
        heartbeat_send(self, &self->leading.peers[i]);
}

void leader_tick(raft_t *self) {
    transfer_tick(self);
    if (self->role != RAFT_LEADER)
        return;
    raft_time_advance(self);
    if (leadership_wants_sample(self))
        (void) leader_append(self, ENTRY_NOOP, NULL, NULL); /* without memory: at the next tick */
    if (space_lacks(self) != self->leading.space_told) {
        self->leading.space_told = !self->leading.space_told;
        heartbeats_send(self);
    }
    if (self->now_ms < self->leading.heartbeat_due_ms)
        return;
    self->leading.heartbeat_due_ms = self->now_ms + self->options.heartbeat_ms;
    self->leading.transfer_sent = false; /* it may have been lost */
    leader_commit_advance(self);         /* a copy's earlier answers may count by now */
    for (size_t i = 0; i < self->leading.peer_count; i++)
        if (self->leading.peers[i].state == PROGRESS_SNAPSHOT)
            self->leading.peers[i].offered_ms = 0;
    self->leading.round++;
    heartbeats_send(self);
    membership_tick(self);
    for (size_t i = 0; i < self->leading.peer_count; i++)
        rtt_begin(&self->leading.peers[i].rtt, self->leading.round, self->now_ms);
    self->leading.beat_commit = self->commit;
}

/* Behind all that was sent: what has come by then is acknowledged, and what has not is refused. The
 * longer it takes, the more rarely it is asked for. */
static void arrival_ask(raft_t *self, progress_t *peer) {
    if (peer->asked_ms > peer->progress_ms &&
        self->now_ms - peer->asked_ms < peer->asked_ms - peer->progress_ms)
        return;
    entries_t none = {0};
    peer->asked_ms = self->now_ms;
    append_send(self, peer, &none);
}

void handle_heartbeat_result(raft_t *self, progress_t *peer, const message_t *message) {
    uint64_t round = message->heartbeat_result.round;
    peer->copy = message->heartbeat_result.from_copy;
    if (round > peer->round && round <= self->leading.round) {
        thrifty_round_answered(self, peer, round);
        peer->round = round;
    }
    rtt_end(&peer->rtt, peer->round, self->now_ms);
    if (message->heartbeat_result.watched && !peer->watched)
        peer_commit_want(peer, self->commit); /* what it waits for may be committed already */
    peer->watched = message->heartbeat_result.watched;
    peer->levels = message->heartbeat_result.levels;
    peer->key_mark = message->heartbeat_result.key_fingerprint;
    if (!message->heartbeat_result.idle)
        peer->busy_ms = self->now_ms;
    peer->no_space = message->heartbeat_result.disk_full;
    reads_release(self);
    uint64_t heartbeats_ms = 2 * (uint64_t) self->options.heartbeat_ms;
    uint64_t patience_ms = heartbeats_ms + rtt_shortest_ms(&peer->rtt);
    if (peer->state == PROGRESS_REPLICATE && peer->inflight_count &&
        self->now_ms - peer->progress_ms > patience_ms)
        arrival_ask(self, peer);
    else if (peer->state == PROGRESS_PROBE && peer->probe_sent &&
             self->now_ms - peer->probed_ms > patience_ms)
        progress_probe(peer, true);
}

/* ---- answers ---- */

static void append_refused(raft_t *self, progress_t *peer, const message_append_result_t *result) {
    if (peer->state == PROGRESS_SNAPSHOT || result->index <= peer->match)
        return;
    if (peer->state == PROGRESS_PROBE && result->index != peer->next - 1)
        return; /* of an earlier probe */
    uint64_t hint = result->hint_index;
    if (hint + 1 > self->log.first && hint <= self->log.last)
        hint = log_find_term(&self->log, hint, result->hint_term);
    uint64_t next = hint < result->index ? hint + 1 : result->index;
    progress_probe(peer, false);
    peer->next = next > peer->match ? next : peer->match + 1;
}

void handle_append_result(raft_t *self, progress_t *peer, const message_t *message) {
    const message_append_result_t *result = &message->append_result;
    if (result->index > self->log.last)
        return;
    if (result->rejected) {
        append_refused(self, peer, result);
        return;
    }
    bool found = result->index + 1 >= peer->next;
    peer->copy = result->from_copy;
    progress_acknowledged(peer, result->index, self->now_ms);
    thrifty_acknowledged(self, peer);
    leadership_measure(self);
    if (peer->state == PROGRESS_PROBE && found) {
        peer->state = PROGRESS_REPLICATE;
        if (peer->sent >= peer->next)
            peer->next = peer->sent + 1;
        peer->progress_ms = self->now_ms;
    } else if (peer->state == PROGRESS_SNAPSHOT && peer->match + 1 >= self->log.first) {
        peer->state = PROGRESS_REPLICATE;
        peer->offered_ms = 0;
    }
    leader_commit_advance(self);
}

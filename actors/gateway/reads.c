/* reads.c: reads. Storage gets the queries of a turn at once; a linearizable one waits
 * there until raft has confirmed leadership for its read id (or a later one) and told storage the
 * index; or its answer waits here (held.c). A sole member's storage can mostly do without raft. */
#include <string.h>

#include "actors/gateway/reads.h"
#include "broker/rpc/client.h"

/* Storage may answer these later than at once, and then at a state that it does not name. */
static bool parks(method_t method) {
    return method_watches(method) || method == METHOD_SNAPSHOT;
}

void gateway_read(gateway_reads_t *self, pending_t *pending, stage_t queued) {
    uint64_t token = pendings_token(self->pendings, pending);
    pendings_stage_set(self->pendings, pending, queued);
    if (admission_add(&self->admission, pending, token) != 0)
        gateway_fail(self->answers, token, RPC_UNAVAILABLE, "out of memory");
}

void gateway_read_returned(gateway_reads_t *self, pending_t *pending) {
    if (!pending || !stage_is_with_storage(pending->stage))
        return;
    admission_returned(&self->admission, pending->account);
    pending->returned = true;
    gateway_read(self, pending,
                 pending->stage == STAGE_CHECKING ? STAGE_CHECK_QUEUED : STAGE_READ_QUEUED);
}

void gateway_read_end(gateway_reads_t *self, const pending_t *pending, size_t outcome_bytes) {
    admission_answered(&self->admission, pending->account, outcome_bytes);
}

/* Adds a query of the gateway's own, for a method without parameters. */
static void own_query_add(buffer_t *queries, uint64_t token, const sender_t *sender,
                          method_t method) {
    size_t start = batch_add_begin(queries, token);
    sender_write(queries, sender);
    rpc_request_begin(queries, 0, method, 0);
    batch_add_end(queries, start);
}

static void query_add(gateway_reads_t *self, pending_t *pending) {
    buffer_t *queries = pending->stale ? &self->stale_queries : &self->queries;
    uint64_t token = pendings_token(self->pendings, pending);
    if (pending_is_unchecked(pending)) /* storage answers a ping with the user's name */
        own_query_add(queries, token, &pending->account->sender, METHOD_PING);
    else
        batch_add(queries, token, payload_slice(pending->request));
    self->expected_bytes += pending->answer_bytes;
    if (pending->stale) {
        self->stale_count++;
    } else {
        self->query_count++;
        self->query_parks = self->query_parks || parks(pending->method) || pending->returned;
    }
}

gateway_gets_t gateway_gets_allowed(const gateway_node_t *node) {
    if (node->stopping)
        return GATEWAY_GETS_NONE;
    /* Storage is not told when raft stops serving, for example until a restore is confirmed. */
    if (!node->raft.leader || node->raft.role != RAFT_LEADER || gateway_too_few(node))
        return GATEWAY_GETS_STALE;
    /* Reads must not hide a raft actor that hangs, because clients check a node's health so. */
    if (probe_is_overdue(&node->probe))
        return GATEWAY_GETS_STALE;
    return probe_refuses(&node->probe) ? GATEWAY_GETS_STALE : GATEWAY_GETS_ALL;
}

/* Whether reads may skip raft. */
static bool is_alone(const gateway_node_t *node) {
    return config_is_only(&node->members, node->raft.node) &&
           gateway_gets_allowed(node) == GATEWAY_GETS_ALL;
}

static void queries_send(gateway_reads_t *self, buffer_t *queries, size_t *count, uint64_t read_id,
                         bool held) {
    if (*count && !queries->failed) {
        buffer_reset(&self->scratch);
        batch_begin(&self->scratch, *count);
        buffer_append(&self->scratch, queries->data, queries->size);
        message_t message = {.kind = MESSAGE_QUERY};
        message.query.read_id = read_id;
        message.query.alone = is_alone(self->node);
        message.query.small = !self->admission.wary;
        message.query.room_bytes = ADMISSION_MARGIN * self->expected_bytes;
        message.query.payload = buffer_take(&self->scratch);
        if (message.query.payload && held)
            gateway_held_begin(self->held, read_id, message.query.payload, *count);
        else if (message.query.payload)
            gateway_post(self->node, ACTOR_STORAGE, &message);
        message_clear(&message);
    }
    *count = 0;
    buffer_reset(queries);
}

static void index_ask(gateway_reads_t *self, bool held, uint64_t now_ms) {
    message_t message = {
        .kind = MESSAGE_READ,
        .read_request = {.boot = self->node->options.boot, .read_id = self->read_id, .held = held}};
    self->asked_id = self->read_id;
    self->asked_ms = now_ms;
    gateway_post(self->node, ACTOR_RAFT, &message);
}

void gateway_read_served(gateway_reads_t *self, const pending_t *pending) {
    if (pending_ages(pending) &&
        self->node->now_ms >= pending_received_ms(pending) + GATEWAY_LATE_MS)
        self->served_late_ms[stage_has_query(pending->stage) && !pending->stale] =
            self->node->now_ms;
}

/* A scan may be the only read that waits, for a flush, so a later probe shows that the node is not
 * stuck. But the scan itself may be too slow ever to finish, so this holds for a limited time. */
static bool scan_overtaken(const gateway_reads_t *self, const pending_t *pending) {
    uint64_t began_ms = pending->envelope->caller.began_ms;
    return pending->scans && self->node->probe.served_ms > pending_received_ms(pending) &&
           began_ms && self->node->now_ms < began_ms + GATEWAY_SCAN_REPEAT_MS;
}

/* Did the read lose its time to other work? If it was with storage, the sign of that is that other
 * reads had to wait there too and were served, or that a probe overtook the scan. Otherwise a retry
 * would fail in the same way. */
bool gateway_read_waited(const gateway_reads_t *self, const pending_t *pending) {
    uint64_t received_ms = pending_received_ms(pending);
    bool others_waited = self->served_late_ms[!pending->stale] > received_ms;
    return !stage_is_with_storage(pending->stage) || pending->delayed ||
           ((others_waited || scan_overtaken(self, pending)) && !parks(pending->method));
}

/* Do reads wait for more of their kind? As commands do (blocks.c): until they are as many
 * as storage has, or it has answered; not longer than GATEWAY_GATHER_READS_MS, as what storage has
 * may be slow. Beside writes a round costs more, as all three nodes are busy, so they wait for
 * more; but with a block, whose way is theirs, they leave. */
static bool reads_gather(gateway_reads_t *self, bool writing, bool block_left, uint64_t now_ms) {
    size_t reading = pendings_count_reading(self->pendings);
    size_t waiting = pendings_count_queries(self->pendings) - reading;
    size_t enough = writing ? reading * GATEWAY_MIXED_READS : reading;
    bool sending = self->query_count || self->stale_count; /* once more: these go along */
    if (waiting == 0 || waiting >= enough || sending || block_left)
        return false;
    if (!self->gather_until_ms)
        self->gather_until_ms = now_ms + GATEWAY_GATHER_READS_MS;
    return now_ms < self->gather_until_ms;
}

static void reads_take(gateway_reads_t *self, uint64_t now_ms) {
    self->gather_until_ms = 0;
    pending_t *pending;
    while ((pending = admission_next(&self->admission, self->pendings)) != NULL) {
        pending->delayed = now_ms >= pending_received_ms(pending) + GATEWAY_LATE_MS;
        query_add(self, pending);
    }
}

/* Raft is asked at once if writes may keep storage from ever having applied its whole log. */
static void patience_update(gateway_reads_t *self, bool patient, uint64_t now_ms) {
    if (patient && self->query_count && !self->patient_ms)
        self->patient_ms = now_ms + GATEWAY_ALONE_MS;
    if (!patient || now_ms >= self->patient_ms)
        self->patient_ms = 0;
}

/* May the answers to this turn's linearizable queries be held? */
static bool gateway_held_may(const gateway_reads_t *self) {
    size_t reads = pendings_count_linearizable(self->pendings);
    return self->node->raft.leader && !self->query_parks && reads == self->query_count &&
           reads <= GATEWAY_HELD_READS;
}

void gateway_reads_turn(gateway_reads_t *self, bool writing, bool block_left, uint64_t now_ms) {
    if (!reads_gather(self, writing, block_left, now_ms))
        reads_take(self, now_ms);
    if (!pendings_count_linearizable(self->pendings))
        gateway_held_end(self->held);
    const bool skips_raft = !writing && is_alone(self->node);
    bool held = !writing && !skips_raft && gateway_held_may(self);
    if (self->query_count)
        self->read_id++;
    /* First what takes a round to the peers; the query is with storage long before it is over. */
    bool wanted = pendings_count_linearizable(self->pendings) > 0;
    bool again = now_ms >= self->asked_ms + GATEWAY_READ_REPEAT_MS;
    patience_update(self, wanted && skips_raft, now_ms);
    if (wanted && self->node->raft.leader && !self->patient_ms &&
        (self->asked_id != self->read_id || again))
        index_ask(self, held || gateway_held_id(self->held) == self->read_id, now_ms);
    queries_send(self, &self->queries, &self->query_count, self->read_id, held);
    queries_send(self, &self->stale_queries, &self->stale_count, 0, false);
    self->expected_bytes = 0;
    self->query_parks = false;
}

static void probe_send(gateway_reads_t *self, uint64_t read_id, uint64_t sent_ms) {
    buffer_t query = {0};
    batch_begin(&query, 1);
    own_query_add(&query, GATEWAY_PROBE_TOKEN | sent_ms, &(sender_t){.kind = SENDER_LOCAL},
                  METHOD_WHOAMI);
    message_t message = {.kind = MESSAGE_QUERY,
                         .query = {.read_id = read_id, .payload = buffer_take(&query)}};
    if (message.query.payload)
        gateway_post(self->node, ACTOR_STORAGE, &message);
    buffer_free(&query);
}

/* A probe does not queue behind the clients' reads, and is not repeated, because the next follows. */
void gateway_reads_probe(gateway_reads_t *self) {
    if (probe_doubts_storage(&self->node->probe))
        probe_send(self, 0, 0);
    for (actor_t actor = ACTOR_STORAGE; actor <= ACTOR_RAFT; actor++)
        if (probe_wants_ping(&self->node->probe, actor))
            gateway_post(self->node, actor, &(message_t){.kind = MESSAGE_PING});
    if (!self->node->raft.leader)
        return;
    self->read_id++;
    index_ask(self, false, self->node->now_ms);
    probe_send(self, self->read_id, self->node->now_ms);
}

/* Storage came anew: it has forgotten the queries. */
void gateway_reads_again(gateway_reads_t *self) {
    gateway_held_end(self->held);
    self->query_count = self->stale_count = 0;
    self->expected_bytes = 0;
    self->query_parks = false;
    buffer_reset(&self->queries);
    buffer_reset(&self->stale_queries);
    for (pending_t *pending = pendings_oldest(self->pendings); pending;
         pending = pendings_newer(pending))
        if (stage_is_with_storage(pending->stage))
            query_add(self, pending);
}

void gateway_reads_index_again(gateway_reads_t *self) {
    self->asked_id = 0;
}

/* Leadership was lost, or none is known: ask again a little later, or when there is a leader. */
void gateway_reads_refused(gateway_reads_t *self) {
    if (self->asked_ms > GATEWAY_READ_REPEAT_MS)
        self->asked_ms -= GATEWAY_READ_REPEAT_MS - GATEWAY_REFUSED_MS;
}

uint64_t gateway_reads_deadline(const gateway_reads_t *self) {
    bool wanted = pendings_count_linearizable(self->pendings) > 0 && self->node->raft.leader;
    uint64_t ask_ms = self->patient_ms ? self->patient_ms : self->asked_ms + GATEWAY_READ_REPEAT_MS;
    uint64_t at = wanted ? ask_ms : UINT64_MAX;
    return self->gather_until_ms && self->gather_until_ms < at ? self->gather_until_ms : at;
}

void gateway_reads_free(gateway_reads_t *self) {
    buffer_free(&self->queries);
    buffer_free(&self->stale_queries);
    buffer_free(&self->scratch);
}

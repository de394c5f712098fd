/* held.c: what storage answers to reads. Those of a quiet gateway wait here for their read index.
 *
 * Storage answers such a query at once, and says up to where it has applied the log; raft tells the
 * index to the gateway. That saves a hop. The answer is the right one if it was evaluated at the
 * index or later: that was after the request came, from committed entries, and everything that had
 * been acknowledged by then is in it. Otherwise the queries are asked again, with the index. Only
 * the reads of one turn are held at a time, when there are few, no others and no writes: among
 * those, larger batches are worth more than a hop, and more answers would come too early.
 *
 *   none --> asked --> answered --> index known --> compared --> given out, or asked again
 *                 +--> index known --> answered --+
 *
 * Invariant: no held answer is given out before it was compared with an index that raft named for
 * its read_id or a later one.
 */
#include "actors/gateway/internal.h"

bool gateway_held_may(const gateway_actor_t *self) {
    size_t reads = pendings_count_kind(self->pendings, PENDING_READ);
    return self->raft.leader && !self->blocks && !self->query_parks && reads == self->query_count &&
           reads <= GATEWAY_HELD_READS;
}

void gateway_held_begin(gateway_actor_t *self, payload_t *queries, size_t count) {
    gateway_held_end(self);
    self->held =
        (held_reads_t){.read_id = self->read_id, .count = count, .queries = payload_ref(queries)};
    message_t message = {.kind = MESSAGE_QUERY, .query = {.held_id = self->read_id}};
    message.query.payload = payload_ref(queries);
    self->post->local(self->post->self, ACTOR_STORAGE, &message);
}

/* They are answered once `index` is applied, or (0) once storage has the index of their read_id. */
static void ask_again(gateway_actor_t *self, uint64_t index) {
    message_t message = {.kind = MESSAGE_QUERY, .query = {.index = index}};
    message.query.read_id = index ? 0 : self->held.read_id;
    message.query.payload = payload_ref(self->held.queries);
    self->post->local(self->post->self, ACTOR_STORAGE, &message);
    gateway_held_end(self);
}

/* What the deletion waits for (count_ahead.c). */
static void deletion_answer(pending_t *pending, slice_t outcome) {
    unpack_t in = unpack_begin(outcome);
    pending->deletion = unpack_bool(&in) ? DELETION_READY : DELETION_LARGE;
}

void gateway_read(gateway_actor_t *self, uint64_t token) {
    if (admission_add(&self->admission, pendings_find(self->pendings, token), token) != 0)
        gateway_fail(self, token, RPC_UNAVAILABLE, "out of memory");
}

static void read_returned(gateway_actor_t *self, pending_t *pending, uint64_t token) {
    if (!pending || !pending->reading)
        return;
    admission_returned(&self->admission, self->pendings, pending);
    gateway_read(self, token);
}

/* A node that is behind may not know the user's rights or the start revision yet. So a watch that
 * its state refuses, or that starts beyond its next revision, is asked again with a read index. */
static void watch_answer(gateway_actor_t *self, pending_t *pending, uint64_t token,
                         slice_t outcome) {
    if (!pending->reading) { /* the query was repeated, and this is the second answer */
        gateway_watch_orphan(self, outcome);
    } else if (pending->kind == PENDING_STALE &&
               (rpc_outcome_code(outcome) != RPC_OK || pending->from > self->revision + 1)) {
        pendings_turn_into(self->pendings, pending, PENDING_READ);
        gateway_read(self, pendings_token_renew(self->pendings, pending));
    } else {
        gateway_watch_answer(self, token, outcome);
    }
}

static void answer(gateway_actor_t *self, uint64_t token, slice_t outcome) {
    pending_t *pending = pendings_find(self->pendings, token);
    if (pending && outcome.size && pending->kind != PENDING_WRITE &&
        self->now_ms >= pending_received_ms(pending) + GATEWAY_LATE_MS)
        self->served_late_ms[pending->kind == PENDING_READ] = self->now_ms;
    if (outcome.size == 0)
        read_returned(self, pending, token);
    else if (token & GATEWAY_PROBE_TOKEN)
        probe_answered(&self->probe, token & ~GATEWAY_PROBE_TOKEN, self->now_ms);
    else if (!pending)
        gateway_watch_orphan(self, outcome);
    else if (pending->unchecked)
        gateway_check_answer(self, token, outcome);
    else if (pending->kind == PENDING_WRITE)
        deletion_answer(pending, outcome);
    else if (method_watches(pending->method))
        watch_answer(self, pending, token, outcome);
    else if (pending->txn_read || method_kind(pending->method) == METHOD_KIND_READ)
        gateway_answer(self, token, outcome);
    else if (!gateway_permission_answer(self, token, outcome))
        gateway_read(self, token);
}

static void answers_give(gateway_actor_t *self, const payload_t *answers) {
    batch_t batch;
    uint64_t token;
    slice_t outcome;
    if (batch_open(&batch, payload_slice(answers)) != 0)
        return;
    while (batch_next(&batch, &token, &outcome) == 1)
        answer(self, token, outcome);
}

static void compare(gateway_actor_t *self, const payload_t *answers, uint64_t applied) {
    if (applied >= self->held.index)
        answers_give(self, answers);
    else
        ask_again(self, self->held.index);
}

/* An index that is safe for a later read is safe for the earlier ones too. */
void gateway_held_ready(gateway_actor_t *self, const message_read_t *ready) {
    held_reads_t *held = &self->held;
    if (ready->boot != self->options.boot || !held->read_id || held->indexed ||
        ready->read_id < held->read_id)
        return;
    held->indexed = true;
    held->index = ready->index;
    if (held->lost) {
        ask_again(self, held->index);
    } else if (held->answers) {
        compare(self, held->answers, held->applied);
        gateway_held_end(self);
    }
}

/* Storage answers what is large in parts, each at the state of its turn. Parts are not kept, but
 * when the index is there each is compared. */
static void held_answers(gateway_actor_t *self, const message_answer_t *answers) {
    held_reads_t *held = &self->held;
    batch_t batch;
    if (answers->held_id != held->read_id ||
        batch_open(&batch, payload_slice(answers->payload)) != 0)
        return; /* asked again meanwhile */
    if (held->indexed) {
        compare(self, answers->payload, answers->stamp.applied);
    } else if (batch.count == held->count && !held->answers &&
               payload_size(answers->payload) <= GATEWAY_HELD_BYTES) {
        held->answers = payload_ref(answers->payload);
        held->applied = answers->stamp.applied;
    } else {
        held->lost = true;
    }
}

void gateway_answers(gateway_actor_t *self, const message_answer_t *answers) {
    if (answers->held_id)
        held_answers(self, answers);
    else
        answers_give(self, answers->payload);
}

void gateway_held_park(gateway_actor_t *self) {
    if (self->held.read_id && !self->held.indexed)
        ask_again(self, 0);
}

void gateway_held_end(gateway_actor_t *self) {
    payload_unref(&self->held.queries);
    payload_unref(&self->held.answers);
    self->held = (held_reads_t){0};
}

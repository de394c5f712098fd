/* held.c: a shortcut for a quiet gateway, where answers wait here for their read index.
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

void gateway_held_begin(gateway_actor_t *self, payload_t *queries, size_t count) {
    gateway_held_end(self);
    self->held =
        (held_reads_t){.read_id = self->read_id, .count = count, .queries = payload_ref(queries)};
    message_t message = {.kind = MESSAGE_QUERY, .query = {.held_id = self->read_id}};
    message.query.payload = payload_ref(queries);
    gateway_post(&self->node, ACTOR_STORAGE, &message);
}

/* They are answered once `index` is applied, or (0) once storage has the index of their read_id. */
static void ask_again(gateway_actor_t *self, uint64_t index) {
    message_t message = {.kind = MESSAGE_QUERY, .query = {.index = index}};
    message.query.read_id = index ? 0 : self->held.read_id;
    message.query.payload = payload_ref(self->held.queries);
    gateway_post(&self->node, ACTOR_STORAGE, &message);
    gateway_held_end(self);
}

/* Whether answers from the state at `applied` may be given out. If not, asks again. */
static bool compare(gateway_actor_t *self, uint64_t applied) {
    if (applied >= self->held.index)
        return true;
    ask_again(self, self->held.index);
    return false;
}

/* An index that is safe for a later read is safe for the earlier ones too. */
payload_t *gateway_held_ready(gateway_actor_t *self, const message_read_t *ready) {
    held_reads_t *held = &self->held;
    payload_t *answers = NULL;
    if (ready->boot != self->node.options.boot || !held->read_id || held->indexed ||
        ready->read_id < held->read_id)
        return NULL;
    held->indexed = true;
    held->index = ready->index;
    if (held->lost) {
        ask_again(self, held->index);
    } else if (held->answers && compare(self, held->applied)) {
        answers = payload_ref(held->answers);
        gateway_held_end(self);
    }
    return answers;
}

/* Storage answers what is large in parts, each at the state of its turn. Parts are not kept, but
 * when the index is there each is compared. */
bool gateway_held_answers(gateway_actor_t *self, const message_answer_t *answers) {
    held_reads_t *held = &self->held;
    batch_t batch;
    if (answers->held_id != held->read_id ||
        batch_open(&batch, payload_slice(answers->payload)) != 0)
        return false; /* asked again meanwhile */
    if (held->indexed)
        return compare(self, answers->stamp.applied);
    if (batch.count == held->count && !held->answers &&
        payload_size(answers->payload) <= GATEWAY_HELD_BYTES) {
        held->answers = payload_ref(answers->payload);
        held->applied = answers->stamp.applied;
    } else {
        held->lost = true;
    }
    return false;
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

/* held.c: a shortcut for a quiet gateway, whose answers wait here for their read index.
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
#include "actors/gateway/reads.h"

void gateway_held_begin(held_reads_t *self, uint64_t read_id, payload_t *queries, size_t count) {
    gateway_held_end(self);
    self->read_id = read_id;
    self->count = count;
    self->queries = payload_ref(queries);
    message_t message = {.kind = MESSAGE_QUERY, .query = {.held_id = self->read_id}};
    message.query.payload = payload_ref(queries);
    gateway_post(self->node, ACTOR_STORAGE, &message);
}

/* They are answered once `index` is applied, or (0) once storage has the index of their read_id. */
static void ask_again(held_reads_t *self, uint64_t index) {
    message_t message = {.kind = MESSAGE_QUERY, .query = {.index = index}};
    message.query.read_id = index ? 0 : self->read_id;
    message.query.payload = payload_ref(self->queries);
    gateway_post(self->node, ACTOR_STORAGE, &message);
    gateway_held_end(self);
}

/* Whether answers from the state at `applied` may be given out. If not, asks again. */
static bool compare(held_reads_t *self, uint64_t applied) {
    if (applied >= self->index)
        return true;
    ask_again(self, self->index);
    return false;
}

/* An index that is safe for a later read is safe for the earlier ones too. */
payload_t *gateway_held_ready(held_reads_t *self, const message_read_t *ready) {
    payload_t *answers = NULL;
    if (ready->boot != self->node->options.boot || !self->read_id || self->indexed ||
        ready->read_id < self->read_id)
        return NULL;
    self->indexed = true;
    self->index = ready->index;
    if (self->lost) {
        ask_again(self, self->index);
    } else if (self->answers && compare(self, self->applied)) {
        answers = payload_ref(self->answers);
        gateway_held_end(self);
    }
    return answers;
}

/* Storage answers what is large in parts, each at the state of its turn. Parts are not kept, but
 * when the index is there each is compared. */
bool gateway_held_answers(held_reads_t *self, const message_answer_t *answers) {
    batch_t batch;
    if (answers->held_id != self->read_id ||
        batch_open(&batch, payload_slice(answers->payload)) != 0)
        return false; /* asked again meanwhile */
    if (self->indexed)
        return compare(self, answers->stamp.applied);
    if (batch.count == self->count && !self->answers &&
        payload_size(answers->payload) <= GATEWAY_HELD_BYTES) {
        self->answers = payload_ref(answers->payload);
        self->applied = answers->stamp.applied;
    } else {
        self->lost = true;
    }
    return false;
}

uint64_t gateway_held_id(const held_reads_t *self) {
    return self->read_id;
}

void gateway_held_park(held_reads_t *self) {
    if (self->read_id && !self->indexed)
        ask_again(self, 0);
}

void gateway_held_end(held_reads_t *self) {
    payload_unref(&self->queries);
    payload_unref(&self->answers);
    *self = (held_reads_t){.node = self->node};
}

/* scan.c: serves the reads that visit many keys, so that they hold up neither writes nor other
 * reads.
 *
 *   waiting -- one slice of effort is enough ------------------------------------> answered
 *      ^  |--- it is not, but the work is kept (a count): back to the end of the queue
 *      |  `--- it is not: long -- the state is flushed --> on the reader's thread --> answered
 *
 * Owns: when each scan runs, and where. query.c has decided that it is safe to answer them from the
 * present state or any later one.
 *
 * Invariant: an answer names the index of the state that it came from, because the gateway compares
 * that with the read index (held.c).
 */
#include <assert.h>

#include "actors/storage/internal.h"

#define TURN_EFFORT_BYTES (512u << 10) /* a turn starts no further scan after this */

/* The answers of one ANSWER message, which are gathered in self->scratch. */
typedef struct answers {
    uint64_t held_id;
    size_t count;
} answers_t;

static int answers_send(storage_actor_t *self, answers_t *answers) {
    self->scans.answered_bytes += answers->count ? self->scratch.size : 0;
    int rc = storage_answer_send(self, answers->held_id, answers->count);
    answers->count = 0;
    batch_count_begin(&self->scratch);
    return rc;
}

/* ---- on the actor's thread ---- */

static int scan_run(storage_actor_t *self, scan_t **scan, answers_t *answers, uint64_t effort) {
    int rc = (*scan)->held_id == answers->held_id ? 0 : answers_send(self, answers);
    answers->held_id = (*scan)->held_id;
    if (rc == 0)
        rc = storage_query_answer(self, *scan, effort);
    answers->count += rc == 0;
    if (rc == DRAX_EAGAIN) {
        scan_queue_add(&self->scans.waiting, scan);
    } else if (rc == DRAX_EBUDGET) {
        (*scan)->applied = state_applied(self->state);
        scan_queue_add(&self->scans.long_scans, scan);
    } else if (rc != ANSWER_DEFERRED) {
        return rc;
    }
    return 0;
}

/* Whether to return the scan unanswered, because the responses are larger than the gateway
 * expected. The gateway then asks again, for as many as it has room for. */
static bool hands_back(const storage_actor_t *self, const scan_t *scan) {
    return scan->small && self->scans.answered_bytes > STORAGE_ANSWER_BYTES;
}

static int scan_hand_back(storage_actor_t *self, const scan_t *scan, answers_t *answers) {
    int rc = scan->held_id == answers->held_id ? 0 : answers_send(self, answers);
    *answers = (answers_t){scan->held_id, answers->count + 1};
    batch_add(&self->scratch, scan->token, (slice_t){NULL, 0});
    return rc;
}

/* The effort that one attempt may use. A failed attempt is wasted work, so attempts are shorter
 * while there are long scans, which have all failed one. */
static uint64_t slice_of(const storage_actor_t *self) {
    bool crowded = self->scans.long_scans.first || self->scans.reader.scan;
    return self->options.slice_bytes / (crowded ? 8 : 1);
}

static int waiting_serve(storage_actor_t *self, answers_t *answers, uint64_t now_ms) {
    uint64_t until = state_effort(self->state) + TURN_EFFORT_BYTES;
    int rc = 0;
    while (rc == 0 && self->scans.waiting.first && state_effort(self->state) < until &&
           self->scratch.size < STORAGE_ANSWER_BYTES) {
        scan_t *scan = scan_queue_take(&self->scans.waiting);
        if (now_ms < scan->deadline_ms)
            rc = hands_back(self, scan) ? scan_hand_back(self, scan, answers)
                                        : scan_run(self, &scan, answers, slice_of(self));
        scan_destroy(&scan);
    }
    return rc;
}

/* ---- on the reader's thread ---- */

/* What happens to the first of the long scans. */
typedef enum {
    LONG_WAIT,      /* for the reader, or for a flush */
    LONG_DROP,      /* nobody waits for it any more */
    LONG_HAND_BACK, /* see hands_back */
    LONG_ON_READER,
    LONG_ON_ACTOR /* whatever it costs, because the node cannot flush */
} long_action_t;

static long_action_t long_action(const storage_actor_t *self, uint64_t now_ms) {
    const scan_t *next = scan_queue_first(&self->scans.long_scans);
    if (!next)
        return LONG_WAIT;
    if (now_ms >= next->deadline_ms)
        return LONG_DROP;
    if (hands_back(self, next))
        return LONG_HAND_BACK;
    if (self->scans.reader.phase != READER_IDLE)
        return LONG_WAIT;
    if (state_flushed(self->state) >= next->applied)
        return LONG_ON_READER;
    return storage_can_flush(self) ? LONG_WAIT : LONG_ON_ACTOR;
}

/* Starts at most one long scan, after the ones before it that need no work. */
static int long_start(storage_actor_t *self, answers_t *answers, uint64_t now_ms) {
    storage_scans_t *scans = &self->scans;
    for (long_action_t action; (action = long_action(self, now_ms)) != LONG_WAIT;) {
        scan_t *scan = scan_queue_take(&scans->long_scans);
        int rc = 0;
        if (action == LONG_HAND_BACK)
            rc = scan_hand_back(self, scan, answers);
        else if (action == LONG_ON_READER)
            rc = reader_start(&scans->reader, self->scanner, &self->long_reads, self->state, &scan,
                              storage_time_ms(self, now_ms));
        else if (action == LONG_ON_ACTOR)
            rc = scan_run(self, &scan, answers, UINT64_MAX);
        scan_destroy(&scan);
        if (rc || action == LONG_ON_READER || action == LONG_ON_ACTOR)
            return rc;
    }
    return 0;
}

/* Appends the reader's outcome to self->scratch. ANSWER_DEFERRED: the scan needs a view.
 * Permissions are checked again, because the sender may have lost them before the flush that the
 * reader saw. */
static int long_answer(storage_actor_t *self, const reader_t *reader) {
    assert(reader->phase == READER_FINISHED);
    request_t request;
    rpc_error_t error;
    buffer_t *out = &self->scratch;
    int rc = command_decode(reader->scan->query, &request, &error);
    if (rc == 0 && reader->code == DRAX_ETOOLARGE) {
        rc = storage_view_wait(self, reader->scan);
        return rc ? rc : ANSWER_DEFERRED;
    }
    bool stopped = reader->code == DRAX_EBUDGET; /* then it is returned unanswered */
    size_t at = batch_add_begin(out, reader->scan->token);
    if (rc == 0)
        rc = storage_admit_or_refuse(self, &request, out);
    if (rc == 0 && reader->code == 0)
        buffer_append(out, reader->outcome.data, reader->outcome.size);
    else if (rc < 0 || (rc == 0 && !stopped))
        rc = storage_read_failed(self, rc ? rc : reader->code, out);
    batch_add_end(out, at);
    return rc == STATE_REFUSED ? 0 : rc;
}

static int long_finish(storage_actor_t *self, uint64_t now_ms) {
    reader_t *reader = &self->scans.reader;
    if (reader->scan && now_ms >= reader->scan->deadline_ms)
        reader_stop(reader);
    if (reader->phase != READER_FINISHED)
        return 0;
    batch_count_begin(&self->scratch);
    int rc = long_answer(self, reader);
    uint64_t held_id = reader->scan->held_id;
    message_digest_t state = {.index = reader->applied, .digest = reader->digest};
    self->scans.answered_bytes += reader->outcome.size;
    reader_reset(reader);
    if (rc == ANSWER_DEFERRED)
        return 0;
    return rc ? rc : storage_answer_send_as(self, held_id, state, 1);
}

/* ---- the turn ---- */

int storage_scan_turn(storage_actor_t *self, uint64_t now_ms) {
    storage_scans_t *scans = &self->scans;
    answers_t answers = {0};
    if (!scans->waiting.first && !scans->long_scans.first && !scans->reader.scan) {
        scans->answered_bytes = 0;
        return 0;
    }
    int rc = long_finish(self, now_ms);
    batch_count_begin(&self->scratch);
    if (rc == 0)
        rc = waiting_serve(self, &answers, now_ms);
    if (rc == 0)
        rc = long_start(self, &answers, now_ms);
    const scan_t *next = scans->reader.scan ? NULL : scan_queue_first(&scans->long_scans);
    bool startable = next && (long_read_ready(&self->long_reads, self->state, next->applied) ||
                              !storage_can_flush(self));
    self->busy |= scans->waiting.first || scans->reader.phase == READER_FINISHED || startable;
    return rc ? rc : answers_send(self, &answers);
}

uint64_t storage_scan_deadline(const storage_actor_t *self, uint64_t now_ms) {
    const scan_t *running = self->scans.reader.scan;
    return running && running->deadline_ms > now_ms ? running->deadline_ms : UINT64_MAX;
}

void storage_scans_clear(storage_actor_t *self) {
    scan_queue_clear(&self->scans.waiting);
    scan_queue_clear(&self->scans.long_scans);
    reader_reset(&self->scans.reader);
}

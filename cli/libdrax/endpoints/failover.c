/* failover.c: see failover.h. */
#include "cli/libdrax/endpoints/failover.h"

#include <assert.h>

#include "broker/base/minmax.h"

static bool wanted(const drax_t *self) {
    return self->connection_count > 1 && (self->pending.first || self->watches.first);
}

/* ---- choosing a suspect ---- */

static uint64_t call_step_ms(const call_t *call) {
    uint64_t time_ms = MAX_OF(call->deadline_ms, call->sent_ms) - call->sent_ms;
    return MIN_OF(MAX_OF(time_ms / CLIENT_FAILOVER_STEPS, CLIENT_RETRY_MIN_MS),
                  CLIENT_FAILOVER_STEP_MS);
}

/* When the connection last showed that it works. A large message delays all responses, so its
 * progress counts too. */
static uint64_t trusted_ms(const connection_t *connection) {
    return MAX_OF(connection->served_ms, connection->liveness.progress_ms);
}

static uint64_t call_late_ms(const call_t *call) {
    uint64_t since_ms = trusted_ms(call->on);
    bool queues = call->attempt_ms > CLIENT_ATTEMPT_MS && since_ms > call->sent_ms;
    return MAX_OF(since_ms, call->sent_ms) +
           (queues ? CLIENT_FAILOVER_QUIET_MS : call_step_ms(call));
}

/* The first suspicion that quiet watches will raise. Its `since_ms` is UINT64_MAX if there is
 * none. */
static failover_t watches_suspicion(const drax_t *self) {
    failover_t next = {.since_ms = UINT64_MAX};
    for (size_t i = 0; i < self->connection_count; i++) {
        const connection_t *connection = &self->connections[i];
        uint64_t at_ms = trusted_ms(connection) + CLIENT_FAILOVER_QUIET_MS;
        if (connection->streams > 0 && at_ms < next.since_ms)
            next = (failover_t){connection, at_ms, CLIENT_FAILOVER_STEP_MS, NULL, 0};
    }
    return next;
}

/* The same for late calls. They are visited only when `late_ms` has come, which is about once in a
 * step however many calls the client makes. */
static failover_t calls_suspicion(drax_t *self, uint64_t now_ms) {
    failover_t next = {.since_ms = UINT64_MAX};
    if (now_ms < self->late_ms)
        return next;
    for (const call_t *call = self->pending.first; call; call = call->next)
        if (call->state == CALL_SENT && call_late_ms(call) < next.since_ms)
            next = (failover_t){call->on, call_late_ms(call), call_step_ms(call), NULL, 0};
    self->late_ms = next.since_ms;
    return next;
}

/* The call with the shortest timeout on the suspect connection sets the pace. */
void failover_call_note(drax_t *self, const call_t *call) {
    assert(call->state == CALL_SENT);
    self->late_ms = MIN_OF(self->late_ms, call_late_ms(call));
    if (call->on == self->failover.suspect)
        self->failover.step_ms = MIN_OF(self->failover.step_ms, call_step_ms(call));
}

/* Returns false if there is no reason for a suspicion yet. */
static bool suspicion_begin(drax_t *self, uint64_t now_ms) {
    failover_t watches = watches_suspicion(self), calls = calls_suspicion(self, now_ms);
    if (now_ms < MIN_OF(watches.since_ms, calls.since_ms))
        return false;
    self->failover = calls.since_ms < watches.since_ms ? calls : watches;
    assert(self->failover.suspect && self->failover.step_ms > 0);
    self->failover.since_ms = now_ms;
    for (const call_t *call = self->pending.first; call; call = call->next)
        if (call->state == CALL_SENT)
            failover_call_note(self, call);
    return true;
}

/* ---- probes ---- */

/* The probe is whoami, because every user may call it. */
void failover_probe(connection_t *connection, uint64_t now_ms) {
    if (connection->state != CONNECTION_READY || now_ms < connection->probe_ms)
        return;
    buffer_t probe = {0};
    call_head_pack(&probe, CALL_MSGID_PROBE, "whoami", 0);
    bool sent =
        !probe.failed && connection_send(connection, (slice_t){probe.data, probe.size}) == 0;
    connection->probe_ms = now_ms + (sent ? CLIENT_ATTEMPT_MS : CLIENT_RETRY_MAX_MS);
    buffer_free(&probe);
}

void failover_probe_answered(drax_t *self, connection_t *connection, int error, uint64_t now_ms) {
    bool refused = error == DRAX_ERR_UNAVAILABLE || error == DRAX_ERR_TIMEOUT;
    connection->probe_ms = now_ms + (refused ? CLIENT_RETRY_MAX_MS : 0);
    if (!refused)
        failover_served(self, connection, now_ms);
}

void failover_served(drax_t *self, connection_t *connection, uint64_t now_ms) {
    failover_t *failover = &self->failover;
    connection->served_ms = now_ms;
    connection->failed = false;
    if (connection == failover->suspect) {
        *failover = (failover_t){0};
    } else if (failover->suspect && !failover->better) {
        failover->better = connection;
        failover->better_ms = MAX_OF(now_ms, failover->since_ms + failover->step_ms);
    }
}

void failover_lost(drax_t *self, const connection_t *connection) {
    if (connection == self->failover.suspect)
        self->failover = (failover_t){0};
    else if (connection == self->failover.better)
        self->failover.better = NULL;
}

/* ---- turns ---- */

connection_t *failover_turn(drax_t *self, uint64_t now_ms) {
    failover_t *failover = &self->failover;
    assert(!failover->better || (failover->suspect && failover->better != failover->suspect));
    if (!wanted(self))
        return NULL;
    if (failover->suspect && trusted_ms(failover->suspect) > failover->since_ms)
        *failover = (failover_t){0};
    if (!failover->suspect && !suspicion_begin(self, now_ms))
        return NULL;
    for (size_t i = 0; i < self->connection_count; i++)
        if (&self->connections[i] == failover->suspect || failover_searches(self, now_ms))
            failover_probe(&self->connections[i], now_ms);
    return now_ms >= failover->better_ms + failover->step_ms ? failover->better : NULL;
}

bool failover_searches(const drax_t *self, uint64_t now_ms) {
    const failover_t *failover = &self->failover;
    return wanted(self) && failover->suspect && !failover->better &&
           now_ms >= failover->since_ms + failover->step_ms;
}

uint64_t failover_next_ms(const drax_t *self, uint64_t now_ms) {
    const failover_t *failover = &self->failover;
    if (!wanted(self))
        return UINT64_MAX;
    if (!failover->suspect)
        return MAX_OF(MIN_OF(watches_suspicion(self).since_ms, self->late_ms), now_ms + 1);
    uint64_t at_ms =
        (failover->better ? failover->better_ms : failover->since_ms) + failover->step_ms;
    return at_ms > now_ms ? at_ms : now_ms + CLIENT_FAILOVER_STEP_MS;
}

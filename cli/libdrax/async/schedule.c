/* schedule.c: see schedule.h. */
#include "cli/libdrax/async/schedule.h"

#include "broker/base/minmax.h"
#include "cli/libdrax/endpoints/discovery.h"
#include "cli/libdrax/endpoints/failover.h"
#include "cli/libdrax/endpoints/selection.h"

static void earlier(uint64_t *next_ms, uint64_t at_ms, uint64_t now_ms) {
    if (at_ms > now_ms && at_ms < *next_ms)
        *next_ms = at_ms;
}

/* As earlier, but a time that has passed counts as the next moment. */
static void earlier_or_next(uint64_t *next_ms, uint64_t at_ms, uint64_t now_ms) {
    earlier(next_ms, at_ms > now_ms ? at_ms : now_ms + 1, now_ms);
}

uint64_t schedule_attempt_end(const call_t *call) {
    return MAX_OF(call->sent_ms, call->on->liveness.progress_ms) + call->attempt_ms;
}

bool schedule_cancel_planned(const call_t *call) {
    return call->state == CALL_SENT && call->cancel_ms != 0 && !call->cancel_sent;
}

static uint64_t call_next_ms(const drax_t *self, const call_t *call) {
    uint64_t at_ms = call->deadline_ms;
    if (call->state == CALL_SENT)
        earlier(&at_ms, schedule_attempt_end(call), 0);
    else
        earlier(&at_ms, call->due_ms, self->turned_ms);
    if (schedule_cancel_planned(call))
        earlier(&at_ms, call->cancel_ms, 0);
    return at_ms;
}

void schedule_call(drax_t *self, call_t *call) {
    timers_set(&self->call_timers, &call->timer, call, call_next_ms(self, call));
    if (call->state == CALL_SENT)
        failover_call_note(self, call);
}

/* The call's next time has passed already if lock_cancel could not be sent. */
void schedule_call_again(drax_t *self, call_t *call, uint64_t now_ms) {
    uint64_t at_ms = call_next_ms(self, call);
    timers_set(&self->call_timers, &call->timer, call, MAX_OF(at_ms, now_ms + 1));
}

void schedule_deadlines_extend(drax_t *self, const connection_t *connection) {
    for (call_t *call = self->pending.first; call; call = call->next)
        if (call->on == connection && call->unhurried_ms)
            call->deadline_ms =
                MAX_OF(call->deadline_ms, connection->liveness.progress_ms + call->unhurried_ms);
}

uint64_t schedule_next_ms(const drax_t *self, uint64_t now_ms) {
    uint64_t next_ms = UINT64_MAX;
    earlier_or_next(&next_ms, timers_next_ms(&self->keepers.timers), now_ms);
    earlier_or_next(&next_ms, timers_next_ms(&self->call_timers), now_ms);
    earlier(&next_ms, discovery_next_ms(self), now_ms);
    earlier(&next_ms, failover_next_ms(self, now_ms), now_ms);
    if (self->watches.first)
        earlier(&next_ms, self->watches.check_ms, now_ms);
    for (size_t i = 0; i < self->connection_count; i++) {
        const connection_t *connection = &self->connections[i];
        if (connection->state == CONNECTION_IDLE && selection_busy(self, now_ms))
            earlier(&next_ms, connection->retry_ms, now_ms);
        if (connection->state == CONNECTION_READY && (self->pending.first || self->watches.first))
            earlier(&next_ms, connection->liveness.check_ms, now_ms);
        if (connection->state != CONNECTION_OPENING)
            continue;
        earlier(&next_ms, selection_hedge_end(self, connection), now_ms);
        earlier(&next_ms, connection->opened_ms + CLIENT_CONNECT_MS, now_ms);
    }
    return next_ms;
}

/* selection.c: see selection.h. */
#include "cli/libdrax/endpoints/selection.h"

#include "broker/base/minmax.h"
#include "cli/libdrax/endpoints/discovery.h"
#include "cli/libdrax/endpoints/identity.h"

/* ---- one connection ---- */

static bool may_be_current(const connection_t *connection) {
    return connection->origin == ORIGIN_GIVEN ||
           (connection->origin == ORIGIN_LEARNED && connection->state == CONNECTION_READY);
}

static bool serves(const connection_t *connection) {
    return connection->state == CONNECTION_READY && !connection->failed;
}

bool selection_may_open(const connection_t *connection, uint64_t now_ms) {
    return connection->origin != ORIGIN_NONE && connection->state == CONNECTION_IDLE &&
           now_ms >= connection->retry_ms;
}

uint64_t selection_hedge_end(const drax_t *self, const connection_t *connection) {
    uint64_t deadline_ms = self->pending.first ? self->pending.first->deadline_ms : UINT64_MAX;
    deadline_ms = MAX_OF(deadline_ms, connection->opened_ms);
    uint64_t share_ms = (deadline_ms - connection->opened_ms) / (2 * self->connection_count) + 1;
    return connection->opened_ms + MIN_OF(share_ms, CLIENT_HEDGE_MS);
}

static bool is_slow(const drax_t *self, const connection_t *connection, uint64_t now_ms) {
    return connection->state == CONNECTION_OPENING &&
           now_ms >= selection_hedge_end(self, connection);
}

/* ---- the current connection ---- */

void selection_leave(drax_t *self, const connection_t *connection) {
    if (connection != &self->connections[self->current])
        return;
    for (size_t i = 0; i < self->connection_count; i++) {
        self->current = (self->current + 1) % self->connection_count;
        if (may_be_current(&self->connections[self->current]))
            return;
    }
}

/* Steps on from `current` to the first connection in `state`; false when there is none. For IDLE
 * ones, only those whose pause is over count; for OPENING ones, only those that are not slow yet.
 */
static bool current_find(drax_t *self, connection_state_t state, uint64_t now_ms) {
    for (size_t i = 0; i < self->connection_count; i++) {
        size_t at = (self->current + i) % self->connection_count;
        const connection_t *connection = &self->connections[at];
        if (connection->state != state || !may_be_current(connection) ||
            (state == CONNECTION_IDLE && now_ms < connection->retry_ms) ||
            is_slow(self, connection, now_ms))
            continue;
        self->current = at;
        return true;
    }
    return false;
}

connection_t *selection_advance(drax_t *self, uint64_t now_ms) {
    if (!may_be_current(&self->connections[self->current]))
        selection_leave(self, &self->connections[self->current]);
    connection_t *current = &self->connections[self->current];
    if (current->state != CONNECTION_IDLE && !is_slow(self, current, now_ms))
        return NULL;
    if (current->state == CONNECTION_IDLE && now_ms >= current->retry_ms)
        return current;
    if (current_find(self, CONNECTION_READY, now_ms) ||
        current_find(self, CONNECTION_OPENING, now_ms))
        return NULL;
    return current_find(self, CONNECTION_IDLE, now_ms) ? &self->connections[self->current] : NULL;
}

connection_t *selection_destination(drax_t *self, const call_t *call) {
    if (call->pinned && call->pinned->state == CONNECTION_READY)
        return call->pinned;
    const bool forwarded = self->discovery.forwards && !call->describes_node;
    if (!call->given_only || forwarded || self->connections[self->current].origin == ORIGIN_GIVEN)
        return &self->connections[self->current];
    connection_t *to = NULL;
    for (size_t i = 0; i < self->connection_count && !(to && serves(to)); i++)
        if (self->connections[i].origin == ORIGIN_GIVEN &&
            self->connections[i].state == CONNECTION_READY)
            to = &self->connections[i];
    return to;
}

/* ---- what the client needs ---- */

bool selection_busy(const drax_t *self, uint64_t now_ms) {
    return self->pending.first || discovery_due(self, now_ms);
}

bool selection_stranded(const drax_t *self, uint64_t now_ms) {
    if (serves(&self->connections[self->current]) || !selection_busy(self, now_ms))
        return false;
    for (size_t i = 0; i < self->connection_count; i++) {
        const connection_t *connection = &self->connections[i];
        if (discovery_prefers(self, connection) && !connection->failed &&
            !is_slow(self, connection, now_ms))
            return false;
    }
    return true;
}

bool selection_is_settled(const drax_t *self) {
    const connection_t *current = &self->connections[self->current];
    const bool stands_in = self->discovery.referred && current->served_ms;
    return (discovery_prefers(self, current) || stands_in) && serves(current) &&
           !self->failover.suspect;
}

bool selection_others_may_serve(const drax_t *self, const connection_t *connection,
                                uint64_t now_ms) {
    for (size_t i = 0; i < self->connection_count; i++) {
        const connection_t *other = &self->connections[i];
        if (other != connection && other->origin != ORIGIN_NONE && !is_slow(self, other, now_ms) &&
            (other->state == CONNECTION_READY || !identity_tried(self, other, now_ms)))
            return true;
    }
    return false;
}

/* places.c: decides which connection gives way when there are too many.
 *
 * Any user may take all places that are free. A connection beyond the limit is surplus: it stays
 * for a few seconds, in which it can answer a probe or log in. A logged-in user then gets the place
 * of a connection without a login, of a user who holds more, or of an idle connection of its own.
 *
 * Invariants
 *  1. A connection belongs to the user of its last call with a login, also while it is idle,
 *     unless the gateway has rejected that login.
 *  2. A user who gives way still holds at least as many places as the user who has gained one. So
 *     two users never take a place back and forth.
 */
#include "actors/etcd/transport/internal.h"

/* Why a connection may have to give way. The highest goes first. */
typedef enum { YIELD_NEVER, YIELD_BUSY, YIELD_LOGGING_IN, YIELD_IDLE, YIELD_ANONYMOUS } yield_t;

static size_t user_bytes(const connection_t *self) {
    return self->share.user ? self->share.user->held.bytes[BUDGET_CONNECTIONS] : 0;
}

/* `claimant` already counts for its user. */
static yield_t yield_of(const connection_t *self, const connection_t *claimant) {
    uint64_t now_ms = self->server->now_ms;
    if (self->surplus || self->phase == PHASE_DEAD)
        return YIELD_NEVER;
    if (connection_may_log_in(self))
        return now_ms >= self->opened_ms + BOUND_GRACE_MS ? YIELD_LOGGING_IN : YIELD_NEVER;
    if (!self->share.user)
        return YIELD_ANONYMOUS;
    bool holds_more = user_bytes(self) > user_bytes(claimant);
    if (connection_is_idle(self) && (holds_more || self->share.user == claimant->share.user))
        return YIELD_IDLE;
    return holds_more ? YIELD_BUSY : YIELD_NEVER;
}

/* Closes a connection for the claimant, if one has to give way. Among equals, that is the oldest
 * connection of the user who holds the most. */
static bool place_vacate(const connection_t *claimant) {
    connection_t *other, *chosen = NULL;
    yield_t highest = YIELD_NEVER;
    TAILQ_FOREACH(other, &claimant->server->connections, link) {
        yield_t yield = yield_of(other, claimant);
        if (yield > highest ||
            (chosen && yield == highest && user_bytes(other) > user_bytes(chosen))) {
            chosen = other;
            highest = yield;
        }
    }
    if (!chosen)
        return false;
    server_evicted(chosen->server, "closed a connection for a user, because too many are open");
    budget_assign(&chosen->server->budget, &chosen->share, 0);
    connection_dismiss(chosen);
    return true;
}

/* Gives the connection to `user`, unless that is 0. Returns false if it remains surplus. */
static bool place_claim(connection_t *self, uint64_t user) {
    server_t *server = self->server;
    if (self->phase != PHASE_OPEN)
        return true; /* it needs no place any more */
    self->claimed = true;
    if (user)
        budget_assign(&server->budget, &self->share, user);
    if (!self->surplus)
        return true;
    if (server_has_room(server) || (self->share.user && !self->searched && place_vacate(self))) {
        connection_surplus_end(self);
        self->deadline_ms = UINT64_MAX;
        return true;
    }
    self->searched |= user != 0;
    budget_assign(&server->budget, &self->share, 0);
    return false;
}

bool call_admit(call_t *self, uint64_t id) {
    stream_t *stream = stream_of(self);
    if (!stream->connection || place_claim(stream->connection, id))
        return true;
    server_refused(stream->server, "refused a connection, because too many are open");
    call_fail(self, GRPC_UNAVAILABLE, "drax: too many connections; this node allows %zu",
              stream->server->max_connections);
    return false;
}

void call_login_rejected(call_t *self) {
    stream_t *stream = stream_of(self);
    if (stream->connection && stream->connection->share.user == stream->share.user)
        budget_assign(&stream->server->budget, &stream->connection->share, 0);
}

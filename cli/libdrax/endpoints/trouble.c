/* trouble.c: see trouble.h. */
#include "cli/libdrax/endpoints/trouble.h"

#include <stdio.h>
#include <string.h>

#include "cli/libdrax/endpoints/discovery.h"

#define NO_NODE_TEXT                                                                               \
    "cannot connect, although the port is open: no node responds there. The node may be stopping " \
    "or hung, or this is its --etcd or --http port, not its --addr"

const char *trouble_down(const drax_t *self, const connection_t *connection) {
    if (connection->state == CONNECTION_READY)
        return "connection lost";
    if (connection->nameless)
        return "no such host name";
    if (self->target.local)
        return connection->refused ? "the local socket is only for root and the node's own user"
                                   : "the node is down, or has no socket in this data directory";
    /* Behind a route, the program itself accepts the connection, so an open port says nothing. */
    bool accepted = connection->liveness.fd >= 0 && !connection->route->find;
    return accepted && !connection->promising ? NO_NODE_TEXT : "cannot connect";
}

const char *trouble_opening(const connection_t *connection) {
    return connection->liveness.fd < 0 ? "cannot connect in time" : NO_NODE_TEXT;
}

/* A raft port takes connections and drops what clients send. A gateway answers, at the latest after
 * LIMIT_REQUEST_TIMEOUT_MS. */
const char *trouble_silence(const call_t *call, uint64_t now_ms) {
    if (call->on->heard || call->on->liveness.progress_ms || strstr(call->on->address, "://"))
        return "no answer";
    if (call->needs_majority && now_ms - call->sent_ms <= LIMIT_REQUEST_TIMEOUT_MS)
        return "no answer: the node is slow or has no quorum, or this is its raft port";
    return "no answer: this is probably a node's raft port; clients use its --addr, whose port is "
           "one lower by default";
}

static const char *refusal_text(handshake_verdict_t verdict) {
    if (verdict == HANDSHAKE_KEYS_NEEDED)
        return "the node requires authentication, and no key was given: use a credentials file "
               "(drax-cli user add) in place of the address";
    if (verdict == HANDSHAKE_KEYS_OFF)
        return "the node does not have authentication enabled, so the client cannot verify that it "
               "belongs to the cluster of these credentials";
    return "wrong server key: the credentials are for another cluster or predate a rotation of the "
           "cluster secrets, or this is a raft port";
}

bool trouble_refusals_note(drax_t *self) {
    size_t count = 0;
    bool hope = false;
    for (size_t i = 0; i < self->connection_count; i++) {
        const connection_t *connection = &self->connections[i];
        bool given = connection->origin == ORIGIN_GIVEN;
        hope = hope || (given && !connection->handshake.verdict) ||
               (connection->origin == ORIGIN_LEARNED && connection->failures == 0);
        if (given && connection->handshake.verdict && count++ == 0)
            snprintf(self->trouble, sizeof self->trouble, "%.100s: %s", connection->address,
                     refusal_text(connection->handshake.verdict));
    }
    return count > 0 && !hope;
}

static const connection_t *given_first(const drax_t *self) {
    const connection_t *connection = self->connections;
    while (connection->origin != ORIGIN_GIVEN &&
           connection + 1 < self->connections + self->connection_count)
        connection++;
    return connection;
}

void trouble_call_expire(const drax_t *self, call_t *call, uint64_t now_ms) {
    const connection_t *current = &self->connections[self->current];
    char silence[CLIENT_DETAIL_BYTES] = "";
    if (call->state == CALL_SENT && !call->on->heard && !self->target.local)
        snprintf(silence, sizeof silence, "%.100s: %s", call->on->address,
                 trouble_silence(call, now_ms));
    else if (current->state == CONNECTION_OPENING && !self->trouble[0] && !call->detail[0])
        snprintf(silence, sizeof silence, "%.100s: %s", current->address, trouble_opening(current));
    else if (call->given_only && call->first_sent_ms == 0 && discovery_in_use(self))
        snprintf(silence, sizeof silence, "%.100s: cannot connect", given_first(self)->address);
    call_expire(call, silence[0] ? silence : self->trouble);
}

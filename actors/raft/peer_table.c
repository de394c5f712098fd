/* peer_table.c: the one row in which the raft actor keeps what it knows about a node.
 *
 * Owns: which node has which row. Each part of a row belongs to the file that internal.h names.
 *
 * Invariant: a member's row is never reused, because no event would tell again that a lasting
 * connection is up.
 */
#include <assert.h>

#include "actors/raft/internal.h"
#include "broker/base/minmax.h"

/* Extra time for the first connection, because a host name must be resolved and a lost packet is
 * retransmitted only after a second. */
#define FIRST_CONNECTION_MS 600u

/* While a new node replays the log, the log names former members, and the hint the present ones. */
static bool is_member(const raft_actor_t *self, uint64_t id) {
    return self->core &&
           (config_member(raft_config(self->core), id) || config_member(&self->hint, id));
}

static uint64_t used_ms(const peer_row_t *row) {
    return MAX_OF(row->address.since_ms, row->address.answered_ms);
}

const peer_row_t *raft_peer_find(const raft_actor_t *self, uint64_t id) {
    static const peer_row_t unknown;
    for (const peer_row_t *row = self->peers; row < self->peers + RAFT_PEER_ROWS; row++)
        if (id && row->id == id)
            return row;
    return &unknown;
}

peer_row_t *raft_peer_row(raft_actor_t *self, uint64_t id, uint64_t now_ms) {
    const peer_row_t *known = raft_peer_find(self, id);
    if (known->id)
        return &self->peers[known - self->peers];
    peer_row_t *oldest = NULL;
    for (peer_row_t *row = self->peers; row < self->peers + RAFT_PEER_ROWS; row++)
        if (!is_member(self, row->id) && (!oldest || used_ms(row) < used_ms(oldest)))
            oldest = row;
    assert(oldest); /* there are more rows than two memberships have */
    *oldest = (peer_row_t){.id = id, .address.since_ms = now_ms};
    return oldest;
}

void raft_peers_watch(raft_actor_t *self, uint64_t now_ms) {
    const config_t *config = raft_config(self->core);
    for (size_t i = 0; i < config->count; i++)
        (void) raft_peer_row(self, config->members[i].id, now_ms + FIRST_CONNECTION_MS);
}

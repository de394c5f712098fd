/* memory.c: how many bytes of entries the core may keep in memory.
 *
 * Owns: the one calculation that derives these limits from the actor's memory limit. Without one
 * they are the constants of broker/limits.h. Must not know: what happens at a limit.
 *
 * An entry is in memory until it is durable, then while it is cached, and while it is being sent to
 * a peer. These take up to a quarter, an eighth and a quarter of the limit. The rest is for the
 * proposals and entries that wait in the actor's inbox.
 */
#include "actors/raft/core/internal.h"
#include "broker/base/minmax.h"

static uint64_t share(const raft_t *self, uint64_t parts, uint64_t most) {
    uint64_t bytes = self->options.memory_bytes / parts;
    return bytes ? MIN_OF(bytes, most) : most;
}

uint64_t memory_cache_bytes(const raft_t *self) {
    return share(self, 8, LIMIT_ENTRY_CACHE_BYTES);
}

uint64_t memory_inflight_bytes(const raft_t *self) {
    return share(self, 4 * MAX_OF(self->leading.peer_count, 1u), LIMIT_INFLIGHT_BYTES);
}

/* Followers can commit entries that the leader's own disk has not written yet, so the uncommitted
 * bytes alone do not bound the memory. The log holds more than its cache only if they are not
 * durable. */
bool memory_full(const raft_t *self, uint64_t uncommitted_bytes) {
    return uncommitted_bytes > share(self, 2, LIMIT_UNCOMMITTED_BYTES) ||
           self->log.bytes > self->log.bytes_max + share(self, 4, LIMIT_UNCOMMITTED_BYTES);
}

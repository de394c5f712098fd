/* group.c: group commit. While writes overlap, the leader waits briefly for a few of them, so that
 * they share one sync on each node and one round of messages.
 *
 * Owns: whether the newest entries wait, and how many writes are expected to overlap.
 *
 * Entries wait until the expected number of writes is uncommitted, or for `group_commit_ms`.
 * Waiting for a number instead of a fixed time keeps the median low, because the last write of a
 * group does not wait at all. Writes that have left already count too, because their clients will
 * not send another one yet.
 *
 * The expected number is learned, and is at most group_size. It rises when more writes overlap than
 * were expected, falls when a wait runs out, and is 1 after a pause. So a client that has been
 * alone does not wait, two clients do not wait for a third, and writes seldom wait in vain.
 *
 * Safety is not affected. The entries are in the log, and only their write and their APPENDs are
 * late, as with a slow disk and a slow network.
 */
#include "actors/raft/core/group.h"

#include <assert.h>

#include "broker/base/minmax.h"

#define WAIT_PER_WRITE_MS 2U
/* Each further write that is expected takes this much credit. */
#define CREDIT_PER_WRITE 8U
/* What an unexpected write earns. A stray write can overlap two others, and must cause no wait. */
#define CREDIT_EARNED 3U
/* What a wait costs if it runs out. With less, the median write gets slower at moderate rates. */
#define CREDIT_LOST 4U
/* After a pause of this many waits, nothing is known about the clients. */
#define PAUSE_WAITS 10U

size_t group_size(uint32_t wait_ms) {
    return wait_ms ? MIN_OF(MAX_OF(wait_ms / WAIT_PER_WRITE_MS, 2U), GROUP_SIZE_MAX) : 1;
}

static size_t expected_writes(const group_t *self) {
    return 1 + self->credit / CREDIT_PER_WRITE;
}

/* Counts the writes in the entries after `commit`, until they are more than can be expected. */
static size_t uncommitted_writes(const group_t *self, uint64_t commit) {
    size_t count = 0;
    for (uint64_t index = self->last; index > commit && count <= GROUP_SIZE_MAX; index--)
        count += MAX_OF(self->writes[index % GROUP_ENTRIES], 1U);
    return count;
}

void group_add(group_t *self, uint64_t index, size_t writes) {
    assert(index > self->last);
    self->last = index;
    self->writes[index % GROUP_ENTRIES] = writes;
    if (writes == 0)
        self->state = GROUP_URGENT;
    else if (self->state == GROUP_EMPTY)
        self->state = GROUP_NEW;
}

void group_hurry(group_t *self) {
    if (self->state != GROUP_EMPTY)
        self->state = GROUP_URGENT;
}

void group_turn(group_t *self, uint64_t commit, uint64_t now_ms) {
    bool added = self->state == GROUP_NEW || self->state == GROUP_URGENT;
    if (added && now_ms > self->until_ms + (uint64_t) PAUSE_WAITS * self->wait_ms)
        self->credit = 0;
    if (self->state == GROUP_URGENT || !self->wait_ms)
        self->state = GROUP_EMPTY;
    if (self->state == GROUP_EMPTY)
        return;
    if (self->state == GROUP_NEW) {
        self->state = GROUP_WAITING;
        self->until_ms = now_ms + self->wait_ms;
    }
    size_t writes = uncommitted_writes(self, commit), expected = expected_writes(self);
    if (writes < expected && now_ms < self->until_ms)
        return;
    size_t credit_max = CREDIT_PER_WRITE * group_size(self->wait_ms) - 1;
    if (writes > expected)
        self->credit = MIN_OF(self->credit + CREDIT_EARNED, credit_max);
    else if (writes < expected)
        self->credit -= MIN_OF(self->credit, CREDIT_LOST);
    else if (self->credit && writes == 1)
        self->credit--;
    self->state = GROUP_EMPTY;
}

bool group_waits(const group_t *self) {
    return self->state == GROUP_WAITING;
}

bool group_writes_overlap(const group_t *self) {
    return self->credit > 0;
}

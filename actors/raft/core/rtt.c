/* rtt.c: how long a message takes to a peer and back.
 *
 * Owns: one question at a time, and the shortest way of late. Must not know: what is asked, and
 * what follows from the answer.
 *
 * The shortest way is what the network takes: whatever else there is, a busy node or a full line,
 * only adds to it. It is that of RAFT_RTT_WINDOW_MS at least and of twice as long at the most, so a way
 * that became longer is seen.
 */
#include "actors/raft/core/internal.h"

void rtt_begin(rtt_t *self, uint64_t number, uint64_t now_ms) {
    if (self->number)
        return;
    self->number = number;
    self->left_ms = now_ms;
}

void rtt_end(rtt_t *self, uint64_t number, uint64_t now_ms) {
    if (!self->number || number < self->number)
        return;
    bool lost = number > self->number;
    self->number = 0;
    if (lost)
        return;
    self->took_ms = now_ms > self->left_ms ? now_ms - self->left_ms : 1;
    if (now_ms >= self->since_ms + RAFT_RTT_WINDOW_MS) {
        self->before_ms = self->least_ms;
        self->least_ms = 0;
        self->since_ms = now_ms;
    }
    if (!self->least_ms || self->took_ms < self->least_ms)
        self->least_ms = self->took_ms;
}

uint64_t rtt_shortest_ms(const rtt_t *self) {
    bool before = self->before_ms && self->before_ms < self->least_ms;
    return before ? self->before_ms : self->least_ms;
}

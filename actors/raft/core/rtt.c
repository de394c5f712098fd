/* rtt.c: see rtt.h.
 *
 * The shortest time is the network's latency, because a busy node or a congested link only adds to
 * it. The minimum covers one to two RAFT_RTT_WINDOW_MS, so an increase in latency is noticed.
 */
#include "actors/raft/core/rtt.h"

#include <assert.h>
#include <stdbool.h>

#include "broker/base/minmax.h"

#define RAFT_RTT_WINDOW_MS 10000u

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
    self->least_ms = self->least_ms ? MIN_OF(self->took_ms, self->least_ms) : self->took_ms;
    assert(self->least_ms && rtt_shortest_ms(self) <= self->took_ms);
}

uint64_t rtt_shortest_ms(const rtt_t *self) {
    return self->before_ms ? MIN_OF(self->before_ms, self->least_ms) : self->least_ms;
}

/* throttle.c: see throttle.h. */
#include "actors/etcd/services/auth/throttle.h"

#include "broker/base/minmax.h"

static uint64_t burst_ms(const throttle_t *self) {
    return (uint64_t) self->burst * self->interval_ms;
}

static uint64_t busy_ms(const throttle_t *self, uint64_t subject, uint64_t now_ms) {
    const struct throttle_slot *slot = &self->slots[subject % THROTTLE_SLOTS];
    return slot->subject == subject && slot->busy_until_ms > now_ms ? slot->busy_until_ms - now_ms
                                                                    : 0;
}

static uint64_t wait_ms(const throttle_t *self, uint64_t subject, uint64_t now_ms) {
    uint64_t busy = busy_ms(self, subject, now_ms);
    return busy > burst_ms(self) ? busy - burst_ms(self) : 0;
}

uint64_t throttle_count(throttle_t *self, uint64_t subject, uint64_t now_ms) {
    uint64_t busy = busy_ms(self, subject, now_ms) + self->interval_ms;
    uint64_t most = burst_ms(self) + self->max_wait_ms;
    self->slots[subject % THROTTLE_SLOTS] =
        (struct throttle_slot){subject, now_ms + MIN_OF(busy, most)};
    return wait_ms(self, subject, now_ms);
}

bool throttle_allow(throttle_t *self, uint64_t subject, uint64_t now_ms) {
    if (busy_ms(self, subject, now_ms) + self->interval_ms > burst_ms(self))
        return false;
    (void) throttle_count(self, subject, now_ms);
    return true;
}

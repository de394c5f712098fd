/* history_pins.c: the revisions that ranges in progress still need (message/etcd_request.h).
 *
 * Only the lowest one matters, so that is all that is remembered, for this period and the last.
 */
#include "store/state/internal.h"

#include "broker/base/minmax.h"

#define PIN_PERIOD_MS 30000u

uint64_t history_now_ms(const state_t *self) {
    return MAX_OF(self->keep.age.now_ms, self->meta.time_ms);
}

void history_pin(state_t *self, uint64_t revision) {
    uint64_t period = 1 + history_now_ms(self) / PIN_PERIOD_MS; /* 0 is an unused pin */
    struct history_pin *pin = &self->keep.pins[period % 2];
    if (pin->period != period || revision < pin->revision)
        *pin = (struct history_pin){period, revision};
}

uint64_t history_pinned(const state_t *self) {
    uint64_t lowest = UINT64_MAX;
    for (const struct history_pin *pin = self->keep.pins; pin < self->keep.pins + 2; pin++)
        if (pin->period && pin->period >= history_now_ms(self) / PIN_PERIOD_MS)
            lowest = MIN_OF(lowest, pin->revision);
    return lowest;
}

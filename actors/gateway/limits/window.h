/* window.h: how many bytes of bulk writes a gateway may have in flight.
 *
 * The log is a queue, so a small put waits for all entries that were proposed before it. A fixed
 * limit in bytes does not bound that wait, because an overloaded cluster may commit only a few
 * megabytes per second. The window therefore follows the throughput. It is WINDOW_LEAST_BYTES plus
 * what the cluster has recently committed within the target time, which is WINDOW_MS plus two round
 * trips. So it grows while results come sooner than that, and shrinks when they take longer.
 */
#ifndef DRAX_ACTORS_GATEWAY_LIMITS_WINDOW_H
#define DRAX_ACTORS_GATEWAY_LIMITS_WINDOW_H

#include <stdint.h>

#define WINDOW_LEAST_BYTES (512U << 10)
#define WINDOW_MS 200U

/* All zeros at first. */
typedef struct window {
    uint64_t earned_bytes, earned_ms; /* they decay from that time on */
} window_t;

static inline uint64_t window_target_ms(uint64_t rtt_ms) {
    return WINDOW_MS + 2 * rtt_ms;
}

static inline uint64_t window_size(const window_t *self, uint64_t now_ms, uint64_t rtt_ms) {
    uint64_t target_ms = window_target_ms(rtt_ms), age_ms = now_ms - self->earned_ms;
    return WINDOW_LEAST_BYTES + self->earned_bytes * target_ms / (target_ms + age_ms);
}

/* Writes of that many bytes got their result after `took_ms`. */
static inline void window_earn(window_t *self, uint64_t bytes, uint64_t took_ms, uint64_t now_ms,
                               uint64_t rtt_ms) {
    uint64_t target_ms = window_target_ms(rtt_ms);
    uint64_t earned = took_ms > target_ms ? bytes * target_ms / took_ms : bytes;
    *self = (window_t) {window_size(self, now_ms, rtt_ms) - WINDOW_LEAST_BYTES + earned, now_ms};
}

#endif

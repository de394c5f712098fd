/* throttle.h: limits how often something happens for each of many subjects, in constant memory.
 *
 * It uses the generic cell rate algorithm: each subject has a time until which its earlier events
 * have used up its allowance. Subjects can displace each other from the table. A displaced subject
 * starts over, so no subject is ever charged for another's events.
 */
#ifndef DRAX_ACTORS_ETCD_THROTTLE_H
#define DRAX_ACTORS_ETCD_THROTTLE_H

#include <stdbool.h>
#include <stdint.h>

#define THROTTLE_SLOTS 1024u

/* Set the first three fields, and leave the rest zero. */
typedef struct throttle {
    uint32_t burst;       /* this many events need not wait ... */
    uint32_t interval_ms; /* ... and one more in each interval */
    uint32_t max_wait_ms;
    struct throttle_slot {
        uint64_t subject, busy_until_ms;
    } slots[THROTTLE_SLOTS];
} throttle_t;

/* Counts an event, and returns how long it must wait to keep within the rate. */
uint64_t throttle_count(throttle_t *self, uint64_t subject, uint64_t now_ms);
/* Counts an event only if it need not wait, and returns whether it did. */
bool throttle_allow(throttle_t *self, uint64_t subject, uint64_t now_ms);

#endif

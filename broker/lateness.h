/* lateness.h: whether a node is falling behind with committed entries. */
#ifndef DRAX_BROKER_LATENESS_H
#define DRAX_BROKER_LATENESS_H

#include <stdbool.h>
#include <stdint.h>

#define LATENESS_MS 400U

/* Times one committed entry after the other. All zeros at first. */
typedef struct lateness {
    uint64_t index, since_ms; /* this entry has been waiting since then */
    bool late;
} lateness_t;

/* `done` is the last entry that the node has dealt with. True from when a committed entry has
 * waited for `limit_ms`, until a later one is done sooner than that or none is left. */
static inline bool lateness_update(lateness_t *self, uint64_t done, uint64_t committed,
                                   uint64_t now_ms, uint64_t limit_ms) {
    bool slow = self->since_ms && now_ms >= self->since_ms + limit_ms;
    if (done >= committed)
        *self = (lateness_t){0};
    else if (done >= self->index)
        *self = (lateness_t){committed, now_ms, slow};
    else
        self->late |= slow;
    return self->late;
}

#endif

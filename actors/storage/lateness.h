/* lateness.h: whether storage is late with applying committed entries. */
#ifndef DRAX_ACTORS_STORAGE_LATENESS_H
#define DRAX_ACTORS_STORAGE_LATENESS_H

#include <stdbool.h>
#include <stdint.h>

#define LATENESS_MS 400U

/* It times one committed entry after the other. All zeros at first. */
typedef struct lateness {
    uint64_t index, since_ms; /* this entry has been waiting since then */
    bool late;
} lateness_t;

/* True from when an entry has waited for LATENESS_MS, until a later one is applied sooner than that
 * or none is left. Call it after each round of applying. */
static inline bool lateness_update(lateness_t *self, uint64_t applied, uint64_t committed,
                                   uint64_t now_ms) {
    bool slow = self->since_ms && now_ms >= self->since_ms + LATENESS_MS;
    if (applied >= committed)
        *self = (lateness_t){0};
    else if (applied >= self->index)
        *self = (lateness_t){committed, now_ms, slow};
    else
        self->late |= slow;
    return self->late;
}

#endif

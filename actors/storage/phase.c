/* phase.c: changes the phase of the storage actor. storage_actor.c has the diagram. */
#include <assert.h>

#include "actors/storage/internal.h"

/* The steps within one life of the actor, which begins in STORAGE_EMPTY. A start passes through
 * SERVING on its way to STATE_LOST or STALLED, and installing a snapshot through STATE_LOST. */
static bool phase_may_follow(const storage_actor_t *self, storage_phase_t next) {
    switch (next) {
    case STORAGE_EMPTY: /* only a state can show that a log is unused */
        return self->phase != STORAGE_STATE_LOST;
    case STORAGE_STATE_LOST:
        return storage_has_log(self);
    case STORAGE_STALLED:
        return self->phase == STORAGE_SERVING;
    case STORAGE_SERVING: /* a damaged state has to be closed first */
        return self->phase != STORAGE_STALLED;
    }
    return false;
}

void storage_phase_set(storage_actor_t *self, storage_phase_t next) {
    assert(phase_may_follow(self, next));
    self->phase = next;
}

bool storage_can_flush(const storage_actor_t *self) {
    return !storage_pressure(self).flush_stuck && self->phase == STORAGE_SERVING;
}

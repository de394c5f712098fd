/* differ.c: a state that is no longer what the log makes of it. Apart from the rest of the
 * simulator, as names in the state's inside are the same as there.
 */
#include "tests/sim/faults/differ.h"
#include "actors/storage/internal.h"
#include "store/state/internal.h"

bool storage_differ(storage_actor_t *self, uint64_t by) {
    if (!self || !self->state || self->state_lost)
        return false;
    self->state->meta.digest += by;
    return true;
}

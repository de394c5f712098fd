/* differ.c: makes a state differ from what its log produces. This is a separate file because the
 * state's internal names collide with the simulator's.
 */
#include "tests/sim/faults/differ.h"
#include "actors/storage/internal.h"
#include "store/state/internal.h"

bool storage_differ(storage_actor_t *self, uint64_t by) {
    if (!self || !storage_has_state(self))
        return false;
    self->state->meta.digest += by;
    return true;
}

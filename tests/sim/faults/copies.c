/* copies.c: a running node's data directory is copied, and the copy is started at another address.
 *
 * The operator counts the copy's machine neither as a node nor as a disk, and removes it when the
 * fault ends. check_copy in checks.c checks what a copy must not do.
 */
#include "tests/sim/world/world_internal.h"

static machine_t *machine_free(world_t *self) {
    for (unsigned slot = WORLD_SLOTS; slot-- > 0;)
        if (!self->machines[slot].inhabited)
            return &self->machines[slot];
    return NULL;
}

bool copies_begin(machine_t *original, uint32_t after_ms) {
    machine_t *copy = machine_free(original->world);
    if (!copy || original->down || !original->node || original->lost)
        return false;
    machine_wipe(copy);
    disk_copy(copy->disk, original->disk);
    copy->copy = true;
    checks_copied(copy->world->checks, copy->slot);
    machine_start(copy, 1000u * (uint64_t) after_ms);
    return true;
}

void copies_end(world_t *self) {
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        if (self->machines[slot].copy)
            machine_leave(&self->machines[slot]);
}

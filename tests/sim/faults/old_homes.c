/* old_homes.c: a node's data directory is replaced by an older copy, as in a disk restore.
 *
 * The machine does not reboot, so only the directory itself shows the restore (home_place in
 * store/home/claim.h). The checks treat the lost data like that of a disk that forgets writes.
 */
#include <stdlib.h>

#include "tests/sim/world/world_internal.h"

typedef struct old_home {
    machine_t *machine;
    disk_t *disk;
    unsigned disks; /* the machine's count of disks when the copy was made */
    uint32_t down_ms;
} old_home_t;

static void old_home_discard(void *hint) {
    old_home_t *self = hint;
    disk_destroy(&self->disk);
    free(self);
}

static void old_home_return(void *hint, uint64_t argument) {
    old_home_t *self = hint;
    machine_t *machine = self->machine;
    (void) argument;
    if (machine->inhabited && machine->disks == self->disks && !machine->lost &&
        operator_may_lose(machine->world, machine->slot)) {
        world_trace(machine->world, "n%u gets an older copy of its home", machine->slot);
        machine_put_back(machine, self->disk, true, 1000u * (uint64_t) self->down_ms);
    }
    old_home_discard(self);
}

bool old_homes_begin(machine_t *machine, uint32_t after_ms, uint32_t down_ms) {
    world_t *world = machine->world;
    old_home_t *self = calloc(1, sizeof *self);
    if (!self)
        abort();
    if (machine->down || !machine->config_count || machine->lost) {
        free(self);
        return false;
    }
    disk_options_t options = {.seed = 1};
    *self = (old_home_t){machine, disk_new(&options), machine->disks, down_ms};
    disk_copy(self->disk, machine->disk);
    world_event_owning(world, world->now_us + 1000u * (uint64_t) after_ms, old_home_return,
                       old_home_discard, self);
    return true;
}

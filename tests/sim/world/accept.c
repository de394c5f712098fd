/* accept.c: the operator follows "Accept a loss" in docs/reference/FAILURES.md. It takes the index
 * from the node's `problem`, stops the node, runs `draxd accept-loss`, and starts the node.
 *
 * Must not know: when the missing members count as gone for good (forks.accepts).
 */
#include <stdlib.h>
#include <string.h>

#include "store/home/accept.h"
#include "tests/sim/world/world_internal.h"

#define ACCEPT_COMMAND "draxd accept-loss "
#define ACCEPT_DOWN_US 100000U

bool accept_is_suggested(const machine_t *machine) {
    return strstr(machine_problem(machine), ACCEPT_COMMAND);
}

void accept_watch(machine_t *machine) {
    const char *command = strstr(machine_problem(machine), ACCEPT_COMMAND);
    if (!command || machine->stopping)
        return;
    machine->accepted_index = strtoull(command + strlen(ACCEPT_COMMAND), nullptr, 10);
    machine_stop(machine, ACCEPT_DOWN_US);
}

void accept_run(machine_t *machine) {
    world_t *world = machine->world;
    if (!machine->accepted_index)
        return;
    const home_acceptance_t acceptance = {.index = machine->accepted_index,
                                          .machine = machine_place(machine),
                                          .wall_us = machine_boot_id(machine),
                                          .random = stream_next(&world->forks.random)};
    char detail[512] = "";
    machine->accepted_index = 0;
    /* It refuses if a leader has reached the node since the operator read the index. */
    if (home_loss_accept(disk_fs(machine->disk), ".", &acceptance, detail, sizeof detail) != 0) {
        world_trace(world, "n%u refuses accept-loss: %s", machine->slot, detail);
        return;
    }
    world_trace(world, "n%u accepts its loss", machine->slot);
    world->counts.losses_accepted++;
    forks_begin(world, UINT32_MAX);
}

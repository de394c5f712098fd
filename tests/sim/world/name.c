/* name.c: the host name that stands for all instances of a fleet, and what a lookup of it returns.
 *
 * An instance's address enters the name some time after its first start, and leaves it some time
 * after the instance has gone for good. Each lookup returns the name as it was a random time ago,
 * as if it had asked one of several caches. So the answers differ between nodes, and one node may
 * get an older answer after a newer one. During a FAULT_NAME_GAP, some nodes also miss addresses of
 * instances that run.
 */
#include <stdlib.h>
#include <string.h>

#include "tests/sim/array.h"
#include "tests/sim/world/world_internal.h"

static uint64_t lag_us(world_t *self) {
    return stream_range(&self->fleet.random, 0, UINT64_C(500) * self->schedule->name_lag_ms + 1);
}

static name_record_t *record_of(const machine_t *machine) {
    const world_fleet_t *fleet = &machine->world->fleet;
    for (size_t i = 0; i < fleet->record_count; i++)
        if (fleet->records[i].slot == machine->slot && fleet->records[i].until_us == UINT64_MAX)
            return &fleet->records[i];
    return NULL;
}

void name_enter(machine_t *machine) {
    world_t *world = machine->world;
    world_fleet_t *fleet = &world->fleet;
    if (!world->schedule->named || record_of(machine))
        return;
    fleet->records = array_room(fleet->records, &fleet->record_capacity, fleet->record_count + 1,
                                sizeof *fleet->records);
    name_record_t *record = &fleet->records[fleet->record_count++];
    *record = (name_record_t){
        .slot = machine->slot, .from_us = world->now_us + lag_us(world), .until_us = UINT64_MAX};
    memcpy(record->addr, machine->addr, sizeof record->addr);
}

void name_leave(machine_t *machine) {
    name_record_t *record = record_of(machine);
    if (record)
        record->until_us = machine->world->now_us + lag_us(machine->world);
}

/* The slots, as bits, whose addresses `slot` does not get now. */
static uint32_t gap_of(const world_t *self, unsigned slot) {
    uint32_t hidden = 0;
    for (size_t i = 0; i < self->schedule->count; i++) {
        const lasting_t *lasting = &self->lasting[i];
        if (lasting->active && self->schedule->faults[i].kind == FAULT_NAME_GAP &&
            (lasting->target >> slot & 1))
            hidden |= lasting->other;
    }
    return hidden;
}

bool name_has_gap(const machine_t *asker) {
    return gap_of(asker->world, asker->slot) != 0;
}

void name_resolve(machine_t *asker, name_addresses_t *out) {
    world_t *world = asker->world;
    const uint32_t hidden = gap_of(world, asker->slot);
    const uint64_t age_us = lag_us(world);
    const uint64_t at_us = world->now_us > age_us ? world->now_us - age_us : 0;
    for (size_t i = 0; i < world->fleet.record_count; i++) {
        const name_record_t *record = &world->fleet.records[i];
        if (at_us >= record->from_us && at_us < record->until_us && !(hidden >> record->slot & 1))
            name_addresses_add(out, record->addr);
    }
}

unsigned name_slot(const world_t *self, const char *addr) {
    unsigned slot = 0;
    while (slot < WORLD_SLOTS && strcmp(self->machines[slot].addr, addr) != 0)
        slot++;
    return slot;
}

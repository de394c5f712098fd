/* check_cluster.c: there is one cluster. Who founded it may lose its disk before anybody else heard
 * of it; then, and only then, there may be another one. */
#include "tests/sim/checks/checks_internal.h"

void check_cluster(checks_t *self, unsigned slot, uint64_t cluster) {
    for (unsigned other = 0; other < WORLD_SLOTS; other++)
        if (other != slot && self->slots[other].cluster && self->slots[other].cluster != cluster)
            world_fail(self->world, "one cluster", "slot %u is in %llu, slot %u in %llu", slot,
                       U(cluster), other, U(self->slots[other].cluster));
    if (self->cluster != cluster && self->chosen.last)
        world_fail(self->world, "one cluster", "slot %u begins %llu after something was committed",
                   slot, U(cluster));
    if (self->cluster != cluster)
        check_log_forget(self);
    self->cluster = self->slots[slot].cluster = cluster;
}

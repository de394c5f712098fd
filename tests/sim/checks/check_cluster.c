/* check_cluster.c: checks that there is only one cluster. A second one is allowed only if the node
 * that bootstrapped the first lost its disk before any other node heard of it. */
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

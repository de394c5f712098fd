/* name_watch.c: see name_watch.h. */
#include "actors/draxd/name_watch.h"

#include "broker/error.h"
#include "broker/location.h"

bool name_watch_turn(name_watch_t *self, uint64_t now_ms) {
    if (!self->lookup && now_ms >= self->next_ms) {
        self->next_ms = now_ms + NAME_WATCH_MS;
        if (!self->rest || !self->rest[0])
            self->rest = self->addresses;
        if (address_next(&self->rest, self->address) && !address_is_path(self->address) &&
            !address_numeric(self->address))
            (void) lookup_new(&self->lookup, self->address); /* or in the next round */
    }
    char endpoint[ENDPOINT_BYTES];
    if (!self->lookup || lookup_take(self->lookup, 0, endpoint) == DRAX_EAGAIN)
        return false;
    bool moved = location_unserved(self->lookup);
    lookup_destroy(&self->lookup);
    return moved;
}

/* differ.h: changes the state of a running storage actor, so that it no longer matches its log. */
#ifndef DRAX_TESTS_SIM_DIFFER_H
#define DRAX_TESTS_SIM_DIFFER_H

#include <stdbool.h>
#include <stdint.h>

#include "actors/storage/storage_actor.h"

/* `by` must not be 0. Returns false if there is no state to change. */
bool storage_differ(storage_actor_t *self, uint64_t by);

#endif

/* differ.h: makes the state of a running storage actor another one than its log says. */
#ifndef DRAX_TESTS_SIM_DIFFER_H
#define DRAX_TESTS_SIM_DIFFER_H

#include <stdbool.h>
#include <stdint.h>

#include "actors/storage/storage_actor.h"

/* `by` is not 0. False: there is no state to change. */
bool storage_differ(storage_actor_t *self, uint64_t by);

#endif

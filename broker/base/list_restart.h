/* list_restart.h: how a client starts a list again after the node has lost its view. */
#ifndef DRAX_BROKER_BASE_LIST_RESTART_H
#define DRAX_BROKER_BASE_LIST_RESTART_H

#include <stdlib.h>

constexpr unsigned LIST_RESTARTS_MAX = 20;

/* The pause before the restart with this number, from 1. It is random, because lists that take each
 * other's views must not start together. */
static inline unsigned list_restart_pause_ms(unsigned restart) {
    return arc4random_uniform(5 * restart);
}

#endif

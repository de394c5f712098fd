/* timeout.h: the services' clock, and functions that run after a delay. */
#ifndef DRAX_ACTORS_ETCD_TIMEOUT_H
#define DRAX_ACTORS_ETCD_TIMEOUT_H

#include <bsd/sys/tree.h>
#include <stddef.h>
#include <stdint.h>

typedef struct timeouts {
    uint64_t now_ms;
    RB_HEAD(timeout_tree, timeout) tree;
} timeouts_t;

/* A timeout that is all zeros is stopped. */
typedef struct timeout {
    timeouts_t *running; /* NULL while it is stopped */
    uint64_t due_ms;
    void (*expired)(void *hint);
    void *hint;
    RB_ENTRY(timeout) link;
} timeout_t;

/* Calls `expired` once, after `delay_ms`, which must be at least 1. Restarts a running timeout. */
void timeout_start(timeout_t *self, timeouts_t *timeouts, uint64_t delay_ms,
                   void (*expired)(void *hint), void *hint);
/* Does nothing if the timeout is stopped. */
void timeout_stop(timeout_t *self);

/* Runs the timeouts that are due at `now_ms`. They may start and stop any timeout. */
void timeouts_run(timeouts_t *self);
/* When the next timeout is due, or UINT64_MAX. */
uint64_t timeouts_deadline(const timeouts_t *self);

#endif

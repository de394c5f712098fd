/* run.h: the process that hosts one actor, or all three, until a signal or a failure ends it.
 *
 * The main thread handles signals, sends watchdog heartbeats, checks memory and reports readiness.
 * A single actor runs on that thread too. Three actors (--actors threads) have a host (host.h).
 *
 * Invariants
 *  1. If one of three actors fails, the whole process exits immediately, as in a crash. But
 *     a process whose store is gone may have to wait first (home_wait.h).
 *  2. Watchdog heartbeats are sent only while all of the actors take turns.
 */
#ifndef DRAX_ACTORS_RUN_H
#define DRAX_ACTORS_RUN_H

#include "actors/life/port/extra_port.h"
#include "broker/config/config.h"

/* In place of an actor: all three. */
#define RUN_ALL ACTOR_END
/* The name of that process, as a draxd command and in the log. */
#define RUN_ALL_NAME "actors"

/* Runs the actor in the foreground. Returns the process's exit code. `etcd_port` is for the
 * gateway, and may be NULL. */
int run_actor(actor_t actor, settings_t *settings, const extra_port_t *etcd_port);

#endif

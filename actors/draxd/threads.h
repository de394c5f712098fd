/* threads.h: runs all three actors as threads of one process (--actors threads).
 *
 * The main thread runs no actor. It handles signals, sends watchdog heartbeats and checks memory.
 *
 * Invariants
 *  1. If an actor fails, the whole process exits immediately, as in a crash.
 *  2. Watchdog heartbeats are sent only while all three actors take turns.
 *  3. The actors stop one after the other, in the same order as processes: gateway, raft, storage.
 */
#ifndef DRAX_ACTORS_THREADS_H
#define DRAX_ACTORS_THREADS_H

#include "broker/config/config.h"
#include "broker/log.h"

/* The name of this process, as a draxd command and in the log. */
#define THREADS_NAME "actors"

/* Runs the actors in the foreground. Returns the exit code of the process. */
int threads_run(settings_t *settings, const log_t *log);

#endif

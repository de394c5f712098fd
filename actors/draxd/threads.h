/* threads.h: all three actors as threads of one process (--actors threads).
 *
 * The first thread is no actor's. It has the signals, beats for the watchdog, and looks at memory.
 *
 * Invariants
 *  1. An actor that fails ends the process at once, as a crash would.
 *  2. The process beats only while all three take turns.
 *  3. They stop as processes do: gateway, raft, storage, each when the one before it has gone.
 */
#ifndef DRAX_ACTORS_THREADS_H
#define DRAX_ACTORS_THREADS_H

#include "broker/config/config.h"
#include "broker/log.h"

/* As a command of draxd, and in the log. */
#define THREADS_NAME "actors"

/* Runs them in the foreground. Returns the process's exit code. */
int threads_run(settings_t *settings, const log_t *log);

#endif

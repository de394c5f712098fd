/* supervisor.h: starts a node's three actors as processes, or as one (run.h), and drax-web,
 * and keeps them alive.
 *
 * Owns: the children. Carries no data and uses no ZeroMQ: it forks before any context exists.
 *
 *   starting --ready--> up --exit--> waiting --backoff--> starting
 *
 * A child that dies is started again after a pause that doubles from SUPERVISOR_BACKOFF_MIN_MS to
 * SUPERVISOR_BACKOFF_MAX_MS and begins anew once the child stayed up for SUPERVISOR_HEALTHY_MS.
 * A child whose loop was heard (watchdog.h) and then takes no turn for SUPERVISOR_HUNG_MS is
 * killed, which makes it one that died. Exits 64 and 78, and 69 and 73 before the node was ever
 * ready, end the node with that code. But no exit of drax-web ends a node that has
 * been ready. Children die with the supervisor (parent-death signal).
 * SIGTERM and SIGINT stop the node, but only SIGTERM lets a fleet's member take its stop-wait.
 * Storage is not killed while it waits for its disk (disk_wait.h). No child creates a store in
 * place of one that is gone (home_wait.h).
 */
#ifndef DRAX_ACTORS_SUPERVISOR_H
#define DRAX_ACTORS_SUPERVISOR_H

#include "broker/config/config.h"
#include "broker/log.h"
#include "store/home/anchor.h"

/* Runs in the foreground until a signal or a final failure. Returns the process's exit code.
 * The caller holds the lock on the home, and `signal_fd` is from process_signals(SIGCHLD). */
int supervisor_run(settings_t *settings, home_anchor_t *anchor, int signal_fd, const log_t *log);

#endif

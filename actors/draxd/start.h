/* start.h: the start of draxd, up to its supervisor (docs/internals/start.md).
 *
 * Owns: the order of the steps, and the lock of the whole node. The decisions are in plan.h.
 *
 * Invariant: no file changes until the plan has no refusal and all checks have passed.
 */
#ifndef DRAX_ACTORS_DRAXD_START_H
#define DRAX_ACTORS_DRAXD_START_H

#include "actors/draxd/as_etcd.h"

/* Starts the node, and returns its exit code when it has ended. `etcd` is NULL unless the command
 * line was etcd's. */
int start_run(settings_t *settings, const as_etcd_t *etcd, const log_t *log);

#endif

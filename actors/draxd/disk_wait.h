/* disk_wait.h: tells storage that waits for its disk from storage that hangs.
 *
 * Killing a process does not end its wait. It only adds a restart and an election to the stall.
 * The process checks itself, because systemd's ProtectProc= can hide it from its supervisor.
 */
#ifndef DRAX_ACTORS_DRAXD_DISK_WAIT_H
#define DRAX_ACTORS_DRAXD_DISK_WAIT_H

#include "broker/stats/stats.h"

/* Whether a thread of this process is in a sync or in an uninterruptible sleep. False if
 * /proc does not tell. Records a wait for /livez, unless `stats` is NULL. */
bool disk_wait_check(stats_t *stats, uint64_t now_ms);

#endif

/* helper_process.h: what makes drax-etcd one of a node's processes.
 *
 * Owns: its settings, its signals, its listening sockets, its memory limit, and what it reports to
 * the supervisor: readiness and heartbeats (watchdog.h). Must not know: what it serves.
 *
 * drax-etcd also runs without draxd's supervisor, as a service with the node's flags. It then
 * reports to the service manager, and has only its own metrics.
 */
#ifndef DRAX_ACTORS_HELPER_PROCESS_H
#define DRAX_ACTORS_HELPER_PROCESS_H

#include "actors/draxd/memory.h"
#include "actors/draxd/watchdog.h"
#include "broker/address.h"
#include "broker/config/config.h"

/* It must not be moved after helper_process_open. */
typedef struct helper_process {
    settings_t settings;
    log_t log;
    stats_etcd_t *stats;                  /* never NULL */
    const stats_t *node_stats;            /* of the whole node; NULL without a supervisor */
    int signal_fd;                        /* for helper_process_stop_requested */
    char gateway[ENDPOINT_BYTES];         /* the ZeroMQ endpoint of its proxy socket */
    int listeners[SETTINGS_ETCD_MAX + 1]; /* one for each --etcd, and then -1; non-blocking */
    uint64_t node_bytes;                  /* the node's memory limit */
    uint64_t memory_bytes; /* its own share; it exits if it uses more than that and its loan */

    /* private */
    stats_etcd_t unshared;
    notify_t notify;
    watchdog_t watchdog;
    memory_t memory;
    uint64_t turn_ms;
    bool reload; /* a SIGHUP has been read and not yet reported */
} helper_process_t;

/* Call this first, before there is any thread. Returns false if the process has to end with
 * `*exit_code`, after --help or --version or because of an error, which has been reported. If
 * the command is SETTINGS_CHECK, only `settings`, `log` and `stats` are valid afterwards. */
bool helper_process_open(helper_process_t *self, int argc, char **argv, int *exit_code);
/* Call this once, when connections are being accepted. */
void helper_process_ready(helper_process_t *self);
/* Call this in every turn, and at helper_process_deadline. Exits the process if it is over its
 * memory limit. */
void helper_process_turn(helper_process_t *self, uint64_t now_ms);
uint64_t helper_process_deadline(const helper_process_t *self);
/* Reads the pending signals. */
bool helper_process_stop_requested(helper_process_t *self);
/* True once after helper_process_stop_requested has read a SIGHUP. */
bool helper_process_reload_requested(helper_process_t *self);

#endif

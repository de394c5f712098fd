/* helper_process.c: see helper_process.h. */
#include "actors/draxd/helper_process.h"

#include <dirent.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "actors/draxd/process.h"
#include "broker/base/minmax.h"
#include "broker/error.h"
#include "broker/keys/keys.h"
#include "broker/keys/local.h"

/* With more connections, counting the open files would delay the clients. */
#define COUNTED_CONNECTIONS_MAX 200u

static const char help[] =
    "drax-etcd serves the etcd v3 API for a Drax node, over gRPC and JSON.\n"
    "draxd starts it when you give --etcd HOST:PORT. If you run the actors as separate\n"
    "services, run drax-etcd as one more, with the same flags.\n"
    "SIGHUP reloads the TLS certificates.\n";

/* Returns false if the process has to end with `*exit_code`. */
static bool settings_read(settings_t *settings, int argc, char **argv, int *exit_code) {
    char detail[512] = "";
    int rc = settings_load_here(settings, argc, argv, detail, sizeof detail);
    if (rc) {
        fprintf(stderr, "drax-etcd: %s\n", detail);
        *exit_code = rc == DRAX_EUSAGE ? EXIT_USAGE : EXIT_CONFIG;
    } else if (settings->command == SETTINGS_HELP) {
        *exit_code = fputs(help, stdout) < 0;
    } else if (settings->command == SETTINGS_VERSION) {
        *exit_code = puts("drax-etcd (Drax) " DRAX_VERSION) < 0;
    } else if ((settings->command != SETTINGS_RUN && settings->command != SETTINGS_CHECK) ||
               !settings->etcd[0]) {
        fputs(help, stderr);
        *exit_code = EXIT_USAGE;
    } else {
        return true;
    }
    return false;
}

/* The counters outlive a restart of this process, but its gauges do not. */
static void stats_open(helper_process_t *self) {
    stats_t *shared = stats_inherit();
    self->node_stats = shared;
    self->stats = shared ? &shared->etcd : &self->unshared;
    metric_set(&self->stats->connections, 0);
    metric_set(&self->stats->streams, 0);
    metric_set(&self->stats->watches, 0);
    metric_set(&self->stats->buffered_bytes, 0);
    metric_set(&self->stats->waiting, 0);
    metric_set(&self->stats->client_expiry_s, 0);
    metric_set(&self->stats->reload_failed, 0);
}

static bool etcd_ports_open(helper_process_t *self) {
    char address[LIMIT_ADDR_BYTES];
    int *fd = self->listeners;
    for (const char *rest = self->settings.etcd, *why; address_next(&rest, address); fd++) {
        *fd = address_listen(address, &why);
        if (*fd < 0) {
            log_error(&self->log, "cannot listen on %s (--etcd): %s", address, why);
            return false;
        }
    }
    *fd = -1;
    return true;
}

bool helper_process_open(helper_process_t *self, int argc, char **argv, int *exit_code) {
    memset(self, 0, sizeof *self);
    *exit_code = EXIT_SOFTWARE;
    if (!process_parent_tie() || !settings_read(&self->settings, argc, argv, exit_code))
        return false;
    if (self->settings.key[0] || self->settings.etcd_key[0])
        keys_core_files_disable();
    self->log = settings_log(&self->settings, "etcd");
    self->stats = &self->unshared;
    if (self->settings.command == SETTINGS_CHECK)
        return true;
    self->signal_fd = process_signals(SIGHUP);
    if (self->signal_fd < 0) {
        log_error(&self->log, "cannot start: %s", strerror(errno));
        return false;
    }
    if (!etcd_ports_open(self)) {
        *exit_code = EXIT_UNAVAILABLE;
        return false;
    }
    process_files_raise();
    (void) prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0); /* as run.c does for the gateway */
    (void) local_endpoint(self->gateway, self->settings.home, PROXY_SOCKET); /* never closed */
    stats_open(self);
    self->notify = notify_open();
    self->watchdog = watchdog_asked();
    self->node_bytes = memory_group_limit("");
    self->memory_bytes = memory_etcd_share(self->node_bytes);
    self->memory = memory_allow(self->memory_bytes, &self->log);
    return true;
}

void helper_process_ready(helper_process_t *self) {
    log_info(&self->log, "serving the etcd API on %s%s", self->settings.etcd,
             self->settings.etcd_cert[0] ? " with TLS" : "");
    /* The supervisor watches a process for hangs only after its first heartbeat. */
    if (self->watchdog.interval_ms)
        notify_beat(&self->notify);
    process_ready_fd(&self->settings);
    notify_state(&self->notify, "READY=1");
}

static void files_count(stats_etcd_t *stats) {
    uint64_t connections = metric_get(&stats->connections), count = 0;
    metric_set(&stats->max_files, (uint64_t) sysconf(_SC_OPEN_MAX));
    DIR *files = connections <= COUNTED_CONNECTIONS_MAX ? opendir("/proc/self/fd") : NULL;
    if (!files)
        return;
    for (const struct dirent *entry; (entry = readdir(files));)
        count += entry->d_name[0] != '.';
    (void) closedir(files);
    metric_set(&stats->other_files, MAX_OF(count, connections) - connections);
}

void helper_process_turn(helper_process_t *self, uint64_t now_ms) {
    stats_actor_t *metrics = &self->stats->process;
    self->turn_ms = now_ms;
    notify_turn(&self->notify);
    watchdog_turn(&self->watchdog, &self->notify, now_ms);
    if (now_ms >= memory_deadline(&self->memory)) {
        self->memory.borrowed = memory_etcd_loan(self->node_bytes, self->node_stats);
        files_count(self->stats);
    }
    memory_turn(&self->memory, now_ms);
    metric_set(&metrics->turn_ms, now_ms);
    metric_set(&metrics->memory_bytes, self->memory.present);
    memory_publish(&self->memory, metrics);
    metric_set(&metrics->memory_most_bytes, self->memory.most + self->memory.borrowed);
}

uint64_t helper_process_deadline(const helper_process_t *self) {
    uint64_t at_ms = self->turn_ms + SUPERVISOR_WAIT_MS;
    uint64_t beat_ms = self->watchdog.interval_ms ? self->watchdog.next_ms : UINT64_MAX;
    uint64_t check_ms = memory_deadline(&self->memory);
    at_ms = MIN_OF(beat_ms, at_ms);
    return MIN_OF(check_ms, at_ms);
}

bool helper_process_stop_requested(helper_process_t *self) {
    int number;
    while ((number = process_signal_next(self->signal_fd)) == SIGHUP)
        self->reload = true;
    if (number)
        notify_state(&self->notify, "STOPPING=1");
    return number != 0;
}

bool helper_process_reload_requested(helper_process_t *self) {
    bool reload = self->reload;
    self->reload = false;
    return reload;
}

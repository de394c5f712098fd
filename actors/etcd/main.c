/* main.c: drax-etcd, the program that runs in the place of `draxd gateway` or `draxd actors` on a
 * node with --etcd. */
#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

#include "actors/draxd/process.h"
#include "actors/draxd/watchdog.h"
#include "actors/etcd/port.h"
#include "actors/etcd/service_tls.h"
#include "actors/etcd/transport/tls/certificates.h"
#include "broker/base/clock.h"
#include "broker/base/minmax.h"
#include "broker/error.h"
#include "broker/keys/local.h"

static const char help[] =
    "drax-etcd is the gateway of a Drax node that serves the etcd v3 API, over gRPC and JSON.\n"
    "draxd, draxd gateway and draxd actors start it when you give --etcd HOST:PORT.\n"
    "It needs no service of its own. If it has one, that service passes its TLS settings to the\n"
    "gateway, and waits to be stopped.\n";

static int certificates_verify(const settings_t *settings, const log_t *log) {
    stats_etcd_t stats = {0};
    if (!settings->etcd_cert[0])
        return 0;
    certificates_t *certificates = certificates_new(settings, log, &stats, clock_wall_ms() / 1000);
    int code = certificates ? 0 : EXIT_CONFIG;
    certificates_destroy(&certificates);
    return code;
}

/* Returns whether that has failed, which is logged unless it had `failed` before. Exiting would not
 * close the port, and the gateway may have the settings itself. */
static bool tls_pass(const settings_t *settings, bool failed, const log_t *log) {
    if (service_tls_save(settings))
        return false;
    if (!failed)
        log_error(log,
                  "cannot write %s in the data directory, so the etcd port may have no TLS: "
                  "give the gateway the TLS settings, and remove this service",
                  SERVICE_TLS_FILE);
    return true;
}

/* Up to 0.5.0, drax-etcd was a process beside the gateway. An operator's supervisor may still start
 * it, and expect readiness and heartbeats. */
static int placeholder_run(settings_t *settings, const log_t *log) {
    char old_socket[LIMIT_PATH_BYTES + sizeof PROXY_SOCKET];
    struct pollfd signals = {.fd = process_signals(0), .events = POLLIN};
    notify_t notify = notify_open();
    watchdog_t watchdog = watchdog_asked();
    bool old_supervisor = getenv(PROCESS_PARENT) != NULL;
    (void) snprintf(old_socket, sizeof old_socket, "%s/" PROXY_SOCKET, settings->home);
    if (old_supervisor || access(old_socket, F_OK) == 0)
        log_error(log, PROCESS_UPGRADED_TEXT);
    else
        log_info(log, "the gateway is serving the etcd API, and takes only TLS settings from here. "
                      "If it has all --etcd settings, this service can be removed");
    if (old_supervisor || signals.fd < 0)
        return EXIT_SOFTWARE;
    /* A broken certificate is passed on too, because the port must then be closed. */
    bool failed = tls_pass(settings, false, log);
    int code = certificates_verify(settings, log); /* so that a rolling restart stops here */
    if (code)
        return code;
    process_ready_fd(settings);
    notify_state(&notify, "READY=1");
    uint64_t wait_ms = watchdog.interval_ms ? watchdog.interval_ms : UINT64_MAX;
    do {
        failed = tls_pass(settings, failed, log); /* the data directory may be new, or emptied */
        notify_turn(&notify);
        watchdog_turn(&watchdog, &notify, clock_now_ms());
    } while (poll(&signals, 1, (int) MIN_OF(wait_ms, SUPERVISOR_WAIT_MS)) <= 0);
    notify_state(&notify, "STOPPING=1");
    return 0;
}

int main(int argc, char **argv) {
    settings_t settings;
    char detail[LIMIT_LOG_LINE_BYTES] = "";
    int rc = settings_load_here(&settings, argc, argv, detail, sizeof detail);
    if (rc) {
        fprintf(stderr, "drax-etcd: %s\n", detail);
        return rc == DRAX_EUSAGE ? EXIT_USAGE : EXIT_CONFIG;
    }
    if (settings.command == SETTINGS_HELP)
        return fputs(help, stdout) < 0;
    if (settings.command == SETTINGS_VERSION)
        return puts("drax-etcd (Drax) " DRAX_VERSION) < 0;
    if (settings.key[0] || settings.etcd_key[0])
        keys_core_files_disable();
    const log_t log = settings_log(&settings, "etcd");
    switch (settings.etcd[0] ? settings.command : SETTINGS_HELP) {
    case SETTINGS_GATEWAY:
        return etcd_port_run(ACTOR_GATEWAY, &settings, &log);
    case SETTINGS_ACTORS:
        return etcd_port_run(RUN_ALL, &settings, &log);
    case SETTINGS_CHECK:
        return certificates_verify(&settings, &log);
    case SETTINGS_RUN:
        return placeholder_run(&settings, &log);
    default:
        fputs(help, stderr);
        return EXIT_USAGE;
    }
}

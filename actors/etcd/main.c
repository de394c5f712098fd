/* main.c: drax-etcd, the program that runs in the place of `draxd gateway` or `draxd actors` on a
 * node with --etcd. */
#include <stdio.h>

#include "actors/draxd/process.h"
#include "actors/etcd/port.h"
#include "actors/etcd/transport/tls/certificates.h"
#include "broker/base/clock.h"
#include "broker/error.h"

static const char help[] =
    "drax-etcd is the gateway of a Drax node that serves the etcd v3 API, over gRPC and JSON.\n"
    "draxd, draxd gateway and draxd actors start it when you give --etcd HOST:PORT.\n"
    "It cannot run as a service of its own: give the gateway all --etcd settings instead.\n";

static int certificates_verify(const settings_t *settings, const log_t *log) {
    stats_etcd_t stats = {0};
    if (!settings->etcd_cert[0])
        return 0;
    certificates_t *certificates = certificates_new(settings, log, &stats, clock_wall_ms() / 1000);
    int code = certificates ? 0 : EXIT_CONFIG;
    certificates_destroy(&certificates);
    return code;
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
    default:
        fputs(help, stderr);
        return EXIT_USAGE;
    }
}

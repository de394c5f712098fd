/* main.c: starts and stops drax-web. The supervisor runs it with the node's flags. */
#include <locale.h>
#include <signal.h>
#include <stdlib.h>
#include <sysexits.h>
#include <unistd.h>

#include "broker/address.h"
#include "broker/keys/keys.h"
#include "broker/log.h"
#include "cli/drax-web/web.h"

#define CALL_TIMEOUT_MS 1000u

static const char help[] =
    "drax-web serves the metrics, health checks and web UI of a Drax node.\n"
    "Do not start it directly. draxd starts it when you give --http HOST:PORT.\n";

static int node_connect(web_t *self) {
    const settings_t *settings = &self->settings;
    char local[LIMIT_ADDR_BYTES];
    address_local(local, settings->addr);
    (void) unsetenv("DRAX_CREDENTIALS"); /* it is for clients; no thread exists yet */
    int error = drax_new(&self->drax, settings->key[0] ? settings->home : local);
    if (error == 0) {
        drax_discovery_set(self->drax, false); /* it reports on its own node only */
        error = drax_timeout_set(self->drax, CALL_TIMEOUT_MS);
    }
    self->collector = error ? NULL : collector_new(self->drax);
    return error || self->collector ? error : DRAX_ERR_NO_MEMORY;
}

static int start_fail(const log_t *log, int error) {
    log_error(log, "cannot start: %s", drax_error_text(error));
    return EX_SOFTWARE;
}

static int address_serve(web_t *self, const char *address, const log_t *log, server_t *out) {
    const char *why;
    int listener = address_listen(address, &why);
    if (listener < 0) {
        log_error(log, "cannot listen on %s (--http): %s", address, why);
        return EX_UNAVAILABLE;
    }
    const bool unguarded = !self->settings.key[0] && !address_loopback(address);
    *out = (server_t){.web = self, .hides_keys = unguarded && !self->settings.open};
    if (!server_start(out, listener))
        return start_fail(log, DRAX_ERR_SYSTEM);
    log_info(log, "serving http://%s/", address);
    if (unguarded && !out->hides_keys && !self->settings.as_etcd)
        log_warning(log, "the node has no --key, so anyone who can reach %s can read all keys",
                    address);
    return EX_OK;
}

/* Each address has its own server and limits, so remote clients cannot crowd out local probes. */
static int serve(web_t *self, const sigset_t *ends) {
    const log_t log = settings_log(&self->settings, "web");
    int error = node_connect(self);
    if (error)
        return start_fail(&log, error);
    server_t servers[SETTINGS_ETCD_MAX] = {0};
    char address[LIMIT_ADDR_BYTES];
    size_t count = 0;
    int code = EX_OK, number;
    for (const char *rest = self->settings.http; code == EX_OK && address_next(&rest, address);)
        code = address_serve(self, address, &log, &servers[count++]);
    if (code == EX_OK && write(self->settings.ready_fd, "\n", 1) == 1)
        (void) sigwait(ends, &number);
    for (size_t i = 0; i < count && servers[i].daemon; i++)
        MHD_stop_daemon(servers[i].daemon);
    return code;
}

int main(int argc, char **argv) {
    web_t self = {.stats = stats_inherit(),
                  .lock = PTHREAD_MUTEX_INITIALIZER,
                  .backups_lock = PTHREAD_MUTEX_INITIALIZER};
    char detail[512];
    int rc = settings_load(&self.settings, argc, argv, detail, sizeof detail);
    if (self.settings.command == SETTINGS_HELP)
        return fputs(help, stdout) < 0;
    if (self.settings.command == SETTINGS_VERSION)
        return puts("drax-web (Drax) " DRAX_VERSION) < 0;
    if (rc || !self.stats || !self.settings.http[0]) {
        fprintf(stderr, "%sIt must be started by draxd " DRAX_VERSION ".\n", help);
        return EX_USAGE;
    }
    if (self.settings.key[0])
        keys_core_files_disable();
    (void) setlocale(LC_CTYPE, "C.UTF-8"); /* for search.h */
    sigset_t ends;
    sigemptyset(&ends);
    sigaddset(&ends, SIGTERM);
    sigaddset(&ends, SIGINT);
    (void) pthread_sigmask(SIG_BLOCK, &ends, NULL);
    int code = serve(&self, &ends);
    json_decref(self.report);
    json_decref(self.changes);
    checkup_reset(&self.checkup);
    collector_destroy(&self.collector);
    drax_destroy(&self.drax);
    return code;
}

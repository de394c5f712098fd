/* draxd.c: the one binary of a node: supervisor, storage, raft or gateway (docs/OPERATING.md). */
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "actors/draxd/accept_loss.h"
#include "actors/draxd/memory.h"
#include "actors/draxd/process.h"
#include "actors/draxd/run.h"
#include "actors/draxd/supervisor.h"
#include "actors/draxd/threads.h"
#include "broker/error.h"

#define NAMES_RETRY_MS 1000
#define NAMES_RETRIES 30u /* then it goes on without: they may be gone for good */

static int text_print(const char *text) {
    return fputs(text, stdout) < 0 || fflush(stdout) != 0 ? EXIT_SOFTWARE : 0;
}

/* Says so in one sentence if a node is to run under a memory limit that is too small for it. */
static bool memory_refuse(const settings_t *settings) {
    bool runs = settings->command != SETTINGS_HELP && settings->command != SETTINGS_VERSION &&
                settings->command != SETTINGS_ACCEPT_LOSS &&
                settings->command != SETTINGS_CONFIRM_RESTORE;
    uint64_t limit = memory_group_limit("");
    uint64_t least = settings->etcd[0] ? memory_least_with_etcd(settings->max_request_bytes)
                                       : memory_least(settings->max_request_bytes);
    if (!runs || limit >= least)
        return false;
    fprintf(stderr,
            "draxd: the memory limit of %llu MiB is too small, because a node needs at least %llu "
            "MiB with %s--max-request %llu.\n",
            (unsigned long long) (limit >> 20),
            (unsigned long long) ((least + (1u << 20) - 1) >> 20),
            settings->etcd[0] ? "--etcd and " : "",
            (unsigned long long) settings->max_request_bytes);
    return true;
}

static int command_run(settings_t *settings) {
    log_t log = {.level = (log_level_t) settings->log_level};
    switch (settings->command) {
    case SETTINGS_HELP:
        return text_print(settings_help());
    case SETTINGS_VERSION:
        return text_print(settings_version());
    case SETTINGS_STORAGE:
        log.actor = actor_name(ACTOR_STORAGE);
        return run_actor(ACTOR_STORAGE, settings, &log);
    case SETTINGS_RAFT:
        log.actor = actor_name(ACTOR_RAFT);
        return run_actor(ACTOR_RAFT, settings, &log);
    case SETTINGS_GATEWAY:
        log.actor = actor_name(ACTOR_GATEWAY);
        return run_actor(ACTOR_GATEWAY, settings, &log);
    case SETTINGS_ACTORS:
        log.actor = THREADS_NAME;
        return threads_run(settings, &log);
    case SETTINGS_ACCEPT_LOSS:
    case SETTINGS_CONFIRM_RESTORE:
        return accept_loss_run(settings);
    case SETTINGS_RUN:
        break;
    }
    log.actor = actor_name(ACTOR_SUPERVISOR);
    return supervisor_run(settings, &log);
}

/* Which one of its list a node is cannot be known before names can be looked up and the network is
 * there, as in the first seconds of a machine. False: it was asked to stop meanwhile. */
static bool names_wait(void) {
    static const log_t log = {.level = LOG_LEVEL_INFO, .actor = "supervisor"};
    static bool told;
    struct pollfd signals = {.fd = process_signals(0), .events = POLLIN};
    if (!told)
        log_warning(&log, "waiting: no --peer entry resolves to an address of this machine yet "
                          "(use --addr to choose where to listen)");
    told = true;
    bool stopped = poll(&signals, 1, NAMES_RETRY_MS) > 0;
    close(signals.fd);
    return !stopped;
}

int main(int argc, char **argv) {
    settings_t settings;
    char detail[512] = "";
    int rc = settings_load(&settings, argc, argv, detail, sizeof detail);
    for (unsigned i = 0; settings.unplaced && i < NAMES_RETRIES; i++) {
        if (i > 0 && !names_wait())
            return 0;
        rc = settings_load_here(&settings, argc, argv, detail, sizeof detail);
    }
    if (rc) {
        fprintf(stderr, "draxd: %s\n", detail[0] ? detail : error_text(rc));
        if (rc == DRAX_EUSAGE)
            fputs("Try 'draxd --help'.\n", stderr);
        return rc == DRAX_EUSAGE ? EXIT_USAGE : EXIT_CONFIG;
    }
    return memory_refuse(&settings) ? EXIT_CONFIG : command_run(&settings);
}

/* draxd.c: the one binary of a node: supervisor, storage, raft or gateway (DRAXD.md). */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "actors/draxd/accept_loss.h"
#include "actors/draxd/as_etcd.h"
#include "actors/draxd/check.h"
#include "actors/draxd/child_exec.h"
#include "actors/draxd/memory.h"
#include "actors/draxd/process.h"
#include "actors/draxd/run.h"
#include "actors/draxd/start.h"
#include "broker/base/clock.h"
#include "broker/error.h"
#include "broker/keys/keys.h"
#include "broker/text/etcd_terms.h"

#define NAMES_RETRY_MS 1000
#define NAMES_RETRIES 30u /* then it goes on without: they may be gone for good */
#define NAMES_WAIT_MS 120000u /* for all tries together, if no name server responds */

/* The exit code of a command that has printed its result. */
static int printed_code(void) {
    return fflush(stdout) != 0 || ferror(stdout) ? EXIT_SOFTWARE : 0;
}

/* Says why draxd cannot start. A reader of JSON logs must get that as JSON too. */
static void refusal_print(const settings_t *settings, const char *text) {
    const log_t log = settings_log(settings, actor_name(ACTOR_SUPERVISOR));
    char reworded[LIMIT_LOG_LINE_BYTES];
    if (settings->log_json)
        log_error(&log, "%s", text);
    else
        fprintf(stderr, "draxd: %s\n",
                settings->as_etcd ? etcd_terms(reworded, sizeof reworded, text) : text);
}

/* Loading stops at the first bad flag, which `detail` names. A command line that was written for
 * etcd has many, and its author should not have to find them one by one. */
static void etcd_flags_print(const settings_t *settings, char *const *argv, const char *detail) {
    char text[512];
    for (size_t i = 1; argv[i]; i++)
        if (settings_etcd_flag(argv[i], text, sizeof text) && strcmp(text, detail) != 0)
            refusal_print(settings, text);
}

/* Says so in one sentence if a node is to run under a memory limit that is too small for it. */
static bool memory_refuse(const settings_t *settings) {
    bool runs = settings->command != SETTINGS_HELP && settings->command != SETTINGS_VERSION &&
                settings->command != SETTINGS_ACCEPT_LOSS &&
                settings->command != SETTINGS_CONFIRM_RESTORE &&
                settings->command != SETTINGS_SET_ASIDE && settings->command != SETTINGS_ENDPOINT;
    uint64_t limit = memory_group_limit("");
    uint64_t least = settings->etcd[0] ? memory_least_with_etcd(settings->max_request_bytes)
                                       : memory_least(settings->max_request_bytes);
    if (!runs || limit >= least)
        return false;
    char text[256];
    snprintf(text, sizeof text,
             "the memory limit of %llu MiB is too small, because a node needs at least %llu MiB "
             "with %s--max-request %llu.",
             (unsigned long long) (limit >> 20),
             (unsigned long long) ((least + (1u << 20) - 1) >> 20),
             settings->etcd[0] ? "--etcd and " : "",
             (unsigned long long) settings->max_request_bytes);
    refusal_print(settings, text);
    return true;
}

/* With --etcd, this process becomes drax-etcd, so that draxd needs no TLS or HTTP library. */
static int gateway_run(actor_t actor, settings_t *settings, char **argv, const log_t *log) {
    char path[PATH_MAX];
    if (!settings->etcd[0])
        return run_actor(actor, settings, NULL);
    if (child_program_find(actor, path)) {
        argv[0] = path;
        (void) execv(path, argv);
    }
    log_error(log, "--etcd needs %s: %s", path, strerror(errno));
    return EXIT_CONFIG;
}

static int command_run(settings_t *settings, const as_etcd_t *etcd, char **argv) {
    log_t log = settings_log(settings, actor_name(ACTOR_SUPERVISOR));
    switch (settings->command) {
    case SETTINGS_HELP:
        if (settings->as_etcd)
            settings_etcd_help(stdout);
        else
            settings_help(stdout);
        return printed_code();
    case SETTINGS_VERSION:
        if (settings->as_etcd)
            printf("etcd Version: %s\n", settings->etcd_version);
        fputs(settings_version(), stdout);
        return printed_code();
    case SETTINGS_STORAGE:
        return run_actor(ACTOR_STORAGE, settings, NULL);
    case SETTINGS_RAFT:
        return run_actor(ACTOR_RAFT, settings, NULL);
    case SETTINGS_GATEWAY:
        return gateway_run(ACTOR_GATEWAY, settings, argv, &log);
    case SETTINGS_ACTORS:
        return gateway_run(RUN_ALL, settings, argv, &log);
    case SETTINGS_ACCEPT_LOSS:
    case SETTINGS_CONFIRM_RESTORE:
    case SETTINGS_SET_ASIDE:
    case SETTINGS_ENDPOINT:
        return accept_loss_run(settings);
    case SETTINGS_CHECK:
        return check_run(settings, &log);
    case SETTINGS_RUN:
        break;
    }
    return start_run(settings, etcd, &log);
}

/* For warnings about the settings, which appear at every log level. */
static log_t warnings_log(const settings_t *settings) {
    log_t log = settings_log(settings, actor_name(ACTOR_SUPERVISOR));
    log.level = LOG_LEVEL_WARNING;
    return log;
}

/* Only the supervisor acts on these settings, so they do nothing for an actor that runs alone. */
static void ignored_warn(const settings_t *settings, const log_t *log) {
    bool single = settings->command == SETTINGS_STORAGE || settings->command == SETTINGS_RAFT ||
                  settings->command == SETTINGS_GATEWAY;
    if ((single || settings->command == SETTINGS_ACTORS) && settings->http[0])
        log_warning(log, "--http is ignored, because only draxd's own supervisor starts drax-web");
    if (single && settings->threads)
        log_warning(log, "--actors threads is ignored by a single actor: run draxd actors instead");
}

/* The children of a supervisor have its environment, and need not repeat its warnings. */
static void settings_warn(const settings_t *settings) {
    const log_t log = warnings_log(settings);
    if (settings->command == SETTINGS_HELP || settings->command == SETTINGS_VERSION ||
        getenv(PROCESS_PARENT))
        return;
    settings_variables_warn(settings, &log);
    settings_home_warn(settings, &log);
    ignored_warn(settings, &log);
}

/* Which one of its list a node is cannot be known before names can be looked up and the network is
 * there, as in the first seconds of a machine. False: it was asked to stop meanwhile. */
static bool names_wait(const settings_t *settings) {
    const log_t log = warnings_log(settings);
    static bool told;
    struct pollfd signals = {.fd = process_signals(0), .events = POLLIN};
    if (!told)
        log_warning(&log, "waiting: --peer does not show this machine's address yet, because no "
                          "entry resolves to it or there is no route "
                          "(use --addr to choose where to listen)");
    told = true;
    bool stopped = poll(&signals, 1, NAMES_RETRY_MS) > 0;
    close(signals.fd);
    return !stopped;
}

int main(int argc, char **argv) {
    settings_t settings;
    as_etcd_t etcd;
    char detail[LIMIT_LOG_LINE_BYTES] = "";
    char *const *etcd_words = as_etcd_words(argv);
    int rc = etcd_words ? as_etcd_load(&etcd, &settings, etcd_words, detail, sizeof detail)
                        : settings_load(&settings, argc, argv, detail, sizeof detail);
    settings_warn(&settings);
    unsigned tries = settings.command == SETTINGS_CHECK ? 1 : NAMES_RETRIES;
    uint64_t wait_ms = settings_follows_name(&settings) ? SETTINGS_NAME_WAIT_MS : NAMES_WAIT_MS;
    uint64_t end_ms = clock_now_ms() + wait_ms;
    for (unsigned i = 0; settings.unplaced && i < tries && clock_now_ms() < end_ms; i++) {
        if (i > 0 && !names_wait(&settings))
            return 0;
        rc = settings_load_here(&settings, argc, argv, detail, sizeof detail);
    }
    if (!rc && settings.as_etcd && !etcd_words && !getenv(PROCESS_PARENT)) {
        snprintf(detail, sizeof detail, "--as-etcd is internal: run draxd etcd instead");
        rc = DRAX_EUSAGE;
    }
    if (!rc && settings.layout_given && !getenv(PROCESS_PARENT)) {
        snprintf(detail, sizeof detail, "the setting outer-dir is internal: do not set it");
        rc = DRAX_EUSAGE;
    }
    if (rc) {
        refusal_print(&settings, detail[0] ? detail : error_text(rc));
        if (rc == DRAX_EUSAGE && !etcd_words)
            etcd_flags_print(&settings, argv, detail);
        if (rc == DRAX_EUSAGE && !etcd_words && !settings.log_json)
            fputs("Try 'draxd --help'.\n", stderr);
        if (rc == DRAX_ENOTFOUND)
            return EXIT_UNAVAILABLE; /* so that systemd tries again */
        return rc == DRAX_EUSAGE ? EXIT_USAGE : EXIT_CONFIG;
    }
    if (settings.key[0])
        keys_core_files_disable();
    if (memory_refuse(&settings))
        return EXIT_CONFIG;
    return command_run(&settings, etcd_words ? &etcd : NULL, argv);
}

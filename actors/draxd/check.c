/* check.c: see check.h. Each check returns 0 or an exit code. */
#include "actors/draxd/check.h"

#include <errno.h>
#include <libgen.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "actors/draxd/child_exec.h"
#include "actors/draxd/process.h"
#include "store/home/etcd_data.h"
#include "store/home/keyed.h"

/* Whether `path` is a directory that this user can write to or create. Sets errno if not. */
static bool directory_usable(const char *path) {
    char copy[LIMIT_PATH_BYTES], *at = copy;
    struct stat status;
    snprintf(copy, sizeof copy, "%s", path);
    for (; stat(at, &status) != 0; at = dirname(at))
        if (errno != ENOENT)
            return false;
    errno = ENOTDIR;
    return S_ISDIR(status.st_mode) && access(at, R_OK | W_OK | X_OK) == 0;
}

static int home_check(const settings_t *settings, const log_t *log) {
    char detail[LIMIT_LOG_LINE_BYTES];
    if (home_etcd_data_check(settings->home, detail, sizeof detail) != 0) {
        log_error(log, "%s", detail);
        return EXIT_CONFIG;
    }
    if (directory_usable(settings->home))
        return 0;
    log_error(log, "cannot use the data directory %s: %s", settings->home, strerror(errno));
    return EXIT_CANTCREAT;
}

/* Whether the node could create its cluster secret file. Sets errno if not. */
static bool key_creatable(const settings_t *settings) {
    char copy[LIMIT_PATH_BYTES];
    snprintf(copy, sizeof copy, "%s", settings->key);
    const char *directory = dirname(copy);
    return strcmp(directory, settings->home) == 0 || access(directory, W_OK | X_OK) == 0;
}

static int key_check(const settings_t *settings, const log_t *log) {
    char detail[LIMIT_LOG_LINE_BYTES];
    bool creates = false;
    if (home_keys_check(settings, &creates, detail, sizeof detail) != 0)
        log_error(log, "%s", detail);
    else if (creates && !key_creatable(settings))
        log_error(log, "cannot create %s: %s", settings->key, strerror(errno));
    else
        return 0;
    return EXIT_CONFIG;
}

static int program_check(actor_t child, char path[PATH_MAX], const log_t *log) {
    if (child_program_find(child, path))
        return 0;
    log_error(log, "%s needs %s: %s", child == CHILD_WEB ? "--http" : "--etcd", path,
              strerror(errno));
    return EXIT_CONFIG;
}

/* Only drax-etcd can read certificates. It gets the same command line, and logs what is wrong. */
static int etcd_check(const settings_t *settings, char *const *argv, const log_t *log) {
    char path[PATH_MAX];
    int code = program_check(ACTOR_GATEWAY, path, log), status = 0;
    if (code || !settings->etcd_cert[0])
        return code;
    pid_t pid;
    int error = posix_spawn(&pid, path, NULL, NULL, argv, environ);
    if (error == 0 && waitpid(pid, &status, 0) != pid)
        error = errno;
    if (error)
        log_error(log, "cannot run %s: %s", path, strerror(error));
    return error || !WIFEXITED(status) ? EXIT_SOFTWARE : WEXITSTATUS(status);
}

int check_files(const settings_t *settings, const log_t *log) {
    char path[PATH_MAX];
    const char *const files[] = {settings->etcd_cert, settings->etcd_key, settings->etcd_ca};
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        if (files[i][0] && access(files[i], R_OK) != 0) {
            log_error(log, "cannot read %s: %s", files[i], strerror(errno));
            return EXIT_CONFIG;
        }
    }
    int code = settings->http[0] ? program_check(CHILD_WEB, path, log) : 0;
    if (!code && settings->etcd[0])
        code = program_check(ACTOR_GATEWAY, path, log);
    return code ? code : key_check(settings, log);
}

static int summary_print(const settings_t *settings) {
    char peers[LIMIT_PEERS_BYTES];
    settings_peers(settings, peers);
    const char *const rows[][2] = {
        {"home", settings->home},
        {"addr", settings->addr},
        {"advertise", settings->advertise},
        {"raft-addr", settings->raft_addr},
        {"raft-advertise", settings->raft_advertise},
        {"peer", peers[0] ? peers : "none: a new node bootstraps a single-node cluster"},
        {"key", settings->key[0] ? settings->key : "none: no encryption and no authentication"},
        {"http", settings->http[0] ? settings->http : "off"},
        {"etcd", settings->etcd[0] ? settings->etcd : "off"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        printf("%-16s%s\n", rows[i][0], rows[i][1]);
    puts("the configuration is valid");
    return fflush(stdout) == 0 ? 0 : EXIT_SOFTWARE;
}

/* Only a warning, because a start is refused only if such a peer responds or is a member. */
static void reach_check(const settings_t *settings, const log_t *log) {
    char advice[SETTINGS_ADVICE_BYTES];
    if (settings_loopback_only(settings) &&
        settings_peers_reach(settings, advice) == REACH_IMPOSSIBLE)
        log_warning(log, "%s", advice);
}

int check_run(const settings_t *settings, char *const *argv, const log_t *log) {
    char path[PATH_MAX];
    int codes[4];
    reach_check(settings, log);
    codes[0] = settings->http[0] ? program_check(CHILD_WEB, path, log) : 0;
    codes[1] = home_check(settings, log);
    codes[2] = key_check(settings, log);
    codes[3] = settings->etcd[0] ? etcd_check(settings, argv, log) : 0;
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++)
        if (codes[i])
            return codes[i];
    return summary_print(settings);
}

#include "actors/draxd/child_exec.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "actors/draxd/process.h"
#include "actors/draxd/threads.h"
#include "actors/draxd/watchdog.h"

#define ARGV_WORDS 72

/* Whether the dynamic loader was run as the program, as the archive's launcher does. In that case
 * /proc/self/exe is the loader, and argv[0] is the launcher's absolute path. */
static bool started_by_loader(void) {
    return getauxval(AT_BASE) == 0 && program_invocation_name[0] == '/';
}

static const char *own_path(void) {
    return started_by_loader() ? program_invocation_name : (const char *) getauxval(AT_EXECFN);
}

int child_program_open(void) {
    const char *path = own_path();
    return path ? open(path, O_PATH | O_CLOEXEC) : -1;
}

bool child_program_find(actor_t actor, char out[PATH_MAX]) {
    char own[PATH_MAX];
    const char *path = own_path();
    snprintf(out, PATH_MAX, "%s/drax-%s", path && realpath(path, own) ? dirname(own) : "/usr/bin",
             child_name(actor));
    return access(out, X_OK) == 0;
}

const char *child_name(actor_t actor) {
    return actor == CHILD_WEB      ? "web"
           : actor == CHILD_ETCD   ? "etcd"
           : actor == CHILD_ACTORS ? THREADS_NAME
                                   : actor_name(actor);
}

bool child_is_program(actor_t actor) {
    return actor == CHILD_WEB || actor == CHILD_ETCD;
}

static _Noreturn void program_exec(const child_exec_t *self, const char **argv) {
    argv[0] = strrchr(self->path, '/') + 1;
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == self->parent)
        (void) execv(self->path, (char *const *) argv);
    log_error(self->log, "cannot run %s: %s", self->path, strerror(errno));
    _exit(EXIT_SOFTWARE);
}

static void flag_add(const char **argv, const char *flag, const char *value) {
    while (*argv)
        argv++;
    if (value[0]) {
        argv[0] = flag;
        argv[1] = value;
    }
}

void child_exec(const child_exec_t *self) {
    const settings_t *settings = self->settings;
    char peers[LIMIT_PEERS_BYTES];
    settings_peers(settings, peers);
    char max_request[32], quota[32] = "", election_timeout[16] = "", ready[16], parent[32];
    snprintf(max_request, sizeof max_request, "%llu",
             (unsigned long long) settings->max_request_bytes);
    if (settings->quota_bytes)
        snprintf(quota, sizeof quota, "%llu", (unsigned long long) settings->quota_bytes);
    if (settings->election_timeout_ms)
        snprintf(election_timeout, sizeof election_timeout, "%ums", settings->election_timeout_ms);
    char history[32] = "", history_age[16], power_loss_wait[16] = "", token_ttl[16] = "";
    char progress[16] = "", txn_ops[16] = "", group_commit[16];
    snprintf(group_commit, sizeof group_commit, "%ums", settings->group_commit_ms);
    if (settings->etcd[0]) {
        snprintf(token_ttl, sizeof token_ttl, "%us", settings->etcd_token_ttl_s);
        snprintf(progress, sizeof progress, "%ums", settings->etcd_progress_ms);
        snprintf(txn_ops, sizeof txn_ops, "%u", settings->max_txn_ops);
    }
    if (settings->history_size_given) /* as a flag, the default would become an upper bound */
        snprintf(history, sizeof history, "%llu", (unsigned long long) settings->history_bytes);
    snprintf(history_age, sizeof history_age, "%ums", settings->history_age_ms);
    if (settings->power_loss_wait_ms == UINT32_MAX)
        strcpy(power_loss_wait, "forever");
    else if (settings->power_loss_wait_ms)
        snprintf(power_loss_wait, sizeof power_loss_wait, "%ums", settings->power_loss_wait_ms);
    snprintf(ready, sizeof ready, "%d", self->ready_fd);
    snprintf(parent, sizeof parent, "%lld", (long long) self->parent);
    /* All settings are passed as flags, because flags override the environment and the file. */
    const char *argv[ARGV_WORDS] = {
        "draxd",         child_name(self->actor),
        "--home",        settings->home,
        "--addr",        settings->addr,
        "--raft-addr",   settings->raft_addr,
        "--max-request", max_request,
        "--log-level",   log_level_name((log_level_t) settings->log_level),
        "--ready-fd",    ready};
    /* As a flag, a default on loopback would be taken for a tunnel. */
    if (settings->tunnel || strcmp(settings->advertise, settings->addr) != 0)
        flag_add(argv, "--advertise", settings->advertise);
    if (settings->tunnel || strcmp(settings->raft_advertise, settings->raft_addr) != 0)
        flag_add(argv, "--raft-advertise", settings->raft_advertise);
    flag_add(argv, "--log-format", settings->log_json ? "json" : "text");
    flag_add(argv, "--peer", peers);
    flag_add(argv, "--key", settings->key);
    flag_add(argv, "--quota", quota);
    flag_add(argv, "--history-size", history);
    flag_add(argv, "--history-age", history_age);
    flag_add(argv, "--history-previous", settings->history_previous ? "on" : "off");
    flag_add(argv, "--election-timeout", election_timeout);
    flag_add(argv, "--group-commit", group_commit);
    flag_add(argv, "--power-loss-wait", power_loss_wait);
    flag_add(argv, "--witness-dir", settings->witness_dir[0] ? settings->witness_dir : "none");
    flag_add(argv, "--http", settings->http);
    flag_add(argv, "--http-host", settings->http_host);
    flag_add(argv, "--etcd", settings->etcd);
    flag_add(argv, "--etcd-advertise", settings->etcd_advertise);
    flag_add(argv, "--etcd-cert", settings->etcd_cert);
    flag_add(argv, "--etcd-key", settings->etcd_key);
    flag_add(argv, "--etcd-ca", settings->etcd_ca);
    flag_add(argv, "--etcd-client-cert-auth", settings->etcd_client_cert_auth ? "on" : "off");
    flag_add(argv, "--etcd-token-ttl", token_ttl);
    flag_add(argv, "--etcd-progress-interval", progress);
    flag_add(argv, "--etcd-version", settings->etcd[0] ? settings->etcd_version : "");
    flag_add(argv, "--max-txn-ops", txn_ops);
    assert(!argv[ARGV_WORDS - 1]);
    static const char *const variables[] = {
        "NOTIFY_SOCKET",       "WATCHDOG_USEC",         "WATCHDOG_PID",        "DRAX_HOME",
        "DRAX_ADDR",           "DRAX_RAFT_ADDR",        "DRAX_ADVERTISE",      "DRAX_PEER",
        "DRAX_RAFT_ADVERTISE", "DRAX_CONFIG",           "DRAX_MAX_REQUEST",    "DRAX_LOG_LEVEL",
        "DRAX_QUOTA",          "DRAX_ELECTION_TIMEOUT", "DRAX_POWER_LOSS_WAIT"};
    for (size_t i = 0; i < sizeof variables / sizeof variables[0]; i++)
        unsetenv(variables[i]);
    if (setenv(PROCESS_PARENT, parent, 1) != 0 ||
        (self->beats && watchdog_ask(self->beats, SUPERVISOR_HUNG_MS) != 0))
        _exit(EXIT_SOFTWARE);
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    /* A terminal's Ctrl-C is for the supervisor, which stops its children in order. */
    setpgid(0, 0);
    if (child_is_program(self->actor))
        program_exec(self, argv + 1);
    (void) execv(started_by_loader() ? own_path() : "/proc/self/exe", (char *const *) argv);
    (void) fexecve(self->program_fd, (char *const *) argv, environ);
    log_error(self->log, "cannot run draxd as %s: %s", argv[1], strerror(errno));
    _exit(EXIT_SOFTWARE);
}

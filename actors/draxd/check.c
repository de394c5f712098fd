/* check.c: see check.h. Each check returns 0 or an exit code. */
#include "actors/draxd/check.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "actors/draxd/child_exec.h"
#include "actors/draxd/process.h"
#include "broker/address.h"
#include "broker/error.h"
#include "store/home/claim.h"
#include "store/home/mounts.h"
#include "store/home/owner.h"
#include "store/home/prepare.h"
#include "store/home/takeover.h"

/* Whether `path` is a directory that this user can write to or create. Sets errno if not. */
static bool directory_usable(const char *path) {
    char copy[LIMIT_PATH_BYTES], *at = copy;
    struct stat status;
    snprintf(copy, sizeof copy, "%s", path);
    for (; stat(at, &status) != 0; at = dirname(at))
        if (errno != ENOENT)
            return false;
    errno = ENOTDIR;
    return S_ISDIR(status.st_mode) && faccessat(AT_FDCWD, at, R_OK | W_OK | X_OK, AT_EACCESS) == 0;
}

static bool is_start(const check_t *self) {
    return self->settings->command == SETTINGS_RUN;
}

/* For a name that the node uses even if somebody else has created it. */
static bool entry_usable(const check_t *self, const char *name) {
    const layout_path_t path = layout_path(self->settings->home, name);
    if (layout_is_link(AT_FDCWD, path.text))
        return true; /* a killed node has left it, and its target may have been replaced since */
    if (faccessat(AT_FDCWD, path.text, R_OK | W_OK, AT_EACCESS) == 0 || errno == ENOENT)
        return true;
    log_error(self->log, "cannot use %s: %s", path.text, strerror(errno));
    return false;
}

/* member may be a link to a volume that is not mounted, and that has the store. */
static bool member_reachable(const check_t *self) {
    const layout_path_t path = layout_path(self->settings->home, ETCD_MEMBER_NAME);
    struct stat status;
    if (lstat(path.text, &status) != 0 || stat(path.text, &status) == 0)
        return entry_usable(self, ETCD_MEMBER_NAME);
    log_error(self->log, "cannot follow the link %s: %s", path.text, strerror(errno));
    return false;
}

static int home_check(const check_t *self) {
    char detail[LIMIT_LOG_LINE_BYTES];
    const char *home = self->settings->home;
    if (self->plan.directory == DIRECTORY_REFUSE)
        return process_refusal(home_survey_check(self->survey, detail, sizeof detail), detail,
                               self->log);
    int rc = home_mount_check(self->settings, self->survey, detail, sizeof detail);
    if (rc)
        return process_refusal(rc, detail, self->log);
    /* A member has all its files, so it can start even if it cannot create another one. */
    if (is_start(self) && self->survey->kind == HOME_MEMBER)
        return 0;
    if (self->plan.directory == DIRECTORY_NEST && !member_reachable(self))
        return EXIT_CANTCREAT;
    if (directory_usable(home))
        return entry_usable(self, "lock") && entry_usable(self, "run") ? 0 : EXIT_CANTCREAT;
    (void) owner_home_refuse(errno, home, home, detail, sizeof detail);
    log_error(self->log, "%s", detail);
    return EXIT_CANTCREAT;
}

static int secret_check(const check_t *self) {
    char detail[LIMIT_LOG_LINE_BYTES];
    if (self->plan.directory == DIRECTORY_REFUSE && self->plan.secret != SECRET_LOAD)
        return 0; /* what the node needs depends on its directory */
    int rc = home_secret_check(self->settings, self->plan.secret, detail, sizeof detail);
    return process_refusal(rc, detail, self->log);
}

static int access_check(const check_t *self) {
    char detail[LIMIT_LOG_LINE_BYTES];
    if (self->plan.secret == SECRET_REFUSE_NOT_GIVEN)
        return 0; /* --open would not help */
    int rc = home_access_check(self->settings, self->plan.access, detail, sizeof detail);
    return process_refusal(rc, detail, self->log);
}

static int program_check(actor_t child, char path[PATH_MAX], const log_t *log) {
    if (child_program_find(child, path))
        return 0;
    log_error(log, "%s needs %s: %s", child == CHILD_WEB ? "--http" : "--etcd", path,
              strerror(errno));
    return EXIT_CONFIG;
}

static int web_check(const check_t *self) {
    char path[PATH_MAX];
    return self->settings->http[0] ? program_check(CHILD_WEB, path, self->log) : 0;
}

/* Only drax-etcd, at `path`, can read certificates. It logs what is wrong with them. */
static int certificates_check(const check_t *self, const char *path) {
    settings_t settings = *self->settings;
    if (is_start(self))
        settings.log_level = LOG_LEVEL_ERROR; /* the gateway will log the warnings */
    (void) signal(SIGCHLD, SIG_DFL);          /* if it is ignored, waitpid gets no status */
    const pid_t parent = getpid(), pid = fork();
    if (pid == 0)
        child_exec(&(child_exec_t){.settings = &settings,
                                   .log = self->log,
                                   .actor = ACTOR_GATEWAY,
                                   .only_checks = true,
                                   .program_fd = -1,
                                   .path = path,
                                   .parent = parent});
    int status;
    if (pid < 0 || waitpid(pid, &status, 0) != pid)
        log_error(self->log, "cannot run %s: %s", path, strerror(errno));
    else if (WIFSIGNALED(status))
        log_error(self->log, "%s was ended by signal %d", path, WTERMSIG(status));
    else
        return WEXITSTATUS(status);
    return EXIT_SOFTWARE;
}

static int etcd_check(const check_t *self) {
    char path[PATH_MAX];
    if (!self->settings->etcd[0])
        return 0;
    int code = program_check(ACTOR_GATEWAY, path, self->log);
    return code || !self->settings->etcd_cert[0] ? code : certificates_check(self, path);
}

static bool takes_over(const check_t *self) {
    return self->plan.directory == DIRECTORY_TAKE_OVER;
}

static int takeover_check(const check_t *self) {
    char detail[LIMIT_LOG_LINE_BYTES];
    if (!takes_over(self) || home_takeover_check(self->settings, detail, sizeof detail) == 0)
        return 0;
    return process_refusal(DRAX_ECONFIG, detail, self->log);
}

static bool can_listen(const check_t *self, const char *flag, const char *address) {
    /* A new node may have a socket in its data directory, which does not exist yet. */
    if (address_is_path(address) && !takes_over(self))
        return true;
    errno = 0;
    const char *why =
        address_is_path(address) ? address_path_probe(address) : address_probe(address);
    if (why)
        log_error(self->log, "cannot listen on %s (%s): %s%s", address, flag, why,
                  address_taken_advice(address, errno));
    return !why;
}

/* For `addr` or `raft_addr`. ZeroMQ also binds interfaces by name, so a name need not resolve. */
static bool can_bind(const check_t *self, const char *address) {
    errno = 0;
    const char *why = settings_portless(self->settings) ? NULL : address_probe(address);
    const int error = errno;
    if (!why || (!address_numeric(address) && error != EADDRINUSE))
        return true;
    if (address == self->settings->addr)
        log_error(self->log, "cannot listen on %s (--addr): %s%s", address, why,
                  address_bind_advice(address, error));
    else
        log_error(self->log, "cannot listen on %s: %s" ADDRESS_RAFT_ADVICE, address, why);
    return false;
}

/* Only for a takeover and a first start. At a restart, the last actors may still have the ports. */
static int ports_check(const check_t *self) {
    const settings_t *settings = self->settings;
    if (!is_start(self) || (home_has_run(settings->home) && !takes_over(self)))
        return 0;
    bool usable = can_bind(self, settings->addr) && can_bind(self, settings->raft_addr);
    char address[LIMIT_ADDR_BYTES];
    for (const char *rest = settings->http; usable && address_next(&rest, address);)
        usable = can_listen(self, "--http", address);
    for (const char *rest = settings->etcd; usable && address_next(&rest, address);)
        usable = can_listen(self, "--etcd", address);
    return usable ? 0 : EXIT_UNAVAILABLE;
}

static int (*const checks[])(const check_t *) = {
    web_check, home_check, secret_check, access_check, etcd_check, takeover_check, ports_check};

int check_start(const check_t *self) {
    int code = 0;
    for (size_t i = 0; code == 0 && i < sizeof checks / sizeof *checks; i++)
        code = checks[i](self);
    return code;
}

/* ---- check-config ---- */

/* packaging/restart searches for "enables" and "refuses". */
static const char *access_text(const check_t *self) {
    char address[LIMIT_ADDR_BYTES];
    if (self->plan.access == ACCESS_SECURING)
        return "the next start enables authentication, or fails if there are other members";
    if (self->plan.access != ACCESS_SECURED)
        return self->settings->open ? "anybody who can connect" : "every user of this machine";
    if (!settings_etcd_unguarded(self->settings, address))
        return "credentials";
    return settings_etcd_protocols(self->settings, address).guests
               ? "credentials; the etcd port admits anybody while its logins are off"
               : "credentials; the etcd port refuses other machines while its logins are off";
}

static int summary_print(const check_t *self) {
    const settings_t *settings = self->settings;
    char peers[LIMIT_PEERS_BYTES];
    settings_peers(settings, peers);
    const char *alone = settings->existing ? "none: a new node waits, because of --existing"
                                           : "none: a new node bootstraps a single-node cluster";
    const char *const rows[][2] = {
        {"home", settings->home},
        {"addr", settings->addr},
        {"advertise", settings->advertise},
        {"raft-addr", settings->raft_addr},
        {"raft-advertise", settings->raft_advertise},
        {"peer", peers[0] ? peers : alone},
        {"key", settings->key[0] ? settings->key : "none: no encryption and no authentication"},
        {"access", access_text(self)},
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

int check_run(const settings_t *settings, const log_t *log) {
    const start_facts_t facts = start_facts(settings);
    const check_t self = {settings, &facts.home, start_plan(&facts), log};
    int first = 0;
    reach_check(settings, log);
    for (size_t i = 0; i < sizeof checks / sizeof *checks; i++) {
        int code = checks[i](&self);
        first = first ? first : code;
    }
    return first ? first : summary_print(&self);
}

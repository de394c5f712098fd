#include "actors/draxd/process.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "broker/error.h"
#include "store/home/claim.h"
#include "store/home/owner.h"

int process_refusal(int rc, const char *detail, const log_t *log) {
    if (rc == 0)
        return 0;
    log_error(log, "%s", detail);
    if (rc == DRAX_ECORRUPT) /* the identity, which no restart repairs */
        return EXIT_CONFIG;
    if (rc == DRAX_EAGAIN) /* another program is at work in the data directory */
        return EXIT_UNAVAILABLE;
    return rc == DRAX_EIO || rc == DRAX_ENOSPC ? EXIT_CANTCREAT : process_exit_code(rc);
}

int process_home_make(settings_t *settings, home_anchor_t *anchor, const log_t *log) {
    char detail[LIMIT_LOG_LINE_BYTES];
    int rc = home_make(settings->home, detail, sizeof detail);
    if (rc == 0) {
        settings_layout_resolve(settings);
        rc = home_anchor_open(anchor, settings->home, detail, sizeof detail);
    }
    return process_refusal(rc, detail, log);
}

int process_home(const settings_t *settings, const log_t *log) {
    if (chdir(settings->home) != 0) {
        log_error(log, "cannot use the data directory %s: %s", settings->home, strerror(errno));
        return EXIT_CANTCREAT;
    }
    const layout_t layout = settings_layout(settings);
    if (!getenv(PROCESS_PARENT))
        owner_warn(&layout, log);
    return 0;
}

int process_lock(const char *name, const settings_t *settings, const log_t *log) {
    char detail[LIMIT_PATH_BYTES + 128];
    int fd; /* held until the process ends */
    int rc = home_lock(&fd, settings->home, name, detail, sizeof detail);
    return process_refusal(rc, detail, log);
}

int process_lock_actor(actor_t actor, const settings_t *settings, const log_t *log) {
    char name[64];
    snprintf(name, sizeof name, "run/%s.lock", actor_name(actor));
    return process_lock(name, settings, log);
}

int process_exit_code(int rc) {
    if (rc == 0)
        return 0;
    if (rc == DRAX_ECONFIG || rc == DRAX_EVERSION)
        return EXIT_CONFIG;
    if (rc == DRAX_ECONVERT || rc == DRAX_EACCES)
        return EXIT_CANTCREAT;
    return rc == DRAX_EINUSE || rc == DRAX_EINVAL ? EXIT_UNAVAILABLE : EXIT_SOFTWARE;
}

int process_signals(int more) {
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGINT);
    if (more) {
        sigaddset(&set, more);
        sigaddset(&set, SIGHUP); /* while it is blocked it comes, though it is ignored */
    }
    signal(SIGPIPE, SIG_IGN);
    signal(SIGHUP, SIG_IGN); /* the terminal that it was started from may go */
    if (sigprocmask(SIG_SETMASK, &set, NULL) != 0)
        return -1;
    return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

int process_signal_next(int fd) {
    struct signalfd_siginfo info;
    return read(fd, &info, sizeof info) == sizeof info ? (int) info.ssi_signo : 0;
}

bool process_parent_tie(void) {
    const char *parent = getenv(PROCESS_PARENT);
    return !parent || (prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 &&
                       strtoll(parent, NULL, 10) == (long long) getppid());
}

void process_name_set(const char *name) {
    char whole[16];
    snprintf(whole, sizeof whole, "drax-%.10s", name);
    if (getenv(PROCESS_PARENT))
        (void) prctl(PR_SET_NAME, whole);
}

void process_files_raise(void) {
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < limit.rlim_max) {
        limit.rlim_cur = limit.rlim_max;
        (void) setrlimit(RLIMIT_NOFILE, &limit); /* what there is must do then */
    }
}

void process_ready_log(const settings_t *settings, const log_t *log) {
    log_t always = *log;
    always.level = always.level < LOG_LEVEL_INFO ? LOG_LEVEL_INFO : always.level;
    if (settings->as_etcd) /* scripts wait for these words of etcd */
        log_info(&always, "ready addr=%s: ready to serve client requests", settings->etcd);
    else
        log_info(&always, "ready addr=%s", settings->addr);
}

void process_ready_fd(settings_t *settings) {
    if (settings->ready_fd < 0)
        return;
    ssize_t written = write(settings->ready_fd, "\n", 1);
    (void) written; /* whoever waited may be gone */
    close(settings->ready_fd);
    settings->ready_fd = -1;
}

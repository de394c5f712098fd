#include "actors/draxd/child_exec.h"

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

#include "actors/draxd/home_wait.h"
#include "actors/draxd/process.h"
#include "actors/draxd/watchdog.h"

/* The program, its command, a flag and a value for each setting and for --ready-fd, and NULL. */
#define ARGV_WORDS (2 + 2 * (SETTING_COUNT + 1) + 1)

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
             actor == CHILD_WEB ? "web" : "etcd");
    return access(out, X_OK) == 0;
}

const char *child_name(actor_t actor) {
    return actor == CHILD_WEB ? "web" : actor == CHILD_ACTORS ? RUN_ALL_NAME : actor_name(actor);
}

bool child_serves_etcd(const settings_t *settings, actor_t actor) {
    return settings->etcd[0] && (actor == ACTOR_GATEWAY || actor == CHILD_ACTORS);
}

static _Noreturn void program_exec(const child_exec_t *self, const char **argv) {
    argv[0] = strrchr(self->path, '/') + 1;
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == self->parent) {
        /* The actors must stay in one release if a package replaces the file. */
        if (self->actor != CHILD_WEB && !started_by_loader())
            (void) fexecve(self->program_fd, (char *const *) argv, environ);
        (void) execv(self->path, (char *const *) argv);
    }
    log_error(self->log, "cannot run %s: %s", self->path, strerror(errno));
    _exit(EXIT_SOFTWARE);
}

/* Appends to the argv `hint`. Nothing frees the copies, because an exec or an exit follows. */
static void flag_add(void *hint, const char *name, const char *value) {
    const char **argv = hint;
    char *flag, *copy = strdup(value);
    if (!copy || asprintf(&flag, "--%s", name) < 0)
        _exit(EXIT_SOFTWARE);
    while (*argv)
        argv++;
    argv[0] = flag;
    argv[1] = copy;
}

static bool anchor_pass(const home_anchor_t *anchor) {
    char text[ANCHOR_PARTS * sizeof " -2147483648"];
    size_t size = 0;
    for (size_t i = 0; i < ANCHOR_PARTS; i++) {
        const int fd = anchor->fds[i];
        (void) fcntl(fd, F_SETFD, 0);
        size += (size_t) snprintf(text + size, sizeof text - size, " %d", fd);
    }
    return setenv(HOME_ANCHOR_VARIABLE, text, 1) == 0;
}

void child_exec(const child_exec_t *self) {
    char ready[16], parent[32];
    snprintf(ready, sizeof ready, "%d", self->ready_fd);
    snprintf(parent, sizeof parent, "%lld", (long long) self->parent);
    /* Flags are the child's only source of settings, so it cannot arrive at other values. */
    const char *argv[ARGV_WORDS] = {"draxd",
                                    self->only_checks ? "check-config" : child_name(self->actor)};
    settings_flags(self->settings, flag_add, argv);
    if (!self->only_checks)
        flag_add(argv, "ready-fd", ready);
    for (setting_t setting = 0; setting < SETTING_COUNT; setting++)
        unsetenv(setting_environment(setting));
    static const char *const variables[] = {"DRAX_CONFIG", "NOTIFY_SOCKET", "WATCHDOG_USEC",
                                            "WATCHDOG_PID"};
    for (size_t i = 0; i < sizeof variables / sizeof variables[0]; i++)
        unsetenv(variables[i]);
    if (setenv(PROCESS_PARENT, parent, 1) != 0 || (self->anchor && !anchor_pass(self->anchor)) ||
        (self->beats && watchdog_ask(self->beats, SUPERVISOR_HUNG_MS) != 0))
        _exit(EXIT_SOFTWARE);
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    /* A terminal's Ctrl-C is for the supervisor, which stops its children in order. */
    setpgid(0, 0);
    if (child_serves_etcd(self->settings, self->actor))
        program_exec(self, argv);
    if (self->actor == CHILD_WEB)
        program_exec(self, argv + 1);
    (void) execv(started_by_loader() ? own_path() : "/proc/self/exe", (char *const *) argv);
    (void) fexecve(self->program_fd, (char *const *) argv, environ);
    log_error(self->log, "cannot run draxd as %s: %s", argv[1], strerror(errno));
    _exit(EXIT_SOFTWARE);
}

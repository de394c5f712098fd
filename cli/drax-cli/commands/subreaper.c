/* subreaper.c: see subreaper.h.
 *
 *   run --the command exits--> exit with its code, and leave its descendants running
 *     \--the control socket closes--> terminate the tree --no process is left--> exit
 *
 * The subreaper is forked from a multithreaded process, so it neither allocates memory nor prints.
 * It blocks all signals, because those from the terminal are meant for the command.
 */
#include "cli/drax-cli/commands/subreaper.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "broker/base/clock.h"
#include "broker/base/minmax.h"

#define EXIT_NO_COMMAND 127 /* the same as a shell's */
/* While the tree is being terminated, how often to look for processes that have started since. */
#define POLL_MS 50u

typedef struct tree {
    pid_t command; /* 0 after it has exited */
    int code;
    bool ending;
    uint64_t kill_ms; /* while `ending`, when to send SIGKILL */
} tree_t;

/* ---- the process tree, from /proc ---- */

/* Returns 0 if the process no longer exists. */
static pid_t parent_of(pid_t pid) {
    char path[32], text[512];
    snprintf(path, sizeof path, "/proc/%d/stat", (int) pid);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return 0;
    ssize_t size = read(fd, text, sizeof text - 1);
    (void) close(fd);
    text[MAX_OF(size, 0)] = '\0';
    /* The name may contain ')'; state and parent follow it. */
    const char *name_end = strrchr(text, ')');
    return name_end && strlen(name_end) > 4 ? (pid_t) strtol(name_end + 4, NULL, 10) : 0;
}

static bool is_below(pid_t pid, pid_t top) {
    while (pid > 1 && pid != top)
        pid = parent_of(pid);
    return pid == top;
}

static void tree_signal(const tree_t *self, int number) {
    char entries[4096];
    pid_t top = getpid();
    int proc = open("/proc", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (proc < 0 && self->command)
        (void) kill(self->command, number); /* without /proc, only the command is known */
    for (ssize_t size; proc >= 0 && (size = getdents64(proc, entries, sizeof entries)) > 0;) {
        const struct dirent64 *entry;
        for (ssize_t at = 0; at < size; at += entry->d_reclen) {
            entry = (const void *) (entries + at);
            pid_t pid = (pid_t) strtol(entry->d_name, NULL, 10); /* 0 unless it is a process */
            if (pid > 1 && pid != top && is_below(pid, top))
                (void) kill(pid, number);
        }
    }
    if (proc >= 0)
        (void) close(proc);
}

/* ---- the subreaper process ---- */

static void control_read(tree_t *self, int control, uint64_t grace_ms) {
    unsigned char number;
    ssize_t got = recv(control, &number, 1, MSG_DONTWAIT);
    if (got == 1 && self->command)
        (void) kill(self->command, number);
    if (got != 0)
        return;
    self->ending = true;
    self->kill_ms = clock_now_ms() + grace_ms;
    tree_signal(self, SIGTERM);
    tree_signal(self, SIGCONT); /* a stopped process cannot handle SIGTERM */
}

/* Exits when there is nothing left to wait for. */
static void reap(tree_t *self) {
    int status;
    pid_t pid;
    while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
        if (pid != self->command)
            continue;
        self->command = 0;
        self->code = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
    }
    if (self->ending ? pid < 0 : !self->command)
        _exit(self->code);
}

static _Noreturn void supervise(tree_t *self, int control, uint64_t grace_ms) {
    sigset_t child;
    sigemptyset(&child);
    sigaddset(&child, SIGCHLD);
    int children = signalfd(-1, &child, SFD_CLOEXEC | SFD_NONBLOCK);
    for (;;) {
        struct pollfd items[] = {{.fd = children, .events = POLLIN},
                                 {.fd = self->ending ? -1 : control, .events = POLLIN}};
        struct signalfd_siginfo info;
        reap(self);
        (void) poll(items, 2, self->ending || children < 0 ? (int) POLL_MS : -1);
        while (read(children, &info, sizeof info) > 0)
            continue;
        if (!self->ending)
            control_read(self, control, grace_ms);
        else if (clock_now_ms() >= self->kill_ms)
            tree_signal(self, SIGKILL);
    }
}

static _Noreturn void command_exec(const char **argv, int control, pid_t subreaper) {
    sigset_t none;
    sigemptyset(&none);
    (void) signal(SIGINT, SIG_DFL); /* in case it was ignored in this process */
    (void) prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != subreaper)
        _exit(EXIT_NO_COMMAND);
    (void) sigprocmask(SIG_SETMASK, &none, NULL);
    (void) execvp(argv[0], (char *const *) (uintptr_t) argv);
    int error = errno;
    (void) send(control, &error, sizeof error, MSG_NOSIGNAL);
    _exit(EXIT_NO_COMMAND);
}

static _Noreturn void subreaper_run(const char **argv, int control, uint64_t grace_ms) {
    pid_t self = getpid();
    /* So that killing drax-cli by name spares the subreaper. */
    (void) prctl(PR_SET_NAME, "lock-keeper");
    (void) prctl(PR_SET_CHILD_SUBREAPER, 1);
    tree_t tree = {.command = fork()};
    if (tree.command == 0)
        command_exec(argv, control, self);
    if (tree.command < 0) {
        (void) send(control, &errno, sizeof errno, MSG_NOSIGNAL);
        _exit(EXIT_NO_COMMAND);
    }
    /* The subreaper must not hold the parent's connections and files open. */
    control = dup2(control, STDIN_FILENO);
    assert(control == STDIN_FILENO);
    (void) close_range(STDIN_FILENO + 1, ~0u, 0);
    supervise(&tree, control, grace_ms);
}

/* ---- the parent process ---- */

bool subreaper_start(subreaper_t *self, const char **argv, uint64_t grace_ms) {
    int control[2];
    sigset_t all, before;
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, control) != 0)
        return false;
    sigfillset(&all);
    (void) sigprocmask(SIG_SETMASK, &all, &before);
    pid_t pid = fork();
    if (pid == 0) {
        (void) close(control[0]);
        subreaper_run(argv, control[1], grace_ms);
    }
    int error = errno;
    (void) sigprocmask(SIG_SETMASK, &before, NULL);
    (void) close(control[1]);
    if (pid < 0)
        (void) close(control[0]);
    else
        *self = (subreaper_t){.pid = pid, .control = control[0]};
    errno = error;
    return pid > 0;
}

void subreaper_signal(const subreaper_t *self, int number) {
    assert(self->pid > 0);
    unsigned char byte = (unsigned char) number;
    (void) send(self->control, &byte, 1, MSG_NOSIGNAL | MSG_DONTWAIT);
}

void subreaper_end(const subreaper_t *self) {
    assert(self->pid > 0);
    (void) shutdown(self->control, SHUT_WR);
}

bool subreaper_ended(subreaper_t *self, int *code, int *error) {
    int status;
    if (!self->pid || waitpid(self->pid, &status, WNOHANG) != self->pid)
        return false;
    *code = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
    if (recv(self->control, error, sizeof *error, MSG_DONTWAIT) != sizeof *error)
        *error = 0;
    (void) close(self->control);
    self->pid = 0;
    return true;
}

/* handler.c: see handler.h. */
#include "cli/drax-cli/commands/handler.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/drax-cli/interrupt.h"
#include "cli/drax-cli/text/words.h"

#define EXIT_NO_COMMAND 127 /* the same as a shell's */
#define VARIABLE_PREFIX "DRAX_WATCH_"
/* Linux refuses to start a program that has a variable of 128 KiB. */
#define VARIABLE_MAX_BYTES 65536u

/* Leaves the variable out if the environment cannot hold these bytes. False: out of memory. */
static bool variable_add(words_t *variables, const char *name, const char *bytes, size_t size) {
    char *text;
    if (size > VARIABLE_MAX_BYTES || (size && memchr(bytes, '\0', size)))
        return true;
    if (asprintf(&text, VARIABLE_PREFIX "%s=%.*s", name, (int) size, size ? bytes : "") < 0)
        return false;
    bool added = word_add(variables, text);
    free(text);
    return added;
}

static bool environment_make(words_t *variables, const char *type, const drax_event_t *event) {
    char index[24];
    snprintf(index, sizeof index, "%" PRIu64, event->index);
    for (char **at = environ; *at; at++)
        if (strncmp(*at, VARIABLE_PREFIX, strlen(VARIABLE_PREFIX)) != 0 &&
            !word_add(variables, *at))
            return false;
    return variable_add(variables, "TYPE", type, strlen(type)) &&
           variable_add(variables, "INDEX", index, strlen(index)) &&
           variable_add(variables, "KEY", event->key, event->key_size) &&
           (event->type != DRAX_EVENT_PUT ||
            variable_add(variables, "VALUE", event->value, event->value_size));
}

/* Returns a file in memory that holds the value, or -1. Unlike a pipe, it need not be read. */
static int input_make(const drax_event_t *event) {
    int fd = memfd_create("value", MFD_CLOEXEC);
    size_t size = event->value_size;
    if (fd < 0 || !size || pwrite(fd, event->value, size, 0) == (ssize_t) size)
        return fd;
    (void) close(fd);
    return -1;
}

/* Returns 0 or an errno. */
static int command_start(pid_t *pid, const char **argv, char **variables, int input) {
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t none;
    sigemptyset(&none);
    (void) posix_spawn_file_actions_init(&actions); /* neither allocates */
    (void) posix_spawnattr_init(&attributes);
    (void) posix_spawnattr_setsigmask(&attributes, &none);
    (void) posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
    int error = posix_spawn_file_actions_adddup2(&actions, input, STDIN_FILENO);
    if (error == 0)
        error = posix_spawnp(pid, argv[0], &actions, &attributes, (char *const *) (uintptr_t) argv,
                             variables);
    (void) posix_spawn_file_actions_destroy(&actions);
    (void) posix_spawnattr_destroy(&attributes);
    return error;
}

/* Returns the exit code as a shell would report it. */
static int command_wait(follow_t *follow, pid_t pid, int signals) {
    struct signalfd_siginfo info;
    int status = 0;
    while (waitpid(pid, &status, WNOHANG) == 0) {
        (void) poll(&(struct pollfd){.fd = signals, .events = POLLIN}, 1, -1);
        if (read(signals, &info, sizeof info) != sizeof info || info.ssi_signo == SIGCHLD)
            continue;
        follow_end(follow, follow->code);
        if (info.ssi_code == SI_USER) /* a terminal has signalled the command itself */
            (void) kill(pid, (int) info.ssi_signo);
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

static void command_run(follow_t *follow, const char **argv, char **variables, int input,
                        int signals, uint64_t index) {
    pid_t pid;
    int error = command_start(&pid, argv, variables, input);
    if (error != 0) {
        follow_end(follow,
                   cli_fail(EXIT_NO_COMMAND, "cannot run %s: %s", argv[0], strerror(error)));
        return;
    }
    int code = command_wait(follow, pid, signals);
    if (code != 0 && !follow_interrupted(follow))
        cli_fail(EXIT_OK, "warning: %s exited with code %d for the change at index %" PRIu64,
                 argv[0], code, index);
}

void handler_run(follow_t *follow, const char **argv, const char *type, const drax_event_t *event) {
    if (event->type == DRAX_EVENT_CURRENT || event->type == DRAX_EVENT_RESTART ||
        follow_interrupted(follow))
        return;
    words_t variables = {0};
    follow->answered = true;         /* so that a slow command does not use up the timeout */
    (void) signal(SIGCHLD, SIG_DFL); /* if it were ignored, there would be no exit status */
    int signals = interrupt_open(SIGCHLD), input = signals < 0 ? -1 : input_make(event);
    if (input >= 0 && environment_make(&variables, type, event))
        command_run(follow, argv, variables.list, input, signals, event->index);
    else
        follow_end(follow, cli_fail(EXIT_SYSTEM, "cannot run %s: %s", argv[0], strerror(errno)));
    words_free(&variables);
    if (input >= 0)
        (void) close(input);
    if (signals >= 0)
        (void) close(signals);
}

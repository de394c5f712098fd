/* lock.c: lock and elect: hold a lock while a command runs, or until interrupted.
 *
 *   take --had--> hold --command ended, interrupted--> release
 *                   \--lost--> the command is ended, and the program with it
 *   take --interrupted--> it leaves the queue, and the signal ends the program
 */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/subreaper.h"
#include "cli/drax-cli/interrupt.h"

#define TTL_DEFAULT_MS 10000u
/* A command whose lock is lost gets SIGTERM, and SIGKILL after this, or after half of a shorter
 * time to live. */
#define COMMAND_END_MS 5000u
/* The lease outlasts the SIGKILL by this much, so the next holder's command starts after it. */
#define COMMAND_KILL_MS 500u

static int lock_run(cli_t *cli);
static int elect_run(cli_t *cli);

#define WAIT_HELP                                                                                  \
    "  --ttl DURATION    the lock is lost if its holder cannot renew it within this\n"             \
    "                    time (default 10s). The next holder also waits for the time\n"            \
    "                    that COMMAND has to stop, up to 5.5s\n"                                   \
    "  --wait DURATION   give up after this time, with exit code 1; 0 tries once\n"                \
    "                    (default: wait indefinitely)\n"

const command_t commands_lock[] = {
    {"lock",
     "KEY [--ttl DURATION] [--wait DURATION] [-- COMMAND...]",
     "Holds a lock while a command runs",
     "Waits for the lock, runs COMMAND, and exits with COMMAND's exit code. COMMAND\n"
     "gets the lock's key and fencing token in DRAX_LOCK_KEY and DRAX_LOCK_TOKEN. If\n"
     "the lock is lost, COMMAND is terminated and the exit code is 1. Without COMMAND,\n"
     "prints the token and holds the lock until SIGINT.\n"
     "In COMMAND, give each write --fence, so that it fails once the lock is lost.\n"
     "\n" WAIT_HELP,
     1,
     SIZE_MAX,
     {{"ttl", FLAG_DURATION}, {"wait", FLAG_WAIT}},
     lock_run},
    {"elect",
     "KEY VALUE [--ttl DURATION] [--wait DURATION] [-- COMMAND...] | KEY --observe",
     "Waits to be elected, then runs a command",
     "The client that holds the lock KEY is elected. KEY contains VALUE until the\n"
     "holder resigns, on SIGINT or when COMMAND exits. COMMAND runs as it does with\n"
     "the lock command.\n"
     "\n"
     "  --observe         do not campaign; print the current holder and every change\n"
     "                    until SIGINT. Each line has three tab-separated fields:\n"
     "                    elected or vacant, the index, and VALUE\n" WAIT_HELP,
     1,
     SIZE_MAX,
     {{"ttl", FLAG_DURATION}, {"wait", FLAG_WAIT}, {"observe", FLAG_SWITCH}},
     elect_run},
    {0}};

typedef struct holding {
    cli_t *cli;
    drax_lock_t *lock;
    uint64_t token;
    int signal_fd;
    const char **command; /* command[0] is NULL: none */
    subreaper_t subreaper;
    bool taken, lost, done;
    int signal; /* that ended the wait for the lock */
    int code;
} holding_t;

static void on_lost(void *arg, drax_lock_t *lock) {
    holding_t *self = arg;
    (void) lock;
    self->lost = true;
    if (self->subreaper.pid)
        subreaper_end(&self->subreaper); /* first, because printing can block */
    else
        self->done = true;
    self->code = cli_fail(EXIT_NOT, "LOCK_LOST: the lock was lost");
}

static bool environment_set(const holding_t *self) {
    char token[32];
    snprintf(token, sizeof token, "%" PRIu64, self->token);
    return setenv("DRAX_LOCK_KEY", self->cli->arguments[0], 1) == 0 &&
           setenv("DRAX_LOCK_TOKEN", token, 1) == 0;
}

static uint64_t command_end_ms(uint64_t ttl_ms) {
    return ttl_ms / 2 < COMMAND_END_MS ? ttl_ms / 2 : COMMAND_END_MS;
}

static int command_start(holding_t *self, uint64_t ttl_ms) {
    if (!environment_set(self))
        return cli_fail(EXIT_SYSTEM, "out of memory");
    if (!subreaper_start(&self->subreaper, self->command, command_end_ms(ttl_ms)))
        return cli_fail(EXIT_SYSTEM, "cannot start a process: %s", strerror(errno));
    return EXIT_OK;
}

static void command_reap(holding_t *self) {
    int code, error;
    if (!subreaper_ended(&self->subreaper, &code, &error))
        return;
    self->done = true;
    if (self->lost)
        return;
    self->code =
        error ? cli_fail(code, "cannot run %s: %s", self->command[0], strerror(error)) : code;
}

static void signals_read(holding_t *self) {
    struct signalfd_siginfo info;
    while (read(self->signal_fd, &info, sizeof info) == sizeof info) {
        if (info.ssi_signo == SIGCHLD)
            continue; /* looked for in any case */
        if (!self->subreaper.pid)
            self->done = true;
        else if (info.ssi_code == SI_USER) /* a terminal has told the command itself */
            subreaper_signal(&self->subreaper, (int) info.ssi_signo);
    }
}

static void news_await(const holding_t *self) {
    struct pollfd items[] = {{.fd = self->signal_fd, .events = POLLIN},
                             {.fd = drax_fd(self->cli->drax), .events = POLLIN}};
    (void) poll(items, 2, -1);
}

static void hold(holding_t *self) {
    while (!self->done) {
        news_await(self);
        signals_read(self);
        command_reap(self);
        (void) drax_process(self->cli->drax);
    }
}

static void on_taken(void *arg, int error, const char *detail, const drax_result_t *result) {
    holding_t *self = arg;
    (void) detail;
    (void) result;
    self->taken = error == 0;
    if (error != 0 && !self->signal)
        self->code = cli_call_fail(self->cli, error);
}

static void take(holding_t *self, uint64_t wait_ms) {
    struct signalfd_siginfo info;
    int error = drax_lock_submit(self->lock, wait_ms, on_taken, self);
    if (error != 0)
        self->code = cli_call_fail(self->cli, error);
    while (drax_pending(self->cli->drax) > 0) {
        news_await(self);
        if (read(self->signal_fd, &info, sizeof info) == sizeof info && info.ssi_signo != SIGCHLD) {
            self->signal = (int) info.ssi_signo;
            (void) drax_lock_cancel(self->lock);
        }
        (void) drax_process(self->cli->drax);
    }
}

/* Ends by the signal itself, so that a script's loop around this program ends too; but not where
 * that signal is ignored, or handled as in drax-cli shell. */
static int signal_obey(const holding_t *self) {
    struct sigaction action;
    sigset_t set;
    if (sigaction(self->signal, NULL, &action) == 0 && action.sa_handler != SIG_DFL)
        return cli_fail(EXIT_NOT, "CANNOT_LOCK: interrupted");
    drax_destroy(&self->cli->drax); /* waits until the queue is left */
    sigemptyset(&set);
    sigaddset(&set, self->signal);
    (void) raise(self->signal);
    (void) sigprocmask(SIG_UNBLOCK, &set, NULL);
    _exit(128 + self->signal); /* the first process of a container is not ended by it */
}

static int lock_hold(holding_t *self, uint64_t ttl_ms) {
    self->token = drax_lock_token(self->lock);
    if (self->token == 0) { /* this process was paused after the grant */
        on_lost(self, self->lock);
        return self->code;
    }
    drax_lock_lost_set(self->lock, on_lost, self);
    if (self->command[0]) {
        self->code = command_start(self, ttl_ms);
        self->done = self->code != EXIT_OK;
    } else {
        printf("%" PRIu64 "\n", self->token);
        self->done = fflush(stdout) != 0;
        self->code = self->done ? EXIT_IO : EXIT_OK;
    }
    hold(self);
    if (self->lost)
        return self->code;
    int error = drax_lock_release(self->lock);
    if (error == DRAX_ERR_LOCK_LOST)
        return cli_call_fail(self->cli, error);
    return self->code; /* else it ends by itself */
}

static int take_and_hold(cli_t *cli, const char *value, size_t value_size, const char **command) {
    size_t size;
    const char *key = cli_argument(cli, 0, &size);
    uint64_t ttl_ms = cli->given[0] ? cli->number[0] : TTL_DEFAULT_MS;
    holding_t self = {.cli = cli, .command = command, .code = EXIT_OK};
    int error = drax_lock_new(cli->drax, key, size, ttl_ms, value, value_size, &self.lock);
    if (error != 0)
        return cli_fail(cli_error_exit(error), "%s", drax_error_text(error));
    if (command[0])
        drax_lock_margin_set(self.lock, command_end_ms(ttl_ms) + COMMAND_KILL_MS);
    self.signal_fd = interrupt_open(SIGCHLD);
    if (self.signal_fd < 0 || drax_fd(cli->drax) < 0)
        self.code = cli_fail(EXIT_SYSTEM, "out of file descriptors");
    else
        take(&self, cli->given[1] ? cli->number[1] : DRAX_FOREVER);
    if (self.signal)
        self.code = signal_obey(&self);
    int code = self.taken ? lock_hold(&self, ttl_ms) : self.code;
    if (self.signal_fd >= 0)
        (void) close(self.signal_fd);
    drax_lock_destroy(&self.lock);
    return code;
}

static int lock_run(cli_t *cli) {
    return take_and_hold(cli, NULL, 0, cli->arguments + 1);
}

static int elect_run(cli_t *cli) {
    bool observe = cli->given[2];
    if (observe != (cli->argument_count == 1) || (observe && (cli->given[0] || cli->given[1])))
        return cli_fail(
            EXIT_USAGE,
            "use elect KEY VALUE to campaign, or elect KEY --observe without other arguments");
    if (observe)
        return cli_observe(cli);
    size_t size;
    const char *value = cli_argument(cli, 1, &size);
    return take_and_hold(cli, value, size, cli->arguments + 2);
}

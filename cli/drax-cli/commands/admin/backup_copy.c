/* backup_copy.c: see backup_copy.h. */
#include "cli/drax-cli/commands/admin/backup_copy.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/base/clock.h"
#include "cli/drax-cli/commands/subreaper.h"

#define GRACE_MS 5000u /* between SIGTERM and SIGKILL */
#define POLL_MS 100

/* The caller frees the list, but not its words. NULL: out of memory. */
static const char **arguments_make(const char *const *command, const char *file) {
    size_t count = 0;
    bool placed = false;
    while (command[count])
        count++;
    const char **argv = calloc(count + 2, sizeof *argv);
    if (!argv)
        return NULL;
    argv[0] = command[0];
    for (size_t i = 1; i < count; i++) {
        bool here = strcmp(command[i], "{}") == 0;
        argv[i] = here ? file : command[i];
        placed = placed || here;
    }
    argv[count] = placed ? NULL : file;
    return argv;
}

/* Keeps the command off standard output, from which scripts read the name of the backup. Returns 0
 * or an errno. */
static int command_start(subreaper_t *subreaper, const char **argv) {
    int output = fflush(stdout) == 0 ? fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0) : -1;
    if (output < 0)
        return errno;
    (void) signal(SIGCHLD, SIG_DFL); /* if it were ignored, there would be no exit status */
    bool started =
        dup2(STDERR_FILENO, STDOUT_FILENO) >= 0 && subreaper_start(subreaper, argv, GRACE_MS);
    int error = started ? 0 : errno;
    (void) dup2(output, STDOUT_FILENO);
    (void) close(output);
    return error;
}

static int command_wait(subreaper_t *subreaper, drax_t *drax, const char *name, const char *file,
                        uint64_t deadline_ms) {
    bool late = false;
    int code, error;
    while (!subreaper_ended(subreaper, &code, &error)) {
        if (!late && clock_now_ms() >= deadline_ms) {
            late = true;
            subreaper_end(subreaper);
        }
        (void) drax_process(drax);
        /* The socket hangs up when the subreaper exits. */
        (void) poll(&(struct pollfd){.fd = subreaper->control}, 1, POLL_MS);
    }
    if (error)
        return cli_fail(EXIT_IO, "cannot copy %s: cannot run %s: %s", file, name, strerror(error));
    if (late)
        return cli_fail(EXIT_IO, "cannot copy %s: %s did not finish within --copy-timeout", file,
                        name);
    return code ? cli_fail(EXIT_IO, "cannot copy %s: %s exited with code %d", file, name, code)
                : EXIT_OK;
}

int backup_copy(drax_t *drax, const char *const *command, const char *file, uint64_t deadline_ms) {
    assert(command[0]);
    subreaper_t subreaper = {0};
    const char **argv = arguments_make(command, file);
    int error = argv ? command_start(&subreaper, argv) : ENOMEM;
    free(argv);
    if (error)
        return cli_fail(EXIT_SYSTEM, "cannot start a process: %s", strerror(error));
    return command_wait(&subreaper, drax, command[0], file, deadline_ms);
}

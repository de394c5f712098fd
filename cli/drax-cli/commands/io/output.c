/* output.c: see output.h. */
#include "cli/drax-cli/commands/io/output.h"

#include <assert.h>
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "cli/drax-cli/cli.h"

#define SIGNAL_COUNT 3

static const int signals[SIGNAL_COUNT] = {SIGINT, SIGTERM, SIGHUP};

/* Global, because a signal handler needs it. */
static struct {
    const outfile_t *volatile file;
    const char *name;
    struct sigaction before[SIGNAL_COUNT];
    bool registered; /* with atexit */
} current;

static void temporary_remove(void) {
    if (current.file && current.file->temporary[0])
        (void) unlink(current.file->temporary);
}

static void on_signal(int number) {
    temporary_remove();
    (void) raise(number); /* SA_RESETHAND has restored the default action */
}

static int output_fail(void) {
    return cli_fail(EXIT_IO, "cannot write %s: %s", current.name, outfile_problem(errno));
}

int output_begin(outfile_t *self, const char *name, unsigned flags) {
    const struct sigaction action = {.sa_handler = on_signal, .sa_flags = (int) SA_RESETHAND};
    assert(!current.file);
    current.name = outfile_is_standard_output(name) ? "standard output" : name;
    if (!outfile_open(self, name, flags))
        return output_fail();
    current.file = self;
    current.registered = current.registered || atexit(temporary_remove) == 0;
    for (size_t i = 0; i < SIGNAL_COUNT; i++)
        if (sigaction(signals[i], NULL, &current.before[i]) == 0 &&
            current.before[i].sa_handler == SIG_DFL)
            (void) sigaction(signals[i], &action, NULL);
    return EXIT_OK;
}

int output_end(outfile_t *self, int code) {
    assert(current.file == self);
    if (code != EXIT_OK)
        outfile_abort(self);
    else if (!outfile_commit(self))
        code = output_fail();
    for (size_t i = 0; i < SIGNAL_COUNT; i++)
        (void) sigaction(signals[i], &current.before[i], NULL);
    current.file = NULL;
    return code;
}

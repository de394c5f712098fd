/* input.c: see input.h. */
#include "cli/drax-cli/commands/io/input.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/text/text.h"

int input_open(input_t *out, const cli_t *cli) {
    const char *name = cli->argument_count > 0 ? cli->arguments[0] : "-";
    bool standard = strcmp(name, "-") == 0;
    struct stat status;
    *out = (input_t){.text = cli->script, .fd = -1};
    if (standard && cli->script)
        return EXIT_OK;
    name += name[0] == '@' && access(name, F_OK) != 0; /* accept Consul's @FILE syntax */
    out->fd = standard ? STDIN_FILENO : open(name, O_RDONLY | O_CLOEXEC);
    if (out->fd < 0)
        return cli_fail(EXIT_IO, "%s: %s", name, strerror(errno));
    if (fstat(out->fd, &status) == 0 && S_ISREG(status.st_mode))
        out->bytes = (uint64_t) status.st_size;
    out->text = text_file_open(out->fd);
    if (out->text)
        return EXIT_OK;
    input_close(out);
    return cli_fail(EXIT_SYSTEM, "out of memory");
}

void input_close(input_t *self) {
    if (self->fd >= 0 && self->text)
        (void) fclose(self->text); /* cannot lose data, because it was only read */
    if (self->fd > STDIN_FILENO)
        (void) close(self->fd);
}

int input_fault_exit(fault_t fault) {
    return fault == FAULT_NO_MEMORY ? EXIT_SYSTEM : fault == FAULT_IO ? EXIT_IO : EXIT_USAGE;
}

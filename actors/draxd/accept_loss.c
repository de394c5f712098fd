#include "actors/draxd/accept_loss.h"

#include <stdio.h>
#include <stdlib.h>

#include "actors/draxd/process.h"
#include "broker/error.h"
#include "store/fs/fs.h"
#include "store/home/accept.h"
#include "store/home/claim.h"

static int exit_code(int error) {
    switch (error) {
    case 0:
        return 0;
    case DRAX_EINVAL:
        return EXIT_USAGE;
    case DRAX_EINUSE:
        return EXIT_UNAVAILABLE;
    default:
        return EXIT_CANTCREAT;
    }
}

int accept_loss_run(const settings_t *settings) {
    /* The lock of the whole node, and that of a storage actor that was started on its own. */
    static const char *const locks[] = {"lock", "run/storage.lock"};
    char detail[LIMIT_PATH_BYTES + 256] = "";
    int fd, rc = 0; /* held until the process ends */
    for (size_t i = 0; rc == 0 && i < sizeof locks / sizeof *locks; i++)
        rc = home_lock(&fd, settings->home, locks[i], detail, sizeof detail);
    const home_acceptance_t acceptance = {.index = settings->lost_index,
                                          .machine = home_machine(settings->home),
                                          .random = arc4random()};
    if (rc == 0 && settings->command == SETTINGS_CONFIRM_RESTORE)
        rc = home_restore_confirm(fs_posix(), settings->home, detail, sizeof detail);
    else if (rc == 0)
        rc = home_loss_accept(fs_posix(), settings->home, &acceptance, detail, sizeof detail);
    if (rc)
        fprintf(stderr, "draxd: %s\n", detail);
    return exit_code(rc);
}

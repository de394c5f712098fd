#include "actors/draxd/accept_loss.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "actors/draxd/process.h"
#include "broker/address.h"
#include "broker/base/clock.h"
#include "broker/error.h"
#include "store/fs/fs.h"
#include "store/home/accept.h"
#include "store/home/claim.h"
#include "store/home/contents.h"
#include "store/home/survey.h"

#define DETAIL_BYTES (LIMIT_PATH_BYTES + 256)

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

/* Takes the lock of the whole node, and that of a storage actor that was started on its own. They
 * are held until the process ends. */
static int locks_take(const char *home, bool create, char detail[DETAIL_BYTES]) {
    static const char *const locks[] = {"lock", "run/storage.lock"};
    int fd, rc = 0;
    for (size_t i = 0; rc == 0 && i < sizeof locks / sizeof *locks; i++)
        rc = (create ? home_lock : home_lock_read)(&fd, home, locks[i], detail, DETAIL_BYTES);
    return rc;
}

static int decision_record(const settings_t *settings, char detail[DETAIL_BYTES]) {
    const home_survey_t survey = home_survey_own(settings->home);
    const bool has_data = home_survey_has_data(&survey); /* if not, nothing is written */
    int rc = locks_take(settings->home, has_data, detail);
    const home_acceptance_t acceptance = {.index = settings->lost_index,
                                          .machine = home_machine(settings->home),
                                          .wall_us = clock_wall_us(),
                                          .random = arc4random()};
    if (rc == 0 && settings->command == SETTINGS_CONFIRM_RESTORE)
        rc = home_restore_confirm(fs_posix(), settings->home, detail, DETAIL_BYTES);
    else if (rc == 0)
        rc = home_loss_accept(fs_posix(), settings->home, &acceptance, detail, DETAIL_BYTES);
    if (rc == DRAX_EINUSE || !has_data)
        return rc;
    const owner_t owner = owner_find(settings->home);
    int owner_rc = home_owner_apply(settings->home, owner, detail, DETAIL_BYTES);
    return rc ? rc : owner_rc;
}

/* These two write nothing, but they would go on with the identity of the old data. */
static int other_locks_take(const char *home, char detail[DETAIL_BYTES]) {
    int fd, rc = home_lock_read(&fd, home, "run/raft.lock", detail, DETAIL_BYTES);
    return rc ? rc : home_lock_read(&fd, home, "run/gateway.lock", detail, DETAIL_BYTES);
}

static int set_aside(const settings_t *settings, char detail[DETAIL_BYTES]) {
    const layout_t layout = settings_layout(settings);
    char old[LIMIT_PATH_BYTES];
    int rc = locks_take(layout.home, false, detail);
    if (rc == 0)
        rc = other_locks_take(layout.home, detail);
    if (rc == 0)
        rc = home_set_aside(&layout, old, detail, DETAIL_BYTES);
    if (rc == 0 && old[0])
        (void) puts(old);
    const layout_path_t member = layout_path(layout.data, ETCD_MEMBER_NAME);
    if (rc == 0 && old[0] && layout.nested && access(member.text, F_OK) == 0)
        fprintf(stderr, "draxd: %s stays, because it is a link or a volume, or has other files\n",
                member.text);
    return rc;
}

/* Only a node with a cluster secret file has a local socket in its data directory. */
static int endpoint_print(const settings_t *settings) {
    const char *address = address_wildcard(settings->addr) ? settings->advertise : settings->addr;
    const char *endpoint = settings->key[0] ? settings->data_directory : address;
    return puts(endpoint) < 0 || fflush(stdout) != 0 ? EXIT_SOFTWARE : 0;
}

int accept_loss_run(const settings_t *settings) {
    char detail[DETAIL_BYTES] = "";
    if (settings->command == SETTINGS_ENDPOINT)
        return endpoint_print(settings);
    int rc = settings->command == SETTINGS_SET_ASIDE ? set_aside(settings, detail)
                                                     : decision_record(settings, detail);
    if (rc)
        fprintf(stderr, "draxd: %s\n", detail);
    return exit_code(rc);
}

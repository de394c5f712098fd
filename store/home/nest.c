/* nest.c: see nest.h. */
#include "store/home/nest.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "broker/error.h"
#include "store/home/claim.h"
#include "store/home/contents.h"
#include "store/home/home.h"
#include "store/home/member_folder.h"
#include "store/home/survey.h"

/* Moves what draxd confirm-restore may have written from one folder to another.
 * Returns 0 or an errno. */
static int confirmation_move(const char *data, const char *from, const char *to) {
    home_identity_t identity;
    char name[64];
    if (home_identity_peek(fs_posix(), data, &identity) != 0)
        return 0;
    snprintf(name, sizeof name, HOME_CONFIRMED_FORMAT, identity.cluster);
    return rename(layout_path(from, name).text, layout_path(to, name).text) == 0 || errno == ENOENT
               ? 0
               : errno;
}

static bool is_to_nest(const home_survey_t *survey) {
    const start_rule_t rule = home_rule(survey->kind)->as_etcd;
    return survey->may_nest &&
           (rule == START_NEST || rule == START_NEST_IF_FREE || rule == START_NEST_TO_JOIN);
}

static int files_move(const char *data, int directory, char *detail, size_t detail_size) {
    const layout_t flat = layout_of(data, data);
    const home_survey_t survey = home_survey(&flat);
    if (!is_to_nest(&survey)) {
        snprintf(detail, detail_size, HOME_CHANGED_FORMAT, data);
        return DRAX_EAGAIN;
    }
    const layout_path_t nested = layout_path(data, LAYOUT_NESTED_HOME);
    const bool had_member = faccessat(directory, ETCD_MEMBER_NAME, F_OK, AT_SYMLINK_NOFOLLOW) == 0;
    int error = member_folder_make(data);
    if (error == 0)
        error = confirmation_move(data, data, nested.text);
    if (error == 0)
        error = home_data_move_down(directory, &survey);
    if (error == 0) {
        home_spares_remove(directory);
        return 0;
    }
    (void) confirmation_move(data, nested.text, data);
    const bool nothing_moved = rmdir(nested.text) == 0;
    /* Overlayfs renames no folder of a container's image. If member/ existed, it may be a volume,
     * on which the operator expects the data. */
    if (error == EXDEV && nothing_moved && !had_member) {
        member_folder_remove(data);
        return 0;
    }
    snprintf(detail, detail_size, "cannot put the store into %s/" LAYOUT_NESTED_HOME ": %s%s", data,
             strerror(error),
             error == EXDEV ? ". Run draxd set-aside, and restore into DATA_DIR/" LAYOUT_NESTED_HOME
                              " as the user that runs this member"
                            : "");
    return error_of_errno(error);
}

int home_nest(const char *data, char *detail, size_t detail_size) {
    int lock, rc = home_make(data, detail, detail_size);
    if (rc == 0)
        rc = home_lock(&lock, data, "lock", detail, detail_size);
    if (rc)
        return rc;
    int directory = open(data, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory >= 0) {
        rc = files_move(data, directory, detail, detail_size);
        (void) close(directory);
    } else {
        rc = error_describe(errno, detail, detail_size, "cannot open %s", data);
    }
    home_unlock(&lock);
    return rc;
}

/* survey.c: see survey.h. */
#include "store/home/survey.h"

#include <fcntl.h>
#include <unistd.h>

#include "broker/error.h"
#include "store/home/contents.h"
#include "store/home/home.h"
#include "store/home/keyed.h"

static bool exists(int home, const char *name) {
    return faccessat(home, name, F_OK, 0) == 0;
}

static home_kind_t kind_find(const char *home, int fd) {
    home_identity_t identity;
    int rc = home_identity_load(fs_posix(), home, &identity);
    if (rc && rc != DRAX_ENOTFOUND)
        return HOME_UNREADABLE;
    if (rc == 0 && identity.cluster)
        return identity.unstarted ? HOME_RESTORED : HOME_MEMBER;
    return exists(fd, "journal") || exists(fd, "state") ? HOME_REMAINS : HOME_EMPTY;
}

home_survey_t home_survey(const char *home) {
    int fd = open(home, O_PATH | O_DIRECTORY | O_CLOEXEC);
    home_survey_t self = {.kind = kind_find(home, fd), .keyed = home_keyed(home)};
    self.etcd = home_etcd_data_find(home, exists(fd, "identity") || exists(fd, "journal"));
    if (self.etcd.data == ETCD_DATA_ALONE && home_data_exists(fd))
        self.etcd.data = ETCD_DATA_NEAR;
    if (fd >= 0)
        (void) close(fd);
    return self;
}

int home_survey_check(const home_survey_t *self, const char *home, char *detail,
                      size_t detail_size) {
    return home_etcd_data_check(&self->etcd, home, detail, detail_size);
}

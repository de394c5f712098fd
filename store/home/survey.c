/* survey.c: see survey.h. */
#include "store/home/survey.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/error.h"
#include "broker/log.h"
#include "store/fs/fs.h"
#include "store/home/home.h"
#include "store/home/keyed.h"

/* A start writes the identity up to three times: without an id, with one, and with a cluster. */
#define LOOKS_MAX 4u

#define RESCUE_ADVICE                                                                              \
    "Put the node's own files back, or move the data away with draxd set-aside. drax-cli "         \
    "snapshot save FILE --home DIRECTORY can still save its keys"

typedef struct identity_look {
    int rc;
    home_identity_t file;
} identity_look_t;

static identity_look_t identity_look(const char *home) {
    identity_look_t look;
    look.rc = home_identity_peek(fs_posix(), home, &look.file);
    return look;
}

static bool is_same(const identity_look_t *a, const identity_look_t *b) {
    return a->rc == b->rc && a->file.cluster == b->file.cluster && a->file.node == b->file.node;
}

static entries_found_t entries_look(const char *home) {
    int fd = fs_descriptor_open(home, O_PATH | O_DIRECTORY);
    if (fd < 0)
        return (entries_found_t){.obstacle.error = errno == ENOENT ? 0 : errno};
    const entries_found_t found = home_entries_examine(fd);
    (void) close(fd);
    return found;
}

static home_kind_t kind_find(const char *home, const identity_look_t *identity,
                             obstacle_t *obstacle) {
    const int rc = identity->rc;
    if (rc == 0 && identity->file.cluster)
        return identity->file.unstarted ? HOME_RESTORED : HOME_MEMBER;
    if (rc == DRAX_EVERSION)
        return HOME_NEWER;
    const entries_found_t found = entries_look(home);
    *obstacle = found.obstacle;
    if (strcmp(obstacle->path, "identity") == 0 && !obstacle->error)
        return found.store ? HOME_BAD_IDENTITY : HOME_FOREIGN;
    if (rc == DRAX_ECORRUPT)
        return HOME_BAD_IDENTITY;
    if (rc && rc != DRAX_ENOTFOUND)
        return HOME_UNREADABLE;
    /* Only storage_home_vacate writes an identity without an id. It has given the data up. */
    bool vacated = rc == 0 && !identity->file.node;
    if (found.data_bytes && !vacated)
        return HOME_NO_IDENTITY;
    if (obstacle->path[0] || obstacle->error)
        return HOME_FOREIGN;
    return found.store ? HOME_REMAINS : HOME_EMPTY;
}

/* Whether member is a folder or missing, and no node has its home in there. */
static bool nested_home_is_free(const char *data) {
    struct stat status;
    return lstat(layout_path(data, LAYOUT_NESTED_HOME "/identity").text, &status) != 0 &&
           errno == ENOENT;
}

static void nesting_judge(home_survey_t *self, const char *home, bool has_node) {
    const bool restored = self->kind == HOME_RESTORED;
    const bool unused = restored || (self->kind == HOME_EMPTY && !has_node);
    if (!unused || layout_is_nested(home) || !nested_home_is_free(home))
        return;
    if (restored && self->etcd.data == ETCD_DATA_TWO_STORES)
        self->etcd.data = ETCD_DATA_HALF_NESTED;
    const etcd_data_t etcd = self->etcd.data;
    self->may_nest =
        etcd == ETCD_DATA_NONE || etcd == ETCD_DATA_HALF_NESTED || etcd == ETCD_DATA_ONLY_NOTE;
}

/* The actors start together, so one may see no identity, and then the data that storage has
 * written after creating it. A look counts if the identity is the same before and after it. */
home_survey_t home_survey(const char *home) {
    home_survey_t self = {0};
    identity_look_t before, after = identity_look(home);
    unsigned looks = 0;
    do {
        before = after;
        self.kind = kind_find(home, &before, &self.obstacle);
        self.keyed = home_keyed(home);
        after = identity_look(home);
    } while (!is_same(&before, &after) && ++looks < LOOKS_MAX);
    bool has_node = before.rc == 0 || (self.kind != HOME_EMPTY && self.kind != HOME_FOREIGN);
    /* A directory that cannot be entered may be etcd's. */
    self.etcd = home_etcd_data_find(home, has_node && eaccess(home, X_OK) == 0);
    nesting_judge(&self, home, has_node);
    return self;
}

/* ---- refusals ---- */

int home_obstacle_refuse(const obstacle_t *obstacle, const char *home, char *detail,
                         size_t detail_size) {
    char shown[ENTRY_PATH_BYTES];
    (void) log_escape(shown, sizeof shown, obstacle->path, strlen(obstacle->path));
    if (obstacle->error)
        return error_describe(obstacle->error, detail, detail_size, "cannot read %s/%s", home,
                              shown);
    snprintf(detail, detail_size,
             "%s/%s was not created by Drax, and is where a node keeps its own files. Move it "
             "elsewhere, or choose another data directory, such as a new subdirectory",
             home, shown);
    return DRAX_ECONFIG;
}

static int kind_check(const home_survey_t *self, const char *home, char *detail,
                      size_t detail_size) {
    switch (self->kind) {
    case HOME_EMPTY:
    case HOME_REMAINS:
    case HOME_RESTORED:
    case HOME_MEMBER:
    case HOME_UNREADABLE:
    case HOME_KIND_END:
        break;
    case HOME_NEWER:
        snprintf(detail, detail_size, "%s: the data directory needs a newer release of Drax", home);
        return DRAX_EVERSION;
    case HOME_NO_IDENTITY:
        snprintf(detail, detail_size,
                 "%s has a node's data, but no file identity that belongs to it. " RESCUE_ADVICE
                 ". If a restore was interrupted, run draxd set-aside and restore again",
                 home);
        return DRAX_ECORRUPT;
    case HOME_BAD_IDENTITY:
        snprintf(detail, detail_size, "the file %s/identity is empty or damaged. " RESCUE_ADVICE,
                 home);
        return DRAX_ECORRUPT;
    case HOME_FOREIGN:
        return home_obstacle_refuse(&self->obstacle, home, detail, detail_size);
    }
    return 0;
}

int home_survey_check(const home_survey_t *self, const char *home, char *detail,
                      size_t detail_size) {
    const etcd_data_t etcd = self->etcd.data;
    bool only_obstacle =
        self->kind == HOME_FOREIGN && (etcd == ETCD_DATA_ALONE || etcd == ETCD_DATA_TWO_STORES);
    int rc = only_obstacle ? 0 : home_etcd_data_check(&self->etcd, home, detail, detail_size);
    return rc ? rc : kind_check(self, home, detail, detail_size);
}

int home_leftovers_check(const char *home, char *detail, size_t detail_size) {
    const home_survey_t survey = home_survey(home);
    int rc = kind_check(&survey, home, detail, detail_size);
    if (rc || home_survey_is_new(&survey))
        return rc;
    snprintf(detail, detail_size, "the file identity has changed, or cannot be read");
    return DRAX_EEXIST;
}

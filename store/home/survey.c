/* survey.c: gathers the facts from which classify.c decides; see survey.h. */
#include "store/home/survey.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "broker/error.h"
#include "store/fs/fs.h"
#include "store/home/home.h"
#include "store/home/keyed.h"
#include "store/home/owner.h"

/* A start writes the identity up to three times: without an id, with one, and with a cluster. */
#define LOOKS_MAX 4u

static identity_seen_t identity_look(const char *home) {
    home_identity_t file;
    int rc = home_identity_peek(fs_posix(), home, &file);
    return (identity_seen_t){rc, file.cluster, file.node, file.unstarted};
}

static bool is_same(const identity_seen_t *a, const identity_seen_t *b) {
    return a->rc == b->rc && a->cluster == b->cluster && a->node == b->node;
}

/* The entries are not read if the identity says enough, because a store can be large. */
static entries_found_t entries_look(const char *home, const identity_seen_t *identity) {
    if ((identity->rc == 0 && identity->cluster) || identity->rc == DRAX_EVERSION)
        return (entries_found_t){0};
    int fd = fs_descriptor_open(home, O_PATH | O_DIRECTORY);
    if (fd < 0)
        return (entries_found_t){.obstacle.error = errno == ENOENT ? 0 : errno};
    const entries_found_t found = home_entries_examine(fd);
    (void) close(fd);
    return found;
}

/* The actors start together, so one may see no identity, and then the data that storage has
 * written after creating it. A look counts if the identity is the same before and after it. */
static void own_look(home_seen_t *seen) {
    const char *home = seen->layout.home;
    identity_seen_t after = identity_look(home);
    unsigned looks = 0;
    do {
        seen->identity = after;
        seen->entries = entries_look(home, &seen->identity);
        seen->keyed = home_keyed(home);
        after = identity_look(home);
    } while (!is_same(&seen->identity, &after) && ++looks < LOOKS_MAX);
    seen->enterable = eaccess(home, X_OK) == 0;
}

home_survey_t home_survey(const layout_t *layout) {
    home_seen_t seen = {.layout = *layout};
    own_look(&seen);
    seen.etcd = home_etcd_data_look(layout, seen.identity.rc == 0);
    return home_classify(&seen);
}

home_survey_t home_survey_own(const char *home) {
    home_seen_t seen = {.layout = layout_of(home, home)};
    own_look(&seen);
    return home_classify(&seen);
}

/* ---- refusals ---- */

int home_survey_read_error(const home_survey_t *self, char *detail, size_t detail_size) {
    return error_describe(self->read_error, detail, detail_size, "cannot read %s", self->path.text);
}

int home_survey_check(const home_survey_t *self, char *detail, size_t detail_size) {
    if (self->kind == HOME_FOREIGN && self->read_error)
        return home_survey_read_error(self, detail, detail_size);
    size_t used = 0;
    if (self->kind == HOME_ETCD_SUSPECTED) {
        (void) owner_home_refuse(EACCES, self->home.text, self->path.text, detail, detail_size);
        used = strlen(detail);
    }
    return home_kind_refuse(self->kind, self->path.text, self->home.text, detail + used,
                            detail_size - used);
}

int home_leftovers_check(const char *home, char *detail, size_t detail_size) {
    const home_survey_t survey = home_survey_own(home);
    int rc = home_survey_check(&survey, detail, detail_size);
    if (rc || home_survey_is_new(&survey))
        return rc;
    snprintf(detail, detail_size, "the file identity has changed, or cannot be read");
    return DRAX_EEXIST;
}

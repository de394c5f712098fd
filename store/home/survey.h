/* survey.h: the one answer to the question what a data directory holds (docs/internals/start.md).
 *
 * A survey changes nothing and needs no lock, so a refused command leaves no trace. Repeat it under
 * the lock before you act on it.
 */
#ifndef DRAX_STORE_HOME_SURVEY_H
#define DRAX_STORE_HOME_SURVEY_H

#include <stdbool.h>

#include "broker/limits.h"
#include "store/home/etcd_data.h"

typedef enum {
    HOME_EMPTY,      /* at most the id of a node that waits for its peers */
    HOME_REMAINS,    /* a journal or a state that a new node replaces */
    HOME_RESTORED,   /* no node has run on it since the restore */
    HOME_MEMBER,     /* of a cluster */
    HOME_UNREADABLE, /* reading the identity has failed, and storage will try again */
    HOME_KIND_END
} home_kind_t;

typedef struct home_survey {
    home_kind_t kind;
    bool keyed; /* keyed.h */
    etcd_finding_t etcd;
} home_survey_t;

/* A directory that does not exist is empty. */
home_survey_t home_survey(const char *home);

/* Whether the directory belongs to no cluster yet. */
static inline bool home_survey_is_new(const home_survey_t *self) {
    return self->kind == HOME_EMPTY || self->kind == HOME_REMAINS;
}

/* Returns 0 if a node may run on the surveyed directory `home` as it is. Otherwise `detail` gets
 * the reason and advice. DRAX_ECONFIG: it has etcd's data. */
int home_survey_check(const home_survey_t *self, const char *home, char *detail,
                      size_t detail_size);

#endif

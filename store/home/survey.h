/* survey.h: the one answer to the question what a data directory holds (docs/internals/start.md).
 *
 * A survey changes nothing and needs no lock, so a refused command leaves no trace. Repeat it under
 * the lock before you act on it.
 */
#ifndef DRAX_STORE_HOME_SURVEY_H
#define DRAX_STORE_HOME_SURVEY_H

#include <stdbool.h>

#include "store/home/entries.h"
#include "store/home/etcd_data.h"

typedef enum {
    HOME_EMPTY,        /* at most the id of a node that waits for its peers */
    HOME_REMAINS,      /* of an interrupted first start, or of a cluster that was given up unused */
    HOME_RESTORED,     /* no node has run on it since the restore */
    HOME_MEMBER,       /* of a cluster */
    HOME_UNREADABLE,   /* reading the identity has failed, and storage will try again */
    HOME_NEWER,        /* it needs a newer release */
    HOME_NO_IDENTITY,  /* data, without the identity that belongs to it */
    HOME_BAD_IDENTITY, /* more than one bit of the identity is damaged */
    HOME_FOREIGN,      /* no node's data, and a name that a new node needs is taken */
    HOME_KIND_END
} home_kind_t;

typedef struct home_survey {
    home_kind_t kind;
    bool keyed;    /* keyed.h */
    bool may_nest; /* no node has run here, and the nested home is free (nest.h) */
    etcd_finding_t etcd;
    obstacle_t obstacle; /* for HOME_FOREIGN */
} home_survey_t;

/* For a command that finds something else under its lock. */
#define HOME_CHANGED_FORMAT "another program has just changed the data directory %s: start again"

/* A directory that does not exist is empty. */
home_survey_t home_survey(const char *home);

/* Whether the directory belongs to no cluster yet. */
static inline bool home_survey_is_new(const home_survey_t *self) {
    return self->kind == HOME_EMPTY || self->kind == HOME_REMAINS;
}

/* Whether it has a node's data, which may be damaged or partial. */
static inline bool home_survey_has_data(const home_survey_t *self) {
    return !home_survey_is_new(self) && self->kind != HOME_FOREIGN;
}

/* Returns 0 if a node may run on the surveyed directory `home` as it is. Otherwise `detail` gets
 * the reason and advice. DRAX_ECONFIG: it has etcd's data or foreign files. DRAX_ECORRUPT: the
 * identity is missing or damaged. DRAX_EVERSION. Other errors: an entry cannot be read. */
int home_survey_check(const home_survey_t *self, const char *home, char *detail,
                      size_t detail_size);

/* The same for one obstacle, so it always fails. */
int home_obstacle_refuse(const obstacle_t *obstacle, const char *home, char *detail,
                         size_t detail_size);

/* Surveys `home`, and returns 0 if a new node may replace its journal and its state. Otherwise it
 * fails as home_survey_check does, or with DRAX_EEXIST. */
int home_leftovers_check(const char *home, char *detail, size_t detail_size);

#endif

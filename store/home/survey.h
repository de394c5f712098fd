/* survey.h: the one answer to the question what a data directory holds (docs/internals/start.md).
 *
 * A survey changes nothing and needs no lock, so a refused command leaves no trace. Repeat it under
 * the lock before you act on it.
 */
#ifndef DRAX_STORE_HOME_SURVEY_H
#define DRAX_STORE_HOME_SURVEY_H

#include "store/home/classify.h"

/* For a command that finds something else under its lock. */
#define HOME_CHANGED_FORMAT "another program has just changed the data directory %s: start again"

/* A directory that does not exist is empty. */
home_survey_t home_survey(const layout_t *layout);

/* The same without looking for etcd's files, for a caller that needs only `own`. */
home_survey_t home_survey_own(const char *home);

/* Whether the directory belongs to no cluster yet. */
static inline bool home_survey_is_new(const home_survey_t *self) {
    return self->own == HOME_EMPTY || self->own == HOME_REMAINS;
}

/* Whether it has a node's data, which may be damaged or partial. */
static inline bool home_survey_has_data(const home_survey_t *self) {
    return !home_survey_is_new(self) && self->own != HOME_FOREIGN;
}

/* Returns 0 if a node may run on the surveyed directory as it is. Otherwise it returns the error of
 * its kind, or that of an entry that cannot be read, and `detail` gets the reason and advice. */
int home_survey_check(const home_survey_t *self, char *detail, size_t detail_size);

/* For a survey with a `read_error`: returns its code, and names the entry in `detail`. */
int home_survey_read_error(const home_survey_t *self, char *detail, size_t detail_size);

/* Surveys `home`, and returns 0 if a new node may replace its journal and its state. Otherwise it
 * fails as home_survey_check does, or with DRAX_EEXIST. */
int home_leftovers_check(const char *home, char *detail, size_t detail_size);

#endif

/* classify.h: decides the kind of a data directory from what a survey has seen there.
 *
 * Invariant: it reads no file, so a test can try any combination of facts.
 */
#ifndef DRAX_STORE_HOME_CLASSIFY_H
#define DRAX_STORE_HOME_CLASSIFY_H

#include "store/home/entries.h"
#include "store/home/etcd_data.h"
#include "store/home/kinds.h"

typedef struct identity_seen {
    int rc; /* of home_identity_peek */
    uint64_t cluster, node;
    bool unstarted;
} identity_seen_t;

typedef struct home_seen {
    layout_t layout;
    bool enterable; /* this user may look into the home */
    bool keyed;     /* keyed.h */
    identity_seen_t identity;
    entries_found_t entries; /* all zero if the identity names a cluster, or is too new */
    etcd_seen_t etcd;
} home_seen_t;

typedef struct home_survey {
    home_kind_t kind;
    home_kind_t own; /* the kind that it would have without etcd's files and member/ */
    bool keyed;
    bool may_nest;  /* no node has run here, and the nested home is free (nest.h) */
    int read_error; /* an errno, if `path` is one of a node's names and could not be read */
    layout_path_t path, home; /* for the advice of the kind */
} home_survey_t;

home_survey_t home_classify(const home_seen_t *seen);

#endif

/* kinds.h: the kinds of data directory, and what each command does with them.
 *
 *   ROW(KIND, draxd, as_etcd, restore, set_aside, error, advice)
 *
 *   KIND        gives the constant HOME_<KIND>. docs/internals/start.md describes each
 *   draxd       a start as draxd, as a single actor, or as an embedded node: a start_rule_t
 *   as_etcd     a start in the place of etcd: likewise
 *   restore     a restore_rule_t
 *   set_aside   whether `draxd set-aside` moves what Drax has there
 *   error       with which a command that refuses it fails
 *   advice      what that command says (kinds.c)
 */
#ifndef DRAX_STORE_HOME_KINDS_H
#define DRAX_STORE_HOME_KINDS_H

#include <stdbool.h>
#include <stddef.h>

/* clang-format off */

/* These follow from the files under a node's own names. */
#define HOME_KINDS_OWN(ROW)                                                                        \
  ROW(EMPTY,          USE,    NEST_IF_FREE, FILL,     true,  OK,       NULL)                       \
  ROW(REMAINS,        USE,    USE,          OCCUPIED, true,  OK,       NULL)                       \
  ROW(RESTORED,       USE,    NEST_IF_FREE, OCCUPIED, true,  OK,       NULL)                       \
  ROW(MEMBER,         USE,    USE,          OCCUPIED, true,  OK,       NULL)                       \
  ROW(UNREADABLE,     USE,    USE,          OCCUPIED, true,  OK,       NULL)                       \
  ROW(NEWER,          REFUSE, REFUSE,       OCCUPIED, true,  EVERSION, newer)                      \
  ROW(NO_IDENTITY,    REFUSE, REFUSE,       OCCUPIED, true,  ECORRUPT, no_identity)                \
  ROW(BAD_IDENTITY,   REFUSE, REFUSE,       OCCUPIED, true,  ECORRUPT, bad_identity)               \
  ROW(FOREIGN,        REFUSE, REFUSE,       REFUSE,   false, ECONFIG,  foreign)

/* These follow from etcd's files, or from the folder member/ that Drax keeps in their place. */
#define HOME_KINDS_ETCD(ROW)                                                                       \
  ROW(ETCD_ALONE,     REFUSE, TAKE_OVER,    REFUSE,   true,  ECONFIG,  etcd_found)                 \
  ROW(ETCD_NEAR,      REFUSE, REFUSE,       REFUSE,   true,  ECONFIG,  etcd_found)                 \
  ROW(ETCD_SUSPECTED, REFUSE, REFUSE,       REFUSE,   true,  ECONFIG,  etcd_suspected)             \
  ROW(HALF_TAKEN,     REFUSE, RESUME_ALONE, REFUSE,   false, ECONFIG,  half_taken)                 \
  ROW(BESIDE_NODE,    REFUSE, REFUSE,       REFUSE,   true,  ECONFIG,  beside_node)                \
  ROW(HALF_NESTED,    REFUSE, NEST,         REFUSE,   false, ECONFIG,  half_nested)                \
  ROW(TWO_STORES,     REFUSE, REFUSE,       REFUSE,   true,  ECONFIG,  two_stores)                 \
  ROW(IN_STORE,       REFUSE, REFUSE,       REFUSE,   true,  ECONFIG,  in_store)                   \
  ROW(MISPLACED,      REFUSE, REFUSE,       REFUSE,   true,  ECONFIG,  misplaced)                  \
  ROW(ONLY_NOTE,      REFUSE, NEST_TO_JOIN, REFUSE,   true,  ECONFIG,  only_note)

/* clang-format on */

#define HOME_KINDS(ROW) HOME_KINDS_OWN(ROW) HOME_KINDS_ETCD(ROW)
#define HOME_KIND_ENUM(kind, ...) HOME_##kind,

typedef enum { HOME_KINDS(HOME_KIND_ENUM) HOME_KIND_END } home_kind_t;

typedef enum {
    START_REFUSE,
    START_USE,
    START_NEST,         /* nest.h */
    START_NEST_IF_FREE, /* if the nested home is not free, the layout stays as it is */
    START_NEST_TO_JOIN, /* only a member that gets the data back from its peers */
    START_TAKE_OVER,    /* takeover.h, which tells one of several members what to do instead */
    START_RESUME_ALONE  /* only a single member finishes the takeover */
} start_rule_t;

typedef enum {
    RESTORE_REFUSE,
    RESTORE_OCCUPIED, /* it is refused with the advice to run set-aside */
    RESTORE_FILL
} restore_rule_t;

typedef struct home_rule {
    start_rule_t draxd, as_etcd;
    restore_rule_t restore;
    bool set_aside;
    int error;
    const char *advice;
} home_rule_t;

const home_rule_t *home_rule(home_kind_t kind);

/* Returns the kind's error, and writes any advice to `detail`, about the `path` that was found and
 * about `home`. */
int home_kind_refuse(home_kind_t kind, const char *path, const char *home, char *detail,
                     size_t detail_size);

#endif

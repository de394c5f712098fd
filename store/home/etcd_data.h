/* etcd_data.h: looks for etcd's files, and for what Drax keeps under their names.
 *
 * Neither can read the other's files. A server that started there would be healthy, but empty or
 * out of date, which tells its clients that their keys are gone.
 */
#ifndef DRAX_STORE_HOME_ETCD_DATA_H
#define DRAX_STORE_HOME_ETCD_DATA_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>

#include "broker/layout.h"

/* Drax's member/ in CONVERSION_NAME, while a file system exchanges two names in three steps. */
#define PARKED_MEMBER_NAME "converted"
/* What release 0.6.0 has instead of CONVERSION_NAME. Its result is a flat store. */
#define FLAT_CONVERSION_NAME "drax-takeover"

/* The subdirectory to which an unfinished takeover has moved etcd's member/, or NULL. */
const char *home_half_taken(const char *home);

typedef enum {
    STRAY_NONE,
    STRAY_ETCD,      /* a file or a data directory of etcd */
    STRAY_STORE,     /* a copy of a store of Drax */
    STRAY_UNREADABLE /* a folder that this user cannot read, with a name that etcd's has */
} stray_kind_t;

/* An entry of a folder that does not belong there. */
typedef struct stray {
    stray_kind_t what;
    layout_path_t path;
} stray_t;

/* For a nested home, only `copy` and the fields of the note are set. */
typedef struct etcd_seen {
    bool half_taken;        /* home_half_taken */
    bool nested_home;       /* member/snap/db is a folder */
    bool nested_home_free;  /* member is a folder or missing, and has no node's identity */
    bool database;          /* member/snap/db exists, and member is no link */
    bool member_data;       /* member/snap or member/wal has files, or may have */
    bool member_unreadable; /* this user cannot read member/ */
    bool member_is_store;   /* member, or member/snap/snap/db, is itself a home */
    bool is_member;         /* the directory has snap/db, as member/ has */
    bool unreadable;        /* the directory itself is like STRAY_UNREADABLE */
    bool had_node;          /* set-aside has moved a node out of it */
    stray_t copy;           /* inside member/ */
    stray_t neighbour;      /* in the data directory itself */
    const char *note;       /* member_note_find */
    bool note_nested;       /* which layout that note belongs to */
    bool note_has_lock;     /* that layout's home has its lock file */
} etcd_seen_t;

/* Changes nothing. With `has_identity`, a flat home is not searched for strays, because they do not
 * matter beside a node, and the directory may be large. */
etcd_seen_t home_etcd_data_look(const layout_t *layout, bool has_identity);

#endif

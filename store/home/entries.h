/* entries.h: tells the files that Drax has written from other files with the same names.
 *
 * A data directory may be a folder that a project uses already, and `state` or `journal` are common
 * names. No release has kept a list of what it created, so an entry is judged by its name, its type
 * and its content.
 *
 * Invariants
 *  1. Nothing is changed, and only regular files and folders are opened.
 *  2. All that an interrupted first start of any release can leave is Drax's own, and has no data.
 *  3. What cannot be read is foreign.
 */
#ifndef DRAX_STORE_HOME_ENTRIES_H
#define DRAX_STORE_HOME_ENTRIES_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

/* For a path within a data directory: Drax's folders, and then any name. */
#define ENTRY_PATH_BYTES (64 + NAME_MAX)

/* A foreign entry that a new node would have to delete or overwrite. */
typedef struct obstacle {
    char path[ENTRY_PATH_BYTES]; /* "" if there is none */
    int error;                   /* an errno, if it could not be read */
} obstacle_t;

/* All is zero for a missing entry, and for an empty folder where Drax has a folder. */
typedef struct entries_found {
    bool own;            /* some file is Drax's */
    bool store;          /* some file is part of a journal or a state, which may be unused */
    uint64_t data_bytes; /* the size of the files with log records or applied entries */
    bool foreign;        /* something is not Drax's, though it need not be an obstacle */
    obstacle_t obstacle; /* the first one */
} entries_found_t;

/* Examines `name` in the open data directory `home`, and all that is below it. */
entries_found_t home_entry_examine(int home, const char *name);

/* The same for all names that a new node needs. */
entries_found_t home_entries_examine(int home);

#endif

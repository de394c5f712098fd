/* files.h: the one table of a data directory's small files and folders. Each needs a row, which
 * tests/cluster/recovery/test_files.py checks. entries.c describes what they look like, and what is
 * inside the folders. old-N and the folders of a takeover are data directories of their own, and
 * have no row.
 */
#ifndef DRAX_STORE_HOME_FILES_H
#define DRAX_STORE_HOME_FILES_H

#include <stddef.h>

/* What home_set_aside does with it in a flat home. A nested home moves whole (contents.h). */
typedef enum {
    SET_ASIDE_MOVES,  /* it is the node's data, so home_owner_apply covers it too */
    SET_ASIDE_FOLDER, /* it moves with its folder */
    SET_ASIDE_LEAVES
} set_aside_t;

/* What a salvage does with it, which reads a shadow of the data directory (shadow.h). */
typedef enum {
    SALVAGE_COPIES,
    SALVAGE_PICKS, /* a folder, of whose files shadow.c copies some and links to others */
    SALVAGE_OMITS
} salvage_use_t;

typedef struct home_file {
    const char *name; /* a * stands for a number, in a file that is neither moved nor copied */
    set_aside_t set_aside;
    salvage_use_t salvage;
} home_file_t;

extern const home_file_t home_files[];
extern const size_t home_file_count;

#endif

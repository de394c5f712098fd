/* outfile.h: writes a file that the user has named: a snapshot, an export, or a file of secrets.
 *
 *   outfile_open -> write to `file` -> outfile_commit, or outfile_abort
 *
 * Invariants
 *  1. Nothing at the path changes before outfile_commit. Until then the data is in PATH.part, or in
 *     PATH.N.part if other writers are at work. A writer removes such a file if its process died.
 *  2. A new file has mode 0600. A replaced file keeps its owner, group, mode and ACL. It is
 *     replaced atomically, unless only writing in place can keep those, or its directory is
 *     read-only, or it is a mount point.
 *  3. Only a regular file is ever replaced. Symbolic links are followed. A FIFO, a device or an
 *     open descriptor (/dev/fd/N) is a stream, and is written to. "-" means standard output.
 *  4. Credentials, a cluster secret file or a private key are replaced only with OUTFILE_SECRET.
 *
 * Functions that return false set errno, which outfile_problem describes.
 */
#ifndef DRAX_BASE_OUTFILE_H
#define DRAX_BASE_OUTFILE_H

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>

enum {
    OUTFILE_NEW = 1,    /* fail with EEXIST instead of replacing a file */
    OUTFILE_SECRET = 2, /* a file of secrets may be replaced */
    OUTFILE_PUBLIC = 4, /* a new file has mode 0644; for certificates */
    /* Even for a stream, `file` is a temporary file, which the caller can rewind and verify. It is
     * in the first usable directory of $TMPDIR, /var/tmp, /tmp and /dev/shm. */
    OUTFILE_STAGED = 8
};

typedef struct outfile {
    FILE *file;
    char temporary[PATH_MAX]; /* the name of `file`; empty if that is the stream itself */
    bool standard_output;     /* the data goes there, so print nothing else there */
    /* Private: */
    unsigned flags;
    int stream;          /* a descriptor to which the temporary file is copied, or -1 */
    bool in_place;       /* the temporary file is not beside `path` */
    char path[PATH_MAX]; /* without a symbolic link at its end */
} outfile_t;

/* Opening a FIFO waits for its reader. After a failure there is nothing to end. */
bool outfile_open(outfile_t *self, const char *path, unsigned flags);
/* Makes the data durable under its name, and ends `self`, also after a failure. It fails if any
 * write to `file` has failed. */
[[nodiscard]] bool outfile_commit(outfile_t *self);
/* Discards the data and ends `self`. Keeps errno. Does nothing if `self` is zeroed or has ended. */
void outfile_abort(outfile_t *self);

/* Writes the contents of the file `from` to `path`, by the same rules. */
[[nodiscard]] bool outfile_copy(const char *from, const char *path, unsigned flags);

/* Creates a temporary file without a name, and returns its descriptor or -1. It is in `directory`,
 * or if that is NULL, where OUTFILE_STAGED says. */
int outfile_unnamed(const char *directory);

/* Whether outfile_open would write to standard output. */
bool outfile_is_standard_output(const char *path);

/* Whether writing to `path` would replace a snapshot of Drax or etcd. */
bool outfile_is_snapshot(const char *path);

/* Describes the errno of a failure. The text continues "PATH: ". */
const char *outfile_problem(int error);

#endif

/* owner.h: what root creates in another user's store goes to that user, as with SQLite. Otherwise
 * one run under sudo would lock that user out.
 *
 * A store belongs to the owner of its data, and not of its directory. So a store that root creates
 * stays root's, with its secret and its admin socket, even in another user's directory.
 *
 * That user can change the directory at any time. So the target of a symbolic link keeps its owner,
 * and so do a file with a second hard link, and anything in a folder of somebody else.
 */
#ifndef DRAX_STORE_HOME_OWNER_H
#define DRAX_STORE_HOME_OWNER_H

#include <stdbool.h>
#include <sys/types.h>

#include "broker/layout.h"
#include "broker/log.h"

typedef struct owner {
    uid_t uid; /* 0: there is nobody to give anything to */
    gid_t gid;
} owner_t;

/* The user for whom this process works in `home`, which is a home or a data directory. There is
 * none unless this process is root, and could still use the files after giving them away. */
owner_t owner_find(const char *home);

/* Gives the open entry to `owner` if it is root's. A system that forbids this, as some containers
 * do, causes no failure. Sets errno on failure. */
bool owner_descriptor_give(int fd, owner_t owner);

/* These keep errno, and ignore failures, because root itself can go on. */

/* Call this right after a call that has created `path`, or may have. It leaves a symbolic link, and
 * a file that has content, because that may be one of root's that the user has renamed. */
void owner_give(const char *home, const char *path);
/* The same for a link or a filled file that the caller has certainly just created. */
void owner_give_new(const char *home, const char *path);
/* The same for the sockets in run/, which ZeroMQ creates. It leaves whatever is no socket. */
void owner_give_sockets(const char *home);

/* Returns the code for the errno `error`, and says in `detail` that the data directory `home`
 * cannot be used. If access was denied, it adds this process's user, and the owner and the mode of
 * `denied`, or else of the folder that hides it. `denied` is `home` or an entry in it. */
int owner_home_refuse(int error, const char *home, const char *denied, char *detail,
                      size_t detail_size);

/* Warns if root runs a node in another user's directory, and keeps the files. */
void owner_warn(const layout_t *layout, const log_t *log);

#endif

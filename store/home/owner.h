/* owner.h: what root creates in another user's store goes to that user, as with SQLite. Otherwise
 * one run under sudo would lock that user out.
 *
 * A store belongs to the owner of its data, and not of its directory. So a store that root creates
 * stays root's, with its secret and its admin socket, even in another user's directory.
 *
 * That user can change the directory at any time. So no symbolic link is followed to the entry, a
 * file with a second hard link keeps its owner, and so does anything in a folder of somebody else.
 */
#ifndef DRAX_STORE_HOME_OWNER_H
#define DRAX_STORE_HOME_OWNER_H

#include <stdbool.h>
#include <sys/types.h>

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

/* Call this right after creating `path`. It leaves a file that has content, because that may be
 * one of root's that the user has renamed. */
void owner_give(const char *home, const char *path);
/* The same for a file that the caller has just created and filled. */
void owner_give_written(const char *home, const char *path);
/* The same for the sockets in run/, which ZeroMQ creates. */
void owner_give_sockets(const char *home);

#endif

/* parent_only.h: locks and listening sockets that a forked child must not keep.
 *
 * A lock or a port is held while any copy of its descriptor exists, so an idle child would keep the
 * next node from starting. A fork handler closes the child's copies.
 *
 * Owns: the list of those files and sockets, which is global because the handler takes no argument.
 *
 * Invariants
 *  1. The handler only closes. Unlocking, shutting down or unlinking would hit the parent too.
 *  2. It first checks what a descriptor refers to, because the number may have been reused.
 *  3. Nothing waits for a disk while it holds the list's mutex, for which fork() waits.
 *
 * All functions are thread-safe.
 */
#ifndef DRAX_BROKER_PARENT_ONLY_H
#define DRAX_BROKER_PARENT_ONLY_H

/* Opens a file that is to be locked, as open(2) with O_CLOEXEC and mode 0600. Returns a descriptor
 * for parent_only_close, or -1 with errno. */
int parent_only_open(const char *path, int flags);
/* Releases the file's flock and F_OFD_SETLK locks, closes it, and sets *fd to -1, which it may be
 * already. */
void parent_only_close(int *fd);

/* Call these before a port is bound and after it has been added, because the handler does not know
 * its socket in between. A fork waits for up to a second meanwhile. */
void parent_only_bind_begin(void);
void parent_only_bind_end(void);
/* Adds a TCP listener, with its duplicates, for as long as it is open. It stays the caller's or
 * ZeroMQ's. Without memory, this does nothing. */
void parent_only_port(int listener);
/* The same for the Unix socket that has been bound to `path`, and for the connections that it
 * accepts. Their clients notice the parent's death only when the last copy is closed. */
void parent_only_socket(const char *path);
/* Forgets the sockets that have been closed, which saves later forks the search for them. */
void parent_only_prune(void);

#endif

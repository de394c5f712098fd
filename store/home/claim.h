/* claim.h: makes a home, and makes it this node's alone: by locks on files in it, which the
 * system drops with whoever holds them.
 *
 *   lock             the node as a whole: a supervisor, or an embedded node
 *   run/ACTOR.lock   one actor
 *
 * After the sudden death of a node its parts end one by one, actors up to a second after their
 * supervisor. Who starts it again at once finds their locks still held, so a lock is waited for.
 */
#ifndef DRAX_ACTORS_HOME_CLAIM_H
#define DRAX_ACTORS_HOME_CLAIM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "broker/limits.h"

#define HOME_FOLDER_BYTES (LIMIT_PATH_BYTES + sizeof "/run/")

/* As realpath, for an absolute path whose last folders may be missing. `out` ends with a slash. */
void home_folder_resolve(const char *path, char out[HOME_FOLDER_BYTES]);

/* mkdir -p; each directory made is for its owner alone. Returns 0, or -1 with errno. */
[[nodiscard]] int home_directories_make(const char *path);

/* Makes `home`, with what leads to it, and run/ in it; each directory made has mode 0700. `detail`
 * gets a sentence that names the path. Errors as of error_of_errno. */
[[nodiscard]] int home_make(const char *home, char *detail, size_t detail_size);

/* Takes the lock `name` of `home`: it is held until home_unlock. `detail` gets a sentence that
 * names the home. DRAX_EINUSE: somebody has it, in this process or another, and kept it for
 * HOME_LOCK_WAIT_MS. Other errors as of error_of_errno. */
int home_lock(int *fd, const char *home, const char *name, char *detail, size_t detail_size);

/* The same for who only reads the home: nothing in it is made or changed, and readers may share it.
 * *fd is -1 when the home has no such lock: then no node was ever started there. */
int home_lock_read(int *fd, const char *home, const char *name, char *detail, size_t detail_size);

/* Waits as home_lock does for the lock of the whole node, but neither creates nor keeps it. Call it
 * before a survey, so that a home in use is reported as such. Fails only with DRAX_EINUSE. */
int home_idle_wait(const char *home, char *detail, size_t detail_size);

/* Whether a storage actor has ever taken its lock there. */
bool home_has_run(const char *home);

/* As home_lock, but it neither waits nor creates the file. DRAX_ENOTFOUND: there is none. */
int home_lock_try(int *fd, const char *home, const char *name, char *detail, size_t detail_size);

/* Releases a lock and sets *fd to -1, which it may be already. Never use close() instead, because
 * the descriptor is listed so that a forked child does not keep it (parent_only.h). */
void home_unlock(int *fd);

/* Tells a home from each copy of it, also from one that is put in its place: the file
 * run/storage.lock, which must be there, was made at another time. 0: the system does not tell. */
uint32_t home_place(const char *home);

/* This boot of the machine in the upper half, home_place in the lower. If the boot cannot be read,
 * each call names another one. */
uint64_t home_machine(const char *home);

/* As home_machine, but it also differs between time namespaces that shift CLOCK_BOOTTIME. */
uint64_t home_boot_clock_id(const char *home);

/* Writes the path prefix of the witness files of `home` to `out`, without touching `directory`.
 * Returns false if that is inside `home`, and so would be rolled back with it. */
bool home_witness(char out[LIMIT_PATH_BYTES], const char *home, const char *directory);

#endif

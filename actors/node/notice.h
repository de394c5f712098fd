/* notice.h: the file run/notice, in which an embedded node tells standbys (standby.c) about itself.
 *
 *   notice = "drax-sound\0" ADDR "\0" PEERS "\0" KEY_FILE "\0"  |  "drax-failed\0" REASON "\0"
 *
 * Any bytes may follow. Other contents mean "failed" too, because a failed disk
 * may take no write. The file is never synced, because it matters only to running processes.
 *
 * Invariants
 *  1. It is written only under the lock of the data directory, and while it is not live.
 *  2. It is live, which an F_OFD_SETLK lock shows, from a successful start until the node ends.
 *     That lock does not decide who runs the node. Its length is the id of the node's process,
 *     because such a lock names no process, and a full disk may refuse to write the id.
 *  3. While the node removes overdue keys (actors/storage/closed_time.h), it has a second lock. Its
 *     length, the pulse, keeps growing, so that a standby can tell a slow node from a stopped one.
 *  4. In a fleet, each standby that could take over has a shared lock on one byte. The last one to
 *     stop locks the next byte, so that no two count as the last.
 */
#ifndef DRAX_ACTORS_NODE_NOTICE_H
#define DRAX_ACTORS_NODE_NOTICE_H

#include "broker/config/config.h"

#define NOTICE_PULSE_MS 100U
/* In place of a pulse, which is positive. */
enum { NOTICE_NO_NODE = -1, NOTICE_SERVING = 0 };

/* Sets *fd to a descriptor for the next three functions, or to -1. Returns 0 or an errno. */
int notice_open(int *fd, const char *home);
/* Writes "sound", and makes the notice live. Returns 0 or an errno. */
int notice_publish(int fd, const settings_t *settings, bool unbound);
/* `pulse` may be NOTICE_SERVING. After a failure, standbys do not wait for the node. */
void notice_pulse_set(int fd, int64_t pulse);
/* Writes "failed" unless `failure` is NULL. Sets *fd to -1, which it may be already. */
void notice_close(int *fd, const char *failure);

/* `fd` is a standby's own, from notice_open. After a failure, a standby counts as the only one. */
void notice_standby_add(int fd);
/* Returns whether this standby was the last. */
bool notice_standby_remove(int fd);
bool notice_has_other_standby(int fd);

bool notice_live(const char *home);
/* NOTICE_SERVING also if the notice cannot be read, because that is no reason to delay a call. */
int64_t notice_pulse(const char *home);
/* As drax_node_standby_process. */
int notice_process(const char *home);
/* Returns DRAX_ERR_USAGE, with a sentence, if the notice has another addr, peer or key. */
int notice_settings_check(const settings_t *settings, bool unbound, char *detail,
                          size_t detail_size);
/* Fails, with a sentence, if the notice means "failed" (DRAX_EIO) or cannot be opened. The result
 * is one of broker/error.h. */
int notice_failure_check(const char *home, char *detail, size_t detail_size);

#endif

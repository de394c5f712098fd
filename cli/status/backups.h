/* backups.h: reads what `drax-cli backup` has stored about a cluster's daily backups.
 *
 *   BACKUP_RECORD   {"time": UNIX SECONDS, "host": NAME, "file": PATH, "cluster": ID,
 *                    "copy": true?, "revision": N}
 *                   the last backup that succeeded; with "copy", a COMMAND has copied it
 *   BACKUP_ATTEMPT  {"time", "host", "file": DIRECTORY, "cluster", "copy": true?, "exit": CODE?}
 *                   a later one that failed, with "copy" in its COMMAND; without "exit", it has
 *                   not ended
 *   BACKUP_LOCK     held while a backup is saved
 *
 * These are ordinary keys, which every user with write access to / can change. So they are
 * untrusted input: a value counts only if it is plausible, and the key's history is asked who wrote
 * it. Only administrators and users with the right to take backups are trusted.
 */
#ifndef DRAX_CLI_BACKUPS_H
#define DRAX_CLI_BACKUPS_H

#include "drax.h"

/* A user who may only take backups can use the keys that begin with BACKUP_RECORD. */
#define BACKUP_RECORD ".drax/backup"
#define BACKUP_ATTEMPT BACKUP_RECORD "-attempt"
#define BACKUP_LOCK BACKUP_RECORD "-lock"
#define BACKUP_OVERDUE_H 36 /* as in the alert DraxBackupOverdue */

typedef enum {
    BACKUP_WRITER_UNKNOWN, /* the history is gone, or the caller may not look up users */
    BACKUP_WRITER_TRUSTED,
    BACKUP_WRITER_UNTRUSTED
} backup_writer_t;

typedef struct backup_note {
    uint64_t index;   /* of the key; 0 if it does not exist */
    const char *flaw; /* why the value must be ignored, such as "is malformed", or NULL; static */
    backup_writer_t writer;
    long long time_s, exit_code;
    bool copy;
    /* Safe to print: spaces, quotes and all other unusual bytes are replaced by question marks. */
    char host[65], file[256];
} backup_note_t;

typedef struct backups {
    backup_note_t record, attempt;
} backups_t;

/* Updates `*self`, which is zeroed or was filled by an earlier call, with the notes of the cluster
 * with the id `cluster`. With `stale`, it works without a quorum. Returns 0, or an error of
 * drax_range and leaves `*self` unchanged. */
int backups_read(backups_t *self, drax_t *drax, long long cluster, long long now_s, bool stale);

/* Whether the key exists and its value has no flaw. */
bool backup_note_valid(const backup_note_t *self);
/* Whether the last attempt has failed, or began so long ago that it must have been killed. */
bool backups_failed(const backups_t *self, long long now_s);
/* Whether there is a record, but it is invalid or at least BACKUP_OVERDUE_H hours old. */
bool backups_overdue(const backups_t *self, long long now_s);

/* Who wrote the version `index` of `key`. */
backup_writer_t backup_writer_find(drax_t *drax, const char *key, uint64_t index);

#endif

/* backup.h: the record of the last backup, which is stored in the key BACKUP_RECORD.
 *
 *   record = {"time": UNIX SECONDS, "host": NAME, "file": PATH, "cluster": ID, "revision": N}
 */
#ifndef DRAX_CLI_BACKUP_H
#define DRAX_CLI_BACKUP_H

#include <jansson.h>

#include "cli/drax-cli/cli.h"

#define BACKUP_RECORD ".drax/backup"

/* Stores the record in `*out`, or NULL if there is none. Returns 0, or an error of drax_get other
 * than DRAX_ERR_KEY_NOT_FOUND. */
int backup_record_read(drax_t *drax, bool stale, json_t **out);

#endif

/* backup.h: what the store itself knows of its last backup, in the key BACKUP_RECORD.
 *
 *   record = {"time": SECONDS SINCE 1970, "host": NAME, "file": PATH, "cluster": ID, "revision": N}
 */
#ifndef DRAX_CLI_BACKUP_H
#define DRAX_CLI_BACKUP_H

#include <jansson.h>

#include "cli/drax-cli/cli.h"

#define BACKUP_RECORD ".drax/backup"

/* Gives the record, or NULL where there is none. The other errors of drax_get. */
int backup_record_read(drax_t *drax, bool stale, json_t **out);

#endif

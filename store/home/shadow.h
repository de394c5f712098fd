/* shadow.h: a temporary stand-in for a data directory, which is opened instead of the original.
 *
 * Opening a data directory changes it: a torn log is truncated, and LevelDB writes its own log to
 * tables and removes old files. A reader that must not change the directory opens a shadow, with
 * fs_posix_shadow. Tables and segments of the value log are never changed by a later process, so
 * the shadow links to them. Everything else is copied, mainly the write-ahead log. So the
 * original's disk may be full or read-only.
 */
#ifndef DRAX_STORE_HOME_SHADOW_H
#define DRAX_STORE_HOME_SHADOW_H

#include <stddef.h>
#include <stdint.h>

#include "broker/log.h"

/* Creates the shadow `to` of `home`, an absolute path, and replaces any earlier one. The caller
 * holds the locks of `home`, or compares its stamps from before and after the shadow's use.
 * Unreadable parts are logged and left out, and a damaged identity or CURRENT is made up. On
 * failure `detail` gets a message. DRAX_ENOTFOUND: `home` holds no node. DRAX_EIO, DRAX_ENOSPC,
 * DRAX_ENOMEM: `to` cannot be written. DRAX_EVERSION: `home` has the data of a newer release. */
int home_shadow(const char *home, const char *to, const log_t *log, char *detail,
                size_t detail_size);

/* A number that changes whenever a node writes to the log or the state in `home`. */
uint64_t home_shadow_stamp(const char *home);

#endif

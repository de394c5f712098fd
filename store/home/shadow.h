/* shadow.h: a second home that holds what another one does, to be opened in its place.
 *
 * Opening a home changes it: a torn log is cut, LevelDB writes its own log to tables and removes
 * what is old. Whoever must not change a home opens a borrowed one, with fs_posix_shadow. Tables
 * and files of large values never change once they are written: these are links into the first
 * home. All else is copied, mostly the journal. So the first home's disk may be full, or read-only.
 */
#ifndef DRAX_STORE_HOME_SHADOW_H
#define DRAX_STORE_HOME_SHADOW_H

#include <stddef.h>

#include "broker/log.h"

/* Makes `to`, in place of an earlier one, from `home`, an absolute path; its locks are the
 * caller's. Parts that cannot be read are told to `log` and left out; identity and CURRENT are made
 * up if they are damaged. `detail` gets a sentence on failure. DRAX_ENOTFOUND: `home` holds no
 * node. DRAX_EIO, DRAX_ENOSPC, DRAX_ENOMEM: `to` cannot be written. */
int home_shadow(const char *home, const char *to, const log_t *log, char *detail,
                size_t detail_size);

#endif

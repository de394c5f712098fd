/* keyed.h: are a node's keys on? They are when its home has the file `keyed`, and then for good.
 *
 * Each actor has to know before it listens, and before any of them has read the log. A new home
 * that is started with a key has the file before it has a cluster; an older one gets it when it
 * learns that its cluster has switched keys on.
 */
#ifndef DRAX_STORE_HOME_KEYED_H
#define DRAX_STORE_HOME_KEYED_H

#include "broker/config/config.h"
#include "broker/keys/keys.h"

/* At a start, by any number of processes at once: reads the key file that `settings` name, if any,
 * and makes it for a node that founds a cluster alone. `detail` gets a sentence. DRAX_ECONFIG: the
 * file will not do, or the home needs one. DRAX_EIO. */
int home_keys_open(const settings_t *settings, keys_t *out, char *detail, size_t detail_size);

bool home_keyed(const char *home);
int home_keyed_save(const char *home); /* DRAX_EIO */

#endif

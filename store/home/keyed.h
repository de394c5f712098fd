/* keyed.h: whether a node has encryption and authentication enabled. It has if its data directory
 * contains the file `keyed`, and that cannot be undone.
 *
 * Each actor must know this before it listens, which is before the log has been read. A new data
 * directory that is started with --key gets the file before it has a cluster, and a restored one at
 * its first start. Any other gets it when the node learns that its cluster has enabled
 * authentication.
 */
#ifndef DRAX_STORE_HOME_KEYED_H
#define DRAX_STORE_HOME_KEYED_H

#include "broker/config/config.h"
#include "broker/keys/keys.h"

/* Reads the cluster secret file that `settings` name, if any, and creates it for a node that
 * bootstraps a cluster alone. Several processes may call this at once. On failure `detail` gets a
 * message. DRAX_ECONFIG: the file is invalid, or is required and missing. DRAX_EIO. */
int home_keys_open(const settings_t *settings, keys_t *out, char *detail, size_t detail_size);
/* Fails as home_keys_open would, but changes nothing. `*creates`: the file is missing, and
 * home_keys_open would create it. */
int home_keys_check(const settings_t *settings, bool *creates, char *detail, size_t detail_size);

bool home_is_new(const char *home);    /* it belongs to no cluster yet */
bool home_takes_key(const char *home); /* a start with --key enables authentication */
bool home_keyed(const char *home);
int home_keyed_save(const char *home); /* DRAX_EIO */

#endif

/* keyed.h: whether a node has encryption and authentication enabled. It has if its data directory
 * contains the file `keyed`, and that cannot be undone.
 *
 * Each actor must know this before it listens, which is before the log has been read. A new data
 * directory that is started with --key gets the file before it has a cluster, and a restored one at
 * its first start. Any other gets it when the node learns that its cluster has enabled
 * authentication, which an only member with --key does by itself.
 */
#ifndef DRAX_STORE_HOME_KEYED_H
#define DRAX_STORE_HOME_KEYED_H

#include <stdbool.h>

bool home_keyed(const char *home);
[[nodiscard]] int home_keyed_save(const char *home); /* errors of the file system */
/* Only for a data directory without a cluster. */
void home_keyed_remove(const char *home);

#endif

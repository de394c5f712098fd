/* etcd_terms.h: rewords a message for the operator of a node that runs in the place of etcd.
 *
 * Messages are written for draxd. But `etcd` refuses draxd's flags, its data directory is not the
 * default of Drax's commands, and an emptied member that lists only itself founds a new cluster.
 */
#ifndef DRAX_BROKER_TEXT_ETCD_TERMS_H
#define DRAX_BROKER_TEXT_ETCD_TERMS_H

#include <stddef.h>

/* Writes the reworded `text` to `out`, cut to fit, and returns `out`. Rewording that again changes
 * nothing. Users' text stays as it is: all between single quotes, and all from the first
 * name=value on (log.h). */
const char *etcd_terms(char *out, size_t out_size, const char *text);

#endif

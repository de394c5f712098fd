/* as_etcd.h: draxd in the place of etcd. broker/config translates the flags, and this file makes
 * the decisions that also depend on the data directory.
 *
 * Invariant: where etcd's flags would keep a client out by TLS or by a loopback address, Drax's own
 * ports are closed or need the cluster secrets.
 */
#ifndef DRAX_ACTORS_AS_ETCD_H
#define DRAX_ACTORS_AS_ETCD_H

#include "broker/config/config.h"

/* etcd's part of argv, if the program or its first argument is named etcd. Otherwise NULL. */
char *const *as_etcd_words(char *const *argv);

/* As settings_load, for those words. Logs the result. For a single member, it also resets the
 * mode of the member's own cluster secret file. */
int as_etcd_load(settings_t *out, char *const *words, char *detail, size_t detail_size);

/* Takes over any data of etcd in the data directory (takeover.h). Returns 0 or an exit code. */
int as_etcd_take_over(const settings_t *settings);

#endif

/* service_tls.h: passes the TLS settings of a separate service for drax-etcd to the gateway.
 *
 * Up to 0.5.0, that service had the etcd port, so an operator's own supervisor may give these
 * settings only to it. It records them in SERVICE_TLS_FILE, where the gateway finds them.
 *
 * Invariants
 *  1. The gateway takes only the settings that it lacks, so the file never weakens its own.
 *  2. The file outlasts both processes, so the order of their later starts does not matter.
 *  3. A running gateway keeps what it has taken if the file disappears.
 */
#ifndef DRAX_ACTORS_ETCD_SERVICE_TLS_H
#define DRAX_ACTORS_ETCD_SERVICE_TLS_H

#include "broker/config/config.h"

#define SERVICE_TLS_FILE "run/etcd.tls"

/* Writes the file unless it is up to date, or removes it if `settings` have no TLS. Returns false
 * if it cannot be written, also until an actor has created run/. This process leaves that to them,
 * because it may be another user's. */
bool service_tls_save(const settings_t *settings);

typedef enum { SERVICE_TLS_SAME, SERVICE_TLS_CHANGED, SERVICE_TLS_UNREADABLE } service_tls_t;

/* Sets the TLS settings of `used` to those of `own`, completed from the file. Logs a change. */
service_tls_t service_tls_take(settings_t *used, const settings_t *own, const log_t *log);

#endif

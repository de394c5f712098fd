/* certificates.h: the port's certificate and private key, and the CAs of its clients, as they were
 * last read from --etcd-cert, --etcd-key and --etcd-ca. It publishes when they expire.
 *
 * `now_s` is the time in seconds since 1970.
 */
#ifndef DRAX_ACTORS_ETCD_CERTIFICATES_H
#define DRAX_ACTORS_ETCD_CERTIFICATES_H

#include <openssl/types.h>

#include "broker/config/config.h"
#include "broker/log.h"
#include "broker/stats/stats.h"

#define CERTIFICATES_CHECK_MS 1000u
#define CERTIFICATES_RETRY_MS 10000u

typedef struct certificates certificates_t;

/* Borrows its arguments for its lifetime. `settings` must name a certificate and a key. Returns
 * NULL, and logs why, if a file is unusable. A certificate that clients will reject, for example an
 * expired one or one for another host, causes only a warning, because a failure would also stop the
 * node's other ports. */
certificates_t *certificates_new(const settings_t *settings, const log_t *log, stats_etcd_t *stats,
                                 uint64_t now_s);
void certificates_destroy(certificates_t **self);

/* Reads all files again, and logs the outcome. Changes nothing if a file is unusable, or if clients
 * would reject the new certificate but accept the current one. Open connections continue. */
void certificates_reload(certificates_t *self, uint64_t now_s);

/* Call this at least once a second. Reloads the files when their contents have changed and then
 * stayed the same for CERTIFICATES_CHECK_MS. Files that could not be used are tried again now and
 * then, but the same problem is logged only once. `now_ms` is a monotonic clock. */
void certificates_check(certificates_t *self, uint64_t now_ms, uint64_t now_s);

/* The context for new connections. Valid until the next reload. */
SSL_CTX *certificates_context(const certificates_t *self);

#endif

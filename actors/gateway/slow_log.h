/* slow_log.h: logs requests that took long, with their user, their client's address and their key.
 *
 * Invariant: it writes at most one line in SLOW_LOG_INTERVAL_MS, and no value or password.
 */
#ifndef DRAX_ACTORS_GATEWAY_SLOW_LOG_H
#define DRAX_ACTORS_GATEWAY_SLOW_LOG_H

#include "actors/gateway/pending.h"
#include "broker/log.h"

#define SLOW_REQUEST_MS 500U
#define SLOW_LOG_INTERVAL_MS 1000U
#define SLOW_KEY_BYTES 96U

typedef struct slow_log {
    uint64_t next_ms;  /* the earliest time of the next line */
    uint64_t unlogged; /* slow requests since the last line */
} slow_log_t;

/* Copies the beginning of the request's first key, because a write does not keep its request.
 * Returns NULL if there is no key or no memory. */
payload_t *slow_log_key(const request_t *request);
/* Logs the request, which ends now with `outcome`, if it was slow. */
void slow_log_answered(slow_log_t *self, const log_t *log, const pending_t *pending,
                       slice_t outcome, uint64_t now_ms);

#endif

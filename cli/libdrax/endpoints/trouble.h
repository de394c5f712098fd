/* trouble.h: the texts that tell a user why an endpoint does not serve.
 *
 * The client's `trouble` has the latest one, and becomes the detail of a call that expires. All
 * functions require the client's lock.
 */
#ifndef DRAX_CLI_TROUBLE_H
#define DRAX_CLI_TROUBLE_H

#include "cli/libdrax/client.h"

/* Static texts for a connection that is down, for one that has not opened in time, and for a call
 * that was sent and has no answer. */
const char *trouble_down(const drax_t *self, const connection_t *connection);
const char *trouble_opening(const connection_t *connection);
const char *trouble_silence(const call_t *call, uint64_t now_ms);

/* Sets `trouble` if a given endpoint has refused the client's keys, because that tells more than an
 * endpoint that is down. Returns true if no endpoint is left that may accept them. */
bool trouble_refusals_note(drax_t *self);
/* Expires a call whose deadline has passed, with what is known to be wrong. */
void trouble_call_expire(const drax_t *self, call_t *call, uint64_t now_ms);

#endif

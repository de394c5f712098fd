/* fallback.h: what a call does when a node refuses its request as too new. A cluster stays at
 * version 5 for as long as release 0.10.0 leads it.
 *
 * Such a refusal comes from the gateway, so nothing was applied or stored. The fallbacks are chosen
 * by the method's name, and work from the encoded request. So they serve every interface and
 * binding, and cost nothing on a cluster that is up to date. The client remembers nothing, so the
 * first call after the upgrade uses the new request.
 */
#ifndef DRAX_CLI_FALLBACK_H
#define DRAX_CLI_FALLBACK_H

#include "cli/libdrax/call.h"

/* The `continues` for a call of any method. It looks at the method only after a refusal. */
bool fallback_continues(drax_t *client, call_t *call);

#endif

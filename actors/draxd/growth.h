/* growth.h: whether a single member in the place of etcd opens its peer ports, so that it can grow.
 *
 * Invariants
 *  1. The ports open only if they demand the cluster secrets.
 *  2. A member that cannot open them starts without them.
 */
#ifndef DRAX_ACTORS_GROWTH_H
#define DRAX_ACTORS_GROWTH_H

#include "broker/config/config.h"

/* For a single member that was given DRAX_KEY, with the `settings` of `input`.
 * Replaces them by settings with peer ports, or logs why it does not. */
void growth_prepare(settings_t *settings, etcd_input_t input, const log_t *log);

#endif

/* port.h: the etcd port. It wires the sockets, the transport and the services to each other and to
 * the gateway, on whose thread they run.
 *
 *   closed <--> opening --> open --> stopped
 *
 * Invariants
 *  1. An address or a certificate that cannot be used ends the gateway only at the first start
 *     under draxd's supervisor. Otherwise the gateway serves its other clients, and the port tries
 *     again.
 *  2. Another thread makes these attempts, because they may wait for a name server.
 */
#ifndef DRAX_ACTORS_ETCD_PORT_H
#define DRAX_ACTORS_ETCD_PORT_H

#include "actors/draxd/run.h"

/* As run_actor, for ACTOR_GATEWAY or RUN_ALL, with the port. */
int etcd_port_run(actor_t actor, settings_t *settings, const log_t *log);

#endif

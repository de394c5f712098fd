/* listeners.h: the gateway's listeners.
 *
 * Owns: the client port and the administrator's local socket. They are separate ZeroMQ sockets, so
 * that the port can be recreated when the secrets change. It also reads the lines of an embedded
 * node. Must not know: what requests mean.
 */
#ifndef DRAX_ACTORS_LISTENERS_H
#define DRAX_ACTORS_LISTENERS_H

#include "actors/gateway/gateway_actor.h"
#include "actors/life/life.h"
#include "actors/life/security.h"

typedef struct listeners listeners_t;

/* All arguments are borrowed. Returns the same errors as life_new. */
int listeners_new(listeners_t **out, const life_options_t *options, const security_t *security,
                  loop_t *loop, char *detail, size_t detail_size);
void listeners_destroy(listeners_t **self);
/* Sets the gateway that receives the requests. Call this before the loop runs. */
void listeners_attach(listeners_t *self, gateway_actor_t *gateway);

/* The values and callbacks for gateway_options_t, where `hint` is the listeners_t. */
const gateway_keys_t *listeners_keys(const listeners_t *self);
int listeners_respond(void *hint, const envelope_t *envelope, slice_t response, payload_t *holder);
uint64_t listeners_connection_id(void *hint, const envelope_t *envelope);

/* Recreates the client port with the current security settings. Returns DRAX_EINUSE if the old port
 * has not been released yet. */
int listeners_port_open(listeners_t *self, char *detail, size_t detail_size);
/* Call this after each turn of the gateway. */
void listeners_turn(listeners_t *self, uint64_t now_ms);
/* False while the node's readiness waits for its etcd port or URL (advertiser.h). */
bool listeners_ready(const listeners_t *self);

#endif

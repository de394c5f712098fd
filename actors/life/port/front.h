/* front.h: the gateway's listeners.
 *
 * Owns: the client port and, if the node has a cluster secret file, the administrator's local
 * socket, which the host program of an embedded node also uses. They are separate ZeroMQ sockets,
 * so that the port can be recreated when the secrets change. Must not know: what requests mean.
 */
#ifndef DRAX_ACTORS_FRONT_H
#define DRAX_ACTORS_FRONT_H

#include "actors/gateway/gateway_actor.h"
#include "actors/life/life.h"
#include "actors/life/security.h"

typedef struct front front_t;

/* All arguments are borrowed. `inproc` is an endpoint for the host program, or NULL. Returns the
 * same errors as life_new. */
int front_new(front_t **out, const life_options_t *options, const security_t *security,
              loop_t *loop, const char *inproc, char *detail, size_t detail_size);
void front_destroy(front_t **self);
/* Sets the gateway that receives the requests. Call this before the loop runs. */
void front_attach(front_t *self, gateway_actor_t *gateway);

/* The values and callbacks for gateway_options_t, where `hint` is the front_t. */
const gateway_keys_t *front_keys(const front_t *self);
int clients_respond(void *hint, const envelope_t *envelope, slice_t response, payload_t *holder);
uint64_t front_line(void *hint, const envelope_t *envelope);

/* Recreates the client port with the current security settings. Returns DRAX_EINUSE if the old port
 * has not been released yet. */
int front_listen(front_t *self, char *detail, size_t detail_size);
/* Call this after each turn of the gateway. */
void front_turn(front_t *self, uint64_t now_ms);
/* False while the node's readiness waits for its etcd URL to be published (advertiser.h). */
bool front_ready(const front_t *self);

#endif

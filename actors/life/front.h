/* front.h: all that a gateway listens on.
 *
 * Owns: the port for clients, and with a key the socket for administrators, which the host program
 * of an embedded node uses as well. They are two sockets, so that the port can be made anew when
 * keys change. Must not know: what requests mean.
 */
#ifndef DRAX_ACTORS_FRONT_H
#define DRAX_ACTORS_FRONT_H

#include "actors/gateway/gateway_actor.h"
#include "actors/life/life.h"
#include "actors/life/security.h"

typedef struct front front_t;

/* All is borrowed. `inproc`: an endpoint for the host program, or NULL. Errors as of life_new. */
int front_new(front_t **out, const life_options_t *options, const security_t *security,
              loop_t *loop, const char *inproc, char *detail, size_t detail_size);
void front_destroy(front_t **self);
/* Who gets the requests; before the loop runs. */
void front_attach(front_t *self, gateway_actor_t *gateway);

/* For gateway_options_t; `hint` is the front. */
const gateway_keys_t *front_keys(const front_t *self);
int clients_respond(void *hint, const envelope_t *envelope, slice_t response, payload_t *holder);
uint64_t front_line(void *hint, const envelope_t *envelope);

/* Makes the port anew, as the guard has it now. DRAX_EINUSE: the old one is not gone yet. */
int front_listen(front_t *self, char *detail, size_t detail_size);
/* After each turn of the gateway. */
void front_turn(front_t *self, uint64_t now_ms);

#endif

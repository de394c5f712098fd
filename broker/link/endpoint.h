/* endpoint.h: the endpoints through which the actors of one node communicate.
 *
 * Processes use ipc://run/ACTOR.ipc. The path is relative to the data directory, which is their
 * working directory, so the length of the data directory's path does not matter. Threads of a host
 * program use inproc://drax-NAME-ACTOR.
 */
#ifndef DRAX_BROKER_ENDPOINT_H
#define DRAX_BROKER_ENDPOINT_H

#include "broker/address.h"
#include "broker/message/message.h"

#define ENDPOINT_NAME_BYTES 128

void endpoint_ipc(char out[ENDPOINT_BYTES], actor_t actor);
/* `name` must be shorter than ENDPOINT_NAME_BYTES. */
void endpoint_inproc(char out[ENDPOINT_BYTES], const char *name, actor_t actor);

#endif

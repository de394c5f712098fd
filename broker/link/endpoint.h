/* endpoint.h: the endpoints through which the actors of one node communicate.
 *
 * Processes use ipc://run/ACTOR.ipc. The path is relative to the data directory, which is their
 * working directory, so the length of the data directory's path does not matter.
 */
#ifndef DRAX_BROKER_ENDPOINT_H
#define DRAX_BROKER_ENDPOINT_H

#include "broker/address.h"
#include "broker/message/message.h"

void endpoint_ipc(char out[ENDPOINT_BYTES], actor_t actor);

#endif

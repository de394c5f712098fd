/* health.h: the service grpc.health.v1.Health, which the transport answers by itself.
 *
 * As in etcd, the only service name is "", which stands for the whole server, and its status is
 * SERVING for as long as the port is open. /health tells whether the node has a quorum.
 */
#ifndef DRAX_ACTORS_ETCD_HEALTH_H
#define DRAX_ACTORS_ETCD_HEALTH_H

#include "actors/etcd/transport/internal.h"

/* Answers the request of Check, Watch or List. A Watch stays open. It needs no login, so like any
 * stream that the services do not hold, it makes room for new clients. */
void health_answer(stream_t *stream, const ProtobufCMessage *request);

#endif

/* proto.h: decodes a request in protobuf's wire format, which protobuf-c alone cannot do safely. */
#ifndef DRAX_ACTORS_ETCD_PROTO_H
#define DRAX_ACTORS_ETCD_PROTO_H

#include "actors/etcd/transport/encoding/arena.h"
#include "actors/etcd/transport/problem.h"
#include "broker/pack/payload.h"

/* Returns the message, which lives in `arena` and does not refer to `bytes`. Returns NULL and sets
 * `problem` if the message is malformed, exceeds BOUND_DEPTH or `max_fields`, or has an enum value
 * that `type` lacks. Unknown fields count toward `max_fields`, and have no other effect. */
ProtobufCMessage *proto_decode(const ProtobufCMessageDescriptor *type, slice_t bytes,
                               size_t max_fields, arena_t *arena, problem_t *problem);

#endif

/* gzip.h: a gRPC message that its client has compressed. Responses are never compressed.
 *
 * gzip's trailer states the unpacked size. So a message can be refused, or its memory be set aside,
 * before any of it is unpacked. A message whose trailer is wrong is refused.
 */
#ifndef DRAX_ACTORS_ETCD_GZIP_H
#define DRAX_ACTORS_ETCD_GZIP_H

#include "actors/etcd/transport/problem.h"
#include "broker/pack/payload.h"

/* Sets `*size` to the unpacked size that the message claims. Returns false, and sets `problem`, if
 * the message is not in gzip's format. */
bool gzip_measure(slice_t packed, size_t *size, problem_t *problem);

/* Returns exactly `size` unpacked bytes, which the caller frees. Returns NULL, and sets `problem`,
 * if the message is damaged or has another size. It never unpacks more than `size` bytes. */
uint8_t *gzip_unpack(slice_t packed, size_t size, problem_t *problem);

#endif

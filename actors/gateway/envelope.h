/* envelope.h: the frames before a client's payload, which are sent back with each response. */
#ifndef DRAX_ACTORS_GATEWAY_ENVELOPE_H
#define DRAX_ACTORS_GATEWAY_ENVELOPE_H

#include <stddef.h>
#include <stdint.h>

#include "broker/message/etcd_request.h"
#include "broker/rpc/rpc.h"

/* The `connection` of all messages on the local socket, and of those from the etcd port
 * (message/etcd_request.h). */
#define CONNECTION_LOCAL UINT64_C(1)
#define CONNECTION_ETCD UINT64_MAX

/* The frames before a payload, the routing id first:  envelope = { u16 size, bytes } */
typedef struct envelope {
    uint64_t connection; /* distinguishes connections that reuse a routing id; 0 if unencrypted */
    uint64_t came_us;    /* the time of arrival, for the metrics; set by the gateway */
    method_t method;     /* for the metrics; set by the gateway */
    bool irreplaceable;  /* the etcd port cannot fetch the response again; set by the gateway */
    bool lockstep;       /* from a REQ socket, which takes any message for its next response */
    bool of_line;        /* from a client in this process (actors/life/host/lines.h) */
    sender_t sender;
    call_info_t caller;
    uint64_t user;    /* the id of the sender's user, or 0; set by the gateway before it sends */
    uint32_t size;    /* of bytes */
    uint32_t id_size; /* of the routing id, which begins at bytes + 2 */
    uint8_t bytes[];
} envelope_t;

envelope_t *envelope_copy(const envelope_t *envelope); /* NULL: out of memory */

/* For hash tables that are indexed by routing id. */
size_t routing_id_hash(const uint8_t *id, size_t size);
int routing_id_compare(const uint8_t *a, size_t a_size, const uint8_t *b, size_t b_size);

#endif

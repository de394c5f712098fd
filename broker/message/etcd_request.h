/* etcd_request.h: the requests that the etcd port makes of the gateway, on the gateway's thread.
 *
 * They are those of the native protocol. The routing id names the etcd connection that a request
 * comes from. The gateway does not apply its requests in order, because gRPC does not order calls
 * either. It does keep the order of what it sends to a connection.
 *
 * A notification with events may have the field `also`: the ids of further watches, of any etcd
 * connection, that get the same notification.
 *
 * Only here, `range` has three more options, and `txn` and `snapshot` have the first of them:
 *
 *   max_bytes  lowers the size of a page, or the most that a txn may return. A txn that writes may
 *              have it from cluster version 3 on. For a snapshot, it limits the history.
 *   pin        if more pages follow, the history keeps the revision for at least 30 s
 *   pinned     likewise in any case, and `compact` does not hide the revision. The result has
 *              `room`, the bytes that the history can keep.
 *
 * With `revision` and either of the last two, a page may end after any pair, to bound its work.
 */
#ifndef DRAX_BROKER_ETCD_REQUEST_H
#define DRAX_BROKER_ETCD_REQUEST_H

#include <stdint.h>

/* These limit the work that a notification with `also` causes in the port. */
#define ETCD_SHARED_WATCHES 64u
#define ETCD_SHARED_BYTES (256u << 10) /* of its events, counted once for each watch */

/* The client behind a request. */
typedef struct call_info {
    uint64_t began_ms; /* of its call, on the monotonic clock; 0: when the request arrives */
    char address[48];  /* padded with zeros; empty if there is none */
    uint8_t trusted;   /* 1 if it has a valid certificate, or its address serves guests */
} call_info_t;

#endif

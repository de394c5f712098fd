/* proxy.h: the messages on the proxy socket, between drax-etcd and the gateway.
 *
 *   request  = origin-frame, [caller] [sender] message    sender: see sender.h
 *   response = origin-frame, message                      also a notification
 *   window   = 0xc1 0 limit:u64                           big-endian; it has no origin
 *   caller   = 0xc1 0xff call_info_t                      as it is in memory
 *
 * A message is one of the native protocol. The origin has 8 bytes, and names the etcd connection
 * that the request comes from. The gateway treats each origin like a connection of its own, but
 * does not apply its requests in order, because gRPC does not order calls either. It does keep the
 * order of what it sends to an origin.
 *
 * ZeroMQ limits a queue by its number of messages, so the window limits the bytes. Both sides add
 * up proxy_counted of the responses on a connection. The gateway sends a counted response only
 * while that sum is below the latest limit, and otherwise queues it like one for a slow client.
 *
 * On a connection that has a window, a notification with events may have the field `also`: the ids
 * of further watches, of any origin, that get the same notification. That is only for watches whose
 * request had a caller, because drax-etcd 0.4.0 knows neither, and may meet a newer gateway.
 *
 * Only here, `range` has three more options, and `txn` and `snapshot` have the first of them:
 *
 *   max_bytes  lowers the size of a page, or the most that a txn may return. A txn that writes may
 *              have it from cluster version 3 on. For a snapshot, it limits the history.
 *   pin        if more pages follow, the history keeps the revision for at least 30 s
 *   pinned     likewise in any case, and `compact` does not hide the revision. The result has
 *              `room`, the bytes that the history can keep.
 */
#ifndef DRAX_BROKER_PROXY_H
#define DRAX_BROKER_PROXY_H

#include <endian.h>
#include <stdbool.h>
#include <string.h>

#include "broker/pack/pack.h"

#define PROXY_SMALL_BYTES 4096u
#define PROXY_QUEUE_MESSAGES 1024 /* that ZeroMQ queues on each side */
/* These limit the work that a notification with `also` causes in drax-etcd. */
#define PROXY_SHARED_WATCHES 64u
#define PROXY_SHARED_BYTES (256u << 10) /* of its events, counted once for each watch */
#define PROXY_WINDOW_MESSAGE_BYTES 10u
#define PROXY_CALLER_MARK "\xc1\xff"

/* The client behind a request. */
typedef struct call_info {
    uint64_t began_ms; /* of its call, on the monotonic clock; 0: when the request arrives */
    char address[48];  /* padded with zeros; empty if there is none */
    uint8_t trusted;   /* 1 if it has a valid certificate, or the port has no --etcd-ca */
} call_info_t;

/* Appends nothing if the caller has no address. */
static inline void proxy_caller_write(buffer_t *out, const call_info_t *caller) {
    if (!caller->address[0])
        return;
    buffer_append(out, PROXY_CALLER_MARK, strlen(PROXY_CALLER_MARK));
    buffer_append(out, caller, sizeof *caller);
}

/* Removes the caller from the start of `message`. Returns all zeros if there is none. */
static inline call_info_t proxy_caller_take(slice_t *message) {
    call_info_t caller = {0};
    size_t mark = strlen(PROXY_CALLER_MARK), size = mark + sizeof caller;
    if (message->size < size || memcmp(message->data, PROXY_CALLER_MARK, mark) != 0)
        return caller;
    memcpy(&caller, message->data + mark, sizeof caller);
    caller.address[sizeof caller.address - 1] = '\0';
    *message = (slice_t){message->data + size, message->size - size};
    return caller;
}

/* Small responses are not counted, so they never wait for large ones of other origins. */
static inline size_t proxy_counted(size_t size) {
    return size > PROXY_SMALL_BYTES ? size : 0;
}

static inline void proxy_window_write(uint8_t out[PROXY_WINDOW_MESSAGE_BYTES], uint64_t limit) {
    const uint64_t bytes = htobe64(limit);
    out[0] = 0xc1;
    out[1] = 0;
    memcpy(out + 2, &bytes, sizeof bytes);
}

/* Returns false if the message is not a window. */
static inline bool proxy_window_read(slice_t message, uint64_t *limit) {
    if (message.size != PROXY_WINDOW_MESSAGE_BYTES || message.data[0] != 0xc1 || message.data[1])
        return false;
    memcpy(limit, message.data + 2, sizeof *limit);
    *limit = be64toh(*limit);
    return true;
}

#endif

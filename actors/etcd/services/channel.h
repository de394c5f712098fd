/* channel.h: the connection to the gateway's proxy socket (broker/message/proxy.h), as a ZeroMQ
 * socket and its monitor. It keeps the gateway's window open.
 *
 * ZeroMQ is told not to reconnect, so a socket stands for exactly one connection. That matters
 * because the ids of watches are valid only on their connection.
 *
 * Asking a ZeroMQ socket for messages costs a system call. So a socket is read only after epoll has
 * reported its descriptor, and is checked once after sending, which can consume that signal.
 */
#ifndef DRAX_ACTORS_ETCD_CHANNEL_H
#define DRAX_ACTORS_ETCD_CHANNEL_H

#include <stdbool.h>
#include <zmq.h>

#include "broker/pack/payload.h"

typedef struct channel_socket {
    void *socket;
    int fd;
    bool readable;
} channel_socket_t;

/* It must not move. */
typedef struct channel {
    void *context;
    int epoll_fd;          /* readable when the channel may have input */
    uint64_t window_bytes; /* of large responses that may be on their way */
    channel_socket_t data, monitor;
    uint64_t received_bytes, limit_bytes;
    bool up;     /* the handshake has succeeded */
    bool broken; /* a message could not be sent */
    bool sent;   /* since the last channel_flush */
} channel_t;

/* Makes a channel that is not connected. DRAX_EIO. Call channel_free in any case. */
int channel_init(channel_t *self, uint64_t window_bytes);
void channel_free(channel_t *self);

/* Begins to connect. DRAX_EIO: the channel stays disconnected. */
int channel_connect(channel_t *self, const char *endpoint);
/* Drops all queued messages. The channel may be disconnected already. */
void channel_disconnect(channel_t *self);
/* Finds out whether there is input, without waiting. */
void channel_poll(channel_t *self);
/* Updates `up`. Returns false if the connection has failed or ended, and must be disconnected. */
bool channel_check(channel_t *self);
/* Whether channel_check, channel_receive or channel_flush has something to do. */
bool channel_busy(const channel_t *self);

/* Returns false if no message is there. Otherwise the caller must close `out`. */
bool channel_receive(channel_t *self, zmq_msg_t *out);
/* Sends the concatenation of `parts` as one message, or else makes the channel `broken`. */
void channel_send(channel_t *self, uint64_t origin, const slice_t *parts, size_t count);
/* Must be called between channel_send or channel_receive and the next wait for the descriptor. */
void channel_flush(channel_t *self);

#endif

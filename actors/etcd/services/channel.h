/* channel.h: one connection to the gateway, as a ZeroMQ socket and its monitor.
 *
 * ZeroMQ is told not to reconnect, so a socket stands for exactly one TCP connection. That matters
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

/* What all channels share. */
typedef struct dialer {
    void *context;
    int epoll_fd; /* readable when a channel may have input */
    const char *endpoint;
    bool ipv6;
    int queue_messages; /* the most messages that ZeroMQ receives ahead on one channel */
} dialer_t;

typedef struct channel_socket {
    void *socket;
    int fd;
    bool readable;
} channel_socket_t;

/* A channel that is all zeros is closed. It must not move while it is open. */
typedef struct channel {
    channel_socket_t data, monitor;
    bool up;   /* the handshake has succeeded */
    bool sent; /* since the last channel_flush */
} channel_t;

/* Creates the context and the epoll descriptor. DRAX_EIO. Call dialer_close in any case. */
int dialer_open(dialer_t *self);
/* All channels must be closed. */
void dialer_close(dialer_t *self);
/* Finds the channels that have input, without waiting. */
void dialer_poll(const dialer_t *self);

/* Begins to connect. DRAX_EIO: the channel stays closed. */
int channel_open(channel_t *self, const dialer_t *dialer);
/* Drops all queued messages. The channel may be closed already. */
void channel_close(channel_t *self, const dialer_t *dialer);
/* Updates `up`. Returns false if the connection has failed or ended, and must be closed. */
bool channel_check(channel_t *self);
/* Whether channel_check or channel_receive has something to do. */
bool channel_has_input(const channel_t *self);

/* Returns false if no message is there. Otherwise the caller must close `out`. */
bool channel_receive(channel_t *self, zmq_msg_t *out);
/* Sends the concatenation of `parts` as one message. Returns false if it was not sent. */
bool channel_send(channel_t *self, const slice_t *parts, size_t count);
/* Must be called between channel_send and the next wait for the epoll descriptor. */
void channel_flush(channel_t *self);

#endif

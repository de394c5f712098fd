/* transport.h: lets a host program carry a node's connections (drax_node_options_transport_set).
 *
 * ZeroMQ cannot use a connection that somebody else has made. So a node with a transport listens on
 * two Unix sockets instead of its two ports, and reaches each other node through a Unix socket of
 * the host. The host forwards the bytes, which are the same as over TCP.
 *
 * Invariant: a node with a transport opens no TCP socket and resolves no host name.
 */
#ifndef DRAX_ACTORS_TRANSPORT_H
#define DRAX_ACTORS_TRANSPORT_H

#include "broker/address.h"

#define TRANSPORT_SCHEME "ipc://"

typedef enum { TRANSPORT_CLIENTS, TRANSPORT_PEERS, TRANSPORT_PORTS } transport_port_t;

typedef struct transport {
    char listen[TRANSPORT_PORTS][ENDPOINT_BYTES]; /* the ipc:// endpoints to bind */
    /* Writes the ipc:// endpoint that leads to `port` of the node at `address`. Returns false if
     * there is none at the moment. Any thread that takes a turn may call it. */
    bool (*route)(void *hint, transport_port_t port, const char *address, char out[ENDPOINT_BYTES]);
    void *hint;
} transport_t;

/* The endpoint to bind for `place`, which is HOST:PORT or one of a transport's `listen`. */
void transport_bind_endpoint(char out[ENDPOINT_BYTES], const char *place);

/* Connects to one of the node's own sockets, without waiting. Returns a non-blocking descriptor,
 * DRAX_EAGAIN if the socket takes no connection now, or DRAX_EIO if descriptors are short. */
int transport_connect(const transport_t *self, transport_port_t port);

#endif

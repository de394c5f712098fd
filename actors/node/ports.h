/* ports.h: the Unix sockets that replace the ports of an embedded node that has a transport.
 *
 * Owns: a descriptor of the folder run/ in the data directory. The sockets are there, because only
 * the node's user can enter that folder. They are reached through /proc/self/fd, because the path
 * of a socket is limited to 107 bytes and that of a data directory is not.
 */
#ifndef DRAX_ACTORS_NODE_PORTS_H
#define DRAX_ACTORS_NODE_PORTS_H

#include <pthread.h>

#include "actors/life/life.h"
#include "drax_node.h"

typedef struct ports {
    drax_node_route_fn *route; /* NULL if the node has no transport */
    void *route_hint;
    pthread_mutex_t lock;  /* for clients, which may outlive the node and its transport */
    int folder;            /* -1 unless open */
    transport_t transport; /* valid while open */
} ports_t;

/* The data directory must exist and be locked, and `self` must not move afterwards. Returns 0, or
 * DRAX_EIO with a sentence in `detail`. */
int ports_open(ports_t *self, const char *home, char *detail, size_t detail_size);
void ports_close(ports_t *self);

/* A drax_route_fn with `self` as its hint, by which the clients of a client instance reach the
 * members. It finds no route once the ports are closed. */
bool ports_client_route(void *self, const char *address, char *path, size_t path_size);

/* As drax_node_connect, for open ports. May be called from any thread. */
int ports_connect(const ports_t *self, drax_node_port_t port);

#endif

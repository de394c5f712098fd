/* sockets.h: the sockets of the etcd port. It moves bytes between them and the transport, and
 * never blocks. */
#ifndef DRAX_ACTORS_ETCD_SOCKETS_H
#define DRAX_ACTORS_ETCD_SOCKETS_H

#include "actors/etcd/listener.h"
#include "actors/etcd/transport/server.h"

typedef struct sockets sockets_t;

/* How many connections the process's limit on open files allows. */
size_t sockets_max_connections(void);

/* Borrows `server`, and owns the sockets in `listeners`, which are up to SETTINGS_ETCD_MAX. Returns
 * NULL, with errno, if it fails. */
sockets_t *sockets_new(server_t *server, const etcd_listener_t *listeners, size_t count);
/* Closes the listeners, so that new clients are refused. Open connections go on. */
void sockets_stop_accepting(sockets_t *self);
/* Writes what can be written without waiting, and closes all connections. */
void sockets_destroy(sockets_t **self);

/* A file descriptor that is readable while sockets_serve has work. */
int sockets_fd(const sockets_t *self);
/* Accepts, reads and writes where that is possible, a bounded amount for each connection. */
void sockets_serve(sockets_t *self, uint64_t now_ms);
/* Writes new output, and closes the connections that have ended. Call it in every turn. */
void sockets_flush(sockets_t *self, uint64_t now_ms);

#endif

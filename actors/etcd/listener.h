/* listener.h: one listening socket of the etcd port, for TCP or on a path. */
#ifndef DRAX_ACTORS_ETCD_LISTENER_H
#define DRAX_ACTORS_ETCD_LISTENER_H

#include "broker/config/config.h"

typedef struct etcd_listener {
    int fd; /* non-blocking */
    etcd_protocols_t protocols;
} etcd_listener_t;

/* Listens on one address of --etcd. May block to look a name up. Returns NULL, or the reason for a
 * failure in static storage. */
const char *etcd_listener_open(etcd_listener_t *out, const settings_t *settings,
                               const char *address);
/* Also removes the file of a Unix socket. */
void etcd_listener_close(const etcd_listener_t *self);

#endif

/* control.h: the socket run/control.ipc, through which any process of a shared store reaches the
 * calls of drax_node.h that work only in the node's process. A standby's thread serves it, and not
 * an actor, so that the metrics of a node that hangs can still be read.
 *
 *   request  = one byte, a drax_standby_request_t
 *   response = CODE " " TEXT "\0"
 *
 * Invariants
 *  1. Only a standby whose node runs binds the socket, and it unlinks no other standby's on close.
 *  2. One turn serves a bounded number of connections, and waits for each for a bounded time.
 */
#ifndef DRAX_ACTORS_NODE_CONTROL_H
#define DRAX_ACTORS_NODE_CONTROL_H

#include <sys/types.h>

#include "drax_node.h"

/* It starts as zeros, which means closed. */
typedef struct control {
    bool listens;
    int listener;
    ino_t inode; /* of the socket's file */
} control_t;

/* Binds the socket, unless `home` still has this one. After a failure, call it again later. */
void control_listen(control_t *self, const char *home);
/* Answers the requests that have arrived. */
void control_serve(const control_t *self, drax_node_t *node);
/* It may be closed already. */
void control_close(control_t *self, const char *home);

/* As drax_node_standby_request. */
int control_request(const char *home, drax_standby_request_t request);

#endif

/* zap.h: the ZAP handler (ZeroMQ RFC 27) of a context, which authorizes and identifies connections.
 *
 * Owns: a thread, so that handshakes never wait for a busy actor, and the record of which client
 * connections have ended. Must not know: users. A listener's ZAP domain says whom it accepts:
 *
 *   "client"       any public key; the state checks the permissions of each request
 *   "node" KEY...  only these public keys, in hexadecimal
 *   "local:UID:"   root, the user of this process, and the user UID
 *
 * Without the handler, these listeners accept no connections.
 *
 * A ROUTER sends to whichever connection currently has a routing id. A client could claim the id of
 * one that has just disconnected, and receive its responses and events. So each connection gets an
 * id that is never reused, and nothing is sent for a connection that has ended.
 */
#ifndef DRAX_BROKER_ZAP_H
#define DRAX_BROKER_ZAP_H

#include <zmq.h>

#include "broker/keys/keys.h"
#include "broker/pack/payload.h"

typedef struct zap zap_t;

/* A context can have only one handler. Returns 0, DRAX_ENOMEM or DRAX_EIO. */
int zap_new(zap_t **out, void *context);
/* Must be called after the context has been shut down or terminated. */
void zap_destroy(zap_t **self);

/* ---- listeners; call these before binding `socket`; they return 0, or -1 with errno set ---- */

int zap_nodes_secure(void *socket, const pairs_t *node);
/* `owner` is the user whose store root is running, or 0. */
int zap_local_secure(void *socket, uint32_t owner);
/* Only one client socket can be secured at a time. Call zap_clients_release before closing it, even
 * if this function fails. */
int zap_clients_secure(zap_t *self, void *socket, const pair_t *server);
void zap_clients_release(zap_t *self, void *socket);

/* ---- clients ---- */

/* Identifies the sender of a frame that arrived on the client socket. `*connection` is greater than
 * 1. Returns false if the sender is unknown. */
bool zap_client(zmq_msg_t *frame, curve_key_t *key, uint64_t *connection);
/* Records which connections have ended. After a disconnect, the routing id becomes free only when
 * the ROUTER is next read or polled, so this must be called between such a use of the ROUTER and
 * zap_client_connected. It must also be called periodically, because the events queue up. */
void zap_clients_poll(zap_t *self);
bool zap_client_connected(zap_t *self, uint64_t connection);

/* ---- authorization (zap_judge.c) ---- */

#define ZAP_FRAMES 7u /* the maximum number of frames in an acceptable request */
#define ZAP_DOMAIN_CLIENT "client"
#define ZAP_DOMAIN_NODE "node"
#define ZAP_DOMAIN_LOCAL "local"

/* Returns whether a ZAP request is accepted. `*key` receives the client's public key, or zeros.
 * `own_uid` is the user id of this process. */
bool zap_judge(const slice_t *frames, size_t count, uint32_t own_uid, curve_key_t *key);

#endif

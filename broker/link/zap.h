/* zap.h: who is let in at a listener, and who it is: the ZAP handler (ZeroMQ RFC 27) of a context.
 *
 * Owns: a thread, so that no handshake waits for a busy actor, and which clients' connections have
 * ended. Must not know: users. A listener's domain says what is to be asked there:
 *
 *   "client"       any key: the state says to each request what that key may
 *   "node" KEY...  these keys alone, in hexadecimal digits
 *   "local"        root, and the user of this process
 *
 * Without the handler these listeners let nobody in.
 *
 * A ROUTER sends to whoever has a routing id now, and a client may claim that of one who has just
 * gone, to get its answers and events. So each connection has a number that no other has or had,
 * and nothing is sent for one that has ended.
 */
#ifndef DRAX_BROKER_ZAP_H
#define DRAX_BROKER_ZAP_H

#include <zmq.h>

#include "broker/keys/keys.h"
#include "broker/pack/payload.h"

typedef struct zap zap_t;

/* One a context. DRAX_ENOMEM, DRAX_EIO. */
int zap_new(zap_t **out, void *context);
/* After the context was shut down or terminated. */
void zap_destroy(zap_t **self);

/* ---- listeners: each before `socket` is bound; -1 with errno ---- */

int zap_nodes_guard(void *socket, const pairs_t *node);
int zap_local_guard(void *socket);
/* One socket at a time: zap_clients_release before it is closed, also after a failure. */
int zap_clients_guard(zap_t *self, void *socket, const pair_t *server);
void zap_clients_release(zap_t *self, void *socket);

/* ---- clients ---- */

/* Who sent a frame that came from that socket. `*connection` is above 1. False: it is not known. */
bool zap_client(zmq_msg_t *frame, curve_key_t *key, uint64_t *connection);
/* Takes note of connections that have ended. A routing id is free only once the ROUTER was read, or
 * asked for events, after such an end: so this is needed between those and zap_client_there. And
 * now and then, as the news queue up. */
void zap_clients_look(zap_t *self);
bool zap_client_there(zap_t *self, uint64_t connection);

/* ---- the decision (zap_judge.c) ---- */

#define ZAP_FRAMES 7u /* of a request that can be granted, at most */
#define ZAP_DOMAIN_CLIENT "client"
#define ZAP_DOMAIN_NODE "node"
#define ZAP_DOMAIN_LOCAL "local"

/* Is who the request tells of let in? `*key` is its key, or zero. `own_uid`: of this process. */
bool zap_judge(const slice_t *frames, size_t count, uint32_t own_uid, curve_key_t *key);

#endif

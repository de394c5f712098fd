/* security.h: one actor's cluster secrets, and whether authentication is enabled.
 *
 * Owns: the actor's copy of the cluster secret file. Must not know: sockets. Their owners watch the
 * change counters to learn when to recreate them.
 *
 * Without a cluster secret file, authentication is never enabled. With one, the states are:
 *
 *   off ---- the file `keyed` appears in the data directory ----> due ---- a short delay ----> on
 *
 * The raft actor creates that file, and every actor polls for it. The delay lets the response to
 * `key on` reach the client, and lets the other nodes learn that the change is committed.
 *
 * Only `open` lets a node be off. Without it, a node that lacks `keyed` is on from its start, and
 * is `securing`: its cluster has yet to follow. The file is written once that is committed.
 */
#ifndef DRAX_ACTORS_SECURITY_H
#define DRAX_ACTORS_SECURITY_H

#include "actors/raft/raft_actor.h"
#include "broker/config/config.h"
#include "broker/keys/keys.h"
#include "broker/log.h"

typedef struct security {
    const settings_t *settings; /* `settings` and `log` are borrowed */
    const log_t *log;
    keys_t keys; /* empty if the node has no cluster secret file */
    bool on, due, securing;
    uint64_t poll_ms;
    /* Incremented when listeners of that kind must be recreated. */
    unsigned node_changes, server_changes;
} security_t;

/* Loads the cluster secrets. Returns the same errors as home_prepare. */
int security_open(security_t *out, const settings_t *settings, const log_t *log, char *detail,
                  size_t detail_size);
/* Reads the cluster secret file again. If it is invalid, logs an error and changes nothing. */
void security_reload(security_t *self);
/* Records that the cluster has enabled authentication. With `at_once`, it takes effect without the
 * delay. Fails like a write, or with DRAX_ECONFIG if the node has no cluster secret file. */
int security_switch(security_t *self, bool at_once);
/* Call this before each turn of the raft actor. While the node is `securing`, it enables
 * authentication in a cluster of one. Returns DRAX_ECONFIG, with the steps in `detail`, if there
 * are other members, because the node would lose them for good. */
int security_store_secure(const security_t *self, raft_actor_t *raft, char *detail,
                          size_t detail_size);
void security_turn(security_t *self, uint64_t now_ms);
uint64_t security_deadline(const security_t *self);

/* Whether the node has a cluster secret file but has not enabled authentication yet. */
bool security_off(const security_t *self);
/* The keys for connecting to other nodes' raft ports, and to their client ports. */
connect_keys_t security_peer_keys(const security_t *self);
connect_keys_t security_join_keys(const security_t *self);

#endif

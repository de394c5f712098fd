/* security.h: the keys that one actor works with, and whether they are on.
 *
 * Owns: its copy of the key file. Must not know: sockets; who has some is told when they are to be
 * made anew.
 *
 *   no key         off ---- the home gets its file `keyed` ----> due ---- a moment later ----> on
 *
 * Raft's actor makes that file, and each actor looks for it. The moment is for the answer to `key
 * on`, and for the other nodes to learn that it is committed.
 */
#ifndef DRAX_ACTORS_SECURITY_H
#define DRAX_ACTORS_SECURITY_H

#include "broker/config/config.h"
#include "broker/keys/keys.h"
#include "broker/log.h"

typedef struct security {
    const settings_t *settings; /* borrowed, and so the next */
    const log_t *log;
    keys_t keys; /* without pairs: the node has no key */
    bool on, due;
    uint64_t look_ms;
    unsigned node_changes, server_changes; /* count up when listeners of that kind are outdated */
} security_t;

/* As home_keys_open. */
int security_open(security_t *out, const settings_t *settings, const log_t *log, char *detail,
                  size_t detail_size);
/* Reads the key file again. One that will not do is told of, and changes nothing. */
void security_reload(security_t *self);
/* The node's cluster has keys on; `at_once`: nobody waits for anything. DRAX_ECONFIG: the node has
 * no key. DRAX_EIO. */
int security_switch(security_t *self, bool at_once);
void security_turn(security_t *self, uint64_t now_ms);
uint64_t security_deadline(const security_t *self);

/* Is there a key, and not on yet? */
bool security_off(const security_t *self);
/* For other nodes' raft ports, and for their gateways. */
ticket_t security_peer_ticket(const security_t *self);
ticket_t security_join_ticket(const security_t *self);

#endif

/* guard.h: the keys that one actor works with, and whether they are on.
 *
 * Owns: its copy of the key file. Must not know: sockets; who has some is told when they are to be
 * made anew.
 *
 *   no key         off ---- the home gets its file `keyed` ----> due ---- a moment later ----> on
 *
 * Raft's actor makes that file, and each actor looks for it. The moment is for the answer to `key
 * on`, and for the other nodes to learn that it is committed.
 */
#ifndef DRAX_ACTORS_GUARD_H
#define DRAX_ACTORS_GUARD_H

#include "broker/config/config.h"
#include "broker/keys/keys.h"
#include "broker/log.h"

typedef struct guard {
    const settings_t *settings; /* borrowed, and so the next */
    const log_t *log;
    keys_t keys; /* without pairs: the node has no key */
    bool on, due;
    uint64_t look_ms;
    unsigned node_changes, server_changes; /* count up when listeners of that kind are outdated */
} guard_t;

/* As home_keys_open. */
int guard_open(guard_t *out, const settings_t *settings, const log_t *log, char *detail,
               size_t detail_size);
/* Reads the key file again. One that will not do is told of, and changes nothing. */
void guard_reload(guard_t *self);
/* The node's cluster has keys on; `at_once`: nobody waits for anything. DRAX_ECONFIG: the node has
 * no key. DRAX_EIO. */
int guard_switch(guard_t *self, bool at_once);
void guard_turn(guard_t *self, uint64_t now_ms);
uint64_t guard_deadline(const guard_t *self);

/* Is there a key, and not on yet? */
bool guard_off(const guard_t *self);
/* For other nodes' raft ports, and for their gateways. */
ticket_t guard_peer_ticket(const guard_t *self);
ticket_t guard_join_ticket(const guard_t *self);

#endif

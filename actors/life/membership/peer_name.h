/* peer_name.h: what a node concludes if --peer is one host name, which may stand for many nodes.
 *
 * With `voters`, the node *follows* the name: its peers are the name's current addresses. Without
 * `voters`, the name stays its only peer, and the addresses only tell whether the name is shared.
 *
 * Owns: the peers of a node that follows a name, and what formation.h must remember for as long as
 * the process runs. Must not know: connections (seeker.h) and threads.
 *
 * The caller keeps one peer_name_t for each run of the raft actor, and
 *
 *  1. calls peer_name_init before it uses the peers,
 *  2. resolves the name at peer_name_due_ms, and gives each result to peer_name_update, and
 *  3. if that returns true, closes its connections to all peers, whose indexes have changed,
 *     and calls formation_restart if there is a formation.
 */
#ifndef DRAX_ACTORS_PEER_NAME_H
#define DRAX_ACTORS_PEER_NAME_H

#include "actors/raft/raft_actor.h"
#include "broker/config/config.h"
#include "broker/lookup.h"

#define PEER_NAME_LEADERLESS_MS 500u
#define PEER_NAME_LED_MS 3000u

/* The result of one lookup. */
typedef struct name_addresses {
    setting_peers_t addresses; /* HOST:PORT, in any order, and perhaps with duplicates */
    size_t count;              /* 0: the lookup has failed */
    bool truncated;            /* the name has further addresses */
    bool elsewhere;            /* one of them is on another machine; not needed with `voters` */
} name_addresses_t;

/* All zeros is valid for a node that follows no name. */
typedef struct peer_name {
    char followed[LIMIT_ADDR_BYTES]; /* the name with its port, or "" */
    size_t count;                    /* how many peers are from the name; others may follow them */
    uint64_t updated_ms;             /* 0: never */
    uint64_t changed_ms;             /* when the peers last changed */
    bool truncated;                  /* the peers are not all of its addresses */
    bool shared;                     /* without `voters`: it has stood for several machines */
    const config_t *callers;         /* members that stay among the peers; borrowed, or NULL */
    /* formation.c writes these two. */
    bool met_cluster;
    char founder[LIMIT_ADDR_BYTES]; /* the peer that this node expects to bootstrap, or "" */
} peer_name_t;

/* Reads the result of a lookup that has finished, except for `elsewhere`. */
void name_addresses_read(name_addresses_t *out, const lookup_t *lookup);

/* If the node follows a name, removes that name from the peers of `settings`. */
void peer_name_init(peer_name_t *self, settings_t *settings);

/* When the next lookup should begin, or UINT64_MAX if the node follows no name. */
uint64_t peer_name_due_ms(const peer_name_t *self, const raft_actor_t *raft);

/* Takes the result of a lookup of the only peer that the node was given. Returns whether it has
 * changed the peers of `settings`, which are then sorted. A failed lookup keeps the last addresses,
 * so that an outage of the name server does not separate the nodes. */
bool peer_name_update(peer_name_t *self, settings_t *settings, const name_addresses_t *found,
                      uint64_t now_ms);

#endif

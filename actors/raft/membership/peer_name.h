/* peer_name.h: which nodes are a node's peers at the moment, if --peer may stand for many.
 *
 * With `voters`, the node *follows* a host name: its peers are the name's current addresses.
 * Without `voters`, the name stays its only peer, and the addresses only tell whether the name is
 * shared.
 *
 * If all instances of a large fleet asked each other, the work would grow with the square of their
 * number. So a name with more addresses than a cluster has members is *sampled*: only its lowest
 * address is a fixed peer, and a few further peers take all of its addresses in turn.
 *
 * Owns: the addresses of the name, the peers of a node with `voters`, and what formation.h must
 * remember for as long as the process runs. Must not know: connections (seeker.h) and threads.
 *
 * The caller keeps one peer_name_t for each run of the raft actor, and
 *
 *  1. calls peer_name_init before it uses the peers,
 *  2. resolves the name at peer_name_due_ms, and gives each result to peer_name_update, and
 *  3. if that or peer_name_select returns true, closes its connections to all peers, whose indexes
 *     have changed, and calls formation_restart if there is a formation.
 */
#ifndef DRAX_ACTORS_PEER_NAME_H
#define DRAX_ACTORS_PEER_NAME_H

#include "actors/raft/raft_actor.h"
#include "broker/config/config.h"
#include "broker/lookup.h"

#define PEER_NAME_LEADERLESS_MS 500u
#define PEER_NAME_LED_MS 3000u
constexpr size_t PEER_NAME_SAMPLE = 3;

/* The result of one lookup. All zeros is a lookup that has failed. */
typedef struct name_addresses {
    setting_address_t *addresses; /* HOST:PORT, in any order, and perhaps with duplicates; owned */
    size_t count, capacity;
    bool truncated; /* the name has further addresses */
    bool elsewhere; /* one of them is on another machine; not needed with `voters` */
} name_addresses_t;

/* Without memory, this sets `truncated`. */
void name_addresses_add(name_addresses_t *self, const char *address);
/* Adds the result of a lookup that has finished. */
void name_addresses_read(name_addresses_t *self, const lookup_t *lookup);
void name_addresses_clear(name_addresses_t *self);

typedef struct peer_name {
    char followed[LIMIT_ADDR_BYTES]; /* the name with its port, or "" */
    name_addresses_t found;          /* sorted: its last addresses, or the list of a fleet */
    size_t members_max;
    uint64_t updated_ms; /* 0: never */
    uint64_t changed_ms; /* when its addresses or the fixed peers last changed */
    bool shared;         /* without `voters`: it has stood for several machines */

    size_t fixed, sample; /* how many peers are of each kind, in this order; others may follow */
    bool sampled;         /* the fixed peers are not all of the addresses */
    /* The sample's way through the addresses. A position counts on beyond their number. */
    uint64_t cursor, positions[PEER_NAME_SAMPLE];
    /* A *roll call* asks every address once, from this position on. A change of the name or of the
     * fixed peers begins it again, and so may the caller. */
    uint64_t roll_from;

    /* The caller sets these three before an update or a selection. Each is borrowed, or NULL. */
    const config_t *callers; /* members that stay among the peers */
    const config_t *guides;  /* a client instance asks only the voters of these, and a sample, */
    const char *contact;     /* or only this address, unless it is "" */

    /* formation.c writes these two. */
    bool met_cluster;
    char founder[LIMIT_ADDR_BYTES]; /* the peer that this node expects to bootstrap, or "" */
} peer_name_t;

/* If the node follows a name, removes that name from the peers of `settings`. A name is sampled if
 * it has more than `members_max` addresses. Returns 0 or DRAX_ENOMEM. */
int peer_name_init(peer_name_t *self, settings_t *settings, size_t members_max);
void peer_name_clear(peer_name_t *self);

/* The least pause between the lookups of a node that is no member, which grows with the name. */
uint64_t peer_name_crowd_pause_ms(const peer_name_t *self, const raft_actor_t *raft);
/* When the next lookup should begin, or UINT64_MAX if the node follows no name. */
uint64_t peer_name_due_ms(const peer_name_t *self, const raft_actor_t *raft);

/* Takes the result of a lookup of the only peer that the node was given, and clears it. Returns as
 * peer_name_select does. A failed lookup keeps the last addresses, so that an outage of the name
 * server does not separate the nodes. `random` places a new sample. */
bool peer_name_update(peer_name_t *self, settings_t *settings, name_addresses_t *found,
                      uint64_t random, uint64_t now_ms);
/* For a node with `voters`: chooses the peers of `settings` anew, and returns whether the fixed
 * ones, which are sorted, or the size of the sample have changed. */
bool peer_name_select(peer_name_t *self, settings_t *settings, uint64_t now_ms);
/* Forgets the addresses of a followed name, because they will not be kept up to date. */
void peer_name_forget(peer_name_t *self);
/* Whether the node follows a name, and `address` is none of its last addresses. */
bool peer_name_lacks(const peer_name_t *self, const char *address);

bool peer_name_in_sample(const peer_name_t *self, size_t peer);
/* Gives a peer of the sample the next address. */
void peer_name_rotate(peer_name_t *self, settings_t *settings, size_t peer);
/* Whether the peer has an address that the roll call still waits for, and whether none has. */
bool peer_name_roll_needs(const peer_name_t *self, size_t peer);
bool peer_name_roll_is_over(const peer_name_t *self);

#endif

/* client_instance.h: what a node with `voters` does while its cluster has no room for it.
 *
 * It asks one member, its contact, for `status` each second, and asks to be added only if that
 * shows room. If the contact fails, it searches: it asks the voters, and a moment later also a
 * sample of the name. Any other client instance names members too.
 *
 *   off --a member shows a full cluster--> attached
 *   off --a client instance names members--> searching
 *   attached --the contact fails--> searching --a member with a leader answers--> attached
 *   attached or searching --it has joined--> off
 *
 * An embedded node also *declares* itself a client instance (raft_actor_client_set), so that its
 * clients call the contact. That lasts until it has joined and caught up.
 *
 * Owns: the choice of the contact, and the last list of members. Must not know: connections.
 *
 * Invariants
 *  1. Nothing here changes a membership, or lets a node bootstrap.
 *  2. Once it is declared, its cluster never changes, because its clients would see another store.
 */
#ifndef DRAX_ACTORS_CLIENT_INSTANCE_H
#define DRAX_ACTORS_CLIENT_INSTANCE_H

#include "actors/raft/raft_actor.h"
#include "broker/rpc/members.h"

/* The pause between two requests. It does not grow with the fleet, because the survivors of a
 * scale-in have only the members' stop-wait to join. */
constexpr unsigned CLIENT_INSTANCE_PAUSE_MS = 1000;

/* Set `raft`, which is borrowed, and leave the other fields zero. */
typedef struct client_instance {
    raft_actor_t *raft;

    bool active;                    /* it is attached or searching */
    char contact[LIMIT_ADDR_BYTES]; /* "" while it is searching */
    config_t members;
    uint64_t member_ms; /* when a member without a leader last answered; 0: never */
    bool moved;         /* its peers must be chosen anew; the caller clears this */
    bool room;          /* the contact's last status allows member_add; likewise */

    bool declared;
    message_client_of_t of;
    uint64_t led_ms;    /* when a member last reported a leader */
    uint64_t search_ms; /* when the last search began, or begins */
} client_instance_t;

/* Whether a leader with these members could add this node, or has done so. */
bool client_instance_fits(const client_instance_t *self, const config_t *members);

/* Takes the status of any peer, or NULL if one has failed to give it. */
void client_instance_hear(client_instance_t *self, const rpc_node_t *node, uint64_t now_ms);
void client_instance_turn(client_instance_t *self, uint64_t now_ms);

/* The earliest times for asking its new peers, and for looking the name up. */
uint64_t client_instance_ask_ms(const client_instance_t *self);
uint64_t client_instance_lookup_ms(const client_instance_t *self);
/* Why the node cannot ask to be added, or NULL if it can, or is not active. */
const char *client_instance_obstacle(const client_instance_t *self);

#endif

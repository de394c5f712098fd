/* client_of.c: the raft actor of a client instance (actors/raft/membership/client_instance.h).
 *
 * It passes on to the gateway whose client the node is, and keeps that until the gateway reports
 * that the node has joined and caught up.
 */
#include <string.h>

#include "actors/raft/internal.h"

bool raft_actor_is_client(const raft_actor_t *self) {
    return self->client.of.cluster != 0;
}

/* A former member would keep a connection to each member, and ask all of them for its place. */
bool raft_client_rests(const raft_actor_t *self) {
    const raft_client_t *client = &self->client;
    return client->of.member[0] && client->members.count >= self->options.members_max &&
           !config_member(&client->members, self->node) && !raft_leader(self->core);
}

/* Only a later membership than its own tells, because it may have joined again since. */
bool raft_client_was_removed(const raft_actor_t *self) {
    const config_t *heard = &self->client.members;
    return heard->index > raft_config(self->core)->index && !config_member(heard, self->node);
}

void raft_client_send(raft_actor_t *self) {
    message_t out = {.kind = MESSAGE_CLIENT_OF, .client_of = self->client.of};
    self->client_due = message_config_set(&out, &self->client.members) != 0;
    if (!self->client_due)
        raft_actor_local(self, ACTOR_GATEWAY, &out);
}

void raft_client_end(raft_actor_t *self) {
    if (!raft_actor_is_client(self))
        return;
    self->client = (raft_client_t){};
    self->status_due = true;
    raft_client_send(self);
}

void raft_client_set(raft_actor_t *self, const message_client_of_t *of, const config_t *members) {
    raft_client_t *client = &self->client;
    const bool same = of->cluster == client->of.cluster && of->leader == client->of.leader &&
                      of->settled == client->of.settled &&
                      strcmp(of->member, client->of.member) == 0 &&
                      members->index == client->members.index;
    if (same)
        return;
    self->status_due = self->status_due || !raft_actor_is_client(self); /* for its `problem` */
    client->of = *of;
    config_assign(&client->members, members);
    self->connect_ms = 0;
    raft_client_send(self);
}

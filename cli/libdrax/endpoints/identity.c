/* identity.c: see identity.h. */
#include "cli/libdrax/endpoints/identity.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/base/minmax.h"
#include "drax_node.h"

static uint64_t number_of(const drax_field_t *map, const char *name) {
    return drax_field_uint(drax_field_find(map, name));
}

/* ---- the members ---- */

static bool is_member(const identity_t *self, uint64_t node) {
    for (size_t i = 0; i < self->member_count; i++)
        if (self->members[i] == node)
            return true;
    return false;
}

void identity_members_take(drax_t *self, const drax_field_t *members) {
    size_t count = drax_field_count(members);
    self->identity.member_count = MIN_OF(count, LIMIT_MEMBERS);
    for (size_t at = 0; at < self->identity.member_count; at++) {
        const drax_field_t *member = drax_field_at(members, at);
        size_t size;
        const char *address = drax_field_bytes(drax_field_find(member, "addr"), &size);
        self->identity.members[at] = number_of(member, "id");
        for (size_t i = 0; address && i < self->connection_count; i++) {
            connection_t *connection = &self->connections[i];
            if (connection->state != CONNECTION_READY && strlen(connection->address) == size &&
                memcmp(connection->address, address, size) == 0)
                connection->node = self->identity.members[at];
        }
    }
}

/* A node that was removed still reports the cluster id, but will never serve again. */
static bool reaches_member(const drax_t *self, const connection_t *connection) {
    return connection->state == CONNECTION_READY && identity_trusts(self, connection) &&
           is_member(&self->identity, connection->node);
}

static bool member_replaced(const drax_t *self, uint64_t node) {
    for (size_t i = 0; i < self->connection_count; i++) {
        const connection_t *connection = &self->connections[i];
        if (connection->origin != ORIGIN_NONE && connection->node == node &&
            connection->finding == FOUND_OTHER_CLUSTER)
            return true;
    }
    return false;
}

/* ---- what was found at each address ---- */

void identity_found(connection_t *connection, finding_t finding, uint64_t now_ms) {
    connection->finding = finding;
    connection->found_ms = now_ms;
}

static void own_found(drax_t *self, connection_t *connection, uint64_t node, uint64_t now_ms) {
    assert(connection->cluster == self->identity.cluster);
    identity_found(connection, FOUND_OWN, now_ms);
    connection->node = node;
    if (self->identity.member_count == 0 || is_member(&self->identity, node))
        self->identity.absent_ms = 0;
    for (size_t i = 0; i < self->connection_count; i++) {
        connection_t *other = &self->connections[i];
        if (other->node == node && other->finding == FOUND_OTHER_CLUSTER)
            other->node = 0; /* the node has moved away from there, and was not replaced */
    }
}

void identity_lost(drax_t *self, const connection_t *connection, uint64_t now_ms) {
    identity_t *identity = &self->identity;
    if (reaches_member(self, connection)) {
        identity->lost_ms = now_ms;
        identity->absent_ms = 0;
        return;
    }
    for (size_t i = 0; i < self->connection_count; i++)
        if (reaches_member(self, &self->connections[i]))
            return;
    if (identity->absent_ms == 0)
        identity->absent_ms = now_ms;
}

bool identity_tried(const drax_t *self, const connection_t *connection, uint64_t now_ms) {
    return connection->finding != FOUND_OWN && connection->found_ms > self->identity.lost_ms &&
           now_ms < connection->found_ms + CLIENT_FINDING_MS;
}

/* ---- binding ---- */

bool identity_needed(const drax_t *self) {
    return (self->identity.used || self->identity.bound) &&
           !strstr(self->target.addresses, CONNECTION_INPROC);
}

bool identity_trusts(const drax_t *self, const connection_t *connection) {
    return !self->identity.bound || connection->cluster == self->identity.cluster ||
           connection_is_inproc(connection);
}

static void bind_now(drax_t *self) {
    assert(self->identity.cluster != 0);
    self->identity.bound = true;
    for (size_t i = 0; i < self->connection_count; i++)
        if (self->connections[i].state == CONNECTION_OPENING)
            self->connections[i].checked = true;
}

static void cluster_adopt(drax_t *self, uint64_t cluster) {
    assert(cluster != 0 && cluster != self->identity.cluster);
    self->identity.cluster = cluster;
    self->identity.member_count = 0;
    self->identity.absent_ms = 0;
    for (size_t i = 0; i < self->connection_count; i++) {
        self->connections[i].node = 0;
        identity_found(&self->connections[i], FOUND_NOTHING, 0);
    }
}

bool identity_served(drax_t *self, const connection_t *connection) {
    if (connection->cluster != 0 && connection->cluster == self->identity.cluster)
        bind_now(self);
    return !self->identity.bound && !connection->asking;
}

/* ---- moving ---- */

static bool members_absent(const drax_t *self, uint64_t now_ms) {
    for (size_t i = 0; i < self->connection_count; i++) {
        const connection_t *connection = &self->connections[i];
        bool absent =
            connection->state == CONNECTION_READY
                ? !reaches_member(self, connection)
                : connection->finding != FOUND_REFUSAL && identity_tried(self, connection, now_ms);
        if (connection->origin != ORIGIN_NONE && !absent)
            return false;
    }
    return true;
}

static bool rebuilt_at(const drax_t *self, const connection_t *connection) {
    const identity_t *identity = &self->identity;
    for (size_t i = 0; i < identity->member_count; i++)
        if (!member_replaced(self, identity->members[i]))
            return false;
    return is_member(identity, connection->node);
}

/* A restore keeps the lineage only if the snapshot has it. Otherwise the jump of the revision is
 * the only sign, and any restored cluster shows it. */
static bool descends(const identity_t *self, const drax_field_t *status) {
    uint64_t lineage = CLUSTER_LINEAGE(number_of(status, "cluster"));
    if (lineage != 0 && CLUSTER_LINEAGE(self->cluster) != 0)
        return lineage == CLUSTER_LINEAGE(self->cluster);
    return number_of(status, "revision") >= DRAX_NODE_SKIP_DEFAULT;
}

static bool restored_at(const drax_t *self, const connection_t *connection,
                        const drax_field_t *status, uint64_t now_ms) {
    const identity_t *identity = &self->identity;
    bool removed = connection->node != 0 && !is_member(identity, connection->node);
    bool left = connection->cluster == identity->left;
    return !removed && !left && descends(identity, status) && identity->absent_ms != 0 &&
           now_ms >= identity->absent_ms + CLIENT_RESTORE_PATIENCE_MS;
}

/* A learned address does not count, because it may lead elsewhere from the client's network. */
static bool may_move(const drax_t *self, const connection_t *connection, const drax_field_t *status,
                     uint64_t now_ms) {
    return self->identity.bound && connection->state == CONNECTION_OPENING &&
           connection->origin == ORIGIN_GIVEN && members_absent(self, now_ms) &&
           (rebuilt_at(self, connection) || restored_at(self, connection, status, now_ms));
}

identity_verdict_t identity_judge(drax_t *self, connection_t *connection,
                                  const drax_field_t *status, uint64_t now_ms) {
    uint64_t cluster = number_of(status, "cluster");
    bool serves = cluster != 0 && number_of(status, "leader") != 0;
    identity_verdict_t verdict = IDENTITY_SAME;
    connection->cluster = cluster;
    if (cluster == 0 || cluster != self->identity.cluster) {
        bool free_to_choose = !self->identity.bound && connection->origin == ORIGIN_GIVEN;
        /* It may be a wiped node, which must not displace the members that others have named. */
        bool idle_alone = !serves && drax_field_count(drax_field_find(status, "members")) == 1;
        if (free_to_choose && (cluster == 0 || (idle_alone && self->identity.cluster != 0)))
            return IDENTITY_OPEN;
        identity_found(connection, FOUND_OTHER_CLUSTER, now_ms);
        connection->other_cluster = cluster;
        if (!free_to_choose && !(serves && may_move(self, connection, status, now_ms)))
            return IDENTITY_OTHER;
        assert(connection->origin == ORIGIN_GIVEN);
        verdict = free_to_choose ? IDENTITY_ADOPTED : IDENTITY_MOVED;
        self->identity.left = free_to_choose ? 0 : self->identity.cluster;
        cluster_adopt(self, cluster);
    }
    own_found(self, connection, number_of(status, "node"), now_ms);
    if (serves && connection == &self->connections[self->current])
        bind_now(self);
    return verdict;
}

/* ---- explaining ---- */

void identity_explain(drax_t *self) {
    const connection_t *found = NULL;
    for (size_t i = 0; i < self->connection_count; i++) {
        const connection_t *connection = &self->connections[i];
        if (connection->state == CONNECTION_READY)
            return;
        if (connection->origin != ORIGIN_NONE && connection->finding == FOUND_OTHER_CLUSTER &&
            (!found || found->other_cluster == 0))
            found = connection;
    }
    if (!found)
        return;
    char other[64] = "is starting or has not joined a cluster";
    if (found->other_cluster != 0)
        snprintf(other, sizeof other, "belongs to another cluster (%" PRIu64 ")",
                 found->other_cluster);
    snprintf(self->trouble, sizeof self->trouble,
             "%.64s: the node %s, and no member of this client's cluster (%" PRIu64 ") responds%s",
             self->target.local ? self->target.path : found->address, other, self->identity.cluster,
             found->other_cluster ? "; if the cluster was rebuilt, restart this client" : "");
}

/* collector.c: see collector.h. Each member is queried on a separate thread. */
#include "cli/status/collector.h"

#include <assert.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/base/clock.h"
#include "broker/base/minmax.h"
#include "cli/drax-cli/text/json.h"

typedef struct connection {
    char *endpoints;
    drax_t *drax;
    /* While it is asked: */
    json_t *member;
    uint64_t timeout_ms;
    pthread_t thread;
    bool threaded;
} connection_t;

struct collector {
    drax_t *drax;
    connection_t connections[COLLECTOR_MEMBERS];
};

static json_t *wall_ms(void) {
    return json_integer((json_int_t) clock_wall_ms());
}

int status_read(drax_t *drax, json_t **out) {
    drax_result_t *result;
    int error = drax_status(drax, NULL, &result);
    *out = error ? NULL : json_from_field(drax_result_map(result));
    drax_result_destroy(&result);
    if (json_at(*out, "client_of") && json_object_update(*out, json_object_get(*out, "client_of")))
        json_decrefp(out);
    return error || *out ? error : DRAX_ERR_NO_MEMORY;
}

bool status_lacks_ids(const json_t *status) {
    return status && !json_number_at(status, "node");
}

const char *status_lacks_ids_reason(const json_t *status) {
    if (json_at(status, "problem"))
        return json_text_at(status, "problem");
    return "the node is starting, or waits for its storage actor. Its log has the details";
}

static void member_fail(json_t *member, int error, const char *detail) {
    json_object_set_new(member, "error", json_string(drax_error_name(error)));
    json_object_set_new(member, "detail", json_string(detail[0] ? detail : drax_error_text(error)));
}

static void *connection_ask(void *hint) {
    connection_t *self = hint;
    char detail[256] = "";
    json_t *status = NULL, *asked = wall_ms();
    int error = self->drax ? 0 : drax_new(&self->drax, self->endpoints);
    if (error == 0) {
        drax_discovery_set(self->drax, false);
        error = drax_timeout_set(self->drax, self->timeout_ms);
    }
    if (error == 0)
        error = status_read(self->drax, &status);
    if (error != 0 && self->drax)
        drax_error_detail(self->drax, detail, sizeof detail);
    if (error != 0) {
        member_fail(self->member, error, detail);
    } else if (json_at(self->member, "id") && !status_lacks_ids(status) &&
               json_number_at(status, "node") != json_number_at(self->member, "id")) {
        member_fail(self->member, DRAX_ERR_IN_USE, "a different node responds at this address");
    } else {
        json_object_set(self->member, "status", status);
        json_object_set(self->member, "asked_ms", asked);
        json_object_set_new(self->member, "answered_ms", wall_ms());
    }
    json_decref(asked);
    json_decref(status);
    return NULL;
}

/* Keeps the connection unless the member's address has changed. False: out of memory. */
static bool connection_aim(connection_t *self, const char *keys, const char *addr) {
    char *endpoints;
    if (asprintf(&endpoints, "%s%s%s", keys, keys[0] ? "," : "", addr) < 0)
        return false;
    if (self->endpoints && strcmp(self->endpoints, endpoints) != 0)
        drax_destroy(&self->drax);
    free(self->endpoints);
    self->endpoints = endpoints;
    return true;
}

const char *status_credentials(const drax_t *drax, const json_t *status) {
    if (drax_credentials(drax))
        return drax_credentials(drax);
    bool local = drax_endpoints(drax)[0] == '/';
    return local && json_text_is(status, "keys", "on") ? json_text_at(status, "key_file") : "";
}

/* Whether the node contacted first has no port, and was asked through its data directory. */
static bool portless(const collector_t *self, const json_t *status) {
    return drax_endpoints(self->drax)[0] == '/' && json_number_at(status, "vitals.portless");
}

bool status_unreached(const json_t *status, const json_t *member) {
    const json_t *ids = json_at(status, "vitals.unreached");
    for (size_t i = 0; i < json_array_size(ids); i++)
        if (json_integer_value(json_array_get(ids, i)) == json_number_at(member, "id"))
            return true;
    return false;
}

static void shielded_mark(json_t *member, const json_t *status) {
    bool silent = json_text_is(member, "error", drax_error_name(DRAX_ERR_UNAVAILABLE)) ||
                  json_text_is(member, "error", drax_error_name(DRAX_ERR_TIMEOUT));
    bool other = json_number_at(member, "id") != json_number_at(status, "node");
    if (silent && other && !status_unreached(status, member))
        json_object_set_new(member, "shielded", json_true());
}

/* `status` is that of the node contacted first, or NULL. */
static bool member_aim(const collector_t *self, connection_t *connection, const json_t *status) {
    if (portless(self, status) &&
        json_number_at(connection->member, "id") == json_number_at(status, "node"))
        return connection_aim(connection, "", drax_endpoints(self->drax));
    return connection_aim(connection, status_credentials(self->drax, status),
                          json_text_at(connection->member, "addr"));
}

static void members_ask(collector_t *self, json_t *members, const json_t *status,
                        uint64_t timeout_ms) {
    size_t count = json_array_size(members);
    count = MIN_OF(count, COLLECTOR_MEMBERS);
    for (size_t i = 0; i < count; i++) {
        connection_t *connection = &self->connections[i];
        connection->member = json_array_get(members, i);
        connection->timeout_ms = timeout_ms;
        connection->threaded =
            member_aim(self, connection, status) &&
            pthread_create(&connection->thread, NULL, connection_ask, connection) == 0;
        if (!connection->threaded)
            member_fail(connection->member, DRAX_ERR_SYSTEM,
                        "cannot query the node: out of memory or threads");
    }
    for (size_t i = 0; i < count; i++)
        if (self->connections[i].threaded)
            (void) pthread_join(self->connections[i].thread, NULL);
}

const json_t *members_find(const json_t *members, long long id) {
    for (size_t i = 0; i < json_array_size(members); i++)
        if (json_number_at(json_array_get(members, i), "id") == id)
            return json_array_get(members, i);
    return NULL;
}

/* Copies what only the leader knows about a learner. `status` is that of the first node. */
static void learners_mark(json_t *members, const json_t *status) {
    const json_t *leader = members_find(members, json_number_at(status, "leader"));
    for (size_t i = 0; i < json_array_size(members); i++) {
        json_t *member = json_array_get(members, i);
        const json_t *known =
            members_find(json_at(leader, "status.members"), json_number_at(member, "id"));
        if (json_text_is(member, "role", "learner") && json_text_is(known, "role", "learner"))
            (void) json_object_update_missing(member, (json_t *) known); /* which it only reads */
    }
}

/* Asks the members that `source` lists. `status` is that of the first node. */
static json_t *members_report(collector_t *self, const json_t *source, const json_t *status,
                              uint64_t timeout_ms) {
    const json_t *known = json_at(source, "members");
    json_t *members = json_is_array(known) ? json_deep_copy(known) : json_array();
    members_ask(self, members, status, timeout_ms);
    return members;
}

/* The status with the latest membership, among `status` and those of `members`. */
static const json_t *status_newest(const json_t *members, const json_t *status) {
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *other = json_at(json_array_get(members, i), "status");
        if (json_number_at(other, "cluster") == json_number_at(status, "cluster") &&
            json_number_at(other, "members_index") > json_number_at(status, "members_index"))
            status = other;
    }
    return status;
}

int collector_report(collector_t *self, uint64_t timeout_ms, json_t **out) {
    json_t *status;
    *out = NULL;
    int error = status_read(self->drax, &status);
    if (error != 0)
        return error;
    json_t *members = members_report(self, status, status, timeout_ms);
    const json_t *newest = status_newest(members, status);
    /* A deposed leader may have a later membership that will never be committed. */
    if (newest != status && !json_at(status, "leader") && !json_at(newest, "leader")) {
        json_t *outdated = members;
        members = members_report(self, newest, status, timeout_ms);
        json_decref(outdated);
    }
    for (size_t i = 0; portless(self, status) && i < json_array_size(members); i++)
        shielded_mark(json_array_get(members, i), status);
    learners_mark(members, status);
    *out = json_pack("{s:o,s:o}", "status", status, "members", members);
    return *out ? 0 : DRAX_ERR_NO_MEMORY;
}

drax_t *collector_client(const collector_t *self, size_t at) {
    assert(at < COLLECTOR_MEMBERS);
    return self->connections[at].drax;
}

/* [{"addr"}...], for the addresses that the client was given. */
static json_t *endpoints_list(const drax_t *drax) {
    json_t *nodes = json_array();
    for (const char *at = drax_endpoints(drax); *at && drax_endpoints(drax)[0] != '/';) {
        size_t size = strcspn(at, ",");
        json_array_append_new(nodes, json_pack("{s:s%}", "addr", at, size));
        at += size + (at[size] == ',');
    }
    return nodes;
}

bool collector_split(collector_t *self, uint64_t timeout_ms, char *text, size_t size) {
    json_t *nodes = endpoints_list(self->drax);
    const json_t *first = NULL;
    bool split = false;
    if (json_array_size(nodes) > 1)
        members_ask(self, nodes, NULL, timeout_ms);
    for (size_t i = 0; i < json_array_size(nodes) && !split; i++) {
        const json_t *node = json_array_get(nodes, i);
        long long cluster = json_number_at(node, "status.cluster");
        first = first || !cluster ? first : node;
        split = cluster && cluster != json_number_at(first, "status.cluster");
        if (split)
            (void) snprintf(text, size,
                            "the endpoints are in different clusters: %s is in cluster %lld, and "
                            "%s in cluster %lld",
                            json_text_at(first, "addr"), json_number_at(first, "status.cluster"),
                            json_text_at(node, "addr"), cluster);
    }
    json_decref(nodes);
    return split;
}

collector_t *collector_new(drax_t *drax) {
    collector_t *self = calloc(1, sizeof *self);
    if (self)
        self->drax = drax;
    return self;
}

void collector_destroy(collector_t **self) {
    for (size_t i = 0; *self && i < COLLECTOR_MEMBERS; i++) {
        drax_destroy(&(*self)->connections[i].drax);
        free((*self)->connections[i].endpoints);
    }
    free(*self);
    *self = NULL;
}

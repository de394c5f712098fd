/* survey.c: see survey.h. Each member is queried on a separate thread. */
#include "cli/survey/survey.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/base/clock.h"
#include "broker/base/minmax.h"
#include "cli/drax-cli/text/json.h"

typedef struct line {
    char *endpoints;
    drax_t *drax;
    /* While it is asked: */
    json_t *member;
    uint64_t timeout_ms;
    pthread_t thread;
    bool threaded;
} line_t;

struct survey {
    drax_t *drax;
    line_t lines[SURVEY_MEMBERS];
};

static json_t *wall_ms(void) {
    return json_integer((json_int_t) clock_wall_ms());
}

int survey_status(drax_t *drax, json_t **out) {
    drax_result_t *result;
    int error = drax_status(drax, NULL, &result);
    *out = error ? NULL : json_from_field(drax_result_map(result));
    drax_result_destroy(&result);
    return error || *out ? error : DRAX_ERR_NO_MEMORY;
}

static void member_fail(json_t *member, int error, const char *detail) {
    json_object_set_new(member, "error", json_string(drax_error_name(error)));
    json_object_set_new(member, "detail", json_string(detail[0] ? detail : drax_error_text(error)));
}

static void *line_ask(void *hint) {
    line_t *self = hint;
    char detail[256] = "";
    json_t *status = NULL, *asked = wall_ms();
    int error = self->drax ? 0 : drax_new(&self->drax, self->endpoints);
    if (error == 0) {
        drax_discovery_set(self->drax, false);
        error = drax_timeout_set(self->drax, self->timeout_ms);
    }
    if (error == 0)
        error = survey_status(self->drax, &status);
    if (error != 0 && self->drax)
        drax_error_detail(self->drax, detail, sizeof detail);
    if (error != 0) {
        member_fail(self->member, error, detail);
    } else if (survey_field(self->member, "id") &&
               survey_number(status, "node") != survey_number(self->member, "id")) {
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
static bool line_aim(line_t *self, const char *keys, const char *addr) {
    char *endpoints;
    if (asprintf(&endpoints, "%s%s%s", keys, keys[0] ? "," : "", addr) < 0)
        return false;
    if (self->endpoints && strcmp(self->endpoints, endpoints) != 0)
        drax_destroy(&self->drax);
    free(self->endpoints);
    self->endpoints = endpoints;
    return true;
}

const char *survey_keys(const drax_t *drax, const json_t *status) {
    if (drax_credentials(drax))
        return drax_credentials(drax);
    bool local = drax_endpoints(drax)[0] == '/';
    return local && survey_is(status, "keys", "on") ? survey_text(status, "key_file") : "";
}

static void members_ask(survey_t *self, json_t *members, const char *keys, uint64_t timeout_ms) {
    size_t count = json_array_size(members);
    count = MIN_OF(count, SURVEY_MEMBERS);
    for (size_t i = 0; i < count; i++) {
        line_t *line = &self->lines[i];
        line->member = json_array_get(members, i);
        line->timeout_ms = timeout_ms;
        line->threaded = line_aim(line, keys, survey_text(line->member, "addr")) &&
                         pthread_create(&line->thread, NULL, line_ask, line) == 0;
        if (!line->threaded)
            member_fail(line->member, DRAX_ERR_SYSTEM,
                        "cannot query the node: out of memory or threads");
    }
    for (size_t i = 0; i < count; i++)
        if (self->lines[i].threaded)
            (void) pthread_join(self->lines[i].thread, NULL);
}

int survey_take(survey_t *self, uint64_t timeout_ms, json_t **out) {
    json_t *status;
    *out = NULL;
    int error = survey_status(self->drax, &status);
    if (error != 0)
        return error;
    const json_t *known = survey_field(status, "members");
    json_t *members = json_is_array(known) ? json_deep_copy(known) : json_array();
    members_ask(self, members, survey_keys(self->drax, status), timeout_ms);
    *out = json_pack("{s:o,s:o}", "status", status, "members", members);
    return *out ? 0 : DRAX_ERR_NO_MEMORY;
}

drax_t *survey_client(const survey_t *self, size_t at) {
    return self->lines[at].drax;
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

bool survey_split(survey_t *self, uint64_t timeout_ms, char *text, size_t size) {
    json_t *nodes = endpoints_list(self->drax);
    const json_t *first = NULL;
    bool split = false;
    if (json_array_size(nodes) > 1)
        members_ask(self, nodes, survey_keys(self->drax, NULL), timeout_ms);
    for (size_t i = 0; i < json_array_size(nodes) && !split; i++) {
        const json_t *node = json_array_get(nodes, i);
        long long cluster = survey_number(node, "status.cluster");
        first = first || !cluster ? first : node;
        split = cluster && cluster != survey_number(first, "status.cluster");
        if (split)
            (void) snprintf(text, size,
                            "the endpoints are in different clusters: %s is in cluster %lld, and "
                            "%s in cluster %lld",
                            survey_text(first, "addr"), survey_number(first, "status.cluster"),
                            survey_text(node, "addr"), cluster);
    }
    json_decref(nodes);
    return split;
}

survey_t *survey_new(drax_t *drax) {
    survey_t *self = calloc(1, sizeof *self);
    if (self)
        self->drax = drax;
    return self;
}

void survey_destroy(survey_t **self) {
    for (size_t i = 0; *self && i < SURVEY_MEMBERS; i++) {
        drax_destroy(&(*self)->lines[i].drax);
        free((*self)->lines[i].endpoints);
    }
    free(*self);
    *self = NULL;
}

const json_t *survey_field(const json_t *object, const char *path) {
    while (*path) {
        size_t size = strcspn(path, ".");
        object = json_object_getn(object, path, size);
        path += size + (path[size] == '.');
    }
    return json_is_null(object) ? NULL : object;
}

long long survey_number(const json_t *object, const char *path) {
    const json_t *field = survey_field(object, path);
    return json_is_true(field) ? 1 : json_integer_value(field);
}

const char *survey_text(const json_t *object, const char *path) {
    const char *text = json_string_value(survey_field(object, path));
    return text ? text : "";
}

bool survey_is(const json_t *object, const char *path, const char *text) {
    return strcmp(survey_text(object, path), text) == 0;
}

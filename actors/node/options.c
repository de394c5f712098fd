#include "actors/node/options.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/error.h"
#include "broker/log.h"

drax_node_options_t *drax_node_options_new(void) {
    return calloc(1, sizeof(drax_node_options_t));
}

static void pair_free(const settings_pair_t *pair) {
    free((char *) (uintptr_t) pair->name);
    free((char *) (uintptr_t) pair->value);
}

void drax_node_options_destroy(drax_node_options_t **self_p) {
    drax_node_options_t *self = *self_p;
    *self_p = NULL;
    if (!self)
        return;
    for (size_t i = 0; i < self->count; i++)
        pair_free(&self->pairs[i]);
    free(self->pairs);
    free(self);
}

int drax_node_options_set(drax_node_options_t *self, const char *name, const char *value) {
    settings_pair_t *pairs = realloc(self->pairs, (self->count + 1) * sizeof *pairs);
    if (!pairs)
        return DRAX_ERR_NO_MEMORY;
    self->pairs = pairs;
    settings_pair_t pair = {strdup(name), strdup(value)};
    if (!pair.name || !pair.value) {
        pair_free(&pair);
        return DRAX_ERR_NO_MEMORY;
    }
    self->pairs[self->count++] = pair;
    return 0;
}

void drax_node_options_unbound_set(drax_node_options_t *self, bool unbound) {
    self->unbound = unbound;
}

void drax_node_options_start_wait_set(drax_node_options_t *self, bool wait) {
    self->no_start_wait = !wait;
}

void drax_node_options_transport_set(drax_node_options_t *self, drax_node_route_fn *route,
                                     void *hint) {
    self->route = route;
    self->route_hint = hint;
}

void drax_node_options_log_set(drax_node_options_t *self, drax_node_log_fn *log, void *hint) {
    self->log = log;
    self->log_hint = hint;
}

static void pipe_log(void *fd, drax_log_level_t level, const char *actor, const char *text) {
    char line[PIPE_BUF]; /* so that it is written whole or not at all */
    snprintf(line, sizeof line, "%s %s: %s", log_level_name((log_level_t) level), actor, text);
    size_t size = strlen(line);
    line[size++] = '\n';
    (void) !write((int) (intptr_t) fd, line, size);
}

void drax_node_options_log_pipe_set(drax_node_options_t *self, int fd) {
    drax_node_options_log_set(self, pipe_log, (void *) (intptr_t) fd);
}

void drax_node_options_ended_set(drax_node_options_t *self, drax_node_ended_fn *ended, void *hint) {
    self->ended = ended;
    self->ended_hint = hint;
}

void drax_node_options_progress_set(drax_node_options_t *self, drax_node_progress_fn *progress,
                                    void *hint) {
    self->progress = progress;
    self->progress_hint = hint;
}

void drax_node_options_hash_optional_set(drax_node_options_t *self, bool optional) {
    self->hash_optional = optional;
}

static void warning_pass(void *hint, const char *text) {
    const drax_node_options_t *self = hint;
    if (self->log)
        self->log(self->log_hint, DRAX_LOG_WARNING, "storage", text);
}

conversion_t node_options_conversion(const drax_node_options_t *self, const char *directory) {
    return (conversion_t){
        .directory = directory,
        .hash_optional = self->hash_optional,
        .observer = {warning_pass, (void *) self, self->progress, self->progress_hint}};
}

/* Such a setting is accepted, because a program may pass the same list to draxd. */
static void ignored_warn(const drax_node_options_t *self, const settings_t *settings,
                         setting_t setting) {
    char text[LIMIT_LOG_LINE_BYTES];
    snprintf(text, sizeof text, "an embedded node ignores the setting %s, which is for draxd",
             setting_name(setting));
    if (self->log && settings->log_level >= LOG_LEVEL_WARNING)
        self->log(self->log_hint, DRAX_LOG_WARNING, "gateway", text);
}

int node_options_settings(const drax_node_options_t *self, settings_t *out, char *detail,
                          size_t detail_size) {
    int rc = settings_from_pairs(out, self->pairs, self->count, detail, detail_size);
    if (rc) /* a name that does not resolve yet is no mistake of the program's */
        return rc == DRAX_ENOTFOUND ? DRAX_ERR_UNAVAILABLE : DRAX_ERR_USAGE;
    out->no_tcp = self->unbound || self->route;
    /* A witness keeps a restored node from voting, which matters only if it can have peers. */
    if (self->unbound && !self->route && !out->witness_given)
        out->witness_dir[0] = '\0';
    for (size_t i = 0; i < self->count; i++) /* its value cannot tell, because it has a default */
        if (strcasecmp(self->pairs[i].name, setting_name(SETTING_ACTORS)) == 0)
            ignored_warn(self, out, SETTING_ACTORS);
    if (out->http_host[0])
        ignored_warn(self, out, SETTING_HTTP_HOST);
    if (out->http[0])
        ignored_warn(self, out, SETTING_HTTP);
    out->http[0] = '\0'; /* or the gateway would warn of a web UI that does not exist */
    return 0;
}

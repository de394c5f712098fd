/* backups.c: see backups.h. */
#include "cli/status/backups.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "cli/status/collector.h"

#define NOTE_BYTES 16384u
/* How far the writer's clock may be ahead of the reader's. */
#define CLOCK_AHEAD_S 600
/* Longer than TimeoutStartSec in drax-backup.service. */
#define ATTEMPT_LONGEST_S 3600
#define NAME_BYTES 65
/* Short, because the history cannot be read without a quorum, when doctor must still work. */
#define WRITER_TIMEOUT_MS 2000u

/* ---- who wrote a key ---- */

static void name_copy(char out[NAME_BYTES], const drax_field_t *field) {
    size_t size = 0;
    const char *name = drax_field_bytes(field, &size);
    snprintf(out, NAME_BYTES, "%.*s", name ? (int) size : 0, name ? name : "");
}

static backup_writer_t user_judge(const drax_result_t *user) {
    const drax_field_t *map = drax_result_map(user);
    return drax_field_bool(drax_field_find(map, "admin")) ||
                   drax_field_bool(drax_field_find(map, "backup"))
               ? BACKUP_WRITER_TRUSTED
               : BACKUP_WRITER_UNTRUSTED;
}

/* False if the history does not have that change. */
static bool writer_name_find(drax_t *drax, const char *key, uint64_t index, drax_options_t *options,
                             char out[NAME_BYTES]) {
    drax_result_t *page;
    drax_options_from_set(options, index);
    (void) drax_history(drax, key, strlen(key), options, &page);
    const drax_field_t *events = drax_field_find(drax_result_map(page), "events");
    bool found = false;
    /* A transaction can write a key twice, and a lock can change hands within one revision. */
    for (size_t i = 0; i < drax_field_count(events); i++) {
        const drax_field_t *event = drax_field_at(events, i);
        if (drax_field_uint(drax_field_find(event, "index")) != index)
            break;
        name_copy(out, drax_field_find(event, "by"));
        found = true;
    }
    drax_result_destroy(&page);
    return found;
}

static backup_writer_t name_judge(drax_t *drax, const char *name) {
    /* It was written before authentication was enabled, or with the cluster's own secrets. */
    if (name[0] == '\0' || name[0] == '@')
        return BACKUP_WRITER_TRUSTED;
    drax_result_t *user;
    int error = drax_user_get(drax, name, NULL, &user);
    backup_writer_t writer = error == 0                        ? user_judge(user)
                             : error == DRAX_ERR_KEY_NOT_FOUND ? BACKUP_WRITER_UNTRUSTED
                                                               : BACKUP_WRITER_UNKNOWN;
    drax_result_destroy(&user);
    return writer;
}

backup_writer_t backup_writer_find(drax_t *drax, const char *key, uint64_t index) {
    char own[NAME_BYTES], name[NAME_BYTES];
    backup_writer_t writer = BACKUP_WRITER_UNKNOWN;
    drax_result_t *caller = NULL;
    drax_options_t *options = drax_options_new();
    if (!options)
        return writer;
    drax_options_timeout_set(options, WRITER_TIMEOUT_MS);
    drax_options_stale_set(options, true);
    int error = drax_whoami(drax, options, &caller);
    drax_options_stale_set(options, false);
    name_copy(own, drax_field_find(drax_result_map(caller), "name"));
    if (error == DRAX_ERR_UNKNOWN_METHOD || (error == 0 && !own[0]))
        writer = BACKUP_WRITER_TRUSTED; /* without authentication, everybody is an administrator */
    else if (error == 0 && writer_name_find(drax, key, index, options, name))
        writer = strcmp(name, own) == 0 ? user_judge(caller) : name_judge(drax, name);
    drax_result_destroy(&caller);
    drax_options_destroy(&options);
    return writer;
}

/* ---- values ---- */

static void word_copy(char *out, size_t size, const char *text) {
    snprintf(out, size, "%s", text[0] ? text : "?");
    for (; *out; out++)
        if (!isalnum((unsigned char) *out) && !strchr("/._-+@", *out))
            *out = '?';
}

static void note_parse(backup_note_t *self, const char *value, size_t size, long long cluster,
                       long long now_s) {
    json_t *json = size <= NOTE_BYTES ? json_loadb(value, size, 0, NULL) : NULL;
    self->time_s = json_number_at(json, "time");
    self->exit_code = json_number_at(json, "exit");
    self->copy = json_is_true(json_at(json, "copy"));
    word_copy(self->host, sizeof self->host, json_text_at(json, "host"));
    word_copy(self->file, sizeof self->file, json_text_at(json, "file"));
    self->flaw = self->time_s <= 0                            ? "is malformed"
                 : json_number_at(json, "cluster") != cluster ? "belongs to another cluster"
                 : self->time_s > now_s + CLOCK_AHEAD_S       ? "has a date in the future"
                                                              : NULL;
    json_decref(json);
}

/* Reads with `range`, so that scrapes do not count as failed gets in the node's metrics. */
static int note_read(backup_note_t *self, drax_t *drax, const char *key,
                     const drax_options_t *options, long long cluster, long long now_s) {
    drax_result_t *result;
    size_t size = 0;
    int error = drax_range(drax, key, strlen(key), key, strlen(key) + 1, options, &result);
    uint64_t index = drax_result_pair_count(result) ? drax_result_pair_index(result, 0) : 0;
    if (index != self->index)
        *self = (backup_note_t){.index = index};
    if (index) {
        const char *value = drax_result_pair_value(result, 0, &size);
        note_parse(self, value, size, cluster, now_s);
    }
    if (backup_note_valid(self) && self->writer == BACKUP_WRITER_UNKNOWN)
        self->writer = backup_writer_find(drax, key, index);
    if (self->writer == BACKUP_WRITER_UNTRUSTED)
        self->flaw = "was written by a user who may not take backups";
    drax_result_destroy(&result);
    return error;
}

int backups_read(backups_t *self, drax_t *drax, long long cluster, long long now_s, bool stale) {
    backups_t next = *self;
    drax_options_t *options = drax_options_new();
    if (!options)
        return DRAX_ERR_NO_MEMORY;
    drax_options_stale_set(options, stale);
    int error = note_read(&next.record, drax, BACKUP_RECORD, options, cluster, now_s);
    if (error == 0)
        error = note_read(&next.attempt, drax, BACKUP_ATTEMPT, options, cluster, now_s);
    if (error == 0)
        *self = next;
    drax_options_destroy(&options);
    return error;
}

bool backup_note_valid(const backup_note_t *self) {
    return self->index && !self->flaw;
}

bool backups_failed(const backups_t *self, long long now_s) {
    const backup_note_t *attempt = &self->attempt;
    /* Release 0.2.0 writes the record, but does not delete the attempt. */
    bool superseded = backup_note_valid(&self->record) && self->record.index > attempt->index;
    return backup_note_valid(attempt) && !superseded &&
           (attempt->exit_code || now_s - attempt->time_s >= ATTEMPT_LONGEST_S);
}

bool backups_overdue(const backups_t *self, long long now_s) {
    const backup_note_t *record = &self->record;
    return record->index && (record->flaw || (now_s - record->time_s) / 3600 >= BACKUP_OVERDUE_H);
}

/* records.c: see records.h. jansson parses each object, and this file parses what is between them,
 * so that only one object is in memory at a time. */
#include "cli/drax-cli/text/records.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "broker/text/text.h"
#include "cli/drax-cli/text/format.h"
#include "cli/drax-cli/text/json.h"

#define OBJECT_MIB_MAX 512u
/* Integers are decoded as reals, because etcd's ids and Consul's flags are unsigned 64-bit numbers,
 * which jansson refuses as integers. */
#define OBJECT_FLAGS                                                                               \
    (JSON_DISABLE_EOF_CHECK | JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL)
#define RECORD_FORM "{\"key\": ..., \"value\": ...}"

__attribute__((format(printf, 2, 3))) static bool refuse(records_t *self, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    if (!self->problem[0])
        vsnprintf(self->problem, sizeof self->problem, format, arguments);
    va_end(arguments);
    return false;
}

/* ---- objects ---- */

static int byte_take(records_t *self) {
    int byte = getc_unlocked(self->file);
    self->bytes++;
    self->newlines += byte == '\n';
    if (byte == EOF && ferror(self->file))
        refuse(self, "%s", text_file_problem(errno));
    return byte;
}

/* Supplies one byte at a time, so that jansson reads nothing after the object. */
static size_t object_read(void *out, size_t room, void *hint) {
    records_t *self = hint;
    int byte = self->value_bytes++ ? byte_take(self) : '{';
    (void) room;
    if (self->value_bytes >> 20 >= OBJECT_MIB_MAX)
        return refuse(
            self,
            "an object is larger than %u MiB; split an etcd export into lines with jq -c '.kvs[]'",
            OBJECT_MIB_MAX);
    *(char *) out = (char) byte;
    return byte != EOF;
}

/* Skips a separator, a bracket or a comment. It also skips byte-order marks and Ctrl-Z, which occur
 * in concatenated files. Returns false for anything else. */
static bool separator_skip(records_t *self, int byte) {
    if (byte == '#' || (byte == '/' && byte_take(self) == '/')) {
        while (byte != '\n' && byte != EOF)
            byte = byte_take(self);
        return true;
    }
    if (byte == (self->in_array ? ']' : '[')) {
        self->in_array = !self->in_array;
        self->array_line = self->line;
        return true;
    }
    if (byte == 0xef && byte_take(self) == 0xbb)
        return byte_take(self) == 0xbf;
    return byte > 0 && strchr(" \t\r\n,\x1a", byte);
}

static void not_json_refuse(records_t *self, int byte) {
    char head[9] = {(char) byte};
    for (size_t i = 1; i + 1 < sizeof head && (byte = byte_take(self)) > '\n'; i++)
        head[i] = (char) byte;
    if (strcmp(head, "DRAXSNAP") == 0)
        refuse(self, "not JSON, but a snapshot; use snapshot restore");
    else if (strncmp(head, "\x1f\x8b", 2) == 0)
        refuse(self, "not JSON, but compressed data; pipe it through zcat");
    else
        refuse(self, "not JSON: an object begins with {, not with '%s'", head);
}

static void error_report(records_t *self, const json_error_t *error) {
    unsigned long long line = self->line + (unsigned) error->line - 1;
    if (json_error_code(error) == json_error_invalid_utf8)
        refuse(self, "not JSON: line %llu is not in UTF-8; save the file as UTF-8", line);
    else if (line > self->line)
        refuse(self, "not JSON: %s in line %llu", error->text, line);
    else
        refuse(self, "not JSON: %s", error->text);
}

/* A file with only an empty list is refused, because it usually comes from exporting a mistyped
 * prefix. */
static void end_check(records_t *self) {
    if (self->in_array) {
        refuse(self, "the file is cut off: the closing ] is missing");
    } else if (self->array_line && !self->value_bytes) {
        self->line = self->array_line;
        refuse(self, "the list is empty, so the file contains no keys");
    }
}

json_t *records_object(records_t *self) {
    json_error_t error;
    int byte;
    do
        self->line = self->newlines + 1;
    while (separator_skip(self, byte = byte_take(self)));
    if (byte == EOF)
        end_check(self);
    else if (byte != '{')
        not_json_refuse(self, byte);
    if (byte != '{')
        return NULL;
    self->value_bytes = 0;
    json_t *object = json_load_callback(object_read, self, OBJECT_FLAGS, &error);
    if (!object)
        error_report(self, &error);
    return object;
}

bool records_number(const json_t *json, uint64_t *out) {
    double number = json_number_value(json);
    bool fits = json_is_number(json) && number >= 0 && number < 0x1p53;
    *out = fits ? (uint64_t) number : 0;
    return fits && (double) *out == number;
}

/* ---- records ---- */

static bool bytes_take(records_t *self, const json_t *record, const char *name, void **out,
                       size_t *size) {
    return json_to_bytes(json_object_get(record, name), out, size) ||
           refuse(self, "the %s is neither a string nor {\"base64\": \"...\"}", name);
}

static bool base64_take(records_t *self, const json_t *record, const char *name, void **out,
                        size_t *size) {
    const json_t *field = json_object_get(record, name);
    const char *text = !field || json_is_null(field) ? "" : json_string_value(field);
    *out = text ? format_base64_decode(text, json_string_length(field), size) : NULL;
    return *out || refuse(self, "the %s is not base64, which etcd and Consul exports use", name);
}

static bool is_set(const json_t *number) {
    return json_number_value(number) != 0 || json_is_string(number);
}

static bool own_take(records_t *self, json_t *record, imported_t *out) {
    const json_t *ttl = json_object_get(record, "ttl_ms"), *field;
    const char *name;
    if (!json_object_get(record, "key") || !json_object_get(record, "value"))
        return refuse(self, "not " RECORD_FORM "; convert other objects with jq -c 'to_entries[]'");
    json_object_foreach(record, name, field) {
        if (strcmp(name, "key") != 0 && strcmp(name, "value") != 0 && field != ttl &&
            strcmp(name, "index") != 0 && strcmp(name, "revision") != 0)
            return refuse(self, "not " RECORD_FORM ": unknown field \"%s\"", name);
    }
    if (ttl && (!records_number(ttl, &out->ttl_ms) || !out->ttl_ms))
        return refuse(self, "ttl_ms must be a positive integer");
    return bytes_take(self, record, "key", &out->key, &out->key_size) &&
           bytes_take(self, record, "value", &out->value, &out->value_size);
}

static bool record_take(records_t *self, json_t *record, imported_t *out) {
    bool api = json_object_get(record, "Flags");
    const json_t *flags = json_object_get(record, api ? "Flags" : "flags");
    if (json_object_get(record, "mod_revision") || json_object_get(self->answer, "kvs")) {
        if (!json_object_get(record, "key"))
            return refuse(self, "an etcd record has no key");
        self->leased += is_set(json_object_get(record, "lease"));
        return base64_take(self, record, "key", &out->key, &out->key_size) &&
               base64_take(self, record, "value", &out->value, &out->value_size);
    }
    if (!flags)
        return own_take(self, record, out);
    self->flagged += is_set(flags);
    return bytes_take(self, record, api ? "Key" : "key", &out->key, &out->key_size) &&
           base64_take(self, record, api ? "Value" : "value", &out->value, &out->value_size);
}

/* Returns the next record, which is borrowed until the next call. */
static json_t *record_find(records_t *self) {
    while (self->next == json_array_size(self->list)) {
        records_end(self);
        json_t *object = self->answer = records_object(self);
        self->list = json_object_get(object, json_object_get(object, "kvs") ? "kvs" : "pairs");
        bool empty = !self->list && json_object_get(json_object_get(object, "header"), "revision");
        if (!json_is_array(self->list) && !empty)
            return object;
    }
    return json_array_get(self->list, self->next++);
}

bool records_next(records_t *self, imported_t *out) {
    json_t *record = record_find(self);
    *out = (imported_t){0};
    if (record && record_take(self, record, out))
        return true;
    free(out->key);
    return false;
}

void records_end(records_t *self) {
    json_decref(self->answer);
    self->answer = self->list = NULL;
    self->next = 0;
}

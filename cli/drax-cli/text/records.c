/* records.c: see records.h. jansson parses each object, and this file parses what is between them,
 * so that only one object is in memory at a time. */
#include "cli/drax-cli/text/records.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "broker/base/array.h"
#include "broker/base/utf8.h"
#include "broker/text/text.h"
#include "cli/drax-cli/text/format.h"
#include "cli/drax-cli/text/json.h"

#define OBJECT_MIB_MAX 512u
/* Integers are decoded as reals, because etcd's ids and Consul's flags are unsigned 64-bit numbers,
 * which jansson refuses as integers. */
#define OBJECT_FLAGS                                                                               \
    (JSON_DISABLE_EOF_CHECK | JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL)
#define RECORD_FORM "{\"key\": ..., \"value\": ...}"
#define COMMENT_ADVICE "this seems to be a comment, which JSON does not have; remove the comments"
#define NESTED_ADVICE "; to import one object of any form, use --format nested"

__attribute__((format(printf, 2, 3))) static bool refuse(records_t *self, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    if (!self->problem[0]) {
        self->fault = ferror(self->file) ? FAULT_IO : FAULT_INVALID;
        vsnprintf(self->problem, sizeof self->problem, format, arguments);
    }
    va_end(arguments);
    return false;
}

bool records_no_memory(records_t *self) {
    if (self->problem[0])
        return false;
    refuse(self, "out of memory");
    self->fault = FAULT_NO_MEMORY;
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
    if (self->read_ahead == READ_AHEAD_READING) {
        if (!ARRAY_RESERVE(self->text, self->text_capacity, self->value_bytes + 1))
            return records_no_memory(self);
        self->text[self->value_bytes - 1] = (char) byte;
        self->text[self->value_bytes] = '\0';
    }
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
        refuse(self, RECORDS_SNAPSHOT);
    else if (strncmp(head, "---", 3) == 0 || strncmp(head, "- ", 2) == 0 ||
             strncmp(head, "%YAML", 5) == 0)
        refuse(self, RECORDS_YAML);
    else if (head[0] == '/')
        refuse(self, "not JSON: " COMMENT_ADVICE);
    else if (!head[0])
        refuse(self,
               "not JSON, but binary data; a snapshot of etcd must be given by its file name");
    else if (strncmp(head, "\x1f\x8b", 2) == 0)
        refuse(self, "not JSON, but compressed data; pipe it through zcat");
    else
        refuse(self, "not JSON: an object begins with {, not with '%s'", head);
}

static void error_report(records_t *self, const json_error_t *error) {
    unsigned long long line = self->line + (unsigned) error->line - 1;
    if (!error->text[0]) /* jansson sets neither a text nor a code if it runs out of memory */
        records_no_memory(self);
    else if (json_error_code(error) == json_error_invalid_utf8)
        refuse(self, "not JSON: line %llu is not in UTF-8; save the file as UTF-8", line);
    else if (strstr(error->text, "near '/") || strstr(error->text, "near '#"))
        refuse(self, "not JSON: line %llu: " COMMENT_ADVICE, line);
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

int records_peek(records_t *self) {
    for (;;) {
        int byte = byte_take(self);
        if (byte > 0 && strchr("# \t\r\n", byte) && separator_skip(self, byte))
            continue;
        self->bytes--;
        self->line = self->newlines + 1;
        return ungetc(byte, self->file);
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
    errno = 0;
    return json_to_bytes(json_object_get(record, name), out, size) ||
           (errno == ENOMEM && records_no_memory(self)) ||
           refuse(self, "the %s is neither a string nor {\"base64\": \"...\"}", name);
}

static bool base64_take(records_t *self, const json_t *record, const char *name, void **out,
                        size_t *size) {
    const json_t *field = json_object_get(record, name);
    const char *text = !field || json_is_null(field) ? "" : json_string_value(field);
    errno = 0;
    *out = text ? format_base64_decode(text, json_string_length(field), size) : NULL;
    if (!*out && errno == ENOMEM)
        return records_no_memory(self);
    return *out || refuse(self, "the %s is not base64, which etcd and Consul exports use", name);
}

static bool is_set(const json_t *number) {
    return json_number_value(number) != 0 || json_is_string(number);
}

static bool own_take(records_t *self, json_t *record, imported_t *out) {
    const json_t *ttl = json_object_get(record, "ttl_ms"), *field;
    const char *name;
    if (json_object_get(record, "Key") || json_is_null(json_object_get(record, "value")))
        return refuse(self, "not " RECORD_FORM "; for a file from Consul, use --format consul");
    if (!json_object_get(record, "key") || !json_object_get(record, "value"))
        return refuse(self, "not " RECORD_FORM NESTED_ADVICE);
    json_object_foreach(record, name, field) {
        if (strcmp(name, "key") != 0 && strcmp(name, "value") != 0 && field != ttl &&
            strcmp(name, "index") != 0 && strcmp(name, "revision") != 0)
            return refuse(self, "not " RECORD_FORM ": unknown field \"%s\"" NESTED_ADVICE, name);
    }
    if (ttl && (!records_number(ttl, &out->ttl_ms) || !out->ttl_ms))
        return refuse(self, "ttl_ms must be a positive integer");
    return bytes_take(self, record, "key", &out->key, &out->key_size) &&
           bytes_take(self, record, "value", &out->value, &out->value_size);
}

static bool is_readable(const char *bytes, size_t size) {
    for (size_t i = 0; i < size; i++)
        if (iscntrl((unsigned char) bytes[i]) && !isspace((unsigned char) bytes[i]))
            return false;
    return utf8_valid(bytes, size);
}

/* Counts whether a record that is taken as text could also be one of Consul without flags. */
static void ambiguity_count(records_t *self, const json_t *record) {
    const json_t *value = json_object_get(record, "value");
    size_t size = 0;
    bool bare = json_object_size(record) == 2 && json_is_string(value);
    char *bytes =
        bare ? format_base64_decode(json_string_value(value), json_string_length(value), &size)
             : NULL;
    self->plain += !bytes;
    self->encoded += bytes && size;
    self->likely += bytes && size && (self->in_array || size % 3 || is_readable(bytes, size));
    free(bytes);
}

bool records_ambiguous(const records_t *self) {
    return self->format == RECORDS_ANY && self->likely && (!self->plain || self->decoded);
}

static bool etcd_take(records_t *self, const json_t *record, imported_t *out) {
    if (!json_object_get(record, "key"))
        return refuse(self, "an etcd record has no key");
    self->etcd++;
    self->valueless += !json_object_get(record, "value");
    self->leased += is_set(json_object_get(record, "lease"));
    return base64_take(self, record, "key", &out->key, &out->key_size) &&
           base64_take(self, record, "value", &out->value, &out->value_size);
}

static bool consul_take(records_t *self, const json_t *record, imported_t *out) {
    bool api = json_object_get(record, "Flags") || json_object_get(record, "Key");
    self->flagged += is_set(json_object_get(record, api ? "Flags" : "flags"));
    return bytes_take(self, record, api ? "Key" : "key", &out->key, &out->key_size) &&
           base64_take(self, record, api ? "Value" : "value", &out->value, &out->value_size);
}

static records_format_t format_of(const records_t *self, const json_t *record) {
    if (self->format != RECORDS_ANY)
        return self->format;
    if (json_object_get(record, "mod_revision") || json_object_get(self->response, "kvs"))
        return RECORDS_ETCD;
    bool flags = json_object_get(record, "flags") || json_object_get(record, "Flags");
    return flags ? RECORDS_CONSUL : RECORDS_DRAX;
}

static bool record_take(records_t *self, json_t *record, imported_t *out) {
    records_format_t format = format_of(self, record);
    if (format == RECORDS_DRAX) {
        ambiguity_count(self, record);
        return own_take(self, record, out);
    }
    self->decoded++;
    return format == RECORDS_ETCD ? etcd_take(self, record, out) : consul_take(self, record, out);
}

/* ---- responses ---- */

static json_t *list_of(const json_t *object) {
    return json_object_get(object, json_object_get(object, "kvs") ? "kvs" : "pairs");
}

static bool is_response(const json_t *object) {
    const json_t *list = list_of(object);
    return list ? json_is_array(list)
                : json_object_get(json_object_get(object, "header"), "revision") != NULL;
}

/* Notes what the response lacks, and what is ignored in it. etcd's `count` is that of the whole
 * rest of the range, so the next page of a dump is recognized by counting what this one lacks. */
static void response_examine(records_t *self, json_t *response) {
    static const char known[] = " header kvs pairs count more revision ";
    const json_t *field = json_object_get(response, "count");
    uint64_t count = 0, size = json_array_size(list_of(response));
    const char *name;
    if (json_is_string(field)) /* as etcd's HTTP gateway writes it */
        (void) format_number_parse(json_string_value(field), &count);
    else
        (void) records_number(field, &count);
    self->missing += count && count != self->left ? self->left : 0;
    self->left = count > size ? count - size : json_is_true(json_object_get(response, "more"));
    json_object_foreach(response, name, field) {
        char word[sizeof self->ignored + 2];
        snprintf(word, sizeof word, " %.63s ", name);
        if (!strstr(known, word) && !self->ignored[0])
            snprintf(self->ignored, sizeof self->ignored, "%.63s", name);
    }
}

/* Refuses etcd's response before its first key is written, if an import would spoil the keys. */
static bool dump_check(records_t *self, const json_t *kvs) {
    size_t at, values = 0, leases = 0;
    const json_t *record;
    json_array_foreach(kvs, at, record) {
        values += json_object_get(record, "value") != NULL;
        leases += is_set(json_object_get(record, "lease"));
    }
    if (json_array_size(kvs) && !values)
        return refuse(self, "no key in the dump has a value, as after --keys-only; to import empty "
                            "values, use --format etcd");
    return !leases ||
           refuse(self, "the dump has keys with a lease, which would never expire; use "
                        "--from-etcd or a snapshot file, or accept that with --format etcd");
}

/* Returns the next record, which is borrowed until the next call. */
static json_t *record_find(records_t *self) {
    while (self->next == json_array_size(self->list)) {
        bool unread = self->read_ahead == READ_AHEAD_WAITING;
        json_t *object = unread ? json_incref(self->response) : NULL;
        records_end(self);
        self->response = unread || self->problem[0] ? object : records_object(self);
        if (!is_response(self->response))
            return self->response;
        if (self->format == RECORDS_ANY &&
            !dump_check(self, json_object_get(self->response, "kvs")))
            return NULL;
        self->list = list_of(self->response);
        response_examine(self, self->response);
    }
    return json_array_get(self->list, self->next++);
}

/* Whether the object has a field by which records or responses are recognized. */
static bool is_known(const json_t *object) {
    static const char *const names[] = {"key", "Key", "value", "Value", "kvs", "mod_revision"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (json_object_get(object, names[i]))
            return true;
    return is_response(object) || json_object_size(object) == 0;
}

const char *records_nested(records_t *self, bool forced) {
    self->read_ahead = READ_AHEAD_READING;
    self->response = self->problem[0] ? NULL : records_object(self);
    self->read_ahead = forced ? READ_AHEAD_NONE : READ_AHEAD_WAITING;
    if (forced && (!self->response || self->array_line))
        refuse(self, "nested JSON must be one object in { }");
    if (!self->response || self->array_line || (!forced && is_known(self->response)))
        return NULL;
    self->read_ahead = READ_AHEAD_NONE;
    uint64_t line = self->line;
    json_t *second = records_object(self);
    if (second) {
        self->line = line;
        refuse(self, "not " RECORD_FORM ", and not nested JSON, because a second object follows");
    }
    json_decref(second);
    return self->problem[0] ? NULL : self->text;
}

bool records_next(records_t *self, imported_t *out) {
    json_t *record = record_find(self);
    *out = (imported_t){.position = self->line};
    if (record && record_take(self, record, out))
        return true;
    free(out->key);
    return false;
}

void records_end(records_t *self) {
    json_decref(self->response);
    free(self->text);
    self->response = self->list = NULL;
    self->text = NULL;
    self->next = self->text_capacity = 0;
    self->read_ahead = READ_AHEAD_NONE;
}

/* records.h: reads the keys in an import file, one at a time.
 *
 *   file     = *( record | "[" *record "]" | response ) separated by spaces, commas or comments
 *   record   = {"key", "value", "ttl_ms"?}              from export: text, or {"base64": ...}
 *            | {"key", "value"?, "mod_revision", ...}   from etcd: both in base64
 *            | {"key", "value", "flags"}                from Consul: the value in base64, or null
 *            | {"Key", "Value", "Flags", ...}           likewise, from its HTTP API
 *   response = {"header", "kvs"?: [record...]}          from etcdctl get -w json
 *            | {"pairs": [record...]}                   from ls -o json
 *
 * Unless the caller sets `format`, a record's format is recognized by its field names, never by
 * whether its text looks like base64. What suggests another reading is counted, for warnings.
 */
#ifndef DRAX_CLI_RECORDS_H
#define DRAX_CLI_RECORDS_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#define RECORDS_YAML "this looks like YAML; convert it to JSON first, for example with yq"
#define RECORDS_SNAPSHOT "not JSON, but a snapshot; use snapshot restore, or export --from-snapshot"

typedef enum { RECORDS_ANY, RECORDS_DRAX, RECORDS_ETCD, RECORDS_CONSUL } records_format_t;

/* The cause of a problem. */
typedef enum { FAULT_INVALID, FAULT_IO, FAULT_NO_MEMORY } fault_t;

/* records_nested reads the first object ahead, to find out whether it is a record. */
typedef enum {
    READ_AHEAD_NONE,
    READ_AHEAD_READING, /* the object's bytes are kept in `text` */
    READ_AHEAD_WAITING  /* the object is in `response`, and records_next has not taken it yet */
} read_ahead_t;

/* A reader. Initialize only `file`, and optionally `format`. */
typedef struct records {
    FILE *file;
    records_format_t format;
    uint64_t line; /* where the last record, or the problem, begins */
    uint64_t newlines, bytes, value_bytes;
    uint64_t array_line; /* the line of the last bracket */
    bool in_array;
    json_t *response, *list; /* `list` is borrowed from `response` */
    size_t next;             /* an index into `list` */
    read_ahead_t read_ahead;
    char *text;
    size_t text_capacity;

    /* Numbers of records: */
    uint64_t leased, flagged; /* whose lease or flags were dropped */
    uint64_t etcd, valueless; /* from etcd; of those, without a value */
    uint64_t decoded;         /* from etcd or Consul */
    uint64_t encoded;         /* taken as text, although the value is valid base64 */
    uint64_t likely;          /* of those, in an array, padded, or from readable text */
    uint64_t plain;           /* that cannot be from etcd or Consul */
    uint64_t left, missing;   /* that the last response lacks, and that earlier ones lack */
    char ignored[64];         /* the first unknown field of a response */

    fault_t fault;
    char problem[300]; /* empty if there is none */
} records_t;

/* The caller frees `key` and `value`. */
typedef struct imported {
    void *key, *value;
    size_t key_size, value_size;
    uint64_t ttl_ms;
    uint64_t position; /* in the input, from 1; a record's line */
} imported_t;

/* Before any other call: skips blank lines and # comments, and returns the next byte without taking
 * it, or EOF. */
int records_peek(records_t *self);
/* Before records_next: if the file is one object that is neither a record nor a response, returns
 * its text, which is borrowed until records_end. With `forced`, any other file is a problem. */
const char *records_nested(records_t *self, bool forced);
/* Whether the records that were taken as text may well be from etcd or Consul. */
bool records_ambiguous(const records_t *self);
/* Sets the problem, and returns false. */
bool records_no_memory(records_t *self);

/* Reads the next key. Returns false at the end of the file, or if `problem` is set. */
bool records_next(records_t *self, imported_t *out);
/* Returns the next JSON object, whatever it contains. Returns NULL at the end of the file, or if
 * `problem` is set. */
json_t *records_object(records_t *self);
/* Converts a number from such an object, in which all numbers are reals. Returns false unless it is
 * a non-negative integer below 2^53. */
bool records_number(const json_t *json, uint64_t *out);
void records_end(records_t *self);

#endif

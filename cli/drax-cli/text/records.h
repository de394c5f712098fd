/* records.h: reads the keys in an import file, one at a time.
 *
 *   file   = *( record | "[" *record "]" | answer )   separated by spaces, commas or comments
 *   record = {"key", "value", "ttl_ms"?}              from export: text, or {"base64": ...}
 *          | {"key", "value"?, "mod_revision", ...}   from etcd: both in base64
 *          | {"key", "value", "flags"}                from Consul: the value in base64, or null
 *          | {"Key", "Value", "Flags", ...}           likewise, from its HTTP API
 *   answer = {"header", "kvs"?: [record...]}          from etcdctl get -w json
 *          | {"pairs": [record...]}                   from ls -o json
 *
 * A record's format is recognized by its field names, never by whether its text looks like base64.
 */
#ifndef DRAX_CLI_RECORDS_H
#define DRAX_CLI_RECORDS_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

/* A reader. Initialize only `file`. */
typedef struct records {
    FILE *file;
    uint64_t line; /* where the last record, or the problem, begins */
    uint64_t newlines, bytes, value_bytes;
    uint64_t array_line; /* the line of the last bracket */
    bool in_array;
    json_t *answer, *list;    /* `list` is borrowed from `answer` */
    size_t next;              /* an index into `list` */
    uint64_t leased, flagged; /* the number of records whose lease or flags were dropped */
    char problem[300];        /* empty if there is none */
} records_t;

/* The caller frees `key` and `value`. */
typedef struct imported {
    void *key, *value;
    size_t key_size, value_size;
    uint64_t ttl_ms;
} imported_t;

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

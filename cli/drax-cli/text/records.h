/* records.h: the keys in a file to import, one after the other.
 *
 *   file   = *( record | "[" *record "]" | answer )     blanks, commas and comments between them
 *   record = {"key", "value", "ttl_ms"?}                of export: text, or {"base64": ...}
 *          | {"key", "value"?, "mod_revision", ...}     etcd's: both in base64
 *          | {"key", "value", "flags"}                  Consul's: the value in base64, or null
 *          | {"Key", "Value", "Flags", ...}             likewise, from its HTTP API
 *   answer = {"header", "kvs"?: [record...]}            of etcdctl get -w json
 *          | {"pairs": [record...]}                     of ls -o json
 *
 * Whose a record is, its names tell; never whether its text looks like base64.
 */
#ifndef DRAX_CLI_RECORDS_H
#define DRAX_CLI_RECORDS_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

/* Begins with `file` alone. */
typedef struct records {
    FILE *file;
    uint64_t line; /* where the last record, or the problem, begins */
    uint64_t newlines, bytes, value_bytes;
    uint64_t array_line; /* of the last bracket */
    bool in_array;
    json_t *answer, *list;    /* the second is in the first */
    size_t next;              /* of the list */
    uint64_t leased, flagged; /* records that had what cannot be brought along */
    char problem[300];        /* "": none */
} records_t;

/* The caller frees key and value. */
typedef struct imported {
    void *key, *value;
    size_t key_size, value_size;
    uint64_t ttl_ms;
} imported_t;

/* False: the end, or a problem. */
bool records_next(records_t *self, imported_t *out);
/* The next JSON object, whatever is in it; NULL likewise. */
json_t *records_object(records_t *self);
/* Its numbers are all reals. False: this is no whole one from 0 to below 2^53. */
bool records_number(const json_t *json, uint64_t *out);
void records_end(records_t *self);

#endif

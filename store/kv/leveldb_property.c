/* leveldb_property.c: see leveldb_property.h. */
#include "store/kv/leveldb_property.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/error.h"

/* LevelDB prints an unprintable byte as \xNN, but a backslash as it is. */
static void key_unescape(const char *text, const char *end, buffer_t *out) {
    while (text < end) {
        uint8_t byte = (uint8_t) *text++;
        if (byte == '\\' && end - text >= 3 && text[0] == 'x' && isxdigit((uint8_t) text[1]) &&
            isxdigit((uint8_t) text[2])) {
            byte = (uint8_t) strtoul((const char[]){text[1], text[2], '\0'}, NULL, 16);
            text += 3;
        }
        buffer_append(out, &byte, 1);
    }
}

/* Returns false if the line is not that of a table. */
static bool table_parse(const char *line, buffer_t *key, property_table_t *out) {
    const char *size = strchr(line, ':'), *first = strstr(line, "['");
    const char *first_end = first ? strstr(first + 2, "' @ ") : NULL;
    if (!size || !first_end)
        return false;
    buffer_reset(key);
    key_unescape(first + 2, first_end, key);
    *out = (property_table_t){
        strtoull(line, NULL, 10), strtoull(size + 1, NULL, 10), {key->data, key->size}};
    return true;
}

int property_tables(leveldb_t *db, property_table_fn *visit, void *hint) {
    char *text = leveldb_property_value(db, "leveldb.sstables"), *rest = text;
    buffer_t key = {0};
    int rc = text ? 0 : DRAX_ENOMEM;
    for (property_table_t table; rc == 0 && rest;)
        if (table_parse(strsep(&rest, "\n"), &key, &table))
            rc = key.failed ? DRAX_ENOMEM : visit(hint, &table);
    buffer_free(&key);
    leveldb_free(text);
    return rc;
}

property_level_t property_level(leveldb_t *db, unsigned number) {
    char *text = leveldb_property_value(db, "leveldb.stats"), *rest = text;
    property_level_t found = {0}, level;
    for (unsigned listed; rest;)
        /* NOLINTNEXTLINE(bugprone-unchecked-string-to-number-conversion): LevelDB's numbers */
        if (sscanf(strsep(&rest, "\n"), "%u %u %u", &listed, &level.tables, &level.mib) == 3 &&
            listed == number)
            found = level;
    leveldb_free(text);
    return found;
}

uint64_t property_memory(leveldb_t *db) {
    char *text = leveldb_property_value(db, "leveldb.approximate-memory-usage");
    uint64_t bytes = text ? strtoull(text, NULL, 10) : UINT64_MAX;
    leveldb_free(text);
    return bytes;
}

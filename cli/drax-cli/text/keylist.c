/* keylist.c: see keylist.h. */
#include "cli/drax-cli/text/keylist.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "broker/base/array.h"
#include "broker/base/minmax.h"

#define ITEM_OVERHEAD_BYTES 128u

static const char *const notice_texts[NOTICE_COUNT] = {
    [NOTICE_DUPLICATE] = "a key occurs more than once, and its last value is used",
    [NOTICE_VARIABLE] = "variables are not expanded, so the value keeps its $",
    [NOTICE_QUOTES] = "only ' and \" are quotes, so the value keeps its other quotation marks",
    [NOTICE_COMMENT] = "the text from # on was taken for a comment; quote the value to keep it",
    [NOTICE_BACKSLASH] = "\\n, \\r or \\t became a control character; put a path in '...' instead",
    [NOTICE_NULL] = "null and {} have no value, and were skipped",
    [NOTICE_ARRAY] = "an array is stored as one value, in JSON",
    [NOTICE_HIDDEN] = "hidden files and the files of editors and file managers were skipped",
    [NOTICE_SPECIAL] = "sockets, pipes and devices were skipped",
    [NOTICE_LINK] = "links that are broken, circular or lead out of the directory were skipped",
};

bool keylist_refuse(keylist_t *self, fault_t fault, const char *format, ...) {
    va_list arguments;
    if (self->problem[0])
        return false;
    va_start(arguments, format);
    vsnprintf(self->problem, sizeof self->problem, format, arguments);
    va_end(arguments);
    self->fault = fault;
    return false;
}

static int name_width(size_t size) {
    return (int) MIN_OF(size, KEYLIST_NAME_BYTES - 1);
}

void keylist_notice(keylist_t *self, notice_t notice, const char *name, size_t name_size) {
    if (self->notices[notice].count++ == 0)
        snprintf(self->notices[notice].first, KEYLIST_NAME_BYTES, "%.*s", name_width(name_size),
                 name);
}

const char *keylist_notice_text(notice_t notice) {
    return notice_texts[notice];
}

static void *bytes_copy(const void *bytes, size_t size) {
    char *copy = calloc(1, size + 1);
    return copy && size ? memcpy(copy, bytes, size) : copy;
}

bool keylist_add(keylist_t *self, const char *key, size_t key_size, const void *value,
                 size_t value_size) {
    if (key_size == 0 || key_size > KEYLIST_KEY_BYTES)
        return keylist_refuse(self, FAULT_INVALID, "a key must have 1 to %u bytes: '%.*s'",
                              KEYLIST_KEY_BYTES, name_width(key_size), key);
    if (value_size > KEYLIST_VALUE_BYTES)
        return keylist_refuse(self, FAULT_INVALID, "%.*s: no node accepts a value above %u MiB",
                              name_width(key_size), key, KEYLIST_VALUE_BYTES >> 20);
    self->bytes += key_size + value_size + ITEM_OVERHEAD_BYTES;
    if (self->bytes > KEYLIST_TOTAL_BYTES)
        return keylist_refuse(self, FAULT_INVALID, "more than %u MiB of keys; import them in parts",
                              KEYLIST_TOTAL_BYTES >> 20);
    if (!ARRAY_RESERVE(self->items, self->capacity, self->count + 1))
        return keylist_refuse(self, FAULT_NO_MEMORY, "out of memory");
    imported_t *item = &self->items[self->count++];
    *item = (imported_t){.key = bytes_copy(key, key_size),
                         .key_size = key_size,
                         .value = bytes_copy(value, value_size),
                         .value_size = value_size,
                         .position = self->count};
    return (item->key && item->value) || keylist_refuse(self, FAULT_NO_MEMORY, "out of memory");
}

static int key_compare(const imported_t *a, const imported_t *b) {
    int order = memcmp(a->key, b->key, MIN_OF(a->key_size, b->key_size));
    return order ? order : (a->key_size > b->key_size) - (a->key_size < b->key_size);
}

static int item_compare(const void *left, const void *right) {
    const imported_t *a = left, *b = right;
    int order = key_compare(a, b);
    return order ? order : (a->position > b->position) - (a->position < b->position);
}

bool keylist_finish(keylist_t *self) {
    size_t kept = 0;
    if (self->count == 0)
        return keylist_refuse(self, FAULT_INVALID, "there are no keys to import");
    qsort(self->items, self->count, sizeof *self->items, item_compare);
    for (size_t i = 0; i < self->count; i++) {
        imported_t *item = &self->items[i];
        if (i + 1 == self->count || key_compare(item, item + 1) != 0) {
            self->items[kept++] = *item;
            continue;
        }
        keylist_notice(self, NOTICE_DUPLICATE, item->key, item->key_size);
        free(item->key);
        free(item->value);
    }
    self->count = kept;
    return true;
}

void keylist_end(keylist_t *self) {
    for (size_t i = 0; i < self->count; i++) {
        free(self->items[i].key);
        free(self->items[i].value);
    }
    free(self->items);
    *self = (keylist_t){0};
}

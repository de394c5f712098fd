/* nested.c: reads a nested JSON object into a keylist: {"db": {"port": 5432}} is db/port.
 *
 * jansson has validated the text, and decodes its strings. This file walks the text itself, because
 * jansson does not keep how a number was written: 1.10 and 12345678901234567890 must not change.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "cli/drax-cli/text/keylist.h"

#define SPACES " \t\r\n"

typedef struct nested {
    keylist_t *list;
    const char *at;
    char key[KEYLIST_KEY_BYTES + 1]; /* one byte is for the slash after the longest name */
} nested_t;

/* Skips spaces, and the commas and colons between values. */
static void gap_skip(nested_t *self) {
    self->at += strspn(self->at, SPACES ",:");
}

/* The size of a string, a number or a word, or 1 for any other character. */
static size_t token_size(const char *token) {
    size_t size = *token == '"' ? 1 : strcspn(token, SPACES ",:[]{}");
    if (*token != '"')
        return size ? size : 1;
    while (token[size] != '"')
        size += token[size] == '\\' ? 2 : 1;
    return size + 1;
}

/* Returns NULL after setting the problem. */
static json_t *string_take(nested_t *self) {
    size_t size = token_size(self->at);
    json_t *string = json_loadb(self->at, size, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    self->at += size;
    if (!string)
        keylist_refuse(self->list, FAULT_NO_MEMORY, "out of memory");
    return string;
}

/* Takes an array, and copies it without its spaces to `out`, unless that is NULL. Returns the size
 * of the copy. */
static size_t array_copy(const char **at, char *out) {
    size_t size = 0, depth = 0;
    do {
        *at += strspn(*at, SPACES);
        size_t token = token_size(*at);
        depth += **at == '[';
        depth -= **at == ']';
        if (out)
            memcpy(out + size, *at, token);
        size += token;
        *at += token;
    } while (depth > 0);
    return size;
}

static bool array_take(nested_t *self, size_t key_size) {
    const char *start = self->at;
    char *text = malloc(array_copy(&self->at, NULL));
    keylist_notice(self->list, NOTICE_ARRAY, self->key, key_size);
    bool added = text ? keylist_add(self->list, self->key, key_size, text, array_copy(&start, text))
                      : keylist_refuse(self->list, FAULT_NO_MEMORY, "out of memory");
    free(text);
    return added;
}

static bool scalar_take(nested_t *self, size_t key_size) {
    const char *token = self->at;
    if (*token == '"') {
        json_t *string = string_take(self);
        bool added = string && keylist_add(self->list, self->key, key_size,
                                           json_string_value(string), json_string_length(string));
        json_decref(string);
        return added;
    }
    self->at += token_size(token);
    if (*token != 'n')
        return keylist_add(self->list, self->key, key_size, token, (size_t) (self->at - token));
    keylist_notice(self->list, NOTICE_NULL, self->key, key_size);
    return true;
}

/* Appends a member's name to the first `*key_size` bytes of the key. */
static bool name_take(nested_t *self, size_t *key_size) {
    json_t *name = string_take(self);
    size_t size = json_string_length(name);
    bool fits = name && *key_size + size <= KEYLIST_KEY_BYTES;
    if (fits)
        memcpy(self->key + *key_size, json_string_value(name), size);
    json_decref(name);
    *key_size += size;
    return fits || keylist_refuse(self->list, FAULT_INVALID, "a key is longer than %u bytes",
                                  KEYLIST_KEY_BYTES);
}

/* The keys of the members begin with the first `prefix_size` bytes of the key. The recursion is
 * limited by jansson's maximum depth. */
static bool object_take(nested_t *self, size_t prefix_size) {
    bool taken = true;
    self->at++;
    gap_skip(self);
    if (*self->at == '}' && prefix_size)
        keylist_notice(self->list, NOTICE_NULL, self->key, prefix_size - 1);
    while (taken && *self->at != '}') {
        size_t key_size = prefix_size;
        if (!name_take(self, &key_size))
            return false;
        gap_skip(self);
        assert(key_size < sizeof self->key);
        self->key[key_size] = '/';
        taken = *self->at == '{'   ? object_take(self, key_size + 1)
                : *self->at == '[' ? array_take(self, key_size)
                                   : scalar_take(self, key_size);
        gap_skip(self);
    }
    self->at += taken;
    return taken;
}

bool keylist_nested_read(keylist_t *self, const char *text) {
    nested_t nested = {.list = self, .at = text};
    return object_take(&nested, 0);
}

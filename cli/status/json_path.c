/* json_path.c: see json_path.h. */
#include "cli/status/json_path.h"

#include <string.h>

/* No field has a longer name. */
#define NAME_BYTES 128u

const json_t *json_at(const json_t *object, const char *path) {
    while (*path) {
        size_t size = strcspn(path, ".");
        char name[NAME_BYTES];
        if (size >= sizeof name)
            return NULL;
        memcpy(name, path, size);
        name[size] = '\0';
        object = json_object_get(object, name);
        path += size + (path[size] == '.');
    }
    return json_is_null(object) ? NULL : object;
}

long long json_number_at(const json_t *object, const char *path) {
    const json_t *field = json_at(object, path);
    return json_is_true(field) ? 1 : json_integer_value(field);
}

const char *json_text_at(const json_t *object, const char *path) {
    const char *text = json_string_value(json_at(object, path));
    return text ? text : "";
}

bool json_text_is(const json_t *object, const char *path, const char *text) {
    return strcmp(json_text_at(object, path), text) == 0;
}

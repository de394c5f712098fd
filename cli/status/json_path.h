/* json_path.h: reads nested fields of JSON objects, such as "status.leader". */
#ifndef DRAX_CLI_JSON_PATH_H
#define DRAX_CLI_JSON_PATH_H

#include <jansson.h>
#include <stdbool.h>

/* The field of `object` at `path`, a list of names separated by dots. A missing field gives NULL, 0
 * or "". */
const json_t *json_at(const json_t *object, const char *path);
long long json_number_at(const json_t *object, const char *path);
const char *json_text_at(const json_t *object, const char *path);
bool json_text_is(const json_t *object, const char *path, const char *text);

#endif

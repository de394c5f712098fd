/* grants.c: whose rights the web UI has, and which directories they cover. */
#include "cli/drax-web/web.h"

const char *web_user(const web_t *web) {
    return web->settings.key[0] ? WEB_USER : NULL;
}

void grants_serve(exchange_t *exchange) {
    drax_result_t *user;
    int error = drax_user_get(exchange->web->drax, WEB_USER, NULL, &user);
    if (error != 0 && error != DRAX_ERR_KEY_NOT_FOUND) {
        exchange_fail(exchange, error);
        return;
    }
    const drax_field_t *grants = drax_field_find(drax_result_map(user), "grants");
    json_t *list = json_array();
    for (size_t i = 0, size; i < drax_field_count(grants); i++) {
        const drax_field_t *directory = drax_field_find(drax_field_at(grants, i), "directory");
        const void *bytes = drax_field_bytes(directory, &size);
        if (directory) /* a grant of a prefix has none */
            (void) json_array_append_new(list, bytes_json(bytes, size));
    }
    drax_result_destroy(&user);
    exchange_json(exchange, json_pack("{s:o}", "grants", list));
}

/* request_options.c: see request_options.h. */
#include "cli/drax-cli/text/request_options.h"

#include <assert.h>

static bool is_set(const request_option_t *option) {
    int values =
        option->on + (option->number || option->zero) + !!option->text + !!option->key.data;
    assert(values <= 1);
    return values > 0;
}

static void option_add(drax_request_t *request, const request_option_t *option) {
    drax_request_text_add(request, option->name);
    if (option->on)
        drax_request_bool_add(request, true);
    else if (option->number || option->zero)
        drax_request_uint_add(request, option->number);
    else if (option->text)
        drax_request_text_add(request, option->text);
    else
        drax_request_key_add(request, option->key.data, option->key.size);
}

void request_options_add(drax_request_t *request, const request_option_t *options) {
    size_t count = 0;
    for (const request_option_t *option = options; option->name; option++)
        count += is_set(option);
    if (count)
        drax_request_map_add(request, count);
    for (const request_option_t *option = options; option->name; option++)
        if (is_set(option))
            option_add(request, option);
}

int request_read(drax_t *drax, const char *method, slice_t key, const request_option_t *options,
                 drax_result_t **out) {
    drax_request_t *request = drax_request_new(method, DRAX_READ);
    *out = NULL;
    if (!request)
        return DRAX_ERR_NO_MEMORY;
    drax_request_key_add(request, key.data, key.size);
    request_options_add(request, options);
    int error = drax_request_call(drax, request, NULL, out);
    drax_request_destroy(&request);
    return error;
}

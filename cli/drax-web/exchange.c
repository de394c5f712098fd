/* exchange.c: reads the parts of an HTTP request, and writes JSON responses. */
#include <stdlib.h>
#include <string.h>

#include "cli/drax-cli/text/format.h"
#include "cli/drax-cli/text/json.h"
#include "cli/drax-web/web.h"

slice_t exchange_argument(const exchange_t *self, const char *name) {
    const char *value = NULL;
    size_t size = 0;
    if (MHD_lookup_connection_value_n(self->connection, MHD_GET_ARGUMENT_KIND, name, strlen(name),
                                      &value, &size) == MHD_NO)
        return (slice_t){NULL, 0};
    return (slice_t){(const uint8_t *) (value ? value : ""), size};
}

bool exchange_number(const exchange_t *self, const char *name, uint64_t *out) {
    const char *text = (const char *) exchange_argument(self, name).data;
    *out = 0;
    return !text || format_number_parse(text, out);
}

const char *exchange_header(const exchange_t *self, const char *name) {
    const char *value = MHD_lookup_connection_value(self->connection, MHD_HEADER_KIND, name);
    return value ? value : "";
}

json_t *bytes_json(const void *data, size_t size) {
    char *text = format_base64_encode(data, size);
    json_t *json = json_string(text);
    free(text);
    return json;
}

void exchange_json(exchange_t *self, json_t *json) {
    self->type = "application/json";
    if (!json_line_print(self->body, json))
        self->status = MHD_HTTP_INTERNAL_SERVER_ERROR;
}

void exchange_fail(exchange_t *self, int error) {
    self->status = error == DRAX_ERR_KEY_NOT_FOUND       ? MHD_HTTP_NOT_FOUND
                   : error == DRAX_ERR_PERMISSION_DENIED ? MHD_HTTP_FORBIDDEN
                   : error == DRAX_ERR_INVALID_ARGUMENT  ? MHD_HTTP_BAD_REQUEST
                                                         : MHD_HTTP_SERVICE_UNAVAILABLE;
    exchange_json(self, json_pack("{s:s}", "error", drax_error_name(error)));
}

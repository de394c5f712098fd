/* history.c: serves the changes of one key to the web UI.
 *
 *   /api/history?key=K[&from=R&last=L]   {"events": [EVENT...], "first", "next", "revision"}
 *   EVENT = {"type", "index", "time"?, "by"?, "head", "size", "parts"?}
 *
 * If a put replaces a long value with another, `parts` has their difference (difference.c). For the
 * first event of a page, that needs L, the index of the event before it.
 *
 * A response covers one page of the node's history, and has the newest EVENTS_MAX events of that
 * page, oldest first. There are more pages as long as `next` is not greater than `revision`. Unlike
 * the other reads of the web UI, this one needs a quorum.
 */
#include "broker/base/minmax.h"
#include "cli/drax-cli/text/json.h"
#include "cli/drax-web/web.h"

#define EVENTS_MAX 50u
#define HEAD_BYTES 256u
#define LONG_BYTES 100u

static json_t *field_json(const drax_field_t *map, const char *name) {
    const drax_field_t *field = drax_field_find(map, name);
    return field ? json_from_field(field) : NULL;
}

static slice_t value_of(const drax_field_t *event) {
    slice_t value = {0};
    value.data = drax_field_bytes(drax_field_find(event, "value"), &value.size);
    return value.data ? value : slice_of_text("");
}

/* `before` is the previous event, or NULL. */
static json_t *event_json(const drax_field_t *event, const drax_field_t *before) {
    const slice_t value = value_of(event), old = value_of(before);
    json_t *head = bytes_json(value.data, MIN_OF(value.size, HEAD_BYTES));
    json_t *parts = MIN_OF(old.size, value.size) > LONG_BYTES ? difference_json(old, value) : NULL;
    return json_pack("{s:o,s:o,s:o*,s:o*,s:o,s:I,s:o*}", "type", field_json(event, "type"), "index",
                     field_json(event, "index"), "time", field_json(event, "time"), "by",
                     field_json(event, "by"), "head", head, "size", (json_int_t) value.size,
                     "parts", parts);
}

static json_t *page_json(const drax_field_t *page, const drax_field_t *before) {
    const drax_field_t *events = drax_field_find(page, "events");
    size_t count = drax_field_count(events);
    json_t *list = json_array();
    for (size_t i = count > EVENTS_MAX ? count - EVENTS_MAX : 0; i < count; i++) {
        json_t *event =
            event_json(drax_field_at(events, i), i ? drax_field_at(events, i - 1) : before);
        if (json_array_append_new(list, event) != 0) {
            json_decref(list);
            return NULL;
        }
    }
    return json_pack("{s:o,s:o,s:o,s:o}", "events", list, "first", field_json(page, "first"),
                     "next", field_json(page, "next"), "revision", field_json(page, "revision"));
}

static int page_ask(const web_t *web, slice_t key, uint64_t from, drax_result_t **out) {
    drax_options_t *options = drax_options_new();
    if (!options)
        return DRAX_ERR_NO_MEMORY;
    drax_options_from_set(options, from);
    int error = drax_history(web->drax, key.data, key.size, options, out);
    drax_options_destroy(&options);
    return error;
}

/* The first event of a page, or NULL. */
static const drax_field_t *first_of(const drax_result_t *page) {
    return drax_field_at(drax_field_find(drax_result_map(page), "events"), 0);
}

void history_serve(exchange_t *exchange) {
    slice_t key = exchange_argument(exchange, "key");
    drax_result_t *page = NULL, *earlier = NULL;
    uint64_t from, last = 0;
    bool valid =
        exchange_number(exchange, "from", &from) && exchange_number(exchange, "last", &last);
    int error = valid ? key_read_check(exchange->web, key) : DRAX_ERR_INVALID_ARGUMENT;
    if (error == 0)
        error = page_ask(exchange->web, key, from, &page);
    if (error == 0 && last && value_of(first_of(page)).size > LONG_BYTES)
        error = page_ask(exchange->web, key, last, &earlier);
    /* The node may have discarded that event meanwhile. */
    bool kept = drax_field_uint(drax_field_find(first_of(earlier), "index")) == last;
    if (error == 0)
        exchange_json(exchange, page_json(drax_result_map(page), kept ? first_of(earlier) : NULL));
    else
        exchange_fail(exchange, error);
    drax_result_destroy(&page);
    drax_result_destroy(&earlier);
}

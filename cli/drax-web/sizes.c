/* sizes.c: tells the web UI the keys and bytes under each subdirectory (cli/status/sizes.h).
 *
 *   /api/sizes?dir=D[&after=A&keys=K&bytes=B]   {"keys", "bytes", "count", "largest": [ENTRY...],
 *                                                "next": {"after", "keys", "bytes"}?}
 *   ENTRY = {"name", "directory", "keys", "bytes"}
 *
 * Each request does a bounded amount of work, and reports the entries that it has finished.
 * If there are more keys, `next` has the parameters of the next request. The browser adds up the
 * responses, so nothing is kept here between requests. Encodings, permissions and stale reads are
 * as in keys.c.
 */
#include "cli/status/sizes.h"
#include "cli/drax-web/web.h"

#define ENTRIES_MAX 100u
#define WORK_US 100000u

static bool position_read(const exchange_t *exchange, sizes_t *out) {
    slice_t after = exchange_argument(exchange, "after");
    if (after.size > sizeof out->after)
        return false;
    if (after.size)
        memcpy(out->after, after.data, after.size);
    out->after_size = after.size;
    return exchange_number(exchange, "keys", &out->unfinished.keys) &&
           exchange_number(exchange, "bytes", &out->unfinished.bytes);
}

static int sizes_count(const web_t *web, sizes_t *sizes) {
    uint64_t until_us = stats_now_us(web->stats) + WORK_US;
    int error;
    do
        error = sizes_step(sizes);
    while (error == 0 && !sizes->ended && stats_now_us(web->stats) < until_us);
    sizes_sort(sizes);
    return error;
}

static json_t *position_json(const sizes_t *sizes) {
    if (sizes->ended)
        return json_null();
    return json_pack("{s:o,s:I,s:I}", "after", bytes_json(sizes->after, sizes->after_size), "keys",
                     (json_int_t) sizes->unfinished.keys, "bytes",
                     (json_int_t) sizes->unfinished.bytes);
}

static json_t *response_json(const sizes_t *sizes) {
    json_t *response = sizes_json(sizes, bytes_json);
    if (json_object_set_new(response, "next", position_json(sizes)) == 0)
        return response;
    json_decref(response);
    return NULL;
}

void sizes_serve(exchange_t *exchange) {
    const web_t *web = exchange->web;
    sizes_t sizes = {.drax = web->drax,
                     .directory = exchange_argument(exchange, "dir"),
                     .depth = 1,
                     .limit = ENTRIES_MAX,
                     .stale = true,
                     .as = web_user(web)};
    int error =
        position_read(exchange, &sizes) ? sizes_count(web, &sizes) : DRAX_ERR_INVALID_ARGUMENT;
    if (error == DRAX_ERR_PERMISSION_DENIED)
        grants_serve(exchange);
    else if (error != 0)
        exchange_fail(exchange, error);
    else
        exchange_json(exchange, response_json(&sizes));
    sizes_end(&sizes);
}

/* locks.c: tells the web UI who holds a lock and who waits for it.
 *
 *   /api/locks?dir=D   {"locks": [{"key", "token", "holder", "waiting"}...], "more"}
 *
 * These are the locks under D that were granted first, with the parties of `lock_list`
 * (docs/reference/PROTOCOL.md). Encodings, permissions and stale reads are as in keys.c.
 */
#include <string.h>

#include "cli/drax-cli/text/json.h"
#include "cli/drax-cli/text/request_options.h"
#include "cli/drax-web/web.h"

#define LOCKS_MAX 1000U

/* An `end` without data selects only the key `start`. */
static int range_ask(const web_t *web, slice_t start, slice_t end, drax_result_t **out) {
    const request_option_t options[] = {{"stale", .on = true}, {"as", .text = web_user(web)}, {0}};
    drax_request_t *request = drax_request_new("lock_list", DRAX_READ);
    *out = nullptr;
    if (!request)
        return DRAX_ERR_NO_MEMORY;
    drax_request_key_add(request, start.data, start.size);
    if (end.data)
        drax_request_key_add(request, end.data, end.size);
    else
        drax_request_bool_add(request, false);
    request_options_add(request, options);
    int error = drax_request_call(web->drax, request, nullptr, out);
    drax_request_destroy(&request);
    return error;
}

static int directory_ask(const web_t *web, slice_t directory, drax_result_t **out) {
    uint8_t end[LIMIT_KEY_BYTES];
    *out = nullptr;
    if (!directory.size)
        return range_ask(web, slice_of_text(""), slice_of_text(""), out);
    if (directory.size > sizeof end || directory.data[directory.size - 1] != '/')
        return DRAX_ERR_INVALID_ARGUMENT;
    memcpy(end, directory.data, directory.size);
    end[directory.size - 1]++;
    return range_ask(web, directory, (slice_t){end, directory.size}, out);
}

static const drax_field_t *lock_at(const drax_result_t *result, size_t at) {
    return drax_field_at(drax_field_find(drax_result_map(result), "locks"), at);
}

static slice_t key_of(const drax_field_t *lock) {
    slice_t key = {};
    key.data = drax_field_bytes(drax_field_find(lock, "key"), &key.size);
    return key;
}

int lock_read(const web_t *web, slice_t key, json_t **out) {
    drax_result_t *result;
    int error = range_ask(web, key, (slice_t){}, &result);
    const drax_field_t *lock = lock_at(result, 0);
    *out = lock ? json_from_field(lock) : nullptr;
    (void) json_object_del(*out, "key");
    if (lock && !*out)
        error = DRAX_ERR_NO_MEMORY;
    drax_result_destroy(&result);
    return error;
}

int lock_check(const web_t *web, slice_t directory, slice_t key, drax_result_t **all, bool *out) {
    int error = *all ? 0 : directory_ask(web, directory, all);
    const drax_field_t *each;
    *out = false;
    for (size_t i = 0; !*out && (each = lock_at(*all, i)); i++)
        *out = slice_compare(key_of(each), key) == 0;
    if (error || *out || !drax_result_more(*all))
        return error;
    json_t *lock;
    error = lock_read(web, key, &lock);
    *out = lock != nullptr;
    json_decref(lock);
    return error;
}

static json_t *locks_json(const drax_result_t *result) {
    json_t *locks = json_array();
    const drax_field_t *lock;
    for (size_t i = 0; (lock = lock_at(result, i)) && i < LOCKS_MAX; i++) {
        json_t *each = json_from_field(lock);
        (void) json_object_del(each, "waiters");
        if (json_object_set_new(each, "key", bytes_json(key_of(lock).data, key_of(lock).size)) ||
            json_array_append(locks, each)) {
            json_decref(locks);
            locks = nullptr;
        }
        json_decref(each);
    }
    return json_pack("{s:o,s:b}", "locks", locks, "more", lock || drax_result_more(result));
}

void locks_serve(exchange_t *exchange) {
    drax_result_t *result;
    int error = directory_ask(exchange->web, exchange_argument(exchange, "dir"), &result);
    if (error == DRAX_ERR_PERMISSION_DENIED)
        grants_serve(exchange);
    else if (error != 0)
        exchange_fail(exchange, error);
    else
        exchange_json(exchange, locks_json(result));
    drax_result_destroy(&result);
}

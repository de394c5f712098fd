/* keys.c: the API through which the web UI reads the store. Bytes are percent-encoded in the URL,
 * and base64-encoded in the response.
 *
 *   /api/keys?dir=D[&after=A]          {"entries": [{"key", "folder", "lock"}...], "after": A?}
 *   /api/keys?dir=D&find=F[&after=A]   likewise, for all keys under D that F finds (search.h)
 *   /api/value?key=K                   {"head", "size", "index", "ttl_ms", "lease", "lock"}, and
 *                                      for a lock "token", "holder", "waiters" and "waiting"
 *
 * D is empty or ends in a slash. If D may not be read, the response is {"grants": [D...]}, which
 * lists the readable directories. Each request does a bounded amount of work, and its response has
 * `after` if there is more. All reads are stale reads, so that the web UI also works without a
 * quorum.
 */
#include <assert.h>
#include <string.h>

#include "broker/base/minmax.h"
#include "cli/drax-cli/text/request_options.h"
#include "cli/drax-web/search.h"
#include "cli/drax-web/web.h"

#define ENTRIES_MAX 200u
/* Small, because all but the first key of a subdirectory are discarded. */
#define LEVEL_PAGE_KEYS 64u
#define SEARCH_PAGE_KEYS 1000u
#define WALK_US 100000u
#define HEAD_BYTES ((size_t) 64 << 10)

typedef struct walk {
    const web_t *web;
    slice_t directory;
    search_t search;
    drax_result_t *locks;           /* for lock_check */
    uint8_t after[LIMIT_KEY_BYTES]; /* all keys up to this one have been handled */
    size_t after_size;
    json_t *entries;
    bool ended;
    uint64_t until_us;
} walk_t;

/* ---- requests to the node ---- */

static int value_ask(const web_t *web, slice_t key, drax_result_t **out) {
    const request_option_t options[] = {{"stale", .on = true}, {"as", .text = web_user(web)}, {0}};
    return request_read(web->drax, "get", key, options, out);
}

static int page_ask(const walk_t *self, drax_result_t **out) {
    const request_option_t options[] = {
        {"stale", .on = true},
        {"as", .text = web_user(self->web)},
        {"keys_only", .on = true},
        {"limit", .number = self->search.size ? SEARCH_PAGE_KEYS : LEVEL_PAGE_KEYS},
        {"after", .key = {self->after, self->after_size}},
        {0}};
    return request_read(self->web->drax, "list", self->directory, options, out);
}

int key_read_check(const web_t *web, slice_t key) {
    drax_result_t *result = NULL;
    int error = key.size ? 0 : DRAX_ERR_INVALID_ARGUMENT;
    if (error == 0 && web_user(web))
        error = value_ask(web, key, &result);
    drax_result_destroy(&result);
    return error == DRAX_ERR_KEY_NOT_FOUND ? 0 : error;
}

/* ---- listing keys ---- */

/* Moves the cursor past `key`, or with `all_below` past every key that has it as a prefix. */
static void walk_pass(walk_t *self, slice_t key, bool all_below) {
    assert(key.size <= sizeof self->after);
    if (key.size)
        memcpy(self->after, key.data, key.size);
    self->after_size = all_below ? sizeof self->after : key.size;
    memset(self->after + key.size, 0xff, self->after_size - key.size);
}

static int key_take(walk_t *self, slice_t key) {
    size_t skip = self->directory.size;
    if (key.size > LIMIT_KEY_BYTES)
        return DRAX_ERR_PROTOCOL;
    self->ended = key.size < skip || (skip && memcmp(key.data, self->directory.data, skip) != 0);
    if (self->ended || slice_compare(key, (slice_t){self->after, self->after_size}) <= 0)
        return 0;
    const uint8_t *slash = self->search.size ? NULL : memchr(key.data + skip, '/', key.size - skip);
    if (slash)
        key.size = (size_t) (slash + 1 - key.data);
    walk_pass(self, key, slash);
    if (self->search.size && !search_finds(&self->search, key, skip))
        return 0;
    bool locked = false;
    int error = slash ? 0 : lock_check(self->web, self->directory, key, &self->locks, &locked);
    if (error != 0)
        return error;
    json_t *entry = json_pack("{s:o,s:b,s:b}", "key", bytes_json(key.data, key.size), "folder",
                              slash != NULL, "lock", locked);
    return json_array_append_new(self->entries, entry) == 0 ? 0 : DRAX_ERR_NO_MEMORY;
}

static bool walk_over(const walk_t *self) {
    const size_t count = json_array_size(self->entries);
    /* An entry can take a request of its own (lock_check). */
    return self->ended || count == ENTRIES_MAX ||
           (count && stats_now_us(self->web->stats) >= self->until_us);
}

static int page_take(walk_t *self) {
    drax_result_t *page;
    int error = page_ask(self, &page);
    size_t count = drax_result_pair_count(page), at = 0;
    for (; error == 0 && at < count && !walk_over(self); at++) {
        slice_t key;
        key.data = drax_result_pair_key(page, at, &key.size);
        error = key_take(self, key);
    }
    self->ended = self->ended || (at == count && !drax_result_more(page));
    drax_result_destroy(&page);
    return error == DRAX_ERR_KEY_NOT_FOUND ? 0 : error;
}

static int walk_run(walk_t *self, slice_t after, slice_t find) {
    if (self->directory.size > LIMIT_KEY_BYTES || after.size > LIMIT_KEY_BYTES ||
        find.size > LIMIT_KEY_BYTES)
        return DRAX_ERR_INVALID_ARGUMENT;
    search_begin(&self->search, find);
    walk_pass(self, after, false);
    /* For the node, the directory / contains all keys. Here it contains only those that begin with
     * a slash. */
    if (!after.size && self->directory.size == 1)
        walk_pass(self, (slice_t){(const uint8_t[]){'/' - 1}, 1}, true);
    self->until_us = stats_now_us(self->web->stats) + WALK_US;
    int error;
    do
        error = page_take(self);
    while (error == 0 && !walk_over(self) && stats_now_us(self->web->stats) < self->until_us);
    return error;
}

/* ---- responses ---- */

void keys_serve(exchange_t *exchange) {
    walk_t walk = {.web = exchange->web,
                   .directory = exchange_argument(exchange, "dir"),
                   .entries = json_array()};
    int error =
        walk_run(&walk, exchange_argument(exchange, "after"), exchange_argument(exchange, "find"));
    if (error == DRAX_ERR_PERMISSION_DENIED)
        grants_serve(exchange);
    else if (error != 0)
        exchange_fail(exchange, error);
    else
        exchange_json(exchange, json_pack("{s:O,s:o}", "entries", walk.entries, "after",
                                          walk.ended ? json_null()
                                                     : bytes_json(walk.after, walk.after_size)));
    json_decref(walk.entries);
    drax_result_destroy(&walk.locks);
}

void value_serve(exchange_t *exchange) {
    const web_t *web = exchange->web;
    drax_result_t *result;
    size_t size;
    slice_t key = exchange_argument(exchange, "key");
    json_t *lock = NULL;
    int error = value_ask(web, key, &result);
    if (error == 0 && drax_result_lease(result))
        error = lock_read(web, key, &lock);
    if (error != 0) {
        drax_result_destroy(&result);
        exchange_fail(exchange, error);
        return;
    }
    const void *value = drax_result_value(result, &size);
    json_t *head = bytes_json(value, MIN_OF(size, HEAD_BYTES));
    json_t *response = json_pack("{s:o,s:I,s:I,s:I,s:I,s:b}", "head", head, "size",
                                 (json_int_t) size, "index", (json_int_t) drax_result_index(result),
                                 "ttl_ms", (json_int_t) drax_result_ttl_ms(result), "lease",
                                 (json_int_t) drax_result_lease(result), "lock", lock != NULL);
    if (lock && json_object_update_new(response, lock) != 0)
        exchange->status = MHD_HTTP_INTERNAL_SERVER_ERROR;
    exchange_json(exchange, response);
    drax_result_destroy(&result);
}

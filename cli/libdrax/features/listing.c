/* listing.c: see listing.h. PROTOCOL.md says how each method continues. */
#include "cli/libdrax/features/listing.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/base/clock.h"
#include "broker/base/list_restart.h"
#include "broker/pack/map.h"
#include "cli/libdrax/client.h"
#include "cli/libdrax/fallback/encoded.h"
#include "cli/libdrax/options.h"
#include "cli/libdrax/result.h"

/* Where the next page begins: after the last name, at a bound made from the last key, from the last
 * number plus 1, or from the revision `next`. */
typedef enum { CURSOR_NONE, CURSOR_AFTER, CURSOR_BOUND, CURSOR_NUMBER, CURSOR_NEXT } cursor_t;

struct paging {
    const char *method, *array;
    const char *order; /* the field by which the items are sorted; NULL: by the items themselves */
    cursor_t cursor;
    bool has_views;
    result_merge_fn *merge;
};

static result_merge_fn locks_merge;

static const struct paging pagings[] = {
    {"list", "pairs", "key", CURSOR_AFTER, .has_views = true},
    {"range", "pairs", "key", CURSOR_BOUND, .has_views = true},
    {"lock_list", "locks", "token", CURSOR_NUMBER, .merge = locks_merge},
    {"history", "events", "index", .cursor = CURSOR_NEXT},
    {"history_tree", "events", "index", .cursor = CURSOR_NEXT},
    {"lease_get", "attached", NULL, .cursor = CURSOR_AFTER},
    {"lease_list", "leases", "lease", .cursor = CURSOR_NUMBER},
    {"user_list", "users", "name", .cursor = CURSOR_AFTER},
    {"role_list", "roles", "name", .cursor = CURSOR_AFTER},
};

static const drax_field_t *field_of(const drax_result_t *page, const char *name) {
    return drax_field_find(drax_result_map(page), name);
}

static uint64_t number_of(const drax_result_t *page, const char *name) {
    return drax_field_uint(field_of(page, name));
}

/* The name or number of the last item so far, or NULL. */
static const drax_field_t *position_of(const listing_t *self) {
    const drax_field_t *items = field_of(self->last, self->paging->array);
    const drax_field_t *item = drax_field_at(items, drax_field_count(items) - 1);
    return self->paging->order ? drax_field_find(item, self->paging->order) : item;
}

static slice_t bytes_of(const drax_field_t *field) {
    slice_t bytes;
    bytes.data = drax_field_bytes(field, &bytes.size);
    return bytes;
}

/* ---- requests ---- */

/* Packs the smallest key that is greater than `key`. */
static void successor_pack(buffer_t *out, slice_t key) {
    uint8_t next[LIMIT_KEY_BYTES] = {};
    if (key.size > 0)
        memcpy(next, key.data, key.size);
    size_t size = key.size + 1;
    /* If no key can be longer, add 1 instead, and drop the bytes that overflow. */
    if (key.size == sizeof next) {
        for (size = key.size; size > 0 && ++next[size - 1] == 0;)
            size--;
    }
    pack_key(out, next, size);
}

static bool is_replaced(slice_t name, cursor_t cursor) {
    return encoded_is(name, "view") || encoded_is(name, "limit") ||
           (cursor != CURSOR_NONE &&
            (encoded_is(name, "after") || encoded_is(name, "from") || encoded_is(name, "count")));
}

/* Packs the parameters and options of the next page. A `limit` of 0 is none. */
static void params_pack(buffer_t *out, const listing_t *self, const encoded_t *original,
                        uint64_t limit) {
    const cursor_t cursor = self->last ? self->paging->cursor : CURSOR_NONE;
    const bool reverse = encoded_is_true(encoded_option(original, "reverse"));
    const slice_t key = bytes_of(position_of(self));
    for (size_t i = 0; i < original->param_count; i++) {
        if (cursor == CURSOR_BOUND && i == 0 && !reverse)
            successor_pack(out, key);
        else if (cursor == CURSOR_BOUND && i == 1 && reverse)
            pack_key(out, key.data, key.size);
        else
            buffer_append(out, original->params[i].data, original->params[i].size);
    }
    map_t options = map_begin(out);
    slice_t name, value;
    for (slice_t rest = original->options; encoded_option_next(&rest, &name, &value);) {
        char text[CLIENT_METHOD_BYTES]; /* no option has a longer name */
        const slice_t bytes = encoded_bytes(name);
        snprintf(text, sizeof text, "%.*s", (int) bytes.size, bytes.data);
        if (!is_replaced(name, cursor))
            buffer_append(map_entry(&options, text), value.data, value.size);
    }
    if (limit != 0)
        map_uint(&options, "limit", limit);
    /* If the node could open no view for the first page, one of a later page would be of no use. */
    if (self->paging->has_views && (!self->last || drax_result_view(self->last) != 0))
        map_uint(&options, "view", drax_result_view(self->last));
    if (cursor == CURSOR_AFTER)
        pack_key(map_entry(&options, "after"), key.data, key.size);
    else if (cursor == CURSOR_BOUND)
        map_bool(&options, "count", false); /* the first page has counted the whole range */
    else if (cursor == CURSOR_NUMBER)
        map_uint(&options, "from", drax_field_uint(position_of(self)) + 1);
    else if (cursor == CURSOR_NEXT)
        map_uint(&options, "from", number_of(self->last, "next"));
}

static void request_write(call_t *call, const encoded_t *original) {
    const listing_t *self = &call->listing;
    buffer_reset(&call->request);
    call_head_pack(&call->request, call->msgid, self->paging->method, original->param_count + 1);
    params_pack(&call->request, self, original, self->limit ? self->limit - self->count : 0);
}

static bool page_ask(call_t *call) {
    const encoded_t original = encoded_read(&call->original);
    request_write(call, &original);
    if (call->listing.page_ms != 0)
        call->deadline_ms = client_deadline(call->listing.page_ms);
    return call_continue(call);
}

/* A page that reaches its limit closes its view. If this request cannot be made, the node closes
 * the view when the connection ends, or when others need it. */
static void view_close(drax_t *client, const call_t *call) {
    const encoded_t original = encoded_read(&call->original);
    buffer_t params = {};
    params_pack(&params, &call->listing, &original, 1);
    const call_spec_t spec = {.method = call->listing.paging->method,
                              .kind = CALL_READ,
                              .param_count = original.param_count + 1,
                              .packed = {params.data, params.size}};
    if (!params.failed)
        call->listing.send(client, &spec, call->listing.viewer);
    buffer_free(&params);
}

/* ---- answers ---- */

static void pages_drop(drax_t *client, call_t *call) {
    listing_t *self = &call->listing;
    if (drax_result_view(self->last) != 0)
        view_close(client, call);
    if (self->last && self->take)
        self->take(self->arg, NULL);
    drax_result_destroy(&call->earlier);
    self->last = NULL;
    self->count = 0;
}

static void page_keep(drax_t *client, call_t *call) {
    listing_t *self = &call->listing;
    drax_result_t *page = call->result;
    call->result = NULL;
    if (!self->last)
        self->revision = drax_result_revision(page);
    /* If the node has discarded the changes that were asked for, the history starts here. */
    if (number_of(page, "first") > number_of(self->last, "next"))
        pages_drop(client, call);
    result_append(&call->earlier, page);
    if (self->last && self->take)
        self->take(self->arg, result_shift(&call->earlier));
    self->last = page;
    self->viewer = call->answered_by;
    self->count += drax_field_count(field_of(page, self->paging->array));
}

static int keys_compare(const void *a, const void *b) {
    return slice_compare(bytes_of(drax_field_find(a, "key")), bytes_of(drax_field_find(b, "key")));
}

static int locks_compare(const void *a, const void *b) {
    const uint64_t a_token = drax_field_uint(drax_field_find(a, "token"));
    const uint64_t b_token = drax_field_uint(drax_field_find(b, "token"));
    const int order = keys_compare(a, b);
    return order ? order : (a_token > b_token) - (a_token < b_token);
}

/* Sorts by key. If a lock changed hands between two pages, only its later entry stays. */
static size_t locks_merge(msgpack_object *locks, size_t count) {
    qsort(locks, count, sizeof *locks, locks_compare);
    size_t kept = 0;
    for (size_t i = 0; i < count; i++)
        if (i + 1 == count || keys_compare(&locks[i], &locks[i + 1]) != 0)
            locks[kept++] = locks[i];
    return kept;
}

static bool pages_join(call_t *call, bool more) {
    const struct paging *paging = call->listing.paging;
    call->result = call->earlier;
    call->earlier = NULL;
    call->error = 0;
    call->detail[0] = '\0';
    if (!result_join(call->result, paging->array, more, paging->merge))
        call_overrule(call, DRAX_ERR_NO_MEMORY, NULL);
    return false;
}

static bool page_failed(drax_t *client, call_t *call) {
    listing_t *self = &call->listing;
    if (call->error == DRAX_ERR_KEY_NOT_FOUND && self->last)
        return pages_join(call, false); /* without a view, the rest was deleted meanwhile */
    const bool view_lost = call->error == DRAX_ERR_COMPACTED && drax_result_view(self->last) != 0;
    pages_drop(client, call);
    if (!view_lost || self->restarts++ == LIST_RESTARTS_MAX)
        return false;
    call->due_ms = clock_now_ms() + list_restart_pause_ms(self->restarts);
    return page_ask(call);
}

static bool page_answered(drax_t *client, call_t *call) {
    const listing_t *self = &call->listing;
    if (call->error != 0)
        return page_failed(client, call);
    const uint64_t from = number_of(self->last, "next");
    page_keep(client, call);
    const bool by_revision = self->paging->cursor == CURSOR_NEXT; /* its pages may be empty */
    const uint64_t next = number_of(self->last, "next");
    const bool more = by_revision ? next <= self->revision : drax_result_more(self->last);
    if (!more || (self->limit != 0 && self->count >= self->limit))
        return pages_join(call, more);
    if (by_revision ? next > from
                    : position_of(self) && bytes_of(position_of(self)).size <= LIMIT_KEY_BYTES)
        return page_ask(call);
    call_overrule(call, DRAX_ERR_PROTOCOL, "a page does not say where the next one begins");
    return false;
}

bool listing_begin(call_t *call, const drax_options_t *options, uint64_t timeout_ms,
                   listing_send_fn *send) {
    const encoded_t original = encoded_read(&call->request);
    const struct paging *paging = pagings, *end = pagings + sizeof pagings / sizeof *pagings;
    while (paging < end && !encoded_is(original.method, paging->method))
        paging++;
    if (paging == end || original.param_count > CALL_PARAMS)
        return true;
    call->listing = (listing_t){.paging = paging,
                                .page_ms = options->timeout_ms ? 0 : timeout_ms,
                                .limit = encoded_number(encoded_option(&original, "limit")),
                                .take = paging->merge ? NULL : options->page_take,
                                .arg = options->page_arg,
                                .send = send};
    call->continues = page_answered;
    call->original = call->request;
    call->request = (buffer_t){};
    request_write(call, &original);
    return !call->request.failed;
}

/* query.c: reads of the present state (docs/reference/PROTOCOL.md).
 *
 * Answers with pairs are pages (page.h): small, whatever is asked for.
 */
#include "broker/base/minmax.h"
#include "store/state/member_urls.h"
#include "store/state/reads/page.h"

#include "broker/error.h"
#include "broker/rpc/members.h"
#include "store/state/history/query_past.h"
#include "store/state/locks/rules.h"

static read_handler_t get_answer, exists_answer, list_answer, range_answer, members_answer,
    watch_begin_answer;

#define HANDLER(number, id, name, handler, ...) METHOD_HANDLER(read_handler_t, number, handler)

int query_answer(state_t *self, const request_t *request, uint64_t time_ms, buffer_t *out) {
    static read_handler_t *const handlers[METHOD_END] = {METHODS_STATE_READ(HANDLER)};
    int rc = 0;
    if (handlers[request->method])
        rc = handlers[request->method](self, request, time_ms, out);
    else
        rpc_failure(out, RPC_INVALID_ARGUMENT, "not a read");
    if (rc == STATE_REFUSED) /* the handler has appended the refusal */
        rc = 0;
    return rc == 0 && out->failed ? DRAX_ENOMEM : rc;
}

static int watch_begin_answer(state_t *self, const request_t *request, uint64_t time_ms,
                              buffer_t *out) {
    (void) time_ms;
    return watch_answer(self, request, out);
}

/* ---- single keys ---- */

/* Whether a get shows the TTL of this lock as that of its key. */
static int lock_ttl_shows(state_t *self, uint64_t token, bool *out) {
    lock_t lock;
    const int rc = lock_load(self, token, &lock);
    *out = rc == 0 && !(lock.claim == CLAIM_DATA && lock_rules_of(&lock.holder)->data_has_no_ttl);
    return rc;
}

static int get_answer(state_t *self, const request_t *request, uint64_t time_ms, buffer_t *out) {
    user_t user;
    int rc = request->revision ? past_pair_load(self, request, &user, out)
                               : user_load(self, request->key, &user);
    if (rc)
        return rc;
    if (!user.exists) {
        rpc_failure(out, RPC_KEY_NOT_FOUND, "there is no such key");
        return 0;
    }
    const record_t *record = &user.record;
    rpc_success(out);
    bool expires = record->due_ms || (record->lease && !request->revision);
    map_t map = map_begin(out);
    pack_key(map_entry(&map, "key"), request->key.data, request->key.size);
    pack_bin(map_entry(&map, "value"), record->value.data, record->value.size);
    map_uint(&map, "index", record->index);
    if (request->full) {
        map_uint(&map, "created", record->created);
        map_uint(&map, "version", record->version);
    }
    map_uint(&map, "revision", self->meta.revision);
    lease_use_t use = {.lease.due_ms = record->due_ms};
    rc = expires && record->locked ? lock_ttl_shows(self, record->lease, &expires) : 0;
    if (rc == 0 && expires && record->lease)
        rc = lease_load(self, record->lease, &use);
    if (expires)
        ttl_field_pack(&map, use.lease.due_ms, time_ms);
    if (record->lease) {
        map_uint(&map, "lease", record->lease);
        alias_field_pack(&map, request->full ? record->alias : 0);
    }
    return rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc;
}

static int exists_answer(state_t *self, const request_t *request, uint64_t time_ms, buffer_t *out) {
    (void) time_ms;
    user_t user;
    int rc = user_start_load(self, request->key, 0, &user);
    if (rc)
        return rc;
    rpc_success(out);
    map_t map = map_begin(out);
    map_bool(&map, "exists", user.exists);
    map_uint(&map, "revision", self->meta.revision);
    return 0;
}

/* ---- pages ---- */

/* Whether the client has asked for a view, and needs another page for what it wants. */
static bool view_continues(const request_t *request, const page_t *page) {
    return request->has_view && page->full && page->count != page->limit && !page->whole &&
           !request->revision;
}

/* Such a page must come from a view, so one from the present state is of no use. */
static bool view_is_missing(const request_t *request, const page_t *page) {
    return !request->view && view_continues(request, page);
}

/* Begins the result of a list or a range. The view comes first, where the gateway finds it. */
static map_t pages_result_begin(state_t *self, const request_t *request, const page_t *page,
                                buffer_t *out) {
    rpc_success(out);
    map_t map = map_begin(out);
    self->page_continues = view_continues(request, page);
    if (self->page_continues)
        map_uint(&map, "view", request->view);
    page_pack(page, map_entry(&map, "pairs"));
    return map;
}

/* Gives the first key after the option `after`. A shallow list also skips the rest of the
 * subdirectory that `after` lies in. */
static void after_skip(const request_t *request, slice_t prefix, record_key_t *out) {
    record_key_user(out, request->after);
    bool inside = request->shallow && slice_starts_with(record_key(out), prefix);
    size_t size = inside ? subdirectory_size(record_key(out), prefix.size) : 0;
    if (size) {
        out->size = size;
        out->bytes[size - 1]++; /* it is a slash */
    } else {
        out->bytes[out->size++] = 0;
    }
}

/* Fills the page from the directory, from the first key after `after` on. `*any`: the directory
 * holds a key, on this page or before it. */
static int list_fill(state_t *self, merge_t *walk, slice_t prefix, const request_t *request,
                     page_t *page, bool *any) {
    record_key_t from;
    int rc = range_tombstones_seek(&self->tombstones, walk, prefix);
    *any = rc == 0 && walk->valid;
    if (rc || !*any)
        return rc;
    if (request->has_after) {
        after_skip(request, prefix, &from);
        if (kv_key_compare(record_key(&from), prefix) > 0)
            rc = range_tombstones_seek(&self->tombstones, walk, record_key(&from));
    }
    if (rc)
        return rc;
    return request->shallow ? page_shallow_fill(page, self, walk, prefix.size)
                            : page_fill(page, self, walk);
}

static int list_answer(state_t *self, const request_t *request, uint64_t time_ms, buffer_t *out) {
    uint8_t scratch[LIMIT_KEY_BYTES + 1];
    slice_t directory = rpc_directory_prefix(request->key, scratch);
    record_key_t prefix;
    record_key_user(&prefix, directory);
    page_t page = page_begin(self, request);
    page.ttl_state = request->lives ? self : NULL;
    page.time_ms = time_ms;
    merge_t walk;
    bool any;
    int rc = budget_cost(&self->budget, COST_SCAN_BYTES);
    if (rc)
        return rc;
    state_walk_prefix(self, &walk, record_key(&prefix));
    rc = list_fill(self, &walk, record_key(&prefix), request, &page, &any);
    merge_close(&walk);
    if (rc == 0 && !any && directory.size) {
        user_t user; /* the key that bears the directory's name */
        rc = user_head_load(self, (slice_t){directory.data, directory.size - 1}, &user);
        any = rc == 0 && user.exists;
    }
    if (rc)
        return rc;
    if (!any) {
        rpc_failure(out, RPC_KEY_NOT_FOUND, "there is nothing under this directory");
        return 0;
    }
    if (view_is_missing(request, &page))
        return DRAX_ETOOLARGE;
    map_t map = pages_result_begin(self, request, &page, out);
    map_bool(&map, "more", page.full);
    map_uint(&map, "revision", self->meta.revision);
    return 0;
}

typedef struct live_keys {
    key_cursor_t cursor;
    range_tombstones_t *tombstones;
    merge_t *walk;
} live_keys_t;

static int live_moved(live_keys_t *self, int rc) {
    self->cursor.valid = self->walk->valid;
    self->cursor.key = self->walk->key;
    self->cursor.bytes = self->walk->value.size;
    return rc;
}

static int live_seek(key_cursor_t *cursor, slice_t key) {
    live_keys_t *self = (live_keys_t *) cursor;
    return live_moved(self, range_tombstones_seek(self->tombstones, self->walk, key));
}

static int live_next(key_cursor_t *cursor) {
    live_keys_t *self = (live_keys_t *) cursor;
    return live_moved(self, range_tombstones_next(self->tombstones, self->walk));
}

/* Counts the keys of the range, of which the page has gone over `seen` already. */
static int range_count(state_t *self, merge_t *walk, count_query_t *range, uint64_t seen,
                       uint64_t *count) {
    uint64_t room = budget_room(&self->budget) / LIMIT_KEY_COST_BYTES;
    range->most = seen + MIN_OF(room, self->keys_left);
    range->store_keys = self->meta.keys;
    live_keys_t keys = {{.seek = live_seek, .next = live_next}, &self->tombstones, walk};
    int rc = counts_get(&self->counts, range, &keys.cursor, &self->budget, count);
    /* How far beyond `most` it has counted differs between nodes. */
    return rc ? rc : page_keys_take(self, (*count > range->most ? range->most + 1 : *count) - seen);
}

static int range_read(state_t *self, const request_t *request, count_query_t *range, page_t *page,
                      uint64_t *count) {
    merge_t walk;
    int rc = 0;
    state_walk_range(self, &walk, range->start, range->end);
    if (!request->count_only) {
        rc = request->reverse ? range_tombstones_seek_before(&self->tombstones, &walk, range->end)
                              : range_tombstones_seek(&self->tombstones, &walk, range->start);
        if (rc == 0)
            rc = page_fill(page, self, &walk);
    }
    *count = page->count;
    bool cut = page->full && !page_too_large(page) && !view_is_missing(request, page);
    if (rc == 0 && !request->uncounted && (request->count_only || cut))
        rc = range_count(self, &walk, range, page->count + page->full, count);
    merge_close(&walk);
    return rc;
}

/* A range of one key needs no walk, so it costs as much as a get. */
static int single_read(state_t *self, const request_t *request, page_t *page, uint64_t *count) {
    user_t user;
    int rc = request->keys_only || request->count_only
                 ? user_start_load(self, request->key, 0, &user)
                 : user_load(self, request->key, &user);
    if (rc || !user.exists)
        return rc;
    *count = 1;
    return request->count_only ? 0 : page_record_add(page, record_key(&user.key), &user.record);
}

int range_page_fill(state_t *state, const request_t *request, page_t *page, uint64_t *count) {
    *count = 0;
    if (request->single)
        return single_read(state, request, page, count);
    span_t span;
    span_of_range(&span, request->key, request->end);
    count_query_t range = {.start = record_key(&span.start), .end = record_key(&span.end)};
    int rc = budget_cost(&state->budget, COST_SCAN_BYTES);
    return rc || span_is_empty(&span) ? rc : range_read(state, request, &range, page, count);
}

static int range_answer(state_t *self, const request_t *request, uint64_t time_ms, buffer_t *out) {
    page_t page = page_begin(self, request);
    page.time_ms = time_ms;
    uint64_t count;
    bool past = request->revision && (request->revision != self->meta.revision || self->applying);
    int rc = past ? past_page_fill(self, request, &page, &count, out)
                  : range_page_fill(self, request, &page, &count);
    /* An interrupted read may continue on the reader's thread, which cannot pin. */
    if (request->pinned || (request->pin && (rc == DRAX_EBUDGET || (rc == 0 && page.full))))
        history_pin(self, past ? request->revision : self->meta.revision);
    if (rc)
        return rc;
    if (page_too_large(&page)) {
        rpc_failure(out, RPC_TOO_LARGE, PAGE_TOO_LARGE_TEXT);
        return 0;
    }
    if (view_is_missing(request, &page))
        return DRAX_ETOOLARGE;
    map_t map = pages_result_begin(self, request, &page, out);
    if (request->pinned) {
        uint64_t room = history_indexes(self) ? history_room(self) : 0;
        map_uint(&map, "room", MIN_OF(room, LIMIT_INTEGER));
    }
    if (!request->uncounted)
        map_uint(&map, "count", count);
    map_bool(&map, "more", page.full);
    map_uint(&map, "revision", self->meta.revision);
    return 0;
}

/* ---- members ---- */

static void member_pack(buffer_t *out, const member_t *member, slice_t url) {
    map_t map = rpc_member(out, member);
    if (url.size)
        pack_key(map_entry(&map, "etcd_url"), url.data, url.size);
}

static int members_answer(state_t *self, const request_t *request, uint64_t time_ms,
                          buffer_t *out) {
    (void) request;
    (void) time_ms;
    const config_t *config = &self->meta.config;
    slice_t urls;
    int rc = member_urls_load(self, &urls);
    if (rc)
        return rc;
    rpc_success(out);
    map_t map = map_begin(out);
    pack_array(map_entry(&map, "members"), config->count);
    for (size_t i = 0; i < config->count; i++)
        member_pack(out, &config->members[i], member_url_find(urls, config->members[i].id));
    map_uint(&map, "revision", self->meta.revision);
    return 0;
}

/* query_watch.c: how a watch begins: what is there now, or a place in history.
 *
 *   outcome = nil, {next, view, revision, pairs, at_compaction?}
 *           | nil, {next, revision, pairs, more?, events}    with wait_ms and without from
 *
 * The second one is the whole answer: pairs that do not fit in a page are left out, and `more` is
 * true. The first one the gateway makes an answer of, so `next` and `view` stand where it finds
 * them; `view` is 0 here, as pairs that do not fit in a page need a view (view.c).
 */
#include "broker/error.h"
#include "store/state/reads/page.h"
#include "store/state/reads/span.h"

static int key_fill(state_t *self, slice_t key, page_t *page) {
    user_t user;
    int rc = user_load(self, key, &user);
    if (rc || !user.exists)
        return rc;
    return page_add(page, record_key(&user.key), user.at.value);
}

static int span_fill(state_t *self, const filter_t *filter, page_t *page) {
    span_t span;
    merge_t walk;
    span_of_filter(&span, filter);
    if (span_is_empty(&span))
        return 0;
    state_walk_range(self, &walk, record_key(&span.start), record_key(&span.end));
    int rc = range_tombstones_seek(&self->tombstones, &walk, record_key(&span.start));
    if (rc == 0)
        rc = page_fill(page, self, &walk);
    merge_close(&walk);
    return rc;
}

int watch_answer(state_t *self, const request_t *request, buffer_t *out) {
    if (request->from && request->from < state_history_first(self)) {
        rpc_compacted(out, state_history_first(self));
        return 0;
    }
    uint8_t scratch[LIMIT_KEY_BYTES + 1];
    filter_t filter = request_filter(request, scratch);
    page_t page = page_begin(self, request);
    page.full_pairs = filter.form >= EVENT_FULL;
    int rc = 0;
    if (!request->from && !request->no_pairs)
        rc = filter.keys == FILTER_KEY ? key_fill(self, filter.key, &page)
                                       : span_fill(self, &filter, &page);
    if (rc)
        return rc;
    bool whole = request->has_wait && !request->from;
    if (page.full && !whole)
        return DRAX_ETOOLARGE;
    bool at_compaction =
        request->with_previous && request->from && request->from == self->meta.compacted;
    rpc_success(out);
    map_t map = map_begin(out);
    map_uint(&map, "next", request->from ? request->from : self->meta.revision + 1);
    if (!whole)
        map_uint(&map, "view", 0);
    map_uint(&map, "revision", self->meta.revision);
    page_pack(&page, map_entry(&map, "pairs"));
    if (page.full)
        map_bool(&map, "more", true);
    if (at_compaction) /* for drax-etcd, which omits the previous pairs of that revision */
        map_bool(&map, "at_compaction", true);
    if (whole)
        pack_array(map_entry(&map, "events"), 0);
    return 0;
}

/* query_past.c: see query_past.h.
 *
 * Invariants
 *  1. It reads only the state, not the journal, so it also works on the reader's thread.
 *  2. If the history lacks a pair that the read needs, the read fails with COMPACTED.
 */
#include "store/state/history/query_past.h"

#include <assert.h>

#include "broker/base/minmax.h"
#include "store/state/history/history_bulk.h"
#include "store/state/history/past_walk.h"

/* ---- what the history can answer ---- */

static int revision_check(const state_t *state, const request_t *request, buffer_t *refusal) {
    uint64_t revision = request->revision, oldest = history_oldest(state) - 1;
    if (!request->pinned)
        oldest = MAX_OF(oldest, state->meta.compacted);
    if (state->applying) /* the outcome of an entry must not depend on the history */
        rpc_failure_with(refusal, RPC_INVALID_ARGUMENT,
                         "the option revision is not allowed in a transaction that writes",
                         "requested", revision);
    else if (revision > state->meta.revision)
        future_refuse(state, refusal);
    else if (revision < oldest)
        rpc_compacted(refusal, oldest);
    else
        return 0;
    return STATE_REFUSED;
}

/* DRAX_ECOMPACTED: the change at `*lost` may have replaced a pair of the span without a version. */
static int index_check(state_t *state, uint64_t revision, const span_t *span, uint64_t *lost) {
    assert(!state->applying && revision <= state->meta.revision); /* see revision_check */
    *lost = state->meta.history.unindexed;
    return revision < *lost ? DRAX_ECOMPACTED : bulk_holes_check(state, revision, span, lost);
}

/* Turns DRAX_ECOMPACTED into a refusal. */
static int loss_refuse(int rc, uint64_t lost, buffer_t *refusal) {
    if (rc != DRAX_ECOMPACTED)
        return rc;
    rpc_failure_with(
        refusal, RPC_COMPACTED,
        "this node has not kept the values of that revision (draxd --history-previous)",
        "compacted", lost);
    return STATE_REFUSED;
}

/* ---- one key ---- */

static int version_load(versions_t *versions, const request_t *request, user_t *out) {
    state_t *state = versions->state;
    bool whole = !request->keys_only && !request->count_only;
    int rc = versions_find(versions, request->key, (moment_t){request->revision + 1, 0});
    if (rc || versions->index > request->revision)
        return rc == DRAX_ENOTFOUND ? 0 : rc;
    rc = versions_read(versions, whole, &out->record);
    if (rc)
        return rc;
    out->exists = true;
    buffer_reset(&state->kept);
    buffer_append(&state->kept, out->record.value.data, out->record.value.size);
    out->record.value.data = state->kept.data;
    return state->kept.failed ? DRAX_ENOMEM : budget_spend(&state->budget, state->kept.size);
}

/* For a key that has no record from the request's revision. */
static int replaced_load(state_t *state, const request_t *request, user_t *out, buffer_t *refusal) {
    versions_t versions = {.state = state};
    uint64_t lost;
    span_t span;
    span_of_filter(&span, &(filter_t){.keys = FILTER_KEY, .key = request->key});
    int rc = index_check(state, request->revision, &span, &lost);
    if (rc == 0) {
        rc = version_load(&versions, request, out);
        lost = versions.ended.revision;
    }
    versions_close(&versions);
    return loss_refuse(rc, lost, refusal);
}

int past_pair_load(state_t *state, const request_t *request, user_t *out, buffer_t *refusal) {
    int rc = revision_check(state, request, refusal);
    if (rc)
        return rc;
    rc = request->keys_only || request->count_only ? user_start_load(state, request->key, 0, out)
                                                   : user_load(state, request->key, out);
    if (rc)
        return rc;
    if ((out->exists || out->bulk_deleted) && out->record.index <= request->revision) {
        const range_tombstone_t *deletion =
            range_tombstones_first(&state->tombstones, record_key(&out->key), &out->record);
        out->exists = !deletion || deletion->revision > request->revision;
    } else {
        out->exists = false;
        rc = replaced_load(state, request, out, refusal);
    }
    out->record.due_ms = 0;
    return rc;
}

static int single_fill(state_t *state, const request_t *request, page_t *page, uint64_t *count,
                       buffer_t *refusal) {
    user_t user;
    int rc = past_pair_load(state, request, &user, refusal);
    if (rc || !user.exists)
        return rc;
    *count = 1;
    return request->count_only ? 0 : page_record_add(page, record_key(&user.key), &user.record);
}

/* ---- a range ---- */

/* Adds the pair at which the walk stands. Its value is read only if it goes into the page. */
static int pair_take(past_walk_t *walk, page_t *page) {
    state_t *state = walk->state;
    record_t record;
    int rc = page_keys_take(state, 1);
    if (rc == 0)
        rc = past_walk_read(walk, false, &record);
    if (rc || !page_admits(page, walk->cursor.key, record.value_size))
        return rc;
    if (!page->keys_only)
        rc = budget_spend(&state->budget, record.value_size);
    if (rc == 0 && !page->keys_only && record.value.size < record.value_size)
        rc = past_walk_read(walk, true, &record);
    return rc ? rc : page_record_add(page, walk->cursor.key, &record);
}

static int pairs_take(past_walk_t *walk, const span_t *span, bool reverse, page_t *page) {
    int rc = past_walk_seek(walk, record_key(reverse ? &span->end : &span->start), reverse);
    while (rc == 0 && walk->cursor.valid && !page->full) {
        rc = pair_take(walk, page);
        if (rc == 0 && !page->full)
            rc = past_walk_next(walk);
    }
    return rc;
}

static int range_count(past_walk_t *walk, const span_t *span, uint64_t time_ms, uint64_t *count) {
    state_t *state = walk->state;
    const count_query_t range = {.start = record_key(&span->start),
                                 .end = record_key(&span->end),
                                 .most = state->keys_left,
                                 .store_keys = state->meta.keys};
    int rc = past_counts_get(&state->past_counts, walk->revision, time_ms, &range, &walk->cursor,
                             &state->budget, count);
    return rc ? rc : page_keys_take(state, *count);
}

static int range_read(past_walk_t *walk, const request_t *request, const span_t *span, page_t *page,
                      uint64_t *count) {
    int rc = request->count_only ? 0 : pairs_take(walk, span, request->reverse, page);
    *count = page->count;
    bool cut = page->full && !page_too_large(page);
    if (rc == 0 && !request->uncounted && (request->count_only || cut))
        rc = range_count(walk, span, page->time_ms, count);
    return rc;
}

int past_page_fill(state_t *state, const request_t *request, page_t *page, uint64_t *count,
                   buffer_t *refusal) {
    *count = 0;
    if (request->single)
        return single_fill(state, request, page, count, refusal);
    span_t span;
    span_of_range(&span, request->key, request->end);
    int rc = revision_check(state, request, refusal);
    if (rc || span_is_empty(&span))
        return rc;

    uint64_t lost;
    rc = index_check(state, request->revision, &span, &lost);
    if (rc)
        return loss_refuse(rc, lost, refusal);
    past_walk_t walk;
    past_walk_open(&walk, state, request->revision, &span);
    rc = range_read(&walk, request, &span, page, count);
    past_walk_close(&walk);
    return loss_refuse(rc, walk.lost, refusal);
}

/* query_past.c: see query_past.h.
 *
 * A pair that existed at revision R either is still there, or was replaced or deleted by exactly
 * one later change. In both cases its index is at most R. So the pairs at R are the present pairs
 * with such an index, and the previous pairs of later changes with such an index. No key is in both
 * sets. The count at R is the present count, minus later creations, plus later deletions.
 *
 * Invariants
 *  1. It reads only the state, not the journal, so it also works on the reader's thread.
 *  2. If it cannot tell what a later change did to its keys, the read fails with COMPACTED.
 */
#include "store/state/query_past.h"

#include "broker/error.h"
#include "store/state/old_pairs.h"
#include "store/state/span.h"

#define CHANGE_EFFORT_BYTES 64u /* of decoding a change and comparing its key */
#define HISTORY_KEY_COST 1024u  /* so many bytes of history count as one key that is visited */

/* A pass over the changes after the request's revision. */
typedef struct past {
    state_t *state;
    const request_t *request;
    buffer_t *refusal;
    filter_t filter;
    /* Is called for each change that the filter covers. It may set `done` to end the pass. */
    int (*visit)(struct past *self, const history_change_t *change);
    bool done;
    user_t *user;              /* a single key: the result */
    old_pairs_t pairs;         /* a range: its replaced pairs */
    uint64_t created, deleted; /* a range: how many of the changes did that */
} past_t;

/* ---- the changes after a revision ---- */

static int revision_check(const past_t *self) {
    const state_t *state = self->state;
    uint64_t revision = self->request->revision, oldest = state_history_first(state) - 1;
    if (oldest < state->meta.compacted)
        oldest = state->meta.compacted;
    if (state->applying) /* the outcome of an entry must not depend on the history */
        rpc_failure_with(self->refusal, RPC_INVALID_ARGUMENT,
                         "the option revision is not allowed in a transaction that writes",
                         "requested", revision);
    else if (revision > state->meta.revision)
        future_refuse(state, self->refusal);
    else if (revision < oldest)
        rpc_compacted(self->refusal, oldest);
    else
        return 0;
    return STATE_REFUSED;
}

static int change_visit(past_t *self, const history_change_t *change) {
    bool key_known = change->key.size > 0;
    if (change->revision <= self->request->revision ||
        (key_known && !filter_covers(&self->filter, change->key)))
        return 0;
    if (key_known && history_change_form(change) == EVENT_PREVIOUS)
        return self->visit(self, change);
    rpc_failure_with(
        self->refusal, RPC_COMPACTED,
        "this node has not kept the values of that revision (draxd --history-previous)",
        "compacted", change->revision);
    return STATE_REFUSED;
}

static int record_visit(past_t *self, history_reader_t *record) {
    uint64_t bytes = record->rest.size, changes = 0;
    history_change_t change;
    int rc = 0;
    record->without_payload = true;
    for (; rc == 0 && !self->done && (rc = history_next(record, &change)) == 1; changes++)
        rc = change_visit(self, &change);
    if (rc || self->done)
        return rc;
    rc = page_keys_take(self->state, changes + bytes / HISTORY_KEY_COST);
    bytes += LIMIT_KEY_COST_BYTES + changes * CHANGE_EFFORT_BYTES;
    return rc ? rc : budget_effort(&self->state->budget, bytes);
}

static int changes_visit(past_t *self) {
    uint64_t reached = self->request->revision, newest = self->state->meta.revision;
    if (reached == newest)
        return 0;
    history_reader_t record;
    merge_t walk;
    int rc = history_seek(self->state, reached + 1, &walk, &record);
    while (rc == 0) {
        rc = record.first <= reached + 1 ? record_visit(self, &record) : DRAX_ECORRUPT;
        reached = record.last;
        if (rc || self->done || reached >= newest)
            break;
        rc = history_step(&walk, &record);
    }
    merge_close(&walk);
    return rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc; /* the history has no gaps */
}

static record_t record_of(const history_previous_t *previous) {
    return (record_t){.index = previous->index,
                      .created = previous->full.created,
                      .version = previous->full.version,
                      .lease = previous->full.lease,
                      .alias = previous->full.alias,
                      .value = previous->value};
}

/* ---- one key ---- */

/* The key's first change after the revision has what the key was at the revision. */
static int key_visit(past_t *self, const history_change_t *change) {
    buffer_t *kept = &self->state->kept;
    user_t *user = self->user;
    self->done = true;
    user->exists = change->previous.index != 0;
    user->record = record_of(&change->previous);
    buffer_reset(kept);
    buffer_append(kept, user->record.value.data, user->record.value.size);
    user->record.value.data = kept->data;
    return kept->failed ? DRAX_ENOMEM : budget_spend(&self->state->budget, kept->size);
}

int past_user_load(state_t *state, const request_t *request, user_t *out, buffer_t *refusal) {
    past_t past = {.state = state,
                   .request = request,
                   .refusal = refusal,
                   .filter = {.keys = FILTER_KEY, .key = request->key},
                   .visit = key_visit,
                   .user = out};
    int rc = revision_check(&past);
    if (rc)
        return rc;
    rc = request->keys_only || request->count_only ? user_start_load(state, request->key, 0, out)
                                                   : user_load(state, request->key, out);
    out->record.due_ms = 0;
    if (rc || (out->exists && out->record.index <= request->revision))
        return rc;
    out->exists = false;
    return changes_visit(&past);
}

static int single_fill(state_t *state, const request_t *request, page_t *page, uint64_t *count,
                       buffer_t *refusal) {
    user_t user;
    int rc = past_user_load(state, request, &user, refusal);
    if (rc || !user.exists)
        return rc;
    *count = 1;
    return request->count_only ? 0 : page_record_add(page, record_key(&user.key), &user.record);
}

/* ---- a range ---- */

static int range_visit(past_t *self, const history_change_t *change) {
    uint64_t index = change->previous.index;
    self->created += history_change_creates(change);
    self->deleted += change->type != HISTORY_PUT;
    if (!index || index > self->request->revision || self->request->count_only)
        return 0;
    record_t record = record_of(&change->previous);
    return old_pairs_add(&self->pairs, change->key, &record);
}

/* Adds the present pair at the walk's position if it is old enough, and moves on. */
static int present_take(const past_t *self, page_t *page, merge_t *walk) {
    state_t *state = self->state;
    record_t record;
    int rc = record_parse(walk->value, &record);
    bool wanted = rc == 0 && record.index <= self->request->revision;
    if (wanted && !page->keys_only)
        rc = merge_whole(walk);
    if (rc == 0 && wanted)
        rc = page_add(page, walk->key, walk->value);
    if (rc == 0)
        rc = budget_effort(&state->budget, LIMIT_KEY_COST_BYTES + walk->value.size);
    if (rc == 0)
        rc = page_keys_take(state, 1);
    return rc || page->full ? rc : range_tombstones_next(&state->tombstones, walk);
}

/* Fills the page from the present pairs and the replaced ones, in the order of their keys. */
static int pairs_merge(past_t *self, page_t *page, merge_t *walk, const count_query_t *range) {
    range_tombstones_t *tombstones = &self->state->tombstones;
    old_pairs_t *pairs = &self->pairs;
    old_pairs_sort(pairs);
    int rc = pairs->reverse ? range_tombstones_seek_before(tombstones, walk, range->end)
                            : range_tombstones_seek(tombstones, walk, range->start);
    for (size_t at = 0; rc == 0 && !page->full && (walk->valid || at < pairs->count);) {
        const old_pair_t *old = at < pairs->count ? pairs->items[at] : NULL;
        if (!old || (walk->valid && old_pairs_before(pairs, walk->key, old->key))) {
            rc = present_take(self, page, walk);
        } else {
            rc = page_record_add(page, old->key, &old->record);
            at++;
        }
    }
    return rc;
}

static int range_count(const past_t *self, merge_t *walk, count_query_t *range, uint64_t *count) {
    state_t *state = self->state;
    uint64_t present = 0;
    range->most = state->keys_left;
    range->store_keys = state->meta.keys;
    int rc = counts_get(&state->counts, range, &state->tombstones, walk, &state->budget, &present);
    *count = present + self->deleted - self->created;
    return rc ? rc : page_keys_take(state, present);
}

static int range_read(past_t *self, const span_t *span, page_t *page, uint64_t *count) {
    const request_t *request = self->request;
    count_query_t range = {.start = record_key(&span->start), .end = record_key(&span->end)};
    merge_t walk;
    int rc = state_walk_range(self->state, &walk, range.start, range.end);
    if (rc)
        return rc;
    if (!request->count_only)
        rc = pairs_merge(self, page, &walk, &range);
    *count = page->count;
    bool cut = page->full && !page_too_large(page);
    if (rc == 0 && !request->uncounted && (request->count_only || cut))
        rc = range_count(self, &walk, &range, count);
    merge_close(&walk);
    return rc;
}

int past_page_fill(state_t *state, const request_t *request, page_t *page, uint64_t *count,
                   buffer_t *refusal) {
    *count = 0;
    if (request->single)
        return single_fill(state, request, page, count, refusal);
    past_t past = {.state = state,
                   .request = request,
                   .refusal = refusal,
                   .filter = {.keys = FILTER_RANGE, .key = request->key, .end = request->end},
                   .visit = range_visit,
                   .pairs = {.page = page, .reverse = request->reverse}};
    span_t span;
    span_of_range(&span, request->key, request->end);
    int rc = revision_check(&past);
    if (rc || span_is_empty(&span))
        return rc;
    rc = changes_visit(&past);
    if (rc == 0)
        rc = range_read(&past, &span, page, count);
    old_pairs_free(&past.pairs);
    return rc;
}

/* check_state.c: the applied state: only what is committed, equal on all nodes at equal index, and
 * what the reference makes of the same log. */
#include <string.h>

#include "actors/gateway/internal.h"
#include "store/state/internal.h"
#include "tests/sim/checks/checks_internal.h"

static void digest_check(checks_t *self, unsigned slot, uint64_t applied, uint64_t digest) {
    self->digests =
        array_room(self->digests, &self->digest_capacity, applied + 1, sizeof *self->digests);
    while (self->digest_count <= applied)
        self->digests[self->digest_count++] = 0;
    digest = digest ? digest : 1;
    if (!self->digests[applied])
        self->digests[applied] = digest;
    else if (self->digests[applied] != digest)
        world_fail(self->world, "equal digest", "slot %u has another state at %llu than others",
                   slot, U(applied));
}

/* A node that starts answers stale reads once it has applied what it had, or, when 3 s have passed,
 * what it had noted to be committed: all that it can have shown, unless the note went with a power
 * loss, could not be written, or was dropped as the log may have lost what it speaks of.
 */
static void settle_note(slot_checks_t *at, const struct storage_actor *storage) {
    at->forgetful = at->forgetful || storage->apply.skipping;
    if (at->settled || !storage_has_log(storage))
        return;
    at->forgetful = at->forgetful || !storage->apply.note || storage_loss_possible(storage);
    bool blank = storage_state_overdue(storage, storage->now_ms); /* it has nothing to show */
    at->lapses += blank && !at->blank;
    at->blank = blank;
    if (!apply_settled(&storage->apply)) {
        at->settle_ms = storage->apply.settle_ms;
        return;
    }
    uint64_t last = journal_last_index(storage->journal);
    uint64_t wanted = storage->apply.settle_index < last ? storage->apply.settle_index : last;
    bool waited = at->settle_ms && storage->now_ms >= at->settle_ms;
    bool behind = waited && state_applied(storage->state) < wanted;
    at->settled = true;
    at->lapsed = behind && at->forgetful;
    at->lapses += at->lapsed;
    if (!behind)
        at->forgetful = !storage->apply.note || storage->apply.skipping;
}

uint64_t checks_memory(const checks_t *self, unsigned slot) {
    const slot_checks_t *at = &self->slots[slot];
    const struct gateway_actor *gateway = world_gateway(self->world, slot);
    if (at->lapsed && gateway && gateway->applied > at->applied)
        return 0;
    return (uint64_t) world_disk(self->world, slot) << 32 | (at->lapses + 1);
}

/* The first entry that the history on the disk names; UINT64_MAX: none. */
static uint64_t history_named(const state_t *state) {
    static const uint8_t prefix[] = {PREFIX_HISTORY};
    uint64_t first, named = 0;
    kv_iterator_t *at = kv_iterator_new(state->kv);
    for (kv_iterator_seek(at, (slice_t){prefix, 1}); !named && kv_iterator_valid(at);
         kv_iterator_next(at)) {
        history_reader_t record;
        if (history_key_parse(kv_iterator_key(at), &first) != 0 ||
            history_open(&record, first, kv_iterator_value(at)) != 0)
            break;
        named = record.head.index;
    }
    kv_iterator_destroy(&at);
    return named ? named : UINT64_MAX;
}

/* A start would find this history, and this journal. */
static void history_check(checks_t *self, unsigned slot, const struct storage_actor *storage) {
    slot_checks_t *at = &self->slots[slot];
    uint64_t first = journal_first_index(storage->journal);
    bool fits = first == at->journal_first || at->journal_lost;
    at->journal_first = first;
    at->journal_lost = false;
    if (fits)
        return;
    uint64_t named = history_named(storage->state);
    if (named < first)
        world_fail(self->world, "history before compacted",
                   "slot %u: its journal begins at %llu, the history on its disk at %llu", slot,
                   U(first), U(named));
}

void check_state_turn(checks_t *self, unsigned slot) {
    slot_checks_t *at = &self->slots[slot];
    settle_note(at, world_storage(self->world, slot));
    state_t *state = world_storage(self->world, slot)->state;
    uint64_t applied = state ? state_applied(state) : 0;
    if (state)
        history_check(self, slot, world_storage(self->world, slot));
    if (applied == at->applied)
        return;
    if (applied < at->applied)
        world_fail(self->world, "applied goes forward", "slot %u: %llu after %llu", slot,
                   U(applied), U(at->applied));
    at->applied = applied;
    check_promise_kept(self, slot, applied);
    if (applied > self->chosen.last) {
        world_fail(self->world, "applied is committed", "slot %u applied %llu, committed %llu",
                   slot, U(applied), U(self->chosen.last));
        return;
    }
    if (state_applied_term(state) != log_terms_at(&self->chosen, applied))
        world_fail(self->world, "state-machine safety", "slot %u applied %llu/%llu, not of %llu",
                   slot, U(applied), U(state_applied_term(state)),
                   U(log_terms_at(&self->chosen, applied)));
    if (state_revision(state) != replay_revision_at(self->replay, applied))
        world_fail(self->world, "reference", "slot %u is at revision %llu, not %llu, at %llu", slot,
                   U(state_revision(state)), U(replay_revision_at(self->replay, applied)),
                   U(applied));
    if (!world_differs(self->world, slot))
        digest_check(self, slot, applied, state_digest(state));
}

/* One page of everything; the next page's start goes to `start`. False: it was the last. */
static bool page_compare(checks_t *self, unsigned slot, state_t *state, buffer_t *start) {
    request_t request = {.method = METHOD_RANGE, .key = {start->data, start->size}, .limit = 1000};
    buffer_t outcome = {0}, response = {0};
    reply_t got = {0}, expected;
    int rc = state_query(state, &request, 0, &outcome);
    rpc_response(&response, 0, (slice_t){outcome.data, outcome.size});
    if (rc == 0)
        rc = reply_parse((slice_t){response.data, response.size}, &got);
    model_read(replay_model(self->replay), &request, state_revision(state), &got, &expected);
    const char *differs = rc ? "answer" : reply_differs(&expected, &got);
    if (differs)
        world_fail(self->world, "nothing lost", "slot %u ends with another store: %s of range",
                   slot, differs);
    buffer_reset(start);
    if (got.pairs) {
        buffer_append(start, got.last.data, got.last.size);
        buffer_append(start, "", 1);
    }
    buffer_free(&outcome);
    buffer_free(&response);
    return got.more && !differs;
}

void check_state_finish(checks_t *self, unsigned slot) {
    const struct storage_actor *storage = world_storage(self->world, slot);
    if (!storage || !storage->state)
        return;
    buffer_t start = {0};
    while (page_compare(self, slot, storage->state, &start))
        continue;
    buffer_free(&start);
}

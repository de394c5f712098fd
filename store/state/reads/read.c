/* read.c: starts and interrupts reads, and provides the read-only states that long reads use.
 *
 * Invariant: a read changes only caches and scratch buffers, so it can be interrupted anywhere and
 * started again.
 */
#include <assert.h>

#include "store/state/internal.h"

#include "broker/error.h"

/* A page spends only half of its effort on pairs (page.c). */
constexpr uint64_t LARGEST_PAIR_EFFORT = 2 * (uint64_t) LIMIT_REQUEST_MAX_BYTES;

int state_query(state_t *self, const request_t *request, uint64_t time_ms, buffer_t *out) {
    if (self->failed)
        return self->failed;
    assert(!self->applying && !self->changing);
    self->keys_left = UINT64_MAX;
    const uint64_t revision = self->meta.revision, digest = self->meta.digest;
    int rc = request->method == METHOD_TXN ? txn_answer(self, request, time_ms, out)
                                           : query_answer(self, request, time_ms, out);
    assert(self->meta.revision == revision && self->meta.digest == digest);
    return rc;
}

int state_query_slice(state_t *self, const request_t *request, uint64_t time_ms, uint64_t effort,
                      buffer_t *out) {
    uint64_t learned = self->counts.learned + self->past_counts.learned;
    size_t size = out->size;
    budget_begin(&self->budget, effort);
    int rc = state_query(self, request, time_ms, out);
    budget_begin(&self->budget, UINT64_MAX);
    if (rc != DRAX_EBUDGET)
        return rc;
    out->size = size;
    return self->counts.learned + self->past_counts.learned > learned ? DRAX_EAGAIN : DRAX_EBUDGET;
}

int state_get_cached(state_t *self, const request_t *get, uint64_t time_ms, buffer_t *out) {
    /* These read only with state_lookup. */
    assert((get->method == METHOD_GET || get->method == METHOD_EXISTS) && !get->revision);
    self->memory_only = true;
    int rc = state_query_slice(self, get, time_ms, UINT64_MAX, out);
    self->memory_only = false;
    return rc;
}

uint64_t state_effort(const state_t *self) {
    return self->budget.effort + kv_lost_ns(self->kv); /* a byte of effort is about 1 ns */
}

int state_pin(state_t *self, kv_t **out) {
    return kv_snapshot_open(out, self->kv);
}

int state_pages_open(state_t *self, state_t **out) {
    kv_t *pinned;
    int rc = state_pin(self, &pinned);
    if (rc == 0)
        rc = state_open_bare(out, &pinned);
    if (rc)
        return rc;
    heads_doubt(&(*out)->heads);
    state_busy_set(*out, self->budget.busy, self->budget.busy_hint);
    return 0;
}

int state_pages_next(state_t *self, state_t *pages, const request_t *request, uint64_t time_ms,
                     uint64_t effort, buffer_t *out, bool *continues) {
    assert(request->view && !request->revision);
    const uint64_t before = pages->budget.effort;
    pages->page_continues = false;
    int rc = state_query_slice(pages, request, time_ms, effort, out);
    if (rc == DRAX_EBUDGET)
        rc = state_query_slice(pages, request, time_ms, effort + LARGEST_PAIR_EFFORT, out);
    if (rc == DRAX_EBUDGET) /* it is in a long run of deleted keys, and remembers how far it came */
        rc = DRAX_EAGAIN;
    *continues = pages->page_continues;
    (void) budget_effort(&self->budget, pages->budget.effort - before);
    buffer_free(&pages->pairs); /* an idle view keeps no page */
    buffer_free(&pages->scratch);
    return rc;
}

void state_stop_set(state_t *self, const atomic_bool *stop) {
    self->budget.stop = stop;
}

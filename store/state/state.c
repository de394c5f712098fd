/* state.c: opening, flushing and the plain accessors of the state.
 *
 * States of a flush
 *   idle -- freeze --> flushing -- thaw(0) --> idle
 *                          `------ thaw(error) --> held (frozen stays) -- freeze --> flushing
 * While flushing, `frozen` and `frozen_meta` are read by two threads and changed by none.
 */
#include "broker/base/array.h"
#include "store/state/history/history_bulk.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "broker/error.h"

/* Pairs of the history that go with one flush besides twice as many as there are new records. */
#define TRIM_LEAST 1024u

static const uint8_t meta_key_bytes[] = {PREFIX_META};
static const slice_t meta_key = {meta_key_bytes, sizeof meta_key_bytes};

/* ---- flush ---- */

int state_freeze(state_t *self) {
    if (self->failed)
        return self->failed;
    if (self->flushing || (!self->frozen && self->meta.applied == self->flushed && !self->cleared))
        return DRAX_EAGAIN;
    if (!self->frozen) {
        int rc = history_trim(self, 2 * self->history_added + TRIM_LEAST);
        if (rc)
            return rc;
        overlay_t *fresh = overlay_new();
        if (!fresh)
            return DRAX_ENOMEM;
        buffer_reset(&self->frozen_meta);
        self->meta.tombstones = self->tombstones.count > 0;
        meta_encode_stored(&self->meta, &self->frozen_meta);
        if (self->frozen_meta.failed) {
            overlay_destroy(&fresh);
            return DRAX_ENOMEM;
        }
        self->flush_bytes =
            overlay_pair_bytes(self->overlay) + self->linked_bytes + self->frozen_meta.size;
        self->frozen = self->overlay;
        self->overlay = fresh;
        self->frozen_applied = self->meta.applied;
        self->frozen_names = history_names(self);
        self->cleared = false;
        self->history_added = self->linked_bytes = 0;
        stretches_rest(&self->stretches);
        state_heads_freeze(self);
    }
    self->flushing = true;
    return 0;
}

int state_flush_write(state_t *self) {
    assert(self->flushing);
    overlay_sorted_t *nodes = overlay_sorted(self->frozen);
    kv_batch_t *batch = nodes ? kv_batch_new(self->kv) : NULL;
    if (!batch) {
        free(nodes);
        return DRAX_ENOMEM;
    }
    kv_batch_borrow(batch);
    for (size_t i = 0; i < overlay_count(self->frozen); i++) {
        const overlay_node_t *node = overlay_sorted_at(nodes, overlay_count(self->frozen), i);
        slice_t key = overlay_node_key(node), value = overlay_node_value(node);
        if (overlay_node_deleted(node))
            kv_batch_delete(batch, key);
        else if (!version_link_write(batch, key, value))
            state_pair_write(batch, key, value);
    }
    free(nodes);
    state_pair_write(batch, meta_key, (slice_t){self->frozen_meta.data, self->frozen_meta.size});
    int rc = kv_write(self->kv, batch, true);
    kv_batch_destroy(&batch);
    return rc;
}

int state_thaw(state_t *self, int write_code) {
    assert(self->flushing);
    self->flushing = false;
    if (write_code)
        return write_code;
    self->flushed = self->frozen_applied;
    self->flushed_names = self->frozen_names;
    overlay_destroy(&self->frozen);
    return 0;
}

void state_touch(state_t *self) {
    self->cleared = true;
}

void state_cluster_set(state_t *self, uint64_t cluster) {
    self->meta.cluster = cluster;
}

void state_release(state_t *self) {
    kv_release(self->kv);
}

int state_files_check(state_t *self) {
    return kv_check(self->kv);
}

/* ---- open and close ---- */

static int origins_load(state_t *self) {
    record_key_t first;
    record_key_origin(&first, 0);
    kv_iterator_t *at = kv_iterator_new(self->kv);
    if (!at)
        return DRAX_ENOMEM;
    int rc = 0;
    for (kv_iterator_seek(at, record_key(&first)); rc == 0 && kv_iterator_valid(at);
         kv_iterator_next(at)) {
        slice_t key = kv_iterator_key(at);
        if (key.data[0] != PREFIX_ORIGIN)
            break;
        origin_t origin;
        rc = record_key_origin_parse(key, &origin.node);
        if (rc == 0)
            rc = origin_parse(kv_iterator_value(at), &origin);
        if (rc == 0)
            rc = state_origin_add(self, &origin) ? 0 : DRAX_ENOMEM;
    }
    if (rc == 0)
        rc = kv_iterator_error(at);
    kv_iterator_destroy(&at);
    return rc;
}

static int state_range_tombstones_load(state_t *self) {
    kv_iterator_t *at = kv_iterator_new(self->kv);
    int rc = at ? range_tombstones_load(&self->tombstones, at) : DRAX_ENOMEM;
    kv_iterator_destroy(&at);
    return rc ? rc : bulk_load(self);
}

/* A store without a meta record is a new state, but only if nothing else is in it: a snapshot that
 * was never completed looks like that. */
static int empty_check(state_t *self) {
    kv_iterator_t *at = kv_iterator_new(self->kv);
    if (!at)
        return DRAX_ENOMEM;
    kv_iterator_seek(at, slice_of_text(""));
    int rc = kv_iterator_valid(at) ? DRAX_ECORRUPT : kv_iterator_error(at);
    kv_iterator_destroy(&at);
    return rc;
}

static int bare_load(state_t *self) {
    int rc = kv_get(self->kv, meta_key, &self->scratch);
    if (rc == 0)
        rc = meta_decode(&self->meta, (slice_t){self->scratch.data, self->scratch.size});
    return rc ? rc : state_range_tombstones_load(self);
}

static int state_load(state_t *self) {
    int rc = bare_load(self);
    if (rc == DRAX_ENOTFOUND)
        return empty_check(self);
    if (rc == 0)
        rc = origins_load(self);
    if (rc == 0)
        rc = principals_load(&self->principals, self->kv);
    if (rc == 0)
        rc = history_load(self);
    self->flushed_names = history_names(self);
    self->flushed = self->meta.applied;
    state_heads_open(self);
    return rc;
}

static int state_make(state_t **out, kv_t **kv, int (*load)(state_t *self)) {
    *out = NULL;
    state_t *self = calloc(1, sizeof *self);
    if (!self) {
        kv_close(kv);
        return DRAX_ENOMEM;
    }
    self->kv = *kv;
    *kv = NULL;
    self->flushed_names = UINT64_MAX;
    self->bulk_delete_keys = BULK_DELETE_KEYS;
    self->revision_bytes = JOURNAL_KEEP_BYTES;
    self->tombstones.budget = &self->budget;
    budget_begin(&self->budget, UINT64_MAX);
    self->author = &principal_anybody;
    state_history_keep(self, JOURNAL_KEEP_BYTES, JOURNAL_KEEP_REVISIONS);
    self->overlay = overlay_new();
    int rc = self->overlay ? load(self) : DRAX_ENOMEM;
    if (rc)
        state_close(&self);
    *out = self;
    return rc;
}

int state_open(state_t **out, kv_t **kv) {
    return state_make(out, kv, state_load);
}

int state_open_bare(state_t **out, kv_t **kv) {
    return state_make(out, kv, bare_load);
}

void state_close(state_t **self) {
    state_t *state = *self;
    *self = NULL;
    if (!state)
        return;
    assert(!state->flushing);
    overlay_destroy(&state->overlay);
    overlay_destroy(&state->frozen);
    kv_close(&state->kv);
    buffer_free(&state->frozen_meta);
    history_writer_free(&state->history);
    heads_free(&state->heads);
    principals_free(&state->principals);
    range_tombstones_free(&state->tombstones);
    counts_free(&state->counts);
    past_counts_free(&state->past_counts);
    stretches_free(&state->stretches);
    usage_free(&state->usage);
    precount_destroy(&state->precount);
    buffer_free(&state->scratch);
    buffer_free(&state->outcome);
    buffer_free(&state->operation);
    buffer_free(&state->results);
    buffer_free(&state->settled);
    buffer_free(&state->kept);
    buffer_free(&state->record);
    buffer_free(&state->waiter);
    buffer_free(&state->told);
    buffer_free(&state->pairs);
    free(state->origins);
    free(state);
}

/* ---- origins ---- */

origin_t *state_origin(const state_t *self, uint64_t node) {
    for (size_t i = 0; i < self->origin_count; i++)
        if (self->origins[i].node == node)
            return &self->origins[i];
    return NULL;
}

origin_t *state_origin_add(state_t *self, const origin_t *origin) {
    if (!ARRAY_RESERVE(self->origins, self->origin_capacity, self->origin_count + 1))
        return NULL;
    self->origins[self->origin_count] = *origin;
    return &self->origins[self->origin_count++];
}

uint64_t state_gateway_boot(const state_t *self, uint64_t node) {
    const origin_t *origin = state_origin(self, node);
    return origin ? origin->boot : 0;
}

/* ---- accessors ---- */

void state_busy_set(state_t *self, void (*busy)(void *hint), void *hint) {
    self->budget.busy = busy;
    self->budget.busy_hint = hint;
}

void state_audit_set(state_t *self, state_audit_fn *audit, void *hint) {
    self->audit = audit;
    self->audit_hint = hint;
}

void state_audit(const state_t *self, bool refusal, const char *line) {
    if (self->audit)
        self->audit(self->audit_hint, self->block_node, self->block_boot, refusal, line);
}

void state_bulk_delete_set(state_t *self, uint64_t keys) {
    self->bulk_delete_keys = keys;
}

void state_detail(state_t *self, char *out, size_t size) {
    kv_detail(self->kv, out, size);
}

uint64_t state_disk_bytes(const state_t *self) {
    return kv_bytes(self->kv);
}

uint64_t state_needed_bytes(const state_t *self) {
    return kv_needed_bytes(self->kv);
}

uint64_t state_reopen_bytes(const state_t *self) {
    return kv_reopen_bytes(self->kv);
}

void state_tighten(state_t *self, bool tight) {
    self->keep.tight = tight;
    kv_tighten(self->kv, tight);
}

void state_heads_limit(state_t *self, size_t bytes) {
    self->heads.limit = bytes;
    heads_expect(&self->heads, self->meta.keys);
}

size_t state_overlay_bytes(const state_t *self) {
    return overlay_bytes(self->overlay) + self->linked_bytes;
}

size_t state_flush_bytes(const state_t *self) {
    return self->flush_bytes;
}

uint64_t state_applied(const state_t *self) {
    return self->meta.applied;
}

uint64_t state_applied_term(const state_t *self) {
    return self->meta.term;
}

uint64_t state_flushed(const state_t *self) {
    return self->flushed;
}

uint64_t state_revision(const state_t *self) {
    return self->meta.revision;
}

uint64_t state_index_of_revision(const state_t *self, uint64_t revision) {
    return meta_index_of_revision(&self->meta, revision);
}

uint64_t state_digest(const state_t *self) {
    return self->meta.digest;
}

uint64_t state_time_ms(const state_t *self) {
    return self->meta.time_ms;
}

uint64_t state_keys(const state_t *self) {
    return self->meta.keys;
}

bool state_has_expiries(const state_t *self) {
    return self->meta.expiring > 0 || self->meta.leases > 0;
}

const config_t *state_config(const state_t *self) {
    return &self->meta.config;
}

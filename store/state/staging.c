/* staging.c: a snapshot's chunks into an empty kv store.
 *
 * Owns: the store while it is being filled. Trusts nothing: checksums, numbers, order, every record
 * and at the end digest and counts are checked, and a first error sticks.
 *
 * Invariants
 *  1. The chunks are a bulk load (kv.h), which is durable before the meta record is written.
 *  2. The meta record is written last, so a store that holds less than the whole snapshot has none,
 * and state_open refuses it.
 *  3. Derived records (c, d, n, p, t, u, x) are made from the replicated ones; what a peer says of
 * them is refused.
 */
#include "store/state/snapshot.h"

#include <stdlib.h>

#include "broker/error.h"
#include "store/state/history/history_transfer.h"
#include "store/state/sum.h"

/* More leases than a cluster ever grants, and far enough from 2^53 for thousands of restores. */
#define LEASE_SKIP_MAX (UINT64_C(1) << 39)
/* The clock of revisions counts 50,000 a second since 2026. That is more than a cluster sustains,
 * and stays below 10^14 until 2089, which matters because Lua prints only 14 digits. */
#define REVISION_EPOCH_US UINT64_C(1767225600000000)
#define REVISION_TICK_US 20u
#define LOST_BATCH_BYTES (1u << 20) /* of history records that are removed at a time */

struct state_staging {
    kv_t *kv;
    int failed;
    uint64_t chunks;
    bool complete;
    meta_t meta;
    bool has_meta;
    buffer_t last_key; /* of the pair before; empty: none */
    sum_t sum;
    history_import_t import;
    uint64_t history_last; /* the last revision of the record before; 0: none */
    uint64_t history_lost; /* the first revision of the last record that did not come; 0: all did */
    config_t config; /* of the cluster that it is to be the beginning of; count 0: it stays */
    uint64_t revision; /* then: at which it goes on */
    uint64_t skip;   /* then: how much higher its other numbers go on */
    uint64_t wall_us; /* then: the present time */
    state_staging_visit_fn *visit; /* NULL: none */
    void *visit_hint;
};

/* A snapshot that is only checked is kept nowhere. */
static void pair_keep(kv_batch_t *batch, slice_t key, slice_t value) {
    if (batch)
        kv_batch_put(batch, key, value);
}

/* Records follow each other without a gap, up to the snapshot's revision. */
static int history_add_pair(state_staging_t *self, kv_batch_t *batch, slice_t key, slice_t value) {
    history_reader_t reader;
    history_change_t change;
    uint64_t first;
    int rc = history_key_parse(key, &first);
    if (rc)
        return rc;
    if (!value.size) {
        self->history_lost = first;
        self->history_last = 0;
        return 0;
    }
    rc = history_open(&reader, first, value);
    if (rc || reader.dated || reader.head.index || reader.head.last > self->meta.revision ||
        (self->history_last && first != self->history_last + 1))
        return DRAX_ECORRUPT;
    while ((rc = history_next(&reader, &change)) == 1) {
    }
    self->history_last = reader.head.last;
    self->import.time_ms = self->meta.time_ms;
    return rc || !batch ? rc : history_import(&self->import, batch, key, value);
}

static void version_remove(void *batch, slice_t key) {
    kv_batch_delete(batch, key);
}

/* Removes the record at which `at` stands, with its versions. DRAX_ENOTFOUND: it is not lost. */
static int lost_gather(const state_staging_t *self, kv_iterator_t *at, kv_batch_t *batch) {
    history_reader_t record;
    uint64_t first;
    if (!kv_iterator_valid(at))
        return kv_iterator_error(at) ? kv_iterator_error(at) : DRAX_ENOTFOUND;
    if (history_key_parse(kv_iterator_key(at), &first) || first > self->history_lost)
        return DRAX_ENOTFOUND;
    kv_batch_delete(batch, kv_iterator_key(at));
    int rc = history_open(&record, first, kv_iterator_value(at));
    return rc ? rc : history_versions_each(&record, version_remove, batch);
}

/* Takes out the records up to the last one that is lost. */
static int lost_remove(state_staging_t *self) {
    static const uint8_t first[] = {PREFIX_HISTORY};
    kv_iterator_t *at = kv_iterator_new(self->kv);
    int rc = at ? 0 : DRAX_ENOMEM;
    if (at)
        kv_iterator_seek(at, (slice_t){first, sizeof first});
    while (rc == 0) {
        kv_batch_t *batch = kv_batch_new(self->kv);
        rc = batch ? 0 : DRAX_ENOMEM;
        for (size_t bytes = 0; rc == 0 && bytes < LOST_BATCH_BYTES;) {
            rc = lost_gather(self, at, batch);
            if (rc)
                break;
            bytes += kv_iterator_value(at).size;
            kv_iterator_next(at);
        }
        int written = rc == 0 || rc == DRAX_ENOTFOUND ? kv_write(self->kv, batch, true) : 0;
        rc = written ? written : rc;
        kv_batch_destroy(&batch);
    }
    kv_iterator_destroy(&at);
    return rc == DRAX_ENOTFOUND ? 0 : rc;
}

static int meta_add(state_staging_t *self, slice_t value) {
    self->has_meta = true;
    int rc = meta_decode(&self->meta, value);
    return rc == 0 && !self->meta.portable ? DRAX_EVERSION : rc;
}

static int pair_take(state_staging_t *self, kv_batch_t *batch, slice_t key, slice_t value) {
    if (!self->has_meta) /* the very first pair */
        return key.size == 1 && key.data[0] == PREFIX_META ? meta_add(self, value) : DRAX_ECORRUPT;
    slice_t before = {self->last_key.data, self->last_key.size};
    if (key.size == 0 || kv_key_compare(key, before) <= 0)
        return DRAX_ECORRUPT;
    int rc = key.data[0] == PREFIX_HISTORY ? history_add_pair(self, batch, key, value)
                                           : sum_add(&self->sum, batch, key, value);
    if (rc)
        return rc;
    if (key.data[0] != PREFIX_HISTORY)
        pair_keep(batch, key, value);
    buffer_reset(&self->last_key);
    buffer_append(&self->last_key, key.data, key.size);
    return self->last_key.failed ? DRAX_ENOMEM : 0;
}

static int head_check(uint64_t chunk, slice_t bytes, bool last) {
    if (bytes.size < CHUNK_HEAD_BYTES || be64_read(bytes.data) != chunk_checksum(bytes))
        return DRAX_ECORRUPT;
    if (be64_read(bytes.data + 8) != chunk || bytes.data[CHUNK_HEAD_BYTES - 1] != last)
        return DRAX_ECORRUPT;
    return 0;
}

static int pairs_take(state_staging_t *self, kv_batch_t *batch, slice_t rest) {
    int rc = 0;
    while (rc == 0 && rest.size) {
        if (rest.size < 8)
            return DRAX_ECORRUPT;
        size_t key_size = be32_read(rest.data), value_size = be32_read(rest.data + 4);
        const uint8_t *at = rest.data + 8;
        rest = (slice_t){at, rest.size - 8};
        if (key_size > rest.size || value_size > rest.size - key_size)
            return DRAX_ECORRUPT;
        slice_t key = {at, key_size}, value = {at + key_size, value_size};
        rc = pair_take(self, batch, key, value);
        if (rc == 0 && self->visit)
            rc = self->visit(self->visit_hint, key, value);
        rest = (slice_t){at + key_size + value_size, rest.size - key_size - value_size};
    }
    return rc;
}

static int chunk_add(state_staging_t *self, uint64_t chunk, slice_t bytes, bool last) {
    if (chunk != self->chunks || self->complete)
        return DRAX_ECORRUPT;
    int rc = head_check(chunk, bytes, last);
    if (rc)
        return rc;
    kv_batch_t *batch = self->kv ? kv_batch_new(self->kv) : NULL;
    if (self->kv && !batch)
        return DRAX_ENOMEM;
    slice_t pairs = {bytes.data + CHUNK_HEAD_BYTES, bytes.size - CHUNK_HEAD_BYTES};
    rc = pairs_take(self, batch, pairs);
    if (rc == 0 && be64_read(bytes.data + 16) != self->meta.applied)
        rc = DRAX_ECORRUPT; /* a chunk of another snapshot */
    if (rc == 0 && batch)
        rc = kv_write(self->kv, batch, true);
    kv_batch_destroy(&batch);
    if (rc == 0) {
        self->chunks++;
        self->complete = last;
    }
    return rc;
}

int state_staging_add(state_staging_t *self, uint64_t chunk, slice_t bytes, bool last) {
    if (!self->failed)
        self->failed = chunk_add(self, chunk, bytes, last);
    return self->failed;
}

/* A number at least `skip` above `saved` and `clock`. It depends on the time even if the snapshot
 * is ahead of the clock, because two restores of one snapshot must not give the same numbers. */
static uint64_t number_raise(uint64_t saved, uint64_t clock, uint64_t skip) {
    return skip + (clock > saved ? clock : saved + clock % skip);
}

/* The node's id replaces a wrong clock. It is lower than any correct one after its first day. */
uint64_t state_revision_by_clock(uint64_t saved, uint64_t skip, uint64_t wall_us, uint64_t node) {
    uint64_t time_us = lease_numbers_base(wall_us, node); /* before 2005 if the clock is wrong */
    if (time_us < REVISION_EPOCH_US)
        return number_raise(saved, node, skip);
    return number_raise(saved, (time_us - REVISION_EPOCH_US) / REVISION_TICK_US, skip);
}

/* The last number of a lease or token of a lock. */
static uint64_t granted_raise(const state_staging_t *self) {
    uint64_t skip = self->skip < LEASE_SKIP_MAX ? self->skip : LEASE_SKIP_MAX;
    uint64_t base = lease_numbers_base(self->wall_us, self->config.members[0].id);
    return number_raise(self->meta.granted, base, skip);
}

/* What was checked becomes another cluster's; what it told of the first one's log is of no use. */
static void refound(state_staging_t *self) {
    meta_t *meta = &self->meta;
    meta->config = self->config;
    if (self->skip) {
        self->history_lost = meta->revision;
        meta->revision = self->revision;
        meta->granted = granted_raise(self);
        meta->queued += self->skip;
        meta->mark_count = 0;
    }
}

static int meta_write(state_staging_t *self) {
    static const uint8_t key[] = {PREFIX_META};
    buffer_t bytes = {0};
    self->meta.history = (meta_history_t){.unindexed = self->import.unindexed};
    meta_encode_stored(&self->meta, &bytes);
    kv_batch_t *batch = bytes.failed ? NULL : kv_batch_new(self->kv);
    int rc = batch ? 0 : DRAX_ENOMEM;
    if (rc == 0) {
        state_pair_write(batch, (slice_t){key, sizeof key}, (slice_t){bytes.data, bytes.size});
        rc = kv_write(self->kv, batch, true);
    }
    kv_batch_destroy(&batch);
    buffer_free(&bytes);
    return rc;
}

static int staging_complete(state_staging_t *self) {
    if (self->failed)
        return self->failed;
    const meta_t *meta = &self->meta;
    if (!self->complete || !sum_agrees(&self->sum, meta) ||
        (self->history_last && self->history_last != meta->revision))
        return DRAX_ECORRUPT;
    if (!self->kv)
        return 0;
    if (self->config.count)
        refound(self);
    int rc = self->history_lost ? lost_remove(self) : 0;
    if (rc == 0)
        rc = kv_load_end(self->kv);
    return rc ? rc : meta_write(self);
}

int state_staging_open(state_staging_t **out, kv_t **kv) {
    *out = NULL;
    state_staging_t *self = calloc(1, sizeof *self);
    if (!self) {
        kv_close(kv);
        return DRAX_ENOMEM;
    }
    self->kv = *kv;
    *kv = NULL;
    *out = self;
    if (!self->kv)
        return 0;
    kv_load_begin(self->kv);
    kv_iterator_t *at = kv_iterator_new(self->kv);
    int rc = DRAX_ENOMEM;
    if (at) {
        kv_iterator_seek(at, slice_of_text(""));
        rc = kv_iterator_valid(at) ? DRAX_EINVAL : kv_iterator_error(at);
    }
    kv_iterator_destroy(&at);
    if (rc) {
        state_staging_abort(out, kv);
        kv_close(kv);
    }
    return rc;
}

void state_staging_visit(state_staging_t *self, state_staging_visit_fn *visit, void *hint) {
    self->visit = visit;
    self->visit_hint = hint;
}

void state_staging_refound(state_staging_t *self, const config_t *config, uint64_t revision,
                           uint64_t skip, uint64_t wall_us) {
    self->config = *config;
    self->revision = revision;
    self->skip = skip;
    self->wall_us = wall_us;
}

uint64_t state_staging_index(const state_staging_t *self) {
    return self->meta.applied;
}

uint64_t state_staging_cluster(const state_staging_t *self) {
    return self->meta.cluster;
}

uint64_t state_staging_level(const state_staging_t *self) {
    return self->meta.config.level;
}

bool state_staging_keyed(const state_staging_t *self) {
    return self->meta.config.keyed;
}

bool state_staging_etcd_logins(const state_staging_t *self) {
    return config_etcd_logins(&self->meta.config);
}

uint64_t state_staging_term(const state_staging_t *self) {
    return self->meta.term;
}

uint64_t state_staging_revision(const state_staging_t *self) {
    return self->meta.revision;
}

int state_staging_finish(state_staging_t **self, kv_t **kv) {
    int rc = staging_complete(*self);
    state_staging_abort(self, kv);
    if (rc)
        kv_close(kv);
    return rc;
}

void state_staging_abort(state_staging_t **self, kv_t **kv) {
    state_staging_t *staging = *self;
    *self = NULL;
    *kv = NULL;
    if (!staging)
        return;
    *kv = staging->kv;
    history_import_free(&staging->import);
    buffer_free(&staging->last_key);
    free(staging);
}

/* snapshot.c: the flushed state as a row of checksummed chunks.
 *
 *   snapshot = chunk{1,}         numbered from 0; chunk 0 begins with the meta record
 *   chunk    = checksum:u64 number:u64 applied:u64 last:u8 pair*
 *   pair     = key_size:u32 value_size:u32 key value    after the meta, in the order of keys
 *
 * checksum is XXH3-64 of all that follows it; `applied` is the applied index of the whole snapshot,
 * so that chunks of two snapshots never mix. Only pairs of kinds m, a, e, g, h, k, l, o, s and w
 * travel (record.h). A chunk has the size asked for at most, or one pair. A history record travels
 * in its portable form; an empty one says that history begins behind it. A chunk ends early, and
 * may have no pair, once it has read SKIPPED_FACTOR times its size in deleted records and history.
 *
 * Invariant: `chunk_count` chunks were made; `previous` is the last of them, and the iterator
 * stands at the first pair that is in none.
 */
#include "store/state/snapshot.h"

#include <stdlib.h>

#include "broker/error.h"
#include "store/hash.h"
#include "store/record/version.h"
#include "store/state/history/history_transfer.h"
#include "store/state/member_urls.h"
#include "store/state/sum.h"

#define SKIPPED_FACTOR 4u

struct state_snapshot {
    state_t *state; /* as it was flushed; what its range tombstones cover does not travel */
    kv_iterator_t *at; /* this and `state` are NULL once the last chunk was made */
    meta_t meta;
    buffer_t meta_bytes;
    sum_t sum;       /* of what is in the chunks */
    bool unsound;
    bool checks_derived;
    uint64_t derived; /* then: the sum of the hashes of the derived records that are there */
    history_chain_t history;
    uint64_t chunk_count;
    payload_t *previous;
    bool previous_last;
    buffer_t chunk;          /* being built */
    history_source_t source; /* entry NULL: no history */
    history_writer_t record;
    slice_t exported;                        /* the last history record, borrowed from `record` */
    uint64_t exported_first, exported_total; /* its first revision and `total`, as it is stored */
    size_t record_bytes;                  /* the most that one history record may have */
    uint64_t newest_total, history_total; /* records before the second `total` do not travel */
};

uint64_t chunk_checksum(slice_t chunk) {
    return XXH3_64bits(chunk.data + 8, chunk.size - 8);
}

bool state_chunk_last(slice_t chunk) {
    return chunk.size >= CHUNK_HEAD_BYTES && chunk.data[CHUNK_HEAD_BYTES - 1] == 1;
}

void chunk_begin(buffer_t *out, uint64_t number, uint64_t applied) {
    uint8_t head[CHUNK_HEAD_BYTES] = {0};
    buffer_reset(out);
    be64_write(head + 8, number);
    be64_write(head + 16, applied);
    buffer_append(out, head, sizeof head);
}

void chunk_pair_add(buffer_t *out, slice_t key, slice_t value, slice_t value_rest) {
    uint8_t sizes[8];
    be32_write(sizes, (uint32_t) key.size);
    be32_write(sizes + 4, (uint32_t) (value.size + value_rest.size));
    buffer_append(out, sizes, sizeof sizes);
    buffer_append(out, key.data, key.size);
    buffer_append(out, value.data, value.size);
    buffer_append(out, value_rest.data, value_rest.size);
}

int chunk_end(buffer_t *out, bool last) {
    if (out->failed)
        return DRAX_ENOMEM;
    out->data[CHUNK_HEAD_BYTES - 1] = last;
    be64_write(out->data, chunk_checksum((slice_t){out->data, out->size}));
    return 0;
}

static void spend(size_t *left, size_t bytes) {
    *left -= bytes < *left ? bytes : *left;
}

/* Moves on to the next pair that travels, if the iterator does not stand at one. Stops early once
 * it has passed `*left` bytes of deleted records. */
static void derived_skip(const range_tombstones_t *tombstones, kv_iterator_t *at, size_t *left) {
    while (*left && kv_iterator_valid(at)) {
        uint8_t after;
        switch (kv_iterator_key(at).data[0]) {
        case PREFIX_USER:
            if (!range_tombstones_cover(tombstones, kv_iterator_key(at), kv_iterator_value(at)))
                return;
            spend(left, kv_iterator_key(at).size + kv_iterator_value(at).size);
            kv_iterator_next(at);
            break;
        case PREFIX_PRINCIPAL:
        case PREFIX_ROLE:
        case PREFIX_MEMBER_URLS:
        case PREFIX_HISTORY:
        case PREFIX_LOCK:
        case PREFIX_LEASE:
        case PREFIX_WAITER:
        case PREFIX_CONFIRMATION:
        case PREFIX_ORIGIN:
        case PREFIX_SESSION:
            return;
        default:
            after = (uint8_t) (kv_iterator_key(at).data[0] + 1);
            kv_iterator_seek(at, (slice_t){&after, 1});
        }
    }
}

/* A history record travels in its portable form, as the receiver has not the log. One that cannot,
 * or is too large, becomes an empty one: history begins behind it. */
static int history_settle(state_snapshot_t *self, slice_t *value, size_t *left) {
    state_t *state = self->state;
    uint64_t first, effort = state->budget.effort;
    history_reader_t reader;
    int rc = history_key_parse(kv_iterator_key(self->at), &first);
    if (rc == 0)
        rc = history_open(&reader, first, *value);
    if (rc)
        return rc;
    *value = self->exported;
    if (!self->source.entry || first == self->exported_first) /* it did not fit the last chunk */
        return 0;
    uint64_t kept = self->exported_first ? reader.head.total - self->exported_total : 0;
    *value = (slice_t){NULL, 0};
    rc = history_entry_load(&reader, &self->source);
    if (rc == 0)
        rc = history_export(state, &reader, kept, self->record_bytes, &self->record, value);
    self->exported = *value;
    self->exported_first = first;
    self->exported_total = reader.head.total;
    spend(left, reader.payload.size + (size_t) (state->budget.effort - effort));
    return rc == DRAX_ECOMPACTED ? 0 : rc;
}

/* Whether the iterator stands at a history record that is left out because of its age. The last
 * one never is, because etcd's snapshot files need its deletions. */
static bool history_too_old(const state_snapshot_t *self) {
    history_reader_t reader;
    return self->history_total && kv_iterator_key(self->at).data[0] == PREFIX_HISTORY &&
           history_open(&reader, 0, kv_iterator_value(self->at)) == 0 &&
           reader.head.total < self->history_total && reader.head.last < self->meta.revision;
}

/* A pair that does not travel: it counts for the check of derived records. */
static void pair_check(state_snapshot_t *self, slice_t key, slice_t value) {
    if (history_chain_kind(key.data[0]))
        history_chain_add(&self->history, key, value);
    else if (key.data[0] != PREFIX_USER)
        self->derived += record_hash_plain(key, value);
    else if (sum_add_bulk_deleted(&self->sum, key, value))
        self->unsound = true;
}

/* Checks such pairs until one travels, or `*left` bytes of them are read. True: none is next. */
static bool local_check(state_snapshot_t *self, size_t *left) {
    for (kv_iterator_t *at = self->at; kv_iterator_valid(at); kv_iterator_next(at)) {
        slice_t key = kv_iterator_key(at), value = kv_iterator_value(at);
        bool bulk_deleted = key.data[0] == PREFIX_USER &&
                            range_tombstones_cover(&self->state->tombstones, key, value);
        if (key.data[0] == PREFIX_META || key.data[0] == PREFIX_RANGE_TOMBSTONE)
            continue;
        bool index = history_chain_kind(key.data[0]) && key.data[0] != PREFIX_HISTORY;
        if (!bulk_deleted && !index && !sum_kind_derived(key.data[0]))
            break;
        if (!*left)
            return false;
        pair_check(self, key, value);
        spend(left, key.size + value.size);
    }
    return true;
}

/* Moves on to the next pair that travels. False: there is none, or none for this chunk. */
static bool pair_find(state_snapshot_t *self, size_t *left) {
    if (self->checks_derived && !local_check(self, left))
        return false;
    derived_skip(&self->state->tombstones, self->at, left);
    return *left && kv_iterator_valid(self->at);
}

/* Adds pairs until there is no room for the next one, or too much has been read for them. */
static int pairs_add(state_snapshot_t *self, size_t bytes) {
    bool any = false;
    size_t left = self->checks_derived ? bytes : bytes * SKIPPED_FACTOR;
    while (pair_find(self, &left)) {
        slice_t key = kv_iterator_key(self->at), value = kv_iterator_value(self->at);
        if (history_too_old(self)) {
            spend(&left, key.size + value.size);
            kv_iterator_next(self->at);
            continue;
        }
        int rc = key.data[0] == PREFIX_HISTORY ? history_settle(self, &value, &left) : 0;
        if (rc)
            return rc;
        if (any && self->chunk.size + 8 + key.size + value.size > bytes)
            break;
        any = true;
        chunk_pair_add(&self->chunk, key, value, (slice_t){NULL, 0});
        if (key.data[0] == PREFIX_HISTORY)
            history_chain_add(&self->history, key, kv_iterator_value(self->at));
        else if (sum_add(&self->sum, NULL, key, value))
            self->unsound = true;
        kv_iterator_next(self->at);
    }
    return kv_iterator_error(self->at);
}

static int chunk_build(state_snapshot_t *self, size_t bytes, bool *last) {
    buffer_t *out = &self->chunk;
    chunk_begin(out, self->chunk_count, self->meta.applied);
    if (self->chunk_count == 0) {
        static const uint8_t meta_key[] = {PREFIX_META};
        chunk_pair_add(out, (slice_t){meta_key, sizeof meta_key},
                       (slice_t){self->meta_bytes.data, self->meta_bytes.size}, (slice_t){NULL, 0});
    }
    int rc = pairs_add(self, bytes);
    *last = !kv_iterator_valid(self->at);
    return rc ? rc : chunk_end(out, *last);
}

int state_snapshot_read(state_snapshot_t *self, uint64_t chunk, size_t bytes, payload_t **out,
                        bool *last) {
    bool again = self->previous && chunk == self->chunk_count - 1;
    bool next = chunk == self->chunk_count && !(self->previous && self->previous_last);
    *out = NULL;
    if (!again && !next)
        return DRAX_EINVAL;
    if (next) {
        int rc = chunk_build(self, bytes, last);
        if (rc)
            return rc;
        payload_t *payload = buffer_take(&self->chunk);
        if (!payload)
            return DRAX_ENOMEM;
        payload_unref(&self->previous);
        self->previous = payload;
        self->previous_last = *last;
        self->chunk_count++;
    }
    if (self->previous_last) { /* the view would keep dead values on the disk */
        kv_iterator_destroy(&self->at);
        state_close(&self->state);
    }
    *out = payload_ref(self->previous);
    *last = self->previous_last;
    return 0;
}

int state_snapshot_open(state_t *self, state_snapshot_t **out) {
    static const uint8_t first[] = {0};
    kv_t *kv = NULL;
    *out = NULL;
    state_snapshot_t *snapshot = calloc(1, sizeof *snapshot);
    if (!snapshot)
        return DRAX_ENOMEM;
    int rc = state_pin(self, &kv);
    if (rc == 0)
        rc = state_open_bare(&snapshot->state, &kv);
    if (rc == 0) {
        snapshot->state->meta.tombstones = false; /* they do not travel */
        snapshot->meta = snapshot->state->meta;
        meta_encode(&snapshot->meta, &snapshot->meta_bytes);
        snapshot->at = kv_iterator_new(snapshot->state->kv);
        rc = snapshot->at && !snapshot->meta_bytes.failed ? 0 : DRAX_ENOMEM;
    }
    if (rc) {
        state_snapshot_close(&snapshot);
        return rc;
    }
    uint64_t most = 2 * self->revision_bytes; /* raft and the gateway must be able to pass it on */
    snapshot->record_bytes = most < LIMIT_ENTRY_BYTES ? (size_t) most : LIMIT_ENTRY_BYTES;
    state_busy_set(snapshot->state, self->budget.busy, self->budget.busy_hint);
    snapshot->newest_total = self->history.now.total;
    kv_iterator_seek(snapshot->at, (slice_t){first, sizeof first});
    *out = snapshot;
    return 0;
}

int state_snapshot_for_backup(state_snapshot_t *self) {
    buffer_reset(&self->meta_bytes);
    meta_encode_backup(&self->meta, &self->meta_bytes);
    return self->meta_bytes.failed ? DRAX_ENOMEM : 0;
}

void state_snapshot_history_limit(state_snapshot_t *self, uint64_t bytes) {
    self->history_total = self->newest_total > bytes ? self->newest_total - bytes : 0;
}

void state_snapshot_history(state_snapshot_t *self, const history_source_t *source) {
    self->source = *source;
}

bool state_snapshot_history_left(const state_snapshot_t *self) {
    return self->at && kv_iterator_valid(self->at) &&
           kv_iterator_key(self->at).data[0] <= PREFIX_HISTORY;
}

void state_snapshot_close(state_snapshot_t **snapshot) {
    state_snapshot_t *old = *snapshot;
    *snapshot = NULL;
    if (!old)
        return;
    kv_iterator_destroy(&old->at);
    payload_unref(&old->previous);
    buffer_free(&old->meta_bytes);
    buffer_free(&old->chunk);
    history_writer_free(&old->record);
    state_close(&old->state);
    free(old);
}

bool state_snapshot_sound(const state_snapshot_t *self) {
    return !self->previous_last || (!self->unsound && sum_agrees(&self->sum, &self->meta));
}

void state_snapshot_check_derived(state_snapshot_t *self) {
    self->checks_derived = true;
}

bool state_snapshot_derived_sound(const state_snapshot_t *self) {
    return self->derived == self->sum.derived &&
           history_chain_whole(&self->history, self->meta.revision);
}

uint64_t state_snapshot_keys_read(const state_snapshot_t *self) {
    return self->sum.keys;
}

uint64_t state_snapshot_index(const state_snapshot_t *self) {
    return self->meta.applied;
}

uint64_t state_snapshot_term(const state_snapshot_t *self) {
    return self->meta.term;
}

uint64_t state_snapshot_revision(const state_snapshot_t *self) {
    return self->meta.revision;
}

uint64_t state_snapshot_time_ms(const state_snapshot_t *self) {
    return self->meta.time_ms;
}

const config_t *state_snapshot_config(const state_snapshot_t *self) {
    return &self->meta.config;
}

/* rebuild.c: copies the readable part of a damaged state into an empty store (state_rebuild).
 *
 * It also converts the state of an earlier release, because it writes the present layout.
 *
 * Only replicated records and the history are read. Derived records are generated again (sum.h),
 * and records that a range tombstone covers are not copied. If a record is lost, the records that
 * depend on it are adjusted:
 *
 *   lost                             effect
 *   a lease                          its keys are left out
 *   a key                            its lease has one key less
 *   any part of a lock               the lock is free, and has no waiters
 *   any session or stored response   all sessions are left out
 *   any part of the history          the whole history is left out
 *
 * Owns: these rules. Must not know: where the two stores are, or what happens to them afterwards.
 * The source is read only with iterators, because a store that LevelDB has repaired does not
 * support lookups by key.
 *
 * Invariant: the meta record is written last, so an unfinished copy cannot be opened as a state
 * (staging.c).
 */
#include <assert.h>
#include <stdio.h>

#include "broker/base/minmax.h"
#include "broker/error.h"
#include "store/record/version.h"
#include "store/state/history/history_transfer.h"
#include "store/state/member_urls.h"
#include "store/state/sum.h"

#define BATCH_BYTES (4U << 20)
#define BUSY_PAIRS 4096U

/* What the copy has found of a lease so far. */
typedef struct lease_facts {
    uint64_t keys;
    bool lock_record, lock_key, lock_waiter;
} lease_facts_t;

typedef struct rebuild {
    const state_rebuild_t *options;
    kv_t *from, *to;
    kv_batch_t *batch;
    size_t batch_bytes;
    meta_t meta;
    bool meta_read;
    state_tolerance_t tolerance;
    range_tombstones_t tombstones;
    /* Maps the stored key of each lease to its lease_facts_t, and that of each held lock to an
     * empty value. */
    overlay_t *known;
    sum_t sum;
    history_chain_t history;
    history_import_t import;
    buffer_t record;
    uint8_t kind; /* the PREFIX_ byte of the pairs that are being read */
    bool gap;     /* some of those pairs cannot be read */
    bool history_lost;
    bool explained; /* a loss of replicated records was reported */
    state_doubt_t doubt;
    uint64_t history_index; /* the latest entry that the history names; UINT64_MAX: it is empty */
} rebuild_t;

typedef int visit_fn(rebuild_t *self, slice_t key, slice_t value);

/* ---- reporting what is lost ---- */

void state_key_show(char out[STATE_SHOWN_BYTES], slice_t key) {
    size_t size = 0;
    for (size_t i = 0; i < key.size && i < STATE_SHOWN_KEY_BYTES; i++) {
        bool plain = key.data[i] >= ' ' && key.data[i] <= '~' && key.data[i] != '\\';
        size += (size_t) snprintf(out + size, 5, plain ? "%c" : "\\x%02x", key.data[i]);
    }
    (void) snprintf(out + size, 4, "%s", key.size > STATE_SHOWN_KEY_BYTES ? "..." : "");
}

/* Returns the data key in a stored key, or an empty slice if the record is of another kind. */
static slice_t data_key_if_any(slice_t pair_key) {
    slice_t key;
    return pair_key.size && record_key_user_parse(pair_key, &key) == 0 ? key : (slice_t){NULL, 0};
}

static void loss_report(rebuild_t *self, const state_loss_t *loss) {
    self->explained = true;
    if (self->tolerance != STATE_LOSE_NOTHING)
        self->options->lost(self->options->hint, loss);
}

static void key_lose(rebuild_t *self, slice_t pair_key, const char *why) {
    char shown[STATE_SHOWN_BYTES];
    char text[STATE_SHOWN_BYTES + LIMIT_PATH_BYTES];
    slice_t key = data_key_if_any(pair_key);
    state_key_show(shown, key);
    (void) snprintf(text, sizeof text, "the key '%s' is left out: %s", shown, why);
    loss_report(self, &(state_loss_t){.text = text, .keys = true, .single = true, .after = key});
}

static void range_lose(rebuild_t *self, const kv_damage_t *damage) {
    char after[STATE_SHOWN_BYTES];
    char before[STATE_SHOWN_BYTES];
    char text[2 * STATE_SHOWN_BYTES + LIMIT_PATH_BYTES];
    state_loss_t loss = {.text = text,
                         .keys = true,
                         .after = data_key_if_any(damage->after),
                         .before = data_key_if_any(damage->before)};
    state_key_show(after, loss.after);
    state_key_show(before, loss.before);
    (void) snprintf(text, sizeof text, "any keys after '%s'%s%s%s are left out: %s", after,
                    loss.before.size ? " and before '" : "", before, loss.before.size ? "'" : "",
                    damage->detail);
    loss_report(self, &loss);
}

static void doubt_raise(rebuild_t *self, state_doubt_t doubt) {
    if (doubt > self->doubt)
        self->doubt = doubt;
}

/* The counts of leases, locks and waiters tell more exactly whether any of those is lost. */
static void records_lose(rebuild_t *self, const char *text) {
    const bool counted = self->kind == PREFIX_LEASE || self->kind == PREFIX_LOCK ||
                         self->kind == PREFIX_WAITER || self->kind == PREFIX_CONFIRMATION;
    doubt_raise(self, counted ? STATE_DOUBT_NUMBERS : STATE_DOUBT_ALL);
    loss_report(self, &(state_loss_t){.text = text});
}

static bool damage_touches(const kv_damage_t *damage, uint8_t kind) {
    if (damage->key.size)
        return damage->key.data[0] == kind;
    return (!damage->after.size || damage->after.data[0] <= kind) &&
           (!damage->before.size || damage->before.data[0] >= kind);
}

static void damage_report(void *hint, const kv_damage_t *damage) {
    rebuild_t *self = hint;
    if (!damage_touches(damage, self->kind))
        return;
    self->gap = true;
    if (self->kind == PREFIX_USER && damage->key.size)
        key_lose(self, damage->key, damage->detail);
    else if (self->kind == PREFIX_USER)
        range_lose(self, damage);
}

/* ---- reading and writing ---- */

/* Returns an iterator that reports damage among the pairs of one kind, or NULL if out of memory. */
static kv_iterator_t *kind_begin(rebuild_t *self, uint8_t kind) {
    kv_iterator_t *at = kv_iterator_new(self->from);
    self->kind = kind;
    self->gap = false;
    if (at)
        kv_iterator_skip_damage(at, damage_report, self);
    return at;
}

/* Seeks to the end before it destroys the iterator, because an iterator reports a damaged block
 * only once it is past it, which may be far beyond the last pair of this kind. */
static void kind_end(kv_iterator_t **at) {
    static const uint8_t beyond[] = {UINT8_MAX};
    kv_iterator_seek(*at, (slice_t){beyond, sizeof beyond});
    kv_iterator_destroy(at);
}

static int pairs_visit(rebuild_t *self, kv_iterator_t *at, visit_fn *visit) {
    uint8_t kind = self->kind;
    kv_iterator_seek(at, (slice_t){&kind, 1});
    for (size_t count = 1; kv_iterator_valid(at) && kv_iterator_key(at).data[0] == kind; count++) {
        int rc = visit(self, kv_iterator_key(at), kv_iterator_value(at));
        if (rc)
            return rc;
        if (count % BUSY_PAIRS == 0 || kv_iterator_value(at).size > STATE_LARGE_BYTES)
            self->options->busy(self->options->hint);
        kv_iterator_next(at);
    }
    return kv_iterator_error(at);
}

/* Visits the readable pairs of one kind. Afterwards `gap` is set if others may be missing. */
static int kind_walk(rebuild_t *self, uint8_t kind, visit_fn *visit) {
    kv_iterator_t *at = kind_begin(self, kind);
    if (!at)
        return DRAX_ENOMEM;
    int rc = pairs_visit(self, at, visit);
    kind_end(&at);
    return rc;
}

/* Like kind_walk, but reports `loss` if some pairs cannot be read. */
static int kind_copy(rebuild_t *self, uint8_t kind, visit_fn *visit, const char *loss) {
    int rc = kind_walk(self, kind, visit);
    if (rc == 0 && self->gap)
        records_lose(self, loss);
    return rc;
}

static int batch_flush(rebuild_t *self) {
    int rc = kv_write(self->to, self->batch, true);
    kv_batch_destroy(&self->batch);
    self->batch_bytes = 0;
    self->batch = rc ? NULL : kv_batch_new(self->to);
    return rc || self->batch ? rc : DRAX_ENOMEM;
}

static int batch_grow(rebuild_t *self, slice_t key, slice_t value) {
    self->batch_bytes += 2 * key.size + value.size; /* derived records repeat the key */
    return self->batch_bytes < BATCH_BYTES ? 0 : batch_flush(self);
}

static int pair_put(rebuild_t *self, slice_t key, slice_t value) {
    assert(key.data[0] != PREFIX_META); /* meta_write comes last */
    state_pair_write(self->batch, key, value);
    return batch_grow(self, key, value);
}

static int record_put(rebuild_t *self, slice_t key, slice_t value) {
    int rc = sum_add(&self->sum, self->batch, key, value);
    return rc ? rc : pair_put(self, key, value);
}

static int pair_ignore(rebuild_t *self, slice_t key, slice_t value) {
    (void) self;
    (void) key;
    (void) value;
    return 0;
}

/* ---- leases and locks ---- */

static bool facts_find(const rebuild_t *self, uint64_t lease, lease_facts_t *out) {
    record_key_t key;
    record_key_lease(&key, lease);
    const overlay_node_t *node = overlay_find(self->known, record_key(&key));
    *out = (lease_facts_t){0};
    if (node)
        memcpy(out, overlay_node_value(node).data, sizeof *out);
    return node != NULL;
}

static int facts_save(rebuild_t *self, uint64_t lease, const lease_facts_t *facts) {
    record_key_t name;
    record_key_lease(&name, lease);
    slice_t key = record_key(&name);
    uint8_t *room = overlay_put(self->known, overlay_find(self->known, key), key, sizeof *facts);
    if (room)
        memcpy(room, facts, sizeof *facts);
    return room ? 0 : DRAX_ENOMEM;
}

static int lease_note(rebuild_t *self, slice_t key, slice_t value) {
    uint64_t id;
    (void) value;
    int rc = record_key_lease_parse(key, &id);
    if (rc)
        return rc;
    self->meta.granted = MAX_OF(self->meta.granted, id);
    return facts_save(self, id, &(lease_facts_t){0});
}

static int lock_note(rebuild_t *self, slice_t key, slice_t value) {
    uint64_t id;
    lease_facts_t facts;
    (void) value;
    int rc = record_key_lock_parse(key, &id);
    if (rc || !facts_find(self, id, &facts))
        return rc;
    facts.lock_record = true;
    return facts_save(self, id, &facts);
}

static int lease_copy(rebuild_t *self, slice_t key, slice_t value) {
    uint64_t id;
    lease_t lease;
    lease_facts_t facts;
    uint8_t bytes[LEASE_BYTES];
    if (record_key_lease_parse(key, &id) || lease_parse(value, &lease))
        return DRAX_ECORRUPT;
    (void) facts_find(self, id, &facts);
    if (lease.keys != facts.keys) /* its end may no longer take a revision */
        doubt_raise(self, STATE_DOUBT_NUMBERS);
    lease.keys = facts.keys;
    lease.lock = facts.lock_key;
    return record_put(self, key, (slice_t){bytes, lease_write(&lease, bytes)});
}

static int lock_copy(rebuild_t *self, slice_t key, slice_t value) {
    uint64_t id;
    lock_t lock;
    lease_facts_t facts;
    if (record_key_lock_parse(key, &id) || lock_parse(value, &lock))
        return DRAX_ECORRUPT;
    if (!facts_find(self, id, &facts) || !facts.lock_key)
        return 0;
    if (!facts.lock_waiter)
        lock.waiter = 0;
    buffer_reset(&self->record);
    lock_write(&lock, &self->record);
    if (self->record.failed)
        return DRAX_ENOMEM;
    return record_put(self, key, slice_of_buffer(&self->record));
}

static int waiter_copy(rebuild_t *self, slice_t key, slice_t value) {
    uint64_t number;
    waiter_t waiter;
    lease_facts_t facts;
    record_key_t lock;
    if (record_key_waiter_parse(key, &number) || waiter_parse(value, &waiter))
        return DRAX_ECORRUPT;
    self->meta.queued = MAX_OF(self->meta.queued, number);
    record_key_user(&lock, waiter.key);
    if (!overlay_find(self->known, record_key(&lock)))
        return 0;
    int rc = 0;
    if (waiter.lease && facts_find(self, waiter.lease, &facts)) {
        facts.lock_waiter = true;
        rc = facts_save(self, waiter.lease, &facts);
    }
    if (rc == 0 && !overlay_put(self->known, NULL, key, 0))
        rc = DRAX_ENOMEM;
    return rc ? rc : record_put(self, key, value);
}

static int confirmation_copy(rebuild_t *self, slice_t key, slice_t value) {
    uint64_t number, time_ms;
    record_key_t waiter;
    if (confirmation_parse(key, value, &number, &time_ms))
        return DRAX_ECORRUPT;
    record_key_waiter(&waiter, number);
    return overlay_find(self->known, record_key(&waiter)) ? record_put(self, key, value) : 0;
}

/* ---- keys ---- */

/* Counts the key for its lease. DRAX_ENOTFOUND: the lease, or the record of its lock, is lost. */
static int lease_key_note(rebuild_t *self, slice_t key, const record_t *record) {
    lease_facts_t facts;
    if (!facts_find(self, record->lease, &facts) || (record->locked && !facts.lock_record))
        return DRAX_ENOTFOUND;
    facts.keys++;
    facts.lock_key |= record->locked;
    if (record->locked && !overlay_put(self->known, NULL, key, 0))
        return DRAX_ENOMEM;
    return facts_save(self, record->lease, &facts);
}

static int pair_copy(rebuild_t *self, slice_t key, slice_t value) {
    record_t record;
    if (self->gap && self->tolerance == STATE_LOSE_NOTHING)
        return DRAX_ECORRUPT; /* copying the rest would be wasted work */
    if (range_tombstones_cover(&self->tombstones, key, value))
        return 0;
    if (record_parse(value, &record) || record.hash != record_hash(&record, key)) {
        key_lose(self, key, "its checksum is wrong");
        return 0;
    }
    self->meta.revision = MAX_OF(self->meta.revision, record.index);
    int rc = record.lease ? lease_key_note(self, key, &record) : 0;
    if (rc != DRAX_ENOTFOUND)
        return rc ? rc : record_put(self, key, value);
    key_lose(self, key, "its lease or its lock is lost");
    return 0;
}

/* ---- the whole state ---- */

static int meta_visit(rebuild_t *self, slice_t key, slice_t value) {
    (void) key;
    self->meta_read = true;
    return meta_decode(&self->meta, value);
}

static int history_index_note(rebuild_t *self, slice_t key, slice_t value) {
    history_reader_t record;
    uint64_t first;
    if (history_key_parse(key, &first) == 0 && history_open(&record, first, value) == 0)
        self->history_index = record.head.index;
    return 0;
}

static int meta_load(rebuild_t *self) {
    const state_rebuild_t *options = self->options;
    int rc = kind_walk(self, PREFIX_META, meta_visit);
    if (rc)
        return rc;
    self->tolerance = options->tolerance(options->hint, self->meta.applied, &self->meta.config);
    if (self->meta_read)
        return 0;
    if (self->tolerance != STATE_LOSE_ANYTHING || !self->gap)
        return DRAX_ECORRUPT;
    self->history_index = UINT64_MAX;
    rc = kind_walk(self, PREFIX_HISTORY, history_index_note);
    if (rc)
        return rc;
    const state_position_t at = options->position(options->hint, self->history_index);
    self->meta =
        (meta_t){.applied = at.index, .term = at.term, .time_ms = at.time_ms, .config = at.config};
    records_lose(self, "the state's position in the log is lost: the keys that were written in "
                       "the node's last seconds may be left out, or have older values");
    if (!self->meta.time_ms)
        records_lose(self, "the cluster time is lost: keys with a TTL, leases and locks may expire "
                           "late, by up to the age of the cluster");
    return 0;
}

static int range_tombstones_read(rebuild_t *self) {
    kv_iterator_t *at = kind_begin(self, PREFIX_RANGE_TOMBSTONE);
    if (!at)
        return DRAX_ENOMEM;
    int rc = range_tombstones_load(&self->tombstones, at);
    kind_end(&at);
    if (rc || !self->gap || (self->meta_read && !self->meta.tombstones))
        return rc;
    records_lose(self, "the list of large deletions is damaged: deleted keys may reappear");
    return self->tolerance == STATE_LOSE_ANYTHING ? 0 : DRAX_ECORRUPT;
}

/* Copies leases, locks, keys and waiters. In this order, the facts that each step needs have been
 * collected before it. */
static int linked_copy(rebuild_t *self) {
    int rc = kind_walk(self, PREFIX_LEASE, lease_note);
    if (rc == 0)
        rc = kind_walk(self, PREFIX_LOCK, lock_note);
    if (rc == 0)
        rc = kind_walk(self, PREFIX_USER, pair_copy);
    if (rc == 0)
        rc = kind_copy(self, PREFIX_WAITER, waiter_copy,
                       "some requests that wait for a lock may be left out");
    if (rc == 0)
        rc = kind_copy(self, PREFIX_CONFIRMATION, confirmation_copy,
                       "some requests that wait for a lock may lose their place");
    if (rc == 0)
        rc = kind_copy(self, PREFIX_LOCK, lock_copy, "some locks may be left out");
    return rc ? rc : kind_copy(self, PREFIX_LEASE, lease_copy, "some leases may be left out");
}

static int history_note(rebuild_t *self, slice_t key, slice_t value) {
    history_chain_add(&self->history, key, value);
    return 0;
}

static int history_record_copy(rebuild_t *self, slice_t key, slice_t value) {
    int rc = history_import(&self->import, self->batch, key, value);
    return rc ? rc : batch_grow(self, key, value);
}

/* The records that a range tombstone covers are not copied, so its deletion has a hole. */
static int holes_add(rebuild_t *self) {
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < self->tombstones.count; i++) {
        const range_tombstone_t *tombstone = self->tombstones.items[i];
        span_t span = tombstone->span;
        index_key_t key;
        if (tombstone->revision > self->meta.history.bulk)
            continue; /* an earlier release has listed its keys */
        if (tombstone->lease)
            span_of_range(&span, (slice_t){NULL, 0}, (slice_t){NULL, 0});
        deletion_key(&key, PREFIX_HOLE, tombstone->revision, tombstone->number, (slice_t){NULL, 0});
        buffer_reset(&self->record);
        hole_write(&(hole_t){.start = record_key(&span.start), .end = record_key(&span.end)},
                   &self->record);
        rc = self->record.failed ? DRAX_ENOMEM
                                 : pair_put(self, index_key(&key), slice_of_buffer(&self->record));
    }
    return rc;
}

/* Copies the history if all of it is sound. That of an earlier release is converted. */
static int history_keep(rebuild_t *self) {
    static const uint8_t kinds[] = {PREFIX_HISTORY, PREFIX_HOLE, PREFIX_DELETED, PREFIX_VERSION};
    meta_t *meta = &self->meta;
    bool sound = self->meta_read;
    int rc = 0;
    for (size_t i = 0; rc == 0 && sound && i < sizeof kinds; i++) {
        rc = kind_walk(self, kinds[i], history_note);
        sound = !self->gap;
    }
    if (rc || !sound || !history_chain_whole(&self->history, meta->revision)) {
        meta->history = (meta_history_t){0};
        self->history_lost = true;
        return rc;
    }
    self->import.time_ms = meta->time_ms;
    for (size_t i = 0; rc == 0 && i < sizeof kinds; i++)
        rc = kind_walk(self, kinds[i], kinds[i] == PREFIX_HISTORY ? history_record_copy : pair_put);
    if (meta->portable)
        meta->history.unindexed = self->import.unindexed;
    return rc ? rc : holes_add(self);
}

static int others_copy(rebuild_t *self) {
    int rc = kind_copy(self, PREFIX_PRINCIPAL, record_put, "some users may be left out");
    if (rc == 0)
        rc = kind_copy(self, PREFIX_ROLE, record_put, "some roles may be left out");
    if (rc == 0) /* losing them is harmless, because each node publishes its URL at its start */
        rc = kind_walk(self, PREFIX_MEMBER_URLS, record_put);
    if (rc == 0)
        rc = kind_copy(self, PREFIX_ORIGIN, record_put,
                       "the writes of the node's last seconds may be left out");
    if (rc == 0)
        rc = kind_copy(self, PREFIX_SESSION, pair_ignore,
                       "the stored responses are left out: a retried write may be applied twice");
    if (rc == 0 && !self->gap)
        rc = kind_walk(self, PREFIX_SESSION, record_put);
    return rc ? rc : history_keep(self);
}

static int meta_write(rebuild_t *self, state_rebuilt_t *out) {
    assert(self->batch); /* a failed write has ended the rebuild */
    static const uint8_t key[] = {PREFIX_META};
    meta_t *meta = &self->meta;
    out->whole = self->meta_read && sum_agrees(&self->sum, meta);
    out->history_lost = self->history_lost;
    out->keys_lost = meta->keys > self->sum.keys ? meta->keys - self->sum.keys : 0;
    bool named = self->tolerance == STATE_LOSE_NAMED && self->explained;
    if (!out->whole && !named && self->tolerance != STATE_LOSE_ANYTHING)
        return DRAX_ECORRUPT;
    if (!out->whole && !self->explained)
        records_lose(self, "the records do not match the state's digest: some keys may be missing, "
                           "have old values, or have been deleted");
    if (meta->expiring != self->sum.expiring) /* an expiry may no longer take a revision */
        doubt_raise(self, STATE_DOUBT_NUMBERS);
    if (meta->leases != self->sum.leases || meta->locks != self->sum.locks ||
        meta->waiters != self->sum.waiters)
        doubt_raise(self, STATE_DOUBT_LOCKS);
    out->applied = meta->applied;
    out->revision = meta->revision;
    out->doubt = self->doubt;
    sum_adopt(&self->sum, meta);
    meta->tombstones = false;
    buffer_reset(&self->record);
    meta_encode_stored(meta, &self->record);
    if (self->record.failed)
        return DRAX_ENOMEM;
    state_pair_write(self->batch, (slice_t){key, sizeof key}, slice_of_buffer(&self->record));
    return batch_flush(self);
}

static int rebuild_run(rebuild_t *self, state_rebuilt_t *out) {
    int rc = meta_load(self);
    if (rc == 0)
        rc = range_tombstones_read(self);
    if (rc == 0)
        rc = linked_copy(self);
    if (rc == 0)
        rc = others_copy(self);
    return rc ? rc : meta_write(self, out);
}

int state_rebuild(kv_t *from, kv_t *to, const state_rebuild_t *options, state_rebuilt_t *out) {
    assert(from != to);
    rebuild_t self = {.options = options,
                      .from = from,
                      .to = to,
                      .batch = kv_batch_new(to),
                      .known = overlay_new()};
    int rc = self.batch && self.known ? rebuild_run(&self, out) : DRAX_ENOMEM;
    kv_batch_destroy(&self.batch);
    overlay_destroy(&self.known);
    range_tombstones_free(&self.tombstones);
    history_import_free(&self.import);
    buffer_free(&self.record);
    return rc;
}

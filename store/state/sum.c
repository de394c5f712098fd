/* sum.c: see sum.h. */
#include "store/state/sum.h"

#include "broker/error.h"
#include "store/record/version.h"
#include "store/state/internal.h"
#include "store/state/member_urls.h"

/* Adds a derived record to the sum, and writes it to `batch` unless that is NULL. */
static void derived_add(sum_t *self, kv_batch_t *batch, const record_key_t *key, slice_t value) {
    self->derived += record_hash_plain(record_key(key), value);
    if (batch)
        kv_batch_put(batch, record_key(key), value);
}

static void derived_put(sum_t *self, kv_batch_t *batch, const record_key_t *key) {
    derived_add(self, batch, key, (slice_t){NULL, 0});
}

static void pair_derive(sum_t *self, kv_batch_t *batch, slice_t data_key, const record_t *record) {
    record_key_t key;
    if (record->due_ms) {
        record_key_due(&key, record->due_ms, data_key);
        derived_put(self, batch, &key);
    }
    if (record->lease) {
        record_key_lease_key(&key, record->lease, data_key);
        derived_put(self, batch, &key);
    }
}

static void queue_derive(sum_t *self, kv_batch_t *batch, uint64_t number, const waiter_t *waiter) {
    record_key_t key;
    uint8_t waiting[16];
    record_key_next(&key, waiter->key, number);
    derived_put(self, batch, &key);
    if (!waiter->client.size)
        return;
    be64_write(waiting, number);
    be64_write(waiting + 8, waiter->arguments);
    record_key_waiting(&key, waiter->client, waiter->seq);
    derived_add(self, batch, &key, (slice_t){waiting, sizeof waiting});
}

static bool pair_parse(slice_t key, slice_t value, slice_t *data_key, record_t *record) {
    return record_key_user_parse(key, data_key) == 0 && data_key->size &&
           data_key->size <= LIMIT_KEY_BYTES && record_parse(value, record) == 0;
}

static int pair_add(sum_t *self, kv_batch_t *batch, slice_t key, slice_t value) {
    record_t record;
    slice_t data_key;
    if (!pair_parse(key, value, &data_key, &record) || record.hash != record_hash(&record, key))
        return DRAX_ECORRUPT;
    self->digest += record.hash;
    self->keys++;
    self->expiring += record.due_ms != 0;
    pair_derive(self, batch, data_key, &record);
    return 0;
}

int sum_add_bulk_deleted(sum_t *self, slice_t key, slice_t value) {
    record_t record;
    slice_t data_key;
    if (!pair_parse(key, value, &data_key, &record))
        return DRAX_ECORRUPT;
    pair_derive(self, NULL, data_key, &record);
    return 0;
}

static int lease_add(sum_t *self, kv_batch_t *batch, slice_t key, slice_t value) {
    uint64_t id;
    lease_t lease;
    if (record_key_lease_parse(key, &id) || lease_parse(value, &lease))
        return DRAX_ECORRUPT;
    record_key_t due;
    record_key_lease_due(&due, lease.due_ms, id);
    derived_put(self, batch, &due);
    if (lease.alias) {
        record_key_t alias;
        record_key_alias(&alias, lease.alias);
        derived_add(self, batch, &alias, (slice_t){key.data + 1, sizeof id});
    }
    self->digest += record_hash_plain(key, value);
    self->leases++;
    return 0;
}

static int session_head_add(sum_t *self, kv_batch_t *batch, slice_t client, slice_t key,
                            slice_t value) {
    session_t session;
    if (session_parse(value, &session))
        return DRAX_ECORRUPT;
    memcpy(self->session.client, client.data, client.size);
    self->session.client_size = client.size;
    self->session.floor = session.floor;
    self->session.apart_mask = 0;
    record_key_t used;
    record_key_used(&used, session.used_ms, client);
    derived_put(self, batch, &used);
    self->digest += record_hash_plain(key, value);
    return 0;
}

static int answers_add(sum_t *self, slice_t client, uint64_t page, slice_t value) {
    answer_t answer;
    unsigned at, seen = 0;
    int rc;
    self->session.page = page;
    self->session.apart_mask = 0;
    while ((rc = answers_next(&value, &at, &answer)) == 1) {
        uint64_t seq = page * ANSWERS_PAGE + at;
        if (seen & 1u << at || seq == 0)
            return DRAX_ECORRUPT;
        seen |= 1u << at;
        if (seq <= self->session.floor)
            continue;
        if (answer.code == ANSWER_APART) {
            self->session.apart[at] = answer.arguments;
            self->session.apart_mask |= 1u << at;
        } else {
            self->digest += answer_hash(&answer, client, seq);
        }
    }
    return rc || !seen ? DRAX_ECORRUPT : 0;
}

static int outcome_add(sum_t *self, slice_t client, uint64_t seq, slice_t value) {
    unsigned at = seq % ANSWERS_PAGE;
    if (seq / ANSWERS_PAGE != self->session.page || !(self->session.apart_mask & 1u << at))
        return DRAX_ECORRUPT;
    answer_t answer = {
        .code = ANSWER_APART, .arguments = self->session.apart[at], .outcome = value};
    self->digest += answer_hash(&answer, client, seq);
    return 0;
}

/* In key order, a session comes before its pages of responses, and a page comes before the outcomes
 * that are stored separately from it (ANSWER_APART). */
static int session_add(sum_t *self, kv_batch_t *batch, slice_t key, slice_t value) {
    slice_t client, known = {self->session.client, self->session.client_size};
    session_part_t part;
    uint64_t number;
    if (record_key_session_parse(key, &client, &part, &number))
        return DRAX_ECORRUPT;
    if (part == SESSION_PART_HEAD)
        return session_head_add(self, batch, client, key, value);
    if (kv_key_compare(client, known) != 0)
        return DRAX_ECORRUPT;
    return part == SESSION_PART_ANSWERS ? answers_add(self, client, number, value)
                                        : outcome_add(self, client, number, value);
}

static int lock_add(sum_t *self, slice_t key, slice_t value) {
    uint64_t lease;
    lock_t lock;
    if (record_key_lock_parse(key, &lease) || lock_parse(value, &lock))
        return DRAX_ECORRUPT;
    self->digest += record_hash_plain(key, value);
    self->locks++;
    return 0;
}

static int waiter_record_add(sum_t *self, kv_batch_t *batch, slice_t key, slice_t value) {
    uint64_t number;
    waiter_t waiter;
    if (record_key_waiter_parse(key, &number) || waiter_parse(value, &waiter))
        return DRAX_ECORRUPT;
    self->digest += record_hash_plain(key, value);
    if (waiter.lease)
        return 0;
    queue_derive(self, batch, number, &waiter);
    self->waiters++;
    return 0;
}

static int confirmation_add(sum_t *self, slice_t key, slice_t value) {
    uint64_t waiter, time_ms;
    self->digest += record_hash_plain(key, value);
    return confirmation_parse(key, value, &waiter, &time_ms);
}

static int origin_add(sum_t *self, slice_t key, slice_t value) {
    origin_t origin;
    if (record_key_origin_parse(key, &origin.node) || origin_parse(value, &origin))
        return DRAX_ECORRUPT;
    self->digest += record_hash_plain(key, value);
    return 0;
}

static int principal_add(sum_t *self, slice_t key, slice_t value) {
    principal_t principal;
    self->digest += record_hash_plain(key, value);
    return principal_parse(key, value, &principal);
}

static int role_add(sum_t *self, slice_t key, slice_t value) {
    role_t role;
    self->digest += record_hash_plain(key, value);
    return role_parse(key, value, &role);
}

static int member_urls_add(sum_t *self, slice_t key, slice_t value) {
    self->digest += record_hash_plain(key, value);
    return member_urls_valid(key, value) ? 0 : DRAX_ECORRUPT;
}

int sum_add(sum_t *self, kv_batch_t *derived, slice_t key, slice_t value) {
    switch (key.data[0]) {
    case PREFIX_USER:
        return pair_add(self, derived, key, value);
    case PREFIX_PRINCIPAL:
        return principal_add(self, key, value);
    case PREFIX_ROLE:
        return role_add(self, key, value);
    case PREFIX_MEMBER_URLS:
        return member_urls_add(self, key, value);
    case PREFIX_LOCK:
        return lock_add(self, key, value);
    case PREFIX_WAITER:
        return waiter_record_add(self, derived, key, value);
    case PREFIX_CONFIRMATION:
        return confirmation_add(self, key, value);
    case PREFIX_LEASE:
        return lease_add(self, derived, key, value);
    case PREFIX_ORIGIN:
        return origin_add(self, key, value);
    case PREFIX_SESSION:
        return session_add(self, derived, key, value);
    default:
        return DRAX_ECORRUPT;
    }
}

bool sum_agrees(const sum_t *self, const meta_t *meta) {
    return self->digest == meta->digest && self->keys == meta->keys &&
           self->expiring == meta->expiring && self->leases == meta->leases &&
           self->locks == meta->locks && self->waiters == meta->waiters;
}

void sum_adopt(const sum_t *self, meta_t *meta) {
    meta->digest = self->digest;
    meta->keys = self->keys;
    meta->expiring = self->expiring;
    meta->leases = self->leases;
    meta->locks = self->locks;
    meta->waiters = self->waiters;
}

bool sum_kind_derived(uint8_t kind) {
    return kind == PREFIX_LEASE_DUE || kind == PREFIX_NEXT || kind == PREFIX_WAITING ||
           kind == PREFIX_DUE || kind == PREFIX_USED || kind == PREFIX_LEASE_KEY ||
           kind == PREFIX_ALIAS;
}

/* ---- the history ---- */

bool history_chain_kind(uint8_t kind) {
    return kind == PREFIX_HISTORY || kind == PREFIX_VERSION || kind == PREFIX_DELETED ||
           kind == PREFIX_HOLE;
}

static uint64_t key_hash(slice_t key) {
    return record_hash_plain(key, (slice_t){NULL, 0});
}

static void version_expect(void *chain, slice_t key) {
    ((history_chain_t *) chain)->versions += key_hash(key);
}

static bool record_chain(history_chain_t *self, slice_t key, slice_t value) {
    history_reader_t record = {0};
    uint64_t first = 0, before = self->last;
    bool sound = history_key_parse(key, &first) == 0 && history_open(&record, first, value) == 0 &&
                 history_versions_each(&record, version_expect, self) == 0;
    self->last = record.head.last;
    return sound && (!before || first == before + 1);
}

static bool deleted_chain(history_chain_t *self, slice_t key, slice_t value) {
    index_key_t version;
    int rc = deleted_version_key(&version, key, value);
    if (rc == 0)
        version_expect(self, index_key(&version));
    return rc != DRAX_ECORRUPT;
}

static bool version_chain(history_chain_t *self, slice_t key, slice_t value) {
    record_key_t pair_key;
    moment_t ended;
    record_t record;
    self->versions -= key_hash(key);
    return version_key_parse(key, &pair_key, &ended) == 0 &&
           (!value.size || (record_parse(value, &record) == 0 &&
                            record.hash == record_hash(&record, record_key(&pair_key))));
}

void history_chain_add(history_chain_t *self, slice_t key, slice_t value) {
    hole_t hole;
    switch (key.data[0]) {
    case PREFIX_HISTORY:
        self->broken |= !record_chain(self, key, value);
        break;
    case PREFIX_DELETED:
        self->broken |= !deleted_chain(self, key, value);
        break;
    case PREFIX_VERSION:
        self->broken |= !version_chain(self, key, value);
        break;
    default:
        self->broken |= hole_parse(value, &hole) != 0;
    }
}

bool history_chain_whole(const history_chain_t *self, uint64_t revision) {
    return !self->broken && !self->versions && (!self->last || self->last == revision);
}

/* reader.c: see reader.h.
 *
 *   check the hash -> gather everything in a sorter, under Drax's keys -> sum -> chunks
 *
 * The sorter keeps the newest entry of each key, which drops the old versions. The sum is a pass
 * that reads no pair's value. It is needed because the first chunk has the digest of all of them.
 */
#include "store/etcd/reader.h"

#include <assert.h>
#include <inttypes.h>
#include <sha2.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/base/array.h"
#include "broker/base/minmax.h"
#include "store/etcd/auth.h"
#include "store/etcd/bolt.h"
#include "store/etcd/sorter.h"
#include "store/hash.h"
#include "store/state/snapshot.h"
#include "store/state/state.h"
#include "store/state/sum.h"

#define SECTOR_BYTES 512U /* every size of a page is a multiple of it */
#define HASH_STEP_BYTES ((size_t) 256 << 10)
#define NEWEST_MINOR_VERSION 7U

/* Where the steps end, in percent of the work. */
enum { HASHED_PERCENT = 15, GATHERED_PERCENT = 50, DONE_PERCENT = 100 };

/* The first byte of an entry's note. */
typedef enum {
    NOTE_RECORD,   /* its value is a complete record */
    NOTE_LEASE,    /* the record is made from `leases` */
    NOTE_PAIR,     /* the header of its record follows */
    NOTE_ORPHAN,   /* the same, for a pair whose lease does not exist */
    NOTE_DELETED,  /* the rest have no value */
    NOTE_LONG_KEY, /* such a pair makes the file unusable, unless it is replaced or deleted later */
    NOTE_LARGE
} note_t;

typedef struct etcd_lease {
    uint64_t id, ttl_s, remaining_s, keys;
} etcd_lease_t;

struct etcd_reader {
    conversion_t *conversion;
    bolt_t bolt;
    sorter_t *sorter;
    bool chunks;
    meta_t meta;
    /* What the file says: */
    uint64_t revision, compacted, fingerprint;
    bool authenticates;
    bool unchanged;       /* the bucket `drax` counts, instead of etcd's leases, users and roles */
    etcd_lease_t *leases; /* in the order of their ids, which is also that of their numbers */
    size_t lease_count, lease_capacity;
    uint64_t first_lease;   /* its number */
    size_t visited;         /* pairs of the bucket that is being walked, before the present one */
    bolt_cursor_t *headers; /* over the bucket `drax`, in step with the bucket `key` */
    bolt_pair_t header;     /* at which it stands; an empty key at first */
    uint64_t orphans, largest_bytes, keys_given;
    buffer_t record, chunk;
};

typedef int visit_fn(etcd_reader_t *self, bucket_t bucket, const bolt_pair_t *pair);

static int damaged(const etcd_reader_t *self, const char *what) {
    return conversion_damaged(self->conversion, what);
}

static bool key_is(const bolt_pair_t *pair, const char *text) {
    return slice_compare(pair->key, slice_of_text(text)) == 0;
}

/* ---- the file ---- */

static int hash_compare(etcd_reader_t *self, spool_t *file, window_t *window) {
    const uint64_t size = spool_size(file) - ETCD_HASH_BYTES;
    uint8_t computed[ETCD_HASH_BYTES];
    slice_t bytes;
    SHA2_CTX hash;
    SHA256Init(&hash);
    for (uint64_t at = 0; at < size; at += bytes.size) {
        size_t step = (size_t) MIN_OF(size - at, HASH_STEP_BYTES);
        int rc = spool_read(file, window, at, step, 0, &bytes);
        if (rc)
            return rc;
        SHA256Update(&hash, bytes.data, bytes.size);
        conversion_progress(self->conversion, 0, HASHED_PERCENT, at, size);
    }
    int rc = spool_read(file, window, size, ETCD_HASH_BYTES, 0, &bytes);
    if (rc)
        return rc;
    SHA256Final(computed, &hash);
    return memcmp(computed, bytes.data, sizeof computed) == 0
               ? 0
               : damaged(self, "its SHA-256 hash does not match");
}

static int hash_check(etcd_reader_t *self, spool_t *file) {
    window_t window = {0};
    int rc = hash_compare(self, file, &window);
    buffer_free(&window.bytes);
    return rc;
}

static int missing_hash_accept(etcd_reader_t *self) {
    if (self->conversion->taken_over)
        return 0;
    if (!self->conversion->hash_optional)
        return conversion_fail(
            self->conversion, DRAX_ECORRUPT,
            "the file does not end with a hash, so it is truncated or was copied from etcd's data "
            "directory; use etcdctl snapshot save, or if etcd no longer runs, use drax-cli "
            "snapshot restore or snapshot check with --skip-hash-check");
    conversion_warn(self->conversion,
                    "the file has no hash, so damaged values would go unnoticed; it may also lack "
                    "etcd's last writes, so --skip 0 could use their revisions again");
    return 0;
}

static int file_open(etcd_reader_t *self, spool_t *file) {
    const uint64_t hash_bytes = spool_size(file) % SECTOR_BYTES;
    if (hash_bytes && hash_bytes != ETCD_HASH_BYTES)
        return conversion_fail(self->conversion, DRAX_ECORRUPT, "the file is truncated");
    int rc = hash_bytes ? hash_check(self, file) : missing_hash_accept(self);
    return rc ? rc : bolt_open(&self->bolt, file, spool_size(file) - hash_bytes, LIMIT_ENTRY_BYTES);
}

/* A bucket that does not exist is empty. */
static int bucket_walk(etcd_reader_t *self, bucket_t bucket, visit_fn *visit) {
    bolt_cursor_t *cursor;
    bolt_pair_t pair;
    int rc = bolt_cursor_open(&cursor, &self->bolt, bucket_name(bucket));
    if (rc)
        return rc == DRAX_ENOTFOUND ? 0 : rc;
    for (self->visited = 0; rc == 0 && (rc = bolt_cursor_next(cursor, &pair)) == BOLT_PAIR;
         self->visited++) {
        bool cut = pair.value.size < pair.value_size;
        rc = cut && bucket != BUCKET_KEY ? damaged(self, "a record is too large")
                                         : visit(self, bucket, &pair);
        if (bucket == BUCKET_KEY)
            conversion_progress(self->conversion, HASHED_PERCENT, GATHERED_PERCENT,
                                bolt_cursor_bytes(cursor), self->bolt.pages * self->bolt.page_size);
    }
    bolt_cursor_close(&cursor);
    return rc;
}

/* ---- the revision, and the checkpoint ---- */

static int revision_parse(const etcd_reader_t *self, slice_t bytes, uint64_t *out) {
    bool marked = bytes.size == ETCD_REVISION_BYTES + 1;
    if ((marked ? bytes.data[ETCD_REVISION_BYTES] != ETCD_TOMBSTONE
                : bytes.size != ETCD_REVISION_BYTES) ||
        bytes.data[8] != '_')
        return damaged(self, "a revision is invalid");
    *out = be64_read(bytes.data);
    if (*out <= LIMIT_INTEGER)
        return 0;
    return conversion_fail(self->conversion, DRAX_ETOOLARGE,
                           "the revision %" PRIu64 " is beyond Drax's limit of 2^53-1", *out);
}

static int version_check(const etcd_reader_t *self, slice_t version) {
    bool known = version.size >= 4 && memcmp(version.data, "3.", 2) == 0 &&
                 version.data[2] <= '0' + NEWEST_MINOR_VERSION && version.data[3] == '.';
    if (known || !version.size)
        return 0;
    return conversion_fail(self->conversion, DRAX_EVERSION,
                           "it is a snapshot of etcd %s, and Drax reads those of 3.4 to 3.%u",
                           conversion_show(version).text, NEWEST_MINOR_VERSION);
}

static int meta_visit(etcd_reader_t *self, bucket_t bucket, const bolt_pair_t *pair) {
    uint64_t revision = 0;
    (void) bucket;
    if (key_is(pair, "storageVersion"))
        return version_check(self, pair->value);
    if (!key_is(pair, ETCD_FINISHED) && !key_is(pair, ETCD_SCHEDULED))
        return 0;
    int rc = revision_parse(self, pair->value, &revision);
    self->compacted = MAX_OF(revision, self->compacted);
    return rc;
}

static int revision_find(etcd_reader_t *self) {
    bolt_cursor_t *cursor;
    bolt_pair_t last;
    int rc = bolt_cursor_open(&cursor, &self->bolt, bucket_name(BUCKET_KEY));
    if (rc == DRAX_ENOTFOUND)
        return conversion_fail(self->conversion, DRAX_ECORRUPT,
                               "it is a bbolt database, but not one of etcd");
    if (rc == 0 && (rc = bolt_cursor_last(cursor, &last)) == BOLT_PAIR)
        rc = revision_parse(self, last.key, &self->revision);
    bolt_cursor_close(&cursor);
    if (rc == 0)
        rc = bucket_walk(self, BUCKET_META, meta_visit);
    self->revision = MAX_OF(self->revision, self->compacted);
    self->revision += !self->revision;
    return rc;
}

static int fingerprint_visit(etcd_reader_t *self, bucket_t bucket, const bolt_pair_t *pair) {
    self->fingerprint += fingerprint_of(bucket, pair->key, pair->value);
    if (bucket == BUCKET_AUTH && key_is(pair, ETCD_AUTH_ENABLED))
        self->authenticates = pair->value.size == 1 && pair->value.data[0] == 1;
    return 0;
}

/* The checkpoint is the first pair of its bucket. */
static int checkpoint_check(etcd_reader_t *self) {
    bolt_pair_t checkpoint;
    int rc = 0;
    for (bucket_t bucket = 0; rc == 0 && bucket < BUCKET_COUNT; bucket++)
        rc = bucket_fingerprinted(bucket) ? bucket_walk(self, bucket, fingerprint_visit) : 0;
    if (rc == 0)
        rc = bolt_cursor_open(&self->headers, &self->bolt, bucket_name(BUCKET_DRAX));
    if (rc || (rc = bolt_cursor_next(self->headers, &checkpoint)) != BOLT_PAIR)
        return rc == DRAX_ENOTFOUND ? 0 : rc;
    self->unchanged = checkpoint.key.data[0] == CHECKPOINT_KEY &&
                      checkpoint.value.size == CHECKPOINT_BYTES &&
                      be64_read(checkpoint.value.data) == self->revision &&
                      be64_read(checkpoint.value.data + 8) == self->fingerprint;
    if (!self->unchanged)
        conversion_warn(
            self->conversion,
            "etcd has changed this data since Drax saved it, so what only Drax had is "
            "not restored: native TTLs and locks, public keys and the owners of leases");
    return 0;
}

/* ---- gathering ---- */

static int entry_add(etcd_reader_t *self, slice_t key, note_t note, slice_t value) {
    const uint8_t kind = (uint8_t) note;
    return sorter_add(self->sorter, key, (slice_t){&kind, 1}, value);
}

static int own_visit(etcd_reader_t *self, bucket_t bucket, const bolt_pair_t *pair) {
    (void) bucket;
    if (pair->key.data[0] == CHECKPOINT_KEY || pair->key.data[0] == PREFIX_USER)
        return 0;
    if (pair->key.data[0] != PREFIX_META)
        return entry_add(self, pair->key, NOTE_RECORD, pair->value);
    int rc = meta_decode(&self->meta, pair->value);
    if (rc == DRAX_EVERSION)
        return conversion_fail(self->conversion, rc, "a newer release of Drax has saved it");
    return rc == DRAX_ECORRUPT ? damaged(self, "a record of Drax is invalid") : rc;
}

static int auth_visit(etcd_reader_t *self, bucket_t bucket, const bolt_pair_t *pair) {
    auth_read_fn *read = bucket == BUCKET_USERS ? etcd_user_read : etcd_role_read;
    record_key_t key;
    buffer_reset(&self->record);
    int rc = read(self->conversion, pair->key, pair->value, self->visited, &key, &self->record);
    return rc ? rc : entry_add(self, record_key(&key), NOTE_RECORD, slice_of_buffer(&self->record));
}

static int lease_visit(etcd_reader_t *self, bucket_t bucket, const bolt_pair_t *pair) {
    const slice_t message = pair->value;
    etcd_lease_t lease = {.id = protobuf_number(message, LEASE_ID),
                          .ttl_s = protobuf_number(message, LEASE_TTL),
                          .remaining_s = protobuf_number(message, LEASE_REMAINING)};
    record_key_t key;
    (void) bucket;
    if (!protobuf_valid(message) || !lease.id || pair->key.size != sizeof lease.id ||
        be64_read(pair->key.data) != lease.id || lease.ttl_s > ETCD_TTL_MOST_S)
        return damaged(self, "a lease is invalid");
    lease.ttl_s += !lease.ttl_s;
    if (!lease.remaining_s || lease.remaining_s > lease.ttl_s)
        lease.remaining_s = lease.ttl_s;
    if (!ARRAY_RESERVE(self->leases, self->lease_capacity, self->lease_count + 1))
        return DRAX_ENOMEM;
    record_key_lease(&key, self->first_lease + self->lease_count);
    self->leases[self->lease_count++] = lease;
    return entry_add(self, record_key(&key), NOTE_LEASE, (slice_t){NULL, 0});
}

static int lease_compare(const void *a, const void *b) {
    uint64_t left = ((const etcd_lease_t *) a)->id;
    uint64_t right = ((const etcd_lease_t *) b)->id;
    return (left > right) - (left < right);
}

/* etcd goes on serving a pair whose lease is missing, and so does Drax. */
static note_t lease_attach(const etcd_reader_t *self, uint64_t id, record_t *record) {
    const etcd_lease_t wanted = {.id = id};
    const etcd_lease_t *lease =
        id && self->lease_count
            ? bsearch(&wanted, self->leases, self->lease_count, sizeof wanted, lease_compare)
            : NULL;
    if (!lease)
        return id ? NOTE_ORPHAN : NOTE_PAIR;
    record->lease = self->first_lease + (uint64_t) (lease - self->leases);
    record->alias = id;
    return NOTE_PAIR;
}

/* Takes the TTL, the lease and the lock of the pair at `revision` from the bucket `drax`. */
static int header_attach(etcd_reader_t *self, slice_t revision, record_t *record) {
    uint8_t bytes[1 + ETCD_REVISION_BYTES] = {PREFIX_USER};
    const slice_t wanted = {bytes, sizeof bytes};
    record_t header;
    memcpy(bytes + 1, revision.data, ETCD_REVISION_BYTES);
    while (slice_compare(self->header.key, wanted) < 0) {
        int rc = bolt_cursor_next(self->headers, &self->header);
        if (rc == BOLT_END) /* the meta record should follow */
            return damaged(self, "a record of Drax is missing");
        if (rc != BOLT_PAIR)
            return rc;
    }
    if (slice_compare(self->header.key, wanted) != 0)
        return 0;
    if (record_parse(self->header.value, &header))
        return damaged(self, "a record of Drax is invalid");
    record->due_ms = header.due_ms;
    record->lease = header.lease;
    record->alias = header.alias;
    record->locked = header.locked;
    return 0;
}

static int put_add(etcd_reader_t *self, const bolt_pair_t *pair, slice_t key) {
    const slice_t message = pair->value;
    uint8_t note[1 + RECORD_HEADER_BYTES] = {NOTE_PAIR};
    record_t record = {.index = be64_read(pair->key.data),
                       .created = protobuf_number(message, KV_CREATED),
                       .version = protobuf_number(message, KV_VERSION),
                       .value = protobuf_bytes(message, KV_VALUE)};
    if (protobuf_number(message, KV_MODIFIED) != record.index || !record.created ||
        record.created > record.index || !record.version || record.version > LIMIT_INTEGER)
        return damaged(self, "the revisions of a pair are invalid");
    if (key.size - 1 + record.value.size > LIMIT_REQUEST_MAX_BYTES)
        return entry_add(self, key, NOTE_LARGE, (slice_t){NULL, 0});
    int rc = self->unchanged ? header_attach(self, pair->key, &record) : 0;
    if (rc)
        return rc;
    if (!self->unchanged)
        note[0] = (uint8_t) lease_attach(self, protobuf_number(message, KV_LEASE), &record);
    record.hash = record_hash(&record, key);
    return sorter_add(self->sorter, key,
                      (slice_t){note, 1 + record_header_write(&record, note + 1)},
                      self->chunks ? record.value : (slice_t){NULL, 0});
}

/* A key that is too long is sorted by its beginning and its hash. */
static void stored_key_make(record_key_t *out, slice_t key) {
    record_key_user(out, (slice_t){key.data, MIN_OF(key.size, LIMIT_KEY_BYTES)});
    if (key.size <= LIMIT_KEY_BYTES)
        return;
    be64_write(out->bytes + out->size, XXH3_64bits(key.data, key.size));
    out->size += sizeof(uint64_t);
}

static int version_visit(etcd_reader_t *self, bucket_t bucket, const bolt_pair_t *pair) {
    const slice_t name = protobuf_bytes(pair->value, KV_KEY);
    const bool cut = pair->value.size < pair->value_size;
    record_key_t key;
    uint64_t revision = 0;
    (void) bucket;
    int rc = revision_parse(self, pair->key, &revision);
    if (rc || !pair->value_size) /* it only marks the revision, as after --bump-revision */
        return rc;
    if (!name.size || revision > self->revision || (!cut && !protobuf_valid(pair->value)))
        return damaged(self, "a pair is invalid");
    stored_key_make(&key, name);
    if (pair->key.size > ETCD_REVISION_BYTES)
        return entry_add(self, record_key(&key), NOTE_DELETED, (slice_t){NULL, 0});
    if (cut || name.size > LIMIT_KEY_BYTES)
        return entry_add(self, record_key(&key), cut ? NOTE_LARGE : NOTE_LONG_KEY,
                         (slice_t){NULL, 0});
    return put_add(self, pair, record_key(&key));
}

/* The state begins after the first log entry, so later users get higher ids than these. */
static int etcd_state_gather(etcd_reader_t *self) {
    int rc = bucket_walk(self, BUCKET_LEASE, lease_visit);
    if (rc == 0)
        rc = bucket_walk(self, BUCKET_USERS, auth_visit);
    if (rc == 0)
        rc = bucket_walk(self, BUCKET_ROLES, auth_visit);
    self->meta =
        (meta_t){.portable = true,
                 .applied = 1,
                 .term = 1,
                 .revision = self->revision,
                 .compacted = self->compacted,
                 .granted = self->lease_count ? self->first_lease + self->lease_count - 1 : 0,
                 .config = {.index = 1, .level = LEVEL_LAST, .keyed = self->authenticates}};
    return rc;
}

/* Every member has the alarms of all members, and the file does not say which one has saved it. */
static int alarm_visit(etcd_reader_t *self, bucket_t bucket, const bolt_pair_t *pair) {
    (void) bucket;
    if (protobuf_number(pair->key, ALARM_TYPE) == ETCD_ALARM_CORRUPT)
        conversion_warn(self->conversion,
                        "etcd has raised the alarm CORRUPT for its member %" PRIx64
                        ", so this file may have wrong data; compare the members with etcdctl "
                        "endpoint hashkv --cluster, and use the snapshot of a healthy one",
                        protobuf_number(pair->key, ALARM_MEMBER));
    return 0;
}

static int gather(etcd_reader_t *self) {
    int rc = revision_find(self);
    if (rc == 0)
        rc = bucket_walk(self, BUCKET_ALARM, alarm_visit);
    if (rc == 0)
        rc = checkpoint_check(self);
    if (rc == 0)
        rc = self->unchanged ? bucket_walk(self, BUCKET_DRAX, own_visit) : etcd_state_gather(self);
    return rc ? rc : bucket_walk(self, BUCKET_KEY, version_visit);
}

/* ---- the sorted entries ---- */

static slice_t header_of(const sorted_t *entry) {
    return (slice_t){entry->note.data + 1, entry->note.size - 1};
}

/* Gives the record of an entry that has one, in two parts. */
static int record_find(etcd_reader_t *self, const sorted_t *entry, uint8_t room[LEASE_BYTES],
                       slice_t *head, slice_t *rest) {
    *head = header_of(entry);
    if (entry->note.data[0] == NOTE_LEASE) {
        const etcd_lease_t *found =
            &self->leases[be64_read(entry->key.data + 1) - self->first_lease];
        const lease_t lease = {.ttl_ms = 1000 * found->ttl_s,
                               .due_ms = 1000 * found->remaining_s,
                               .keys = found->keys,
                               .alias = found->id};
        *rest = (slice_t){room, lease_write(&lease, room)};
        return 0;
    }
    return sorter_value(self->sorter, rest);
}

static int pair_refuse(const etcd_reader_t *self, const sorted_t *entry, const char *why) {
    return conversion_fail(
        self->conversion, DRAX_ETOOLARGE,
        "Drax cannot store the key '%s', because %s; delete it in etcd, and save "
        "a new snapshot",
        conversion_show(data_key_of(entry->key)).text, why);
}

/* Also counts the keys of the leases, which come after the pairs. */
static int pair_sum(etcd_reader_t *self, const sorted_t *entry, sum_t *sum) {
    record_t record;
    int rc = record_parse(header_of(entry), &record);
    assert(rc == 0); /* put_add has written it */
    sum->digest += record.hash;
    sum->keys++;
    sum->expiring += record.due_ms != 0;
    self->orphans += entry->note.data[0] == NOTE_ORPHAN;
    self->largest_bytes = MAX_OF(self->largest_bytes, entry->key.size - 1 + entry->value_size);
    if (!self->unchanged && record.lease &&
        ++self->leases[record.lease - self->first_lease].keys > LIMIT_LEASE_KEYS)
        return pair_refuse(self, entry, "its lease has more than 100,000 keys");
    return 0;
}

static int entry_sum(etcd_reader_t *self, const sorted_t *entry, sum_t *sum) {
    uint8_t room[LEASE_BYTES];
    slice_t head;
    slice_t record;
    switch ((note_t) entry->note.data[0]) {
    case NOTE_PAIR:
    case NOTE_ORPHAN:
        return pair_sum(self, entry, sum);
    case NOTE_DELETED:
        return 0;
    case NOTE_LONG_KEY:
        return pair_refuse(self, entry, "it is longer than 4096 bytes");
    case NOTE_LARGE:
        return pair_refuse(self, entry, "its pair is larger than 16 MiB");
    case NOTE_RECORD:
    case NOTE_LEASE:
        break;
    }
    int rc = record_find(self, entry, room, &head, &record);
    if (rc == 0 && sum_add(sum, NULL, entry->key, record))
        return damaged(self, "a record of Drax is invalid");
    return rc;
}

static int entries_sum(etcd_reader_t *self) {
    sum_t sum = {0};
    sorted_t entry;
    int rc = sorter_rewind(self->sorter);
    while (rc == 0 && (rc = sorter_next(self->sorter, &entry)) == SORTER_ENTRY)
        rc = entry_sum(self, &entry, &sum);
    if (rc)
        return rc;
    if (!self->unchanged)
        sum_adopt(&sum, &self->meta);
    const meta_t *meta = &self->meta;
    if (!meta->portable || !sum_agrees(&sum, meta) ||
        meta->revision + !meta->revision != self->revision)
        return damaged(self, "its records do not match their digest");
    return 0;
}

static void warnings_give(const etcd_reader_t *self) {
    if (self->orphans)
        conversion_warn(self->conversion,
                        "%" PRIu64 " keys name a lease that does not exist; they get no lease, and "
                        "never expire, as in etcd",
                        self->orphans);
    if (self->largest_bytes > LIMIT_REQUEST_DEFAULT_BYTES)
        conversion_warn(self->conversion,
                        "the largest pair has %" PRIu64 " bytes; to write such pairs, the nodes "
                        "need a higher --max-request",
                        self->largest_bytes);
}

/* ---- the interface ---- */

int etcd_reader_open(etcd_reader_t **out, spool_t *file, bool chunks, uint64_t wall_us) {
    etcd_reader_t *self = *out = calloc(1, sizeof *self);
    if (!self)
        return DRAX_ENOMEM;
    self->conversion = file->conversion;
    self->chunks = chunks;
    self->first_lease = lease_numbers_base(wall_us, 0) + 1;
    self->sorter = sorter_new(self->conversion);
    int rc = self->sorter ? file_open(self, file) : DRAX_ENOMEM;
    if (rc == 0)
        rc = gather(self);
    bolt_cursor_close(&self->headers);
    if (rc == 0)
        rc = entries_sum(self);
    if (rc)
        etcd_reader_close(out);
    else
        warnings_give(self);
    return rc;
}

void etcd_reader_close(etcd_reader_t **self) {
    etcd_reader_t *old = *self;
    *self = NULL;
    if (!old)
        return;
    sorter_destroy(&old->sorter);
    buffer_free(&old->record);
    buffer_free(&old->chunk);
    free(old->leases);
    free(old);
}

const meta_t *etcd_reader_meta(const etcd_reader_t *self) {
    return &self->meta;
}

static int chunk_first_begin(etcd_reader_t *self) {
    static const uint8_t key[] = {PREFIX_META};
    buffer_reset(&self->record);
    meta_encode(&self->meta, &self->record);
    chunk_pair_add(&self->chunk, (slice_t){key, sizeof key}, (slice_t){NULL, 0},
                   slice_of_buffer(&self->record));
    self->keys_given = 0;
    return self->record.failed ? DRAX_ENOMEM : sorter_rewind(self->sorter);
}

static int chunk_entry_add(etcd_reader_t *self, const sorted_t *entry) {
    uint8_t room[LEASE_BYTES];
    slice_t head;
    slice_t rest;
    if (entry->note.data[0] == NOTE_DELETED)
        return 0;
    int rc = record_find(self, entry, room, &head, &rest);
    if (rc == 0)
        chunk_pair_add(&self->chunk, entry->key, head, rest);
    self->keys_given += entry->key.data[0] == PREFIX_USER;
    return rc == 0 && self->chunk.failed ? DRAX_ENOMEM : rc;
}

int etcd_reader_chunk(etcd_reader_t *self, uint64_t number, slice_t *out) {
    assert(self->chunks);
    bool last = false;
    chunk_begin(&self->chunk, number, self->meta.applied);
    int rc = number == 0 ? chunk_first_begin(self) : 0;
    while (rc == 0 && !last && self->chunk.size < SNAPSHOT_CHUNK_BYTES) {
        sorted_t entry;
        rc = sorter_next(self->sorter, &entry);
        last = rc == SORTER_END;
        if (rc == SORTER_ENTRY)
            rc = chunk_entry_add(self, &entry);
    }
    if (rc == 0)
        rc = chunk_end(&self->chunk, last);
    *out = slice_of_buffer(&self->chunk);
    conversion_progress(self->conversion, GATHERED_PERCENT, DONE_PERCENT, self->keys_given,
                        self->meta.keys);
    return rc;
}

/* writer.c: see writer.h. Every pair of every bucket goes to one sorter, under the number of its
 * bucket and its key. One pass over the sorter finds the layout, and the next makes the pages. */
#include "store/etcd/writer.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/base/array.h"
#include "broker/base/minmax.h"
#include "store/etcd/auth.h"
#include "store/etcd/bolt.h"
#include "store/etcd/sorter.h"
#include "store/record/locked_data.h"
#include "store/record/meta.h"
#include "store/state/state.h"
#include "store/state/sum.h"

#define OWN_ROLE_BYTES (sizeof "user:" + LIMIT_USER_NAME_BYTES + sizeof ":4294967295")

/* The numbers of things that do not work in etcd as they do in Drax. */
typedef struct losses {
    uint64_t ttls, locks, passwordless, backups;
    bool admin_password; /* an administrator has a chosen password */
} losses_t;

struct etcd_writer {
    conversion_t *conversion;
    state_staging_t *staging; /* checks the chunks */
    sorter_t *sorter;
    uint64_t chunks;
    meta_t meta;
    sum_t sessions; /* as the snapshot has them, with their stored responses */
    uint64_t fingerprint;
    uint64_t changes;      /* in the bucket `key`; each has the count before it as its `sub` */
    bool revision_marked;  /* one of them has the snapshot's revision */
    sorter_t *users;       /* their records wait for the names of all roles */
    bool has_root;         /* one of the users is ETCD_ROOT_USER */
    uint64_t *role_hashes; /* of those names */
    size_t role_count, role_capacity;
    locked_data_t locked_data;
    losses_t losses;
    protobuf_t message;
    buffer_t key;
    /* Making the pages: */
    bolt_layout_t layout;
    bolt_builder_t *builder; /* NULL after the last page */
    bucket_t bucket;         /* that is open */
    buffer_t pages;
    size_t pages_given; /* bytes of them */
    uint64_t given;     /* bytes of the database */
};

static const slice_t nothing = {NULL, 0};

/* ---- the pairs of the buckets ---- */

static int entry_add(etcd_writer_t *self, bucket_t bucket, slice_t key, slice_t value) {
    const uint8_t number = (uint8_t) bucket;
    buffer_reset(&self->key);
    buffer_append(&self->key, &number, 1);
    buffer_append(&self->key, key.data, key.size);
    if (bucket_fingerprinted(bucket))
        self->fingerprint += fingerprint_of(bucket, key, value);
    return self->key.failed ? DRAX_ENOMEM
                            : sorter_add(self->sorter, slice_of_buffer(&self->key), nothing, value);
}

/* Adds `message`, and empties it. */
static int message_add(etcd_writer_t *self, bucket_t bucket, slice_t key) {
    int rc = self->message.failed ? DRAX_ENOMEM
                                  : entry_add(self, bucket, key, slice_of_message(&self->message));
    self->message.size = 0;
    return rc;
}

static int number_add(etcd_writer_t *self, bucket_t bucket, const char *key, uint64_t number) {
    uint8_t bytes[sizeof number];
    be64_write(bytes, number);
    return entry_add(self, bucket, slice_of_text(key), (slice_t){bytes, sizeof bytes});
}

static void revision_write(uint8_t out[ETCD_REVISION_BYTES], uint64_t main, uint64_t sub) {
    be64_write(out, main);
    out[8] = '_';
    be64_write(out + 9, sub);
}

/* A deletion at the snapshot's revision. Without a key, it only marks that revision. */
static int tombstone_add(etcd_writer_t *self, slice_t key) {
    uint8_t revision[ETCD_REVISION_BYTES + 1] = {[ETCD_REVISION_BYTES] = ETCD_TOMBSTONE};
    revision_write(revision, self->meta.revision, self->changes++);
    self->revision_marked = true;
    if (key.size)
        protobuf_bytes_add(&self->message, KV_KEY, key.data, key.size);
    return message_add(self, BUCKET_KEY, (slice_t){revision, sizeof revision});
}

/* etcd accepts a watch from the revision at which it is compacted, so it needs that revision's
 * deletions. */
static int deletions_add(etcd_writer_t *self, slice_t key, slice_t value) {
    history_reader_t record;
    history_change_t change;
    uint64_t first;
    if (!value.size)
        return 0;
    int rc = history_key_parse(key, &first);
    if (rc == 0)
        rc = history_open(&record, first, value);
    if (rc || record.head.last != self->meta.revision)
        return rc;
    while (rc == 0 && (rc = history_next(&record, &change)) == 1)
        rc = change.revision == self->meta.revision && change.type != HISTORY_PUT
                 ? tombstone_add(self, change.key)
                 : 0;
    return rc;
}

static int pair_add(etcd_writer_t *self, slice_t key, slice_t value) {
    uint8_t own_key[1 + ETCD_REVISION_BYTES] = {PREFIX_USER};
    protobuf_t *message = &self->message;
    record_t record;
    if (record_parse(value, &record))
        return DRAX_ECORRUPT;
    revision_write(own_key + 1, record.index, self->changes++);
    self->revision_marked |= record.index == self->meta.revision;
    self->losses.ttls += record.due_ms != 0;
    const bool stays = locked_data_has(&self->locked_data, &record);
    self->losses.locks += record.locked && !stays;
    protobuf_bytes_add(message, KV_KEY, key.data + 1, key.size - 1);
    protobuf_number_add(message, KV_CREATED, record.created);
    protobuf_number_add(message, KV_MODIFIED, record.index);
    protobuf_number_add(message, KV_VERSION, record.version);
    if (record.value.size)
        protobuf_bytes_add(message, KV_VALUE, record.value.data, record.value.size);
    if (record.lease && !stays)
        protobuf_number_add(message, KV_LEASE, record_alias(&record));
    int rc = message_add(self, BUCKET_KEY, (slice_t){own_key + 1, ETCD_REVISION_BYTES});
    if (rc || (!record.lease && !record.due_ms))
        return rc;
    return entry_add(self, BUCKET_DRAX, (slice_t){own_key, sizeof own_key},
                     (slice_t){value.data, value.size - record.value.size});
}

static int lease_add(etcd_writer_t *self, slice_t key, slice_t value) {
    uint8_t bytes[sizeof(uint64_t)];
    uint64_t id;
    lease_t lease;
    if (record_key_lease_parse(key, &id) || lease_parse(value, &lease))
        return DRAX_ECORRUPT;
    uint64_t ttl_s = lease.ttl_ms / 1000 + (lease.ttl_ms % 1000 != 0);
    id = lease.alias ? lease.alias : id;
    be64_write(bytes, id);
    protobuf_number_add(&self->message, LEASE_ID, id);
    protobuf_number_add(&self->message, LEASE_TTL, MIN_OF(ttl_s, ETCD_TTL_MOST_S));
    return message_add(self, BUCKET_LEASE, (slice_t){bytes, sizeof bytes});
}

static int role_add(etcd_writer_t *self, slice_t name, slice_t grants) {
    if (!ARRAY_RESERVE(self->role_hashes, self->role_capacity, self->role_count + 1))
        return DRAX_ENOMEM;
    self->role_hashes[self->role_count++] = record_hash_plain(name, nothing);
    etcd_role_write(name, grants, &self->message);
    return message_add(self, BUCKET_ROLES, name);
}

static bool role_exists(const etcd_writer_t *self, slice_t name) {
    uint64_t hash = record_hash_plain(name, nothing);
    for (size_t i = 0; i < self->role_count; i++)
        if (self->role_hashes[i] == hash)
            return true;
    return false;
}

/* In etcd only roles have rights, so a user's own grants become the role user:NAME. */
static int own_role_add(etcd_writer_t *self, const principal_t *user, char name[OWN_ROLE_BYTES]) {
    buffer_t grants = {0};
    etcd_own_grants_write(user, &grants);
    int rc = grants.failed ? DRAX_ENOMEM : 0;
    if (rc == 0 && grants.size) {
        size_t size = (size_t) snprintf(name, OWN_ROLE_BYTES, "user:%.*s", (int) user->name.size,
                                        (const char *) user->name.data);
        for (unsigned number = 2; role_exists(self, slice_of_text(name)); number++)
            (void) snprintf(name + size, OWN_ROLE_BYTES - size, ":%u", number);
        rc = role_add(self, slice_of_text(name), slice_of_buffer(&grants));
    }
    buffer_free(&grants);
    return rc;
}

/* Notes or reports what the user cannot do in an etcd that has authentication enabled. */
static void user_check(etcd_writer_t *self, const principal_t *user) {
    bool is_root = slice_compare(user->name, slice_of_text(ETCD_ROOT_USER)) == 0;
    self->has_root |= is_root;
    self->losses.passwordless += user->key_count && !user->password.size;
    self->losses.backups += user->backup && !user->admin;
    self->losses.admin_password |= user->admin && user->password.size;
    if (is_root && !user->admin)
        conversion_warn(self->conversion,
                        "the user 'root' is not an administrator, so etcd will fail its health "
                        "checks and not expire leases; remove that user or run drax-cli user "
                        "grant root --admin, and save a new snapshot");
    if (user->compact && !user->admin)
        conversion_warn(self->conversion,
                        "the user '%s' loses the right to compact, which etcd 3.5.28 and later "
                        "give only to administrators; give it the role root, or let etcd compact "
                        "with --auto-compaction-retention",
                        conversion_show(user->name).text);
}

/* etcd expires leases and answers health checks as this user. It is not in the bucket `drax`, so a
 * restore of the unchanged file in Drax does not have it. */
static int root_add(etcd_writer_t *self) {
    const principal_t root = {.name = slice_of_text(ETCD_ROOT_USER), .admin = true};
    conversion_warn(self->conversion,
                    "etcd needs the user 'root', so it is added without a password; a client "
                    "certificate with that common name is an administrator in etcd");
    etcd_user_write(&root, nothing, &self->message);
    return message_add(self, BUCKET_USERS, root.name);
}

static int user_add(etcd_writer_t *self, slice_t key) {
    char own_role[OWN_ROLE_BYTES] = "";
    principal_t user;
    slice_t value;
    int rc = sorter_value(self->users, &value);
    if (rc == 0)
        rc = principal_parse(key, value, &user);
    if (rc == 0)
        rc = own_role_add(self, &user, own_role);
    if (rc)
        return rc;
    if (config_etcd_logins(&self->meta.config))
        user_check(self, &user);
    etcd_user_write(&user, slice_of_text(own_role), &self->message);
    return message_add(self, BUCKET_USERS, user.name);
}

/* Stored responses may contain deleted values, which etcd would keep forever. So a session is
 * written as if it had forgotten all of them, and refuses a retry instead of applying it again. */
static int session_add(etcd_writer_t *self, slice_t key, slice_t value) {
    uint8_t bytes[SESSION_BYTES];
    const slice_t record = {bytes, sizeof bytes};
    slice_t client;
    session_part_t part;
    uint64_t number;
    session_t session;
    if (sum_add(&self->sessions, NULL, key, value) ||
        record_key_session_parse(key, &client, &part, &number))
        return DRAX_ECORRUPT;
    if (part != SESSION_PART_HEAD)
        return 0;
    if (session_parse(value, &session))
        return DRAX_ECORRUPT;
    session = (session_t){.used_ms = session.used_ms, .high = session.high, .floor = session.high};
    session_write(&session, bytes);
    self->meta.digest += record_hash_plain(key, record);
    return entry_add(self, BUCKET_DRAX, key, record);
}

/* The digest must be that of the sessions as session_add has written them. */
static int meta_add(etcd_writer_t *self) {
    static const uint8_t key[] = {PREFIX_META};
    buffer_t record = {0};
    self->meta.digest -= self->sessions.digest;
    meta_encode_backup(&self->meta, &record);
    int rc = record.failed ? DRAX_ENOMEM : 0;
    if (rc == 0)
        rc = entry_add(self, BUCKET_DRAX, (slice_t){key, sizeof key}, slice_of_buffer(&record));
    buffer_free(&record);
    return rc;
}

/* Gets each pair of the snapshot, after the staging has checked it. */
static int record_visit(void *hint, slice_t key, slice_t value) {
    etcd_writer_t *self = hint;
    int rc = 0;
    switch (key.data[0]) {
    case PREFIX_USER:
        return pair_add(self, key, value);
    case PREFIX_HISTORY:
        return deletions_add(self, key, value);
    case PREFIX_META:
        return meta_decode(&self->meta, value);
    case PREFIX_SESSION:
        return session_add(self, key, value);
    case PREFIX_LEASE:
        rc = lease_add(self, key, value);
        break;
    case PREFIX_LOCK:
        rc = locked_data_note(&self->locked_data, key, value);
        break;
    case PREFIX_PRINCIPAL:
        rc = sorter_add(self->users, key, nothing, value);
        break;
    case PREFIX_ROLE:
        rc = role_add(self, (slice_t){key.data + 1, key.size - 1}, value);
        break;
    default: /* etcd has no place for it */
        break;
    }
    return rc ? rc : entry_add(self, BUCKET_DRAX, key, value);
}

static int auth_add(etcd_writer_t *self) {
    const uint8_t enabled = config_etcd_logins(&self->meta.config);
    sorted_t user;
    int rc = sorter_rewind(self->users);
    while (rc == 0 && (rc = sorter_next(self->users, &user)) == SORTER_ENTRY)
        rc = user_add(self, user.key);
    sorter_destroy(&self->users);
    if (rc == 0 && enabled && !self->has_root)
        rc = root_add(self);
    if (rc == 0) /* etcd would replace a revision of 0, and so invalidate the checkpoint */
        rc = number_add(self, BUCKET_AUTH, "authRevision", 1);
    return rc ? rc
              : entry_add(self, BUCKET_AUTH, slice_of_text(ETCD_AUTH_ENABLED),
                          (slice_t){&enabled, 1});
}

/* etcd's tools take the revision from the last change, and etcd itself also from the compaction. An
 * empty etcd has the revision 1. */
static int position_add(etcd_writer_t *self) {
    uint8_t bytes[ETCD_REVISION_BYTES];
    const slice_t revision = {bytes, sizeof bytes};
    int rc = number_add(self, BUCKET_META, "consistent_index", self->meta.applied);
    if (rc == 0)
        rc = number_add(self, BUCKET_META, "term", self->meta.term);
    if (rc || self->meta.revision <= 1)
        return rc;
    revision_write(bytes, self->meta.revision, 0);
    rc = entry_add(self, BUCKET_META, slice_of_text(ETCD_FINISHED), revision);
    if (rc == 0)
        rc = entry_add(self, BUCKET_META, slice_of_text(ETCD_SCHEDULED), revision);
    return rc || self->revision_marked ? rc : tombstone_add(self, nothing);
}

static int checkpoint_add(etcd_writer_t *self) {
    static const uint8_t key[] = {CHECKPOINT_KEY};
    uint8_t checkpoint[CHECKPOINT_BYTES];
    be64_write(checkpoint, self->meta.revision + !self->meta.revision);
    be64_write(checkpoint + 8, self->fingerprint);
    return entry_add(self, BUCKET_DRAX, (slice_t){key, sizeof key},
                     (slice_t){checkpoint, sizeof checkpoint});
}

static void warnings_give(const etcd_writer_t *self) {
    const conversion_t *conversion = self->conversion;
    const losses_t *losses = &self->losses;
    if (losses->ttls)
        conversion_warn(conversion,
                        "keys with a native TTL never expire in etcd, and there are %" PRIu64,
                        losses->ttls);
    if (losses->locks)
        conversion_warn(conversion,
                        "native locks are ordinary keys on a lease in etcd, and there are %" PRIu64,
                        losses->locks);
    if (losses->passwordless)
        conversion_warn(conversion,
                        "derived passwords do not work in etcd, and %" PRIu64
                        " users have no chosen password; they need a client certificate there",
                        losses->passwordless);
    if (losses->backups)
        conversion_warn(conversion,
                        "only administrators can save snapshots in etcd, so %" PRIu64
                        " users lose the right to take backups",
                        losses->backups);
    if (config_etcd_logins(&self->meta.config) && !losses->admin_password)
        conversion_warn(conversion,
                        "authentication stays on in etcd, but no administrator has a chosen "
                        "password; to manage etcd, one needs that or a client certificate");
}

/* ---- the pages ---- */

/* Passes the next entry to the builder, or ends it. Values are read only if pages are made. */
static int build_step(etcd_writer_t *self, bool values) {
    sorted_t entry;
    int found = sorter_next(self->sorter, &entry);
    if (found < 0)
        return found;
    int rc = 0;
    bucket_t bucket = found == SORTER_ENTRY ? (bucket_t) entry.key.data[0] : BUCKET_COUNT;
    if (found == SORTER_ENTRY && bucket >= BUCKET_COUNT)
        return conversion_fail(self->conversion, DRAX_EIO, "a temporary file is damaged");
    while (rc == 0 && self->bucket < bucket)
        rc = bolt_builder_bucket_end(self->builder, bucket_name(self->bucket++));
    if (rc)
        return rc;
    if (found == SORTER_END) {
        rc = bolt_builder_end(self->builder, &self->layout);
        bolt_builder_destroy(&self->builder);
        return rc;
    }
    slice_t value = {NULL, entry.value_size};
    rc = values ? sorter_value(self->sorter, &value) : 0;
    return rc ? rc
              : bolt_builder_put(self->builder, (slice_t){entry.key.data + 1, entry.key.size - 1},
                                 value);
}

static int build_begin(etcd_writer_t *self, buffer_t *out) {
    assert(!self->builder);
    self->bucket = 0;
    self->builder = bolt_builder_new(self->layout.page_size, out);
    return self->builder ? sorter_rewind(self->sorter) : DRAX_ENOMEM;
}

static uint64_t database_size(const etcd_writer_t *self) {
    return self->layout.pages * self->layout.page_size;
}

/* ---- the interface ---- */

etcd_writer_t *etcd_writer_new(conversion_t *conversion, size_t page_size) {
    kv_t *nowhere = NULL;
    etcd_writer_t *self = calloc(1, sizeof *self);
    if (!self)
        return NULL;
    self->conversion = conversion;
    self->layout.page_size = page_size;
    self->sorter = sorter_new(conversion);
    self->users = sorter_new(conversion);
    if (self->sorter && self->users && state_staging_open(&self->staging, &nowhere) == 0)
        state_staging_visit(self->staging, record_visit, self);
    else
        etcd_writer_destroy(&self);
    return self;
}

void etcd_writer_destroy(etcd_writer_t **self) {
    etcd_writer_t *old = *self;
    kv_t *nowhere = NULL;
    *self = NULL;
    if (!old)
        return;
    state_staging_abort(&old->staging, &nowhere);
    sorter_destroy(&old->sorter);
    sorter_destroy(&old->users);
    bolt_builder_destroy(&old->builder);
    buffer_free(&old->key);
    buffer_free(&old->pages);
    free(old->message.data);
    free(old->role_hashes);
    locked_data_free(&old->locked_data);
    free(old);
}

int etcd_writer_add(etcd_writer_t *self, slice_t chunk) {
    assert(self->staging); /* etcd_writer_end was not called */
    return state_staging_add(self->staging, self->chunks++, chunk, state_chunk_last(chunk));
}

int etcd_writer_end(etcd_writer_t *self, uint64_t *size) {
    kv_t *nowhere = NULL;
    int rc = state_staging_finish(&self->staging, &nowhere);
    if (rc == 0)
        rc = meta_add(self);
    if (rc == 0)
        rc = auth_add(self);
    if (rc == 0)
        rc = position_add(self);
    if (rc == 0)
        rc = checkpoint_add(self);
    if (rc == 0)
        rc = build_begin(self, NULL);
    while (rc == 0 && self->builder)
        rc = build_step(self, false);
    if (rc)
        return rc;
    *size = database_size(self);
    warnings_give(self);
    bolt_head_write(&self->layout, &self->pages);
    return build_begin(self, &self->pages);
}

int etcd_writer_read(etcd_writer_t *self, slice_t *out) {
    assert(!self->staging);
    const uint64_t size = database_size(self);
    *out = nothing;
    if (self->given == size)
        return 0;
    if (self->pages_given == self->pages.size) {
        buffer_reset(&self->pages);
        self->pages_given = 0;
    }
    int rc = 0;
    while (rc == 0 && self->builder && self->pages.size < ETCD_PIECE_BYTES)
        rc = build_step(self, true);
    if (rc)
        return rc;
    size_t left = self->pages.size - self->pages_given;
    assert(left && database_size(self) == size); /* both passes make the same pages */
    *out = (slice_t){self->pages.data + self->pages_given, MIN_OF(left, ETCD_PIECE_BYTES)};
    self->pages_given += out->size;
    self->given += out->size;
    conversion_progress(self->conversion, 0, 100, self->given, size);
    return 0;
}

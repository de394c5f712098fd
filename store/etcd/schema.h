/* schema.h: what etcd 3.4 to 3.7 keep in a snapshot file, and what Drax adds to it.
 *
 *   file = database sha256            a bbolt database (bolt.h), and its hash
 *
 *   bucket      key -> value          numbers are big-endian; capitals are protobuf messages
 *   key         revision -> KeyValue  every version since the last compaction
 *               revision "t" -> KeyValue      a deletion; it has only the key
 *   lease       id:u64 -> Lease
 *   meta        "finishedCompactRev", "scheduledCompactRev" -> revision
 *               "consistent_index", "term" -> u64;  "storageVersion" -> "3.6.0", from 3.6 on
 *   alarm       AlarmMember -> ""
 *   auth        "authEnabled" -> u8;  "authRevision" -> u64
 *   authUsers   name -> User
 *   authRoles   name -> Role
 *   drax        "#" -> revision:u64 fingerprint:u64           the checkpoint
 *               "k" revision -> its pair's record without the value, if it has a TTL or a lease
 *               the other pairs of a Drax snapshot (record.h), except the history and the stored
 *               responses; files of release 0.4.0 have those responses
 *
 *   revision = main:u64 "_" sub:u64   `sub` orders the changes of one revision, and may have gaps
 *
 * The store's revision is the highest one in the buckets `key` and `meta`.
 *
 * etcd carries the bucket `drax` along without reading it. It counts only while the checkpoint
 * matches: every change of a pair raises the revision, and the fingerprint is the sum of the hashes
 * of the buckets whose changes do not.
 */
#ifndef DRAX_STORE_ETCD_SCHEMA_H
#define DRAX_STORE_ETCD_SCHEMA_H

#include <assert.h>

#include "broker/base/protobuf.h"
#include "store/etcd/conversion.h"
#include "store/record/record.h"

#define ETCD_REVISION_BYTES 17U
#define ETCD_TOMBSTONE 't'
#define ETCD_TTL_MOST_S UINT64_C(9000000000)
#define ETCD_FINISHED "finishedCompactRev"
#define ETCD_SCHEDULED "scheduledCompactRev"
#define ETCD_AUTH_ENABLED "authEnabled"
#define ETCD_ALARM_CORRUPT 2U
#define ETCD_ROOT_USER "root"
#define CHECKPOINT_KEY '#'
#define CHECKPOINT_BYTES 16U

/* In the order of their names. */
typedef enum {
    BUCKET_ALARM,
    BUCKET_AUTH,
    BUCKET_ROLES,
    BUCKET_USERS,
    BUCKET_CLUSTER,
    BUCKET_DRAX,
    BUCKET_KEY,
    BUCKET_LEASE,
    BUCKET_MEMBERS,
    BUCKET_MEMBERS_REMOVED,
    BUCKET_META,
    BUCKET_COUNT
} bucket_t;

/* The fields of the messages. */
enum { KV_KEY = 1, KV_CREATED, KV_MODIFIED, KV_VERSION, KV_VALUE, KV_LEASE };
enum { LEASE_ID = 1, LEASE_TTL, LEASE_REMAINING };
enum { ALARM_MEMBER = 1, ALARM_TYPE };

static inline const char *bucket_name(bucket_t bucket) {
    static const char *const names[BUCKET_COUNT] = {
        "alarm", "auth",  "authRoles", "authUsers",       "cluster", "drax",
        "key",   "lease", "members",   "members_removed", "meta"};
    assert(bucket < BUCKET_COUNT);
    return names[bucket];
}

static inline bool bucket_fingerprinted(bucket_t bucket) {
    return bucket == BUCKET_AUTH || bucket == BUCKET_ROLES || bucket == BUCKET_USERS ||
           bucket == BUCKET_LEASE;
}

static inline uint64_t fingerprint_of(bucket_t bucket, slice_t key, slice_t value) {
    return record_hash_plain(key, value) * (2 * (uint64_t) bucket + 1);
}

static inline slice_t slice_of_message(const protobuf_t *message) {
    return (slice_t) {message->data, message->size};
}

#endif

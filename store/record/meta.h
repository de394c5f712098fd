/* meta.h: what the state knows about itself, one record that every flush writes.
 *
 *   stored = 7:u32 trimmed:u64 unindexed:u64 indexed:u64 bulk:u64 named_first:u64 named_last:u64
 *            meta                      a snapshot has only `meta`, and so had releases before 0.4.0
 *   meta   = format:u32 applied:u64 term:u64 revision:u64 time_ms:u64 digest:u64 keys:u64
 *            expiring:u64 leases:u64 granted:u64 locks:u64 waiters:u64 queued:u64 config_size:u32
 *            config mark_count:u32 mark* [compacted:u64 [raised:u64 [cluster:u64]]]
 *            the numbers in brackets are left out while they are 0, and `cluster` also before
 *            cluster version 3
 *   format = 3; 4 when the config has a level, which release 0.1.0 does not know; 5 while there are
 *            range tombstones, whose records an earlier release would take for keys; 6 with a
 *            number in brackets, which release 0.2.0 cannot read
 *   config = a membership as codec_config_encode writes it; empty: none yet
 *   mark   = revision:u64 index:u64    changes after `revision` are in entries from `index` on
 */
#ifndef DRAX_STORE_META_H
#define DRAX_STORE_META_H

#include "broker/message/message.h"
#include "broker/pack/pack.h"

#define META_FORMAT 3u
#define META_FORMAT_LEVEL 4u
#define META_FORMAT_RANGE_TOMBSTONES 5u
#define META_FORMAT_NUMBERED 6u
#define META_FORMAT_STORED 7u
#define META_MARKS 128u
#define META_MARK_REVISIONS 1000u /* marks reach back further than JOURNAL_KEEP_REVISIONS */

typedef struct meta_mark {
    uint64_t revision, index;
} meta_mark_t;

/* What a node knows about its own history (store/state/history.c). Revisions are 0 for none. */
typedef struct meta_history {
    uint64_t trimmed;   /* the `total` before the oldest record */
    uint64_t unindexed; /* the last revision that may have replaced a pair without a version */
    uint64_t indexed;   /* the last revision with a put whose value is found by its key */
    uint64_t bulk;      /* the last revision with a bulk deletion */
    uint64_t named_first, named_last; /* all records that name a log entry lie between these */
} meta_history_t;

typedef struct meta {
    bool portable; /* it was decoded from the form without `history` */
    meta_history_t history;
    uint64_t applied, term;
    uint64_t revision;
    uint64_t compacted; /* reads and watches below this revision are refused */
    uint64_t raised;    /* the revision to which revision_raise last skipped; 0: it never has */
    uint64_t cluster;   /* its id, so that a snapshot names it; 0: not known */
    uint64_t time_ms;
    uint64_t digest;
    uint64_t keys;
    uint64_t expiring; /* keys with a time to live */
    uint64_t leases;   /* there are */
    uint64_t granted;  /* the last lease's number */
    uint64_t locks;    /* that are held */
    uint64_t waiters;  /* that wait for one */
    uint64_t queued;   /* the last waiter's number */
    config_t config;
    bool tombstones; /* there are pairs of kind b */
    size_t mark_count; /* oldest first */
    meta_mark_t marks[META_MARKS];
} meta_t;

void meta_encode(const meta_t *self, buffer_t *out); /* appends; out->failed when out of memory */
/* As meta_encode, for a snapshot that a client saves. The drax-cli of release 0.4.0 checks what it
 * saves, so the config has at most version 3, and `etcd_open` is the top bit of `cluster`. That
 * release ignores the bit, and so takes the etcd port's logins to be on. From version 6 on, the
 * config is unchanged, because earlier releases would take the records of locks for damage. */
void meta_encode_backup(const meta_t *self, buffer_t *out);
void meta_encode_stored(const meta_t *self, buffer_t *out);
/* Of either form. */
int meta_decode(meta_t *out, slice_t bytes);         /* DRAX_ECORRUPT, DRAX_EVERSION */

/* Before the entry `index` is applied: notes where the journal stands, now and then. */
void meta_mark(meta_t *self, uint64_t index);
/* An entry at or before the one that made `revision`; 0: not known any more. */
uint64_t meta_index_of_revision(const meta_t *self, uint64_t revision);

#endif

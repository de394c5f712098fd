/* storage_actor.h: the actor that owns the disk: journal and state of one node.
 *
 * Owns: the home's files, the queue of writes, what is applied when, queries, flushing, journal
 * compaction, expiry proposals, snapshots in both directions. Must not know: terms' meaning,
 * elections, clients' envelopes.
 *
 * Invariants
 *  1. WRITTEN(seq) leaves only after everything up to write `seq` has been synced.
 *  2. An entry is applied only when it is committed and in the synced journal here, so the state on
 *     disk never is ahead of the journal (but right after a snapshot was installed, see home.h).
 *  3. After a failed write or sync nothing more is acknowledged: the turn returns the error and the
 *     process ends. A full disk is no such failure: writes wait, and raft is told (`no_space`).
 *  4. Until raft has sent OPEN to this life of the actor, and again after a snapshot was installed,
 * its WRITEs are dropped.
 */
#ifndef DRAX_ACTORS_STORAGE_ACTOR_H
#define DRAX_ACTORS_STORAGE_ACTOR_H

#include "actors/actor.h"
#include "actors/storage/worker.h"
#include "broker/log.h"
#include "broker/stats/stats.h"
#include "store/fs/fs.h"
#include "store/kv/kv.h"

typedef struct storage_actor storage_actor_t;

typedef struct storage_options {
    const char *home; /* borrowed; "." for a process that made it its working directory */
    const fs_t *fs;
    const post_t *post;
    const log_t *log;
    stats_t *stats; /* borrowed; NULL: nothing is counted */
    /* Opens the ordered store in `directory`, as kv_leveldb_open; NULL: that. */
    int (*kv_open)(void *kv_hint, kv_t **out, const char *directory, bool create);
    /* As kv_leveldb_continuous; NULL: with kv_open, its files always are. */
    bool (*kv_continuous)(void *kv_hint, const char *directory);
    /* Takes a damaged one back, as kv_leveldb_cut; NULL: with kv_open, it cannot. */
    int (*kv_cut)(void *kv_hint, const char *directory);
    /* Reads what is left of one that does not open, as kv_leveldb_open_damaged; may be NULL. */
    int (*kv_open_damaged)(void *kv_hint, kv_t **out, const char *directory, const char *scratch);
    void *kv_hint;
    worker_mode_t workers;
    bool join;         /* --peer was given: a home that nobody used is made anew */
    bool keyed;        /* the node's own ports are secured */
    bool etcd_guarded; /* its etcd port has --etcd-ca, is on loopback, or stands in for etcd's */
    uint64_t seed;     /* names snapshot sessions */
    uint64_t machine; /* which boot of it this is, and in the lower half which home; 0: not known */
    /* How the path of the witness file begins (home_witness); borrowed. NULL: there is none. */
    const char *witness;
    /* 0: JOURNAL_SEGMENT_BYTES, JOURNAL_KEEP_BYTES, JOURNAL_KEEP_REVISIONS, SNAPSHOT_CHUNK_BYTES,
     * STATE_FLUSH_MS, DIGEST_STEP, as state_bulk_delete_set has it, and as scrub.c.
     * The default of keep_revisions grows in proportion to a larger keep_bytes. */
    uint64_t segment_bytes, keep_bytes, keep_revisions, chunk_bytes, flush_ms, digest_step;
    uint64_t bulk_delete_keys, scrub_ms;
    uint64_t keep_ms;     /* history is also kept while it is younger than this, if there is room */
    bool keep_bytes_firm; /* `keep_bytes` bounds the history even while it is that young */
    uint64_t keep_most_bytes; /* that bound; it is computed from the other options */
    bool keep_previous;       /* the history keeps the pair that each change replaces */
    uint64_t slice_bytes;     /* effort of one attempt at a scan; 0: STORAGE_SLICE_BYTES */
    uint64_t memory_bytes;    /* that this actor may use; 0: there is no limit */
    bool memory_advisory;     /* that limit only sizes caches and buffers, and fails no request */
    uint64_t volume_bytes; /* the size of the home's file system; 0: no reserve is kept (space.h) */
    uint64_t quota_bytes;  /* that the state may take on disk; 0: there is no quota */
    uint32_t voters;       /* the setting; 0: this is no fleet */
    /* The home is a copy that is only read (salvage.h): what is damaged is left out. */
    bool salvage;
    /* Called now and then within a turn that takes long, and before a write; may be NULL. */
    void (*busy)(void *hint);
    void *hint;
    uint64_t (*wall_s)(void);   /* seconds since 1970, for people; may be NULL */
    uint64_t (*clock_ms)(void); /* that of the turns, to time the disk within one; may be NULL */
    /* The clock by which TTLs run while the store is closed (closed_time.h). NULL: they pause. */
    uint64_t (*boot_clock_ms)(void);
    uint64_t boot_clock_id; /* differs if two readings of that clock may not be comparable */
    bool before_gateway;    /* the gateway does not start until this actor is ready */
    bool slow_disk;         /* use the sync thread however fast the syncs are; for tests */
    /* home_leftovers_check, which reads the real file system. NULL if `fs` is a simulated one. */
    int (*leftovers_check)(const char *home, char *detail, size_t detail_size);
} storage_options_t;

/* Opens what the home holds; an empty home is fine. `detail` gets a sentence on failure:
 * DRAX_ECORRUPT, DRAX_EIO, DRAX_ENOSPC, DRAX_ENOMEM. */
int storage_actor_new(storage_actor_t **out, const storage_options_t *options, char *detail,
                      size_t detail_size);
void storage_actor_destroy(storage_actor_t **self);

/* Any actor calls this if a socket in `home` has found no space, as on a full XFS volume, with
 * `*attempts` at 0 the first time. Releases the reserve (space.h), which storage takes back at its
 * next check. Returns true if the attempt should be repeated. Keeps errno otherwise. */
bool storage_socket_room(const char *home, unsigned *attempts);

/* The free space with which a node takes writes at its first start on a restored state. */
uint64_t storage_first_start_bytes(uint64_t volume_bytes, uint64_t state_bytes);

/* For the loop: workers to watch, by a number below STORAGE_WORKERS (worker_fd, worker_collect). */
#define STORAGE_WORKERS 4u
worker_t *storage_actor_worker(storage_actor_t *self, unsigned number);

/* Between two turns: appends the outcome of an administrator's `exists`, or get of a current
 * value, if that needs no disk, no peer and no wait, and the state is not beyond `max_revision`.
 * Otherwise it returns false, and `out` is of no use. */
bool storage_actor_get(storage_actor_t *self, const request_t *get, uint64_t max_revision,
                       uint64_t now_ms, buffer_t *out);

/* Whether its next turn is expected to take no longer than one sync of a quick disk. */
bool storage_actor_is_quick(const storage_actor_t *self);

extern const actor_ops_t storage_actor_ops;

#endif

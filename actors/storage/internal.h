/* internal.h: the storage actor's insides, shared by its files:
 *
 *   storage_actor.c     life, messages, turns
 *   open.c      opening and making what the home holds, and telling raft of it
 *   recover.c   the state that a start goes on from
 *   convert.c   the state of an earlier release, copied into the current layout
 *   write.c     the write queue, the journal
 *   retention.c   old entries: reading them for followers, and dropping them
 *   reserve.c   checks of free disk space; segments ahead
 *   apply.c     committed entries into the state, results, expiry, flushing, clearing
 *   sizes.c     how large buffers and caches may become
 *   space.c     the disk reserve and the quota
 *   query.c     reads, parked until they are safe
 *   scan.c      reads that visit many keys: in slices, or on the thread of reader.c
 *   long_read.c   how scans, views, snapshots and the scrub wait for a flush and hold a state
 *   snapshot.c  sending snapshots;  receive.c   receiving and installing them
 *   backup.c    snapshots for clients
 *   loss.c      what the disk has lost of what it had synced
 *   damage.c    what is done about damage, and how it is reported
 *   rebuild.c   a copy of what can be read of a damaged state;  lost_keys.c   what it lacks
 *   log_repair.c   a damaged journal
 *   scrub.c     reading the whole state, to find damage;  verify.c   the same for a client
 *   watch.c     changes, present and past, for the gateway's watches
 *   audit.c     who may read; lines about refusals and administrators
 *   view.c      first pairs that do not fit in one answer
 */
#ifndef DRAX_ACTORS_STORAGE_INTERNAL_H
#define DRAX_ACTORS_STORAGE_INTERNAL_H

#include "actors/storage/repair/damage.h"
#include "actors/storage/sizes.h"
#include "actors/storage/space.h"
#include "actors/storage/reader.h"
#include "actors/storage/storage_actor.h"
#include "actors/storage/watch.h"
#include "actors/storage/repair/witness.h"
#include "broker/error.h"
#include "broker/message/block.h"
#include "store/home/home.h"
#include "store/journal/commit_note.h"
#include "store/journal/journal.h"
#include "store/journal/sync_note.h"
#include "store/state/state.h"

/* Committed work done in one turn, so that a turn stays short. */
#define STORAGE_APPLY_BYTES (2u << 20)
#define STORAGE_APPLY_ENTRIES 256u
#define STORAGE_ANSWER_BYTES (1u << 20)
/* Effort (budget.h) of the entries that one turn applies, of the reads of single keys or of past
 * changes that it answers, and of one attempt at a scan. 1 MiB takes about a millisecond. */
#define STORAGE_APPLY_EFFORT_BYTES (8u << 20)
#define STORAGE_QUERY_EFFORT_BYTES (2u << 20)
#define STORAGE_SLICE_BYTES (4u << 20)
/* While entries wait to be applied, scans and history are served in one of so many turns. */
#define STORAGE_BEHIND_TURNS 4u
/* A larger batch of answers takes its buffer along; a smaller one is copied, and leaves it. */
#define STORAGE_COPY_BYTES (256u << 10)
/* Past changes: for one question at most so much of the log is read, so far ahead; and so many
 * questions are answered in a turn. */
#define STORAGE_SCAN_BYTES (1u << 20)
#define STORAGE_READ_AHEAD_BYTES (256u << 10)
#define STORAGE_QUESTIONS 16u
/* History copied out of a log that is too long, with one flush. */
#define STORAGE_SETTLE_BYTES (4u << 20)
/* A read whose index never came is forgotten; its gateway has given up long before. */
#define STORAGE_QUERY_MS 10000u
#define STORAGE_RETRY_MS 250u
/* A sync that takes this long is logged, but at most one in each period. */
#define STORAGE_SLOW_SYNC_MS 1000u
#define STORAGE_SLOW_SYNC_PERIOD_MS 5000u
/* Entries that were fetched for a follower stay for one to two such periods, while the journal is
 * no larger than this multiple of what it usually keeps. */
#define STORAGE_FETCHED_MS 3000u
#define STORAGE_FETCHED_KEEP_FACTOR 8u
/* So much later raft hears of a write that was acknowledged from here; at once after so many bytes,
 * because raft keeps the entries in memory until then. */
#define STORAGE_WRITTEN_MS 25u
#define STORAGE_WRITTEN_BYTES (1u << 20)
/* The gateway is waited for with the first entries, and the results in them, after an OPEN. */
#define STORAGE_GATEWAY_MS 500u
/* Looked at in one turn, where keys were deleted. */
#define STORAGE_CLEAR_RECORDS 128u
/* For so long after a write or a query, more are expected. */
#define STORAGE_IN_USE_MS 50u
#define STORAGE_EXPIRE_RETRY_MS 500u
/* A restart may lose 1/100 of the time until the next expiry, within these bounds. */
#define STORAGE_CLOCK_MS 1000u
#define STORAGE_CLOCK_MOST_MS 60000u
#define STORAGE_CLOCK_SHARE 100u
/* It may also lose the time of this many commits, so that timestamps leave slow disks idle. */
#define STORAGE_CLOCK_COMMITS 10u
#define STORAGE_STATUS_MS 100u
#define STORAGE_SETTLE_MS 3000u
/* At the indexes that are multiples of this, raft is told the state's digest: the same on all nodes.
 */
#define STORAGE_DIGEST_STEP 64u
/* How often raft is told that a snapshot is wanted. */
#define STORAGE_ASK_MS 1000u

#define BACKUP_PEER 0u     /* stands for a client in a snapshot's session */
#define BACKUP_SESSIONS 4u /* the snapshots that clients can fetch at the same time */
#define ALL_SESSIONS (SNAPSHOT_SESSIONS + BACKUP_SESSIONS)

typedef struct write_item {
    message_t message; /* WRITE */
    struct write_item *next;
} write_item_t;

typedef struct query_item {
    message_t message; /* QUERY */
    batch_t cursor;
    bool begun;
    uint64_t received_ms;
    uint64_t index; /* the first read index that was named for it; 0: none yet */
    TAILQ_ENTRY(query_item) link;
} query_item_t;

/* Entries that were written and wait to be applied: a contiguous run. */
typedef struct tail {
    entry_t *items; /* ring of `capacity` */
    size_t capacity, head, count;
    size_t bytes;
} tail_t;

typedef struct snapshot_session {
    uint64_t id; /* 0: free */
    uint64_t peer;
    state_snapshot_t *snapshot;
    long_read_t read;
    bool complete; /* the last chunk was read; it may be asked for again */
    uint64_t used_ms;
    uint64_t chunk_count; /* 0 until the last chunk was built */
} snapshot_session_t;

/* A received chunk, while the flusher has it. */
typedef struct staged_chunk {
    worker_job_t job;
    struct staging *staging;
    message_t message;
    int code;
} staged_chunk_t;

typedef struct staging {
    bool active;
    bool ended;  /* the last chunk was received */
    bool failed; /* it is dropped when the flusher has returned all chunks */
    uint64_t session;
    uint64_t stored, received; /* counts of chunks; the flusher has those in between */
    uint64_t number;           /* of the state directory it goes to */
    state_staging_t *state;
    kv_t *kv;                /* complete, after the last chunk */
    message_snapshot_t last; /* the last chunk, without its payload */
    staged_chunk_t chunks[SNAPSHOT_WINDOW];
} staging_t;

typedef struct storage_scans {
    scan_queue_t waiting;
    scan_queue_t long_scans; /* they need the reader */
    reader_t reader;
    size_t answered_bytes; /* since there last were no scans */
} storage_scans_t;

typedef enum {
    SCRUB_IDLE,
    SCRUB_FILES, /* the flusher checks the files, and the state must stay open until it is done */
    SCRUB_RECORDS
} scrub_phase_t;

typedef struct scrub {
    scrub_phase_t phase;
    worker_job_t files_job;
    int files_code;
    state_snapshot_t *snapshot; /* NULL: no record was read yet */
    long_read_t read;
    uint64_t chunk, at_ms;      /* the next one, and when */
    /* Requests are numbered from 1. These are the last one that was made, that the current pass
     * serves, whose pass has ended, and whose pass found nothing wrong. */
    uint64_t requested, serves, ended, passed;
    uint64_t flush_index; /* the next requested pass waits for a flush of this index */
    uint64_t passed_s;    /* when a pass last found nothing wrong, since 1970; 0: never */
} scrub_t;

#define VERIFY_DIGESTS 4096u

/* The digests at the last `count` applied indexes, each at index % VERIFY_DIGESTS. */
typedef struct recent_digests {
    uint64_t values[VERIFY_DIGESTS];
    uint64_t count;
} recent_digests_t;

typedef struct audit_span {
    uint64_t end_ms, written, left_out;
} audit_span_t;

typedef struct storage_fetched {
    uint64_t period, index; /* index 0: none */
} storage_fetched_t;

/* The transitions are drawn at the head of storage_actor.c. */
typedef enum {
    STORAGE_EMPTY,      /* there is no file `identity` */
    STORAGE_VACANT,     /* that file names no cluster, so all other files may be discarded */
    STORAGE_STATE_LOST, /* there is a journal, but `state` is NULL */
    STORAGE_STALLED,    /* the state is damaged: it is read, but not flushed (damage.h) */
    STORAGE_SERVING
} storage_phase_t;

struct storage_actor {
    storage_options_t options;
    storage_sizes_t sizes;
    space_t space;
    storage_fetched_t fetched[2];
    const post_t *post;
    const log_t *log;
    char home[LIMIT_PATH_BYTES];
    int fatal;       /* not 0: the turn returns it */
    uint64_t now_ms; /* of the last event, for the workers' completions */
    audit_span_t refusals, admin_actions;

    storage_phase_t phase;
    home_identity_t identity;
    home_current_t current;
    journal_t *journal;
    commit_note_t *note; /* NULL: it could not be made */
    sync_note_t *synced; /* likewise */
    witness_t *witness;  /* the same marks, outside the home; NULL: there is none */
    sync_mark_t mark;    /* as noted last */
    raft_doubt_t doubt;
    state_t *state;
    uint64_t state_asked_ms;
    uint64_t members_index; /* at which this life last saved the file `members`; 0: it has not */
    damage_t damage;

    bool opened; /* raft sent OPEN */
    uint64_t opened_ms;
    write_item_t *writes, *writes_newest; /* newest: undefined while there are none */
    uint64_t seq_received, seq_durable;
    message_ack_t acked;                 /* the last that left since WRITTEN was sent */
    uint64_t connected, connected_index; /* to this leader, as the membership of then names it */
    uint64_t commit;
    uint64_t
        settle_index;   /* the journal's end at the start: what may have been applied before it */
    uint64_t settle_ms; /* or until then, when there is no leader; 0: settled */
    uint64_t settle_floor; /* but not before this was applied: it was noted */
    bool write_blocked;    /* the first write found no room */
    uint64_t retry_ms;
    bool written_changed; /* raft is to hear at once: of a write, first_index or no_space */
    uint64_t written_ms;  /* or until then; 0: of nothing */
    size_t written_bytes; /* of the entries that raft has not heard of */
    uint64_t sync_ms;      /* how long the last sync took, with its appends */
    uint64_t sync_warn_ms; /* no slow sync is logged before this time */
    tail_t tail;

    uint64_t clock_ms, clock_at_ms; /* cluster time, and when it was told; 0: never */
    bool leader;
    bool proposing; /* an expiry or clock block is under way */
    uint64_t proposed_ms;
    uint64_t commit_ms; /* the age of the last entry at the start of the turn that applied it */
    uint64_t expire_ms; /* when the next expiry is to be proposed, if that is still to come */

    TAILQ_HEAD(, query_item) queries;
    uint64_t ready_id, ready_index;
    bool busy;         /* more to do at once */
    uint32_t behind;   /* turns in a row that left committed entries to be applied */
    uint64_t asked_ms; /* when the last write or query came */
    uint64_t clear_ms; /* when clearing goes on; 0: it does not pause */

    worker_t *flusher, *reserver;
    worker_job_t flush_job, reserve_job;
    bool flushing;
    int flush_code;
    uint64_t dirty_ms;       /* when the overlay got its first change; 0: clean */
    uint64_t frozen_ms;      /* when the last flush began */
    bool flush_first;        /* none began for long before dirty_ms */
    uint64_t release_ms;     /* when memory is given back; 0: not until a flush */
    uint64_t flush_retry_ms; /* when what failed is tried again; 0: nothing did */
    bool flush_no_space;
    journal_reserve_t *reserve;
    uint64_t reserve_retry_ms;

    long_reads_t long_reads;
    storage_scans_t scans;
    storage_watch_t watch;

    scrub_t scrub;
    recent_digests_t digests;
    snapshot_session_t sessions[ALL_SESSIONS]; /* those of peers, then those of clients */
    uint64_t session_count;
    staging_t staging;
    bool install_due;

    uint64_t status_ms;                    /* when STORE_STATUS is due */
    uint64_t status_applied, status_first; /* as last told */
    bool stopping;
    buffer_t scratch, outcome, events;
};

static inline bool storage_has_log(const storage_actor_t *self) {
    return self->phase != STORAGE_EMPTY && self->phase != STORAGE_VACANT;
}

static inline bool storage_has_state(const storage_actor_t *self) {
    return self->phase == STORAGE_STALLED || self->phase == STORAGE_SERVING;
}

/* The last applied index, or 0 without a state. */
static inline uint64_t storage_applied(const storage_actor_t *self) {
    return storage_has_state(self) ? state_applied(self->state) : 0;
}

/* Removes the state directory `number`. If that fails, the next start removes it. */
static inline void storage_state_remove(const storage_options_t *options, uint64_t number) {
    char path[LIMIT_PATH_BYTES];
    home_state_path(path, options->home, number);
    (void) options->fs->remove_tree(options->fs->self, path);
}

/* Call this regularly during work that takes longer than a turn should. */
static inline void storage_watchdog_feed(const storage_options_t *options) {
    if (options->busy)
        options->busy(options->hint);
}

/* write.c */
void storage_write_receive(storage_actor_t *self, message_t *message);
int storage_write_turn(storage_actor_t *self, uint64_t now_ms);
/* Takes the commit index of the first waiting write, which must exist, as far as it is valid
 * without the write. */
void storage_commit_synced(storage_actor_t *self);
void storage_writes_clear(storage_actor_t *self);
void storage_written_send(storage_actor_t *self);
bool storage_no_space(const storage_actor_t *self);

/* retention.c */
/* Gives `keep_bytes` and `keep_revisions` their defaults, and fits them to the quota. */
void storage_retention_settle(storage_options_t *options);
/* Tells a state that was just opened how much history to keep. */
void storage_history_set(storage_actor_t *self);
/* Fits the history to the space that is left, and reports on it. `time_ms` is cluster time. */
void storage_history_fit(storage_actor_t *self, uint64_t time_ms);
/* How much history a snapshot has, for a peer or for a backup. */
uint64_t storage_snapshot_history_bytes(const storage_actor_t *self, bool for_peer);
/* Makes the file `members` durable at the index `dropped` or a later one. Call this before the
 * journal drops the entries up to that index, which must have been applied. */
void storage_members_keep(storage_actor_t *self, uint64_t dropped);
void storage_fetch(storage_actor_t *self, const message_t *message);
int storage_compact(storage_actor_t *self);
int storage_history_settle(storage_actor_t *self, const history_source_t *source);

/* reserve.c */
void storage_reserve_turn(storage_actor_t *self, uint64_t now_ms);

void tail_clear(tail_t *self);

/* apply.c */
int storage_apply_turn(storage_actor_t *self, uint64_t now_ms);
/* Until when apply waits for a gateway that is not there; 0: it does not. */
uint64_t storage_gateway_awaited_ms(const storage_actor_t *self, uint64_t now_ms);
void storage_expire_turn(storage_actor_t *self, uint64_t now_ms);
void storage_flush_turn(storage_actor_t *self, uint64_t now_ms);
/* Takes away what large deletions left. */
void storage_clear_turn(storage_actor_t *self, uint64_t now_ms);
/* Counts ahead what is about to be deleted. */
void storage_precount_turn(storage_actor_t *self);
/* The overlay has its first change. */
void storage_dirty(storage_actor_t *self, uint64_t now_ms);
/* When what is dirty is flushed at the latest. */
uint64_t storage_flush_ms(const storage_actor_t *self);
uint64_t storage_time_ms(const storage_actor_t *self, uint64_t now_ms);

/* query.c */
void storage_query_receive(storage_actor_t *self, message_t *message, uint64_t now_ms);
void storage_read_ready(storage_actor_t *self, const message_t *message);
int storage_query_turn(storage_actor_t *self);
/* Drops the queries that have waited for STORAGE_QUERY_MS, and still cannot be answered. */
void storage_queries_expire(storage_actor_t *self, uint64_t now_ms);
void storage_queries_clear(storage_actor_t *self);
/* The batch that batch_count_begin began in self->scratch, as one ANSWER with the `seq` of its
 * query; nothing when `count` is 0. */
int storage_answer_send(storage_actor_t *self, uint64_t seq, size_t count);
/* The same for answers from an earlier state, whose `applied` and `digest` are in `as`, with
 * `seq`. */
int storage_answer_send_as(storage_actor_t *self, const message_batch_t *as, size_t count);
/* Nothing was added to the batch, because the query is answered later. It differs from
 * STATE_REFUSED, so that neither can be taken for the other. */
#define ANSWER_DEFERRED 2
/* Adds the answer to one query to that batch, unless it takes more than about `effort`: then it
 * returns what state_query_slice did. ANSWER_DEFERRED: it needs a view. */
int storage_query_answer(storage_actor_t *self, const scan_t *query, uint64_t effort);
void storage_batch_stamp(const storage_actor_t *self, message_t *message);

/* scan.c */
int storage_scan_turn(storage_actor_t *self, uint64_t now_ms);
uint64_t storage_scan_deadline(const storage_actor_t *self, uint64_t now_ms);

/* snapshot.c */
/* Reads a chunk of the snapshot that `wanted` names, or of a new one (session 0), whose receiver is
 * `wanted->peer`: one at a time, except for BACKUP_PEER. DRAX_ENOTFOUND: there is no such snapshot
 * any more. DRAX_EINVAL: that chunk is not next. Others: it cannot be read. */
int storage_snapshot_read(storage_actor_t *self, message_snapshot_t *out,
                          const message_snapshot_t *wanted, uint64_t now_ms);
/* The revision of the snapshot `session`; 0: there is none. */
uint64_t storage_snapshot_revision(const storage_actor_t *self, uint64_t session);
void storage_snapshot_fetch(storage_actor_t *self, const message_t *message, uint64_t now_ms);
void storage_snapshot_turn(storage_actor_t *self, uint64_t now_ms);

/* receive.c */
void storage_snapshot_chunk(storage_actor_t *self, message_t *message);
int storage_receive_turn(storage_actor_t *self, uint64_t now_ms);
/* When raft is next told that a snapshot is wanted; UINT64_MAX: none is. */
uint64_t storage_ask_ms(const storage_actor_t *self);
/* Discards a snapshot that is being received, unless the flusher still has chunks of it. */
void storage_staging_drop(storage_actor_t *self);

/* scrub.c */
void storage_scrub_turn(storage_actor_t *self, uint64_t now_ms);
/* Makes a whole pass now. DRAX_EUNSOUND: the records do not match the digest. Other errors are those
 * of reading. Without an error, `*derived_sound` says whether the derived records are correct. */
int storage_scrub_all(storage_actor_t *self, bool *derived_sound);
/* Asks for a pass at full speed over all that is applied. Returns the number of the request. */
uint64_t storage_scrub_request(storage_actor_t *self);

/* verify.c */
/* Call this when a state was opened, and after each entry. */
void storage_digest_keep(storage_actor_t *self);
int storage_verify_answer(storage_actor_t *self, const request_t *request, buffer_t *out);

/* rebuild.c */
/* Puts a copy of the state, which is closed, in its place. DRAX_EAGAIN: that is not possible, and
 * nothing has changed. Other errors are those of the file system. */
int storage_state_rebuild(storage_actor_t *self);

/* lost_keys.c */
void storage_lost_add(buffer_t *ranges, const state_loss_t *loss);
/* Writes the ranges into the state directory `number`, which is kept from then on. */
int storage_lost_save(storage_actor_t *self, uint64_t number, const buffer_t *ranges);
/* Adds those of the state directory `number` to the actor's. DRAX_ENOTFOUND: it is not kept. */
int storage_lost_load(storage_actor_t *self, uint64_t number);
/* Could the answer to this read depend on a key that is lost? */
bool storage_lost_touched(storage_actor_t *self, const request_t *request);

/* log_repair.c */
/* Opens the journal, and repairs it if it is damaged. Errors and `detail` as of journal_open. */
int storage_log_open(storage_actor_t *self, char *detail, size_t detail_size);
/* Once the state has been recovered. Errors of the journal. */
int storage_log_recovered(storage_actor_t *self);
/* Ends a repair as soon as that is possible. */
void storage_log_repair_turn(storage_actor_t *self);

/* backup.c */
/* Appends to `out` the outcome of a request for a chunk. Not 0: storage cannot go on. */
int storage_backup_answer(storage_actor_t *self, const request_t *request, uint64_t now_ms,
                          buffer_t *out);

/* loss.c */
/* Opens the note of what was synced, and compares the journal with it, before anything is written to
 * that. `used`: the home is not just being made. Errors of the journal. */
int storage_loss_find(storage_actor_t *self, bool used);
/* Whether the log may lack what was synced, or have in its place what that had replaced. */
bool storage_loss_possible(const storage_actor_t *self);
/* Logs what is lost, once the state has been recovered. */
void storage_loss_log(storage_actor_t *self);
/* After each sync of the journal, before anybody hears of it. */
void storage_synced(storage_actor_t *self);
/* Closes the notes; after a clean stop, with a mark that says so. */
void storage_loss_close(storage_actor_t *self);
/* As raft sees it by now. */
void storage_doubt_set(storage_actor_t *self, raft_doubt_t doubt);

/* False while a node that starts again may not have applied what it had before: answers without a
 * quorum wait, so that the revision does not go back. */
static inline bool storage_settled(const storage_actor_t *self) {
    return !self->settle_ms;
}

/* open.c */
/* Opens all that there is; an empty home stays as it is. `detail`, empty so far, gets a sentence.
 */
int storage_home_open(storage_actor_t *self, char *detail, size_t detail_size);
/* Is this the home of a cluster of one to which no user ever wrote? */
bool storage_home_unused(storage_actor_t *self);
/* From now on it is an empty one, which keeps `callers`; the actor has to be made anew. */
int storage_home_vacate(storage_actor_t *self, const config_t *callers);
/* Makes the node that a FORMAT names in a home that holds none. */
int storage_format(storage_actor_t *self, const message_t *message);
void storage_open_receive(storage_actor_t *self);
void storage_opened_send(storage_actor_t *self);

/* recover.c */
/* Says what failed, unless `detail` tells more already; gives `rc` back. */
int storage_detail_set(char *detail, size_t size, const char *what, int rc);
/* Notes whether the state's files need a check. Call this before they are first opened, because
 * that destroys the evidence. After an error of the file system they must not be opened. */
int storage_state_inspect(storage_actor_t *self);
/* What a state that was just opened has to be told. */
void storage_state_set(storage_actor_t *self);
/* The state directory that CURRENT names; `create`: there is none yet. */
int storage_state_open(storage_actor_t *self, bool create, char *detail, size_t detail_size);
/* How far the state reaches, whatever the journal says; 0: there is none that can be used. */
uint64_t storage_state_reached(storage_actor_t *self, uint64_t *term);
/* Opens the state, whatever became of it, so that the journal goes on from it, and sets the phase.
 * `detail` is empty, and gets a sentence on failure: DRAX_ECORRUPT, … */
int storage_state_recover(storage_actor_t *self, char *detail, size_t detail_size);
/* Restarts storage, which then does not open the state. */
void storage_state_differs(storage_actor_t *self, const message_digest_t *others);

/* audit.c */
/* As state_admit, with a line for the log. */
int storage_admit(storage_actor_t *self, const request_t *request, refusal_t *out);
/* Likewise, but appends the outcome of a refusal to `out`. */
int storage_admit_or_refuse(storage_actor_t *self, const request_t *request, buffer_t *out);
void storage_audit(storage_actor_t *self, bool refusal, const char *line);
state_audit_fn storage_audit_command;
void storage_audit_turn(storage_actor_t *self);

#endif

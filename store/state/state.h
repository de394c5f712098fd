/* state.h: the replicated state machine over an ordered store.
 *
 * Owns: keys, time-to-live, blocks' origins, client sessions, the membership as applied, revision
 * and applied index; the overlay that holds what is not yet flushed. Must not know: clocks,
 * randomness, settings, sockets, the journal. What an entry does depends on the log alone.
 *
 * Invariants
 *  1. The kv store only ever changes by one synced batch that holds a whole overlay and its applied
 * index, so what is on disk is the state exactly at kv's applied index; replaying the journal from
 * there gives the rest.
 *  2. Reads see overlay, then frozen overlay (being flushed), then kv.
 *  3. digest is the sum over all records of a 64-bit hash of (key, record): order-independent, kept
 * at every change, equal on all nodes at equal applied index.
 *
 * Errors: DRAX_EIO, DRAX_ECORRUPT from the kv store while it changes mean that the state cannot go
 * on: it has to be opened again, and perhaps rebuilt (state_rebuild). A failed read harms nothing.
 */
#ifndef DRAX_STORE_STATE_H
#define DRAX_STORE_STATE_H

#include <stdatomic.h>

#include "broker/message/message.h"
#include "broker/rpc/rpc.h"
#include "store/kv/kv.h"
#include "store/record/history.h"

typedef struct state state_t;

/* The state in `kv` (taken over, closed by state_close); an empty one is a new state.
 * DRAX_ECORRUPT, DRAX_EIO, DRAX_ENOMEM; on failure `kv` is closed. */
int state_open(state_t **out, kv_t **kv);
void state_close(state_t **self); /* does not flush */

/* What applying an entry tells. `results`: one outcome (rpc.h) for each command of a block that was
 * applied, in order, as a batch payload with token 0 (block.h); borrowed until the next apply. NULL
 * for other entries and for a block that was skipped. A request that waits has its number as token,
 * and one byte, true (msgpack) when its client can ask for it again. */
typedef struct state_applied {
    uint64_t node, boot, seq; /* the block's origin; 0 for others */
    bool skipped;             /* the block did not count: `last_seq` is the last one that did */
    uint64_t last_seq;
    uint64_t
        last_boot; /* the greatest boot of that node's gateways so far, this block's included */
    const buffer_t *results;
    bool changed;        /* keys: state_changes tells which */
    bool access_changed; /* a user was changed, or authentication or logins were enabled */
    /* What requests that waited came to, of whatever gateways: elements of a batch, as many as
     * settled_count, each with the waiter's number as its token; no bytes: not known any more. */
    const buffer_t *settled;
    size_t settled_count;
} state_applied_t;

/* Applies `entry`, whose index must be applied + 1 (else DRAX_EINVAL). After any other error the
 * state is half an entry ahead and refuses everything but state_close: start again from what is
 * flushed. Malformed commands get an INVALID_ARGUMENT outcome; a malformed block is skipped; both
 * the same on every node. */
[[nodiscard]] int state_apply(state_t *self, const entry_t *entry, state_applied_t *out);

#define STATE_REFUSED 1
#define STATE_LINE_BYTES 400u

typedef struct refusal {
    rpc_code_t code;
    char text[STATE_LINE_BYTES]; /* printable */
    rpc_reason_t reason; /* never of a refusal that is stored, because that is in the digest */
} refusal_t;

/* May its sender have this request served, of whatever method? 0, STATE_REFUSED with `out`, or an
 * error. Commands of the log are checked so when they are applied; reads, by who calls state_query. */
int state_admit(state_t *self, const request_t *request, refusal_t *out);
/* Borrowed until the next apply; size 0: it has none. */
slice_t state_sender_name(state_t *self, const sender_t *sender);
/* The same for all keys of one user; 0: it is no user. */
uint64_t state_sender_id(state_t *self, const sender_t *sender);
/* Hears of commands that were denied, and of changes of users, with the gateway that proposed them. */
typedef void state_audit_fn(void *hint, uint64_t node, uint64_t boot, bool refusal,
                            const char *line);
void state_audit_set(state_t *self, state_audit_fn *audit, void *hint);

/* Returns 1 if a write depends on records that damage has removed from this state. It is then not
 * applied. Otherwise 0, or an error. `denied`: its sender lacks the right. Only a cluster's only
 * voter may ever say so, because other states would differ. */
typedef int state_lost_fn(void *hint, const request_t *request, bool denied);
void state_lost_set(state_t *self, state_lost_fn *lost, void *hint);

/* What may come out differently if entries are applied to a copy instead of the whole state, apart
 * from the keys that it lacks. Each value includes those before it. These numbers are stored. */
typedef enum {
    STATE_DOUBT_NONE = 0,
    STATE_DOUBT_NUMBERS = 1, /* revisions, versions, and the numbers of leases and waiters */
    STATE_DOUBT_LOCKS = 2,   /* also whether a lost key is locked */
    STATE_DOUBT_ALL = 3      /* also whether a write is a repetition, or is allowed */
} state_doubt_t;

/* The entries up to `upto` are applied with this doubt. */
void state_doubt_set(state_t *self, state_doubt_t doubt, uint64_t upto);

/* These two are only for a state_lost_fn. */
/* Deletes the key, the directory or the range of the write `operation`, or the keys of the lease
 * that it revokes, whatever locks they have. Sets `*others` if a lock's lease had further keys.
 * Of a transaction, only the fence counts. */
[[nodiscard]] int state_keys_lose(state_t *self, const request_t *operation, bool *others);
/* Continues far above all revisions, leases and waiters that the whole state can have numbered,
 * unless that was done already. */
void state_numbers_skip(state_t *self);

/* Answers a read request (request_kind READ) from the present state, as outcome bytes appended to
 * `out`. `time_ms` is cluster time now, for ttl_ms in the answer. DRAX_ETOOLARGE: a watch,
 * or a list or range with the option view, whose pairs do not fit in its answer; it needs a view,
 * and nothing was appended.
 */
int state_query(state_t *self, const request_t *request, uint64_t time_ms, buffer_t *out);

/* The same, but it is interrupted after about `effort` (budget.h), and then appends nothing.
 * DRAX_EAGAIN: the next call continues its work. DRAX_EBUDGET: the next call would start over. */
int state_query_slice(state_t *self, const request_t *request, uint64_t time_ms, uint64_t effort,
                      buffer_t *out);

/* As state_query, for a get of a current value, or `exists`. DRAX_EAGAIN: it might wait for the
 * disk. After any failure, `out` may have a part of an outcome. */
int state_get_cached(state_t *self, const request_t *get, uint64_t time_ms, buffer_t *out);
/* The effort of all entries and reads since the state was opened. */
uint64_t state_effort(const state_t *self);
/* What is flushed now, as kv_snapshot_open gives it. state_open makes a second state of that, which
 * another thread may query while this one goes on. */
int state_pin(state_t *self, kv_t **out);
/* Such a second state for the pages of a list or a range, without the users and the history. Close
 * it with state_close, before `self`. */
int state_pages_open(state_t *self, state_t **out);
/* As state_query_slice on `pages`, for a request with the id of a view, but never DRAX_EBUDGET. The
 * effort counts for `self`. `*continues`: the client needs another page. */
int state_pages_next(state_t *self, state_t *pages, const request_t *request, uint64_t time_ms,
                     uint64_t effort, buffer_t *out, bool *continues);
/* Queries end with DRAX_EBUDGET soon after `*stop`, which is borrowed, has become true. */
void state_stop_set(state_t *self, const atomic_bool *stop);

/* Is called for each change of a key, with all that is known of it. Anything but 0 ends the pass,
 * and is its result. */
typedef int history_event_fn(void *hint, const history_change_t *event);
/* Is called before a value is loaded. If it returns true, that change is not visited. */
typedef bool history_skip_fn(void *hint, uint64_t revision, slice_t key);
/* Visits what the last entry applied has changed; `entry` is that entry. Only when it did
 * (state_applied_t's `changed`). DRAX_ECOMPACTED: it is too much to be read at once; state_history
 * has it, if it is kept at all. `skips` may be NULL. */
int state_changes(state_t *self, const entry_t *entry, history_skip_fn *skips,
                  history_event_fn *visit, void *hint);

/* An entry may delete any number of keys. It takes as long as looking at each of them; meanwhile
 * `busy` is called now and then. Their records stay, if there are many, until state_clear has taken
 * them away: nobody sees them, and a flush may come in between. */
void state_busy_set(state_t *self, void (*busy)(void *hint), void *hint);
/* From how many on (tests); at least 1. */
void state_bulk_delete_set(state_t *self, uint64_t keys);
bool state_clears(const state_t *self); /* anything to clear, or history to trim? */
/* Goes over `most` records, and more when reads went over many. Errors as of state_apply. */
int state_clear(state_t *self, size_t most);

/* Whoever deletes a large directory, or ends a lease with many keys, may have them counted ahead, a
 * part at a time, so that the deletion itself takes no longer than any other write. `ready`: it
 * would not, as a look of about `effort` shows. Else the command of count_ahead_write, applied on each
 * node, begins to count there. */
int state_count_ahead(state_t *self, const deletion_t *deletion, uint64_t effort, bool *ready);
bool state_precounts(const state_t *self); /* is there something to count? */
int state_precount(state_t *self);         /* a part of it. Errors as of state_apply */

/* Expiry. When is the first key due (cluster time; 0: none)? */
int state_next_expiry(state_t *self, uint64_t *due_ms);
/* Appends to `out` a block (node, boot, seq, prev 0) with an EXPIRE command for up to EXPIRY_BATCH
 * keys that are due at `time_ms`, each with its revision; `count` is how many. If all that is due is
 * a lease whose keys are to be counted first, the command is that of count_ahead_write, or there is none
 * (count 0) while that goes on. From cluster version 2 on, a block takes four times as many keys.
 * `wall_s` as in block.h. */
int state_expire_block(state_t *self, uint64_t time_ms, uint64_t wall_s, buffer_t *out,
                       size_t *count);
/* A block with an EXPIRE command of no keys: only its stamp matters (keeps cluster time in the
 * log). */
int state_clock_block(state_t *self, buffer_t *out);

/* Flush, in three steps so that the slow one may run on another thread: freeze (DRAX_EAGAIN when
 * one is under way or there is nothing new), write (touches only the frozen overlay and kv), thaw.
 * thaw returns `write_code`; after a failed write the frozen overlay stays, and the next freeze
 * tries the same again. Never close the state between freeze and thaw. */
int state_freeze(state_t *self);
[[nodiscard]] int state_flush_write(state_t *self);
int state_thaw(state_t *self, int write_code);
/* From cluster version 3 on, later flushes record this id, and so their snapshots have it. */
void state_cluster_set(state_t *self, uint64_t cluster);
/* The next freeze takes place even if no entry was applied since the last one. */
void state_touch(state_t *self);
/* Memory that reads and flushes left behind goes back to the system. Touches only kv, so it may run
 * on another thread, in place of a flush. */
void state_release(state_t *self);
/* As kv_check. It may run on another thread. */
int state_files_check(state_t *self);
/* Is it to be done soon, as much was read? Says so once. Not thread-safe. */
bool state_release_due(state_t *self);
size_t state_overlay_bytes(const state_t *self); /* not yet frozen */
/* About how much the flush of the last frozen overlay writes. */
size_t state_flush_bytes(const state_t *self);
/* The bytes that the state takes on disk, as kv_bytes. */
uint64_t state_disk_bytes(const state_t *self);
uint64_t state_needed_bytes(const state_t *self); /* as kv_needed_bytes */
uint64_t state_reopen_bytes(const state_t *self); /* as kv_reopen_bytes */
/* As kv_tighten. Meanwhile the history also keeps no deletion that is larger than it may be. */
void state_tighten(state_t *self, bool tight);
/* Whether state_clears or kv_frees holds. */
bool state_frees(const state_t *self);
/* Bounds the memory of the cache of record headers (heads.h). */
void state_heads_limit(state_t *self, size_t bytes);
/* A sentence on the last DRAX_ECORRUPT, as kv_detail. */
void state_detail(state_t *self, char *out, size_t size);

uint64_t state_applied(const state_t *self);
uint64_t state_applied_term(const state_t *self);
uint64_t state_flushed(const state_t *self); /* applied index on disk */
uint64_t state_revision(const state_t *self);
/* The log index that made `revision` or a little before it, for the retention rule; 0: unknown. */
uint64_t state_index_of_revision(const state_t *self, uint64_t revision);
uint64_t state_digest(const state_t *self);
uint64_t state_time_ms(const state_t *self); /* stamp of the last applied entry */
uint64_t state_keys(const state_t *self);
uint64_t state_key_revision(state_t *self, slice_t key); /* 0: absent, or unreadable */
bool state_has_expiries(const state_t *self);
const config_t *state_config(const state_t *self);
/* The last boot of a gateway of `node` that proposed a block; 0: none. */
uint64_t state_gateway_boot(const state_t *self, uint64_t node);

/* ---- history ---- */

/* How much is kept: so many bytes of changes or so many revisions, whichever is less. From the
 * start JOURNAL_KEEP_BYTES and JOURNAL_KEEP_REVISIONS. */
void state_history_keep(state_t *self, uint64_t bytes, uint64_t revisions);
/* History younger than `age_ms` is kept beyond that, while all of it has at most `bytes`. */
typedef struct history_age {
    uint64_t age_ms; /* 0, as from the start: none is */
    uint64_t bytes;
    uint64_t room;   /* the most that there is space for; `bytes` is at most this */
    uint64_t now_ms; /* cluster time, so that an idle state trims its history too */
} history_age_t;
void state_history_age(state_t *self, const history_age_t *age);

typedef struct history_status {
    uint64_t age_ms; /* of the oldest change */
    uint64_t bytes;
    bool cut_short; /* it is younger than it should be, for lack of space */
} history_status_t;
history_status_t state_history_status(const state_t *self);

/* state_history gives one reader at most `bytes` of events of one revision, and takes a revision
 * with more for compacted. At most JOURNAL_KEEP_BYTES, as from the start. */
void state_history_bound(state_t *self, uint64_t bytes);
/* Whether each change also keeps the pair that it replaces, from cluster version 2 on. At first it
 * does not. */
void state_history_previous_set(state_t *self, bool keep);
/* The first revision whose changes are kept and not compacted: revision + 1 when there is none. */
uint64_t state_history_first(const state_t *self);
/* The first log entry that history names, here or in what is flushed, which is where a start would
 * go on: the journal must keep it and all after it. UINT64_MAX: none. */
uint64_t state_history_index(const state_t *self);

/* Where history finds the log: a sequential reader, as changes are read in order. */
typedef struct history_source {
    void *self;
    /* The payload of a block, borrowed until the next call. DRAX_ECOMPACTED, DRAX_EIO, … */
    int (*entry)(void *self, uint64_t index, slice_t *payload);
} history_source_t;

typedef struct history_query {
    filter_t filter;
    uint64_t from;     /* the first revision wanted */
    size_t bytes;      /* of packed changes: no new revision is begun beyond */
    size_t scan_bytes; /* of the log, likewise */
    bool dated;        /* as history_change_pack_dated */
} history_query_t;

typedef struct history_page {
    uint64_t next; /* the first revision not looked at */
    size_t count;
} history_page_t;

/* Writes the changes, each as history_change_pack does, to `out`, which is empty; all of a revision
 * or none. The page ends before a revision that is not kept in the filter's form. DRAX_ECOMPACTED:
 * `from` is such a revision, or is before state_history_first; `next` is then the next one that is
 * worth asking for. Other errors are the source's, or DRAX_ECORRUPT. */
int state_history(state_t *self, const history_query_t *query, const history_source_t *source,
                  buffer_t *out, history_page_t *page);

/* Lets records that name entries up to `upto` hold what they tell themselves, about `bytes` of it,
 * oldest first: with the next flush those entries are not needed any more. Does nothing while an
 * earlier flush is still to be tried again. */
int state_history_settle(state_t *self, uint64_t upto, size_t bytes,
                         const history_source_t *source);

/* Forgets the changes up to the last one that is in an entry before `first`, the log's beginning:
 * a state that went back to an earlier flush may name such entries. */
int state_history_forget(state_t *self, uint64_t first);

/* ---- views ---- */

/* What is flushed of the keys that `filter` covers, to be read page by page. Open any number
 * (the caller bounds them); close all before the state, and when kv_write asks for it (kv.h).
 * DRAX_ENOTFOUND: nothing was ever flushed. */
typedef struct state_view state_view_t;
int state_view_open(state_t *self, const filter_t *filter, state_view_t **out);
void state_view_close(state_view_t **view);
uint64_t state_view_revision(const state_view_t *self);
/* Writes the next page of pairs, as `list` gives them, to `out`, which is empty. */
int state_view_page(state_view_t *self, buffer_t *out, size_t *count, bool *more);

/* ---- snapshots ---- */

/* A view of what is flushed, to be sent in chunks. Open any number (the caller bounds them); close
 * all before the state. DRAX_ENOTFOUND: nothing was ever flushed. */
typedef struct state_snapshot state_snapshot_t;
int state_snapshot_open(state_t *self, state_snapshot_t **out);
/* Before the first chunk: makes it one that clients of release 0.4.0 accept. DRAX_ENOMEM. */
int state_snapshot_for_backup(state_snapshot_t *self);
/* Before the first chunk: history travels too, as far as `source` reaches; else none does. */
void state_snapshot_history(state_snapshot_t *self, const history_source_t *source);
/* Before the first chunk: only the newest `bytes` of it do, and the last record in any case. */
void state_snapshot_history_limit(state_snapshot_t *self, uint64_t bytes);
/* Whether later chunks may still read from the source of the history. */
bool state_snapshot_history_left(const state_snapshot_t *self);
/* What it includes. */
uint64_t state_snapshot_index(const state_snapshot_t *self);
uint64_t state_snapshot_term(const state_snapshot_t *self);
uint64_t state_snapshot_revision(const state_snapshot_t *self);
uint64_t state_snapshot_time_ms(const state_snapshot_t *self);
const config_t *state_snapshot_config(const state_snapshot_t *self);
/* The next chunk of about `bytes`, as a payload with a checksum; `last` when it is the last one.
 * The caller numbers chunks from 0 and may ask for the previous one again (`chunk` is the number
 * wanted; DRAX_EINVAL when it is neither the next nor the previous). */
int state_snapshot_read(state_snapshot_t *self, uint64_t chunk, size_t bytes, payload_t **out,
                        bool *last);
/* After the last chunk: was all that they hold what the state says of itself? */
bool state_snapshot_sound(const state_snapshot_t *self);
/* Before the first chunk: the derived records, which do not travel, are read as well. */
void state_snapshot_check_derived(state_snapshot_t *self);
/* After the last chunk of such a snapshot: are they exactly those that the others call for, and is
 * the history without holes? */
bool state_snapshot_derived_sound(const state_snapshot_t *self);
/* How many data keys are in the chunks so far. */
uint64_t state_snapshot_keys_read(const state_snapshot_t *self);
void state_snapshot_close(state_snapshot_t **snapshot);

/* Receiving: chunks go, in order, into an empty kv. DRAX_ECORRUPT: checksum, order or digest is
 * wrong; an error sticks. Until it is finished the kv is not a state: state_open refuses it. */
typedef struct state_staging state_staging_t;
/* Takes `kv` over; NULL: the chunks are checked, and kept nowhere. */
int state_staging_open(state_staging_t **out, kv_t **kv);
/* Whether a chunk says that it is the last one; whatever else is in it is not looked at. */
bool state_chunk_last(slice_t chunk);
/* Calls `visit` for each valid pair of the chunks that are added from now on (record.h). If it
 * returns an error, state_staging_add fails with it. */
typedef int state_staging_visit_fn(void *hint, slice_t key, slice_t value);
void state_staging_visit(state_staging_t *self, state_staging_visit_fn *visit, void *hint);
[[nodiscard]] int state_staging_add(state_staging_t *self, uint64_t chunk, slice_t bytes,
                                    bool last);
/* Before it is finished: the snapshot is to be the beginning of another cluster, of `config`'s
 * members. Unless `skip` is 0, it goes on at `revision`, where its history begins, and the numbers
 * of leases, locks and waiters go on `skip` higher. Leases and locks then also go on above those of
 * a cluster that begins at `wall_us`. Their numbers skip at most 2^39. */
void state_staging_refound(state_staging_t *self, const config_t *config, uint64_t revision,
                           uint64_t skip, uint64_t wall_us);
/* The revision for a restore at `wall_us` by the node with the random id `node`. It is at least
 * `skip`, which must not be 0, above the snapshot's revision `saved` and above a clock value. */
uint64_t state_revision_by_clock(uint64_t saved, uint64_t skip, uint64_t wall_us, uint64_t node);
/* The number after which the leases of a new cluster begin: the wall clock or, if that is clearly
 * wrong, a lower number that is made of the node's random id. */
uint64_t lease_numbers_base(uint64_t wall_us, uint64_t node);
/* What the first chunk tells; 0 before it. */
uint64_t state_staging_index(const state_staging_t *self);
uint64_t state_staging_cluster(const state_staging_t *self);
uint64_t state_staging_level(const state_staging_t *self);
bool state_staging_keyed(const state_staging_t *self);
bool state_staging_etcd_logins(const state_staging_t *self);
uint64_t state_staging_term(const state_staging_t *self);
uint64_t state_staging_revision(const state_staging_t *self);
/* After the last chunk: checks the digest, syncs, and gives the kv back, complete. On failure the
 * kv is closed and NULL. */
[[nodiscard]] int state_staging_finish(state_staging_t **self, kv_t **kv);
/* Gives the kv back as it is, to be closed and removed. */
void state_staging_abort(state_staging_t **self, kv_t **kv);

/* ---- rebuilding ---- */

typedef enum {
    STATE_LOSE_NOTHING, /* the copy must have the same digest */
    STATE_LOSE_NAMED,   /* it may lack records that cannot be read, but show no wrong ones */
    STATE_LOSE_ANYTHING
} state_tolerance_t;

/* Something that a copy leaves out. Everything is borrowed for the call. */
typedef struct state_loss {
    const char *text; /* a sentence that names it */
    bool keys;        /* users' keys: those between `after` and `before` (size 0: no bound) ... */
    bool single;      /* ... or only the key `after` */
    slice_t after, before;
} state_loss_t;

/* Writes the beginning of a key as printable text, for the log. */
#define STATE_SHOWN_KEY_BYTES 120U
#define STATE_SHOWN_BYTES (4 * STATE_SHOWN_KEY_BYTES + 8)
void state_key_show(char out[STATE_SHOWN_BYTES], slice_t key);

typedef struct state_position {
    uint64_t index, term, time_ms;
    config_t config;
} state_position_t;

typedef struct state_rebuild {
    void *hint;
    /* Called once, first, with the state's applied index and members (0 and none if unreadable). */
    state_tolerance_t (*tolerance)(void *hint, uint64_t applied, const config_t *config);
    void (*lost)(void *hint, const state_loss_t *loss);
    void (*busy)(void *hint); /* now and then */
    /* With STATE_LOSE_ANYTHING, gives the position in the log if that cannot be read. The state
     * has applied at least the entry `least`; UINT64_MAX: nothing is known. */
    state_position_t (*position)(void *hint, uint64_t least);
} state_rebuild_t;

typedef struct state_rebuilt {
    bool whole; /* no replicated record is missing, whatever `lost` has heard */
    uint64_t applied, revision;
    state_doubt_t doubt;
    uint64_t keys_lost;
    bool history_lost; /* it was damaged, so the copy has none */
} state_rebuilt_t;

/* Copies the state in `from` into the empty store `to`, and makes all derived records again. Both
 * are borrowed, and nobody else may write to them meanwhile. The copy is consistent in itself:
 * digest, counts, leases and locks. DRAX_ECORRUPT: more is lost than is tolerated. After any error
 * `to` holds no state. */
[[nodiscard]] int state_rebuild(kv_t *from, kv_t *to, const state_rebuild_t *options,
                                state_rebuilt_t *out);

#endif

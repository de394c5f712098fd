/* internal.h: what the parts of the state share; nobody else includes this.
 *
 *   state.c            opening, flushing;  pairs.c   lookups, single pairs, walks
 *   apply.c            entries, blocks and commands
 *   write.c            the methods that write keys;  txn.c   transactions
 *   tree.c             delete_tree;  outcome.c   how what a command came to is told
 *   bulk_delete.c      many keys that go at once;  clear.c   what is left of them
 *   precount_start.c   is a deletion a large one;  precount.c   what its keys add up to
 *   changes.c          taking back what a command did
 *   lease.c            leases and the keys on them
 *   lock.c             locks;  waiter.c   requests that wait for one
 *   locks/rules.h      which keys can be locked;  lock_list.c;  etcd_locks.c   etcd's candidates
 *   heads_read.c      reading in the heads of keys that were not written since the start
 *   user.c             users' keys and what follows from them: digest, counts, expiries
 *   session.c          exactly once;  answers.c   the answers kept for it
 *   rights.c           who may do what;  owned.c   whose a session is
 *   lease_rights.c     whether a user may write all keys of a lease
 *   access.c           the methods about users;  access_read.c;  principals.c   users in memory
 *   access_roles.c     the methods that change roles;  roles.c   roles in memory
 *   history.c          what changed;  history_trim.c   how much of it stays;  compact.c   its floor
 *   versions.c         replaced pairs by key;  history_bulk.c   large deletions in the history
 *   history_read.c     pages of events;  history_events.c   their values;  stretches.c   a cache
 *   history_transfer.c the history in snapshots, and that of earlier releases
 *   expiry.c           what is due
 *   budget.c           what an entry or a read may cost;  usage.c   users' shares of the pools
 *   read.c             starting and interrupting a read;  counts.c   how many keys a range has
 *   query.c            reads;  query_watch.c   the begin of a watch;  page.c   pairs in an answer
 *   query_leases.c     the list of leases;  previous.c   the option previous of writes
 *   query_past.c       reads at an older revision;  past_walk.c   the pairs at that revision
 *   lost.c             what an entry does in place of a write whose outcome is unknown
 *   span.c             ranges of stored keys
 *   snapshot.c   sending what is flushed;  staging.c   receiving it;  sum.c   what both check
 *
 * Invariants besides those of state.h
 *  1. After an error in the middle of an entry the overlay is half an entry ahead: `failed` is set,
 * and nothing is applied or flushed any more.
 *  2. There is a due record for each key with due_ms and for each lease, and no other; a used
 * record for each session, and no other; no answer without its session. Each key on a lease has its
 * record under that lease, and the lease exists. The invariants of lock.c and waiter.c.
 */
#ifndef DRAX_STORE_STATE_INTERNAL_H
#define DRAX_STORE_STATE_INTERNAL_H

#include "store/overlay/merge.h"
#include "store/record/history.h"
#include "store/record/meta.h"
#include "store/record/record.h"
#include "store/state/access/principals.h"
#include "store/state/access/usage.h"
#include "store/state/deletion/precount.h"
#include "store/state/deletion/range_tombstones.h"
#include "store/state/heads.h"
#include "store/state/history/stretches.h"
#include "store/state/reads/counts.h"
#include "store/state/state.h"
#include "store/state/writes/budget.h"

/* What is due: keys by their ttl, and leases. */
typedef enum { DUE_KEY, DUE_LEASE, DUE_KINDS } due_kind_t;

typedef struct due {
    bool known; /* first_ms is right, 0 when none is due ever; else it is not too late */
    uint64_t first_ms;
    bool marked;    /* the last search left a mark (due_marks), and … */
    size_t earlier; /* … so many due records are before it */
} due_t;

struct state {
    kv_t *kv;
    overlay_t *overlay; /* never NULL */
    overlay_t *frozen;  /* NULL when all that was frozen is flushed */
    meta_t meta;        /* as of the last entry applied */
    uint64_t flushed;
    uint64_t frozen_applied; /* what `frozen` brings kv to */
    buffer_t frozen_meta;
    bool flushing; /* between freeze and thaw */
    int failed;    /* invariant 1; 0: none */

    origin_t *origins; /* all of them; the records are only for the next start */
    size_t origin_count, origin_capacity;

    due_t dues[DUE_KINDS];
    record_key_t due_marks[DUE_KINDS];
    uint64_t sweep_ms; /* no session is idle before this */

    uint64_t change_revision;  /* what the command being applied changes is made at */
    uint64_t keys_left;        /* that it may still go over; DRAX_ETOOLARGE after that */
    uint64_t fence_token;      /* that it carries as a whole; 0: none */
    uint64_t block_node;       /* whose gateway it came from */
    uint64_t block_boot;       /* and which life of that */
    uint64_t command_id;       /* that no other command has; above PRINCIPAL_OPERATOR */
    uint64_t wall_s;           /* of its block */
    uint64_t lease_ending;     /* the lease whose keys lease_end is deleting; 0: none */
    const principal_t *author; /* of what is changed now; never NULL */
    bool changing;             /* between changes_begin and its end */

    budget_t budget;
    size_t entry_overlay_bytes; /* the size of the overlay before the entry being applied */
    counts_t counts;
    past_counts_t past_counts;
    usage_t usage;

    principals_t principals;
    bool access_changed;                 /* by the entry being applied */
    uint64_t bare_look_ms;               /* owned.c; UINT64_MAX: there are no bare names */
    uint8_t client[RECORD_CLIENT_BYTES]; /* of the command being applied, as owned_name gave it */
    state_audit_fn *audit;
    void *audit_hint;
    state_lost_fn *lost; /* may be NULL */
    void *lost_hint;
    uint64_t origins_doubted; /* up to this entry, a block of an unknown gateway counts */
    enum { NUMBERS_EXACT, NUMBERS_DOUBTED, NUMBERS_SKIPPED } numbers; /* state_numbers_skip */

    bool applying;        /* within state_apply */
    bool page_continues;  /* the last list or range that asked for a view has another page */
    bool memory_only;     /* within state_get_cached */
    kv_iterator_t *spare; /* for the next walk of this entry; NULL: none */

    range_tombstones_t tombstones; /* what lies in them does not exist */
    uint64_t bulk_delete_keys;     /* deleting this many keys at once uses a range tombstone */
    precount_t *precount;          /* of a directory that is about to be deleted; NULL: none */
    bool cleared;                  /* records were cleared away or trimmed since the last flush */

    heads_t heads; /* of records in kv, unless a layer above it knows of the key */
    /* Of heads, from kv. Invariants: heads_read.c. */
    struct {
        bool going;
        uint64_t from;     /* not before so much is flushed */
        record_key_t next; /* it goes on here */
        size_t due;        /* heads that the looks into kv have paid for */
        uint64_t misses;   /* since the last one ended */
        size_t bytes;      /* that were read since memory was given back */
        bool release;      /* it is to be given back */
    } reading;
    history_writer_t history; /* of the block being applied */
    bool history_apart;       /* it holds less than all that the block changed */
    history_head_t oldest;    /* of the oldest record kept; first 0: there is none */
    uint64_t named_index;     /* the first entry that a record names; 0: none does */
    /* The first entry that history names, in `frozen` and in kv; UINT64_MAX: none. */
    uint64_t frozen_names, flushed_names;
    struct {
        uint64_t bytes, revisions;
        history_age_t age;
        bool tight;              /* state_tighten */
        uint64_t short_until_ms; /* until then, it would be longer if there had been space */
        struct history_pin {
            uint64_t period, revision;
        } pins[2]; /* the lowest revision that was pinned in each of the last two periods */
    } keep;
    bool keep_previous;
    bool trim_due;
    uint64_t history_added;  /* records since the last flush */
    uint64_t versions_added; /* since the history was last trimmed between entries */
    uint64_t previous_bytes; /* of the pairs that the entry being applied has kept */
    size_t flush_bytes;      /* state_flush_bytes */
    size_t linked_bytes;     /* what the links in `overlay` will add to its flush (versions.h) */
    uint64_t revision_bytes; /* state_history_bound */
    stretches_t stretches;

    buffer_t scratch;   /* the record that state_lookup found in kv */
    buffer_t outcome;   /* of the command being applied */
    buffer_t operation; /* outcome of one operation of a transaction */
    buffer_t results;   /* of the last block */
    buffer_t settled;   /* of the last entry: what requests that waited came to, by their numbers */
    size_t settled_count;
    buffer_t told;   /* one outcome for `settled` */
    buffer_t pairs;  /* of the answer being built, or keys to delete */
    buffer_t kept;   /* a value that is written again */
    buffer_t record; /* a record being built */
    buffer_t waiter; /* the record that waiter_load found */
};

/* Do the budget of an entry and the users' shares apply? */
static inline bool state_bounded(const state_t *self) {
    return self->meta.config.level >= LEVEL_BOUNDS;
}

/* ---- single pairs (pairs.c, state.c) ---- */

/* Where a key was found. `node` is its node in the active overlay, if any: for overlay_put. `value`
 * is borrowed until the next lookup or change. */
typedef struct found {
    overlay_node_t *node;
    slice_t value;
} found_t;

/* 0, DRAX_ENOTFOUND (`node` is set all the same), or an error of the kv store. */
int state_lookup(state_t *self, slice_t key, found_t *out);
/* The same without the kv store. DRAX_EAGAIN: only that one would know. */
int state_lookup_unflushed(state_t *self, slice_t key, found_t *out);
int state_pair_put(state_t *self, const found_t *at, slice_t key, slice_t value);
int state_pair_delete(state_t *self, const found_t *at, slice_t key);
/* The same for pairs of which nothing is known. */
int state_pair_set(state_t *self, slice_t key, slice_t value);
int state_pair_clear(state_t *self, slice_t key);
/* Adds a pair of the state to a batch. */
void state_pair_write(kv_batch_t *batch, slice_t key, slice_t value);
/* A state that only reads `*kv` (taken over), and has loaded no more than its meta record and range
 * tombstones. DRAX_ENOTFOUND: nothing was ever flushed. */
int state_open_bare(state_t **out, kv_t **kv);
/* What a record of any replicated kind but k counts for in the digest changes; size 0: there is
 * none. */
void state_digest_swap(state_t *self, slice_t key, slice_t was, slice_t is);
/* Writes a record of such a kind, new in the digest. */
int state_record_put(state_t *self, const record_key_t *key, const buffer_t *record);
/* Opens a walk over the whole state. It may show only the head of a value (merge_heads_only). */
void state_walk(state_t *self, merge_t *out);
_Static_assert(RECORD_HEADER_BYTES <= KV_HEAD_BYTES && LEASE_BYTES <= KV_HEAD_BYTES,
               "a walk shows these whole");
/* The same with merge_bound, and with merge_bound_prefix. */
void state_walk_range(state_t *self, merge_t *out, slice_t start, slice_t end);
void state_walk_prefix(state_t *self, merge_t *out, slice_t prefix);

/* The origin of `node`, or NULL; borrowed until the next one is added. */
origin_t *state_origin(const state_t *self, uint64_t node);
origin_t *state_origin_add(state_t *self, const origin_t *origin); /* NULL: out of memory */

/* A line for the log, about the command being applied. */
void state_audit(const state_t *self, bool refusal, const char *line);

/* ---- heads (heads_read.c) ---- */

void state_heads_open(state_t *self);
/* What was applied so far is about to be flushed: the overlay is empty, the frozen one is not. */
void state_heads_freeze(state_t *self);
/* The user's key had to be looked for in kv. */
void state_heads_missed(state_t *self, slice_t key);
/* Between two entries: reads in what is due. */
void state_heads_turn(state_t *self);

/* ---- users' keys (user.c) ---- */

typedef struct user {
    record_key_t key; /* with its prefix */
    slice_t given;    /* the key as it was asked for, borrowed: where history finds it */
    found_t at;
    bool exists;
    bool bulk_deleted; /* it does not, but its record is still there */
    record_t record;   /* when it exists, or is bulk_deleted */
} user_t;

/* `key` is as the client gave it. 0 (see `exists`), or an error. The key and its value count
 * against the budget (DRAX_EBUDGET). */
int user_load(state_t *self, slice_t key, user_t *out);
/* The same, but `record.value` may be cut after its first `bytes`, and then only these count. */
#define USER_START_BYTES 4000u /* for more, the whole value is read */
int user_start_load(state_t *self, slice_t key, size_t bytes, user_t *out);
/* The same, but `record.value` may be missing, and nothing counts. */
int user_head_load(state_t *self, slice_t key, user_t *out);
/* How long a key lives: until due_ms, as long as a lease, or for ever (both 0). */
typedef struct life {
    uint64_t due_ms, lease;
    uint64_t alias; /* of the lease */
    bool locked;    /* the lease is that of a lock, and this its key */
} life_t;

/* Writes the key at change_revision, which becomes the state's; its lease, if any, must exist. The
 * user is void after this, as after a delete. `value` must not be borrowed from the state. */
int user_put(state_t *self, user_t *user, slice_t value, life_t life);
/* `type`: HISTORY_DELETE or HISTORY_EXPIRE. */
int user_delete(state_t *self, user_t *user, history_type_t type);
/* Adds a user's pair, without its value, to self->pairs, to be changed when the walk is closed.
 * `bytes` is the beginning of its record of `size` bytes. */
int user_gather(state_t *self, slice_t pair_key, slice_t bytes, size_t size);
/* Reads the one at `*at` there, and goes on to the next. */
int user_gathered(const state_t *self, size_t *at, user_t *out);
/* Removes the record of a key that a range tombstone covers. */
int user_erase(state_t *self, const user_t *user);
/* The same for all that were gathered. */
int users_erase(state_t *self);
/* Call this after a bulk deletion. It erases the keys that the same command had written. */
int users_written_erase(state_t *self);

/* ---- many keys that go at once (bulk_delete.c) ---- */

#define BULK_DELETE_KEYS 1024u /* fewer are deleted one by one */

typedef struct gone {
    uint64_t keys, key_bytes;
} gone_t;

/* Would deleting so many keys one by one take too much time or memory? Nodes may differ in this. */
bool bulk_delete_wanted(const state_t *self, uint64_t keys, uint64_t key_bytes);
/* Deletes all keys that `precount`, which must be complete, has counted. */
int precount_delete(state_t *self, const precount_t *precount, history_type_t type);
/* All keys of the lease go. */
int lease_bulk_delete(state_t *self, uint64_t id, history_type_t type, gone_t *out);
/* Discards the cached counts of its keys, when a range tombstone is added or undone. */
void range_tombstone_counts_forget(state_t *self, const range_tombstone_t *tombstone);

/* ---- adding up ahead (precount_start.c) ---- */

/* Somebody is about to delete that. */
int count_ahead_apply(state_t *self, const deletion_t *deletion);

/* ---- what a command came to (outcome.c) ---- */

/* Which of several refusals with the same code it is. These numbers are stored. */
typedef enum {
    CAUSE_USUAL = 0,
    CAUSE_LOCK_WOULD_OVERWRITE = 1,
    CAUSE_LOCK_ON_EXPIRING_KEY = 2,
    CAUSE_ETCD_LOCK_EXISTS = 3,
    CAUSE_NATIVE_LOCK_EXISTS = 4,
    CAUSE_NOT_A_NUMBER = 5,
    CAUSE_OVERFLOW = 6
} refusal_cause_t;

typedef struct outcome {
    rpc_code_t code;
    const char *text;         /* static; NULL: the usual one of the code */
    rpc_reason_t reason;      /* only of an outcome that is not stored */
    uint64_t index, revision; /* index: of a key, or a lease's number */
    uint64_t number;          /* of keys deleted, ttl_ms, a sum, or a refusal_cause_t */
    uint64_t waits;           /* a waiter's number: there is no outcome yet */
    bool written; /* its bytes stand in self->outcome already; `code` counts all the same */
} outcome_t;

/* The refusal for any cause but CAUSE_USUAL. */
outcome_t outcome_refusal(refusal_cause_t cause);
void outcome_write(const outcome_t *self, const request_t *request, buffer_t *out);

/* ---- the handlers that broker/rpc/methods.h names ---- */

/* Applies a write whose rights were checked. A refusal is returned as 0 with `out->code`, and must
 * change nothing. If the method accepts the option `fence`, the handler calls write_guard first. */
typedef int write_handler_t(state_t *self, const request_t *request, outcome_t *out);
/* Appends the outcome of a read whose rights were checked. The other rules are query_answer's. */
typedef int read_handler_t(state_t *self, const request_t *request, uint64_t time_ms,
                           buffer_t *out);

/* ---- users and roles (rights.c, lease_rights.c, access*.c, owned.c) ---- */

#define ACCESS_NOBODY_TEXT "there is no such user"
#define ACCESS_NO_ROLE_TEXT "there is no such role"

/* As state_admit. `who` NULL: no user has the sender's key. */
int rights_check(state_t *self, const principal_t *who, const request_t *request, refusal_t *out);
/* Finds out whether the grants of `who` allow it to write every key of the lease. The work depends
 * on the number of grants, not of keys. Returns 0, or an error of the kv store. */
int lease_keys_writable(state_t *self, const principal_t *who, uint64_t lease, bool *out);
write_handler_t user_add_apply, user_grant_apply, user_revoke_apply, user_rekey_apply,
    user_remove_apply, user_password_apply;
write_handler_t role_add_apply, role_grant_apply, role_revoke_apply, role_remove_apply;
read_handler_t whoami_answer, user_get_answer, user_list_answer, role_get_answer, role_list_answer;
void access_pack(buffer_t *out, const principal_t *principal);
/* Writes the outcome of a refused change of a user or a role. Returns 0. */
int access_refuse(state_t *self, rpc_code_t code, rpc_reason_t reason, const char *text,
                  outcome_t *out);
/* Logs a change of a user or a role. Call it before the change, which resets self->author. */
void access_audit(state_t *self, const request_t *request);
/* Replaces the stored record of a user or a role by self->record, or removes it. */
int access_record_replace(state_t *self, record_key_t *key, bool remove);
/* Replaces the user called `name` by `user`, or removes it if `user` is NULL. Both may point into
 * the old user. So may self->author, which is therefore reset. */
int access_user_store(state_t *self, slice_t name, const principal_t *user);
/* The request's client becomes the name under which the author's answers are kept; that may lie in
 * `scratch`. */
int owned_name(state_t *self, request_t *request, uint8_t scratch[RECORD_CLIENT_BYTES]);

/* ---- writing (write.c, tree.c) ---- */

int tree_delete(state_t *self, const request_t *request, outcome_t *out);
write_handler_t put_apply, atomic_put_apply, add_apply, delete_apply, atomic_delete_apply,
    delete_tree_apply;

/* ---- taking back (changes.c) ---- */

typedef struct savepoint {
    uint64_t revision, digest, keys, expiring, leases, granted, locks, waiters;
    due_t dues[DUE_KINDS];
    size_t settled_size, settled_count, tombstones;
    history_mark_t history;
    meta_history_t history_meta;
    uint64_t previous_bytes;
} savepoint_t;

/* What is changed from here on is kept or undone by one of the other two. Not while `changing`. */
savepoint_t changes_begin(state_t *self);
void changes_keep(state_t *self);
void changes_undo(state_t *self, const savepoint_t *before);

/* ---- transactions (txn.c) ---- */

/* DRAX_EBUDGET: it was taken back. */
int txn_apply(state_t *self, const request_t *request, outcome_t *out);
/* As query_answer, of a transaction without writes. */
int txn_answer(state_t *self, const request_t *request, uint64_t time_ms, buffer_t *out);

/* ---- reads (query.c) ---- */

/* As state_query; DRAX_ETOOLARGE when it goes over more than keys_left keys. */
int query_answer(state_t *self, const request_t *request, uint64_t time_ms, buffer_t *out);
/* ---- history (history.c) ---- */

/* Before the first command of a block, and after each. */
void history_block(state_t *self, slice_t payload);
int history_command(state_t *self);
/* Adds a change to the history of the block being applied. Call this before the key's record is
 * replaced. `record` is the new one, or NULL for a deletion. */
int history_change(state_t *self, const user_t *user, history_type_t type, const record_t *record);
/* The block's record into the overlay. */
int history_store(state_t *self);
/* After opening: what is kept. */
int history_load(state_t *self);

/* Whether each replaced pair gets a version. */
bool history_indexes(const state_t *self);
/* Whether the history needs the pair that was written at `index`, as the value of that put. */
bool history_needs(const state_t *self, uint64_t index);
/* The most bytes that the history may have now. */
uint64_t history_room(const state_t *self);
/* The cluster time, also while the state is idle. */
uint64_t history_now_ms(const state_t *self);
/* Keeps `revision` readable for a while, for the later pages of a range (history_pins.c). */
void history_pin(state_t *self, uint64_t revision);
/* The lowest revision that is pinned, or UINT64_MAX. */
uint64_t history_pinned(const state_t *self);
/* Whether the entry may keep so many more bytes of replaced pairs; if so, they are counted. A small
 * request can delete any amount of data, and when the disk is filling, that must free space. */
bool history_pairs_fit(state_t *self, uint64_t bytes);
/* The first revision that has a record, compacted or not; the next revision if none has. */
uint64_t history_oldest(const state_t *self);
/* The first entry that a record names, the overlay's included; UINT64_MAX: none. */
uint64_t history_names(const state_t *self);
/* Call this after records were removed. */
int history_named_update(state_t *self);

/* Opens a walk over the records. The functions that move it give the head of a record, or
 * DRAX_ENOTFOUND: to the first one that begins at `revision` or later, to the last one that begins
 * at `revision` or earlier, and to the next one. */
void history_walk(state_t *self, merge_t *out);
int history_seek(merge_t *walk, uint64_t revision, history_reader_t *out);
int history_seek_holder(merge_t *walk, uint64_t revision, history_reader_t *out);
int history_step(merge_t *walk, history_reader_t *out);
/* After these two, history_next reads the record at which the walk stands. The second one fails
 * with the errors of the source. */
int history_whole(merge_t *walk, history_reader_t *record);
int history_entry_load(history_reader_t *record, const history_source_t *source);

/* ---- how much history is kept (history_trim.c) ---- */

/* Removes about `most` of the pairs that need not be kept, and sets `trim_due` if more remain. */
int history_trim(state_t *self, uint64_t most);

/* ---- the oldest revision that may be read, and the newest (compact.c) ---- */

write_handler_t compact_apply, revision_raise_apply;
/* The refusal of a revision that the store has not reached. */
void future_refuse(const state_t *self, buffer_t *out);

/* ---- exactly once (session.c) ---- */

typedef struct session_use {
    slice_t client;
    uint64_t seq;
    uint64_t arguments;
    size_t settled_count; /* the state's when `session` was read: each may have changed it */
    bool exists;
    found_t at;
    session_t session;
} session_use_t;

/* For a request with client and seq: 1 when it is answered already, or refused, with `out`; 0 when
 * it is to be applied, and then session_end keeps its answer. */
int session_begin(state_t *self, const request_t *request, session_use_t *use, outcome_t *out);
int session_end(state_t *self, session_use_t *use, const outcome_t *outcome);
/* For a read with client and seq: sets a refusal in `out` if the seq belongs to another request, or
 * is too old to tell. Changes nothing. */
int session_check(state_t *self, const request_t *request, outcome_t *out);
/* Has this request been answered, or does it wait? */
int session_knows(state_t *self, slice_t client, uint64_t seq, bool *known);
/* Hash of what the request asks for, however it was encoded. */
uint64_t session_arguments(const request_t *request);
/* Keeps the answer of a request that waited. */
int session_settle(state_t *self, const waiter_t *waiter, const outcome_t *outcome);
/* Forgets a bounded number of answers of clients that have been idle for long. */
int session_sweep(state_t *self);

/* ---- the answers of a session (answers.c) ---- */

/* Without an outcome that stands apart. DRAX_ENOTFOUND: none is kept. */
int answer_find(state_t *self, slice_t client, uint64_t seq, answer_t *out);
/* Reads that outcome, which is borrowed until the next lookup. DRAX_EBUDGET. */
int answer_outcome_load(state_t *self, slice_t client, uint64_t seq, answer_t *answer);
/* Keeps an answer where none is; no higher seq than `highest` was ever kept before. */
int answer_add(state_t *self, slice_t client, uint64_t seq, const answer_t *answer,
               uint64_t highest);
/* Forgets the session's lowest answer; *next is the lowest after it, 0: none. `*bytes`: the size of
 * its outcome, if that stood apart. */
int answer_drop(state_t *self, slice_t client, const session_t *session, uint64_t *next,
                size_t *bytes);

/* ---- leases (lease.c) ---- */

typedef struct lease_use {
    uint64_t id;
    found_t at;
    lease_t lease;
} lease_use_t;

/* 0, DRAX_ENOTFOUND, or an error. */
int lease_load(state_t *self, uint64_t id, lease_use_t *out);
/* The same for the lease that etcd clients know by this id: its alias, or its number if it has no
 * alias. */
int lease_alias_load(state_t *self, uint64_t alias, lease_use_t *out);
/* The same for the lease that the request names, in either way. */
int lease_find(state_t *self, const request_t *request, lease_use_t *out);
write_handler_t lease_grant_apply, lease_keepalive_apply, lease_revoke_apply;
/* A new one, without an alias; `*id` is its number. */
int lease_make(state_t *self, uint64_t ttl_ms, bool lock, uint64_t *id);
/* Ends the lease, with all its keys; as `type` tells watches; a lock goes on to the
 * next. */
int lease_end(state_t *self, const lease_use_t *use, history_type_t type);
/* Has it so many keys that they are counted ahead of its end? */
bool lease_large(const state_t *self, const lease_t *lease);
/* So many of its keys are gone. */
int lease_keys_lose(state_t *self, uint64_t id, uint64_t count);
/* The key moves from one lease to another; 0: none. Those that are not 0 must exist. */
int lease_move(state_t *self, slice_t user_key, uint64_t from, uint64_t to);
/* ---- the begin of a watch (query_watch.c) ---- */

int watch_answer(state_t *self, const request_t *request, buffer_t *out);

/* query_leases.c */
int leases_answer(state_t *self, const request_t *request, uint64_t time_ms, buffer_t *out);

/* ---- locks (lock.c) ---- */

/* The lock with this token, which must be held. Its slices are borrowed until the next lookup. */
int lock_load(state_t *self, uint64_t token, lock_t *out);
/* The holder writes data to the lock's key, so a placeholder becomes CLAIM_DATA. */
int lock_data_written(state_t *self, uint64_t token);
/* Whether the key is locked and has this claim. */
int lock_claim_is(state_t *self, const record_t *record, lock_claim_t claim, bool *out);
read_handler_t lock_list_answer; /* locks/lock_list.c */

/* What holds for every write: the lock of its fence must be held. 0 with *code, or an error. */
int write_guard(state_t *self, const request_t *request, rpc_code_t *code);
int lock_apply(state_t *self, const request_t *request, outcome_t *out);
int unlock_apply(state_t *self, const request_t *request, outcome_t *out);
/* The lease of a lock whose key its holder deleted. */
int lock_let_go(state_t *self, uint64_t lease);
/* Of a lock's lease that ends: its key goes on to the next waiter, stays as a plain key, or goes.
 */
int lock_end(state_t *self, uint64_t lease, history_type_t type);

/* ---- those that wait (waiter.c) ---- */

int waiter_add(state_t *self, const request_t *request, party_t party, outcome_t *out);
/* Notes that the client of this waiter is still there. */
int waiter_confirm(state_t *self, uint64_t number);
/* Whether it has not been confirmed for so long that it gets no lock. */
int waiter_is_overdue(state_t *self, uint64_t number, const waiter_t *waiter, bool *out);
/* Slices of `out` are good until the next waiter_load. DRAX_ENOTFOUND. */
int waiter_load(state_t *self, uint64_t number, waiter_t *out);
/* Who is next for the key, from `*number` on; 0: nobody. */
int waiter_first(state_t *self, slice_t key, uint64_t *number);
/* It waits no longer: `waiter` is what waiter_load gave. A TIMEOUT is not stored, so that a retry
 * waits again. */
int waiter_settle(state_t *self, uint64_t number, const waiter_t *waiter, const outcome_t *outcome);
/* The lock that it was granted ended. */
int waiter_forget(state_t *self, uint64_t number);
/* The request of this client and seq that waits. DRAX_ENOTFOUND. */
int waiter_find(state_t *self, slice_t client, uint64_t seq, uint64_t *number, uint64_t *arguments);
/* A new gateway of `node` has come: those of earlier ones go, unless their clients can ask for them
 * again. */
int waiters_drop(state_t *self, uint64_t node);
/* Ends those whose public key belongs to no user any more. */
int waiters_deny(state_t *self);
int waits_apply(state_t *self, wait_list_t *command, outcome_t *out);

/* ---- expiries (expiry.c) ---- */

int expiry_add(state_t *self, due_kind_t kind, uint64_t due_ms, const record_key_t *key);
int expiry_remove(state_t *self, due_kind_t kind, uint64_t due_ms, const record_key_t *key);
/* Deletes those of the keys named that are still at their revision, and due; ends those of the
 * leases that were not renewed since, and are due. */
int expiry_apply(state_t *self, expire_t *command, outcome_t *out);

#endif

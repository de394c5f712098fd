/* internal.h: the storage actor's insides. storage_actor.c has its phases and its turn.
 *
 * Each part has its own state and its own header. Other parts use that header's functions, and none
 * of its fields (tests/lint/parts.py checks that). The files without a state of their own are:
 *
 *   open.c      opening and making what the home holds, and telling raft of it
 *   phase.c     the transitions between the phases
 *   pressure.c  what to refuse, flush, compact and release when disk space is short
 *   direct_get.c  a get on the thread of a host program
 *   convert.c   the state of an earlier release, copied into the current layout
 *   repair/     recover.c: the state that a start goes on from;  log_repair.c: a damaged journal;
 *               rebuild.c: the readable part of a damaged state;  lost_keys.c: what it lacks;
 *               replay.c: the writes that depend on that
 */
#ifndef DRAX_ACTORS_STORAGE_INTERNAL_H
#define DRAX_ACTORS_STORAGE_INTERNAL_H

#include "actors/storage/apply.h"
#include "actors/storage/audit.h"
#include "actors/storage/closed_time.h"
#include "actors/storage/expiry.h"
#include "actors/storage/flush.h"
#include "actors/storage/pressure.h"
#include "actors/storage/query.h"
#include "actors/storage/receive.h"
#include "actors/storage/repair/damage.h"
#include "actors/storage/repair/loss.h"
#include "actors/storage/repair/scrub.h"
#include "actors/storage/reserve.h"
#include "actors/storage/retention.h"
#include "actors/storage/room.h"
#include "actors/storage/scan.h"
#include "actors/storage/sizes.h"
#include "actors/storage/snapshot.h"
#include "actors/storage/space.h"
#include "actors/storage/tail.h"
#include "actors/storage/view.h"
#include "actors/storage/watch.h"
#include "actors/storage/write.h"
#include "broker/error.h"
#include "store/home/home.h"

#define STORAGE_ANSWER_BYTES (1u << 20)
/* Effort (budget.h) of the entries that one turn applies, of the reads of single keys or of past
 * changes that it answers, and of one attempt at a scan. 1 MiB takes about a millisecond. */
#define STORAGE_APPLY_EFFORT_BYTES (8u << 20)
#define STORAGE_QUERY_EFFORT_BYTES (2u << 20)
#define STORAGE_SLICE_BYTES (4u << 20)
/* While entries wait to be applied, scans and history are served in one of so many turns. */
#define STORAGE_BEHIND_TURNS 4u
/* Past changes: for one question at most so much of the log is read, so far ahead; and so many
 * questions are answered in a turn. */
#define STORAGE_SCAN_BYTES (1u << 20)
#define STORAGE_READ_AHEAD_BYTES (256u << 10)
#define STORAGE_QUESTIONS 16u
#define STORAGE_RETRY_MS 250u
#define STORAGE_STATUS_MS 100u
#define STORAGE_GUARD_MS 100u

/* The transitions are drawn at the head of storage_actor.c. */
typedef enum {
    STORAGE_EMPTY,      /* no file `identity` names a cluster */
    STORAGE_STATE_LOST, /* there is a journal, but `state` is NULL */
    STORAGE_STALLED,    /* the state is damaged: it is read, but not flushed (damage.h) */
    STORAGE_SERVING
} storage_phase_t;

/* The last STORE_STATUS for the gateway. */
typedef struct storage_status {
    uint64_t due_ms; /* of the next one, at the earliest */
    uint64_t applied, first;
} storage_status_t;

struct storage_actor {
    /* Constant after the start: */
    storage_options_t options;
    storage_sizes_t sizes;
    const post_t *post;
    const log_t *log;
    char home[LIMIT_PATH_BYTES];
    worker_t *flusher, *reserver, *scanner, *syncer;

    /* What the data directory holds: */
    storage_phase_t phase;
    home_identity_t identity;
    home_current_t current;
    journal_t *journal;
    state_t *state;

    /* What the actor was told: */
    uint64_t now_ms;   /* of the last event, for the workers' completions */
    uint64_t asked_ms; /* when the last write or query came */
    bool opened;       /* raft sent OPEN */
    uint64_t opened_ms;
    uint64_t guard_ms; /* from then on, a turn asks the guard of `options.fs` */
    bool leader;
    bool stopping;

    /* What any part may ask of the turn: */
    int fatal;            /* not 0: the turn returns it */
    bool busy;            /* more to do at once */
    bool written_changed; /* raft is to hear at once: of a write, first_index or no_space */
    bool status_changed;  /* the gateway is to get a STORE_STATUS */

    buffer_t scratch, outcome, events; /* for the message that is being built */

    /* The parts: */
    writes_t writes;
    tail_t tail;
    apply_t apply;
    expiry_timer_t expiry;
    closed_time_t closed_time;
    flush_t flush;
    retention_t retention;
    space_t space;
    reserve_t reserve;
    queries_t queries;
    audit_limits_t audit;
    long_reads_t long_reads;
    storage_scans_t scans;
    storage_watch_t watch;
    storage_views_t views;
    snapshot_sessions_t sessions;
    staging_t staging;
    room_t room;
    damage_t damage;
    disk_loss_t loss;
    scrub_t scrub;
    recent_digests_t digests;
    storage_status_t status;
};

/* The earlier of `at` and `time_ms`, which is 0 if it is not set. */
static inline uint64_t deadline_min(uint64_t at, uint64_t time_ms) {
    return time_ms && time_ms < at ? time_ms : at;
}

/* `time_ms` if it is still to come, and otherwise UINT64_MAX. */
static inline uint64_t deadline_ahead(uint64_t time_ms, uint64_t now_ms) {
    return time_ms > now_ms ? time_ms : UINT64_MAX;
}

static inline bool storage_has_log(const storage_actor_t *self) {
    return self->phase != STORAGE_EMPTY;
}

static inline bool storage_has_state(const storage_actor_t *self) {
    return self->phase == STORAGE_STALLED || self->phase == STORAGE_SERVING;
}

/* The last applied index, or 0 without a state. */
static inline uint64_t storage_applied(const storage_actor_t *self) {
    return storage_has_state(self) ? state_applied(self->state) : 0;
}

/* Whether the node has no cluster, or has joined one and has never applied its own addition. Its
 * state may then lack writes that were acknowledged before the node existed. The state of a fork is
 * not the cluster's data either. */
static inline bool storage_lacks_data(const storage_actor_t *self) {
    const config_t *hint = &self->identity.hint;
    const bool joined = hint->count && hint->index == 0; /* a founder's has an index */
    return !self->identity.cluster || (joined && !apply_was_listed(&self->apply)) ||
           loss_doubt(&self->loss) == RAFT_DOUBT_FORKED;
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

/* phase.c */
/* The only function that changes `phase`. It asserts that the transition exists. */
void storage_phase_set(storage_actor_t *self, storage_phase_t next);
/* Whether a read may wait for a flush. */
bool storage_can_flush(const storage_actor_t *self);
/* Whether the log's entry at `index` is not the one that left a state at `time_ms`. */
bool storage_entry_is_foreign(storage_actor_t *self, uint64_t index, uint64_t time_ms);

/* rebuild.c */
/* Puts a copy of the state, which is closed, in its place. DRAX_EAGAIN: that is not possible, and
 * nothing has changed. Other errors are those of the file system. */
[[nodiscard]] int storage_state_rebuild(storage_actor_t *self);

/* lost_keys.c */
void storage_lost_add(buffer_t *ranges, const state_loss_t *loss);
/* Notes for the next rebuild which entries cannot have been acknowledged. Without that, any may. */
void storage_applied_note(storage_actor_t *self);
void storage_applied_forget(storage_actor_t *self); /* when that rebuild has failed */
/* Writes the ranges that `copy` lacks into the current state directory, which is kept from then on. */
[[nodiscard]] int storage_lost_begin(storage_actor_t *self, const state_rebuilt_t *copy,
                                     const buffer_t *ranges);
/* Adds the keys that a write names, or all keys if it names none or is NULL. */
void storage_lost_grow(storage_actor_t *self, const request_t *operation);
/* Makes the ranges and the doubt durable, if they have grown. */
[[nodiscard]] int storage_lost_save(storage_actor_t *self);
/* Adds those of the state directory `number` to the actor's. DRAX_ENOTFOUND: it is not kept. */
int storage_lost_load(storage_actor_t *self, uint64_t number);
/* Whether a lost key is among those that the operation, which is no transaction, names. */
bool storage_lost_named(storage_actor_t *self, const request_t *operation);
/* Could the answer to this read depend on a key that is lost? */
bool storage_lost_touched(storage_actor_t *self, const request_t *request);
/* Whether data was left out, and this node is its cluster's only voter. It has a state. */
bool storage_lost_alone(const storage_actor_t *self);

/* replay.c; there is a state. */
void storage_replay_begin(storage_actor_t *self); /* for each state that is opened */
/* The last entry that may be applied before the next flush; UINT64_MAX: any. */
uint64_t storage_replay_limit(const storage_actor_t *self);

/* log_repair.c */
/* Opens the journal, and repairs it if it is damaged. Errors and `detail` as of journal_open. */
int storage_log_open(storage_actor_t *self, char *detail, size_t detail_size);
/* Once the state has been recovered. Errors of the journal. */
int storage_log_recovered(storage_actor_t *self);
/* Ends a repair as soon as that is possible. */
void storage_log_repair_turn(storage_actor_t *self);

/* restored.c */
/* Completes a restore at the first start, and otherwise does nothing. Fails like a write. */
int storage_restored_start(storage_actor_t *self);

/* open.c */
/* Opens all that there is; an empty home stays as it is. `detail`, empty so far, gets a sentence.
 */
int storage_home_open(storage_actor_t *self, char *detail, size_t detail_size);
/* Is this the home of a cluster of one to which no user ever wrote? */
bool storage_home_unused(storage_actor_t *self);
/* From now on it is an empty one, which keeps `callers`; the actor has to be made anew. */
[[nodiscard]] int storage_home_vacate(storage_actor_t *self, const config_t *callers);
/* Call this before a membership of cluster version `level` is stored. On success, the identity
 * durably keeps out the releases that do not know that version. DRAX_ENOSPC: try again later. */
[[nodiscard]] int storage_identity_raise(storage_actor_t *self, uint64_t level);
/* Makes the node that a FORMAT names in a home that holds none. */
[[nodiscard]] int storage_format(storage_actor_t *self, const message_t *message);
void storage_open_receive(storage_actor_t *self);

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

#endif

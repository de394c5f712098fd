/* probe.c: see probe.h. */
#include "actors/gateway/probe.h"

#include "broker/base/minmax.h"
#include "broker/limits.h"

#define OPEN_INTERVAL_MS 1000U
#define CLOSED_INTERVAL_MS 250U
#define PROMPT_MS 1000U /* a node that lags by less has caught up */
#define FAILED_MS 5000U
#define BEHIND_MS (FAILED_MS - OPEN_INTERVAL_MS) /* it may take a probe to learn of the commit */
/* Silence that shows a wait for the disk. A sync may have held up reads before the silence. */
#define DISK_WAIT_MS (FAILED_MS - SYNC_OVERDUE_MS)
#define KEPT_UP_MS 3000U
#define SOUND_MS 10000U
#define UNLED_MS 60000U
/* Enough for a leader to connect, and less than the etcd port repeats a refused request. */
#define CUT_OFF_MS 2000U
/* Storage is also silent during a sync, so this is far longer than a request may take. */
#define STORAGE_DOWN_MS 10000U

static bool is_led(const message_raft_status_t *raft) {
    return raft->leader && raft->leader != raft->node;
}

static bool all_are_full(const message_raft_status_t *raft) {
    return raft->no_space && raft->cluster_full;
}

static bool leader_commits_without_it(const message_raft_status_t *raft) {
    return is_led(raft) && raft->missing && !all_are_full(raft);
}

static bool is_current(const probe_t *self) {
    return self->served_ms && self->turn_ms < self->served_ms + PROMPT_MS;
}

/* The wait after the suspicion allows for disks that do not all return at the same moment. A node
 * that is closed anyway has no clients to lose. */
static bool storage_is_down(const probe_t *self) {
    return self->silent_ms >= STORAGE_DOWN_MS &&
           (self->suspect_ms >= BEHIND_MS || !availability_is_open(self->availability));
}

/* The reason to step aside, or AVAILABILITY_SERVING if there is none. */
static availability_t fault_find(const probe_t *self, const message_raft_status_t *raft,
                                 const config_t *members) {
    /* A new member is not listed either while it copies the start of the leader's log. */
    bool unlisted = members->count && !config_member(members, raft->node);
    if (raft->excluded || (unlisted && (self->has_opened || !raft->leader)))
        return AVAILABILITY_NOT_MEMBER;
    bool alone = config_is_only(members, raft->node); /* so its clients have nowhere to go */
    if (storage_is_down(self) && !alone)
        return AVAILABILITY_STORAGE_DOWN;
    if (self->unserved_ms >= FAILED_MS && self->behind_ms >= BEHIND_MS &&
        leader_commits_without_it(raft))
        return AVAILABILITY_LEFT_BEHIND;
    return AVAILABILITY_SERVING;
}

/* Whether a starting member opens: it has caught up, or waiting longer would not help. */
static bool start_is_over(const probe_t *self, const message_raft_status_t *raft) {
    bool serves_slowly = self->unserved_ms < FAILED_MS && self->sound_ms >= SOUND_MS;
    bool stays_full = all_are_full(raft) && self->sound_ms >= KEPT_UP_MS;
    return is_current(self) || serves_slowly || stays_full || self->unled_ms >= UNLED_MS;
}

static availability_t decide(const probe_t *self, availability_t fault,
                             const message_raft_status_t *raft, const config_t *members) {
    if (availability_is_aside(fault))
        return fault;
    if (!self->has_opened) {
        bool joined = raft->cluster && config_member(members, raft->node);
        if (!joined || !start_is_over(self, raft))
            return self->sound_ms < SOUND_MS ? self->availability : AVAILABILITY_STARTING;
    } else if (availability_is_aside(self->availability) && self->current_ms < KEPT_UP_MS &&
               self->sound_ms < SOUND_MS) {
        return self->availability;
    }
    /* Stalling ends etcd watches for good, so it waits if the node is likely to step aside. */
    bool leaving = leader_commits_without_it(raft) || self->silent_ms >= DISK_WAIT_MS;
    uint64_t stall_ms = FAILED_MS + (leaving ? STORAGE_DOWN_MS : OPEN_INTERVAL_MS);
    return self->unserved_ms >= stall_ms ? AVAILABILITY_STALLED : AVAILABILITY_SERVING;
}

static void silence_advance(probe_t *self, uint64_t commit, uint64_t passed_ms) {
    self->silent_ms += passed_ms;
    self->suspect_ms += self->suspect ? passed_ms : 0;
    self->excused_ms -= MIN_OF(passed_ms, self->excused_ms);
    if (self->silent_ms >= FAILED_MS) /* an earlier commit may precede the others' stall */
        self->suspect = self->suspect || commit > self->commit;
    if (self->silent_ms >= DISK_WAIT_MS)
        self->excused_ms = FAILED_MS + OPEN_INTERVAL_MS;
    self->commit = commit;
}

static void timers_advance(probe_t *self, const message_raft_status_t *raft,
                           const config_t *members, uint64_t now_ms) {
    uint64_t passed_ms = self->turn_ms ? MIN_OF(now_ms - self->turn_ms, OPEN_INTERVAL_MS) : 0;
    self->turn_ms = now_ms;
    self->unserved_ms += passed_ms;
    self->unheard_ms[ACTOR_RAFT] += passed_ms;
    self->unheard_ms[ACTOR_STORAGE] += passed_ms;
    silence_advance(self, raft->commit, passed_ms);
    self->sound_ms += passed_ms;
    self->current_ms = is_current(self) ? self->current_ms + passed_ms : 0;
    self->unled_ms = is_led(raft) ? 0 : self->unled_ms + passed_ms;
    self->cut_off_ms = raft->leader || !members->count ? 0 : self->cut_off_ms + passed_ms;
    if (raft->missing != self->missing)
        self->behind_ms = 0;
    else if (leader_commits_without_it(raft)) /* a short election only suspends this timer */
        self->behind_ms += passed_ms;
    self->missing = raft->missing;
}

bool probe_turn(probe_t *self, const message_raft_status_t *raft, const config_t *members,
                uint64_t now_ms) {
    if (self->rests && !raft->leader) {
        self->turn_ms = now_ms;
        self->due_ms = now_ms + OPEN_INTERVAL_MS;
        return false;
    }
    timers_advance(self, raft, members, now_ms);
    availability_t fault = fault_find(self, raft, members);
    if (availability_is_aside(fault))
        self->sound_ms = 0;
    self->availability = decide(self, fault, raft, members);
    bool open = availability_is_open(self->availability);
    self->has_opened = self->has_opened || open;
    uint64_t next_ms = now_ms + (open ? OPEN_INTERVAL_MS : CLOSED_INTERVAL_MS);
    bool due = now_ms >= self->due_ms;
    if (due || next_ms < self->due_ms) /* the shorter interval applies at once */
        self->due_ms = next_ms;
    return due;
}

void probe_hasten(probe_t *self) {
    self->due_ms = 0;
}

void probe_answered(probe_t *self, uint64_t sent_ms, uint64_t now_ms) {
    if (sent_ms <= self->served_ms || now_ms > sent_ms + LIMIT_REQUEST_TIMEOUT_MS)
        return;
    self->served_ms = sent_ms;
    self->unserved_ms = self->behind_ms = self->excused_ms = 0;
    probe_actor_lives(self, ACTOR_RAFT); /* it has given storage the read index */
}

void probe_storage_heard(probe_t *self) {
    self->silent_ms = self->suspect_ms = 0;
    self->suspect = false;
}

void probe_storage_failed(probe_t *self) {
    self->silent_ms = self->suspect_ms = STORAGE_DOWN_MS;
}

void probe_storage_restarted(probe_t *self) {
    self->suspect = true;
}

void probe_restarts_count(probe_t *self, uint64_t restarts) {
    if (!self->silent_ms)
        self->restarts = restarts;
    else if (restarts > self->restarts + 1) /* after one, it may still be opening a stalled disk */
        self->suspect = true;
}

const char *probe_storage_state(const probe_t *self) {
    if (storage_is_down(self))
        return "down";
    return self->excused_ms ? "waiting" : "running";
}

bool probe_doubts_storage(const probe_t *self) {
    return self->silent_ms >= 2 * (uint64_t) OPEN_INTERVAL_MS;
}

void probe_actor_lives(probe_t *self, actor_t actor) {
    self->unheard_ms[actor] = 0;
}

bool probe_wants_ping(const probe_t *self, actor_t actor) {
    return self->unheard_ms[actor] >= 2 * (uint64_t) OPEN_INTERVAL_MS;
}

bool probe_misses_raft(const probe_t *self) {
    return self->unheard_ms[ACTOR_RAFT] >= FAILED_MS;
}

/* A restart begins a conversion again, and turns a missing data directory into an empty store. */
#define STORAGE_ADVICE                                                                             \
    ". Read storage's log before any restart, because it may be starting, or waiting for its "     \
    "disk or its data directory"

const char *probe_silence(const probe_t *self) {
    bool storage = self->unheard_ms[ACTOR_STORAGE] >= STORAGE_DOWN_MS;
    if (storage && probe_misses_raft(self))
        return "the storage and raft actors do not respond. Check that they run" STORAGE_ADVICE;
    if (storage)
        return "the storage actor does not respond. Check that it runs" STORAGE_ADVICE;
    if (probe_misses_raft(self))
        return "the raft actor does not respond. Check that it runs, and its log";
    return NULL;
}

bool probe_is_overdue(const probe_t *self) {
    return self->unserved_ms >= 2 * (uint64_t) OPEN_INTERVAL_MS;
}

bool probe_refuses(const probe_t *self) {
    return availability_is_aside(self->availability) && !is_current(self);
}

bool probe_awaits_log(const probe_t *self, const message_raft_status_t *raft,
                      const config_t *members) {
    if (self->served_ms || self->has_opened || config_is_only(members, raft->node) ||
        raft->no_space)
        return false;
    return raft->leader ? is_led(raft) : self->cut_off_ms < CUT_OFF_MS;
}

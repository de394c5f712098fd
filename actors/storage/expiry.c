/* expiry.c: see expiry.h. */
#include "actors/storage/internal.h"
#include "broker/base/minmax.h"

#define STORAGE_EXPIRE_RETRY_MS 500u
/* A restart may lose 1/100 of the time until the next expiry, within these bounds. */
#define STORAGE_CLOCK_MS 1000u
#define STORAGE_CLOCK_MOST_MS 60000u
#define STORAGE_CLOCK_SHARE 100u
/* It may also lose the time of this many commits, so that timestamps leave slow disks idle. */
#define STORAGE_CLOCK_COMMITS 10u
#define LEADER_POLL_MS 50u

void storage_clock_set(storage_actor_t *self, uint64_t time_ms) {
    self->expiry.clock_ms = time_ms;
    self->expiry.clock_at_ms = self->now_ms;
}

uint64_t storage_time_ms(const storage_actor_t *self, uint64_t now_ms) {
    uint64_t stamped = storage_has_state(self) ? state_time_ms(self->state) : 0;
    uint64_t told =
        self->expiry.clock_at_ms ? self->expiry.clock_ms + (now_ms - self->expiry.clock_at_ms) : 0;
    return told > stamped ? told : stamped;
}

void storage_expiry_applied(storage_actor_t *self, bool by_storage, uint64_t now_ms) {
    self->expiry.commit_ms = storage_time_ms(self, now_ms) - state_time_ms(self->state);
    if (by_storage)
        self->expiry.retry_ms = 0;
}

static void block_propose(storage_actor_t *self, uint64_t now_ms) {
    message_t message = {.kind = MESSAGE_PROPOSE};
    message.propose.payload = buffer_take(&self->scratch);
    if (!message.propose.payload)
        return; /* tried again when it is still due */
    self->expiry.retry_ms = now_ms + STORAGE_EXPIRE_RETRY_MS;
    self->post->local(self->post->self, ACTOR_RAFT, &message);
}

/* When an idle leader logs the time, if the next expiry is at `due_ms`. */
static uint64_t timestamp_due_ms(const storage_actor_t *self, uint64_t due_ms) {
    if (state_applied(self->state) < journal_last_index(self->journal))
        return UINT64_MAX; /* not idle: the entries in flight have timestamps */
    uint64_t logged_ms = state_time_ms(self->state);
    uint64_t left_ms = due_ms > logged_ms ? due_ms - logged_ms : 0;
    uint64_t took_ms = MAX_OF(self->expiry.commit_ms, writes_sync_ms(&self->writes));
    uint64_t pause_ms = MAX_OF(left_ms / STORAGE_CLOCK_SHARE, took_ms * STORAGE_CLOCK_COMMITS);
    pause_ms = MIN_OF(pause_ms, STORAGE_CLOCK_MOST_MS);
    return logged_ms + MAX_OF(pause_ms, STORAGE_CLOCK_MS);
}

void storage_expire_turn(storage_actor_t *self, uint64_t now_ms) {
    if (!self->opened || !self->leader || !self->expiry.clock_at_ms ||
        !state_has_expiries(self->state))
        return;
    if (now_ms < self->expiry.retry_ms)
        return;
    uint64_t time_ms = storage_time_ms(self, now_ms);
    uint64_t due_ms = 0;
    size_t count = 0;
    buffer_reset(&self->scratch);
    int rc = state_next_expiry(self->state, &due_ms);
    self->expiry.due_ms =
        due_ms + EXPIRY_SLACK_MS > time_ms ? now_ms + (due_ms + EXPIRY_SLACK_MS - time_ms) : now_ms;
    if (rc == 0 && due_ms && due_ms + EXPIRY_SLACK_MS <= time_ms)
        rc = state_expire_block(self->state, time_ms - EXPIRY_SLACK_MS,
                                self->options.wall_s ? self->options.wall_s() : 0, &self->scratch,
                                &count);
    else if (rc == 0 && time_ms >= timestamp_due_ms(self, due_ms)) {
        /* Nothing was logged for a while: a stamp, or a restart would lose the time that passed. */
        rc = state_clock_block(self->state, &self->scratch);
        count = 1;
    }
    if (rc) {
        log_error(self->log, "cannot look for expired keys and leases: %s", error_text(rc));
        self->fatal = rc;
        return;
    }
    if (count)
        block_propose(self, now_ms);
}

uint64_t storage_expire_deadline(const storage_actor_t *self, uint64_t now_ms) {
    bool polls = self->opened && self->leader && state_has_expiries(self->state);
    uint64_t at = deadline_ahead(self->expiry.due_ms, now_ms);
    return polls ? MIN_OF(at, now_ms + LEADER_POLL_MS) : at;
}

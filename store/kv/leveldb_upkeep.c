/* leveldb_upkeep.c: the background thread that frees disk space.
 *
 * It runs a round of compaction (leveldb_compact.c) after the store is opened, and after enough
 * deletions. It also removes the obsolete files of large values, if no later batch has done that.
 *
 * Owns: the thread, and when each job is due. Must not know how the jobs are done.
 *
 * Invariants
 *  1. A round starts only when all views that were open when it became due are closed, because
 *     LevelDB keeps whatever a view can see.
 *  2. An unfinished round is followed by another round, which removes the tables that readers
 *     were still using, and the waste that LevelDB had moved to another level meanwhile. If the
 *     round freed little, another one follows only while `retries` lasts.
 */
#include <assert.h>

#include "broker/error.h"
#include "broker/thread.h"
#include "store/kv/leveldb_env.h"
#include "store/kv/leveldb_internal.h"

#define NEVER UINT64_MAX
#define ROUND_SOON_MS 1000u   /* a round starts this long after deletions */
#define BUSY_BYTES (1u << 20) /* each batch of this size postpones it */
#define ROUND_LATE_MS 30000u  /* but by no more than this in total */
/* The pause between two rounds is the sum of these two terms, but at most ROUND_LATE_MS. */
#define REST_LEAST_MS 5000u /* always */
#define REST_FACTOR 10u     /* plus this times the last round's duration, */
#define FRUITFUL_SHARE 8u   /* unless that round freed 1/8 of the store */
#define RETRIES_AFTER_DELETIONS 3u
#define RETRY_MS 500u
#define ROOM_MORE_BYTES (8u << 20) /* more free space that justifies a retry */
#define TIDY_MS 4000u              /* after the last large value; longer than the flush interval */

static uint64_t lesser(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

static uint64_t greater(uint64_t a, uint64_t b) {
    return a > b ? a : b;
}

/* ---- jobs: called with `lock` held, which they release while they work ---- */

static uint64_t round_due_ms(const upkeep_t *self) {
    if (self->wanted_ms == NEVER)
        return NEVER;
    uint64_t calm_ms = greater(self->wanted_ms, self->busy_ms) + ROUND_SOON_MS;
    return greater(self->rest_ms, lesser(calm_ms, self->wanted_ms + ROUND_LATE_MS));
}

static void round_want(upkeep_t *self, uint64_t at_ms) {
    self->wanted_ms = lesser(self->wanted_ms, at_ms);
}

/* Checks invariant 1. After a round that found the disk full, there must also be more free space or
 * new deletions. */
static bool round_may_begin(kv_leveldb_t *store) {
    upkeep_t *self = &store->upkeep;
    if (!self->mark) {
        self->mark = large_mark(store->large);
        self->deletions = 0;
    }
    return !large_viewed_before(store->large, self->mark) &&
           (!self->room_wanted || kv_leveldb_room(store) >= self->room_wanted);
}

static bool deletions_matter(const kv_leveldb_t *store) {
    return store->upkeep.deletions * store->sizes.large >= kv_leveldb_worth_bytes(store);
}

static void round_run(kv_leveldb_t *store) {
    assert(store->upkeep.wanted_ms != NEVER);
    upkeep_t *self = &store->upkeep;
    uint64_t began_ms = clock_now_ms(), bytes = leveldb_env_bytes(store->env);
    bool flush = self->flush, unfinished;
    self->mark = self->room_wanted = 0;
    self->wanted_ms = deletions_matter(store) ? began_ms : NEVER;
    pthread_mutex_unlock(&self->lock);
    int rc = kv_leveldb_round(store, flush, &unfinished);
    uint64_t room = rc == DRAX_ENOSPC ? kv_leveldb_room(store) : 0, ended_ms = clock_now_ms();
    pthread_mutex_lock(&self->lock);
    /* Waste that a compaction cannot free must not cause endless rounds. */
    bool fruitful = leveldb_env_bytes(store->env) < bytes - bytes / FRUITFUL_SHARE;
    bool again = unfinished && (fruitful || self->retries); /* invariant 2 */
    self->retries -= again && !fruitful;
    uint64_t rest_ms = REST_LEAST_MS + (fruitful ? 0 : (ended_ms - began_ms) * REST_FACTOR);
    self->rest_ms = ended_ms + lesser(rest_ms, ROUND_LATE_MS);
    if (again || rc == DRAX_ENOSPC || rc == DRAX_EAGAIN)
        round_want(self, ended_ms);
    if (rc == DRAX_ENOSPC && !self->deletions)
        self->room_wanted = room + ROOM_MORE_BYTES;
    self->flush = self->flush || unfinished;
}

static void tidy_run(kv_leveldb_t *store) {
    upkeep_t *self = &store->upkeep;
    assert(self->tidy_ms != NEVER);
    self->tidy_ms = NEVER;
    pthread_mutex_unlock(&self->lock);
    pthread_mutex_lock(&store->write_lock);
    bool more = large_tidy(store->large);
    pthread_mutex_unlock(&store->write_lock);
    pthread_mutex_lock(&self->lock);
    if (more)
        self->tidy_ms = lesser(self->tidy_ms, clock_now_ms() + TIDY_MS);
}

/* ---- the thread ---- */

static void wake_wait(upkeep_t *self, uint64_t until_ms) {
    struct timespec until = {(time_t) (until_ms / 1000), (long) (until_ms % 1000) * 1000000};
    if (until_ms == NEVER)
        pthread_cond_wait(&self->wake, &self->lock);
    else
        pthread_cond_timedwait(&self->wake, &self->lock, &until);
}

static void *upkeep_main(void *hint) {
    kv_leveldb_t *store = hint;
    upkeep_t *self = &store->upkeep;
    pthread_mutex_lock(&self->lock);
    while (!self->stopping) {
        uint64_t at_ms = clock_now_ms(), round_ms = round_due_ms(self);
        if (at_ms >= self->tidy_ms)
            tidy_run(store);
        else if (at_ms < round_ms)
            wake_wait(self, lesser(round_ms, self->tidy_ms));
        else if (round_may_begin(store))
            round_run(store);
        else
            self->rest_ms = at_ms + RETRY_MS;
    }
    pthread_mutex_unlock(&self->lock);
    return NULL;
}

int kv_leveldb_upkeep_start(kv_leveldb_t *store) {
    upkeep_t *self = &store->upkeep;
    pthread_condattr_t monotonic;
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&self->wake, &monotonic);
    pthread_condattr_destroy(&monotonic);
    pthread_mutex_init(&self->lock, NULL);
    self->wanted_ms = clock_now_ms();
    self->retries = 1;
    self->tidy_ms = NEVER;
    self->running = thread_start(&self->thread, upkeep_main, store);
    if (self->running)
        return 0;
    pthread_cond_destroy(&self->wake);
    pthread_mutex_destroy(&self->lock);
    return DRAX_ENOMEM;
}

void kv_leveldb_upkeep_stop(kv_leveldb_t *store) {
    upkeep_t *self = &store->upkeep;
    if (!self->running)
        return;
    pthread_mutex_lock(&self->lock);
    self->stopping = true;
    pthread_cond_signal(&self->wake);
    pthread_mutex_unlock(&self->lock);
    leveldb_env_abort(store->env);
    pthread_join(self->thread, NULL);
    pthread_cond_destroy(&self->wake);
    pthread_mutex_destroy(&self->lock);
}

void kv_leveldb_upkeep_note(kv_leveldb_t *store, uint64_t deletions, uint64_t bytes, bool large) {
    upkeep_t *self = &store->upkeep;
    if (!self->running)
        return;
    uint64_t at_ms = clock_now_ms();
    pthread_mutex_lock(&self->lock);
    self->deletions += deletions;
    if (bytes >= BUSY_BYTES)
        self->busy_ms = at_ms;
    if (deletions && deletions_matter(store)) {
        round_want(self, at_ms);
        self->flush = true;
        self->retries = RETRIES_AFTER_DELETIONS;
        self->room_wanted = 0;
    }
    if (large_untidy(store->large))
        self->tidy_ms = lesser(large ? NEVER : self->tidy_ms, at_ms + TIDY_MS);
    pthread_cond_signal(&self->wake);
    pthread_mutex_unlock(&self->lock);
}

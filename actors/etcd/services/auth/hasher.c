/* hasher.c: see hasher.h. The lock protects the lists, the counts, and each job's `waiting`. */
#include "actors/etcd/services/auth/hasher.h"

#include <assert.h>
#include <bsd/sys/queue.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "broker/base/minmax.h"
#include "broker/thread.h"

#define THREADS_MAX 4 /* and at most half of the CPUs, so that the node keeps serving */

struct hashing {
    TAILQ_ENTRY(hashing) link;
    bool waiting; /* it is in the queue */
    bool check;
    uint64_t connection, address;
    size_t rank; /* the queue ascends by it */
    char password[BCRYPT_PASSWORD_MAX + 1], hash[BCRYPT_HASH_BYTES];
    hashing_outcome_t outcome;
    hashing_t **handle; /* NULL: it was cancelled */
    hashed_fn *hashed;
    void *hint;
};

TAILQ_HEAD(hashings, hashing);

struct hasher {
    pthread_mutex_t lock;
    pthread_cond_t added;
    struct hashings queue, ended;
    size_t queued;
    bool stopping;
    int fd;
    bool unreported; /* `fd` is readable */
    size_t thread_count, thread_max;
    pthread_t threads[THREADS_MAX];
};

static void job_free(hashing_t *job) {
    explicit_bzero(job, sizeof *job);
    free(job);
}

/* ---- with the lock held ---- */

static void queue_remove(hasher_t *self, hashing_t *job) {
    TAILQ_REMOVE(&self->queue, job, link);
    job->waiting = false;
    self->queued--;
}

static void job_end(hasher_t *self, hashing_t *job, hashing_outcome_t outcome) {
    job->outcome = outcome;
    TAILQ_INSERT_TAIL(&self->ended, job, link);
    if (!self->unreported)
        (void) eventfd_write(self->fd, 1);
    self->unreported = true;
}

static void job_refuse(hasher_t *self, hashing_t *job) {
    queue_remove(self, job);
    job_end(self, job, HASHING_REFUSED);
}

static void queue_insert(hasher_t *self, hashing_t *job) {
    hashing_t *other;
    TAILQ_FOREACH(other, &self->queue, link) {
        job->rank += other->connection == job->connection ? HASHER_QUEUE_MAX : 0;
        job->rank += other->address == job->address;
    }
    for (other = TAILQ_FIRST(&self->queue); other && other->rank <= job->rank;)
        other = TAILQ_NEXT(other, link);
    if (other)
        TAILQ_INSERT_BEFORE(other, job, link);
    else
        TAILQ_INSERT_TAIL(&self->queue, job, link);
    job->waiting = true;
    if (++self->queued > HASHER_QUEUE_MAX)
        job_refuse(self, TAILQ_LAST(&self->queue, hashings));
}

/* ---- the threads ---- */

static void *thread_run(void *hint) {
    hasher_t *self = hint;
    pthread_mutex_lock(&self->lock);
    while (!self->stopping) {
        hashing_t *job = TAILQ_FIRST(&self->queue);
        if (!job) {
            pthread_cond_wait(&self->added, &self->lock);
            continue;
        }
        queue_remove(self, job);
        pthread_mutex_unlock(&self->lock);
        bool done = job->check ? bcrypt_matches(job->password, job->hash)
                               : bcrypt_hash(job->password, job->hash);
        pthread_mutex_lock(&self->lock);
        job_end(self, job, done ? HASHING_DONE : HASHING_FAILED);
    }
    pthread_mutex_unlock(&self->lock);
    return NULL;
}

/* ---- the event loop's side ---- */

hasher_t *hasher_new(void) {
    hasher_t *self = calloc(1, sizeof *self);
    if (!self)
        return NULL;
    self->fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (self->fd < 0) {
        free(self);
        return NULL;
    }
    long half = sysconf(_SC_NPROCESSORS_ONLN) / 2;
    self->thread_max = MIN_OF((size_t) MAX_OF(half, 1), THREADS_MAX);
    pthread_mutex_init(&self->lock, NULL);
    pthread_cond_init(&self->added, NULL);
    TAILQ_INIT(&self->queue);
    TAILQ_INIT(&self->ended);
    return self;
}

void hasher_destroy(hasher_t **self_p) {
    hasher_t *self = *self_p;
    *self_p = NULL;
    if (!self)
        return;
    pthread_mutex_lock(&self->lock);
    assert(self->queued == 0);
    self->stopping = true;
    pthread_cond_broadcast(&self->added);
    pthread_mutex_unlock(&self->lock);
    for (size_t i = 0; i < self->thread_count; i++)
        pthread_join(self->threads[i], NULL);
    hasher_report(self); /* frees the jobs that were cancelled while they ran */
    pthread_cond_destroy(&self->added);
    pthread_mutex_destroy(&self->lock);
    close(self->fd);
    free(self);
}

bool hasher_add(hasher_t *self, const hashing_spec_t *spec, hashing_t **job) {
    assert(!*job);
    if (self->thread_count < self->thread_max)
        self->thread_count += thread_start(&self->threads[self->thread_count], thread_run, self);
    *job = self->thread_count ? malloc(sizeof **job) : NULL;
    if (!*job)
        return false;
    **job = (hashing_t){.check = spec->hash != NULL,
                        .connection = spec->connection,
                        .address = spec->address,
                        .handle = job,
                        .hashed = spec->hashed,
                        .hint = spec->hint};
    snprintf((*job)->password, sizeof(*job)->password, "%s", spec->password);
    snprintf((*job)->hash, sizeof(*job)->hash, "%s", spec->hash ? spec->hash : "");
    pthread_mutex_lock(&self->lock);
    queue_insert(self, *job);
    pthread_cond_signal(&self->added);
    pthread_mutex_unlock(&self->lock);
    return true;
}

void hasher_cancel(hasher_t *self, hashing_t **job) {
    if (!*job)
        return;
    pthread_mutex_lock(&self->lock);
    (*job)->handle = NULL;
    if ((*job)->waiting) {
        queue_remove(self, *job);
        job_free(*job);
    }
    pthread_mutex_unlock(&self->lock);
    *job = NULL;
}

int hasher_fd(const hasher_t *self) {
    return self->fd;
}

static hashing_t *ended_take(hasher_t *self) {
    eventfd_t count;
    pthread_mutex_lock(&self->lock);
    hashing_t *job = TAILQ_FIRST(&self->ended);
    if (job)
        TAILQ_REMOVE(&self->ended, job, link);
    else if (self->unreported)
        (void) eventfd_read(self->fd, &count);
    self->unreported = job != NULL;
    pthread_mutex_unlock(&self->lock);
    return job;
}

void hasher_report(hasher_t *self) {
    for (hashing_t *job; (job = ended_take(self)) != NULL;) {
        if (job->handle) {
            *job->handle = NULL;
            job->hashed(job->hint, job->outcome, job->hash);
        }
        job_free(job);
    }
}

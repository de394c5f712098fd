/* reader.c: see reader.h. */
#include "actors/storage/reader.h"

#include <assert.h>
#include <stddef.h>

#include "broker/error.h"

static_assert(offsetof(reader_t, job) == 0, "a job is cast to its reader");

static int scan_answer(reader_t *self, state_t *state) {
    request_t request;
    rpc_error_t error;
    int rc = command_decode(self->scan->query, &request, &error);
    assert(rc == 0); /* it was decoded before it became a scan */
    self->applied = state_applied(state);
    self->digest = state_digest(state);
    assert(self->applied >= self->scan->applied);
    state_stop_set(state, &self->stop);
    return rc ? rc : state_query(state, &request, self->time_ms, &self->outcome);
}

static void job_run(worker_job_t *job) {
    reader_t *self = (reader_t *) job;
    state_t *state = NULL;
    self->code = state_open(&state, &self->pinned);
    if (self->code == 0)
        self->code = scan_answer(self, state);
    state_close(&state);
}

static void job_done(worker_job_t *job) {
    reader_t *self = (reader_t *) job;
    assert(self->phase == READER_RUNNING);
    self->phase = READER_FINISHED;
}

static void reader_release(void *reader) {
    reader_t *self = reader;
    if (self->phase != READER_RUNNING)
        return;
    reader_stop(self);
    worker_wait(self->worker);
    assert(self->phase == READER_FINISHED);
}

int reader_start(reader_t *self, worker_t *worker, long_reads_t *reads, state_t *state,
                 scan_t **scan, uint64_t time_ms) {
    assert(self->phase == READER_IDLE && !self->scan);
    int rc = state_pin(state, &self->pinned);
    if (rc)
        return rc;
    long_read_begin(reads, &self->read, reader_release, self);
    self->phase = READER_RUNNING;
    self->scan = *scan;
    *scan = NULL;
    self->worker = worker;
    self->time_ms = time_ms;
    atomic_store(&self->stop, false);
    self->job = (worker_job_t){.run = job_run, .done = job_done};
    worker_submit(self->worker, &self->job);
    return 0;
}

void reader_stop(reader_t *self) {
    atomic_store(&self->stop, true);
}

void reader_reset(reader_t *self) {
    assert(!self->scan == (self->phase == READER_IDLE));
    long_read_end(&self->read);
    scan_destroy(&self->scan);
    buffer_free(&self->outcome);
    self->phase = READER_IDLE;
}

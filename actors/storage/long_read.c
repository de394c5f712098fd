/* long_read.c: see long_read.h. */
#include "actors/storage/long_read.h"

#include <assert.h>

#include "broker/base/minmax.h"

bool long_read_ready(long_reads_t *self, const state_t *state, uint64_t index) {
    self->wanted_index = MAX_OF(self->wanted_index, index);
    return state_flushed(state) >= index;
}

void long_read_begin(long_reads_t *self, long_read_t *read, long_read_close_fn *close,
                     void *reader) {
    assert(close && !read->close);
    *read = (long_read_t){
        .close = close, .reader = reader, .end_ms = UINT64_MAX, .log_pin = UINT64_MAX};
    LIST_INSERT_HEAD(&self->open, read, link);
}

void long_read_end(long_read_t *read) {
    long_read_close_fn *close = read->close;
    if (!close)
        return;
    LIST_REMOVE(read, link);
    read->close = NULL;
    close(read->reader);
}

bool long_reads_want_flush(const long_reads_t *self, const state_t *state) {
    return state_flushed(state) < self->wanted_index;
}

uint64_t long_reads_log_pin(const long_reads_t *self) {
    uint64_t pin = UINT64_MAX;
    const long_read_t *read;
    LIST_FOREACH(read, &self->open, link) {
        pin = MIN_OF(pin, read->log_pin);
    }
    return pin;
}

void long_reads_expire(long_reads_t *self, uint64_t now_ms) {
    long_read_t *read, *next;
    LIST_FOREACH_SAFE(read, &self->open, link, next) {
        if (now_ms >= read->end_ms)
            long_read_end(read);
    }
}

bool long_reads_shed(long_reads_t *self) {
    long_read_t *read, *next;
    if (LIST_EMPTY(&self->open))
        return false;
    bool oldest_for_peer = false;
    LIST_FOREACH(read, &self->open, link) {
        oldest_for_peer = read->for_peer;
    }
    LIST_FOREACH_SAFE(read, &self->open, link, next) {
        if (oldest_for_peer || !read->for_peer)
            long_read_end(read);
    }
    return true;
}

void long_reads_end_all(long_reads_t *self) {
    long_reads_expire(self, UINT64_MAX);
}

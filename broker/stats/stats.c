/* stats.c: the shared memory, and counting; see stats.h. */
#include "broker/stats/stats.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/base/clock.h"

static stats_t *stats_map(int fd) {
    void *memory = mmap(NULL, sizeof(stats_t), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    return memory == MAP_FAILED ? NULL : memory;
}

stats_t *stats_share(void) {
    char number[16];
    int fd = memfd_create("drax-stats", 0);
    snprintf(number, sizeof number, "%d", fd);
    if (setenv(STATS_VARIABLE, number, 1) != 0 || fd < 0 || ftruncate(fd, sizeof(stats_t)) != 0)
        return NULL;
    stats_t *self = stats_map(fd);
    if (self)
        snprintf(self->version, sizeof self->version, "%s", DRAX_VERSION);
    return self;
}

stats_t *stats_inherit(void) {
    struct stat status;
    const char *number = getenv(STATS_VARIABLE);
    int fd = number ? (int) strtol(number, NULL, 10) : -1;
    if (fstat(fd, &status) != 0 || status.st_size != sizeof(stats_t))
        return NULL;
    stats_t *self = stats_map(fd);
    (void) close(fd);
    return self && strncmp(self->version, DRAX_VERSION, sizeof self->version) == 0 ? self : NULL;
}

uint64_t stats_now_us(const stats_t *self) {
    return self ? clock_now_us() : 0;
}

void timing_add(timing_t *self, uint64_t took_us) {
    uint64_t steps = took_us ? (took_us - 1) / TIMING_FIRST_US : 0;
    unsigned bucket = steps ? 64u - (unsigned) __builtin_clzll(steps) : 0;
    figure_add(&self->buckets[bucket < TIMING_BUCKETS ? bucket : TIMING_BUCKETS - 1], 1);
    figure_add(&self->sum_us, took_us);
}

uint64_t timing_count(const timing_t *self) {
    uint64_t count = 0;
    for (size_t i = 0; i < TIMING_BUCKETS; i++)
        count += figure_get(&self->buckets[i]);
    return count;
}

void stats_synced(stats_t *self, uint64_t began_us) {
    if (!self)
        return;
    stats_storage_t *storage = &self->storage;
    uint64_t took_us = stats_now_us(self) - began_us, count = figure_get(&storage->recent_count);
    timing_add(&storage->syncs, took_us);
    figure_set(&storage->recent_syncs_us[count % STATS_RECENT_SYNCS], took_us);
    figure_set(&storage->recent_count, count + 1);
}

void stats_flushed(stats_t *self, uint64_t began_us) {
    if (self)
        timing_add(&self->storage.flushes, stats_now_us(self) - began_us);
}

void stats_answered(stats_t *self, method_t method, slice_t outcome, uint64_t began_us) {
    if (!self)
        return;
    assert(method < METHOD_END);
    figure_add(&self->gateway.methods[method].answers[rpc_outcome_code(outcome)], 1);
    timing_add(&self->gateway.methods[method].took, stats_now_us(self) - began_us);
}

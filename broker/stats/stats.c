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
#include "broker/base/minmax.h"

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
    if (!self)
        return NULL;
    snprintf(self->version, sizeof self->version, "%s", DRAX_VERSION);
    self->start_s = clock_wall_ms() / 1000;
    return self;
}

stats_t *stats_inherit(void) {
    struct stat status;
    const char *number = getenv(STATS_VARIABLE);
    int fd = number ? (int) strtol(number, NULL, 10) : -1;
    if (fd < 0 || fstat(fd, &status) != 0 || status.st_size != sizeof(stats_t))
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
    metric_add(&self->buckets[MIN_OF(bucket, TIMING_BUCKETS - 1)], 1);
    metric_add(&self->sum_us, took_us);
}

uint64_t timing_count(const timing_t *self) {
    uint64_t count = 0;
    for (size_t i = 0; i < TIMING_BUCKETS; i++)
        count += metric_get(&self->buckets[i]);
    return count;
}

void stats_synced(stats_t *self, uint64_t began_us) {
    if (!self)
        return;
    stats_storage_t *storage = &self->storage;
    uint64_t took_us = stats_now_us(self) - began_us, count = metric_get(&storage->recent_count);
    timing_add(&storage->syncs, took_us);
    metric_set(&storage->recent_syncs_us[count % STATS_RECENT_SYNCS], took_us);
    metric_set(&storage->recent_count, count + 1);
}

void stats_flushed(stats_t *self, uint64_t began_us) {
    if (self)
        timing_add(&self->storage.flushes, stats_now_us(self) - began_us);
}

void stats_method_add(stats_method_t *self, slice_t outcome, uint64_t began_us) {
    metric_add(&self->answers[rpc_outcome_code(outcome)], 1);
    timing_add(&self->took, clock_now_us() - began_us);
}

static void method_merge(stats_method_t *sum, const stats_method_t *more) {
    for (rpc_code_t code = 0; code < RPC_CODE_END; code++)
        metric_add(&sum->answers[code], metric_get(&more->answers[code]));
    for (size_t i = 0; i < TIMING_BUCKETS; i++)
        metric_add(&sum->took.buckets[i], metric_get(&more->took.buckets[i]));
    metric_add(&sum->took.sum_us, metric_get(&more->took.sum_us));
}

stats_method_t stats_method_total(const stats_gateway_t *self, method_t method) {
    stats_method_t sum = {0};
    method_merge(&sum, &self->methods[method]);
    if (method == METHOD_GET)
        method_merge(&sum, &self->direct_gets);
    if (method == METHOD_EXISTS)
        method_merge(&sum, &self->direct_exists);
    return sum;
}

void stats_answered(stats_t *self, method_t method, slice_t outcome, uint64_t began_us) {
    if (!self)
        return;
    assert(method < METHOD_END);
    stats_method_add(&self->gateway.methods[method], outcome, began_us);
}

static stats_peer_t *peer_find(stats_t *self, uint64_t peer) {
    for (size_t i = 0; self && peer && i < LIMIT_MEMBERS; i++)
        if (metric_get(&self->raft.peers[i].id) == peer)
            return &self->raft.peers[i];
    return NULL;
}

/* Besides the raft actor, other actors send to peers too. */
void stats_peer_sent(stats_t *self, uint64_t peer, size_t bytes) {
    stats_peer_t *found = peer_find(self, peer);
    if (found)
        atomic_fetch_add_explicit(&found->sent_bytes, bytes, memory_order_relaxed);
}

void stats_peer_send_failed(stats_t *self, uint64_t peer) {
    stats_peer_t *found = peer_find(self, peer);
    if (found)
        metric_add(&found->send_failures, 1);
}

void stats_peer_received(stats_t *self, uint64_t peer, size_t bytes) {
    stats_peer_t *found = peer_find(self, peer);
    if (found)
        metric_add(&found->received_bytes, bytes);
}

void stats_setting_add(void *hint, const char *name, const char *value) {
    stats_t *self = hint;
    assert(self->setting_count < STATS_SETTINGS);
    stats_setting_t *setting = &self->settings[self->setting_count++];
    snprintf(setting->name, sizeof setting->name, "%s", name);
    snprintf(setting->value, sizeof setting->value, "%s", value);
}

const char *stats_setting(const stats_t *self, const char *name) {
    for (size_t i = 0; i < self->setting_count; i++)
        if (strcmp(self->settings[i].name, name) == 0)
            return self->settings[i].value;
    return "";
}

uint64_t stats_leader(const stats_t *self) {
    return metric_get(&self->actors[ACTOR_RAFT].running) ? metric_get(&self->raft.leader) : 0;
}

uint64_t stats_writes_failed(const stats_t *self) {
    uint64_t sum = 0;
    for (method_t method = METHOD_PING; method < METHOD_EXPIRE; method++) {
        const metric_t *answers = self->gateway.methods[method].answers;
        if (method_kind(method) == METHOD_KIND_WRITE)
            sum += metric_get(&answers[RPC_UNAVAILABLE]) + metric_get(&answers[RPC_TIMEOUT]);
    }
    return sum;
}

const char *stats_etcd_code_name(size_t code) {
    static const char *const codes[STATS_ETCD_CODES] = {
        "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
        "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
        "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
        "DataLoss", "Unauthenticated"};
    assert(code < STATS_ETCD_CODES);
    return codes[code];
}

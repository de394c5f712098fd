/* vitals.c: the metrics that a node includes in its status, for `doctor` and the web UI. */
#include <stdlib.h>

#include "broker/base/clock.h"
#include "broker/base/minmax.h"
#include "broker/pack/map.h"
#include "broker/stats/stats.h"

typedef struct served {
    uint64_t count, took_us;
} served_t;

/* Omits locks and watches, because their latency depends on other clients and not on the node. */
static served_t served_sum(const stats_gateway_t *gateway, method_kind_t kind) {
    served_t sum = {0};
    for (method_t method = METHOD_PING; method < METHOD_EXPIRE; method++) {
        bool waits = method == METHOD_LOCK || method_watches(method);
        if (method_kind(method) != kind || waits)
            continue;
        const stats_method_t total = stats_method_total(gateway, method);
        sum.count += timing_count(&total.took);
        sum.took_us += metric_get(&total.took.sum_us);
    }
    return sum;
}

static int number_compare(const void *a, const void *b) {
    uint64_t first = *(const uint64_t *) a, second = *(const uint64_t *) b;
    return (first > second) - (first < second);
}

/* Returns 0 until more than half of the STATS_RECENT_SYNCS samples exist. */
static uint64_t sync_median_us(const stats_storage_t *storage) {
    uint64_t took_us[STATS_RECENT_SYNCS];
    for (size_t i = 0; i < STATS_RECENT_SYNCS; i++)
        took_us[i] = metric_get(&storage->recent_syncs_us[i]);
    qsort(took_us, STATS_RECENT_SYNCS, sizeof *took_us, number_compare);
    return took_us[STATS_RECENT_SYNCS / 2];
}

/* It is 0 only if the memory is not measured, as in an embedded node. */
static uint64_t process_memory_percent(const stats_actor_t *process) {
    uint64_t most = metric_get(&process->memory_most_bytes);
    return most ? MAX_OF(100 * metric_get(&process->memory_bytes) / most, 1U) : 0;
}

/* The memory usage of the process that is nearest to its limit. */
static uint64_t memory_percent(const stats_t *self) {
    uint64_t highest = 0;
    for (actor_t actor = ACTOR_STORAGE; actor <= ACTOR_GATEWAY; actor++) {
        uint64_t percent = process_memory_percent(&self->actors[actor]);
        highest = MAX_OF(percent, highest);
    }
    return highest;
}

static void unreached_pack(const stats_raft_t *raft, buffer_t *out) {
    uint64_t ids[LIMIT_MEMBERS];
    size_t count = 0;
    for (size_t i = 0; i < LIMIT_MEMBERS; i++) {
        ids[count] = metric_get(&raft->peers[i].id);
        count += ids[count] && !metric_get(&raft->peers[i].connected);
    }
    pack_array(out, count);
    for (size_t i = 0; i < count; i++)
        pack_uint(out, ids[i]);
}

static void settings_pack(const stats_t *self, buffer_t *out) {
    map_t map = map_begin(out);
    for (size_t i = 0; i < self->setting_count; i++)
        map_str(&map, self->settings[i].name, self->settings[i].value);
}

static void etcd_pack(const stats_t *self, buffer_t *out) {
    const stats_etcd_t *etcd = &self->etcd;
    map_t map = map_begin(out);
    map_bool(&map, "running", metric_get(&etcd->running) != 0);
    map_uint(&map, "restarts", metric_get(&self->actors[ACTOR_GATEWAY].restarts));
    map_uint(&map, "connections", metric_get(&etcd->connections));
    map_uint(&map, "buffered_bytes", metric_get(&etcd->buffered_bytes));
    map_uint(&map, "refused", metric_get(&etcd->refused));
    map_uint(&map, "evictions", metric_get(&etcd->evictions));
    map_uint(&map, "cert_expiry_s", metric_get(&etcd->cert_expiry_s));
    map_uint(&map, "ca_expiry_s", metric_get(&etcd->ca_expiry_s));
    map_uint(&map, "client_expiry_s", metric_get(&etcd->client_expiry_s));
    map_bool(&map, "reload_failed", metric_get(&etcd->reload_failed) != 0);
}

void stats_vitals_pack(const stats_t *self, buffer_t *out) {
    if (!self) {
        pack_nil(out);
        return;
    }
    served_t reads = served_sum(&self->gateway, METHOD_KIND_READ);
    served_t writes = served_sum(&self->gateway, METHOD_KIND_WRITE);
    const struct {
        const char *name;
        uint64_t value;
    } numbers[] = {
        {"time_ms", clock_wall_ms()},
        {"keys", metric_get(&self->storage.keys)},
        {"last_term", metric_get(&self->raft.last_term)},
        {"last_index", metric_get(&self->raft.last_index)},
        {"quorum_rtt_ms", metric_get(&self->raft.quorum_rtt_ms)},
        {"disk_bytes", metric_get(&self->storage.disk_bytes)},
        {"disk_free_bytes", metric_get(&self->storage.disk_free_bytes)},
        {"quota_bytes", metric_get(&self->storage.quota_bytes)},
        {"quota_used_bytes", metric_get(&self->storage.quota_used_bytes)},
        {"freeing", metric_get(&self->storage.freeing)},
        {"repaired_s", metric_get(&self->storage.repaired_s)},
        {"witness_lag_ms", metric_get(&self->storage.witness_lag_ms)},
        {"history_age_ms", metric_get(&self->storage.history_age_ms)},
        {"history_bytes", metric_get(&self->storage.history_bytes)},
        {"history_short", metric_get(&self->storage.history_short)},
        {"sync_us", sync_median_us(&self->storage)},
        {"memory_percent", memory_percent(self)},
        {"portless", self->portless},
        {"reads", reads.count},
        {"reads_us", reads.took_us},
        {"writes", writes.count},
        {"writes_us", writes.took_us},
    };
    map_t map = map_begin(out);
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        map_uint(&map, numbers[i].name, MIN_OF(numbers[i].value, LIMIT_INTEGER));
    unreached_pack(&self->raft, map_entry(&map, "unreached"));
    settings_pack(self, map_entry(&map, "settings"));
    if (metric_get(&self->etcd.enabled))
        etcd_pack(self, map_entry(&map, "etcd"));
}

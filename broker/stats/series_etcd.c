/* series_etcd.c: the series that etcd's standard alerts and dashboard read, with etcd's names and
 * labels. A member's id is in hexadecimal, as in etcd and in the output of etcdctl. */
#include <inttypes.h>

#include "broker/stats/exposition.h"

/* ---- the node ---- */

static void identity_write(exposition_t *self, const stats_t *stats) {
    char labels[METRIC_LABELS_BYTES];
    metric_family(self, METRIC_GAUGE, "etcd_server_id", "Always 1. The label is the member id.");
    snprintf(labels, sizeof labels, "server_id=\"%" PRIx64 "\"", metric_get(&stats->raft.node));
    metric_sample(self, labels, 1);
    metric_family(self, METRIC_GAUGE, "etcd_server_version",
                  "Always 1. The label is the version of etcd that this node reports.");
    snprintf(labels, sizeof labels, "server_version=\"%s\"", stats_setting(stats, "etcd-version"));
    metric_sample(self, labels, 1);
}

static void raft_write(exposition_t *self, const stats_t *stats) {
    uint64_t leader = stats_leader(stats);
    metric_single(self, METRIC_GAUGE, "etcd_server_has_leader", leader != 0,
                  "1 if this node knows a leader, otherwise 0.");
    metric_single(self, METRIC_GAUGE, "etcd_server_is_leader",
                  leader && leader == metric_get(&stats->raft.node),
                  "1 if this node is the leader, otherwise 0.");
    metric_single(self, METRIC_COUNTER, "etcd_server_leader_changes_seen",
                  metric_get(&stats->raft.leader_changes),
                  "Number of Raft terms in which this node has seen a leader.");
    metric_single(self, METRIC_COUNTER, "etcd_server_proposals_committed",
                  metric_get(&stats->raft.commit), "Number of committed log entries.");
    metric_single(self, METRIC_COUNTER, "etcd_server_proposals_applied",
                  metric_get(&stats->storage.applied), "Number of applied log entries.");
    metric_single(self, METRIC_COUNTER, "etcd_server_proposals_failed", stats_writes_failed(stats),
                  "Number of writes that failed with UNAVAILABLE or TIMEOUT.");
    metric_single(self, METRIC_GAUGE, "etcd_server_proposals_pending",
                  metric_get(&stats->gateway.writes_pending),
                  "Number of writes that are waiting for a response.");
}

/* etcd's requests wait for its backend's commit, so its alert fires at 250 ms. Here they wait
 * only for the write-ahead log. A flush of the state may take seconds on a healthy disk. */
static void disk_write(exposition_t *self, const stats_storage_t *storage) {
    metric_family(self, METRIC_HISTOGRAM, "etcd_disk_wal_fsync_duration_seconds",
                  "Latency of write-ahead log syncs.");
    metric_histogram(self, "", &storage->syncs);
    metric_family(self, METRIC_HISTOGRAM, "etcd_disk_backend_commit_duration_seconds",
                  "The same latency, because that sync is what commits a write to the disk.");
    metric_histogram(self, "", &storage->syncs);
}

/* etcd's alerts compare the size with the quota, so a quota that is not known yet must not be 0. */
static void size_write(exposition_t *self, const stats_storage_t *storage) {
    uint64_t capacity = metric_get(&storage->capacity_bytes);
    uint64_t size = metric_get(&storage->quota_used_bytes);
    /* It is a gauge, but promtool refuses a gauge with such a name. */
    metric_single(self, METRIC_UNTYPED, "etcd_debugging_mvcc_keys_total",
                  metric_get(&storage->keys), "Number of keys in the store.");
    if (!capacity)
        return;
    metric_single(self, METRIC_GAUGE, "etcd_mvcc_db_total_size_in_bytes", size,
                  "The size of the state that counts against the quota.");
    metric_single(self, METRIC_GAUGE, "etcd_mvcc_db_total_size_in_use_in_bytes", size,
                  "The same size, because a defragmentation would free nothing.");
    metric_single(self, METRIC_GAUGE, "etcd_server_quota_backend_bytes", capacity,
                  "The quota, or else the size of the state at which the disk would be full.");
}

/* `offset` is that of a metric in stats_peer_t, or of its timing in a family of histograms. */
static void peer_field_write(const exposition_t *self, const stats_raft_t *raft, const char *label,
                             size_t offset) {
    for (size_t i = 0; i < LIMIT_MEMBERS; i++) {
        char labels[METRIC_LABELS_BYTES];
        const void *field = (const char *) &raft->peers[i] + offset;
        uint64_t id = metric_get(&raft->peers[i].id);
        snprintf(labels, sizeof labels, "%s=\"%" PRIx64 "\"", label, id);
        if (id && self->kind == METRIC_HISTOGRAM)
            metric_histogram(self, labels, field);
        else if (id)
            metric_sample(self, labels, metric_get(field));
    }
}

static void etcd_network_write(exposition_t *self, const stats_raft_t *raft) {
    metric_family(self, METRIC_HISTOGRAM, "etcd_network_peer_round_trip_time_seconds",
                  "Round-trip time of heartbeats, measured while this node is the leader.");
    peer_field_write(self, raft, "To", offsetof(stats_peer_t, rtts));
    metric_family(self, METRIC_COUNTER, "etcd_network_peer_sent_failures",
                  "Number of messages that could not be sent to a peer.");
    peer_field_write(self, raft, "To", offsetof(stats_peer_t, send_failures));
    metric_family(self, METRIC_COUNTER, "etcd_network_peer_sent_bytes",
                  "Size of the messages that were sent to a peer.");
    peer_field_write(self, raft, "To", offsetof(stats_peer_t, sent_bytes));
    metric_family(self, METRIC_COUNTER, "etcd_network_peer_received_bytes",
                  "Size of the messages that were received from a peer.");
    peer_field_write(self, raft, "From", offsetof(stats_peer_t, received_bytes));
}

static void process_write(exposition_t *self, const stats_t *stats) {
    const stats_etcd_t *etcd = &stats->etcd;
    uint64_t resident_bytes = 0, virtual_bytes = 0, cpu_us = 0;
    for (actor_t actor = ACTOR_STORAGE; actor <= ACTOR_GATEWAY; actor++) {
        resident_bytes += metric_get(&stats->actors[actor].resident_bytes);
        virtual_bytes += metric_get(&stats->actors[actor].virtual_bytes);
        cpu_us += metric_get(&stats->actors[actor].cpu_us);
    }
    metric_single(self, METRIC_GAUGE, "process_resident_memory_bytes", resident_bytes,
                  "The resident memory of the node's actors together.");
    metric_single(self, METRIC_GAUGE, "process_virtual_memory_bytes", virtual_bytes,
                  "The virtual memory of the same processes.");
    metric_family(self, METRIC_COUNTER, "process_cpu_seconds", "CPU time of the same processes.");
    metric_seconds(self, "_total", "", cpu_us);
    metric_single(self, METRIC_GAUGE, "process_start_time_seconds", stats->start_s,
                  "When the node was started, in seconds since 1970.");
    metric_single(self, METRIC_GAUGE, "process_open_fds",
                  metric_get(&etcd->connections) + metric_get(&etcd->other_files),
                  "Number of file descriptors that the gateway's process has open.");
    metric_single(self, METRIC_GAUGE, "process_max_fds", metric_get(&etcd->max_files),
                  "Number of file descriptors that the gateway's process may open.");
}

/* ---- calls ---- */

typedef void method_writer_t(const exposition_t *self, const stats_etcd_method_t *method);

static void started_write(const exposition_t *self, const stats_etcd_method_t *method) {
    metric_sample(self, method->labels, metric_get(&method->started));
}

static void handled_write(const exposition_t *self, const stats_etcd_method_t *method) {
    for (size_t code = 0; code < STATS_ETCD_CODES; code++) {
        char labels[METRIC_LABELS_BYTES];
        uint64_t count = metric_get(&method->handled[code]);
        if (!count && code != 0)
            continue;
        snprintf(labels, sizeof labels, "grpc_code=\"%s\",%s", stats_etcd_code_name(code),
                 method->labels);
        metric_sample(self, labels, count);
    }
}

static void handling_write(const exposition_t *self, const stats_etcd_method_t *method) {
    if (timing_count(&method->took))
        metric_histogram(self, method->labels, &method->took);
}

static void methods_write(const exposition_t *self, const stats_etcd_t *etcd,
                          method_writer_t *writer) {
    uint64_t count = atomic_load(&etcd->method_count);
    for (size_t i = 0; i < count; i++)
        writer(self, &etcd->methods[i]);
}

void exposition_write_calls(exposition_t *self, const stats_etcd_t *etcd) {
    metric_family(self, METRIC_COUNTER, "grpc_server_started",
                  "Number of etcd calls that have begun, over gRPC and JSON.");
    methods_write(self, etcd, started_write);
    metric_family(self, METRIC_COUNTER, "grpc_server_handled",
                  "Number of etcd calls that have ended.");
    methods_write(self, etcd, handled_write);
    metric_family(self, METRIC_HISTOGRAM, "grpc_server_handling_seconds",
                  "Duration of the etcd calls that are not streams and wait for no other client.");
    methods_write(self, etcd, handling_write);
    metric_single(self, METRIC_COUNTER, "etcd_network_client_grpc_received_bytes",
                  metric_get(&etcd->received_bytes), "Size of the requests of etcd clients.");
    metric_single(self, METRIC_COUNTER, "etcd_network_client_grpc_sent_bytes",
                  metric_get(&etcd->sent_bytes), "Size of the responses to etcd clients.");
}

void exposition_write_etcd(exposition_t *self, const stats_t *stats) {
    identity_write(self, stats);
    raft_write(self, stats);
    disk_write(self, &stats->storage);
    size_write(self, &stats->storage);
    etcd_network_write(self, &stats->raft);
    process_write(self, stats);
    exposition_write_calls(self, &stats->etcd);
}

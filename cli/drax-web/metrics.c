/* metrics.c: serves /metrics in the Prometheus text format or as OpenMetrics. A metric that etcd
 * also has gets etcd's name, with the prefix drax_. */
#include <assert.h>
#include <fts.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "cli/drax-web/web.h"

#define LABELS_BYTES 96

typedef enum { GAUGE, COUNTER, HISTOGRAM } kind_t;

typedef struct writer {
    FILE *out;
    bool open_metrics;
    const char *name; /* the metric family that is being written, without _total */
    kind_t kind;
} writer_t;

/* ---- the exposition format ---- */

static void family(writer_t *self, kind_t kind, const char *name, const char *help) {
    static const char *const kinds[] = {"gauge", "counter", "histogram"};
    const char *suffix = kind == COUNTER && !self->open_metrics ? "_total" : "";
    self->name = name;
    self->kind = kind;
    fprintf(self->out, "# HELP drax_%s%s %s\n", name, suffix, help);
    fprintf(self->out, "# TYPE drax_%s%s %s\n", name, suffix, kinds[kind]);
}

static void line_begin(const writer_t *self, const char *suffix, const char *labels) {
    fprintf(self->out, "drax_%s%s", self->name, suffix);
    if (labels[0])
        fprintf(self->out, "{%s}", labels);
}

static void sample(const writer_t *self, const char *labels, uint64_t value) {
    assert(self->name && self->kind != HISTOGRAM);
    line_begin(self, self->kind == COUNTER ? "_total" : "", labels);
    fprintf(self->out, " %" PRIu64 "\n", value);
}

static void single(writer_t *self, kind_t kind, const char *name, uint64_t value,
                   const char *help) {
    family(self, kind, name, help);
    sample(self, "", value);
}

static void histogram(const writer_t *self, const char *labels, const timing_t *timing) {
    assert(self->name && self->kind == HISTOGRAM);
    uint64_t count = 0;
    for (unsigned i = 0; i < TIMING_BUCKETS; i++) {
        char bound[16] = "+Inf";
        if (i + 1 < TIMING_BUCKETS)
            snprintf(bound, sizeof bound, "%g", (TIMING_FIRST_US << i) / 1e6);
        count += figure_get(&timing->buckets[i]);
        fprintf(self->out, "drax_%s_bucket{%s%sle=\"%s\"} %" PRIu64 "\n", self->name, labels,
                labels[0] ? "," : "", bound, count);
    }
    line_begin(self, "_sum", labels);
    fprintf(self->out, " %.6f\n", (double) figure_get(&timing->sum_us) / 1e6);
    line_begin(self, "_count", labels);
    fprintf(self->out, " %" PRIu64 "\n", count);
}

/* ---- the metrics ---- */

static uint64_t answers_sum(const stats_gateway_t *gateway, rpc_code_t code, bool writes_only) {
    uint64_t sum = 0;
    for (method_t method = METHOD_PING; method < METHOD_EXPIRE; method++)
        if (!writes_only || method_kind(method) == METHOD_KIND_WRITE)
            sum += figure_get(&gateway->methods[method].answers[code]);
    return sum;
}

static void server_write(writer_t *self, const stats_t *stats) {
    const stats_raft_t *raft = &stats->raft;
    char labels[LABELS_BYTES];
    bool running = figure_get(&stats->actors[ACTOR_RAFT].running);
    uint64_t leader = running ? figure_get(&raft->leader) : 0, node = figure_get(&raft->node);
    family(self, GAUGE, "server_version",
           "Always 1. The label is the release that this node runs.");
    sample(self, "server_version=\"" DRAX_VERSION "\"", 1);
    family(self, GAUGE, "server_id", "Always 1. The labels are the member id and the cluster id.");
    snprintf(labels, sizeof labels, "server_id=\"%" PRIu64 "\",cluster_id=\"%" PRIu64 "\"", node,
             figure_get(&raft->cluster));
    sample(self, labels, 1);
    single(self, GAUGE, "server_has_leader", leader != 0,
           "1 if this node knows a leader, otherwise 0.");
    single(self, GAUGE, "server_is_leader", leader && leader == node,
           "1 if this node is the leader, otherwise 0.");
    single(self, COUNTER, "server_leader_changes_seen", figure_get(&raft->leader_changes),
           "Number of Raft terms in which this node has seen a leader.");
    single(self, GAUGE, "server_term", figure_get(&raft->term), "Current Raft term.");
    single(self, GAUGE, "server_voters", figure_get(&raft->voters), "Number of voting members.");
    single(self, GAUGE, "server_has_problem", figure_get(&raft->problem),
           "1 if the status of this node reports a problem, otherwise 0.");
    single(self, GAUGE, "server_no_space", figure_get(&raft->no_space),
           "1 if the disk is full except for the reserve, or the quota is reached, otherwise 0.");
}

static void proposals_write(writer_t *self, const stats_t *stats) {
    const stats_gateway_t *gateway = &stats->gateway;
    single(self, COUNTER, "server_proposals_committed", figure_get(&stats->raft.commit),
           "Number of committed log entries. One entry can contain many writes.");
    single(self, COUNTER, "server_proposals_applied", figure_get(&stats->storage.applied),
           "Number of log entries that this node has applied.");
    single(self, COUNTER, "server_proposals_failed",
           answers_sum(gateway, RPC_UNAVAILABLE, true) + answers_sum(gateway, RPC_TIMEOUT, true),
           "Number of writes that failed with UNAVAILABLE or TIMEOUT.");
    single(self, GAUGE, "server_proposals_pending", figure_get(&gateway->writes_pending),
           "Number of writes that are waiting for a response.");
}

/* The size of the state on disk. The data directory is the working directory. */
static uint64_t state_bytes(void) {
    uint64_t bytes = 0;
    FTS *walk =
        fts_open((char *[]){"state", NULL}, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, NULL);
    if (!walk)
        return 0;
    for (const FTSENT *entry; (entry = fts_read(walk));)
        if (entry->fts_info == FTS_F)
            bytes += (uint64_t) entry->fts_statp->st_size;
    (void) fts_close(walk);
    return bytes;
}

static void storage_write(writer_t *self, const stats_t *stats) {
    const stats_storage_t *storage = &stats->storage;
    family(self, HISTOGRAM, "disk_wal_fsync_duration_seconds", "Latency of write-ahead log syncs.");
    histogram(self, "", &storage->syncs);
    family(self, HISTOGRAM, "disk_backend_commit_duration_seconds",
           "Latency of state flushes to LevelDB. Requests do not wait for these flushes.");
    histogram(self, "", &storage->flushes);
    single(self, GAUGE, "mvcc_db_total_size_in_bytes", state_bytes(), "Size of the state on disk.");
    single(self, GAUGE, "disk_size_bytes", figure_get(&storage->disk_bytes),
           "Size of the file system that contains the data directory.");
    single(self, GAUGE, "disk_free_bytes", figure_get(&storage->disk_free_bytes),
           "Free space on the file system that contains the data directory.");
    single(self, GAUGE, "disk_reserve_bytes", figure_get(&storage->reserve_bytes),
           "Disk space that the node holds in reserve for deletes and restarts.");
    single(self, GAUGE, "server_quota_backend_bytes", figure_get(&storage->quota_bytes),
           "The size quota of the state; 0 if there is none.");
    single(self, GAUGE, "server_quota_used_bytes", figure_get(&storage->quota_used_bytes),
           "The size of the state that counts against the quota.");
    single(self, GAUGE, "verified_timestamp_seconds", figure_get(&storage->verified_s),
           "Unix time at which the state last passed a check of all its records; 0 if never.");
    single(self, GAUGE, "keys", figure_get(&storage->keys), "Number of keys in the store.");
    single(self, GAUGE, "revision", figure_get(&storage->revision),
           "Current revision of the store.");
}

static void history_write(writer_t *self, const stats_storage_t *storage) {
    single(self, GAUGE, "history_age_seconds", figure_get(&storage->history_age_ms) / 1000,
           "Age of the oldest revision in the history.");
    single(self, GAUGE, "history_size_bytes", figure_get(&storage->history_bytes),
           "Size of the history.");
    single(self, GAUGE, "history_short", figure_get(&storage->history_short),
           "1 if the disk or the quota has no room for --history-age of history, otherwise 0.");
}

static void peers_write(writer_t *self, const stats_raft_t *raft, kind_t kind) {
    for (size_t i = 0; i < LIMIT_MEMBERS; i++) {
        char labels[LABELS_BYTES];
        uint64_t id = figure_get(&raft->peers[i].id);
        snprintf(labels, sizeof labels, "To=\"%" PRIu64 "\"", id);
        if (id && kind == HISTOGRAM)
            histogram(self, labels, &raft->peers[i].rtts);
        else if (id)
            sample(self, labels, figure_get(&raft->peers[i].connected));
    }
}

static void network_write(writer_t *self, const stats_raft_t *raft) {
    family(self, HISTOGRAM, "network_peer_round_trip_time_seconds",
           "Round-trip time of heartbeats to a peer, measured while this node is the leader.");
    peers_write(self, raft, HISTOGRAM);
    family(self, GAUGE, "network_active_peers",
           "1 if this node is connected to the peer, otherwise 0.");
    peers_write(self, raft, GAUGE);
}

/* Omits series whose count is zero, except for get and put, which every dashboard expects. */
static void requests_write(writer_t *self, const stats_gateway_t *gateway) {
    char labels[LABELS_BYTES];
    family(self, COUNTER, "requests", "Number of requests that this node has answered.");
    for (method_t method = 0; method < METHOD_END; method++)
        for (rpc_code_t code = 0; code < RPC_CODE_END; code++) {
            uint64_t count = figure_get(&gateway->methods[method].answers[code]);
            if (!count && (code != RPC_OK || (method != METHOD_GET && method != METHOD_PUT)))
                continue;
            snprintf(labels, sizeof labels, "method=\"%s\",code=\"%s\"", method_name(method),
                     rpc_code_name(code));
            sample(self, labels, count);
        }
    family(self, HISTOGRAM, "request_duration_seconds",
           "Time from receiving a request to answering it.");
    for (method_t method = 0; method < METHOD_END; method++) {
        const timing_t *took = &gateway->methods[method].took;
        snprintf(labels, sizeof labels, "method=\"%s\"", method_name(method));
        if (timing_count(took) || method == METHOD_GET || method == METHOD_PUT)
            histogram(self, labels, took);
    }
}

static void clients_write(writer_t *self, const stats_gateway_t *gateway) {
    single(self, GAUGE, "watches", figure_get(&gateway->watches),
           "Number of active watches on this node.");
    single(self, GAUGE, "locks_waiting", figure_get(&gateway->locks_waiting),
           "Number of requests on this node that are waiting for a lock.");
    family(self, COUNTER, "refused",
           "Number of requests that were refused without being executed.");
    sample(self, "reason=\"invalid\"", figure_get(&gateway->refused[RPC_INVALID_ARGUMENT]));
    sample(self, "reason=\"unknown_method\"", figure_get(&gateway->refused[RPC_UNKNOWN_METHOD]));
    sample(self, "reason=\"too_large\"", figure_get(&gateway->refused[RPC_TOO_LARGE]));
    sample(self, "reason=\"unavailable\"", figure_get(&gateway->refused[RPC_UNAVAILABLE]));
    sample(self, "reason=\"denied\"", answers_sum(gateway, RPC_PERMISSION_DENIED, false));
}

static void etcd_answers_write(writer_t *self, const stats_etcd_t *etcd) {
    static const char *const codes[STATS_ETCD_CODES] = {
        "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
        "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
        "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
        "DataLoss", "Unauthenticated"};
    family(self, COUNTER, "etcd_requests", "Number of etcd calls that have ended.");
    for (size_t code = 0; code < STATS_ETCD_CODES; code++) {
        char labels[LABELS_BYTES];
        uint64_t count = figure_get(&etcd->answers[code]);
        snprintf(labels, sizeof labels, "grpc_code=\"%s\"", codes[code]);
        if (count || code == 0)
            sample(self, labels, count);
    }
    family(self, HISTOGRAM, "etcd_request_duration_seconds",
           "Time from receiving an etcd call that is not a stream to answering it.");
    histogram(self, "", &etcd->took);
}

static void expiry_sample(const writer_t *self, const char *labels, const figure_t *expiry_s) {
    uint64_t at_s = figure_get(expiry_s);
    if (at_s)
        sample(self, labels, at_s);
}

static void etcd_security_write(writer_t *self, const stats_etcd_t *etcd) {
    single(self, COUNTER, "etcd_logins_failed", figure_get(&etcd->logins_failed),
           "Number of logins to the etcd API that failed.");
    if (!figure_get(&etcd->cert_expiry_s))
        return;
    single(self, COUNTER, "etcd_tls_handshakes_failed", figure_get(&etcd->handshakes_failed),
           "Number of TLS handshakes that failed.");
    single(self, GAUGE, "etcd_certificate_reload_failed", figure_get(&etcd->reload_failed),
           "1 if the last reload of the certificates failed, otherwise 0.");
    family(self, GAUGE, "etcd_certificate_expiry_timestamp_seconds",
           "When the first certificate of this kind expires, in seconds since 1970.");
    expiry_sample(self, "certificate=\"server\"", &etcd->cert_expiry_s);
    expiry_sample(self, "certificate=\"ca\"", &etcd->ca_expiry_s);
    expiry_sample(self, "certificate=\"client\"", &etcd->client_expiry_s);
}

static void etcd_write(writer_t *self, const stats_etcd_t *etcd) {
    single(self, GAUGE, "etcd_up", figure_get(&etcd->process.running),
           "1 if drax-etcd is running, otherwise 0.");
    single(self, GAUGE, "etcd_connections", figure_get(&etcd->connections),
           "Number of open connections to the etcd API.");
    single(self, GAUGE, "etcd_streams", figure_get(&etcd->streams),
           "Number of etcd calls and streams that are in progress.");
    single(self, GAUGE, "etcd_watches", figure_get(&etcd->watches),
           "Number of active watches of etcd clients.");
    single(self, GAUGE, "etcd_buffered_bytes", figure_get(&etcd->buffered_bytes),
           "Size of the requests and responses that drax-etcd holds.");
    single(self, GAUGE, "etcd_waiting_calls", figure_get(&etcd->waiting),
           "Number of calls that wait for memory.");
    single(self, COUNTER, "etcd_refused", figure_get(&etcd->refused),
           "Number of connections and calls that drax-etcd refused at a limit.");
    single(self, COUNTER, "etcd_evictions", figure_get(&etcd->evictions),
           "Number of times that drax-etcd dropped a stalled client to free memory.");
    etcd_answers_write(self, etcd);
    etcd_security_write(self, etcd);
}

/* The time has no sample if no backup was ever recorded, so that no alert fires. */
static void backups_write(writer_t *self, web_t *web) {
    const backups_t backups = backups_recent(web);
    const backup_note_t *record = &backups.record;
    single(self, GAUGE, "backup_failed", backups_failed(&backups, time(NULL)),
           "1 if the last attempt to make the daily backup failed, otherwise 0.");
    family(
        self, GAUGE, "backup_last_success_timestamp_seconds",
        "When the last daily backup was made, in seconds since 1970; 0 if its record is invalid.");
    if (record->index)
        sample(self, "", record->flaw ? 0 : (uint64_t) record->time_s);
}

static void actor_sample(const writer_t *self, actor_t actor, const figure_t *figure) {
    char labels[LABELS_BYTES];
    snprintf(labels, sizeof labels, "actor=\"%s\"", actor ? actor_name(actor) : "web");
    sample(self, labels, figure_get(figure));
}

static void etcd_sample(const writer_t *self, const stats_etcd_t *etcd, const figure_t *figure) {
    if (figure_get(&etcd->enabled))
        sample(self, "actor=\"etcd\"", figure_get(figure));
}

static void actors_write(writer_t *self, const stats_actor_t *actors, const stats_etcd_t *etcd) {
    family(self, COUNTER, "actor_restarts",
           "Number of times that a process of this node was restarted.");
    actor_sample(self, ACTOR_NONE, &actors[ACTOR_NONE].restarts);
    for (actor_t actor = ACTOR_STORAGE; actor <= ACTOR_GATEWAY; actor++)
        actor_sample(self, actor, &actors[actor].restarts);
    etcd_sample(self, etcd, &etcd->process.restarts);
    family(self, GAUGE, "actor_memory_bytes", "Private memory that the process uses.");
    for (actor_t actor = ACTOR_STORAGE; actor <= ACTOR_GATEWAY; actor++)
        actor_sample(self, actor, &actors[actor].memory_bytes);
    etcd_sample(self, etcd, &etcd->process.memory_bytes);
    family(self, GAUGE, "actor_memory_limit_bytes",
           "Memory limit of the process. The process is restarted if it uses more.");
    for (actor_t actor = ACTOR_STORAGE; actor <= ACTOR_GATEWAY; actor++)
        actor_sample(self, actor, &actors[actor].memory_most_bytes);
    etcd_sample(self, etcd, &etcd->process.memory_most_bytes);
}

void metrics_serve(exchange_t *exchange) {
    const stats_t *stats = exchange->web->stats;
    const char *accept = exchange_header(exchange, "Accept");
    writer_t writer = {.out = exchange->body,
                       .open_metrics = strstr(accept, "application/openmetrics-text")};
    exchange->type = writer.open_metrics
                         ? "application/openmetrics-text; version=1.0.0; charset=utf-8"
                         : "text/plain; version=0.0.4; charset=utf-8";
    server_write(&writer, stats);
    proposals_write(&writer, stats);
    storage_write(&writer, stats);
    history_write(&writer, &stats->storage);
    network_write(&writer, &stats->raft);
    requests_write(&writer, &stats->gateway);
    clients_write(&writer, &stats->gateway);
    if (figure_get(&stats->etcd.enabled))
        etcd_write(&writer, &stats->etcd);
    backups_write(&writer, exchange->web);
    actors_write(&writer, stats->actors, &stats->etcd);
    if (writer.open_metrics)
        fputs("# EOF\n", writer.out);
}

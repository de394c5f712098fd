/* health.c: serves /livez and /readyz, in the format that Kubernetes' own components use, and
 * /health, in etcd's format.
 *
 * A full disk or a finding of `doctor` alone fails none of them, because a restart would not fix
 * those.
 */
#include "broker/base/availability.h"
#include "cli/drax-web/web.h"

typedef struct check {
    const char *name;
    bool ok;
    const char *otherwise;
} check_t;

/* The list ends before the first check without a name. */
typedef struct checks {
    check_t items[8];
} checks_t;

static const check_t *failed_find(const checks_t *checks) {
    for (const check_t *check = checks->items; check->name; check++)
        if (!check->ok)
            return check;
    return NULL;
}

static void checks_print(exchange_t *exchange, const checks_t *checks) {
    bool ok = !failed_find(checks);
    bool verbose = !ok || exchange_argument(exchange, "verbose").data;
    for (const check_t *check = checks->items; verbose && check->name; check++) {
        if (check->ok)
            fprintf(exchange->body, "[+]%s ok\n", check->name);
        else
            fprintf(exchange->body, "[-]%s failed: %s\n", check->name, check->otherwise);
    }
    fputs(ok ? "ok\n" : "failed\n", exchange->body);
    exchange->status = ok ? MHD_HTTP_OK : MHD_HTTP_SERVICE_UNAVAILABLE;
}

/* An actor that has not taken a turn yet counts as alive unless it has been restarted, because
 * opening a large data directory takes time. */
static bool alive(const stats_t *stats, actor_t actor) {
    uint64_t turn_ms = metric_get(&stats->actors[actor].turn_ms);
    if (!turn_ms)
        return metric_get(&stats->actors[actor].restarts) == 0;
    return stats_now_us(stats) / 1000 < turn_ms + SUPERVISOR_HUNG_MS;
}

static check_t alive_check(const stats_t *stats, actor_t actor) {
    return (check_t){actor_name(actor), alive(stats, actor), "it is not responding"};
}

static check_t running_check(const stats_t *stats, actor_t actor) {
    bool ok = metric_get(&stats->actors[actor].running) && alive(stats, actor);
    return (check_t){actor_name(actor), ok, "it is down, or not ready yet"};
}

/* The gateway says why the node is not ready. The check borrows `awaited`. */
static check_t standing_check(const stats_t *stats, char awaited[static STATS_SENTENCE_BYTES]) {
    if (alive(stats, ACTOR_GATEWAY) &&
        stats_text_get(stats->gateway.awaited, STATS_SENTENCE_BYTES, awaited)[0])
        return (check_t){actor_name(ACTOR_GATEWAY), false, awaited};
    return running_check(stats, ACTOR_GATEWAY);
}

static availability_t availability_of(const stats_t *stats) {
    return (availability_t) metric_get(&stats->gateway.availability);
}

/* A node that has stepped aside has dealt with its storage, and a restart would not fix a disk. */
static checks_t live_checks(const stats_t *stats) {
    check_t storage = alive_check(stats, ACTOR_STORAGE);
    uint64_t wait_ms = metric_get(&stats->disk_wait_ms);
    bool waits = wait_ms && stats_now_us(stats) / 1000 < wait_ms + SUPERVISOR_HUNG_MS;
    storage.ok = storage.ok || waits || availability_is_aside(availability_of(stats));
    return (checks_t){{storage, alive_check(stats, ACTOR_RAFT), alive_check(stats, ACTOR_GATEWAY)}};
}

static checks_t ready_checks(const stats_t *stats, char awaited[static STATS_SENTENCE_BYTES]) {
    bool applied = metric_get(&stats->storage.applied) >= metric_get(&stats->raft.commit_before);
    availability_t availability = availability_of(stats);
    return (checks_t){{
        {"serving", availability_is_open(availability), availability_text(availability)},
        running_check(stats, ACTOR_STORAGE),
        running_check(stats, ACTOR_RAFT),
        standing_check(stats, awaited),
        {"leader", metric_get(&stats->raft.leader) != 0, "this node knows no leader"},
        {"applied", applied || metric_get(&stats->raft.no_space), "this node is seconds behind"},
        {metric_get(&stats->etcd.enabled) ? "etcd" : NULL, metric_get(&stats->etcd.running) != 0,
         "the etcd port is closed"},
    }};
}

void livez_serve(exchange_t *exchange) {
    const checks_t checks = live_checks(exchange->web->stats);
    checks_print(exchange, &checks);
}

void readyz_serve(exchange_t *exchange) {
    char awaited[STATS_SENTENCE_BYTES];
    const checks_t checks = ready_checks(exchange->web->stats, awaited);
    checks_print(exchange, &checks);
}

/* As in etcd, serializable=true asks only about this node, and not about the quorum. */
void health_serve(exchange_t *exchange) {
    const stats_t *stats = exchange->web->stats;
    slice_t serializable = exchange_argument(exchange, "serializable");
    bool local = slice_compare(serializable, (slice_t){(const uint8_t *) "true", 4}) == 0;
    char awaited[STATS_SENTENCE_BYTES];
    const checks_t checks = local ? live_checks(stats) : ready_checks(stats, awaited);
    const check_t *failed = failed_find(&checks);
    exchange->type = "application/json";
    exchange->status = failed ? MHD_HTTP_SERVICE_UNAVAILABLE : MHD_HTTP_OK;
    if (!failed) {
        fputs("{\"health\":\"true\",\"reason\":\"\"}\n", exchange->body);
        return;
    }
    json_t *reason = json_sprintf("%s: %s", failed->name, failed->otherwise);
    fputs("{\"health\":\"false\",\"reason\":", exchange->body);
    if (json_dumpf(reason, exchange->body, JSON_ENCODE_ANY) != 0) /* it is not UTF-8 */
        fprintf(exchange->body, "\"%s\"", failed->name);
    fputs("}\n", exchange->body);
    json_decref(reason);
}

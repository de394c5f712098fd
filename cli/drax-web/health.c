/* health.c: serves /livez and /readyz, in the format that Kubernetes' own components use.
 *
 * Neither fails because of a full disk or a finding of `doctor`, because a restart would not fix
 * those.
 */
#include "cli/drax-web/web.h"

typedef struct check {
    const char *name;
    bool ok;
    const char *otherwise;
} check_t;

static void checks_print(exchange_t *exchange, const check_t *checks, size_t count) {
    bool ok = true;
    for (size_t i = 0; i < count; i++)
        ok = ok && checks[i].ok;
    bool verbose = !ok || exchange_argument(exchange, "verbose").data;
    for (size_t i = 0; verbose && i < count; i++) {
        if (checks[i].ok)
            fprintf(exchange->body, "[+]%s ok\n", checks[i].name);
        else
            fprintf(exchange->body, "[-]%s failed: %s\n", checks[i].name, checks[i].otherwise);
    }
    fputs(ok ? "ok\n" : "failed\n", exchange->body);
    exchange->status = ok ? MHD_HTTP_OK : MHD_HTTP_SERVICE_UNAVAILABLE;
}

/* An actor that has not taken a turn yet counts as alive unless it has been restarted, because
 * opening a large data directory takes time. */
static bool alive(const stats_t *stats, actor_t actor) {
    uint64_t turn_ms = figure_get(&stats->actors[actor].turn_ms);
    if (!turn_ms)
        return figure_get(&stats->actors[actor].restarts) == 0;
    return stats_now_us(stats) / 1000 < turn_ms + SUPERVISOR_HUNG_MS;
}

static check_t alive_check(const stats_t *stats, actor_t actor) {
    return (check_t){actor_name(actor), alive(stats, actor), "it is not responding"};
}

static check_t running_check(const stats_t *stats, actor_t actor) {
    bool ok = figure_get(&stats->actors[actor].running) && alive(stats, actor);
    return (check_t){actor_name(actor), ok,
                     actor == ACTOR_GATEWAY
                         ? "it is down, or this node has not yet caught up and become a voter"
                         : "it is down, or not ready yet"};
}

void livez_serve(exchange_t *exchange) {
    const stats_t *stats = exchange->web->stats;
    const check_t checks[] = {alive_check(stats, ACTOR_STORAGE), alive_check(stats, ACTOR_RAFT),
                              alive_check(stats, ACTOR_GATEWAY)};
    checks_print(exchange, checks, sizeof checks / sizeof *checks);
}

void readyz_serve(exchange_t *exchange) {
    const stats_t *stats = exchange->web->stats;
    bool applied = figure_get(&stats->storage.applied) >= figure_get(&stats->raft.commit_before);
    const check_t checks[] = {
        running_check(stats, ACTOR_STORAGE),
        running_check(stats, ACTOR_RAFT),
        running_check(stats, ACTOR_GATEWAY),
        {"leader", figure_get(&stats->raft.leader) != 0, "this node knows no leader"},
        {"applied", applied || figure_get(&stats->raft.no_space), "this node is seconds behind"},
        {"etcd", figure_get(&stats->etcd.process.running) != 0, "drax-etcd is down"},
    };
    size_t count = sizeof checks / sizeof *checks;
    checks_print(exchange, checks, figure_get(&stats->etcd.enabled) ? count : count - 1);
}

/* backup.c: reads the state of the daily backups for /metrics and /api/cluster.
 *
 * The metrics must be available while the node hangs. So after a call has timed out, the scrapes
 * use the previous values for a while.
 */
#include <time.h>

#include "cli/drax-web/web.h"

#define KEPT_US 500000u
#define KEPT_AFTER_ERROR_US 5000000u

backups_t backups_recent(web_t *self) {
    const stats_t *stats = self->stats;
    long long cluster = (long long) metric_get(&stats->raft.cluster);
    pthread_mutex_lock(&self->backups_lock);
    /* Without a leader, the writer of a key cannot be looked up. */
    if (cluster && metric_get(&stats->raft.leader) &&
        metric_get(&stats->actors[ACTOR_GATEWAY].running) &&
        stats_now_us(stats) >= self->backups_us) {
        int error = backups_read(&self->backups, self->drax, cluster, time(NULL), true);
        self->backups_us = stats_now_us(stats) + (error ? KEPT_AFTER_ERROR_US : KEPT_US);
    }
    backups_t backups = self->backups;
    pthread_mutex_unlock(&self->backups_lock);
    return backups;
}

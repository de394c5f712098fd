/* part.c: gives the three actors of an embedded node to their host, and takes what it reports. */
#include <stdio.h>

#include "actors/node/internal.h"
#include "actors/node/notice.h"
#include "broker/config/memory_limit.h"
#include "broker/error.h"
#include "store/home/claim.h"

/* With the lock held: gives the home up, and ends what the clients wait for. */
static void node_close(drax_node_t *self) {
    self->over = true;
    notice_close(&self->notice, self->disk_failed ? self->detail : NULL);
    for (size_t i = 0; i < NODE_LOCKS; i++)
        home_unlock(&self->locks[i]);
    (void) zmq_ctx_shutdown(self->context);
}

/* After the last actor's end, a node that had started tells the program. */
static void part_changed(void *hint) {
    drax_node_t *self = hint;
    pthread_mutex_lock(&self->lock);
    for (size_t i = 0; i < HOSTED_COUNT; i++)
        if (host_phase(self->host, i) == LIFE_ENDED)
            metric_set(&self->stats.actors[HOSTED_ACTORS[i]].running, 0);
    if (host_was_ready(self->host, HOSTED_STORAGE) && !self->over)
        notice_pulse_set(self->notice, NOTICE_SERVING);
    const bool ends = !self->over && host_has_reached(self->host, LIFE_ENDED);
    if (ends)
        node_close(self);
    const bool tells = ends && self->started && !node_stopping(self) && self->ended;
    pthread_cond_broadcast(&self->changed);
    pthread_mutex_unlock(&self->lock);
    if (!tells)
        return;
    log_relay_flush(&self->relay);
    self->ended(self->ended_hint, self->error, self->detail);
}

static void part_failed(void *hint, size_t actor, int rc, bool ran, const char *why) {
    drax_node_t *self = hint;
    const int error = node_error(rc);
    pthread_mutex_lock(&self->lock);
    if (actor == HOSTED_STORAGE && error == DRAX_ERR_STORAGE)
        self->disk_failed = true;
    if (!self->error) {
        self->error = error;
        snprintf(self->detail, sizeof self->detail, "%s: %s%.4500s",
                 actor_name(HOSTED_ACTORS[actor]),
                 ran && error != DRAX_ERR_USAGE ? "cannot go on: " : "", why);
    }
    pthread_mutex_unlock(&self->lock);
}

/* While storage removes the keys that have expired (closed_time.h), this shows other processes that
 * the node is alive (notice.h). */
static uint64_t pulse_set(void *hint, uint64_t now_ms) {
    drax_node_t *self = hint;
    pthread_mutex_lock(&self->lock);
    if (self->started && node_starting(self))
        notice_pulse_set(self->notice, ++self->pulse);
    pthread_mutex_unlock(&self->lock);
    return now_ms + NOTICE_PULSE_MS;
}

/* Without the setting, only storage follows the container's limit, of which half is left to the
 * program. The other actors would refuse requests to stay within a share. */
static uint64_t part_memory_bytes(const drax_node_t *self, actor_t actor) {
    if (self->settings.memory_bytes)
        return memory_share(actor, self->settings.memory_bytes);
    return actor == ACTOR_STORAGE ? memory_share(actor, memory_group_limit("") / 2) : 0;
}

int parts_new(drax_node_t *self, gateway_operate_fn *operate) {
    host_options_t options = {
        .changed = part_changed, .failed = part_failed, .gateway_waits = pulse_set, .hint = self};
    for (size_t i = 0; i < HOSTED_COUNT; i++)
        options.lives[i] =
            (life_options_t){.actor = HOSTED_ACTORS[i],
                             .settings = &self->settings,
                             .log = &self->logs[i],
                             .stats = &self->stats,
                             .context = self->context,
                             .zap = self->zap,
                             .home = self->settings.home,
                             .anchor = &self->anchor,
                             .inproc = NODE_INPROC,
                             .direct = &self->direct,
                             .lines = self->lines,
                             .operate = operate,
                             .operate_hint = self,
                             .unbound = self->unbound,
                             .closed_time_runs = node_counts_closed_time(self),
                             .local_required = self->shared,
                             .memory_bytes = part_memory_bytes(self, HOSTED_ACTORS[i]),
                             .memory_advisory = !self->settings.memory_bytes,
                             .transport = self->ports.route ? &self->ports.transport : NULL};
    return host_new(&self->host, &options);
}

#include <stdio.h>
#include <sys/eventfd.h>

#include "actors/node/internal.h"
#include "actors/node/notice.h"
#include "broker/base/clock.h"
#include "broker/config/memory_limit.h"
#include "broker/error.h"
#include "broker/thread.h"

static int stop_read(void *hint, uint64_t now_ms) {
    part_t *self = hint;
    eventfd_t count;
    (void) eventfd_read(self->stop_fd, &count);
    pthread_mutex_lock(&self->node->lock);
    bool forced = self->node->forced, stops = forced || self->told;
    const bool hurried = self->node->hurried || self->node->error;
    const bool lingers = self->node->lingers && self->actor == ACTOR_GATEWAY;
    pthread_mutex_unlock(&self->node->lock);
    if (stops && lingers && !hurried)
        life_linger(self->life, now_ms);
    else if (stops)
        life_stop(self->life, hurried, now_ms);
    else
        life_keys_reload(self->life);
    return forced ? LOOP_DONE : 0;
}

static void part_ready(void *hint) {
    part_t *self = hint;
    pthread_mutex_lock(&self->node->lock);
    self->ready = true;
    if (self->actor == ACTOR_RAFT)
        self->node->obstacle[0] = '\0';
    pthread_cond_broadcast(&self->node->changed);
    pthread_mutex_unlock(&self->node->lock);
}

static void part_hindered(void *hint, const char *obstacle) {
    drax_node_t *node = ((part_t *) hint)->node;
    pthread_mutex_lock(&node->lock);
    snprintf(node->obstacle, sizeof node->obstacle, "%s", obstacle);
    pthread_mutex_unlock(&node->lock);
}

/* Without the setting, only storage follows the container's limit, of which half is left to the
 * host. The other actors would refuse requests to stay within a share. */
static uint64_t part_memory_bytes(const part_t *self) {
    if (self->node->settings.memory_bytes)
        return memory_share(self->actor, self->node->settings.memory_bytes);
    return self->actor == ACTOR_STORAGE ? memory_share(self->actor, memory_group_limit("") / 2) : 0;
}

static int part_make(part_t *self, char *detail, size_t detail_size) {
    drax_node_t *node = self->node;
    life_options_t options = {.actor = self->actor,
                              .settings = &node->settings,
                              .log = &self->log,
                              .stats = &node->stats,
                              .context = node->context,
                              .zap = node->zap,
                              .home = node->settings.home,
                              .anchor = &node->anchor,
                              .inproc = NODE_INPROC,
                              .direct = &node->direct,
                              .unbound = node->unbound,
                              .closed_time_runs = node_counts_closed_time(node),
                              .local_required = node->shared,
                              .memory_bytes = part_memory_bytes(self),
                              .memory_advisory = !node->settings.memory_bytes,
                              .transport = node->ports.route ? &node->ports.transport : NULL,
                              .ready = part_ready,
                              .hindered = part_hindered,
                              .hint = self};
    int rc = life_new(&self->life, &options, detail, detail_size);
    return rc ? rc : loop_add(life_loop(self->life), NULL, self->stop_fd, stop_read, self);
}

static void part_fail(part_t *self, int rc, const char *what) {
    char detail[DRAX_NODE_DETAIL_BYTES];
    snprintf(detail, sizeof detail, "%s: %.4500s", actor_name(self->actor), what);
    if (self->actor == ACTOR_STORAGE && node_error(rc) == DRAX_ERR_STORAGE)
        self->node->disk_failed = true;
    node_fail(self->node, node_error(rc), detail);
}

/* Whether all parts could be made. */
static bool parts_made(part_t *self) {
    drax_node_t *node = self->node;
    pthread_mutex_lock(&node->lock);
    self->state = PART_MADE;
    pthread_cond_broadcast(&node->changed);
    for (size_t i = 0; i < NODE_PARTS; i++)
        while (node->parts[i].state == PART_MAKING)
            pthread_cond_wait(&node->changed, &node->lock);
    bool made = node->error == 0;
    pthread_mutex_unlock(&node->lock);
    return made;
}

/* The gateway must not serve keys that have expired while the store was closed, so it waits for
 * storage (closed_time.h). Meanwhile, calls wait in its sockets, and it shows other processes that
 * the node is alive (notice.h). False: the node is stopping. */
static bool storage_await(part_t *self) {
    drax_node_t *node = self->node;
    const part_t *storage = &node->parts[0];
    pthread_mutex_lock(&node->lock);
    for (int64_t pulse = 1; !storage->ready && !self->told; pulse++) {
        if (node->started && node_starting(node))
            notice_pulse_set(node->notice, pulse);
        (void) condition_wait(&node->changed, &node->lock, clock_now_ms() + NOTICE_PULSE_MS);
    }
    const bool ready = storage->ready;
    if (ready)
        notice_pulse_set(node->notice, NOTICE_SERVING);
    pthread_mutex_unlock(&node->lock);
    return ready;
}

/* The last thing that a part does. The last part of a node that had started tells the host. */
static void part_end(part_t *self, int rc, const char *what) {
    drax_node_t *node = self->node;
    metric_set(&node->stats.actors[self->actor].running, 0);
    pthread_mutex_lock(&node->lock);
    if (rc)
        part_fail(self, rc, what);
    self->state = PART_ENDED;
    node->stopping = node->stopping || node->lingers;
    bool over = node_over(node);
    if (over)
        node_close(node);
    else
        node_stop_next(node);
    bool tell = over && node->started && !node->stopping && node->ended;
    pthread_cond_broadcast(&node->changed);
    pthread_mutex_unlock(&node->lock);
    if (tell)
        node->ended(node->ended_hint, node->error, node->detail);
}

void *part_main(void *hint) {
    part_t *self = hint;
    char detail[sizeof self->node->obstacle] = "";
    int rc = part_make(self, detail, sizeof detail);
    if (rc == 0 && parts_made(self) && (self->actor != ACTOR_GATEWAY || storage_await(self))) {
        rc = life_run(self->life);
        /* Only the raft actor's thread writes the obstacle. */
        bool hindered = self->actor == ACTOR_RAFT && self->node->obstacle[0];
        if (rc && node_error(rc) == DRAX_ERR_USAGE && hindered)
            snprintf(detail, sizeof detail, "%s", self->node->obstacle);
        else if (rc)
            snprintf(detail, sizeof detail, "cannot go on: %s", life_failure(self->life, rc));
    }
    life_destroy(&self->life);
    part_end(self, rc, detail[0] ? detail : error_text(rc));
    return NULL;
}

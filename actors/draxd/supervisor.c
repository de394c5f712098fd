#include "actors/draxd/supervisor.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "actors/draxd/child_exec.h"
#include "actors/draxd/name_watch.h"
#include "actors/draxd/process.h"
#include "actors/draxd/watchdog.h"
#include "actors/life/loop.h"
#include "broker/base/clock.h"
#include "broker/error.h"
#include "broker/link/endpoint.h"
#include "broker/stats/stats.h"

#define CHILDREN 4
/* How often a node that is still starting asks its service manager for more time. */
#define STARTING_NOTIFY_MS 2000u

typedef struct child {
    actor_t actor;
    pid_t pid;    /* 0: not running */
    int ready_fd; /* read end; -1 once it has told, or is gone */
    bool ready;
    uint64_t ready_ms;
    uint64_t beat_ms;  /* when it was last heard to take turns; 0: not yet in this life */
    uint64_t start_ms; /* when to start it, while it is not running */
    uint32_t backoff_ms;
    char path[PATH_MAX]; /* of a program of its own */
    int program_fd;
    name_watch_t names, etcd_names;
} child_t;

typedef struct supervisor {
    settings_t *settings;
    const log_t *log;
    child_t children[CHILDREN]; /* in the order in which they are started */
    int count;
    int program_fd; /* this one's */
    stats_t *stats; /* NULL: nothing is counted */
    home_anchor_t *anchor;
    int signal_fd;
    int beat_fd; /* hears the children's beats; -1: there is no such socket */
    char beat_name[WATCHDOG_NAME_BYTES];
    notify_t notify;     /* the service manager, if there is one … */
    watchdog_t watchdog; /* … and the beats it asks for of this process */
    uint64_t turn_ms;    /* when this loop last began a turn */
    uint64_t extend_ms;  /* when to ask for more time to start */
    bool announced;
    bool stopping;
    bool patient; /* the stop may take the stop-wait, which a child skips after SIGINT */
    int exit_code;
    uint64_t kill_ms; /* while stopping: what still lives then is killed */
} supervisor_t;

/* ---- starting ---- */

/* If run/ was deleted, the actors keep their connections, but a new one cannot reach them. */
static void unreachable_restart(const supervisor_t *self) {
    for (int i = 0; i < self->count; i++) {
        const child_t *child = &self->children[i];
        if (!child->ready || child->actor == CHILD_WEB || child->actor == CHILD_ACTORS)
            continue;
        char path[ENDPOINT_BYTES];
        endpoint_ipc(path, child->actor);
        if (access(path + strlen("ipc://"), F_OK) == 0 || errno != ENOENT)
            continue;
        log_warning(self->log, "the socket of %s was deleted: restarting it",
                    child_name(child->actor));
        (void) kill(child->pid, SIGINT);
    }
}

static void child_start(supervisor_t *self, child_t *child, uint64_t now_ms) {
    unreachable_restart(self);
    int fds[2];
    pid_t pid = -1, parent = getpid();
    if (pipe2(fds, O_CLOEXEC) == 0) {
        pid = fork();
        if (pid == 0) {
            (void) fcntl(fds[1], F_SETFD, 0);
            child_exec(&(child_exec_t){.settings = self->settings,
                                       .log = self->log,
                                       .program_fd = child->program_fd,
                                       .path = child->path,
                                       .actor = child->actor,
                                       .ready_fd = fds[1],
                                       .anchor = child->actor == CHILD_WEB ? NULL : self->anchor,
                                       .parent = parent,
                                       .beats = self->beat_fd >= 0 ? self->beat_name : NULL});
        }
        close(fds[1]);
        if (pid < 0)
            close(fds[0]);
    }
    if (pid < 0) {
        log_error(self->log, "cannot start %s: %s", child_name(child->actor), strerror(errno));
        child->start_ms = now_ms + SUPERVISOR_BACKOFF_MAX_MS;
        return;
    }
    (void) fcntl(fds[0], F_SETFL, O_NONBLOCK);
    child->pid = pid;
    child->ready_fd = fds[0];
    child->ready = false;
    child->beat_ms = 0;
    log_debug(self->log, "started %s pid=%d", child_name(child->actor), (int) pid);
}

/* ---- while it runs ---- */

/* A node serves without drax-web: only its first start is waited for. */
static bool child_awaited(const child_t *child) {
    return !child->ready && (child->actor != CHILD_WEB || !child->start_ms);
}

/* A new node can take hours to catch up, and a restart would begin its snapshot again. */
static void start_extend(supervisor_t *self, uint64_t now_ms) {
    if (now_ms < self->extend_ms)
        return;
    self->extend_ms = now_ms + STARTING_NOTIFY_MS;
    notify_starting(&self->notify);
}

static void announce(supervisor_t *self, uint64_t now_ms) {
    for (int i = 0; i < self->count; i++)
        if (child_awaited(&self->children[i])) {
            start_extend(self, now_ms);
            return;
        }
    self->announced = true;
    process_ready_log(self->settings, self->log);
    process_ready_fd(self->settings);
    notify_state(&self->notify, "READY=1");
}

static void process_count(const supervisor_t *self, const child_t *child, stats_actor_t *figures) {
    metric_set(&figures->running, child->ready);
    metric_add(&figures->restarts, !child->ready && !self->stopping);
}

/* It has become ready, or has ended. */
static void child_count(const supervisor_t *self, const child_t *child) {
    if (self->stats && !child->pid && child_serves_etcd(self->settings, child->actor))
        metric_set(&self->stats->etcd.running, 0);
    for (actor_t actor = ACTOR_NONE; self->stats && actor < ACTOR_END; actor++)
        if (child->actor == CHILD_ACTORS ? actor >= ACTOR_STORAGE : actor == child->actor)
            process_count(self, child, &self->stats->actors[actor]);
}

static void child_ready_read(supervisor_t *self, child_t *child, uint64_t now_ms) {
    char byte;
    ssize_t got = read(child->ready_fd, &byte, 1);
    if (got < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    close(child->ready_fd);
    child->ready_fd = -1;
    if (got != 1)
        return;
    child->ready = true;
    child->ready_ms = now_ms;
    child_count(self, child);
}

static uint64_t actors_stop_ms(const supervisor_t *self) {
    return SUPERVISOR_STOP_MS + (self->settings->voters ? RAFT_LEAVE_MS : 0);
}

static void end_with(supervisor_t *self, int code, uint64_t now_ms) {
    self->stopping = true;
    self->exit_code = code;
    self->kill_ms = now_ms + actors_stop_ms(self);
    if (self->patient)
        self->kill_ms += self->settings->stop_wait_ms;
    if (self->settings->etcd[0]) /* its clients take none of the actors' time */
        self->kill_ms += SUPERVISOR_STOP_MS;
    notify_state(&self->notify, "STOPPING=1");
}

static void child_exited(supervisor_t *self, child_t *child, int status, uint64_t now_ms) {
    bool healthy = child->ready && now_ms >= child->ready_ms + SUPERVISOR_HEALTHY_MS;
    int code = WIFEXITED(status) ? WEXITSTATUS(status) : -1;
    child->pid = 0;
    child->ready = false;
    if (child->ready_fd >= 0)
        close(child->ready_fd);
    child->ready_fd = -1;
    child_count(self, child);
    if (self->stopping && child_serves_etcd(self->settings, child->actor))
        self->kill_ms = now_ms + actors_stop_ms(self); /* for the others, even if this one hung */
    if (self->stopping)
        return;
    bool needed = child->actor != CHILD_WEB;
    bool misled = needed && (code == EXIT_USAGE || code == EXIT_CONFIG);
    bool refused = code == EXIT_UNAVAILABLE || (needed && code == EXIT_CANTCREAT);
    /* The child may have met a store that was half deleted. Its successor will wait. */
    if ((misled || (refused && !self->announced)) &&
        home_anchor_check(self->anchor) != DRAX_EGONE) {
        end_with(self, code, now_ms);
        return;
    }
    child->backoff_ms =
        healthy || !child->backoff_ms ? SUPERVISOR_BACKOFF_MIN_MS : child->backoff_ms * 2;
    if (child->backoff_ms > SUPERVISOR_BACKOFF_MAX_MS)
        child->backoff_ms = SUPERVISOR_BACKOFF_MAX_MS;
    child->start_ms = now_ms + child->backoff_ms;
    if (WIFSIGNALED(status))
        log_warning(self->log, "%s was ended by signal %d; starting it again in %u ms",
                    child_name(child->actor), WTERMSIG(status), child->backoff_ms);
    else
        log_warning(self->log, "%s ended with code %d; starting it again in %u ms",
                    child_name(child->actor), code, child->backoff_ms);
}

static void children_reap(supervisor_t *self, uint64_t now_ms) {
    int status;
    pid_t pid;
    while ((pid = waitpid(-1, &status, WNOHANG)) > 0)
        for (int i = 0; i < self->count; i++)
            if (self->children[i].pid == pid)
                child_exited(self, &self->children[i], status, now_ms);
}

/* ---- children that hang ---- */

static void beats_read(supervisor_t *self, uint64_t now_ms) {
    pid_t pid;
    while (self->beat_fd >= 0 && (pid = watchdog_heard(self->beat_fd)) != 0)
        for (int i = 0; i < self->count; i++)
            if (self->children[i].pid == pid)
                self->children[i].beat_ms = now_ms;
}

/* While this process itself did not run (the machine was suspended, or all of the node was stopped)
 * no child can be said to have missed a beat. */
static void own_pause_forgive(supervisor_t *self, uint64_t now_ms) {
    uint64_t pause_ms = self->turn_ms ? now_ms - self->turn_ms : 0;
    self->turn_ms = now_ms;
    if (pause_ms <= 2 * SUPERVISOR_WAIT_MS)
        return;
    for (int i = 0; i < self->count; i++)
        if (self->children[i].beat_ms)
            self->children[i].beat_ms += pause_ms;
}

static void hung_kill(supervisor_t *self, uint64_t now_ms) {
    for (int i = 0; i < self->count; i++) {
        child_t *child = &self->children[i];
        if (!child->pid || !child->beat_ms || now_ms < child->beat_ms + SUPERVISOR_HUNG_MS)
            continue;
        log_error(self->log, "%s has taken no turn for %u ms: killing it", child_name(child->actor),
                  SUPERVISOR_HUNG_MS);
        (void) kill(child->pid, SIGKILL);
        child->beat_ms = 0; /* once; it is reaped when the kernel has let it go */
    }
}

/* ---- children whose host name has moved ---- */

static const char *child_addresses(const settings_t *settings, actor_t actor) {
    if (actor == CHILD_WEB)
        return settings->http;
    if (actor == ACTOR_STORAGE)
        return "";
    return actor == ACTOR_GATEWAY ? settings->addr : settings->raft_addr;
}

static void names_follow(const supervisor_t *self, const child_t *child, name_watch_t *names,
                         uint64_t now_ms) {
    if (!child->pid || !name_watch_turn(names, now_ms))
        return;
    log_warning(self->log, "%s has a new IP address: restarting %s to listen there", names->address,
                child_name(child->actor));
    (void) kill(child->pid, SIGINT);
}

static void moved_restart(supervisor_t *self, uint64_t now_ms) {
    for (int i = 0; i < self->count; i++) {
        child_t *child = &self->children[i];
        /* Only the process with the actor threads sends heartbeats before its ports are open. */
        if (child->ready || (child->beat_ms && child->actor != CHILD_ACTORS))
            names_follow(self, child, &child->names, now_ms);
        if (self->stats && metric_get(&self->stats->etcd.running))
            names_follow(self, child, &child->etcd_names, now_ms);
    }
}

/* ---- stopping: gateway, raft, storage, web, each when the one before it has gone ---- */

static bool stop_step(supervisor_t *self, uint64_t now_ms) {
    for (int i = self->count; i-- > 0;) {
        child_t *child = &self->children[i];
        if (!child->pid)
            continue;
        const int orderly = self->patient ? SIGTERM : SIGINT;
        (void) kill(child->pid, now_ms >= self->kill_ms ? SIGKILL : orderly);
        return false;
    }
    return true;
}

/* ---- keys ---- */

static void keys_reload(const supervisor_t *self) {
    for (int i = 0; i < self->count; i++)
        if (self->children[i].pid)
            (void) kill(self->children[i].pid, SIGHUP);
}

/* ---- the loop ---- */

static void wait_events(supervisor_t *self, uint64_t now_ms) {
    /* Beats wake nobody: they are read once a turn. */
    struct pollfd fds[CHILDREN + 1] = {{.fd = self->signal_fd, .events = POLLIN}};
    uint64_t at = self->stopping ? now_ms + 50 : now_ms + SUPERVISOR_WAIT_MS;
    if (self->watchdog.interval_ms && self->watchdog.next_ms < at)
        at = self->watchdog.next_ms > now_ms ? self->watchdog.next_ms : now_ms;
    for (int i = 0; i < self->count; i++) {
        child_t *child = &self->children[i];
        fds[i + 1] = (struct pollfd){.fd = child->ready_fd, .events = POLLIN};
        if (!child->pid && !self->stopping && child->start_ms < at)
            at = child->start_ms > now_ms ? child->start_ms : now_ms;
    }
    if (poll(fds, (nfds_t) self->count + 1, (int) (at - now_ms)) < 0)
        return;
    now_ms = clock_now_ms();
    for (int number; (number = process_signal_next(self->signal_fd)) != 0;)
        if (number == SIGHUP) {
            keys_reload(self);
        } else if (number != SIGCHLD && !self->stopping) {
            log_info(self->log, "stopping");
            self->patient = number == SIGTERM;
            end_with(self, 0, now_ms);
        } else if (number == SIGINT) {
            self->patient = false;
        }
    for (int i = 0; i < self->count; i++)
        if (self->children[i].ready_fd >= 0 && fds[i + 1].revents)
            child_ready_read(self, &self->children[i], now_ms);
}

static int supervise(supervisor_t *self) {
    for (;;) {
        uint64_t now_ms = clock_now_ms();
        own_pause_forgive(self, now_ms);
        notify_turn(&self->notify);
        watchdog_turn(&self->watchdog, &self->notify, now_ms);
        home_anchor_follow(self->anchor);
        children_reap(self, now_ms);
        beats_read(self, now_ms);
        if (self->stopping) {
            if (stop_step(self, now_ms))
                return self->exit_code;
        } else {
            if (!self->announced)
                announce(self, now_ms);
            hung_kill(self, now_ms);
            moved_restart(self, now_ms);
            for (int i = 0; i < self->count; i++)
                if (!self->children[i].pid && now_ms >= self->children[i].start_ms)
                    child_start(self, &self->children[i], now_ms);
        }
        wait_events(self, clock_now_ms());
    }
}

static void child_add(supervisor_t *self, actor_t actor) {
    child_t *child = &self->children[self->count++];
    bool etcd = child_serves_etcd(self->settings, actor);
    *child = (child_t){.actor = actor, .ready_fd = -1, .program_fd = self->program_fd};
    child->names.addresses = child_addresses(self->settings, actor);
    child->etcd_names.addresses = etcd ? self->settings->etcd : "";
    if (etcd || actor == CHILD_WEB)
        (void) child_program_find(actor, child->path); /* check_start has found it */
    if (etcd)
        child->program_fd = open(child->path, O_PATH | O_CLOEXEC);
}

static void children_add(supervisor_t *self) {
    if (self->settings->http[0])
        child_add(self, CHILD_WEB);
    if (self->settings->threads) {
        child_add(self, CHILD_ACTORS);
        return;
    }
    child_add(self, ACTOR_STORAGE);
    child_add(self, ACTOR_RAFT);
    child_add(self, ACTOR_GATEWAY);
}

int supervisor_run(settings_t *settings, home_anchor_t *anchor, int signal_fd, const log_t *log) {
    supervisor_t self = {.settings = settings,
                         .log = log,
                         .anchor = anchor,
                         .program_fd = child_program_open(),
                         .signal_fd = signal_fd,
                         .notify = notify_open(),
                         .watchdog = watchdog_asked(),
                         .extend_ms = clock_now_ms() + STARTING_NOTIFY_MS};
    children_add(&self);
    if (settings->ready_fd >= 0)
        (void) fcntl(settings->ready_fd, F_SETFD, FD_CLOEXEC);
    int code = process_home(settings, log);
    if (code)
        return code;
    self.beat_fd = watchdog_listen(self.beat_name);
    if (self.beat_fd < 0)
        log_warning(log, "cannot start the watchdog for hung actors: %s", strerror(errno));
    self.stats = stats_share();
    if (self.stats) {
        metric_set(&self.stats->etcd.enabled, settings->etcd[0] != '\0');
        self.stats->portless = settings_portless(settings);
        settings_common(settings, stats_setting_add, self.stats);
    } else {
        log_warning(log, "cannot create the shared memory for metrics: %s", strerror(errno));
    }
    code = supervise(&self);
    for (int i = 0; i < self.count; i++) {
        lookup_destroy(&self.children[i].names.lookup);
        lookup_destroy(&self.children[i].etcd_names.lookup);
    }
    if (code == 0)
        log_info(log, "stopped");
    return code;
}

/* standby.c: runs the node of a data directory whenever no other process does.
 *
 * Owns: a thread that looks at the directory at intervals, and the node while it runs here. Must
 * not know: the program's calls. They use the node's local socket in every process, so libdrax
 * repeats them after a takeover, and the store applies each write once.
 *
 * Invariants
 *  1. The lock of the data directory decides who runs the node.
 *  2. Only an open creates a store, or starts one whose disk has failed. A takeover checks both
 *     under the lock, and passes that lock on to its node.
 *  3. A store is known by its place, which is new for each store that an open creates (node.c), and
 *     by its cluster. A node's id would not do, because it changes while the cluster forms.
 *  4. In a fleet, only the last standby to stop waits for a replacement (`stop-wait`). It takes the
 *     node over for that, because all processes of an instance may stop at once. Process 1
 *     always counts as the last, because the kernel kills the others when it ends.
 */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "actors/node/internal.h"
#include "actors/node/notice.h"
#include "actors/node/standby_rules.h"
#include "broker/base/clock.h"
#include "broker/base/minmax.h"
#include "broker/error.h"
#include "broker/thread.h"
#include "store/home/claim.h"
#include "store/home/home.h"

#define LOOK_MS 100u
#define OPEN_LOOK_MS 10u
/* Calls wait for a node that shows no pulse for this many looks. They are counted instead of timed,
 * because this process may be stopped too, or busy with a takeover. */
#define PULSE_LOOKS 50u
/* A process with fewer free descriptors leaves the node to the others. */
#define TAKEOVER_DESCRIPTORS 64u
/* How long the last standby waits for the node of another process to stop. */
#define LAST_TAKEOVER_MS (NODE_STOP_MS + RAFT_LEAVE_MS)
#define DETAIL_BYTES DRAX_NODE_DETAIL_BYTES
/* An outcome beside 0 and the errors: nothing is known yet, so look again. */
#define UNDECIDED 1

/* What a process has seen of its store. A forked child inherits it. */
typedef struct seen {
    uint32_t place;   /* home_place */
    uint64_t cluster; /* 0 while the node has none, or may still discard it */
    uint64_t founded; /* a cluster that it discards only to join another one, or 0 */
} seen_t;

struct drax_node_standby {
    pid_t process; /* that has the thread */
    settings_t settings;
    drax_node_options_t options; /* without the settings */
    bool has_thread;
    _Atomic bool hurried;
    int notice; /* for notice_standby_add; -1 without a stop-wait */
    pthread_t thread;
    seen_t seen;
    standby_phase_t phase;
    first_start_t first_start;
    sigterm_entry_t sigterm;

    pthread_mutex_t lock; /* guards changes of what follows, and other threads' reads */
    pthread_cond_t changed;
    bool stopping, left;
    drax_node_t *node; /* NULL unless it runs here */
    int error;         /* why no node runs */
    char detail[DETAIL_BYTES];
    int64_t pulse;       /* of the notice, at the last look */
    uint64_t same_looks; /* since it last changed */
};

/* ---- which store the directory holds ---- */

/* Fails if the directory has no store. One that waits for its peers has no journal yet. */
static int identity_read(const char *home, home_identity_t *out) {
    char journal[LIMIT_PATH_BYTES];
    home_journal_path(journal, home);
    int rc = home_identity_peek(fs_posix(), home, out);
    return rc == 0 && out->cluster && access(journal, F_OK) != 0 ? DRAX_ENOTFOUND : rc;
}

/* A node discards an unused cluster of its own, if it has peers or a leader calls. */
static void cluster_note(drax_node_standby_t *self, const home_identity_t *identity) {
    if (self->options.unbound || identity->hint.count > 1 || identity->restored)
        self->seen.cluster = identity->cluster;
    else if (self->settings.peer_count == 0)
        self->seen.founded = identity->cluster;
}

/* Returns 0 if the directory still holds the store, and notes a cluster that has formed.
 * DRAX_EMFILE: that cannot be told now. */
static int store_follow(drax_node_standby_t *self) {
    const char *home = self->settings.home;
    home_identity_t identity;
    int rc = identity_read(home, &identity);
    if (rc || home_place(home) != self->seen.place)
        return rc ? rc : DRAX_ENOTFOUND;
    if (self->seen.cluster != 0 || identity.restored)
        return identity.cluster == self->seen.cluster ? 0 : DRAX_ENOTFOUND;
    if (self->seen.founded != 0 && identity.cluster != 0 && identity.hint.count <= 1)
        return identity.cluster == self->seen.founded ? 0 : DRAX_ENOTFOUND;
    cluster_note(self, &identity);
    return 0;
}

static int store_gone(const drax_node_standby_t *self, char *detail) {
    snprintf(detail, DETAIL_BYTES, "%s no longer holds the store that this process opened",
             self->settings.home);
    return DRAX_ERR_STORAGE;
}

/* ---- the node of this process ---- */

static void node_set(drax_node_standby_t *self, drax_node_t *node) {
    pthread_mutex_lock(&self->lock);
    drax_node_t *before = self->node;
    self->node = node;
    pthread_mutex_unlock(&self->lock);
    drax_node_stop(&before);
}

/* A disk that has failed may have refused the write of the notice too. */
static bool is_barred(const drax_node_standby_t *self, bool disk_failed) {
    return disk_failed && notice_failure_check(self->settings.home, NULL, 0) == 0;
}

/* Takes ownership of `lock`, which may be -1. */
static int node_begin(drax_node_standby_t *self, int lock, char *detail) {
    drax_node_t *node;
    node_shared_t shared = {.settings = &self->settings, .lock = lock};
    int error = node_start(&node, &self->options, &shared, detail, DETAIL_BYTES);
    home_unlock(&shared.lock);
    node_set(self, node);
    self->phase = standby_after_start(self->phase, error, is_barred(self, shared.disk_failed),
                                      clock_now_ms());
    return self->phase.state == STANDBY_PORT_WAIT ? UNDECIDED : error;
}

/* Returns the failure of the node that runs here, once. */
static int node_check(drax_node_standby_t *self, char *detail) {
    if (self->phase.state != STANDBY_RUNNING)
        return 0;
    assert(self->node);
    int error = drax_node_end_wait(self->node, 0, detail, DETAIL_BYTES);
    if (error == DRAX_ERR_TIMEOUT)
        return 0;
    const bool disk_failed = self->node->disk_failed;
    node_set(self, NULL);
    self->phase = standby_after_failure(is_barred(self, disk_failed), clock_now_ms());
    return error;
}

/* ---- opening ---- */

/* Returns 0 if a node with our settings runs, here or elsewhere. */
static int open_try(drax_node_standby_t *self, char *detail) {
    int lock;
    if (self->phase.state == STANDBY_RUNNING)
        return node_check(self, detail);
    if (notice_live(self->settings.home)) {
        self->phase = (standby_phase_t){.state = STANDBY_READY};
        return notice_settings_check(&self->settings, self->options.unbound, detail, DETAIL_BYTES);
    }
    int rc = home_lock_try(&lock, self->settings.home, "lock", detail, DETAIL_BYTES);
    if (rc == DRAX_EINUSE)
        return UNDECIDED;
    if (!life_descriptors_left(TAKEOVER_DESCRIPTORS)) {
        home_unlock(&lock);
        snprintf(detail, DETAIL_BYTES, "cannot start a node: %s", strerror(EMFILE));
        return DRAX_ERR_SYSTEM;
    }
    int outcome = node_begin(self, lock, detail); /* it creates a missing lock, or says why not */
    if (outcome >= 0 || rc != DRAX_ENOTFOUND)
        return outcome;
    /* The start may have refused a store that another process was just creating. */
    rc = home_lock_try(&lock, self->settings.home, "lock", NULL, 0);
    home_unlock(&lock);
    return rc == DRAX_EINUSE ? UNDECIDED : outcome;
}

static int store_open(drax_node_standby_t *self, uint64_t timeout_ms, char *detail) {
    for (uint64_t begin_ms = clock_now_ms();;) {
        bool late = clock_now_ms() - begin_ms >= MAX_OF(timeout_ms, HOME_LOCK_WAIT_MS);
        int outcome = open_try(self, detail);
        if (outcome < 0)
            return outcome;
        settings_layout_resolve(&self->settings);
        const char *home = self->settings.home;
        home_identity_t identity;
        self->seen = (seen_t){.place = home_place(home)};
        if (outcome == 0 && identity_read(home, &identity) == 0) {
            cluster_note(self, &identity);
            return 0;
        }
        if (late)
            return outcome == 0 ? 0 : DRAX_ERR_IN_USE;
        (void) usleep((self->phase.state == STANDBY_PORT_WAIT ? LOOK_MS : OPEN_LOOK_MS) * 1000);
    }
}

/* ---- standing by ---- */

static int take_over(drax_node_standby_t *self, char *detail) {
    int lock;
    int rc = home_lock_try(&lock, self->settings.home, "lock", detail, DETAIL_BYTES);
    if (rc == 0)
        rc = notice_failure_check(self->settings.home, detail, DETAIL_BYTES);
    if (rc == 0 && (rc = store_follow(self)) != 0)
        (void) store_gone(self, detail);
    if (rc == 0)
        return node_begin(self, lock, detail);
    home_unlock(&lock);
    return rc == DRAX_EINUSE || rc == DRAX_EMFILE ? UNDECIDED : DRAX_ERR_STORAGE;
}

/* Returns 0 if the node runs, here or elsewhere. */
static int look(drax_node_standby_t *self, char *detail) {
    const char *home = self->settings.home;
    int error = node_check(self, detail);
    if (error)
        return error;
    const bool runs_here = self->phase.state == STANDBY_RUNNING;
    const standby_facts_t facts = {.now_ms = clock_now_ms(),
                                   .same_place = home_place(home) == self->seen.place,
                                   .live = runs_here || notice_live(home),
                                   .has_room = life_descriptors_left(TAKEOVER_DESCRIPTORS)};
    if (facts.has_room && self->seen.cluster == 0)
        (void) store_follow(self);
    const standby_decision_t decision = standby_decide(self->phase, &facts);
    self->phase = decision.next;
    switch (decision.action) {
    case STANDBY_REPORT_GONE:
        return store_gone(self, detail);
    case STANDBY_REPORT_RUNNING:
        return 0;
    case STANDBY_KEEP_REPORT:
        break;
    case STANDBY_TAKE_OVER:
        return take_over(self, detail);
    }
    return UNDECIDED;
}

static bool stay_wanted(const drax_node_standby_t *self) {
    return !self->hurried && (self->process == 1 || !notice_has_other_standby(self->notice));
}

static void last_take_over(drax_node_standby_t *self, char *detail) {
    const uint64_t until_ms = clock_now_ms() + LAST_TAKEOVER_MS;
    while (stay_wanted(self) && look(self, detail) >= 0 && !self->node && clock_now_ms() < until_ms)
        (void) usleep(OPEN_LOOK_MS * 1000);
    if (self->node) /* until then, the node does not know that it is a voter */
        (void) node_started_wait(self->node, NODE_STOP_MS);
}

static void standby_leave(drax_node_standby_t *self, char *detail) {
    const bool last = self->notice < 0 || notice_standby_remove(self->notice) || self->process == 1;
    if (last && self->notice >= 0 && !self->node)
        last_take_over(self, detail);
    for (bool done = !self->node; !done; done = drax_node_leave(self->node, LOOK_MS))
        if (!last || !stay_wanted(self))
            drax_node_hurry(self->node);
    notice_close(&self->notice, nullptr);
}

static void *standby_main(void *hint) {
    drax_node_standby_t *self = hint;
    char detail[DETAIL_BYTES] = "";
    pthread_mutex_lock(&self->lock);
    while (!self->stopping) {
        pthread_mutex_unlock(&self->lock);
        int outcome = look(self, detail);
        const int64_t pulse = notice_pulse(self->settings.home);
        pthread_mutex_lock(&self->lock);
        self->same_looks = pulse == self->pulse ? self->same_looks + 1 : 0;
        self->pulse = pulse;
        if (outcome != UNDECIDED) {
            self->error = outcome;
            snprintf(self->detail, sizeof self->detail, "%s", detail);
        }
        if (!self->stopping)
            (void) condition_wait(&self->changed, &self->lock, clock_now_ms() + LOOK_MS);
    }
    pthread_mutex_unlock(&self->lock);
    standby_leave(self, detail);
    pthread_mutex_lock(&self->lock);
    self->left = true;
    pthread_cond_broadcast(&self->changed);
    pthread_mutex_unlock(&self->lock);
    return NULL;
}

/* ---- the host's calls ---- */

/* The parent's thread does not exist here, so its lock is neither needed nor usable. */
static void parent_follow(drax_node_standby_t *self, const drax_node_standby_t *parent) {
    self->settings = parent->settings;
    self->options.unbound = parent->options.unbound;
    self->seen = parent->seen;
    if (parent->phase.state == STANDBY_BARRED) {
        self->phase = parent->phase;
        self->error = DRAX_ERR_STORAGE;
        memcpy(self->detail, parent->detail, sizeof self->detail - 1);
    }
}

static bool sigterm_leave(void *standby, uint64_t timeout_ms) {
    return drax_node_standby_leave(standby, timeout_ms);
}

static bool standby_begin(drax_node_standby_t *self) {
    self->first_start = first_start_begin(&self->settings);
    if (self->settings.stop_wait_ms && notice_open(&self->notice, self->settings.home) == 0)
        notice_standby_add(self->notice);
    self->has_thread = thread_start(&self->thread, standby_main, self);
    if (self->has_thread && self->settings.voters) {
        self->sigterm = (sigterm_entry_t){.leave = sigterm_leave, .hint = self};
        sigterm_list(&self->sigterm);
    }
    return self->has_thread;
}

typedef struct start {
    drax_node_standby_t *standby;
    drax_t *store;
} start_t;

static int start_poll(void *hint, char *detail, size_t detail_size) {
    const start_t *start = hint;
    return drax_node_standby_start_poll(start->standby, start->store, detail, detail_size);
}

int standby_store(const drax_node_standby_t *self, drax_t **out) {
    char endpoint[sizeof self->settings.home + sizeof "/."];
    /* The ending keeps a comma in the path from beginning a list of addresses. */
    snprintf(endpoint, sizeof endpoint, "%s/.", self->settings.home);
    return drax_new(out, endpoint);
}

static int start_wait(drax_node_standby_t *self, char *detail, size_t detail_size) {
    while (drax_node_standby_starting(self))
        (void) usleep(OPEN_LOOK_MS * 1000);
    if (self->first_start.over)
        return 0;
    start_t start = {.standby = self};
    int error = standby_store(self, &start.store);
    if (error == 0)
        error = first_start_wait(start_poll, &start, detail, detail_size);
    drax_destroy(&start.store);
    return error;
}

int drax_node_standby_start(drax_node_standby_t **out, const drax_node_options_t *options,
                            const drax_node_standby_t *parent, uint64_t timeout_ms, char *detail,
                            size_t detail_size) {
    drax_node_standby_t *self = *out = calloc(1, sizeof *self);
    snprintf(detail, detail_size, "%s", "");
    if (!self)
        return DRAX_ERR_NO_MEMORY;
    self->process = getpid();
    self->notice = -1;
    self->options = *options;
    self->options.pairs = NULL;
    self->options.count = 0;
    pthread_mutex_init(&self->lock, NULL);
    condition_init(&self->changed);
    int error = 0;
    if (parent)
        parent_follow(self, parent);
    else
        error = node_options_settings(options, &self->settings, self->detail, DETAIL_BYTES);
    if (error == 0 && !parent)
        error = store_open(self, timeout_ms, self->detail);
    if (error || !standby_begin(self)) {
        snprintf(detail, detail_size, "%s", error ? self->detail : "cannot create a thread");
        error = error ? error : DRAX_ERR_SYSTEM;
    } else if (!options->no_start_wait) {
        error = start_wait(self, detail, detail_size);
    }
    if (error)
        drax_node_standby_stop(out);
    return error;
}

bool drax_node_standby_starting(drax_node_standby_t *self) {
    if (!self->options.unbound || drax_node_standby_check(self, NULL, 0) != 0)
        return false;
    const int64_t pulse = notice_pulse(self->settings.home);
    pthread_mutex_lock(&self->lock);
    const bool stalled = pulse == self->pulse && self->same_looks >= PULSE_LOOKS;
    pthread_mutex_unlock(&self->lock);
    return pulse != NOTICE_SERVING && !stalled;
}

int drax_node_standby_check(drax_node_standby_t *self, char *detail, size_t detail_size) {
    const char *home = self->settings.home;
    snprintf(detail, detail_size, "%s", "");
    if (self->process != getpid())
        return DRAX_ERR_CLOSED;
    pthread_mutex_lock(&self->lock);
    int error = self->error;
    if (error && notice_live(home) && home_place(home) == self->seen.place)
        error = 0; /* a node has started since the thread's last look */
    if (error)
        snprintf(detail, detail_size, "%s", self->detail);
    pthread_mutex_unlock(&self->lock);
    return error;
}

bool drax_node_standby_ready(drax_node_standby_t *self, drax_t *store, size_t voters, char *out,
                             size_t size) {
    if (drax_node_standby_starting(self)) {
        snprintf(out, size, NODE_STARTING_TEXT);
        return false;
    }
    return drax_node_standby_check(self, out, size) == 0 &&
           node_status_ready(store, voters, out, size);
}

static void log_pass(void *options, log_level_t level, const char *actor, const char *text) {
    const drax_node_options_t *self = options;
    if (self->log)
        self->log(self->log_hint, (drax_log_level_t) level, actor, text);
}

int drax_node_standby_start_poll(drax_node_standby_t *self, drax_t *store, char *detail,
                                 size_t detail_size) {
    int error = drax_node_standby_check(self, detail, detail_size);
    if (error || self->first_start.over)
        return self->first_start.over ? 0 : error;
    const log_t log = {(log_level_t) self->settings.log_level, actor_name(ACTOR_GATEWAY), log_pass,
                       &self->options};
    return first_start_poll(&self->first_start, &self->settings, &log, store, detail, detail_size);
}

bool drax_node_standby_status_ready(drax_node_standby_t *self, const drax_field_t *status,
                                    char *out, size_t size) {
    return drax_node_standby_check(self, out, size) == 0 && node_status_read(status, 0, out, size);
}

int drax_node_standby_process(const drax_node_standby_t *self) {
    return notice_process(self->settings.home);
}

void drax_node_standby_hurry(drax_node_standby_t *self) {
    self->hurried = true;
}

bool drax_node_standby_leave(drax_node_standby_t *self, uint64_t timeout_ms) {
    if (self->process != getpid() || !self->has_thread)
        return true;
    const uint64_t until_ms = deadline_after(timeout_ms);
    pthread_mutex_lock(&self->lock);
    self->stopping = true;
    pthread_cond_broadcast(&self->changed);
    while (!self->left && condition_wait(&self->changed, &self->lock, until_ms))
        ;
    const bool left = self->left;
    pthread_mutex_unlock(&self->lock);
    return left;
}

void drax_node_standby_stop(drax_node_standby_t **self_p) {
    drax_node_standby_t *self = *self_p;
    if (self)
        (void) drax_node_standby_leave(self, DRAX_FOREVER);
    *self_p = NULL; /* only now, as in drax_node_stop */
    if (!self || self->process != getpid())
        return;
    sigterm_unlist(&self->sigterm);
    if (self->has_thread)
        pthread_join(self->thread, NULL);
    notice_close(&self->notice, nullptr);
    drax_node_stop(&self->node);
    (void) pthread_cond_destroy(&self->changed);
    (void) pthread_mutex_destroy(&self->lock);
    free(self);
}

/* status.c: an embedded node's waits, and its explanation of them.
 *
 * The gateway decides both (actors/gateway/readiness.c), and this file reads them in `status`. It
 * asks through a client from drax_node_store, whose reference keeps the node valid if another
 * thread stops it.
 */
#include <stdio.h>

#include "actors/node/internal.h"
#include "broker/base/clock.h"
#include "broker/base/minmax.h"
#include "broker/base/standing.h"

/* The interval between two looks at the members. */
#define STATUS_POLL_MS 20u
#define STATUS_TIMEOUT_MS 1000u
#define NO_STATUS "cannot read the node's status: %s"

constexpr uint64_t WARNING_PAUSE_MS = 30000;
constexpr uint64_t LOOK_PAUSE_MAX_MS = 1000;

/* What one `status` has shown. */
typedef enum { LOOK_UNKNOWN, LOOK_LACKS_DATA, LOOK_HAS_DATA, LOOK_READY } node_look_t;

/* ---- reading ---- */

static bool flag_of(const drax_field_t *status, const char *name) {
    return drax_field_bool(drax_field_find(status, name));
}

static slice_t text_of(const drax_field_t *status, const char *name) {
    size_t size;
    const char *text = drax_field_bytes(drax_field_find(status, name), &size);
    return (slice_t){(const uint8_t *) (text ? text : ""), size};
}

/* A shared node may run in a process of 0.10.0, whose status lacks most of the verdicts. */
static bool old_status_read(const drax_field_t *status, size_t voters) {
    const drax_field_t *client_of = drax_field_find(status, "client_of");
    const drax_field_t *members = drax_field_find(client_of ? client_of : status, "members");
    size_t found = 0;
    for (size_t i = 0; i < drax_field_count(members); i++)
        found += !slice_compare(text_of(drax_field_at(members, i), "role"), slice_of_text("voter"));
    return flag_of(status, "ready") && found >= voters;
}

bool node_status_read(const drax_field_t *status, size_t voters, char *out, size_t size) {
    const bool is_old = !drax_field_find(status, "explanation");
    const slice_t text = text_of(status, is_old ? "standing" : "explanation");
    snprintf(out, size, "%.*s", (int) text.size, (const char *) text.data);
    if (is_old)
        return old_status_read(status, voters);
    return flag_of(status, voters ? "ready" : "serves") &&
           drax_field_uint(drax_field_find(status, "committed_voters")) >= voters;
}

/* With too few voters, the data may be that of a directory in the image, and a deploy must not
 * replace the real fleet with it. */
static node_look_t data_look(const drax_field_t *status) {
    const standing_t standing = standing_parse(text_of(status, "standing"));
    if (!flag_of(status, "has_data"))
        return standing == STANDING_STARTING ? LOOK_UNKNOWN : LOOK_LACKS_DATA;
    const bool too_few = flag_of(status, "too_few_voters") || standing == STANDING_PAUSED;
    return too_few ? LOOK_UNKNOWN : LOOK_HAS_DATA;
}

/* The short timeout does not depend on that of `store`. */
static int status_ask(drax_t *store, drax_result_t **out) {
    *out = nullptr;
    drax_options_t *options = drax_options_new();
    if (!options)
        return DRAX_ERR_NO_MEMORY;
    drax_options_timeout_set(options, STATUS_TIMEOUT_MS);
    const int error = drax_status(store, options, out);
    drax_options_destroy(&options);
    return error;
}

static node_look_t status_look(drax_t *store, size_t voters, char *out, size_t size) {
    drax_result_t *status;
    const int error = status_ask(store, &status);
    if (error) {
        snprintf(out, size, NO_STATUS, drax_error_text(error));
        return LOOK_UNKNOWN;
    }
    const drax_field_t *map = drax_result_map(status);
    const node_look_t look = node_status_read(map, voters, out, size) ? LOOK_READY : data_look(map);
    drax_result_destroy(&status);
    return look;
}

bool node_status_ready(drax_t *store, size_t voters, char *out, size_t size) {
    return status_look(store, voters, out, size) == LOOK_READY;
}

/* ---- waiting ---- */

static int membership_poll(drax_node_t *self, drax_t *store, size_t voters, uint64_t timeout_ms) {
    uint64_t begin_ms = clock_now_ms(), pause_ms = MIN_OF(timeout_ms, STATUS_POLL_MS);
    int error = node_started_wait(self, timeout_ms);
    if (error != 0)
        return error;
    do
        error = node_status_ready(store, voters, NULL, 0)
                    ? 0
                    : drax_node_end_wait(self, pause_ms, NULL, 0);
    while (error == DRAX_ERR_TIMEOUT && clock_now_ms() - begin_ms < timeout_ms);
    return error;
}

static int membership_wait(drax_node_t *self, size_t voters, uint64_t timeout_ms) {
    drax_t *store;
    int error = drax_node_store(self, &store);
    if (error == 0)
        error = membership_poll(self, store, voters, timeout_ms);
    drax_destroy(&store);
    return error;
}

int drax_node_ready_wait(drax_node_t *self, uint64_t timeout_ms) {
    return membership_wait(self, 0, timeout_ms);
}

int drax_node_voters_wait(drax_node_t *self, size_t count, uint64_t timeout_ms) {
    return membership_wait(self, MAX_OF(count, 1), timeout_ms);
}

/* ---- explaining ---- */

/* Returns false unless the node has failed, or its gateway has not begun and so cannot answer. */
static bool silence_explain(drax_node_t *self, char *out, size_t size) {
    pthread_mutex_lock(&self->lock);
    const bool silent = self->error || (node_starting(self) && !node_stopping(self));
    if (silent)
        snprintf(out, size, "%s", self->error ? self->detail : NODE_STARTING_TEXT);
    pthread_mutex_unlock(&self->lock);
    return silent;
}

void drax_node_explain(drax_node_t *self, char *out, size_t size) {
    drax_t *store;
    int error = drax_node_store(self, &store);
    if (error)
        snprintf(out, size, NO_STATUS, drax_error_text(error));
    else if (!silence_explain(self, out, size))
        (void) node_status_ready(store, 0, out, size);
    drax_destroy(&store);
}

bool drax_node_status_ready(drax_node_t *self, const drax_field_t *status, char *out, size_t size) {
    return !silence_explain(self, out, size) && node_status_read(status, 0, out, size);
}

/* ---- a fleet's first start ---- */

int first_start_poll(first_start_t *self, const settings_t *settings, const log_t *log,
                     drax_t *store, char *detail, size_t detail_size) {
    char reason[STATS_SENTENCE_BYTES];
    const node_look_t look = status_look(store, 0, reason, sizeof reason);
    const uint64_t now_ms = clock_now_ms();
    const double limit_s = (double) settings->start_wait_ms / 1000;
    if (look == LOOK_LACKS_DATA)
        self->lacked_data = true;
    if (look == LOOK_READY || (look == LOOK_HAS_DATA && !self->lacked_data)) {
        self->over = true;
        return 0;
    }
    if (now_ms - self->begun_ms >= settings->start_wait_ms) {
        snprintf(detail, detail_size, "the node is not ready after %g s (start-wait): %s", limit_s,
                 reason);
        return DRAX_ERR_TIMEOUT;
    }
    if (now_ms >= self->warning_ms) {
        self->warning_ms = now_ms + WARNING_PAUSE_MS;
        log_warning(log, "the start waits up to %g s (start-wait) until the node is ready: %s",
                    limit_s, reason);
    }
    return DRAX_WOULD_WAIT;
}

/* A look costs much more than a node that waits outside its cluster, and a large fleet has hundreds
 * of those. So such a node's looks become rarer, and prolong its start by at most a tenth. */
static bool look_is_due(drax_node_t *self) {
    first_start_t *start = &self->first_start;
    const uint64_t standing = metric_get(&self->stats.gateway.standing);
    const uint64_t waited_ms = clock_now_ms() - start->begun_ms;
    if ((standing == STANDING_SEEKING || standing == STANDING_CLIENT) && waited_ms < start->look_ms)
        return false;
    start->look_ms =
        MIN_OF(waited_ms + MIN_OF(waited_ms / 10, LOOK_PAUSE_MAX_MS), self->settings.start_wait_ms);
    return true;
}

int drax_node_start_poll(drax_node_t *self, char *detail, size_t detail_size) {
    snprintf(detail, detail_size, "%s", "");
    if (self->first_start.over)
        return 0;
    int error = drax_node_end_wait(self, 0, detail, detail_size);
    if (error == DRAX_ERR_TIMEOUT && !look_is_due(self))
        return DRAX_WOULD_WAIT;
    drax_t *store;
    if (error != DRAX_ERR_TIMEOUT || (error = drax_node_store(self, &store)) != 0)
        return error;
    error = first_start_poll(&self->first_start, &self->settings, &self->logs[HOSTED_GATEWAY],
                             store, detail, detail_size);
    drax_destroy(&store);
    return error;
}

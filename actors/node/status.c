/* status.c: what an embedded node's own `status` says about its membership.
 *
 * Owns: waiting for a leader and for voters, and explaining what the node waits for. It asks
 * through a client from drax_node_store, whose reference keeps the node valid if another thread
 * stops it.
 */
#include <stdio.h>
#include <string.h>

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

typedef struct membership {
    standing_t standing;
    size_t voters;
    size_t wanted;      /* the setting `voters`; 0 unless the cluster is a fleet */
    bool member, voter; /* of this node, by the latest membership */
    bool has_leader;
    char others[LIMIT_PEERS_BYTES + 2 * LIMIT_MEMBERS]; /* the addresses of the other voters */
} membership_t;

static uint64_t number_of(const drax_field_t *map, const char *name) {
    return drax_field_uint(drax_field_find(map, name));
}

/* The text is not NUL-terminated, and `*size` is for "%.*s". */
static const char *text_of(const drax_field_t *map, const char *name, int *size) {
    size_t bytes;
    const char *text = drax_field_bytes(drax_field_find(map, name), &bytes);
    *size = (int) bytes;
    return text ? text : "";
}

static slice_t slice_at(const drax_field_t *map, const char *name) {
    int size;
    const char *text = text_of(map, name, &size);
    return (slice_t){(const uint8_t *) text, (size_t) size};
}

static bool is_voter(const drax_field_t *member) {
    return slice_compare(slice_at(member, "role"), slice_of_text("voter")) == 0;
}

static void other_add(membership_t *self, const drax_field_t *member) {
    int size;
    const char *address = text_of(member, "addr", &size);
    size_t used = strlen(self->others);
    snprintf(self->others + used, sizeof self->others - used, "%s%.*s", used ? ", " : "", size,
             address);
}

static void membership_read(membership_t *out, const drax_field_t *status) {
    const drax_field_t *members = drax_field_find(status, "members");
    *out = (membership_t){.standing = standing_parse(slice_at(status, "standing")),
                          .wanted = number_of(status, "voters"),
                          .has_leader = number_of(status, "leader") != 0};
    for (size_t i = 0; i < drax_field_count(members); i++) {
        const drax_field_t *member = drax_field_at(members, i);
        out->voters += is_voter(member);
        if (number_of(member, "id") == number_of(status, "node")) {
            out->member = number_of(status, "cluster") != 0;
            out->voter = is_voter(member);
        } else if (is_voter(member)) {
            other_add(out, member);
        }
    }
}

/* ---- waiting ---- */

static int membership_poll(drax_node_t *self, drax_t *store, size_t voters, uint64_t timeout_ms) {
    uint64_t begin_ms = clock_now_ms(), pause_ms = MIN_OF(timeout_ms, STATUS_POLL_MS);
    int error = node_started_wait(self, timeout_ms);
    if (error != 0)
        return error;
    do
        error = node_status_ready(&self->settings, store, voters, NULL, 0)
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

static void status_explain(const settings_t *settings, const drax_field_t *status,
                           const membership_t *membership, char *out, size_t size) {
    char peers[LIMIT_PEERS_BYTES], wanted[sizeof " of 18446744073709551615 wanted voters"] = "";
    settings_peers(settings, peers);
    if (membership->wanted)
        snprintf(wanted, sizeof wanted, " of %zu wanted voters", membership->wanted);
    bool spare = membership->standing == STANDING_SPARE;
    int problem_size;
    const char *problem = text_of(status, "problem", &problem_size);
    const char *others = membership->others[0] ? membership->others : "none";
    if (membership->standing == STANDING_LEAVING)
        snprintf(out, size, "the node is stopping, and refuses calls%s",
                 membership->wanted ? ". While the quorum needs it, it waits for a new instance, "
                                      "for up to stop-wait"
                                    : "");
    else if (problem_size)
        snprintf(out, size, "%.*s", problem_size, problem);
    else if (number_of(status, "cluster") && !membership->has_leader && !membership->voter &&
             !spare)
        snprintf(out, size,
                 "the node is a learner that no leader has contacted: check that the voters are up "
                 "and can connect to %s",
                 settings->raft_advertise);
    else if (!membership->member)
        snprintf(out, size, "the node is not a member of a cluster yet (peers: %s)",
                 peers[0] ? peers : "none");
    else if (!membership->has_leader)
        snprintf(out, size,
                 "the node knows no leader: an election needs %zu of %zu voters (other voters: %s)",
                 membership->voters / 2 + 1, membership->voters, others);
    else if (!membership->voter && !spare)
        snprintf(out, size, "the node is a learner until it has caught up (voters: %s)", others);
    else if (membership->wanted && membership->standing == STANDING_CATCHING_UP)
        snprintf(out, size, "the node is catching up with the leader (other voters: %s)", others);
    else
        snprintf(out, size, "the node is a %s, and the cluster has %zu%s (%svoters: %s)",
                 spare ? "spare" : "voter", membership->voters, wanted, spare ? "" : "other ",
                 others);
}

static bool client_read(const drax_field_t *status, size_t voters, char *out, size_t size) {
    const drax_field_t *client_of = drax_field_find(status, "client_of");
    const bool ready = drax_field_bool(drax_field_find(status, "ready"));
    membership_t cluster;
    membership_read(&cluster, client_of);
    int member_size;
    const char *member = text_of(client_of, "member", &member_size);
    if (!cluster.has_leader)
        snprintf(out, size,
                 "the node is a client instance, and no member with a leader answers (voters: %s)",
                 cluster.others);
    else if (!member_size)
        snprintf(out, size, "the node is a client instance that looks for a member (voters: %s)",
                 cluster.others);
    else
        snprintf(out, size,
                 "the node is a client instance that uses the member %.*s%s (voters: %s)",
                 member_size, member,
                 number_of(status, "leader") ? ", until it has caught up"
                 : ready                     ? ", because the cluster is full"
                                             : ", and waits for the members to copy the data",
                 cluster.others);
    return ready && cluster.voters >= voters;
}

bool node_status_read(const settings_t *settings, const drax_field_t *status, size_t voters,
                      char *out, size_t size) {
    if (standing_parse(slice_at(status, "standing")) == STANDING_CLIENT)
        return client_read(status, voters, out, size);
    membership_t membership;
    membership_read(&membership, status);
    status_explain(settings, status, &membership, out, size);
    /* Only a fleet's deploy stops an old instance as soon as a new one has ended this wait. */
    if (!voters && !membership.wanted)
        return membership.member && membership.has_leader;
    const bool committed = number_of(status, "members_index") <= number_of(status, "commit");
    const bool enough = !voters || (membership.voters >= voters && committed);
    return standing_is_ready(membership.standing, membership.has_leader) && enough;
}

/* With too few voters, the data may be that of a directory in the image, and a deploy must not
 * replace the real fleet with it. */
static node_look_t data_look(const settings_t *settings, const drax_field_t *status) {
    membership_t membership;
    membership_read(&membership, status);
    if (drax_field_bool(drax_field_find(status, "has_data")))
        return voters_are_short(membership.voters, settings->voters) ? LOOK_UNKNOWN : LOOK_HAS_DATA;
    return membership.standing == STANDING_STARTING ? LOOK_UNKNOWN : LOOK_LACKS_DATA;
}

int node_status_ask(drax_t *store, drax_result_t **out) {
    *out = nullptr;
    drax_options_t *options = drax_options_new();
    if (!options)
        return DRAX_ERR_NO_MEMORY;
    drax_options_timeout_set(options, STATUS_TIMEOUT_MS);
    const int error = drax_status(store, options, out);
    drax_options_destroy(&options);
    return error;
}

static node_look_t status_look(const settings_t *settings, drax_t *store, size_t voters, char *out,
                               size_t size) {
    drax_result_t *status;
    const int error = node_status_ask(store, &status);
    if (error) {
        snprintf(out, size, NO_STATUS, drax_error_text(error));
        return LOOK_UNKNOWN;
    }
    const drax_field_t *map = drax_result_map(status);
    const bool ready = node_status_read(settings, map, voters, out, size);
    const node_look_t look = ready ? LOOK_READY : data_look(settings, map);
    drax_result_destroy(&status);
    return look;
}

bool node_status_ready(const settings_t *settings, drax_t *store, size_t voters, char *out,
                       size_t size) {
    return status_look(settings, store, voters, out, size) == LOOK_READY;
}

bool node_obstacle_explain(drax_node_t *self, char *out, size_t size) {
    pthread_mutex_lock(&self->lock);
    const char *text = self->error ? self->detail : self->obstacle;
    if (!text[0] && node_starting(self) && !node_stopping(self))
        text = "the node is starting, and first removes any keys that have expired meanwhile";
    bool explains = text[0] != '\0';
    snprintf(out, size, "%s", text);
    pthread_mutex_unlock(&self->lock);
    return explains;
}

void drax_node_explain(drax_node_t *self, char *out, size_t size) {
    drax_t *store;
    int error = drax_node_store(self, &store);
    if (error)
        snprintf(out, size, NO_STATUS, drax_error_text(error));
    else if (!node_obstacle_explain(self, out, size))
        (void) node_status_ready(&self->settings, store, 0, out, size);
    drax_destroy(&store);
}

int first_start_poll(first_start_t *self, const settings_t *settings, const log_t *log,
                     drax_t *store, const char *obstacle, char *detail, size_t detail_size) {
    char explained[DRAX_NODE_DETAIL_BYTES];
    const node_look_t look = status_look(settings, store, 0, explained, sizeof explained);
    const char *reason = obstacle ? obstacle : explained;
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
    char reason[DRAX_NODE_DETAIL_BYTES];
    snprintf(detail, detail_size, "%s", "");
    if (self->first_start.over)
        return 0;
    int error = drax_node_end_wait(self, 0, detail, detail_size);
    if (error == DRAX_ERR_TIMEOUT && !look_is_due(self))
        return DRAX_WOULD_WAIT;
    drax_t *store;
    if (error != DRAX_ERR_TIMEOUT || (error = drax_node_store(self, &store)) != 0)
        return error;
    const bool hindered = node_obstacle_explain(self, reason, sizeof reason);
    error = first_start_poll(&self->first_start, &self->settings, &self->logs[HOSTED_GATEWAY],
                             store, hindered ? reason : nullptr, detail, detail_size);
    drax_destroy(&store);
    return error;
}

bool drax_node_status_ready(drax_node_t *self, const drax_field_t *status, char *out, size_t size) {
    bool hindered = node_obstacle_explain(self, out, size);
    return node_status_read(&self->settings, status, 0, out, hindered ? 0 : size);
}

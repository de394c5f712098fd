#include "actors/gateway/gateway_actor.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actors/gateway/internal.h"
#include "actors/gateway/limits/space.h"
#include "broker/base/minmax.h"
#include "broker/limits.h"

/* ---- time ---- */

/* 0: raft has told none. */
static uint64_t cluster_ms(const gateway_actor_t *self, uint64_t now_ms) {
    return self->node.raft.time_ms ? self->node.raft.time_ms + (now_ms - self->raft_ms) : 0;
}

static void now_set(gateway_actor_t *self, uint64_t now_ms) {
    if (self->node.now_ms && now_ms > self->node.now_ms + GATEWAY_PAUSE_MS) {
        self->paused_ms = cluster_ms(self, self->node.now_ms);
        self->pause_over_ms = now_ms + GATEWAY_PAUSE_MS;
    }
    self->node.now_ms = now_ms;
    self->node.taken_ms = now_ms < self->pause_over_ms ? self->paused_ms : cluster_ms(self, now_ms);
}

/* ---- answers at once ---- */

/* An answer to a message that never became a pending request; takes the envelope over. */
static void answer_at_once(gateway_actor_t *self, envelope_t **envelope, uint32_t msgid,
                           const buffer_t *outcome) {
    account_t *account = pendings_account(self->pendings, *envelope);
    if (!outcome->failed) {
        gateway_respond(&self->answers, account, *envelope, msgid,
                        (slice_t){outcome->data, outcome->size});
        *envelope = NULL;
    }
    if (account)
        account_settle(self->pendings, account);
}

static void refuse(gateway_actor_t *self, envelope_t **envelope, uint32_t msgid, rpc_code_t code,
                   rpc_reason_t reason, const char *text) {
    buffer_t outcome = {0};
    if (self->node.options.stats)
        metric_add(&self->node.options.stats->gateway.refused[code], 1);
    char reworded[LIMIT_LOG_LINE_BYTES];
    rpc_failure_because(&outcome, code, reason, gateway_advice(&self->node, reworded, text));
    answer_at_once(self, envelope, msgid, &outcome);
    buffer_free(&outcome);
}

static void size_refuse(gateway_actor_t *self, envelope_t **envelope, uint32_t msgid, size_t size) {
    char text[160];
    snprintf(
        text, sizeof text,
        "the request has %zu bytes, but this node's limit is %llu (draxd --max-request, up to 16MiB)",
        size, (unsigned long long) self->node.options.max_request_bytes);
    refuse(self, envelope, msgid, RPC_TOO_LARGE, REASON_REQUEST_SIZE, text);
}

/* Answers that a client did not take at once. */
static void unsent_turn(gateway_actor_t *self) {
    account_t *next;
    for (account_t *account = pendings_unsent(self->pendings); account; account = next) {
        next = TAILQ_NEXT(account, in_unsent);
        bool served = false;
        while (account->unsent) {
            payload_t *response = account->unsent->response;
            int rc = self->node.options.respond(self->node.options.hint, account->unsent->envelope,
                                                payload_slice(response), response);
            if (rc == DRAX_EAGAIN)
                break;
            if (rc)
                gateway_client_gone(&self->answers, account);
            account_sent(self->pendings, account);
            served = true;
        }
        if (served && account->unsent) /* accounts may share a queue, so they take turns */
            account_requeue(self->pendings, account);
        if (!account->unsent)
            gateway_watches_resume(&self->watch, account);
        account_settle(self->pendings, account);
    }
}

/* ---- requests ---- */

static void request_local(gateway_actor_t *self, envelope_t **envelope, const request_t *request,
                          uint64_t now_ms) {
    pending_t *pending;
    bool wait = gateway_local_waits(self, &request->sender) && !self->node.stopping;
    if (wait && pendings_open(self->pendings, envelope, request, NULL, 0, now_ms + GATEWAY_LOCAL_MS,
                              &pending) == 0) {
        pendings_stage_set(self->pendings, pending, STAGE_AWAITING_NODE);
        return;
    }
    buffer_t outcome = {0};
    gateway_local(self, request->method, &request->sender, &outcome);
    answer_at_once(self, envelope, request->msgid, &outcome);
    buffer_free(&outcome);
}

static void request_watch(gateway_actor_t *self, envelope_t **envelope, const request_t *request) {
    buffer_t outcome = {0};
    gateway_watch_cancel(&self->watch, *envelope, request);
    rpc_success(&outcome);
    pack_map(&outcome, 0);
    answer_at_once(self, envelope, request->msgid, &outcome);
    buffer_free(&outcome);
}

static void request_progress(gateway_actor_t *self, envelope_t **envelope,
                             const request_t *request) {
    buffer_t outcome = {0};
    gateway_watch_progress(&self->watch, *envelope, request, &outcome);
    answer_at_once(self, envelope, request->msgid, &outcome);
    buffer_free(&outcome);
}

static void request_lock_cancel(gateway_actor_t *self, envelope_t **envelope,
                                const request_t *request) {
    account_t *account = pendings_account(self->pendings, *envelope);
    buffer_t outcome = {0};
    if (account)
        gateway_lock_cancel(&self->locks, account, request->target, self->node.now_ms);
    rpc_success(&outcome);
    pack_map(&outcome, 0);
    answer_at_once(self, envelope, request->msgid, &outcome);
    buffer_free(&outcome);
}

/* Answers the request at once, and takes the envelope over. */
typedef void connection_handler_t(gateway_actor_t *self, envelope_t **envelope,
                                  const request_t *request);

#define HANDLER(number, id, name, handler, ...)                                                    \
    METHOD_HANDLER(connection_handler_t, number, handler)

static connection_handler_t *const connection_handlers[METHOD_END] = {METHODS_CONNECTION(HANDLER)};

/* Whether the request fails at once, so that its client tries another node. A client of the local
 * socket has no other node. */
static bool is_turned_away(const gateway_actor_t *self, const envelope_t *envelope,
                           const request_t *request) {
    if (!probe_refuses(&self->node.probe) || envelope->connection == CONNECTION_LOCAL)
        return false;
    method_kind_t kind = request_kind(request);
    if (kind == METHOD_KIND_ADMIN) /* the check of a user needs a read index */
        return request->sender.kind == SENDER_USER;
    return kind == METHOD_KIND_WRITE || (kind == METHOD_KIND_READ && !request->stale);
}

/* Answers a direct get (actors/life/direct.h) for another process of the host. That checks no
 * rights, so it is only for an administrator. It also skips admission, so it ends as soon as the
 * client falls behind with its responses. */
static bool direct_try(gateway_actor_t *self, envelope_t **envelope, const request_t *request,
                       slice_t payload) {
    const gateway_options_t *options = &self->node.options;
    if (!options->direct || request->sender.kind != SENDER_LOCAL ||
        (request->method != METHOD_GET && request->method != METHOD_EXISTS))
        return false;
    buffer_t response = {};
    const slice_t outcome =
        options->direct(options->direct_hint, gateway_actor_bypass(self), payload, &response);
    account_t *account = outcome.size ? pendings_account(self->pendings, *envelope) : nullptr;
    const bool answers = account && !account->unsent;
    if (answers) {
        gateway_respond(&self->answers, account, *envelope, request->msgid, outcome);
        *envelope = nullptr;
        account_settle(self->pendings, account);
    }
    buffer_free(&response);
    return answers;
}

void gateway_actor_request(gateway_actor_t *self, envelope_t **envelope, slice_t payload,
                           uint64_t now_ms) {
    request_t request;
    rpc_error_t error;
    error.reason = REASON_NONE;
    gateway_etcd_admit(&self->node, *envelope);
    buffer_t copy = {0}, outcome = {0};
    int rc = request_decode_floats(&payload, &copy, &request, &error);
    request.sender = (*envelope)->sender;
    (*envelope)->method = request.method;
    (*envelope)->irreplaceable = false;
    (*envelope)->came_us = stats_now_us(self->node.options.stats);
    const rpc_error_t *objection =
        rc ? &error : gateway_etcd_refusal(&self->node, *envelope, &request);
    if (!objection)
        objection = gateway_refusal(&self->node, &request);
    if (!objection) /* so the request was decoded */
        objection = gateway_space_refusal(&self->node.raft, &self->node.members, &request);
    now_set(self, now_ms);
    if (rc == DRAX_EAGAIN) { /* not for an answer */
        if (request.credit)
            gateway_credit(&self->watch, *envelope, &request);
    } else if (payload.size > self->node.options.max_request_bytes) {
        size_refuse(self, envelope, request.msgid, payload.size);
    } else if (!rc && gateway_client_answer(&self->node, &request, &outcome)) {
        answer_at_once(self, envelope, request.msgid, &outcome);
    } else if (objection) {
        refuse(self, envelope, request.msgid, objection->code, objection->reason, objection->text);
    } else if (method_kind(request.method) == METHOD_KIND_LOCAL &&
               request.sender.kind != SENDER_USER) {
        request_local(self, envelope, &request, now_ms);
    } else if (connection_handlers[request.method]) {
        connection_handlers[request.method](self, envelope, &request);
    } else if (self->node.stopping &&
               !(gateway_stays(&self->stay) && request.method == METHOD_MEMBER_ADD)) {
        refuse(self, envelope, request.msgid, RPC_UNAVAILABLE, REASON_NONE, "the node is stopping");
    } else if (gateway_too_few(&self->node) && request_kind(&request) == METHOD_KIND_WRITE) {
        refuse(self, envelope, request.msgid, RPC_UNAVAILABLE, REASON_NONE, STANDING_PAUSED_TEXT);
    } else if (is_turned_away(self, *envelope, &request)) {
        const char *why = availability_text(self->node.probe.availability);
        refuse(self, envelope, request.msgid, RPC_UNAVAILABLE, REASON_ASIDE,
               self->node.raft.problem[0] ? self->node.raft.problem : why);
    } else if (!direct_try(self, envelope, &request, payload) &&
               gateway_request_open(self, envelope, &request, payload) != 0) {
        refuse(self, envelope, request.msgid, RPC_UNAVAILABLE, REASON_BUSY,
               "too many requests are waiting");
    }
    buffer_free(&copy);
    buffer_free(&outcome);
    free(*envelope);
    *envelope = NULL;
}

/* ---- messages ---- */

static void stamp_learn(gateway_actor_t *self, const message_stamp_t *stamp) {
    if (stamp->revision > self->node.revision)
        self->node.revision = stamp->revision;
    if (stamp->applied >= self->applied) {
        self->applied = stamp->applied;
        self->digest = stamp->digest;
    }
    self->no_space = stamp->no_space;
    self->node.lacks_data = stamp->lacks_data;
    probe_storage_heard(&self->node.probe);
}

/* Not before the level is committed: without it the release before may come back, and must be able
 * to read what is in the log. Then for good, also while a later membership is not committed. */
static void level_learn(gateway_actor_t *self, const message_raft_status_t *status) {
    if (status->cluster && status->level > self->node.level)
        self->node.level = (unsigned) status->level;
}

/* Blocks that the leader had not taken when it told first were for another one. */
static bool blocks_refused(const message_raft_status_t *before, const message_raft_status_t *now) {
    return before->refused && now->refused && before->refused != now->refused;
}

static void raft_status(gateway_actor_t *self, const message_t *message) {
    const message_raft_status_t *status = &message->raft_status;
    bool changed = status->leader != self->node.raft.leader || status->term != self->node.raft.term;
    if (!changed && blocks_refused(&self->node.raft, status))
        gateway_blocks_again(&self->blocks);
    if (self->node.raft.leader && !status->leader)
        self->node.leader_lost_ms = self->node.now_ms;
    /* Raft has no time until it has a core. */
    uint64_t time_ms = status->time_ms ? status->time_ms : cluster_ms(self, self->node.now_ms);
    self->node.raft = *status;
    self->node.raft.time_ms = time_ms;
    config_assign(&self->node.members, message_config(message));
    if (self->node.members.keyed)
        self->node.last_policy = gateway_policy(&self->node);
    self->raft_ms = self->node.now_ms;
    self->node.raft_known = true;
    level_learn(self, status);
    gateway_place_learn(self);
    if (!changed || !status->leader)
        return;
    probe_hasten(&self->node.probe);
    gateway_blocks_new_leader(&self->blocks, time_ms);
    gateway_reads_index_again(&self->reads);
}

static void store_status(gateway_actor_t *self, const message_store_status_t *status) {
    self->store_known = true;
    gateway_history_first(&self->watch, status->history_first);
    if (!payload_size(status->roster))
        return;
    int rc = pendings_users_set(self->pendings, status->roster);
    if (rc)
        log_warning(self->node.options.log, "cannot update the list of users: %s", error_text(rc));
    else if (status->stamp.applied >= self->applied) /* else a newer key may be missing */
        gateway_events_strangers_end(&self->watch);
}

static void gateway_receive(void *hint, message_t *message, uint64_t now_ms) {
    gateway_actor_t *self = hint;
    now_set(self, now_ms);
    if (message_has_stamp(message->kind))
        stamp_learn(self, &message->stamp);
    probe_actor_lives(&self->node.probe, message->actor);
    switch (message->kind) {
    case MESSAGE_PING: /* it only shows that its sender lives */
        break;
    case MESSAGE_RAFT_STATUS:
        raft_status(self, message);
        break;
    case MESSAGE_CLIENT_OF:
        gateway_client_learn(self, message);
        break;
    case MESSAGE_PROPOSE_REFUSED:
        gateway_refused(&self->blocks, &message->refused, now_ms);
        break;
    case MESSAGE_READ_READY:
        gateway_read_index(self, &message->read);
        break;
    case MESSAGE_READ_FAILED:
        gateway_reads_refused(&self->reads);
        break;
    case MESSAGE_ADMIN_RESULT:
        gateway_admin_result(self, message);
        break;
    case MESSAGE_ANSWER:
        gateway_storage_answered(self, &message->answer);
        break;
    case MESSAGE_CHANGES:
        gateway_changes(&self->watch, &message->changes);
        break;
    case MESSAGE_PAST:
        gateway_past(&self->watch, &message->outcomes);
        break;
    case MESSAGE_RESULT:
        gateway_result(&self->blocks, &message->result, now_ms);
        break;
    case MESSAGE_SETTLED:
        gateway_settled(&self->locks, &message->outcomes);
        break;
    case MESSAGE_SKIPPED:
        gateway_skipped(&self->blocks, &message->skipped, now_ms);
        break;
    case MESSAGE_STORE_STATUS:
        store_status(self, &message->store_status);
        break;
    case MESSAGE_DISK_FAILED:
        probe_storage_failed(&self->node.probe);
        break;
    default:
        log_warning(self->node.options.log, "unexpected message kind=%s",
                    message_kind_name(message->kind));
    }
    message_clear(message);
}

static void gateway_neighbour(void *hint, actor_t neighbour, uint64_t now_ms) {
    gateway_actor_t *self = hint;
    now_set(self, now_ms);
    if (neighbour == ACTOR_STORAGE) {
        probe_storage_restarted(&self->node.probe);
        gateway_blocks_again(&self->blocks); /* results may be lost */
        gateway_watches_again(&self->watch);
        gateway_reads_again(&self->reads);
        gateway_locks_again(&self->locks);
    } else if (neighbour == ACTOR_RAFT) {
        self->node.raft.leader = 0; /* until it tells */
        gateway_reads_index_again(&self->reads);
        gateway_held_park(&self->held);
        gateway_blocks_again(&self->blocks);
        self->awaits_commits = false; /* as a new raft actor assumes */
        gateway_stay_again(&self->stay);
    }
}

/* ---- turns ---- */

static void silence_log(gateway_actor_t *self) {
    const char *silence = probe_silence(&self->node.probe);
    if (silence == self->silence)
        return;
    self->silence = silence;
    if (silence)
        log_warning(self->node.options.log, "%s", silence);
    else
        log_info(self->node.options.log, "all actors respond again");
}

static void availability_turn(gateway_actor_t *self) {
    availability_t before = self->node.probe.availability;
    const stats_t *stats = self->node.options.stats;
    if (stats)
        probe_restarts_count(&self->node.probe, metric_get(&stats->actors[ACTOR_STORAGE].restarts));
    if (probe_turn(&self->node.probe, &self->node.raft, &self->node.members, self->node.now_ms))
        gateway_reads_probe(&self->reads);
    silence_log(self);
    self->disk_awaited = strcmp(probe_storage_state(&self->node.probe), "waiting") == 0;
    availability_t now = self->node.probe.availability;
    if (self->node.options.stats) { /* at once, because /readyz must agree with readiness */
        metric_set(&self->node.options.stats->gateway.availability, now);
        gateway_readiness_publish(self, &self->node.options.stats->gateway);
    }
    if (now == before)
        return;
    if (availability_is_aside(now))
        log_warning(self->node.options.log, "stepping aside: %s", availability_text(now));
    else if (availability_is_aside(before))
        log_info(self->node.options.log, "no longer stepping aside: %s", availability_text(now));
}

/* Watches and lock waiters wait for the writes of other nodes, so the leader must not delay the
 * news of a commit. */
static void commits_await_turn(gateway_actor_t *self) {
    const bool awaits = gateway_watches_active(&self->watch) || gateway_locks_waiting(&self->locks);
    if (awaits == self->awaits_commits)
        return;
    self->awaits_commits = awaits;
    message_t message = {.kind = MESSAGE_SUBSCRIBE, .subscribe = {awaits}};
    gateway_post(&self->node, ACTOR_RAFT, &message);
}

static bool is_drained(const gateway_actor_t *self) {
    return self->stop_over ||
           (pendings_count(self->pendings) == 0 && !pendings_unsent(self->pendings));
}

static int gateway_turn(void *hint, uint64_t now_ms) {
    gateway_actor_t *self = hint;
    now_set(self, now_ms);
    gateway_readiness_turn(self, now_ms);
    gateway_local_turn(self);
    gateway_unknown_users_turn(&self->order);
    gateway_locks_turn(&self->locks, now_ms);
    while (gateway_locks_command(&self->locks, &self->scratch))
        gateway_write(&self->blocks, &self->scratch);
    gateway_order_turn(&self->order);
    bool block_left = gateway_blocks_turn(&self->blocks, now_ms);
    gateway_requests_expire(self, now_ms);
    gateway_client_turn(self);
    gateway_reads_turn(&self->reads, gateway_blocks_in_flight(&self->blocks), block_left, now_ms);
    if (self->node.options.probes)
        availability_turn(self);
    unsent_turn(self);
    for (uint64_t view; (view = gateway_lists_abandoned(&self->lists)) != 0;)
        gateway_storage_notify(&self->watch, PAST_END, view);
    gateway_events_turn(&self->watch);
    gateway_watches_turn(&self->watch);
    commits_await_turn(self);
    if (self->node.stopping && now_ms >= self->stop_ms)
        self->stop_over = true;
    gateway_stay_turn(&self->stay, is_drained(self));
    return 0;
}

static uint64_t gateway_deadline(const void *hint, uint64_t now_ms) {
    const gateway_actor_t *self = hint;
    uint64_t at = gateway_requests_deadline(self);
    at = MIN_OF(at, gateway_blocks_deadline(&self->blocks));
    at = MIN_OF(at, gateway_order_deadline(&self->order));
    at = MIN_OF(at, gateway_reads_deadline(&self->reads));
    at = MIN_OF(at, gateway_watches_deadline(&self->watch));
    at = MIN_OF(at, gateway_locks_deadline(&self->locks));
    at = MIN_OF(at, gateway_readiness_deadline(self));
    if (self->node.options.probes && self->node.probe.due_ms < at)
        at = self->node.probe.due_ms;
    if (pendings_unsent(self->pendings) && now_ms + GATEWAY_UNSENT_RETRY_MS < at)
        at = now_ms + GATEWAY_UNSENT_RETRY_MS;
    if (self->node.stopping && !self->stop_over && self->stop_ms < at)
        at = self->stop_ms;
    return MIN_OF(at, gateway_stay_deadline(&self->stay));
}

static void gateway_stop(void *hint, uint64_t now_ms) {
    gateway_actor_t *self = hint;
    if (self->node.stopping)
        return;
    self->node.stopping = true;
    self->stop_ms = now_ms + GATEWAY_STOP_MS;
    now_set(self, now_ms);
    gateway_events_stop(&self->watch);
    gateway_watches_stop(&self->watch);
    gateway_locks_stop(&self->locks);
    gateway_stay_begin(&self->stay);
}

void gateway_actor_linger(gateway_actor_t *self, uint64_t now_ms) {
    now_set(self, now_ms);
    gateway_stay_begin(&self->stay);
}

void gateway_actor_hurry(gateway_actor_t *self) {
    gateway_stay_end(&self->stay);
}

static bool gateway_stopped(const void *hint) {
    const gateway_actor_t *self = hint;
    return gateway_stay_is_over(&self->stay) && (!self->node.stopping || is_drained(self));
}

static void gateway_figures(void *hint, uint64_t now_ms) {
    gateway_actor_t *self = hint;
    stats_gateway_t *figures = &self->node.options.stats->gateway;
    (void) now_ms;
    metric_set(&figures->locks_waiting, pendings_count_stage(self->pendings, STAGE_LOCK_QUEUED));
    metric_set(&figures->writes_pending,
               pendings_count_stage(self->pendings, STAGE_COUNTING) +
                   pendings_count_stage(self->pendings, STAGE_WRITE_QUEUED) +
                   pendings_count_stage(self->pendings, STAGE_PROPOSED));
    metric_set(&figures->watches, gateway_watches_count(&self->watch));
}

const actor_ops_t gateway_actor_ops = {
    .neighbour = gateway_neighbour,
    .receive = gateway_receive,
    .turn = gateway_turn,
    .deadline = gateway_deadline,
    .stop = gateway_stop,
    .stopped = gateway_stopped,
    .ready = gateway_ready,
    .figures = gateway_figures,
};

/* ---- for the ports ---- */

etcd_policy_t gateway_etcd_policy(const gateway_actor_t *self) {
    return gateway_policy(&self->node);
}

gateway_facts_t gateway_actor_facts(const gateway_actor_t *self) {
    return (gateway_facts_t){
        .cluster = self->node.raft.cluster,
        .node = self->node.raft.node,
        .leader = gateway_leader(&self->node),
        .term = self->node.raft.term,
        .revision = self->node.revision,
        .policy = gateway_etcd_policy(self),
        .availability = self->node.probe.availability,
        .disk_awaited = self->disk_awaited,
    };
}

gateway_bypass_t gateway_actor_bypass(const gateway_actor_t *self) {
    if (self->node.lacks_data || gateway_is_client(&self->node))
        return (gateway_bypass_t){.gets = GATEWAY_GETS_NONE};
    return (gateway_bypass_t){.gets = gateway_gets_allowed(&self->node),
                              .revision = self->node.revision};
}

uint64_t gateway_actor_user(gateway_actor_t *self, const sender_t *sender) {
    return shares_find(self->shares, sender)->id;
}

void gateway_actor_connections(gateway_actor_t *self, const sender_t *largest, pool_use_t use) {
    self->connections = use;
    self->connections_holder = *largest;
}

/* ---- life ---- */

static void request_ending(void *hint, pending_t *pending, size_t outcome_bytes) {
    gateway_actor_t *self = hint;
    if (stage_is_with_storage(pending->stage))
        gateway_read_end(&self->reads, pending, outcome_bytes);
    if (pending->lock)
        gateway_lock_end(&self->locks, pending);
}

/* Gives each part what it may call. */
static void parts_connect(gateway_actor_t *self) {
#define COMMON .node = &self->node, .pendings = self->pendings, .answers = &self->answers
    self->answers = (gateway_answers_t){
        .node = &self->node, .pendings = self->pendings, .ending = request_ending, .hint = self};
    self->held = (held_reads_t){.node = &self->node};
    self->reads = (gateway_reads_t){COMMON, .held = &self->held};
    self->locks = (gateway_locks_t){COMMON};
    self->lists = (gateway_lists_t){.node = &self->node};
    self->blocks = (gateway_blocks_t){COMMON, .locks = &self->locks};
    self->order = (gateway_order_t){COMMON, .reads = &self->reads, .blocks = &self->blocks};
    self->watch = (gateway_watches_t){COMMON, .shares = self->shares};
    self->stay = (gateway_stay_t){.node = &self->node};
#undef COMMON
}

int gateway_actor_new(gateway_actor_t **out, const gateway_options_t *options) {
    *out = NULL;
    gateway_actor_t *self = calloc(1, sizeof *self);
    if (!self)
        return DRAX_ENOMEM;
    static const gateway_keys_t no_keys;
    self->node.options = *options;
    self->node.options.keys = options->keys ? options->keys : &no_keys;
    self->node.options.mix = options->mix ? options->mix : "";
    self->node.raft.role = RAFT_LEARNER;
    self->node.lacks_data = true;
    int rc = pendings_new(&self->pendings, options->boot);
    if (rc == 0) {
        self->shares = pendings_shares(self->pendings);
        gateway_pools_size(self->shares, options->memory_bytes);
        parts_connect(self);
        gateway_order_init(&self->order);
        rc = gateway_watches_init(&self->watch);
    }
    if (rc == 0)
        rc = gateway_locks_init(&self->locks);
    if (rc) {
        gateway_actor_destroy(&self);
        return rc;
    }
    *out = self;
    return 0;
}

void gateway_actor_destroy(gateway_actor_t **self_p) {
    gateway_actor_t *self = *self_p;
    if (!self)
        return;
    gateway_blocks_free(&self->blocks);
    gateway_order_free(&self->order);
    gateway_reads_free(&self->reads);
    gateway_held_end(&self->held);
    gateway_watches_free(&self->watch);
    gateway_locks_free(&self->locks);
    pendings_destroy(&self->pendings);
    buffer_free(&self->scratch);
    gateway_answers_free(&self->answers);
    buffer_free(&self->command);
    free(self);
    *self_p = NULL;
}

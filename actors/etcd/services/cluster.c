/* cluster.c: the methods Status, Alarm, Defragment and MoveLeader.
 *
 * As in etcd, they describe the node that is asked, and all but MoveLeader work without a quorum.
 */
#include <inttypes.h>
#include <stdio.h>

#include "actors/etcd/services/task.h"
#include "broker/base/minmax.h"

/* ---- Status ---- */

static void status_answered(void *hint, const native_answer_t *answer) {
    task_t *task = hint;
    const fields_t *status = &answer->fields;
    if (!task_status_take(task, answer))
        return;
    fields_t vitals;
    (void) fields_open(&vitals, field_value(status, "vitals"));
    Etcd__ResponseHeader header = task_header(task, status);
    Etcd__StatusResponse response = ETCD__STATUS_RESPONSE__INIT;
    char alarm[64], *errors[2];
    response.header = &header;
    response.version = (char *) task->context->settings->etcd_version;
    const uint64_t size = field_number(&vitals, "quota_used_bytes");
    response.dbsize = (int64_t) MAX_OF(size, 1U); /* etcdctl 3.6 and later divide by it */
    response.dbsizeinuse = response.dbsize;       /* Defragment would free nothing */
    response.leader = field_number(status, "leader");
    response.raftindex = field_number(status, "commit");
    response.raftappliedindex = field_number(status, "applied");
    response.raftterm = header.raft_term;
    response.islearner = field_is(status, "role", "learner");
    response.errors = errors;
    if (!response.leader)
        errors[response.n_errors++] = (char *) failure_no_leader.text;
    snprintf(alarm, sizeof alarm, "memberID:%" PRIu64 " alarm:NOSPACE ", header.member_id);
    if (field_number(status, "no_space"))
        errors[response.n_errors++] = alarm;
    task_reply(task, &response.base);
}

/* /livez reads no data, because a read would wait for a stalled disk. */
static void liveness_answered(void *hint, const native_answer_t *answer) {
    static const failure_t down = {GRPC_UNAVAILABLE, "drax: this node's storage has failed"};
    if (field_is(&answer->fields, "storage", "down") &&
        availability_is_open(availability_parse(field_bytes(&answer->fields, "availability"))))
        task_fail(hint, &down);
    else
        task_acknowledge(hint, answer);
}

static void status_begin(task_t *task) {
    task_status_ask(task, task->call->probe ? liveness_answered : status_answered);
}

const service_t status_service = {.size = sizeof(task_t), .request = status_begin};

/* ---- Alarm ---- */

/* The only alarm is this node's NOSPACE, which lasts exactly as long as its cause. */
static void alarm_answered(void *hint, const native_answer_t *answer) {
    static const failure_t lasting = {
        GRPC_FAILED_PRECONDITION, "drax: the node is still out of space; the alarm ends by itself "
                                  "when keys are deleted or space is added"};
    task_t *task = hint;
    const Etcd__AlarmRequest *request = task->message;
    if (!task_status_take(task, answer))
        return;
    Etcd__ResponseHeader header = task_header(task, &answer->fields);
    Etcd__Alarm alarm = ETCD__ALARM__INIT, *alarms[] = {&alarm};
    alarm.memberid = header.member_id;
    alarm.alarm = ETCD__ALARM__TYPE__NOSPACE;
    Etcd__AlarmResponse response = ETCD__ALARM_RESPONSE__INIT;
    response.header = &header;
    response.alarms = alarms;
    response.n_alarms =
        field_number(&answer->fields, "no_space") && request->alarm != ETCD__ALARM__TYPE__CORRUPT;
    if (response.n_alarms && request->action == ETCD__ALARM_REQUEST__ACTION__DEACTIVATE)
        task_fail(task, &lasting);
    else
        task_reply(task, &response.base);
}

static void alarm_begin(task_t *task) {
    static const failure_t raised = {GRPC_UNIMPLEMENTED,
                                     "drax: a client cannot raise an alarm; a node raises its own"};
    const Etcd__AlarmRequest *request = task->message;
    if (request->action == ETCD__ALARM_REQUEST__ACTION__ACTIVATE)
        task_fail(task, &raised);
    else
        task_status_ask(task, alarm_answered);
}

const service_t alarm_service = {.size = sizeof(task_t), .request = alarm_begin};

/* ---- Defragment ---- */

/* Drax frees disk space by itself, but a script expects the room to be there after this call. So
 * the call waits while the node or the cluster is full. As in etcd, it also succeeds if there is
 * still no room. */

#define DEFRAGMENT_POLL_MS 100u
#define DEFRAGMENT_MOST_MS 30000u
#define DEFRAGMENT_MARGIN_MS 500u /* before the call's deadline */
/* After so long without work in storage, nothing more can be freed. Storage reports twice a second,
 * and pauses between its steps. */
#define DEFRAGMENT_IDLE_MS 2000u

typedef struct defragment {
    task_t task;
    timeout_t poll;
    uint64_t began_ms;
    uint64_t freeing_ms; /* when may_free last held, or `began_ms` */
} defragment_t;

static void defragment_ask(void *hint);

/* Nothing is known about the other members, nor about actors that run as separate services. */
static bool may_free(const fields_t *status) {
    fields_t vitals;
    return !field_number(status, "no_space") ||
           !fields_open(&vitals, field_value(status, "vitals")) || field_number(&vitals, "freeing");
}

static bool defragment_goes_on(const defragment_t *self, uint64_t now_ms) {
    return now_ms < self->freeing_ms + DEFRAGMENT_IDLE_MS &&
           now_ms < self->began_ms + DEFRAGMENT_MOST_MS &&
           now_ms + DEFRAGMENT_MARGIN_MS < self->task.call->deadline_ms;
}

static void defragment_answered(void *hint, const native_answer_t *answer) {
    defragment_t *self = hint;
    timeouts_t *timeouts = &self->task.context->timeouts;
    const fields_t *status = &answer->fields;
    if (!task_status_take(&self->task, answer))
        return;
    if (may_free(status))
        self->freeing_ms = timeouts->now_ms;
    bool full = field_number(status, "no_space") || field_number(status, "cluster_full");
    if (full && defragment_goes_on(self, timeouts->now_ms))
        timeout_start(&self->poll, timeouts, DEFRAGMENT_POLL_MS, defragment_ask, self);
    else
        task_acknowledge(self, answer);
}

static void defragment_ask(void *hint) {
    task_status_ask(hint, defragment_answered);
}

static void defragment_begin(task_t *task) {
    defragment_t *self = (defragment_t *) task;
    self->began_ms = self->freeing_ms = task->context->timeouts.now_ms;
    defragment_ask(self);
}

static void defragment_release(task_t *task) {
    timeout_stop(&((defragment_t *) task)->poll);
}

const service_t defragment_service = {
    .size = sizeof(defragment_t), .request = defragment_begin, .release = defragment_release};

/* ---- MoveLeader ---- */

static bool is_voter(const fields_t *status, uint64_t id) {
    elements_t members = field_elements(status, "members");
    for (fields_t member; elements_next_map(&members, &member);)
        if (field_number(&member, "id") == id)
            return field_is(&member, "role", "voter");
    return false;
}

static void transfer_checked(void *hint, const native_answer_t *answer) {
    task_t *task = hint;
    uint64_t target = ((const Etcd__MoveLeaderRequest *) task->message)->targetid;
    if (!task_status_take(task, answer))
        return;
    if (!field_is(&answer->fields, "role", "leader")) {
        task_fail(task, &failure_not_leader);
    } else if (!is_voter(&answer->fields, target)) {
        task_fail(task, &failure_bad_transferee);
    } else {
        encode_method(&task->request.body, METHOD_LEADER_TRANSFER, 1);
        pack_uint(&task->request.body.bytes, target);
        encode_options(&task->request.body);
        task_ask(task, NATIVE_REPEATABLE, task_acknowledge);
    }
}

static void move_leader_begin(task_t *task) {
    task_status_ask(task, transfer_checked);
}

const service_t move_leader_service = {.size = sizeof(task_t), .request = move_leader_begin};

/* auth.c: the methods Authenticate and AuthStatus.
 *
 * A password is a user's secret key. It is correct if the state says that its public key belongs to
 * the user with the given name. That read is linearizable, so a new user can log in at once.
 */
#include "actors/etcd/services/task.h"
#include "broker/base/clock.h"

/* ---- Authenticate ---- */

typedef struct attempt {
    task_t task;
    timeout_t penalty;
} attempt_t;

static const Etcd__AuthenticateRequest *request_of(const task_t *task) {
    return task->message;
}

static void penalty_ended(void *hint) {
    task_fail(hint, &failure_wrong_password);
}

static void attempt_fail(task_t *task, const char *reason) {
    context_t *context = task->context;
    uint64_t now_ms = context->timeouts.now_ms;
    uint64_t penalty_ms = logins_penalty_ms(&context->logins, task->call, now_ms);
    logins_log_failure(&context->logins, task->call, reason, request_of(task)->name, now_ms);
    if (penalty_ms)
        timeout_start(&((attempt_t *) task)->penalty, &context->timeouts, penalty_ms, penalty_ended,
                      task);
    else
        penalty_ended(task);
}

static void token_reply(task_t *task) {
    context_t *context = task->context;
    const token_t token = {.key = task->requester.sender.key,
                           .expires_s = (clock_wall_ms() + 999) / 1000 +
                                        context->settings->etcd_token_ttl_s};
    char text[TOKEN_TEXT_BYTES];
    if (!token_seal(&context->logins.keys, &token, text)) {
        task_fail(task, &failure_no_memory);
        return;
    }
    Etcd__ResponseHeader header = node_header(&context->node, 0);
    Etcd__AuthenticateResponse response = ETCD__AUTHENTICATE_RESPONSE__INIT;
    response.header = &header;
    response.token = text;
    task_reply(task, &response.base);
}

static void user_found(void *hint, const native_answer_t *answer) {
    task_t *task = hint;
    const char *name = request_of(task)->name;
    if (answer->code == RPC_PERMISSION_DENIED)
        attempt_fail(task, "no user has this password");
    else if (answer->code)
        task_fail_native(task, answer);
    else if (!name[0] || !field_is(&answer->fields, "name", name))
        attempt_fail(task, "the password is another user's");
    else
        token_reply(task);
}

static void password_check(task_t *task) {
    context_t *context = task->context;
    uint64_t now_ms = context->timeouts.now_ms;
    sender_t sender = {.kind = SENDER_USER};
    if (logins_blocked(&context->logins, task->call, now_ms)) {
        logins_log_failure(&context->logins, task->call, "too many attempts on one connection",
                           request_of(task)->name, now_ms);
        task_fail(task, &failure_too_many_requests);
    } else if (!password_key(&sender.key, slice_of_text(request_of(task)->password))) {
        attempt_fail(task, "the password is not from drax-cli user password");
    } else {
        task->requester.sender = sender;
        encode_method(&task->request.body, METHOD_WHOAMI, 0);
        encode_options(&task->request.body);
        task_ask(task, NATIVE_REPEATABLE, user_found);
    }
}

static void enabled_found(void *hint, const native_answer_t *answer) {
    task_t *task = hint;
    if (answer->reason == REASON_NO_LOGIN)
        task->context->node.authenticates = true;
    else if (!task_status_take(task, answer))
        return;
    task->requester.needs = NEEDS_CLUSTER;
    if (task->context->node.authenticates)
        password_check(task);
    else
        task_fail(task, &failure_logins_disabled);
}

/* A client that is told that authentication is not enabled goes on without a login. So the gateway
 * is asked without a login, which it refuses a moment before its status shows `key on`. */
static void authenticate_begin(task_t *task) {
    task->requester.sender = (sender_t){0};
    if (task->context->node.authenticates)
        password_check(task);
    else if (task->context->settings->key[0])
        task_status_ask(task, enabled_found);
    else
        task_fail(task, &failure_logins_disabled);
}

static void authenticate_release(task_t *task) {
    timeout_stop(&((attempt_t *) task)->penalty);
}

const service_t authenticate_service = {.size = sizeof(attempt_t),
                                        .access = ACCESS_OPEN,
                                        .request = authenticate_begin,
                                        .release = authenticate_release};

/* ---- AuthStatus ---- */

static void auth_status_answered(void *hint, const native_answer_t *answer) {
    task_t *task = hint;
    if (!task_status_take(task, answer))
        return;
    Etcd__ResponseHeader header = task_header(task, &answer->fields);
    Etcd__AuthStatusResponse response = ETCD__AUTH_STATUS_RESPONSE__INIT;
    response.header = &header;
    response.enabled = task->context->node.authenticates;
    response.authrevision = 1; /* as in a new etcd; Drax does not count the changes of users */
    task_reply(task, &response.base);
}

static void auth_status_begin(task_t *task) {
    task_status_ask(task, auth_status_answered);
}

const service_t auth_status_service = {.size = sizeof(task_t), .request = auth_status_begin};

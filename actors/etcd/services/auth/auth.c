/* auth.c: the methods Authenticate, AuthStatus, AuthEnable and AuthDisable.
 *
 * A derived password is a user's secret key. It is correct if the state says that its public key
 * belongs to the user with the given name. Any other password is checked against the hash of that
 * user's chosen password. These reads are linearizable, so a new password works at once.
 */
#include "actors/etcd/services/auth/admin.h"
#include "broker/base/clock.h"

#define SWITCH_DELAY_MS 300u

/* ---- Authenticate ---- */

typedef struct login_attempt {
    task_t task;
    timeout_t penalty;
    hashing_t *hashing;
    curve_key_t key; /* that the token names, if the password is correct */
    bool has_chosen; /* the user exists, and has a chosen password */
} login_attempt_t;

static const Etcd__AuthenticateRequest *request_of(const task_t *task) {
    return task->message;
}

static void penalty_ended(void *hint) {
    task_fail(hint, &failure_wrong_password);
}

static void login_attempt_fail(task_t *task, const char *reason) {
    context_t *context = task->context;
    uint64_t now_ms = context->timeouts.now_ms;
    uint64_t penalty_ms = logins_penalty_ms(&context->logins, task->call, now_ms);
    logins_log_failure(&context->logins, task->call, reason, request_of(task)->name, now_ms);
    if (penalty_ms)
        timeout_start(&((login_attempt_t *) task)->penalty, &context->timeouts, penalty_ms,
                      penalty_ended, task);
    else
        penalty_ended(task);
}

static void token_reply(task_t *task) {
    context_t *context = task->context;
    const token_t token = {.key = ((login_attempt_t *) task)->key,
                           .expires_s = (clock_wall_ms() + 999) / 1000 +
                                        context->settings->etcd_token_ttl_s};
    char text[TOKEN_TEXT_BYTES];
    if (!token_sign(&context->logins.keys, &token, text)) {
        task_fail(task, &failure_no_memory);
        return;
    }
    Etcd__ResponseHeader header = node_header(&context->node, 0);
    Etcd__AuthenticateResponse response = ETCD__AUTHENTICATE_RESPONSE__INIT;
    response.header = &header;
    response.token = text;
    task_reply(task, &response.base);
}

static void attempt_refuse(task_t *task) {
    logins_log_failure(&task->context->logins, task->call, "too many attempts at once",
                       request_of(task)->name, task->context->timeouts.now_ms);
    task_fail(task, &failure_too_many_requests);
}

static void chosen_checked(void *hint, hashing_outcome_t outcome, const char *hash) {
    login_attempt_t *self = hint;
    (void) hash;
    if (outcome == HASHING_REFUSED)
        attempt_refuse(&self->task);
    else if (outcome == HASHING_DONE && self->has_chosen)
        token_reply(&self->task);
    else
        login_attempt_fail(&self->task, self->has_chosen ? "the password is wrong"
                                                         : "no user has this name and password");
}

/* An unknown user is checked too, so that the time of the response does not reveal the users. */
static void hash_found(void *hint, const native_answer_t *answer) {
    login_attempt_t *self = hint;
    char hash[BCRYPT_HASH_BYTES] = "";
    if (answer->code && answer->code != RPC_KEY_NOT_FOUND) {
        task_fail_native(&self->task, answer);
        return;
    }
    slice_t stored = field_bytes(&answer->fields, "password_hash");
    slice_t key = field_bytes(&answer->fields, "password_key");
    self->has_chosen =
        rpc_password_hash_valid(stored) && curve_hex_parse(&self->key, key.data, key.size);
    if (self->has_chosen)
        memcpy(hash, stored.data, stored.size);
    task_hash(&self->task, request_of(&self->task)->password, hash, chosen_checked, &self->hashing);
}

static void chosen_check(task_t *task) {
    const Etcd__AuthenticateRequest *request = request_of(task);
    if (!request->password[0] || !rpc_name_valid(slice_of_text(request->name))) {
        login_attempt_fail(task, "the password is empty, or no user can have this name");
        return;
    }
    task->requester.sender = (sender_t){.kind = SENDER_LOCAL};
    encode_method(&task->request.body, METHOD_USER_GET, 1);
    pack_str(&task->request.body.bytes, request->name);
    encode_options(&task->request.body);
    encode_flag(&task->request.body, "full", true);
    task_ask(task, NATIVE_REPEATABLE, hash_found);
}

/* A chosen password may look like a derived one. */
static void holder_found(void *hint, const native_answer_t *answer) {
    task_t *task = hint;
    const char *name = request_of(task)->name;
    if (answer->code && answer->code != RPC_PERMISSION_DENIED)
        task_fail_native(task, answer);
    else if (!answer->code && rpc_name_valid(slice_of_text(name)) &&
             field_is(&answer->fields, "name", name))
        token_reply(task);
    else
        chosen_check(task);
}

static void password_check(task_t *task) {
    curve_key_t *key = &((login_attempt_t *) task)->key;
    if (!password_key(key, slice_of_text(request_of(task)->password))) {
        chosen_check(task);
    } else {
        task->requester.sender = (sender_t){.kind = SENDER_USER, .key = *key};
        encode_method(&task->request.body, METHOD_WHOAMI, 0);
        encode_options(&task->request.body);
        task_ask(task, NATIVE_REPEATABLE, holder_found);
    }
}

static void enabled_found(void *hint, const native_answer_t *answer) {
    task_t *task = hint;
    if (!task_status_take(task, answer))
        return;
    task->requester.needs = NEEDS_CLUSTER;
    if (!field_is(&answer->fields, "etcd_logins", "off"))
        password_check(task);
    else
        task_fail(task, &failure_logins_disabled);
}

/* A client that is told that authentication is not enabled goes on without a login. So the gateway
 * is asked first, in case logins have just been turned on. */
static void authenticate_begin(task_t *task) {
    if (task->context->node.authenticates)
        password_check(task);
    else if (task->context->settings->key[0])
        task_status_ask(task, enabled_found);
    else
        task_fail(task, &failure_logins_disabled);
}

static void authenticate_release(task_t *task) {
    timeout_stop(&((login_attempt_t *) task)->penalty);
    hasher_cancel(task->context->hasher, &((login_attempt_t *) task)->hashing);
}

const service_t authenticate_service = {.size = sizeof(login_attempt_t),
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

/* ---- AuthEnable and AuthDisable ---- */

static void switch_confirm(void *hint) {
    task_t *task = hint;
    task->requester.sender = (sender_t){.kind = SENDER_LOCAL}; /* the caller may be locked out */
    task_status_ask(task, task_acknowledge);
}

/* The client's next call may go to any node, which could refuse it until it has the change. */
static void switched(void *hint, const native_answer_t *answer) {
    admin_task_t *self = hint;
    if (answer->code)
        task_fail_native(&self->task, answer);
    else
        timeout_start(&self->delay, &self->task.context->timeouts, SWITCH_DELAY_MS, switch_confirm,
                      self);
}

/* It counts as a write, because a repetition that is denied may mean that it has succeeded. */
static void switch_ask(task_t *task, method_t method) {
    encode_method(&task->request.body, method, 0);
    encode_options(&task->request.body);
    task_ask(task, NATIVE_WRITE, switched);
}

static void root_found(void *hint, const native_answer_t *answer) {
    if (answer->code == RPC_KEY_NOT_FOUND)
        task_fail(hint, &failure_no_root_user);
    else if (answer->code)
        task_fail_native(hint, answer);
    else if (!field_number(&answer->fields, "admin"))
        task_fail(hint, &failure_no_root_role);
    else
        switch_ask(hint, METHOD_KEY_ON);
}

static void auth_enable(task_t *task) {
    static const failure_t unsecured = {
        GRPC_FAILED_PRECONDITION,
        "drax: logins would protect nothing while Drax's own ports are open; "
        "start the nodes with DRAX_KEY=FILE, run drax-cli key on --keep-logins, and try again"};
    const admin_task_t *self = (admin_task_t *) task;
    if (self->logged_in) {
        switch_confirm(task);
    } else if (!self->guest) {
        task_fail(task, &unsecured);
    } else if (admin_encode(task, METHOD_USER_GET, 1, ROLE_ROOT)) {
        encode_options(&task->request.body);
        task_ask(task, NATIVE_REPEATABLE, root_found);
    }
}

static void auth_disable(task_t *task) {
    if (((admin_task_t *) task)->logged_in)
        switch_ask(task, METHOD_ETCD_LOGINS_OFF);
    else
        switch_confirm(task);
}

ADMIN_SERVICE(auth_enable, auth_enable, false);
ADMIN_SERVICE(auth_disable, auth_disable, false);

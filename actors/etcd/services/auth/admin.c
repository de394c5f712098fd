/* admin.c: see admin.h. */
#include "actors/etcd/services/auth/admin.h"

#include <stdlib.h>

static admin_task_t *admin_of(task_t *task) {
    return (admin_task_t *) task;
}

static void caller_found(void *hint, const native_answer_t *answer) {
    admin_task_t *self = hint;
    self->logged_in = rpc_name_valid(field_bytes(&answer->fields, "name"));
    self->guest = field_is(&answer->fields, "name", SENDER_NAME_GUEST);
    if (answer->code)
        task_fail_native(&self->task, answer);
    else if (!field_number(&answer->fields, "admin"))
        task_fail(&self->task, &failure_permission_denied);
    else
        self->proceed(&self->task);
}

void admin_begin(task_t *task, void (*proceed)(task_t *task), bool of_role) {
    admin_of(task)->proceed = proceed;
    admin_of(task)->of_role = of_role;
    encode_method(&task->request.body, METHOD_WHOAMI, 0);
    encode_options(&task->request.body);
    task_ask(task, NATIVE_REPEATABLE, caller_found);
}

void admin_release(task_t *task) {
    hasher_cancel(task->context->hasher, &admin_of(task)->hashing);
    timeout_stop(&admin_of(task)->delay);
    buffer_free(&admin_of(task)->names);
}

bool admin_encode(task_t *task, method_t method, size_t positional, const char *name) {
    bool of_role = admin_of(task)->of_role;
    bool adds = method == METHOD_USER_ADD || method == METHOD_ROLE_ADD;
    if (adds && !name[0]) {
        task_fail(task, of_role ? &failure_role_empty : &failure_no_login);
        return false;
    }
    if (!adds && !(of_role ? rpc_role_valid : rpc_name_valid)(slice_of_text(name))) {
        task_fail(task, of_role ? &failure_role_not_found : &failure_user_not_found);
        return false;
    }
    encode_method(&task->request.body, method, positional);
    pack_str(&task->request.body.bytes, name);
    return true;
}

void admin_fail(task_t *task, const native_answer_t *answer) {
    bool of_role = admin_of(task)->of_role;
    if (answer->reason == REASON_NO_ROLE)
        task_fail(task, &failure_role_not_found);
    else if (answer->reason == REASON_NOT_GRANTED)
        task_fail(task, of_role ? &failure_permission_not_granted : &failure_role_not_granted);
    else if (answer->reason == REASON_PROTECTED)
        task_fail(task, &failure_invalid_management);
    else if (answer->code == RPC_KEY_NOT_FOUND)
        task_fail(task, &failure_user_not_found);
    else if (answer->code == RPC_KEY_EXISTS)
        task_fail(task, of_role ? &failure_role_exists : &failure_user_exists);
    else
        task_fail_native(task, answer);
}

static void written(void *hint, const native_answer_t *answer) {
    if (answer->code)
        admin_fail(hint, answer);
    else
        task_acknowledge(hint, answer);
}

void admin_write(task_t *task) {
    task_ask(task, NATIVE_WRITE, written);
}

void admin_name_write(task_t *task, method_t method, const char *name) {
    if (!admin_encode(task, method, 1, name))
        return;
    encode_options(&task->request.body);
    admin_write(task);
}

/* ---- lists ---- */

static void list_reply(admin_task_t *self, const native_answer_t *answer) {
    char **names =
        self->names.failed ? NULL : (char **) calloc(self->name_count + 1, sizeof *names);
    if (!names) {
        task_fail(&self->task, &failure_no_memory);
        return;
    }
    for (size_t i = 0, at = 0; i < self->name_count; at += strlen(names[i++]) + 1)
        names[i] = (char *) self->names.data + at;
    Etcd__ResponseHeader header = task_header(&self->task, &answer->fields);
    Etcd__UsersResponse users = ETCD__USERS_RESPONSE__INIT;
    Etcd__RolesResponse roles = ETCD__ROLES_RESPONSE__INIT;
    users.header = roles.header = &header;
    users.users = roles.roles = names;
    users.n_users = roles.n_roles = self->name_count;
    task_reply(&self->task, self->of_role ? &roles.base : &users.base);
    free((void *) names);
}

static void page_ask(admin_task_t *self, slice_t after);

static void page_answered(void *hint, const native_answer_t *answer) {
    admin_task_t *self = hint;
    if (answer->code) {
        admin_fail(&self->task, answer);
        return;
    }
    elements_t page = field_elements(&answer->fields, self->of_role ? "roles" : "users");
    slice_t name = {NULL, 0};
    for (fields_t each; elements_next_map(&page, &each); self->name_count++) {
        name = field_bytes(&each, "name");
        buffer_append(&self->names, name.data, name.size);
        buffer_append(&self->names, "", 1);
    }
    if (!task_hold(&self->task, &self->names_bytes, self->names.capacity))
        return;
    if (name.size && field_number(&answer->fields, "more"))
        page_ask(self, name);
    else
        list_reply(self, answer);
}

static void page_ask(admin_task_t *self, slice_t after) {
    encoder_t *body = &self->task.request.body;
    encode_method(body, self->of_role ? METHOD_ROLE_LIST : METHOD_USER_LIST, 0);
    encode_options(body);
    encode_option(body, "after");
    pack_bin(&body->bytes, after.data, after.size);
    task_ask(&self->task, NATIVE_REPEATABLE, page_answered);
}

void admin_list(task_t *task) {
    page_ask(admin_of(task), slice_of_text(""));
}

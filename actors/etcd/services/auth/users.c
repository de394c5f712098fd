/* users.c: the Auth methods that manage users. The role root is the flag `admin` of a Drax user. */
#include <openssl/evp.h>
#include <stdio.h>

#include "actors/etcd/services/auth/admin.h"
#include "broker/base/web_user.h"

#define HASH_BASE64_BYTES 80u /* of LIMIT_PASSWORD_HASH_BYTES */

/* While authentication is enabled, etcd keeps the role root on the user of the same name. */
static bool root_protected(const task_t *task, const char *user) {
    return ((const admin_task_t *) task)->logged_in && strcmp(user, ROLE_ROOT) == 0;
}

/* ---- UserAdd and UserChangePassword ---- */

/* Completes the request that the task has begun. `hash` is empty for no password. */
static void password_write(task_t *task, slice_t hash) {
    encode_options(&task->request.body);
    if (hash.size) {
        encode_option(&task->request.body, "password_hash");
        pack_bin(&task->request.body.bytes, hash.data, hash.size);
    }
    admin_write(task);
}

static void password_hashed(void *hint, hashing_outcome_t outcome, const char *hash) {
    static const failure_t no_bcrypt = {GRPC_INTERNAL,
                                        "drax: libcrypt cannot compute a bcrypt hash"};
    if (outcome == HASHING_DONE)
        password_write(hint, slice_of_text(hash));
    else
        task_fail(hint, outcome == HASHING_REFUSED ? &failure_too_many_requests : &no_bcrypt);
}

/* `hashed` is a hash in base64, which takes precedence. */
static void password_set(task_t *task, const char *password, const char *hashed) {
    static const failure_t no_hash = {GRPC_INVALID_ARGUMENT,
                                      "drax: hashedPassword must be a bcrypt hash in base64"};
    uint8_t hash[LIMIT_PASSWORD_HASH_BYTES];
    if (strlen(hashed) == HASH_BASE64_BYTES &&
        EVP_DecodeBlock(hash, (const uint8_t *) hashed, HASH_BASE64_BYTES) == sizeof hash)
        password_write(task, (slice_t){hash, sizeof hash});
    else if (hashed[0])
        task_fail(task, &no_hash);
    else if (!password[0])
        password_write(task, (slice_t){NULL, 0});
    else if (strlen(password) > BCRYPT_PASSWORD_MAX)
        task_fail(task, &failure_password_too_long);
    else
        task_hash(task, password, NULL, password_hashed, &((admin_task_t *) task)->hashing);
}

static void user_add(task_t *task) {
    const Etcd__UserAddRequest *request = task->message;
    bool none = request->options && request->options->no_password;
    if (admin_encode(task, METHOD_USER_ADD, 1, request->name))
        password_set(task, none ? "" : request->password, none ? "" : request->hashedpassword);
}

static void user_change_password(task_t *task) {
    const Etcd__UserPasswordRequest *request = task->message;
    if (admin_encode(task, METHOD_USER_PASSWORD, 1, request->name))
        password_set(task, request->password, request->hashedpassword);
}

ADMIN_SERVICE(user_add, user_add, false);
ADMIN_SERVICE(user_change_password, user_change_password, false);

/* ---- UserDelete, UserGrantRole and UserRevokeRole ---- */

static void user_delete(task_t *task) {
    const Etcd__NameRequest *request = task->message;
    if (root_protected(task, request->name))
        task_fail(task, &failure_invalid_management);
    else
        admin_name_write(task, METHOD_USER_REMOVE, request->name);
}

static void role_change(task_t *task, method_t method, const char *user, const char *role) {
    encoder_t *body = &task->request.body;
    if (!admin_encode(task, method, 1, user))
        return;
    if (!rpc_role_valid(slice_of_text(role))) {
        task_fail(task, method == METHOD_USER_GRANT ? &failure_role_not_found
                                                    : &failure_role_not_granted);
        return;
    }
    encode_options(body);
    encode_option(body, "roles");
    pack_array(&body->bytes, 1);
    pack_str(&body->bytes, role);
    admin_write(task);
}

/* The web UI ignores the roles of WEB_USER, but the role root is the same as --admin. */
static void user_grant_role(task_t *task) {
    static const failure_t publishes = {GRPC_FAILED_PRECONDITION, "drax: " WEB_USER_DANGER};
    const Etcd__UserGrantRequest *request = task->message;
    if (web_role_publishes(slice_of_text(request->user), slice_of_text(request->role)))
        task_fail(task, &publishes);
    else
        role_change(task, METHOD_USER_GRANT, request->user, request->role);
}

static void user_revoke_role(task_t *task) {
    const Etcd__UserRevokeRequest *request = task->message;
    if (root_protected(task, request->name) && strcmp(request->role, ROLE_ROOT) == 0)
        task_fail(task, &failure_invalid_management);
    else
        role_change(task, METHOD_USER_REVOKE, request->name, request->role);
}

ADMIN_SERVICE(user_delete, user_delete, false);
ADMIN_SERVICE(user_grant_role, user_grant_role, false);
ADMIN_SERVICE(user_revoke_role, user_revoke_role, false);

/* ---- UserGet and UserList ---- */

static void user_found(void *hint, const native_answer_t *answer) {
    static char root[] = ROLE_ROOT;
    char texts[LIMIT_USER_ROLES][LIMIT_ROLE_NAME_BYTES + 1], *names[LIMIT_USER_ROLES + 1];
    task_t *task = hint;
    if (answer->code) {
        admin_fail(task, answer);
        return;
    }
    Etcd__ResponseHeader header = task_header(task, &answer->fields);
    Etcd__RolesResponse response = ETCD__ROLES_RESPONSE__INIT;
    response.header = &header;
    response.roles = names;
    elements_t roles = field_elements(&answer->fields, "roles");
    bool root_pending = field_number(&answer->fields, "admin"); /* etcd sorts the names */
    for (size_t i = 0; roles.count && i < LIMIT_USER_ROLES; i++) {
        slice_t role = elements_next_bytes(&roles);
        snprintf(texts[i], sizeof texts[i], "%.*s", (int) role.size, (const char *) role.data);
        if (root_pending && strcmp(root, texts[i]) < 0) {
            names[response.n_roles++] = root;
            root_pending = false;
        }
        names[response.n_roles++] = texts[i];
    }
    if (root_pending)
        names[response.n_roles++] = root;
    task_reply(task, &response.base);
}

/* A user may get itself. */
static void caller_found(void *hint, const native_answer_t *answer) {
    task_t *task = hint;
    const char *name = ((const Etcd__NameRequest *) task->message)->name;
    if (answer->code ||
        (rpc_name_valid(slice_of_text(name)) && field_is(&answer->fields, "name", name))) {
        user_found(task, answer);
    } else if (!field_number(&answer->fields, "admin")) {
        task_fail(task, &failure_permission_denied);
    } else if (admin_encode(task, METHOD_USER_GET, 1, name)) {
        encode_options(&task->request.body);
        task_ask(task, NATIVE_REPEATABLE, user_found);
    }
}

static void user_get_begin(task_t *task) {
    encode_method(&task->request.body, METHOD_WHOAMI, 0);
    encode_options(&task->request.body);
    task_ask(task, NATIVE_REPEATABLE, caller_found);
}

const service_t user_get_service = {.size = sizeof(admin_task_t), .request = user_get_begin};

ADMIN_SERVICE(user_list, admin_list, false);

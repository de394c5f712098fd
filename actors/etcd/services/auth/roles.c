/* roles.c: the Auth methods that manage roles. */
#include "actors/etcd/services/auth/admin.h"
#include "actors/etcd/services/kv/pairs.h"
#include "broker/pack/unpack.h"

/* etcd writes a missing bound of a range as one zero byte. */
static uint8_t no_bound[1];

static bool is_endless(ProtobufCBinaryData end) {
    return slice_compare(slice_of(end), (slice_t){no_bound, sizeof no_bound}) == 0;
}

/* ---- RoleAdd and RoleDelete ---- */

static void role_add(task_t *task) {
    admin_name_write(task, METHOD_ROLE_ADD, ((const Etcd__NameRequest *) task->message)->name);
}

static void role_delete(task_t *task) {
    admin_name_write(task, METHOD_ROLE_REMOVE, ((const Etcd__RoleRequest *) task->message)->role);
}

ADMIN_SERVICE(role_add, role_add, true);
ADMIN_SERVICE(role_delete, role_delete, true);

/* ---- RoleGrantPermission and RoleRevokePermission ---- */

/* Writes the bounds as they are. encode_span would shorten long ones, and so change the right. */
static void range_encode(encoder_t *body, ProtobufCBinaryData key, ProtobufCBinaryData end) {
    pack_bin(&body->bytes, key.data, key.len);
    if (end.len)
        pack_bin(&body->bytes, end.data, is_endless(end) ? 0 : end.len);
    else
        pack_bool(&body->bytes, false);
    encode_options(body);
}

static bool range_valid(ProtobufCBinaryData key, ProtobufCBinaryData end) {
    return key.len &&
           (!end.len || is_endless(end) || slice_compare(slice_of(key), slice_of(end)) < 0);
}

static void role_grant_permission(task_t *task) {
    const Etcd__RoleGrantRequest *request = task->message;
    const Etcd__Permission *permission = request->perm;
    encoder_t *body = &task->request.body;
    if (!permission) {
        task_fail(task, &failure_permission_missing);
    } else if (!range_valid(permission->key, permission->range_end)) {
        task_fail(task, &failure_invalid_management);
    } else if (admin_encode(task, METHOD_ROLE_GRANT, 3, request->name)) {
        range_encode(body, permission->key, permission->range_end);
        encode_option(body, "right");
        pack_str(&body->bytes,
                 rpc_right_name(permission->permtype != ETCD__PERMISSION__TYPE__WRITE,
                                permission->permtype != ETCD__PERMISSION__TYPE__READ));
        admin_write(task);
    }
}

static void role_revoke_permission(task_t *task) {
    const Etcd__RoleRevokeRequest *request = task->message;
    if (!request->key.len) {
        task_fail(task, &failure_permission_not_granted);
    } else if (admin_encode(task, METHOD_ROLE_REVOKE, 3, request->role)) {
        range_encode(&task->request.body, request->key, request->range_end);
        admin_write(task);
    }
}

ADMIN_SERVICE(role_grant_permission, role_grant_permission, true);
ADMIN_SERVICE(role_revoke_permission, role_revoke_permission, true);

/* ---- RoleGet and RoleList ---- */

static ProtobufCBinaryData bound_of(slice_t bound) {
    if (!bound.size)
        return (ProtobufCBinaryData){sizeof no_bound, no_bound};
    return (ProtobufCBinaryData){bound.size, (uint8_t *) bound.data};
}

static Etcd__Permission permission_of(const fields_t *grant) {
    Etcd__Permission permission = ETCD__PERMISSION__INIT;
    slice_t encoded = field_value(grant, "end");
    item_t end;
    permission.key = bound_of(field_bytes(grant, "start"));
    if (unpack_item(&encoded, &end) == 0 && end.type != ITEM_BOOL)
        permission.range_end = bound_of(end.bytes);
    if (field_is(grant, "right", rpc_right_name(true, true)))
        permission.permtype = ETCD__PERMISSION__TYPE__READWRITE;
    else if (field_is(grant, "right", rpc_right_name(false, true)))
        permission.permtype = ETCD__PERMISSION__TYPE__WRITE;
    return permission;
}

static void role_found(void *hint, const native_answer_t *answer) {
    Etcd__Permission permissions[LIMIT_ROLE_GRANTS], *pointers[LIMIT_ROLE_GRANTS];
    task_t *task = hint;
    if (answer->code) {
        admin_fail(task, answer);
        return;
    }
    Etcd__ResponseHeader header = task_header(task, &answer->fields);
    Etcd__RoleGetResponse response = ETCD__ROLE_GET_RESPONSE__INIT;
    response.header = &header;
    response.perm = pointers;
    if (field_is(&answer->fields, "name", ROLE_ROOT)) {
        etcd__permission__init(&permissions[0]);
        permissions[0].permtype = ETCD__PERMISSION__TYPE__READWRITE;
        permissions[0].range_end = bound_of((slice_t){NULL, 0});
        response.n_perm = 1;
    } else {
        elements_t grants = field_elements(&answer->fields, "grants");
        for (fields_t grant;
             response.n_perm < LIMIT_ROLE_GRANTS && elements_next_map(&grants, &grant);)
            permissions[response.n_perm++] = permission_of(&grant);
    }
    for (size_t i = 0; i < response.n_perm; i++)
        pointers[i] = &permissions[i];
    task_reply(task, &response.base);
}

/* The state lets a user get its own roles. */
static void role_get(task_t *task) {
    if (!admin_encode(task, METHOD_ROLE_GET, 1, ((const Etcd__RoleRequest *) task->message)->role))
        return;
    encode_options(&task->request.body);
    task_ask(task, NATIVE_REPEATABLE, role_found);
}

static void role_get_begin(task_t *task) {
    ((admin_task_t *) task)->of_role = true;
    if (rpc_role_valid(slice_of_text(((const Etcd__RoleRequest *) task->message)->role)))
        role_get(task);
    else /* only an administrator is told that it does not exist */
        admin_begin(task, role_get, true);
}

const service_t role_get_service = {.size = sizeof(admin_task_t), .request = role_get_begin};

ADMIN_SERVICE(role_list, admin_list, true);

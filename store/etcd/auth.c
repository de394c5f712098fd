/* auth.c: see auth.h. */
#include "store/etcd/auth.h"

#include <stdlib.h>

#include "broker/base/web_user.h"
#include "broker/rpc/rpc.h"

/* The ids below this one are those of nobody and of the cluster's operator. */
#define USER_FIRST_ID 2U

/* The fields of User, UserAddOptions, Role and Permission, and the values of its type. */
enum { USER_NAME = 1, USER_PASSWORD, USER_ROLES, USER_OPTIONS };
enum { OPTIONS_NO_PASSWORD = 1 };
enum { ROLE_NAME = 1, ROLE_PERMISSIONS };
enum { PERMISSION_TYPE = 1, PERMISSION_KEY, PERMISSION_END };
enum { TYPE_READ, TYPE_WRITE, TYPE_READ_WRITE };

/* Adds a grant to the others, and returns their number. Two for one range become one. */
static size_t grants_merge(buffer_t *grants, range_grant_t added) {
    slice_t rest = slice_of_buffer(grants);
    buffer_t merged = {.failed = grants->failed};
    for (range_grant_t old; range_grant_next(&rest, &old);) {
        added.read |= old.read && range_grant_compare(&old, &added) == 0;
        added.write |= old.write && range_grant_compare(&old, &added) == 0;
    }
    size_t count = role_put(slice_of_buffer(grants), &added, &merged);
    buffer_free(grants);
    *grants = merged;
    return count;
}

/* ---- from etcd ---- */

static int refuse(conversion_t *conversion, const char *kind, slice_t name, const char *why) {
    return conversion_fail(conversion, DRAX_ETOOLARGE,
                           "Drax cannot store the %s '%s', because %s; change that in etcd, and "
                           "save a new snapshot",
                           kind, conversion_show(name).text, why);
}

static int name_refuse(conversion_t *conversion, const char *kind, slice_t name) {
    return refuse(conversion, kind, name,
                  "its name is too long, begins with @, or is not printable UTF-8");
}

static slice_t password_read(const conversion_t *conversion, slice_t name, slice_t message) {
    slice_t hash = protobuf_bytes(message, USER_PASSWORD);
    if (!hash.size || protobuf_number(protobuf_bytes(message, USER_OPTIONS), OPTIONS_NO_PASSWORD))
        return (slice_t){NULL, 0};
    if (rpc_password_hash_valid(hash))
        return hash;
    conversion_warn(conversion,
                    "the user '%s' gets no password, because its hash is not bcrypt with a cost "
                    "of 4 to 16",
                    conversion_show(name).text);
    return (slice_t){NULL, 0};
}

int etcd_user_read(conversion_t *conversion, slice_t name, slice_t message, size_t number,
                   record_key_t *key, buffer_t *out) {
    if (!protobuf_valid(message))
        return conversion_damaged(conversion, "a user is invalid");
    if (!rpc_name_valid(name))
        return name_refuse(conversion, "user", name);
    if (number >= LIMIT_USERS)
        return refuse(conversion, "user", name, "there are more than 2048 users");
    principal_t user = {.id = USER_FIRST_ID + number,
                        .name = name,
                        .password = password_read(conversion, name, message)};
    for (slice_t role; protobuf_next(&message, USER_ROLES, &role);) {
        if (web_role_publishes(name, role)) {
            conversion_warn(conversion, "the user '%s' loses the role root, because %s", WEB_USER,
                            WEB_USER_DANGER);
            continue;
        }
        if (!rpc_role_valid(role))
            return name_refuse(conversion, "role", role);
        if (!principal_role_add(&user, role))
            return refuse(conversion, "user", name, "it has more than 64 roles");
    }
    record_key_principal(key, name);
    principal_write(&user, out);
    return out->failed ? DRAX_ENOMEM : 0;
}

static range_grant_t grant_of_etcd(slice_t key, slice_t range_end, unsigned type) {
    bool endless = range_end.size == 1 && range_end.data[0] == 0;
    return (range_grant_t){.start = key,
                           .end = {range_end.data, endless ? 0 : range_end.size},
                           .single = !range_end.size,
                           .read = type == TYPE_READ || type == TYPE_READ_WRITE,
                           .write = type == TYPE_WRITE || type == TYPE_READ_WRITE};
}

int etcd_role_read(conversion_t *conversion, slice_t name, slice_t message, size_t number,
                   record_key_t *key, buffer_t *out) {
    if (!protobuf_valid(message))
        return conversion_damaged(conversion, "a role is invalid");
    if (!rpc_role_valid(name))
        return name_refuse(conversion, "role", name);
    if (number >= LIMIT_ROLES)
        return refuse(conversion, "role", name, "there are more than 4096 roles");
    for (slice_t permission; protobuf_next(&message, ROLE_PERMISSIONS, &permission);) {
        uint64_t type = protobuf_number(permission, PERMISSION_TYPE);
        if (!protobuf_valid(permission))
            return conversion_damaged(conversion, "a role is invalid");
        slice_t first = protobuf_bytes(permission, PERMISSION_KEY);
        if (type > TYPE_READ_WRITE || !first.size)
            continue; /* it allows nothing in etcd either, and nor does an empty range */
        range_grant_t grant =
            grant_of_etcd(first, protobuf_bytes(permission, PERMISSION_END), (unsigned) type);
        if (grant.start.size > LIMIT_PERMIT_BYTES || grant.end.size > LIMIT_PERMIT_BYTES)
            return refuse(conversion, "role", name, "a permission has a key of over 1024 bytes");
        if (range_grant_valid(&grant) && grants_merge(out, grant) > LIMIT_ROLE_GRANTS)
            return refuse(conversion, "role", name, "it has more than 256 permissions");
    }
    record_key_role(key, name);
    return out->failed ? DRAX_ENOMEM : 0;
}

/* ---- to etcd ---- */

static void slice_add(protobuf_t *out, unsigned field, slice_t bytes) {
    if (bytes.size)
        protobuf_bytes_add(out, field, bytes.data, bytes.size);
}

static int name_compare(const void *a, const void *b) {
    return slice_compare(*(const slice_t *) a, *(const slice_t *) b);
}

void etcd_user_write(const principal_t *user, slice_t own_role, protobuf_t *out) {
    const uint8_t options[] = {OPTIONS_NO_PASSWORD << 3, !user->password.size};
    slice_t roles[LIMIT_USER_ROLES + 2];
    size_t count = user->role_count;
    memcpy(roles, user->roles, count * sizeof *roles);
    if (user->admin)
        roles[count++] = slice_of_text(ROLE_ROOT);
    if (own_role.size)
        roles[count++] = own_role;
    qsort(roles, count, sizeof *roles, name_compare); /* etcd searches them by bisection */
    slice_add(out, USER_NAME, user->name);
    slice_add(out, USER_PASSWORD, user->password);
    for (size_t i = 0; i < count; i++)
        slice_add(out, USER_ROLES, roles[i]);
    slice_add(out, USER_OPTIONS, (slice_t){options, sizeof options});
}

void etcd_role_write(slice_t name, slice_t grants, protobuf_t *out) {
    const slice_t zero = {(const uint8_t *) "", 1};
    protobuf_t permission = {0};
    slice_add(out, ROLE_NAME, name);
    for (range_grant_t grant; range_grant_next(&grants, &grant);) {
        unsigned type = grant.read ? TYPE_READ_WRITE : TYPE_WRITE;
        permission.size = 0;
        protobuf_number_add(&permission, PERMISSION_TYPE, grant.write ? type : TYPE_READ);
        slice_add(&permission, PERMISSION_KEY, grant.start.size ? grant.start : zero);
        slice_add(&permission, PERMISSION_END, grant.single || grant.end.size ? grant.end : zero);
        slice_add(out, ROLE_PERMISSIONS, slice_of_message(&permission));
    }
    out->failed |= permission.failed;
    free(permission.data);
}

static int grant_gather(void *grants, const range_grant_t *grant) {
    (void) grants_merge(grants, *grant);
    return 0;
}

void etcd_own_grants_write(const principal_t *user, buffer_t *out) {
    (void) principal_grants_each(user, grant_gather, out);
}

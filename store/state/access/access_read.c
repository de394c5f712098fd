/* access_read.c: the methods that report users and roles.
 *
 *   user   = {name, admin, compact?, backup?, password?, roles?: [name ...], keys: [digits ...],
 *             grants: [grant ...]}
 *   grant  = {directory | prefix, right: "read" | "write"}
 *   role   = {name, grants: [permit ...]}
 *   permit = {start, end: key | "" | false, right: "read" | "write" | "write_only"}
 *
 * The optional fields are left out if they are false or empty, because a stored response must be
 * the same as in earlier releases.
 */
#include "store/state/internal.h"

static void right_pack(buffer_t *out, const right_t *right) {
    pack_map(out, 2);
    pack_str(out, right->prefix ? "prefix" : "directory");
    if (right->path.size)
        pack_key(out, right->path.data, right->path.size);
    else
        pack_str(out, "/");
    pack_str(out, "right");
    pack_str(out, right->write ? "write" : "read");
}

/* The caller packs `more` further fields. */
static void user_pack(buffer_t *out, const principal_t *principal, size_t more) {
    bool password = principal->password.size != 0, roles = principal->role_count != 0;
    pack_map(out, more + 4 + principal->compact + principal->backup + password + roles);
    pack_str(out, "name");
    if (principal->name.size)
        pack_key(out, principal->name.data, principal->name.size);
    else
        pack_nil(out);
    pack_str(out, "admin");
    pack_bool(out, principal->admin);
    if (principal->compact) {
        pack_str(out, "compact");
        pack_bool(out, true);
    }
    if (principal->backup) {
        pack_str(out, "backup");
        pack_bool(out, true);
    }
    if (password) {
        pack_str(out, "password");
        pack_bool(out, true);
    }
    if (roles) {
        pack_str(out, "roles");
        pack_array(out, principal->role_count);
    }
    for (size_t i = 0; i < principal->role_count; i++)
        pack_key(out, principal->roles[i].data, principal->roles[i].size);
    pack_str(out, "keys");
    pack_array(out, principal->key_count);
    for (size_t i = 0; i < principal->key_count; i++)
        pack_str(out, curve_hex(&principal->keys[i]).text);
    pack_str(out, "grants");
    pack_array(out, principal->right_count);
    for (size_t i = 0; i < principal->right_count; i++)
        right_pack(out, &principal->rights[i]);
}

void access_pack(buffer_t *out, const principal_t *principal) {
    user_pack(out, principal, 0);
}

/* The response with the `count` elements in self->pairs. */
static int page_answer(state_t *self, const char *name, size_t count, bool more, buffer_t *out) {
    rpc_success(out);
    pack_map(out, 2);
    pack_str(out, name);
    pack_array(out, count);
    buffer_append(out, self->pairs.data, self->pairs.size);
    pack_str(out, "more");
    pack_bool(out, more);
    return self->pairs.failed ? DRAX_ENOMEM : 0;
}

int user_list_answer(state_t *self, const request_t *request, uint64_t time_ms, buffer_t *out) {
    (void) time_ms;
    const principal_t *next = principals_after(&self->principals, request->after);
    size_t count = 0;
    buffer_reset(&self->pairs);
    for (; next && self->pairs.size < LIMIT_PAGE_BYTES; count++) {
        access_pack(&self->pairs, next);
        next = principals_after(&self->principals, next->name);
    }
    return page_answer(self, "users", count, next != NULL, out);
}

static int principal_answer(const principal_t *found, buffer_t *out) {
    if (found) {
        rpc_success(out);
        access_pack(out, found);
    } else {
        rpc_failure(out, RPC_KEY_NOT_FOUND, ACCESS_NOBODY_TEXT);
    }
    return 0;
}

int whoami_answer(state_t *self, const request_t *request, uint64_t time_ms, buffer_t *out) {
    (void) time_ms;
    return principal_answer(principals_find(&self->principals, &request->sender), out);
}

int user_get_answer(state_t *self, const request_t *request, uint64_t time_ms, buffer_t *out) {
    (void) time_ms;
    const principal_t *user = principals_named(&self->principals, request->key);
    if (!user || !user->password.size || !request->full)
        return principal_answer(user, out);
    const curve_key_t key = principal_password_key(user);
    rpc_success(out);
    user_pack(out, user, 2);
    pack_str(out, "password_hash");
    pack_key(out, user->password.data, user->password.size);
    pack_str(out, "password_key");
    pack_str(out, curve_hex(&key).text);
    return 0;
}

/* ---- roles ---- */

static void permit_pack(buffer_t *out, const permit_t *permit) {
    pack_map(out, 3);
    pack_str(out, "start");
    pack_key(out, permit->start.data, permit->start.size);
    pack_str(out, "end");
    if (permit->single)
        pack_bool(out, false);
    else
        pack_key(out, permit->end.data, permit->end.size);
    pack_str(out, "right");
    pack_str(out, rpc_right_name(permit->read, permit->write));
}

static void role_pack(buffer_t *out, const role_t *role) {
    slice_t rest = role->permits;
    pack_map(out, 2);
    pack_str(out, "name");
    pack_key(out, role->name.data, role->name.size);
    pack_str(out, "grants");
    pack_array(out, role->permit_count);
    for (permit_t permit; permit_next(&rest, &permit);)
        permit_pack(out, &permit);
}

int role_get_answer(state_t *self, const request_t *request, uint64_t time_ms, buffer_t *out) {
    (void) time_ms;
    const role_t *role = roles_named(&self->principals.roles, request->role);
    if (role) {
        rpc_success(out);
        role_pack(out, role);
    } else {
        rpc_failure_because(out, RPC_KEY_NOT_FOUND, REASON_NO_ROLE, ACCESS_NO_ROLE_TEXT);
    }
    return 0;
}

int role_list_answer(state_t *self, const request_t *request, uint64_t time_ms, buffer_t *out) {
    (void) time_ms;
    const role_t *next = roles_after(&self->principals.roles, request->after);
    size_t count = 0;
    buffer_reset(&self->pairs);
    for (; next && self->pairs.size < LIMIT_PAGE_BYTES; count++) {
        role_pack(&self->pairs, next);
        next = roles_after(&self->principals.roles, next->name);
    }
    return page_answer(self, "roles", count, next != NULL, out);
}

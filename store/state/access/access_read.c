/* access_read.c: the methods that report users and roles.
 *
 *   user   = {name, admin, compact?, backup?, password?, roles?: [name ...], keys: [digits ...],
 *             grants: [grant ...]}
 *   grant  = {directory | prefix, right: "read" | "write"}
 *   role   = {name, grants: [range ...]}
 *   range  = {start, end: key | "" | false, right: "read" | "write" | "write_only"}
 *
 * The optional fields are left out if they are false or empty, because a stored response must be
 * the same as in earlier releases.
 */
#include "store/state/internal.h"

static void right_pack(buffer_t *out, const right_t *right) {
    slice_t path = right->path.size ? right->path : slice_of_text("/");
    map_t map = map_begin(out);
    pack_key(map_entry(&map, right->prefix ? "prefix" : "directory"), path.data, path.size);
    map_str(&map, "right", right->write ? "write" : "read");
}

static void user_fields_pack(map_t *map, const principal_t *principal) {
    buffer_t *out = map_entry(map, "name");
    if (principal->name.size)
        pack_key(out, principal->name.data, principal->name.size);
    else
        pack_nil(out);
    map_bool(map, "admin", principal->admin);
    if (principal->compact)
        map_bool(map, "compact", true);
    if (principal->backup)
        map_bool(map, "backup", true);
    if (principal->password.size)
        map_bool(map, "password", true);
    if (principal->role_count)
        pack_array(map_entry(map, "roles"), principal->role_count);
    for (size_t i = 0; i < principal->role_count; i++)
        pack_key(out, principal->roles[i].data, principal->roles[i].size);
    pack_array(map_entry(map, "keys"), principal->key_count);
    for (size_t i = 0; i < principal->key_count; i++)
        pack_str(out, curve_hex(&principal->keys[i]).text);
    pack_array(map_entry(map, "grants"), principal->right_count);
    for (size_t i = 0; i < principal->right_count; i++)
        right_pack(out, &principal->rights[i]);
}

void access_pack(buffer_t *out, const principal_t *principal) {
    map_t map = map_begin(out);
    user_fields_pack(&map, principal);
}

/* The response with the `count` elements in self->pairs. */
static int page_answer(state_t *self, const char *name, size_t count, bool more, buffer_t *out) {
    rpc_success(out);
    map_t map = map_begin(out);
    pack_array(map_entry(&map, name), count);
    buffer_append(out, self->pairs.data, self->pairs.size);
    map_bool(&map, "more", more);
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
    map_t map = map_begin(out);
    user_fields_pack(&map, user);
    pack_key(map_entry(&map, "password_hash"), user->password.data, user->password.size);
    map_str(&map, "password_key", curve_hex(&key).text);
    return 0;
}

/* ---- roles ---- */

static void grant_pack(buffer_t *out, const range_grant_t *grant) {
    map_t map = map_begin(out);
    pack_key(map_entry(&map, "start"), grant->start.data, grant->start.size);
    if (grant->single)
        map_bool(&map, "end", false);
    else
        pack_key(map_entry(&map, "end"), grant->end.data, grant->end.size);
    map_str(&map, "right", rpc_right_name(grant->read, grant->write));
}

static void role_pack(buffer_t *out, const role_t *role) {
    slice_t rest = role->grants;
    map_t map = map_begin(out);
    pack_key(map_entry(&map, "name"), role->name.data, role->name.size);
    pack_array(map_entry(&map, "grants"), role->grant_count);
    for (range_grant_t grant; range_grant_next(&rest, &grant);)
        grant_pack(out, &grant);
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

/* access_roles.c: the methods that change roles. Like those of access.c, they change no data key.
 *
 * Invariants
 *  1. self->principals.roles matches the role records of the state.
 *  2. No user has a role that does not exist, so a new role with an old name has no users.
 */
#include "store/state/internal.h"

static range_grant_t grant_of(const request_t *request) {
    return (range_grant_t){.start = request->key,
                           .end = request->end,
                           .single = request->single,
                           .read = request->may_read,
                           .write = request->may_write};
}

/* Replaces the role called `name` by one with the grants in self->record, or removes it. */
static int role_store(state_t *self, slice_t name, bool remove) {
    record_key_t key;
    if (self->record.failed)
        return DRAX_ENOMEM;
    record_key_role(&key, name);
    roles_remove(&self->principals.roles, name);
    int rc = access_record_replace(self, &key, remove);
    if (rc || remove)
        return rc;
    return roles_add(&self->principals.roles, record_key(&key), slice_of_buffer(&self->record));
}

static void succeed(state_t *self, const request_t *request, outcome_t *out) {
    rpc_success(&self->outcome);
    map_t map = map_begin(&self->outcome);
    map_uint(&map, "revision", self->meta.revision);
    out->written = true;
    access_audit(self, request);
}

static int absent_refuse(state_t *self, outcome_t *out) {
    return access_refuse(self, RPC_KEY_NOT_FOUND, REASON_NO_ROLE, ACCESS_NO_ROLE_TEXT, out);
}

int role_add_apply(state_t *self, const request_t *request, outcome_t *out) {
    if (roles_named(&self->principals.roles, request->role))
        return access_refuse(self, RPC_KEY_EXISTS, REASON_NONE, "a role of this name exists", out);
    if (self->principals.roles.count >= LIMIT_ROLES)
        return access_refuse(self, RPC_TOO_LARGE, REASON_NONE, "a cluster has at most 4096 roles",
                             out);
    succeed(self, request, out);
    buffer_reset(&self->record);
    return role_store(self, request->role, false);
}

int role_grant_apply(state_t *self, const request_t *request, outcome_t *out) {
    const range_grant_t grant = grant_of(request);
    const role_t *role = roles_named(&self->principals.roles, request->role);
    if (!range_grant_valid(&grant))
        return access_refuse(self, RPC_INVALID_ARGUMENT, REASON_NONE,
                             "the range must not be empty, and its start and end may have up to "
                             "1024 bytes",
                             out);
    if (!role)
        return absent_refuse(self, out);
    buffer_reset(&self->record);
    if (role_put(role->grants, &grant, &self->record) > LIMIT_ROLE_GRANTS)
        return access_refuse(self, RPC_TOO_LARGE, REASON_NONE, "a role has at most 256 grants",
                             out);
    succeed(self, request, out);
    return role_store(self, request->role, false);
}

int role_revoke_apply(state_t *self, const request_t *request, outcome_t *out) {
    const range_grant_t nothing = grant_of(request);
    const role_t *role = roles_named(&self->principals.roles, request->role);
    if (!role)
        return absent_refuse(self, out);
    buffer_reset(&self->record);
    if (role_put(role->grants, &nothing, &self->record) == role->grant_count)
        return access_refuse(self, RPC_INVALID_ARGUMENT, REASON_NOT_GRANTED,
                             "the role has no grant for exactly this range", out);
    succeed(self, request, out);
    return role_store(self, request->role, false);
}

static int holders_change(state_t *self, slice_t role) {
    int rc = 0;
    const principal_t *next = principals_after(&self->principals, (slice_t){NULL, 0});
    while (rc == 0 && next) {
        const principal_t *stored = next;
        next = principals_after(&self->principals, stored->name);
        if (!principal_has_role(stored, role))
            continue;
        principal_t user = *stored;
        principal_role_remove(&user, role);
        rc = access_user_store(self, user.name, &user);
    }
    return rc;
}

int role_remove_apply(state_t *self, const request_t *request, outcome_t *out) {
    if (role_is_root(request->role) && self->meta.config.keyed && !request->sender.guest)
        return access_refuse(self, RPC_INVALID_ARGUMENT, REASON_PROTECTED,
                             "the role root cannot be removed while authentication is enabled",
                             out);
    if (!roles_named(&self->principals.roles, request->role))
        return absent_refuse(self, out);
    succeed(self, request, out);
    int rc = holders_change(self, request->role);
    return rc ? rc : role_store(self, request->role, true);
}

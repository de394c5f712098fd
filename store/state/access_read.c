/* access_read.c: the methods that report users: whoami, user_get and user_list.
 *
 *   user  = {name, admin, compact?, backup?, keys: [digits ...], grants: [grant ...]}
 *   grant = {directory | prefix, right: "read" | "write"}
 *
 * `compact` and `backup` are left out unless they are true, because a stored response must be the
 * same as in earlier releases.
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

void access_pack(buffer_t *out, const principal_t *principal) {
    pack_map(out, 4u + principal->compact + principal->backup);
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
    pack_str(out, "keys");
    pack_array(out, principal->key_count);
    for (size_t i = 0; i < principal->key_count; i++)
        pack_str(out, curve_hex(&principal->keys[i]).text);
    pack_str(out, "grants");
    pack_array(out, principal->right_count);
    for (size_t i = 0; i < principal->right_count; i++)
        right_pack(out, &principal->rights[i]);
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
    rpc_success(out);
    pack_map(out, 2);
    pack_str(out, "users");
    pack_array(out, count);
    buffer_append(out, self->pairs.data, self->pairs.size);
    pack_str(out, "more");
    pack_bool(out, next != NULL);
    return self->pairs.failed ? DRAX_ENOMEM : 0;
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
    return principal_answer(principals_named(&self->principals, request->key), out);
}

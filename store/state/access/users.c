/* users.c: reports the users of the state to the rest of the node. It changes nothing. */
#include "store/state/access/users.h"

#include "broker/message/roster.h"
#include "store/state/internal.h"

uint64_t state_users_digest(const state_t *self) {
    return self->principals.digest;
}

static void user_pack(const principal_t *user, buffer_t *out) {
    curve_key_t keys[LIMIT_USER_KEYS + 1];
    size_t count = user->key_count;
    memcpy(keys, user->keys, count * sizeof *keys);
    if (user->password.size)
        keys[count++] = principal_password_key(user);
    roster_add(out, &(roster_user_t){.id = user->id,
                                     .admin = user->admin,
                                     .name = user->name,
                                     .key_count = count,
                                     .keys = keys});
}

void state_users_pack(state_t *self, buffer_t *out) {
    batch_begin(out, self->principals.count);
    for (const principal_t *user = principals_after(&self->principals, (slice_t){NULL, 0}); user;
         user = principals_after(&self->principals, user->name))
        user_pack(user, out);
}

uint64_t state_user_id(state_t *self, const sender_t *sender) {
    const principal_t *user = principals_find(&self->principals, sender);
    return user && sender->kind == SENDER_USER ? user->id : 0;
}

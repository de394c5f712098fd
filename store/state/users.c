/* users.c: reports the users of the state to the rest of the node. It changes nothing. */
#include "store/state/users.h"

#include "broker/message/roster.h"
#include "store/state/internal.h"

uint64_t state_users_digest(const state_t *self) {
    return self->principals.digest;
}

void state_users_pack(state_t *self, buffer_t *out) {
    batch_begin(out, self->principals.count);
    for (const principal_t *user = principals_after(&self->principals, (slice_t){NULL, 0}); user;
         user = principals_after(&self->principals, user->name))
        roster_add(out, &(roster_user_t){.id = user->id,
                                         .admin = user->admin,
                                         .name = user->name,
                                         .key_count = user->key_count,
                                         .keys = user->keys});
}

uint64_t state_user_id(state_t *self, const sender_t *sender) {
    const principal_t *user = principals_find(&self->principals, sender);
    return user && sender->kind == SENDER_USER ? user->id : 0;
}

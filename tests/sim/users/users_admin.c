/* users_admin.c: with authentication enabled, the last user creates the others' accounts. It
 * revokes permissions and public keys at random times, and usually grants them again soon. */
#include "tests/sim/checks/checks.h"
#include "tests/sim/users/users_internal.h"

#define CHANGES_AT_ONCE 3u

/* With `may` of MAY_NOTHING, the change concerns the account's public key. */
typedef struct edit {
    method_t method;
    scope_t scope;
    may_t may;
    bool compact;
} edit_t;

static slice_t *list_of(request_t *request, edit_t change) {
    if (change.scope >= SCOPE_PREFIX_A)
        return change.may == MAY_WRITE ? &request->write_prefix : &request->read_prefix;
    return change.may == MAY_WRITE ? &request->write : &request->read;
}

static void change_send(user_t *self, unsigned number, edit_t change) {
    const sender_t keyed = account_sender(number), named = account_sender_named(number);
    slice_t path = scope_path(change.scope);
    buffer_t key = {0}, grant = {0};
    request_t request = {.msgid = history_msgid(self->users->history),
                         .method = change.method,
                         .key = sender_identity(&named),
                         .compact = change.compact};
    pack_str(&key, curve_hex(&keyed.key).text);
    pack_key(&grant, path.data, path.size);
    if (change.method != METHOD_USER_REVOKE || (!change.may && !change.compact))
        request.public_keys = (slice_t){key.data, key.size};
    if (change.may)
        *list_of(&request, change) = (slice_t){grant.data, grant.size};
    link_request(&self->links[0], &request, 0);
    buffer_free(&key);
    buffer_free(&grant);
}

void user_admin_act(user_t *self) {
    stream_t *random = &self->users->random;
    const model_t *model = replay_model(checks_replay(world_checks(self->users->world)));
    bool extended = self->users->options.extended;
    if (stream_chance(random, 50))
        link_close(&self->links[0]);
    if (!self->number || self->flight_count >= CHANGES_AT_ONCE || !link_open(&self->links[0]))
        return;
    unsigned number = (unsigned) stream_range(random, 0, self->number);
    scope_t scope = (scope_t) stream_range(random, 0, extended ? SCOPES : SCOPE_PREFIX_A);
    may_t may = (may_t) stream_range(random, MAY_NOTHING, MAY_WRITE + 1);
    uint64_t draw = stream_range(random, 0, 10);
    method_t method = draw < 5 ? METHOD_USER_GRANT : METHOD_USER_REVOKE;
    bool compact = extended && !may && stream_chance(random, 400);
    if (!model_accounts(model)->each[number].exists)
        change_send(self, number, (edit_t){METHOD_USER_ADD, SCOPE_ALL, MAY_WRITE, false});
    else if (draw < 2)
        change_send(self, number, (edit_t){METHOD_USER_GRANT, SCOPE_ALL, MAY_WRITE, false});
    else if (draw < 8)
        change_send(self, number, (edit_t){method, scope, may, compact});
}

/* users_admin.c: with authentication enabled, the last user creates the others' accounts. It
 * revokes permissions and public keys at random times, and usually grants them again soon. */
#include "tests/sim/checks/checks.h"
#include "tests/sim/users/users_internal.h"

#define CHANGES_AT_ONCE 3u

static void change_send(user_t *self, unsigned number, method_t method, char directory, may_t may) {
    const uint8_t name = (uint8_t) ('A' + number);
    const sender_t sender = account_sender(number);
    buffer_t key = {0}, grant = {0};
    request_t request = {
        .msgid = history_msgid(self->users->history), .method = method, .key = {&name, 1}};
    pack_str(&key, curve_hex(&sender.key).text);
    pack_key(&grant, &directory, 1);
    if (method != METHOD_USER_REVOKE || !may)
        request.public_keys = (slice_t){key.data, key.size};
    if (may)
        *(may == MAY_WRITE ? &request.write : &request.read) = (slice_t){grant.data, grant.size};
    link_request(&self->links[0], &request, 0);
    buffer_free(&key);
    buffer_free(&grant);
}

void user_admin_act(user_t *self) {
    stream_t *random = &self->users->random;
    const model_t *model = replay_model(checks_replay(world_checks(self->users->world)));
    if (stream_chance(random, 50))
        link_close(&self->links[0]);
    if (!self->number || self->flight_count >= CHANGES_AT_ONCE || !link_open(&self->links[0]))
        return;
    unsigned number = (unsigned) stream_range(random, 0, self->number);
    char directory = ACCOUNT_DIRECTORIES[stream_range(random, 0, sizeof ACCOUNT_DIRECTORIES - 1)];
    may_t may = (may_t) stream_range(random, MAY_NOTHING, MAY_WRITE + 1);
    uint64_t draw = stream_range(random, 0, 10);
    if (!model_accounts(model)->each[number].exists)
        change_send(self, number, METHOD_USER_ADD, '/', MAY_WRITE);
    else if (draw < 2)
        change_send(self, number, METHOD_USER_GRANT, '/', MAY_WRITE);
    else if (draw < 8)
        change_send(self, number, draw < 5 ? METHOD_USER_GRANT : METHOD_USER_REVOKE, directory,
                    may);
}

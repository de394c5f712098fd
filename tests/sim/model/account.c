/* account.c: see account.h. */
#include "tests/sim/model/account.h"

#include <string.h>

#include "tests/sim/model/model.h"

#define EVERYTHING 0u

static const char directories[] = ACCOUNT_DIRECTORIES;

sender_t account_sender(unsigned number) {
    return (sender_t){.kind = SENDER_USER, .key = {{(uint8_t) number, 1}}};
}

/* ---- changes ---- */

static rpc_code_t grant_take(rights_t *self, size_t directory, may_t lost) {
    bool any = false;
    if (directory != EVERYTHING && self->grants[EVERYTHING] >= lost)
        return RPC_INVALID_ARGUMENT;
    for (size_t i = 0; directories[i]; i++) {
        if (self->grants[i] && (directory == EVERYTHING || i == directory)) {
            self->grants[i] = lost == MAY_WRITE ? MAY_READ : MAY_NOTHING;
            any = true;
        }
    }
    return any ? RPC_OK : RPC_INVALID_ARGUMENT;
}

rpc_code_t accounts_change(accounts_t *self, const request_t *request) {
    rights_t *account = &self->each[request->key.data[0] - 'A'];
    bool gives = request->method != METHOD_USER_REVOKE;
    if (account->exists == (request->method == METHOD_USER_ADD))
        return account->exists ? RPC_KEY_EXISTS : RPC_KEY_NOT_FOUND;
    account->exists = true;
    if (request->public_keys.size && !gives && !account->has_key)
        return RPC_INVALID_ARGUMENT;
    if (request->public_keys.size)
        account->has_key = gives;
    may_t may = request->write.size ? MAY_WRITE : MAY_READ;
    slice_t list = may == MAY_WRITE ? request->write : request->read, name;
    if (!rpc_string_next(&list, &name))
        return RPC_OK;
    size_t directory = (size_t) (strchr(directories, name.data[0]) - directories);
    if (!gives)
        return grant_take(account, directory, may);
    if (account->grants[directory] < may)
        account->grants[directory] = may;
    return RPC_OK;
}

/* ---- rights ---- */

static bool covers(uint8_t letter, const request_t *request) {
    slice_t key = request->key;
    if (!key.size || key.data[0] != letter || (key.size > 1 && key.data[1] != '/'))
        return false;
    bool range = request->method == METHOD_RANGE || request->method == METHOD_DELETE_RANGE ||
                 request->method == METHOD_WATCH_RANGE;
    if (!range || request->single)
        return true;
    const uint8_t first[] = {letter, key.size > 1 ? '/' : 0};
    const uint8_t behind[] = {letter, key.size > 1 ? '/' + 1 : 0};
    return model_compare(request->end, (slice_t){first, sizeof first}) >= 0 &&
           model_compare(request->end, (slice_t){behind, sizeof behind}) <= 0;
}

static may_t needed(method_t method) {
    bool of_lease = method >= METHOD_LEASE_GRANT && method <= METHOD_LEASE_REVOKE;
    if (of_lease || method == METHOD_TXN || method == METHOD_MEMBER_LIST ||
        method_kind(method) == METHOD_KIND_LOCAL)
        return MAY_NOTHING;
    return method_kind(method) == METHOD_KIND_WRITE ? MAY_WRITE : MAY_READ;
}

bool accounts_permit(const accounts_t *self, const sender_t *sender, const request_t *request) {
    if (sender->kind != SENDER_USER)
        return true;
    if (request->method == METHOD_COMPACT) /* no account is an administrator */
        return false;
    const rights_t *account = &self->each[sender->key.bytes[0]];
    for (size_t i = 0; account->has_key && directories[i]; i++)
        if (account->grants[i] >= needed(request->method) &&
            (i == EVERYTHING || covers((uint8_t) directories[i], request)))
            return true;
    return false;
}

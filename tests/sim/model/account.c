/* account.c: see account.h. */
#include "tests/sim/model/account.h"

#include <string.h>

#include "tests/sim/model/model.h"

#define FIRST_NAME 'A'

/* A scope covers the keys from `first` up to `behind` ("" for no bound). A directory also covers
 * the key that equals its path. `inside` has a bit for each scope that lies strictly within it. */
static const struct {
    const char *path, *first, *behind;
    unsigned inside;
} scopes[SCOPES] = {
    [SCOPE_ALL] = {"/", "", "", ~(1u << SCOPE_ALL)},
    [SCOPE_A] = {"a", "a/", "a0", 1u << SCOPE_PREFIX_A_SLASH},
    [SCOPE_N] = {"n", "n/", "n0", 0},
    [SCOPE_PREFIX_A] = {"a", "a", "b", 1u << SCOPE_A | 1u << SCOPE_PREFIX_A_SLASH},
    [SCOPE_PREFIX_A_SLASH] = {"a/", "a/", "a0", 0},
    [SCOPE_PREFIX_FF] = {"\xff", "\xff", "", 0},
};

static slice_t slice_of(const char *text) {
    return (slice_t){(const uint8_t *) text, strlen(text)};
}

slice_t scope_path(scope_t scope) {
    return slice_of(scopes[scope].path);
}

sender_t account_sender(unsigned number) {
    return (sender_t){.kind = SENDER_USER, .key = {{(uint8_t) number, 1}}};
}

sender_t account_sender_named(unsigned number) {
    const uint8_t name = (uint8_t) (FIRST_NAME + number);
    return sender_named((slice_t){&name, 1});
}

/* ---- changes ---- */

static rpc_code_t grant_take(rights_t *self, scope_t scope, may_t lost) {
    bool any = false;
    for (scope_t i = 0; i < SCOPES; i++)
        if ((scopes[i].inside >> scope & 1) && self->grants[i] >= lost)
            return RPC_INVALID_ARGUMENT;
    for (scope_t i = 0; i < SCOPES; i++) {
        if (self->grants[i] && (i == scope || (scopes[scope].inside >> i & 1))) {
            self->grants[i] = lost == MAY_WRITE ? MAY_READ : MAY_NOTHING;
            any = true;
        }
    }
    return any ? RPC_OK : RPC_INVALID_ARGUMENT;
}

/* The scope that the request names, or SCOPES if it names none. */
static scope_t scope_find(const request_t *request, may_t may) {
    slice_t directories = may == MAY_WRITE ? request->write : request->read, path;
    slice_t prefixes = may == MAY_WRITE ? request->write_prefix : request->read_prefix;
    scope_t scope = prefixes.size ? SCOPE_PREFIX_A : SCOPE_ALL;
    if (!rpc_string_next(prefixes.size ? &prefixes : &directories, &path))
        return SCOPES;
    while (model_compare(path, scope_path(scope)) != 0)
        scope++;
    return scope;
}

rpc_code_t accounts_change(accounts_t *self, const request_t *request) {
    rights_t *account = &self->each[request->key.data[0] - FIRST_NAME];
    bool gives = request->method != METHOD_USER_REVOKE;
    if (account->exists == (request->method == METHOD_USER_ADD))
        return account->exists ? RPC_KEY_EXISTS : RPC_KEY_NOT_FOUND;
    account->exists = true;
    if (request->public_keys.size && !gives && !account->has_key)
        return RPC_INVALID_ARGUMENT;
    if (request->public_keys.size)
        account->has_key = gives;
    if (request->compact)
        account->compact = gives;
    may_t may = request->write.size || request->write_prefix.size ? MAY_WRITE : MAY_READ;
    scope_t scope = scope_find(request, may);
    if (scope == SCOPES)
        return RPC_OK;
    if (!gives)
        return grant_take(account, scope, may);
    if (account->grants[scope] < may)
        account->grants[scope] = may;
    return RPC_OK;
}

/* ---- rights ---- */

static bool names_range(const request_t *request) {
    method_t method = request->method;
    return !request->single && (method == METHOD_RANGE || method == METHOD_DELETE_RANGE ||
                                method == METHOD_WATCH_RANGE);
}

static bool names_directory(const request_t *request) {
    method_t method = request->method;
    return method == METHOD_LIST || method == METHOD_DELETE_TREE || method == METHOD_WATCH_TREE;
}

/* Whether the request names the key `path` alone. */
static bool names_only(const request_t *request, slice_t path) {
    const uint8_t next[] = {path.data[0], 0};
    return model_compare(request->key, path) == 0 &&
           (!names_range(request) || model_compare(request->end, (slice_t){next, 2}) == 0);
}

static bool covers(scope_t scope, const request_t *request) {
    slice_t first = slice_of(scopes[scope].first), behind = slice_of(scopes[scope].behind);
    slice_t key = request->key, end = request->end;
    if (scope == SCOPE_ALL || (scope < SCOPE_PREFIX_A && names_only(request, scope_path(scope))))
        return true;
    const uint8_t below[] = {key.size ? key.data[0] : 0, '/'};
    if (names_directory(request) && key.size == 1) /* the others compare like their keys */
        key = (slice_t){below, sizeof below};
    if (model_compare(key, first) < 0 || (behind.size && model_compare(key, behind) >= 0))
        return false;
    if (!names_range(request))
        return true;
    if (!end.size)
        return !behind.size;
    return model_compare(end, first) >= 0 && (!behind.size || model_compare(end, behind) <= 0);
}

static may_t needed(method_t method) {
    bool of_lease = method >= METHOD_LEASE_GRANT && method <= METHOD_LEASE_REVOKE;
    if (of_lease || method == METHOD_TXN || method == METHOD_MEMBER_LIST ||
        method_kind(method) == METHOD_KIND_LOCAL)
        return MAY_NOTHING;
    return method_kind(method) == METHOD_KIND_WRITE ? MAY_WRITE : MAY_READ;
}

/* The sender's account, or NULL if it has none. */
static const rights_t *account_find(const accounts_t *self, const sender_t *sender) {
    bool named = sender->name_size != 0;
    const rights_t *account =
        &self->each[named ? sender->name[0] - FIRST_NAME : sender->key.bytes[0]];
    return (named ? account->exists : account->has_key) ? account : NULL;
}

bool accounts_permit(const accounts_t *self, const sender_t *sender, const request_t *request) {
    if (sender->kind != SENDER_USER)
        return true;
    const rights_t *account = account_find(self, sender);
    method_right_t right = method_right(request->method);
    if (!account || right == METHOD_RIGHT_ADMIN || right == METHOD_RIGHT_BACKUP)
        return false; /* no account has these rights */
    if (request->method == METHOD_COMPACT)
        return account->compact;
    for (scope_t scope = 0; scope < SCOPES; scope++)
        if (account->grants[scope] >= needed(request->method) && covers(scope, request))
            return true;
    return false;
}

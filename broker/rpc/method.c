/* method.c: the rows of methods.h as data. */
#include <assert.h>
#include <string.h>

#include "broker/message/message.h"
#include "broker/rpc/internal.h"

/* The words of each column have their own prefix, so a word in the wrong column is undeclared. */
enum { TXN_NO_TXN, TXN_IN_TXN };
enum { COST_POINT, COST_SCAN };
enum { DISK_RESERVE, DISK_ADDS };

/* clang-format off */
#define UNWRAP(...) __VA_ARGS__
#define COLUMNS(text, since, who, txn, cost, parameters, accepted)                                 \
    .name = (text), .version = (since), .right = METHOD_RIGHT_##who, .in_txn = TXN_##txn,          \
    .scans = COST_##cost, .positional = {UNWRAP parameters}, .options = (accepted)

#define WRITE(number, id, text, handler, since, who, txn, cost, parameters, accepted, disk, what)  \
    [number] = {COLUMNS(text, since, who, txn, cost, parameters, accepted),                        \
                .kind = METHOD_KIND_WRITE, .adds_data = DISK_##disk,                               \
                .result = METHOD_RESULT_##what},
#define OTHER(number, id, text, handler, since, who, txn, cost, parameters, accepted, which)       \
    [number] = {COLUMNS(text, since, who, txn, cost, parameters, accepted),                        \
                .kind = METHOD_KIND_##which},
#define READ_ROW(...) OTHER(__VA_ARGS__, READ)
#define ADMIN_ROW(...) OTHER(__VA_ARGS__, ADMIN)
#define LOCAL_ROW(...) OTHER(__VA_ARGS__, LOCAL)

static const method_spec_t methods[METHOD_END] = {
    METHODS_WRITE(WRITE)
    METHODS_STATE_READ(READ_ROW)
    METHODS_STORAGE_READ(READ_ROW)
    METHODS_ADMIN(ADMIN_ROW)
    METHODS_LOCAL(LOCAL_ROW)
    METHODS_CONNECTION(OTHER)
    [METHOD_UNKNOWN] = {.name = "unknown"},
    [METHOD_EXPIRE] = {.name = "expire", .kind = METHOD_KIND_WRITE,
                       .result = METHOD_RESULT_REVISION},
};

/* If two rows had the same number, its constant would be declared twice, which is an error. */
#define CHECK_ROW(number, id, text, handler, since, ...)                                           \
    enum { NUMBER_IS_TAKEN_##number };                                                             \
    static_assert((number) >= 1 && (number) <= METHOD_ROWS, text " needs the next unused number"); \
    static_assert((since) <= LEVEL_LAST, text " needs a cluster version that exists");
#define CHECK_NO_TXN(number, id, text, handler, since, who, txn, ...)                              \
    static_assert(TXN_##txn == TXN_NO_TXN, "only the state's methods can be in a txn, not " text);
#define CHECK_ANY_USER(number, id, text, handler, since, who, ...)                                 \
    static_assert(METHOD_RIGHT_##who == METHOD_RIGHT_ANY_USER, "nothing checks rights for " text);

METHODS_ALL(CHECK_ROW)
METHODS_STORAGE_READ(CHECK_NO_TXN)
METHODS_ADMIN(CHECK_NO_TXN)
METHODS_LOCAL(CHECK_NO_TXN)
METHODS_CONNECTION(CHECK_NO_TXN)
METHODS_CONNECTION(CHECK_ANY_USER)
/* clang-format on */

method_t method_find(slice_t name) {
    for (int i = METHOD_PING; i < METHOD_EXPIRE; i++)
        if (rpc_name_is(name, methods[i].name))
            return (method_t) i;
    return METHOD_UNKNOWN;
}

const method_spec_t *method_spec(method_t method) {
    assert(method > METHOD_UNKNOWN && method < METHOD_END);
    return &methods[method];
}

method_kind_t method_kind(method_t method) {
    return method_spec(method)->kind;
}

method_kind_t request_kind(const request_t *request) {
    bool reads = request->method == METHOD_TXN && !request->txn_writes;
    return reads ? METHOD_KIND_READ : method_kind(request->method);
}

method_right_t method_right(method_t method) {
    return method_spec(method)->right;
}

bool method_scans(method_t method) {
    return method_spec(method)->scans;
}

unsigned method_version(method_t method) {
    return method_spec(method)->version;
}

bool request_scans(const request_t *request) {
    if (request->method == METHOD_LOCK_LIST) /* even one lock may have many waiters */
        return true;
    bool scans = method_scans(request->method) && !request->single;
    if (method_kind(request->method) == METHOD_KIND_WRITE) /* these options read large values */
        return scans || request->with_previous || request->keep_value;
    if (request->method == METHOD_WATCH_TREE || request->method == METHOD_WATCH_RANGE)
        return scans && !request->from && !request->no_pairs; /* only its first pairs are a scan */
    return scans || request->with_keys || request->revision;
}

bool method_adds_data(method_t method) {
    return method_spec(method)->adds_data;
}

method_result_t method_result(method_t method) {
    assert(method_kind(method) == METHOD_KIND_WRITE);
    return method_spec(method)->result;
}

bool method_changes_user(method_t method) {
    const method_spec_t *spec = method_spec(method);
    return spec->kind == METHOD_KIND_WRITE &&
           (spec->positional[0] == PARAM_NAME || spec->positional[0] == PARAM_ROLE);
}

const char *method_name(method_t method) {
    return (unsigned) method < METHOD_END ? methods[method].name : methods[METHOD_UNKNOWN].name;
}

/* model_access.c: whether the sender of a request has permission for all of its parts. */
#include "tests/sim/model/model_internal.h"

typedef struct asking {
    const model_t *model;
    const accounts_t *accounts;
    const sender_t *sender;
    const request_t *whole; /* the request, with all its operations */
} asking_t;

static bool key_permitted(const asking_t *self, method_t method, slice_t key) {
    return accounts_permit(self->accounts, self->sender,
                           &(request_t){.method = method, .key = key});
}

static bool lease_keys_permitted(const asking_t *self, uint64_t lease) {
    for (size_t i = 0; i < self->model->key_count; i++) {
        const model_key_t *key = self->model->keys[i];
        const version_t *version = model_now(key);
        if (version && version->lease == lease && !key_permitted(self, METHOD_PUT, key->name))
            return false;
    }
    return true;
}

/* A lease_get is judged some time after it was served: its lease may have ended since. */
static bool lease_permitted(const asking_t *self, const request_t *request) {
    if (!model_lease_granted(self->model, request->lease))
        return true;
    const model_lease_t *lease = model_lease_at(self->model, request->lease);
    if (!lease->held && request->method != METHOD_LEASE_GET)
        return true;
    bool affects_keys =
        request->method == METHOD_LEASE_KEEPALIVE || request->method == METHOD_LEASE_REVOKE;
    return sender_compare(&lease->sender, self->sender) == 0 &&
           (!lease->lock || key_permitted(self, METHOD_LOCK, lease->lock->name)) &&
           (!affects_keys || lease_keys_permitted(self, request->lease));
}

/* May the sender write the lock's key with this method, or release the lock? */
static bool holder_permitted(const asking_t *self, method_t method, slice_t key, uint64_t token) {
    const version_t *version = model_now(model_key(self->model, key));
    if (!version || !version->locked || version->lease != token)
        return true;
    return sender_compare(&model_lease_at(self->model, token)->sender, self->sender) == 0 &&
           (method == METHOD_PUT || method == METHOD_ATOMIC_PUT || method == METHOD_ADD ||
            lease_keys_permitted(self, token));
}

static bool writes_key(const model_t *model, const request_t *request, slice_t key) {
    method_t method = request->method;
    size_t low = 0, high = 0, at = model_seek(model, key);
    if (method == METHOD_DELETE_TREE)
        model_directory(model, request->key, &low, &high);
    else if (method == METHOD_DELETE_RANGE)
        model_range(model, request, &low, &high);
    else if (method == METHOD_PUT || method == METHOD_ATOMIC_PUT || method == METHOD_DELETE ||
             method == METHOD_ATOMIC_DELETE || method == METHOD_ADD)
        return model_compare(request->key, key) == 0;
    return low <= at && at < high;
}

static bool fence_permitted(const asking_t *self, const request_t *request,
                            const request_t *fenced) {
    return !fenced->has_fence || !writes_key(self->model, request, fenced->fence_key) ||
           holder_permitted(self, request->method, fenced->fence_key, fenced->fence_token);
}

static bool locks_permitted(const asking_t *self, const request_t *request) {
    if (request->method == METHOD_UNLOCK)
        return holder_permitted(self, request->method, request->key, request->token);
    return fence_permitted(self, request, request) && fence_permitted(self, request, self->whole);
}

static bool call_permitted(const asking_t *self, const request_t *request) {
    return accounts_permit(self->accounts, self->sender, request) &&
           (!request->has_fence || key_permitted(self, METHOD_GET, request->fence_key)) &&
           lease_permitted(self, request) && locks_permitted(self, request);
}

static bool txn_permitted(const asking_t *self, const request_t *request);

static bool branch_permitted(const asking_t *self, slice_t branch) {
    txn_list_t list;
    request_t operation;
    bool all = txn_list_open(&list, branch) == 0;
    while (all && txn_operation_next(&list, &operation) == 1)
        all = (operation.method == METHOD_TXN ? txn_permitted : call_permitted)(self, &operation);
    return all;
}

static bool txn_permitted(const asking_t *self, const request_t *request) {
    txn_list_t list;
    compare_t compare;
    bool all = txn_list_open(&list, request->compares) == 0;
    while (all && txn_compare_next(&list, &compare) == 1) {
        const request_t read = {.method = compare.is_range ? METHOD_RANGE : METHOD_GET,
                                .key = compare.key,
                                .end = compare.end};
        all = accounts_permit(self->accounts, self->sender, &read);
    }
    return all && branch_permitted(self, request->then) &&
           branch_permitted(self, request->otherwise);
}

bool model_permits(const model_t *self, const accounts_t *accounts, const request_t *request) {
    const asking_t asking = {self, accounts, &request->sender, request};
    if (request->sender.kind != SENDER_USER)
        return true;
    return call_permitted(&asking, request) &&
           (request->method != METHOD_TXN || txn_permitted(&asking, request));
}

const accounts_t *model_accounts(const model_t *self) {
    return &self->accounts;
}

/* model_access.c: whether the sender of a request has permission for all of its parts. */
#include "tests/sim/model/model_internal.h"

typedef struct asking {
    const model_t *model;
    const accounts_t *accounts;
    const sender_t *sender;
} asking_t;

static bool key_permitted(const asking_t *self, method_t method, slice_t key) {
    return accounts_permit(self->accounts, self->sender,
                           &(request_t){.method = method, .key = key});
}

/* A lease_get is judged some time after it was served: its lease may have ended since. */
static bool lease_permitted(const asking_t *self, const request_t *request) {
    if (!model_lease_granted(self->model, request->lease))
        return true;
    const model_lease_t *lease = &self->model->leases[request->lease - 1];
    if (!lease->held && request->method != METHOD_LEASE_GET)
        return true;
    return sender_compare(&lease->sender, self->sender) == 0 &&
           (!lease->lock || key_permitted(self, METHOD_LOCK, lease->lock->name));
}

static bool call_permitted(const asking_t *self, const request_t *request) {
    return accounts_permit(self->accounts, self->sender, request) &&
           (!request->has_fence || key_permitted(self, METHOD_GET, request->fence_key)) &&
           lease_permitted(self, request);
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
    const asking_t asking = {self, accounts, &request->sender};
    if (request->sender.kind != SENDER_USER)
        return true;
    return call_permitted(&asking, request) &&
           (request->method != METHOD_TXN || txn_permitted(&asking, request));
}

const accounts_t *model_accounts(const model_t *self) {
    return &self->accounts;
}

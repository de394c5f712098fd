/* txn_check.h: etcd's rules for a valid Txn request, and the kinds of its operations. */
#ifndef DRAX_ACTORS_ETCD_TXN_CHECK_H
#define DRAX_ACTORS_ETCD_TXN_CHECK_H

#include "actors/etcd/services/failure.h"

/* Returns why the request is invalid, or NULL. Then `*operations` is the number of its operations,
 * in both branches and at all levels. `max_operations` is --max-txn-ops. */
const failure_t *txn_check(const Etcd__TxnRequest *request, size_t max_operations,
                           size_t *operations);

/* Each returns NULL if the operation is of another kind. */

static inline const Etcd__RangeRequest *range_of(const Etcd__RequestOp *op) {
    return op->request_case == ETCD__REQUEST_OP__REQUEST_REQUEST_RANGE ? op->request_range : NULL;
}

static inline const Etcd__PutRequest *put_of(const Etcd__RequestOp *op) {
    return op->request_case == ETCD__REQUEST_OP__REQUEST_REQUEST_PUT ? op->request_put : NULL;
}

static inline const Etcd__DeleteRangeRequest *deletion_of(const Etcd__RequestOp *op) {
    return op->request_case == ETCD__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE
               ? op->request_delete_range
               : NULL;
}

static inline const Etcd__TxnRequest *txn_of(const Etcd__RequestOp *op) {
    return op->request_case == ETCD__REQUEST_OP__REQUEST_REQUEST_TXN ? op->request_txn : NULL;
}

/* The operation at `index` of the branch `success`, followed by the branch `failure`. */
static inline const Etcd__RequestOp *txn_operation(const Etcd__TxnRequest *txn, size_t index) {
    return index < txn->n_success ? txn->success[index] : txn->failure[index - txn->n_success];
}

static inline size_t txn_width(const Etcd__TxnRequest *txn) {
    return txn->n_success + txn->n_failure;
}

/* The native comparison "!=" of a value holds for a missing key, whereas none does in etcd. So it
 * is sent together with a comparison "exists". */
static inline bool needs_exists(const Etcd__Compare *compare) {
    return compare->target == ETCD__COMPARE__TARGET__VALUE &&
           compare->result == ETCD__COMPARE__RESULT__NOT_EQUAL;
}

static inline size_t txn_native_compares(const Etcd__TxnRequest *txn) {
    size_t count = txn->n_compare;
    for (size_t i = 0; i < txn->n_compare; i++)
        count += needs_exists(txn->compare[i]);
    return count;
}

#endif

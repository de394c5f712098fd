/* kv.h: Put and DeleteRange, in the parts that a transaction needs too. */
#ifndef DRAX_ACTORS_ETCD_KV_H
#define DRAX_ACTORS_ETCD_KV_H

#include "actors/etcd/services/failure.h"
#include "actors/etcd/services/kv/pairs.h"

/* Returns why the request is invalid, or NULL. */
const failure_t *put_request_check(const Etcd__PutRequest *request);

/* Write the native request. The caller may add options. */
void put_request_encode(const Etcd__PutRequest *request, encoder_t *out);
void delete_request_encode(const Etcd__DeleteRangeRequest *request, encoder_t *out);

/* Make the response, without its header. It borrows from the native result. The previous pairs are
 * listed in `previous`, which must be empty, and which the caller frees. False: out of memory. */
bool put_response_read(Etcd__PutResponse *out, const fields_t *result, pair_list_t *previous);
bool delete_response_read(Etcd__DeleteRangeResponse *out, const fields_t *result,
                          pair_list_t *previous);

#endif

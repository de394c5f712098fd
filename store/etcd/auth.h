/* auth.h: converts users and roles between etcd's messages and Drax's records. */
#ifndef DRAX_STORE_ETCD_AUTH_H
#define DRAX_STORE_ETCD_AUTH_H

#include "store/etcd/conversion.h"
#include "store/etcd/schema.h"
#include "store/record/principal.h"

/* These two make the record for a pair of etcd's bucket, in the empty buffer `out`. `number` counts
 * the bucket's pairs from 0. DRAX_ETOOLARGE: it is beyond Drax's limits. DRAX_ECORRUPT,
 * DRAX_ENOMEM. They tell the conversion why. */
typedef int auth_read_fn(conversion_t *conversion, slice_t name, slice_t message, size_t number,
                         record_key_t *key, buffer_t *out);
auth_read_fn etcd_user_read;
auth_read_fn etcd_role_read;

/* `own_role` is the role that stands for the user's own grants, or is empty. */
void etcd_user_write(const principal_t *user, slice_t own_role, protobuf_t *out);
void etcd_role_write(slice_t name, slice_t grants, protobuf_t *out);
/* Writes the user's own grants to the empty buffer `out`, in the form of a role's record. */
void etcd_own_grants_write(const principal_t *user, buffer_t *out);

#endif

/* pools.h: the sizes of the gateway's pools, and their report. */
#ifndef DRAX_ACTORS_GATEWAY_LIMITS_POOLS_H
#define DRAX_ACTORS_GATEWAY_LIMITS_POOLS_H

#include "actors/gateway/limits/shares.h"

/* Questions about past changes that are with storage at a time. */
#define GATEWAY_QUESTIONS 32u

/* Sizes all pools. `memory_bytes` is as in gateway_options_t. */
void gateway_pools_size(shares_t *shares, uint64_t memory_bytes);
/* Appends the list `pools` of `status`. `holder` has the most of the `connections`. */
void gateway_pools_pack(shares_t *shares, pool_use_t connections, const sender_t *holder,
                        buffer_t *out);

#endif

/* memory_limit.h: finds the memory limit of a node, and divides it among the actors.
 *
 * Must not know: how much memory is in use, or what happens at the limit.
 */
#ifndef DRAX_BROKER_MEMORY_LIMIT_H
#define DRAX_BROKER_MEMORY_LIMIT_H

#include "broker/message/message.h"

/* An actor's share of its node's memory limit. */
uint64_t memory_share(actor_t actor, uint64_t node_bytes);
/* The smallest memory limit under which a node can handle requests of `max_request_bytes`. */
uint64_t memory_least(uint64_t max_request_bytes);
/* The lowest memory limit of this process's control groups (version 1 or 2), or UINT64_MAX if there
 * is none. `root` is a prefix for /proc and /sys, and is "" except in tests. */
uint64_t memory_group_limit(const char *root);

#endif

/* services.h: serves etcd's methods by translating them to the native protocol.
 *
 * The services are a client of this node's gateway, and hold no data. They reserve the memory for a
 * result before they take it, so it counts against the transport's limit.
 *
 *   kv/, watch/, concurrency/, auth/, lease, cluster, snapshot   the methods
 *   task, failure, node               a call's life cycle, errors and headers
 *   native, encode, fields, timeout   the client of the gateway
 */
#ifndef DRAX_ACTORS_ETCD_SERVICES_H
#define DRAX_ACTORS_ETCD_SERVICES_H

#include "actors/etcd/services/native.h"
#include "actors/etcd/transport/call.h"
#include "actors/gateway/gateway_actor.h"
#include "broker/config/config.h"
#include "broker/log.h"
#include "broker/stats/stats.h"

typedef struct services services_t;

/* Borrows its arguments for its lifetime. `memory_bytes` is for the messages to and from the
 * gateway. Returns NULL, and logs why, if it fails. */
services_t *services_new(const settings_t *settings, native_gateway_t gateway, stats_etcd_t *stats,
                         const log_t *log, uint64_t memory_bytes, uint64_t now_ms);
/* Every call must have ended or been cancelled. */
void services_destroy(services_t **self);

/* Reads the cluster secret file again, and ends the calls whose tokens are no longer valid. If the
 * file is invalid, logs an error and changes nothing. */
void services_reload(services_t *self);
/* Whether the etcd port's logins are known to be on. */
bool services_logins_required(const services_t *self);

call_handler_t services_handler(services_t *self);
/* As native_deliver. */
int services_deliver(services_t *self, slice_t message, payload_t *holder);
/* An eventfd that is written when the thread that makes snapshots needs services_turn. */
int services_snapshot_fd(const services_t *self);
/* The same for the passwords that other threads have hashed. */
int services_hasher_fd(const services_t *self);
/* Takes the gateway's facts, and a bounded number of the messages that it has delivered. */
void services_receive(services_t *self, const gateway_facts_t *facts, uint64_t now_ms);
/* Handles the other threads' results and the timeouts, and sends requests that are waiting. */
void services_turn(services_t *self, uint64_t now_ms);
/* The latest time of the next turn. Ask after the last call of the handler. */
uint64_t services_deadline(const services_t *self, uint64_t now_ms);

#endif

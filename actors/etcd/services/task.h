/* task.h: the state of one etcd call while it is served.
 *
 * Each method has a service_t, and a struct of its own that begins with a task_t. A task proceeds
 * in steps, each of which is the callback of a native request, an upstream watch or a timeout. A
 * function that ends a task may free it, so the caller must return without touching the task.
 */
#ifndef DRAX_ACTORS_ETCD_TASK_H
#define DRAX_ACTORS_ETCD_TASK_H

#include "actors/etcd/services/auth/hasher.h"
#include "actors/etcd/services/auth/login.h"
#include "actors/etcd/services/failure.h"
#include "actors/etcd/services/node.h"
#include "actors/etcd/services/snapshot.h"
#include "actors/etcd/services/watch/upstream_watch.h"
#include "broker/config/config.h"
#include "broker/stats/stats.h"

/* What all tasks share. */
typedef struct context {
    const settings_t *settings;
    stats_etcd_t *stats;
    timeouts_t timeouts;
    native_t *native;
    upstream_watches_t upstream_watches;
    node_t node;
    logins_t logins;
    snapshots_t *snapshots;
    hasher_t *hasher;
    LIST_HEAD(, task) tasks;
    uint64_t promised_bytes; /* of the history, to the large deletions in progress */
    LIST_HEAD(, token_renewal) token_renewals; /* see token_lease.h */
    size_t token_renewal_count;
} context_t;

typedef struct task task_t;

/* Only `size` and `request` are required. */
typedef struct service {
    size_t size; /* of the method's struct, which is all zeros at first */
    bool stream; /* with `hasleader`, the call ends when the node is cut off */
    access_t access;
    /* Serves the task's `message`. */
    void (*request)(task_t *task);
    void (*requests_ended)(task_t *task);
    void (*drained)(task_t *task);
    /* The call has failed or was cancelled, and its message is gone. Returns true if the task
     * continues, in order to undo something. It must then call task_free itself. */
    bool (*abandoned)(task_t *task);
    /* Frees what the method's struct owns. */
    void (*release)(task_t *task);
} service_t;

#define ROW(id, name, ...) extern const service_t name##_service;
ETCD_METHODS(ROW)
#undef ROW

struct task {
    context_t *context;
    const service_t *service;
    call_t *call;        /* NULL after it was abandoned */
    const void *message; /* the request, for as long as call.h says */
    requester_t requester;
    const failure_t *denial; /* only with ACCESS_WATCH: why the call has no valid login */
    size_t held_bytes, kept_bytes;
    native_request_t request;
    bool writes; /* the request of the last task_ask is a write */
    LIST_ENTRY(task) link;
};

/* Returns NULL, and fails the call, if there is no memory or the user has used up its share. */
task_t *task_new(context_t *context, const service_t *service, call_t *call, const login_t *login);
void task_free(task_t *self);

/* Sends `request`, whose body the caller has written. The callback's hint is the task. It runs only
 * when the call has the memory to send or to hold the result. */
void task_ask(task_t *self, native_kind_t kind, native_answered_fn *answered);
/* Asks for the node's status, which needs neither a cluster nor a revision. */
void task_status_ask(task_t *self, native_answered_fn *answered);
/* Returns false, and ends the task, if that request has failed. */
bool task_status_take(task_t *self, const native_answer_t *answer);
/* Sends a request whose result takes no memory: it is small, or is not kept. */
void task_send(task_t *self, native_request_t *request, native_kind_t kind,
               native_answered_fn *answered, void *hint);
/* Changes a part of the memory of a result that is being collected from `*part` to `bytes`. Returns
 * false, and ends the task, if that is more than one call may hold. */
bool task_hold(task_t *self, size_t *part, size_t bytes);
/* The same for memory that stays for as long as the client likes (call_keep). If this returns
 * false, nothing has changed, and the task goes on. */
bool task_keep(task_t *self, size_t *part, size_t bytes);
/* Checks the password against `hash`, or else hashes it (hasher.h). The callback's hint is the
 * task, whose release must cancel `*job`. May end the task. */
void task_hash(task_t *self, const char *password, const char *hash, hashed_fn *hashed,
               hashing_t **job);
/* A header with the `revision` of a native result, or else the highest revision that was seen. */
Etcd__ResponseHeader task_header(task_t *self, const fields_t *result);
/* The etcd error for a native one (failure_of). Logs it if it means that the login has failed. */
const failure_t *task_failure(task_t *self, const native_answer_t *answer);

/* These end the task. */
void task_reply(task_t *self, const ProtobufCMessage *response);
void task_finish(task_t *self);
void task_fail(task_t *self, const failure_t *failure);
void task_fail_native(task_t *self, const native_answer_t *answer);
void task_abandon(task_t *self); /* its call is over already */
/* A native_answered_fn that ends the task with the error, or with a response that is a header. */
void task_acknowledge(void *hint, const native_answer_t *answer);

#endif

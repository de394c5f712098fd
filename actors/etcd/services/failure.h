/* failure.h: the errors that etcd's clients recognize by their code and exact text. */
#ifndef DRAX_ACTORS_ETCD_FAILURE_H
#define DRAX_ACTORS_ETCD_FAILURE_H

#include "actors/etcd/services/native.h"
#include "actors/etcd/transport/call.h"

typedef struct failure {
    grpc_code_t code;
    const char *text;
} failure_t;

#define FAILURES(ROW)                                                                              \
    ROW(no_leader, UNAVAILABLE, "etcdserver: no leader")                                           \
    ROW(timed_out, UNAVAILABLE, "etcdserver: request timed out")                                   \
    ROW(compacted, OUT_OF_RANGE, "etcdserver: mvcc: required revision has been compacted")         \
    ROW(future_revision, OUT_OF_RANGE, "etcdserver: mvcc: required revision is a future revision") \
    ROW(no_space, RESOURCE_EXHAUSTED, "etcdserver: mvcc: database space exceeded")                 \
    ROW(lease_not_found, NOT_FOUND, "etcdserver: requested lease not found")                       \
    ROW(lease_exists, FAILED_PRECONDITION, "etcdserver: lease already exists")                     \
    ROW(lease_too_long, OUT_OF_RANGE, "etcdserver: too large lease TTL")                           \
    ROW(request_too_large, INVALID_ARGUMENT, "etcdserver: request is too large")                   \
    ROW(empty_key, INVALID_ARGUMENT, "etcdserver: key is not provided")                            \
    ROW(key_not_found, INVALID_ARGUMENT, "etcdserver: key not found")                              \
    ROW(value_provided, INVALID_ARGUMENT, "etcdserver: value is provided")                         \
    ROW(lease_provided, INVALID_ARGUMENT, "etcdserver: lease is provided")                         \
    ROW(duplicate_key, INVALID_ARGUMENT, "etcdserver: duplicate key given in txn request")         \
    ROW(too_many_operations, INVALID_ARGUMENT, "etcdserver: too many operations in txn request")   \
    ROW(permission_denied, PERMISSION_DENIED, "etcdserver: permission denied")                     \
    ROW(no_login, INVALID_ARGUMENT, "etcdserver: user name is empty")                              \
    ROW(wrong_password, INVALID_ARGUMENT,                                                          \
        "etcdserver: authentication failed, invalid user ID or password")                          \
    ROW(invalid_token, UNAUTHENTICATED, "etcdserver: invalid auth token")                          \
    ROW(logins_disabled, FAILED_PRECONDITION, "etcdserver: authentication is not enabled")         \
    ROW(no_root_user, FAILED_PRECONDITION, "etcdserver: root user does not exist")                 \
    ROW(no_root_role, FAILED_PRECONDITION, "etcdserver: root user does not have root role")        \
    ROW(user_exists, FAILED_PRECONDITION, "etcdserver: user name already exists")                  \
    ROW(user_not_found, FAILED_PRECONDITION, "etcdserver: user name not found")                    \
    ROW(role_exists, FAILED_PRECONDITION, "etcdserver: role name already exists")                  \
    ROW(role_not_found, FAILED_PRECONDITION, "etcdserver: role name not found")                    \
    ROW(role_empty, INVALID_ARGUMENT, "etcdserver: role name is empty")                            \
    ROW(role_not_granted, FAILED_PRECONDITION, "etcdserver: role is not granted to the user")      \
    ROW(permission_missing, INVALID_ARGUMENT, "etcdserver: permission not given")                  \
    ROW(permission_not_granted, FAILED_PRECONDITION,                                               \
        "etcdserver: permission is not granted to the role")                                       \
    ROW(invalid_management, INVALID_ARGUMENT, "etcdserver: invalid auth management")               \
    ROW(password_too_long, UNKNOWN, "bcrypt: password length exceeds 72 bytes")                    \
    ROW(too_many_requests, RESOURCE_EXHAUSTED, "etcdserver: too many requests")                    \
    ROW(member_not_found, NOT_FOUND, "etcdserver: member not found")                               \
    ROW(member_urls, INVALID_ARGUMENT, "etcdserver: given member URLs are invalid")                \
    ROW(member_exists, FAILED_PRECONDITION, "etcdserver: Peer URLs already exists")                \
    ROW(unhealthy, UNAVAILABLE, "etcdserver: unhealthy cluster")                                   \
    ROW(last_voter, FAILED_PRECONDITION,                                                           \
        "etcdserver: re-configuration failed due to not enough started members")                   \
    ROW(learner_behind, FAILED_PRECONDITION,                                                       \
        "etcdserver: can only promote a learner member which is in sync with leader")              \
    ROW(not_leader, FAILED_PRECONDITION, "etcdserver: not leader")                                 \
    ROW(bad_transferee, FAILED_PRECONDITION, "etcdserver: bad leader transferee")                  \
    ROW(election_not_leader, UNKNOWN, "election: not leader")                                      \
    ROW(election_no_leader, UNKNOWN, "election: no leader")                                        \
    ROW(election_leader_missing, UNKNOWN, "\"leader\" field must be provided")                     \
    ROW(session_expired, UNKNOWN, "mutex: session is expired")                                     \
    ROW(key_too_long, INVALID_ARGUMENT, "drax: a key can have at most 4096 bytes")                 \
    ROW(login_outdated, UNAVAILABLE,                                                               \
        "drax: the cluster's authentication has changed; log in again")                            \
    ROW(share_used, RESOURCE_EXHAUSTED, "drax: this user has used up its share of the node")       \
    ROW(too_many_waits, RESOURCE_EXHAUSTED, "drax: too many watches and waiting calls are open")   \
    ROW(result_too_large, RESOURCE_EXHAUSTED,                                                      \
        "drax: the result is too large to be collected in memory; read it in the order of its "    \
        "keys, outside of a txn, or with a limit")                                                 \
    ROW(no_memory, UNAVAILABLE, "drax: out of memory")

#define ROW(name, ...) extern const failure_t failure_##name;
FAILURES(ROW)
#undef ROW

/* The etcd error for a native error. If etcd has none, its text is NULL. */
const failure_t *failure_of(const native_answer_t *answer, bool has_leader, bool has_token);
/* Whether the failure means that the call was beyond a limit. */
bool failure_is_refusal(const failure_t *self);

#endif

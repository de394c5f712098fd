/* methods.h: the table of the protocol's methods (PROTOCOL.md). Include it through rpc.h.
 *
 * Each method has one row, in the section of the component that serves it. The enum, the decoder,
 * the permission check and every dispatch are generated from the rows, and no column has a default.
 * So a row with a missing or unknown value, or without a handler, does not compile.
 *
 *   ROW(number, ID, name, handler, version, right, txn, cost, (parameters), options, ...)
 *
 *   number      the value of METHOD_<ID>. A new method takes the next unused number. Never change
 *               a number, because it is part of the request hashes in the replicated state
 *   name        the name that clients send
 *   handler     what serves the method; each section says where it is defined
 *   version     the cluster version from which the gateway accepts the method. A method that
 *               reaches other nodes needs a new version, because older nodes do not know it
 *   right       the permission that a user needs: method_right_t in rpc.h, without the prefix
 *   txn         IN_TXN if the method can be an operation of a transaction, otherwise NO_TXN
 *   cost        SCAN if its work depends on how much data is stored, otherwise POINT. The gateway
 *               paces such writes, and storage schedules such reads (docs/internals/work.md).
 *               Some options change the cost of a request: see request_scans
 *   parameters  the positional parameters: rows of arguments.h
 *   options     the options that it accepts: rows of arguments.h, and sets of them in internal.h
 *
 * A file that expands a section evaluates only the columns that it needs. That is why this header
 * can name the handlers of higher layers without depending on them.
 */
#ifndef DRAX_BROKER_RPC_METHODS_H
#define DRAX_BROKER_RPC_METHODS_H

/* clang-format off */

/* Writes, which go through the log. The handler is a write_handler_t (store/state/internal.h).
 * A write has two more columns:
 *
 *   disk        ADDS if it is refused while the disk is full, RESERVE if it may use the reserved
 *               space. Renewing a lease may, because otherwise a full disk would end every lease
 *               and lock. So may the changes that take access away from a user
 *   result      the fields of its result: method_result_t in rpc.h, without the prefix
 */
#define METHODS_WRITE(ROW)                                                                         \
  ROW(3, PUT, "put", put_apply, 0, WRITE_KEY, IN_TXN, POINT,                                       \
      (PARAM_KEY, PARAM_VALUE), OPTIONS_PUT | OPTION_PREVIOUS | OPTION_KEEP_VALUE |                \
      OPTION_KEEP_LEASE, ADDS, INDEX)                                                              \
  ROW(4, DELETE, "delete", delete_apply, 0, WRITE_KEY, IN_TXN, POINT,                              \
      (PARAM_KEY), OPTIONS_WRITE, RESERVE, REVISION)                                               \
  ROW(8, DELETE_TREE, "delete_tree", delete_tree_apply, 0, WRITE_DIRECTORY, IN_TXN, SCAN,          \
      (PARAM_DIRECTORY), OPTIONS_WRITE, RESERVE, DELETED)                                          \
  ROW(9, ATOMIC_PUT, "atomic_put", atomic_put_apply, 0, WRITE_KEY, IN_TXN, POINT,                  \
      (PARAM_KEY, PARAM_VALUE, PARAM_PREVIOUS), OPTIONS_PUT, ADDS, PAIR)                           \
  ROW(10, ATOMIC_DELETE, "atomic_delete", atomic_delete_apply, 0, WRITE_KEY, IN_TXN, POINT,        \
      (PARAM_KEY, PARAM_PREVIOUS), OPTIONS_WRITE, RESERVE, REVISION)                               \
  ROW(58, ADD, "add", add_apply, 6, WRITE_KEY, IN_TXN, POINT,                                      \
      (PARAM_KEY, PARAM_AMOUNT), OPTIONS_WRITE | OPTION_TTL_MS, ADDS, SUM)                         \
  ROW(11, TXN, "txn", txn_apply, 0, OPERATIONS, IN_TXN, SCAN,                                      \
      (PARAM_COMPARES, PARAM_THEN, PARAM_ELSE), OPTIONS_WRITE | OPTION_MAX_BYTES, ADDS, CUSTOM)    \
  ROW(12, LEASE_GRANT, "lease_grant", lease_grant_apply, 0, ANY_USER, NO_TXN, POINT,               \
      (PARAM_TTL_MS), OPTIONS_WRITE | OPTION_FULL | OPTION_ALIAS | OPTION_SHARED, ADDS, LEASE)     \
  ROW(13, LEASE_KEEPALIVE, "lease_keepalive", lease_keepalive_apply, 0, OWN_LEASE, NO_TXN, POINT,  \
      (PARAM_LEASE), OPTIONS_WRITE | OPTION_FULL, RESERVE, LEASE)                                  \
  ROW(15, LEASE_REVOKE, "lease_revoke", lease_revoke_apply, 0, OWN_LEASE, NO_TXN, SCAN,            \
      (PARAM_LEASE), OPTIONS_WRITE, RESERVE, REVISION)                                             \
  ROW(16, LOCK, "lock", lock_apply, 0, WRITE_KEY, NO_TXN, SCAN,                                    \
      (PARAM_KEY), OPTIONS_WRITE | OPTION_TTL_MS | OPTION_VALUE | OPTION_WAIT_MS | OPTION_HOST |   \
      OPTION_PID | OPTION_HEARTBEAT_MS, ADDS, TOKEN)                                               \
  ROW(17, UNLOCK, "unlock", unlock_apply, 0, WRITE_KEY, NO_TXN, SCAN,                              \
      (PARAM_KEY, PARAM_TOKEN), OPTIONS_WRITE, RESERVE, REVISION)                                  \
  ROW(44, COMPACT, "compact", compact_apply, 2, COMPACT, NO_TXN, POINT,                            \
      (PARAM_REVISION), OPTIONS_WRITE, RESERVE, REVISION)                                          \
  ROW(47, REVISION_RAISE, "revision_raise", revision_raise_apply, 2, ADMIN, NO_TXN, POINT,         \
      (PARAM_REVISION), OPTIONS_WRITE, ADDS, REVISION)                                             \
  ROW(36, USER_ADD, "user_add", user_add_apply, 1, ADMIN, NO_TXN, POINT,                           \
      (PARAM_NAME), OPTIONS_USER | OPTION_PASSWORD_HASH, ADDS, CUSTOM)                             \
  ROW(37, USER_GRANT, "user_grant", user_grant_apply, 1, ADMIN, NO_TXN, POINT,                     \
      (PARAM_NAME), OPTIONS_USER, ADDS, CUSTOM)                                                    \
  ROW(38, USER_REVOKE, "user_revoke", user_revoke_apply, 1, ADMIN, NO_TXN, POINT,                  \
      (PARAM_NAME), OPTIONS_USER, RESERVE, CUSTOM)                                                 \
  ROW(39, USER_REKEY, "user_rekey", user_rekey_apply, 1, ADMIN, NO_TXN, POINT,                     \
      (PARAM_NAME), OPTIONS_ONCE | OPTION_KEYS, RESERVE, CUSTOM)                                   \
  ROW(40, USER_REMOVE, "user_remove", user_remove_apply, 1, ADMIN, NO_TXN, SCAN,                   \
      (PARAM_NAME), OPTIONS_ONCE, RESERVE, CUSTOM)                                                 \
  ROW(42, DELETE_RANGE, "delete_range", delete_range_apply, 2, WRITE_RANGE, IN_TXN, SCAN,          \
      (PARAM_START, PARAM_END), OPTIONS_WRITE | OPTION_PREVIOUS, RESERVE, DELETED)                 \
  ROW(46, MEMBER_ADVERTISE, "member_advertise", member_advertise_apply, 2, ADMIN, NO_TXN, POINT,   \
      (PARAM_VALUE), OPTIONS_ONCE, RESERVE, REVISION)                                              \
  ROW(49, USER_PASSWORD, "user_password", user_password_apply, 3, ADMIN, NO_TXN, POINT,            \
      (PARAM_NAME), OPTIONS_ONCE | OPTION_PASSWORD_HASH, RESERVE, CUSTOM)                          \
  ROW(50, ROLE_ADD, "role_add", role_add_apply, 3, ADMIN, NO_TXN, POINT,                           \
      (PARAM_ROLE), OPTIONS_ONCE, ADDS, CUSTOM)                                                    \
  ROW(51, ROLE_GRANT, "role_grant", role_grant_apply, 3, ADMIN, NO_TXN, POINT,                     \
      (PARAM_ROLE, PARAM_START, PARAM_END), OPTIONS_ONCE | OPTION_RIGHT, ADDS, CUSTOM)             \
  ROW(52, ROLE_REVOKE, "role_revoke", role_revoke_apply, 3, ADMIN, NO_TXN, POINT,                  \
      (PARAM_ROLE, PARAM_START, PARAM_END), OPTIONS_ONCE, RESERVE, CUSTOM)                         \
  ROW(53, ROLE_REMOVE, "role_remove", role_remove_apply, 3, ADMIN, NO_TXN, SCAN,                   \
      (PARAM_ROLE), OPTIONS_ONCE, RESERVE, CUSTOM)

/* Reads of the state. The handler is a read_handler_t (store/state/internal.h). */
#define METHODS_STATE_READ(ROW)                                                                    \
  ROW(2, GET, "get", get_answer, 0, READ_KEY, IN_TXN, POINT,                                       \
      (PARAM_KEY), OPTION_STALE | OPTION_AS | OPTION_FULL | OPTION_REVISION)                       \
  ROW(5, EXISTS, "exists", exists_answer, 0, READ_KEY, IN_TXN, POINT, (PARAM_KEY), OPTION_STALE)   \
  ROW(6, LIST, "list", list_answer, 0, READ_DIRECTORY, IN_TXN, SCAN,                               \
      (PARAM_DIRECTORY), OPTION_KEYS_ONLY | OPTION_LIMIT | OPTION_AFTER | OPTION_STALE |           \
      OPTION_AS | OPTION_LIVES | OPTION_FULL | OPTION_SHALLOW | OPTION_SIZES | OPTION_VIEW)        \
  ROW(7, RANGE, "range", range_answer, 0, READ_RANGE, IN_TXN, SCAN,                                \
      (PARAM_START, PARAM_END), OPTION_LIMIT | OPTION_REVERSE | OPTION_KEYS_ONLY |                 \
      OPTION_COUNT_ONLY | OPTION_STALE | OPTION_COUNT | OPTION_FULL | OPTION_WHOLE |               \
      OPTION_REVISION | OPTION_SIZES | OPTION_VIEW | OPTIONS_ETCD)                                 \
  ROW(59, LOCK_LIST, "lock_list", lock_list_answer, 0, READ_RANGE, NO_TXN, SCAN,                   \
      (PARAM_START, PARAM_END), OPTION_FROM | OPTION_STALE | OPTION_AS)                            \
  ROW(14, LEASE_GET, "lease_get", lease_answer, 0, OWN_LEASE, NO_TXN, POINT,                       \
      (PARAM_LEASE), OPTION_WITH_KEYS | OPTION_AFTER | OPTION_LIMIT)                               \
  ROW(20, MEMBER_LIST, "member_list", members_answer, 0, ANY_USER, NO_TXN, POINT,                  \
      (PARAM_NONE), OPTION_STALE)                                                                  \
  ROW(27, WATCH, "watch", watch_begin_answer, 0, READ_KEY, NO_TXN, POINT,                          \
      (PARAM_KEY), OPTIONS_WATCH)                                                                  \
  ROW(28, WATCH_TREE, "watch_tree", watch_begin_answer, 0, READ_DIRECTORY, NO_TXN, SCAN,           \
      (PARAM_DIRECTORY), OPTIONS_WATCH)                                                            \
  ROW(32, WHOAMI, "whoami", whoami_answer, 0, ANY_USER, NO_TXN, POINT, (PARAM_NONE), OPTION_STALE) \
  ROW(34, USER_GET, "user_get", user_get_answer, 0, ADMIN, NO_TXN, POINT,                          \
      (PARAM_NAME), OPTION_FULL)                                                                   \
  ROW(35, USER_LIST, "user_list", user_list_answer, 0, ADMIN, NO_TXN, POINT,                       \
      (PARAM_NONE), OPTION_AFTER)                                                                  \
  ROW(54, ROLE_GET, "role_get", role_get_answer, 0, OWN_ROLE, NO_TXN, POINT,                       \
      (PARAM_ROLE), OPTIONS_NONE)                                                                  \
  ROW(55, ROLE_LIST, "role_list", role_list_answer, 0, ADMIN, NO_TXN, POINT,                       \
      (PARAM_NONE), OPTION_AFTER)                                                                  \
  ROW(41, LEASE_LIST, "lease_list", leases_answer, 0, ADMIN, NO_TXN, SCAN,                         \
      (PARAM_NONE), OPTION_FROM | OPTION_FULL)                                                     \
  ROW(43, WATCH_RANGE, "watch_range", watch_begin_answer, 2, READ_RANGE, NO_TXN, SCAN,             \
      (PARAM_START, PARAM_END), OPTIONS_WATCH)

/* Reads that need more than the state, for example the log. The handler is a storage_handler_t
 * (actors/storage/query.c). */
#define METHODS_STORAGE_READ(ROW)                                                                  \
  ROW(21, SNAPSHOT, "snapshot", snapshot_answer, 0, BACKUP, NO_TXN, POINT,                         \
      (PARAM_SNAPSHOT, PARAM_CHUNK), OPTION_MAX_BYTES)                                             \
  ROW(48, VERIFY, "verify", storage_verify_answer, 0, ADMIN, NO_TXN, POINT,                        \
      (PARAM_CHECK, PARAM_LOG_INDEX), OPTION_STALE)                                                \
  ROW(30, HISTORY, "history", storage_history_answer, 0, READ_KEY, NO_TXN, SCAN,                   \
      (PARAM_KEY), OPTION_FROM)                                                                    \
  ROW(31, HISTORY_TREE, "history_tree", storage_history_answer, 0, READ_DIRECTORY, NO_TXN, SCAN,   \
      (PARAM_DIRECTORY), OPTION_FROM)

/* Changes of the membership or the leader. The handler is the admin_op_t that the gateway sends to
 * the raft actor (broker/message/message.h). */
#define METHODS_ADMIN(ROW)                                                                         \
  ROW(22, MEMBER_ADD, "member_add", ADMIN_ADD, 0, ADMIN, NO_TXN, POINT,                            \
      (PARAM_ADDR, PARAM_RAFT_ADDR), OPTIONS_ONCE | OPTION_ID | OPTION_TICKET | OPTION_INTRODUCE)  \
  ROW(57, MEMBER_RESERVE, "member_reserve", ADMIN_RESERVE, 5, ADMIN, NO_TXN, POINT,                \
      (PARAM_ADDR), OPTIONS_ONCE | OPTION_HTTPS)                                                   \
  ROW(23, MEMBER_REMOVE, "member_remove", ADMIN_REMOVE, 0, ADMIN, NO_TXN, POINT,                   \
      (PARAM_ID), OPTIONS_ONCE | OPTION_FORCE)                                                     \
  ROW(24, MEMBER_PROMOTE, "member_promote", ADMIN_PROMOTE, 0, ADMIN, NO_TXN, POINT,                \
      (PARAM_ID), OPTIONS_ONCE)                                                                    \
  ROW(25, LEADER_TRANSFER, "leader_transfer", ADMIN_TRANSFER, 0, ADMIN, NO_TXN, POINT,             \
      (PARAM_ID_OR_NIL), OPTIONS_ONCE)                                                             \
  ROW(26, UPGRADE_FINISH, "upgrade_finish", ADMIN_UPGRADE, 0, ADMIN, NO_TXN, POINT,                \
      (PARAM_NONE), OPTIONS_ONCE)                                                                  \
  ROW(33, KEY_ON, "key_on", ADMIN_KEY_ON, 1, ADMIN, NO_TXN, POINT,                                 \
      (PARAM_NONE), OPTIONS_ONCE | OPTION_KEEP_LOGINS)                                             \
  ROW(56, ETCD_LOGINS_OFF, "etcd_logins_off", ADMIN_ETCD_OPEN, 4, ADMIN, NO_TXN, POINT,            \
      (PARAM_NONE), OPTIONS_ONCE)

/* Questions about this node, which the gateway answers. The handler is a local_handler_t
 * (actors/gateway/local.c). */
#define METHODS_LOCAL(ROW)                                                                         \
  ROW(1, PING, "ping", ping_pack, 0, ANY_USER, NO_TXN, POINT, (PARAM_NONE), OPTIONS_NONE)          \
  ROW(60, CLUSTER_CHANGES, "cluster_changes", changes_pack, 0, ANY_USER, NO_TXN, POINT,            \
      (PARAM_NONE), OPTIONS_NONE)                                                                  \
  ROW(61, METRICS, "metrics", metrics_pack, 0, ADMIN, NO_TXN, POINT, (PARAM_NONE), OPTIONS_NONE)   \
  ROW(62, KEY_RELOAD, "key_reload", key_reload_pack, 0, ADMIN, NO_TXN, POINT,                      \
      (PARAM_NONE), OPTIONS_NONE)                                                                  \
  ROW(19, STATUS, "status", status_pack, 0, ANY_USER, NO_TXN, POINT, (PARAM_NONE), OPTIONS_NONE)

/* Requests about what the gateway keeps for the client's own connection. The gateway serves them
 * without asking storage, so their right must be ANY_USER. The handler is a connection_handler_t
 * (actors/gateway/gateway_actor.c). The last column is the method_kind_t, without the prefix. */
#define METHODS_CONNECTION(ROW)                                                                    \
  ROW(18, LOCK_CANCEL, "lock_cancel", request_lock_cancel, 0, ANY_USER, NO_TXN, POINT,             \
      (PARAM_MSGID), OPTIONS_NONE, LOCK)                                                           \
  ROW(29, WATCH_CANCEL, "watch_cancel", request_watch, 0, ANY_USER, NO_TXN, POINT,                 \
      (PARAM_WATCH), OPTIONS_NONE, WATCH)                                                          \
  ROW(45, WATCH_PROGRESS, "watch_progress", request_progress, 2, ANY_USER, NO_TXN, POINT,          \
      (PARAM_WATCHES), OPTIONS_NONE, WATCH)

#define METHODS_ALL(ROW)                                                                           \
    METHODS_WRITE(ROW) METHODS_STATE_READ(ROW) METHODS_STORAGE_READ(ROW)                           \
    METHODS_ADMIN(ROW) METHODS_LOCAL(ROW) METHODS_CONNECTION(ROW)

/* One element of an array of handlers that is indexed by method_t. C only warns about a function
 * of the wrong type, and accepts NULL, whereas the selection makes both an error. */
/* NOLINTNEXTLINE(bugprone-macro-parentheses): a type cannot be parenthesized */
#define METHOD_HANDLER(type, id, handler) [id] = _Generic(&(handler), type *: &(handler)),

/* clang-format on */

#endif

/* methods.h: the table of the etcd methods that are served. Its columns are:
 *
 *   ID        gives the enumerator ETCD_METHOD_<ID>
 *   name      in lower case, for the name of a handler
 *   shape     UNARY; RESPONSE_STREAM: one request and many responses; STREAMS: many of both
 *   Request   the request's type in etcd.proto, and `request`, the same in lower case
 *   grpc      the gRPC path
 *   json      the path in the JSON gateway, after /v3
 *
 * The methods that are refused are listed in routes.c.
 */
#ifndef DRAX_ACTORS_ETCD_METHODS_H
#define DRAX_ACTORS_ETCD_METHODS_H

#define ETCD_METHODS(ROW)                                                                          \
    ROW(RANGE, range, UNARY, RangeRequest, range_request, "/etcdserverpb.KV/Range", "/kv/range")   \
    ROW(RANGE_STREAM, range_stream, RESPONSE_STREAM, RangeRequest, range_request,                  \
        "/etcdserverpb.KV/RangeStream", "/kv/rangestream")                                         \
    ROW(PUT, put, UNARY, PutRequest, put_request, "/etcdserverpb.KV/Put", "/kv/put")               \
    ROW(TXN, txn, UNARY, TxnRequest, txn_request, "/etcdserverpb.KV/Txn", "/kv/txn")               \
    ROW(DELETE_RANGE, delete_range, UNARY, DeleteRangeRequest, delete_range_request,               \
        "/etcdserverpb.KV/DeleteRange", "/kv/deleterange")                                         \
    ROW(COMPACT, compact, UNARY, CompactionRequest, compaction_request,                            \
        "/etcdserverpb.KV/Compact", "/kv/compaction")                                              \
    ROW(WATCH, watch, STREAMS, WatchRequest, watch_request, "/etcdserverpb.Watch/Watch", "/watch") \
    ROW(LEASE_GRANT, lease_grant, UNARY, LeaseGrantRequest, lease_grant_request,                   \
        "/etcdserverpb.Lease/LeaseGrant", "/lease/grant")                                          \
    ROW(LEASE_REVOKE, lease_revoke, UNARY, LeaseRequest, lease_request,                            \
        "/etcdserverpb.Lease/LeaseRevoke", "/lease/revoke")                                        \
    ROW(LEASE_KEEP_ALIVE, lease_keep_alive, STREAMS, LeaseRequest, lease_request,                  \
        "/etcdserverpb.Lease/LeaseKeepAlive", "/lease/keepalive")                                  \
    ROW(LEASE_TIME_TO_LIVE, lease_time_to_live, UNARY, LeaseTimeToLiveRequest,                     \
        lease_time_to_live_request, "/etcdserverpb.Lease/LeaseTimeToLive", "/lease/timetolive")    \
    ROW(LEASE_LEASES, lease_leases, UNARY, Empty, empty, "/etcdserverpb.Lease/LeaseLeases",        \
        "/lease/leases")                                                                           \
    ROW(LOCK, lock, UNARY, LockRequest, lock_request, "/v3lockpb.Lock/Lock", "/lock/lock")         \
    ROW(UNLOCK, unlock, UNARY, UnlockRequest, unlock_request, "/v3lockpb.Lock/Unlock",             \
        "/lock/unlock")                                                                            \
    ROW(CAMPAIGN, campaign, UNARY, CampaignRequest, campaign_request,                              \
        "/v3electionpb.Election/Campaign", "/election/campaign")                                   \
    ROW(PROCLAIM, proclaim, UNARY, ProclaimRequest, proclaim_request,                              \
        "/v3electionpb.Election/Proclaim", "/election/proclaim")                                   \
    ROW(LEADER, leader, UNARY, LeaderRequest, leader_request, "/v3electionpb.Election/Leader",     \
        "/election/leader")                                                                        \
    ROW(OBSERVE, observe, RESPONSE_STREAM, LeaderRequest, leader_request,                          \
        "/v3electionpb.Election/Observe", "/election/observe")                                     \
    ROW(RESIGN, resign, UNARY, ResignRequest, resign_request, "/v3electionpb.Election/Resign",     \
        "/election/resign")                                                                        \
    ROW(MEMBER_LIST, member_list, UNARY, MemberListRequest, member_list_request,                   \
        "/etcdserverpb.Cluster/MemberList", "/cluster/member/list")                                \
    ROW(MEMBER_ADD, member_add, UNARY, MemberAddRequest, member_add_request,                       \
        "/etcdserverpb.Cluster/MemberAdd", "/cluster/member/add")                                  \
    ROW(MEMBER_REMOVE, member_remove, UNARY, MemberIdRequest, member_id_request,                   \
        "/etcdserverpb.Cluster/MemberRemove", "/cluster/member/remove")                            \
    ROW(MEMBER_PROMOTE, member_promote, UNARY, MemberIdRequest, member_id_request,                 \
        "/etcdserverpb.Cluster/MemberPromote", "/cluster/member/promote")                          \
    ROW(MEMBER_UPDATE, member_update, UNARY, MemberUpdateRequest, member_update_request,           \
        "/etcdserverpb.Cluster/MemberUpdate", "/cluster/member/update")                            \
    ROW(STATUS, status, UNARY, Empty, empty, "/etcdserverpb.Maintenance/Status",                   \
        "/maintenance/status")                                                                     \
    ROW(ALARM, alarm, UNARY, AlarmRequest, alarm_request, "/etcdserverpb.Maintenance/Alarm",       \
        "/maintenance/alarm")                                                                      \
    ROW(DEFRAGMENT, defragment, UNARY, Empty, empty, "/etcdserverpb.Maintenance/Defragment",       \
        "/maintenance/defragment")                                                                 \
    ROW(HASH_KV, hash_kv, UNARY, HashKVRequest, hash_kvrequest,                                    \
        "/etcdserverpb.Maintenance/HashKV", "/maintenance/hashkv")                                 \
    ROW(SNAPSHOT, snapshot, RESPONSE_STREAM, Empty, empty, "/etcdserverpb.Maintenance/Snapshot",   \
        "/maintenance/snapshot")                                                                   \
    ROW(MOVE_LEADER, move_leader, UNARY, MoveLeaderRequest, move_leader_request,                   \
        "/etcdserverpb.Maintenance/MoveLeader", "/maintenance/transfer-leadership")                \
    ROW(AUTHENTICATE, authenticate, UNARY, AuthenticateRequest, authenticate_request,              \
        "/etcdserverpb.Auth/Authenticate", "/auth/authenticate")                                   \
    ROW(AUTH_ENABLE, auth_enable, UNARY, Empty, empty, "/etcdserverpb.Auth/AuthEnable",            \
        "/auth/enable")                                                                            \
    ROW(AUTH_DISABLE, auth_disable, UNARY, Empty, empty, "/etcdserverpb.Auth/AuthDisable",         \
        "/auth/disable")                                                                           \
    ROW(USER_ADD, user_add, UNARY, UserAddRequest, user_add_request, "/etcdserverpb.Auth/UserAdd", \
        "/auth/user/add")                                                                          \
    ROW(USER_GET, user_get, UNARY, NameRequest, name_request, "/etcdserverpb.Auth/UserGet",        \
        "/auth/user/get")                                                                          \
    ROW(USER_LIST, user_list, UNARY, Empty, empty, "/etcdserverpb.Auth/UserList",                  \
        "/auth/user/list")                                                                         \
    ROW(USER_DELETE, user_delete, UNARY, NameRequest, name_request,                                \
        "/etcdserverpb.Auth/UserDelete", "/auth/user/delete")                                      \
    ROW(USER_CHANGE_PASSWORD, user_change_password, UNARY, UserPasswordRequest,                    \
        user_password_request, "/etcdserverpb.Auth/UserChangePassword", "/auth/user/changepw")     \
    ROW(USER_GRANT_ROLE, user_grant_role, UNARY, UserGrantRequest, user_grant_request,             \
        "/etcdserverpb.Auth/UserGrantRole", "/auth/user/grant")                                    \
    ROW(USER_REVOKE_ROLE, user_revoke_role, UNARY, UserRevokeRequest, user_revoke_request,         \
        "/etcdserverpb.Auth/UserRevokeRole", "/auth/user/revoke")                                  \
    ROW(ROLE_ADD, role_add, UNARY, NameRequest, name_request, "/etcdserverpb.Auth/RoleAdd",        \
        "/auth/role/add")                                                                          \
    ROW(ROLE_GET, role_get, UNARY, RoleRequest, role_request, "/etcdserverpb.Auth/RoleGet",        \
        "/auth/role/get")                                                                          \
    ROW(ROLE_LIST, role_list, UNARY, Empty, empty, "/etcdserverpb.Auth/RoleList",                  \
        "/auth/role/list")                                                                         \
    ROW(ROLE_DELETE, role_delete, UNARY, RoleRequest, role_request,                                \
        "/etcdserverpb.Auth/RoleDelete", "/auth/role/delete")                                      \
    ROW(ROLE_GRANT_PERMISSION, role_grant_permission, UNARY, RoleGrantRequest, role_grant_request, \
        "/etcdserverpb.Auth/RoleGrantPermission", "/auth/role/grant")                              \
    ROW(ROLE_REVOKE_PERMISSION, role_revoke_permission, UNARY, RoleRevokeRequest,                  \
        role_revoke_request, "/etcdserverpb.Auth/RoleRevokePermission", "/auth/role/revoke")       \
    ROW(AUTH_STATUS, auth_status, UNARY, Empty, empty, "/etcdserverpb.Auth/AuthStatus",            \
        "/auth/status")

typedef enum {
#define ROW(id, ...) ETCD_METHOD_##id,
    ETCD_METHODS(ROW)
#undef ROW
        ETCD_METHOD_END
} etcd_method_t;

#endif

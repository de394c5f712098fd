/* members.h: members in the client protocol, and the two requests that a node itself makes, at
 * other nodes' gateways: who they are (status), and to be let into their cluster (member_add). */
#ifndef DRAX_BROKER_RPC_MEMBERS_H
#define DRAX_BROKER_RPC_MEMBERS_H

#include "broker/base/standing.h"
#include "broker/message/message.h"
#include "broker/pack/map.h"
#include "broker/rpc/client.h"

/* The text of the refusal to change a member that does not exist. */
#define RPC_NO_MEMBER_TEXT "no such member"

/* Appends {id, addr, raft_addr, role, name?, peer_url?}, to which the caller may add entries. */
map_t rpc_member(buffer_t *out, const member_t *member);

/* [{id, addr, raft_addr, role, waits_for?, spare?}…], as in the results of status and member_*.
 * `leader`: the status that came with `config`, or NULL unless this node leads. */
void rpc_members(buffer_t *out, const config_t *config, const message_raft_status_t *leader);

/* A whole member_add request. `ticket` may be 0. */
void rpc_member_add(buffer_t *out, uint32_t msgid, uint64_t id, const char *addr,
                    const char *raft_addr, uint32_t ticket);
/* A whole request that tells a new node of the member at these addresses. */
void rpc_member_introduce(buffer_t *out, uint32_t msgid, const char *addr, const char *raft_addr);

/* What `status` tells of a node. A new one has cluster 0 and is its own only member; one that begins
 * to be another's has no member. */
typedef struct rpc_node {
    uint64_t cluster, node;
    uint64_t added; /* the id in the result of member_add */
    char addr[LIMIT_ADDR_BYTES], raft_addr[LIMIT_ADDR_BYTES]; /* empty: it does not tell */
    uint64_t awaits; /* the node that it expects to found its cluster; 0: none */
    uint64_t leader; /* 0: it knows none */
    uint64_t commit;
    config_t members; /* `index` 0: it does not tell; above `commit`: they may not last */
    char peers[LIMIT_PEERS_BYTES];
    bool as_etcd;
    bool restored_alone;
    standing_t standing; /* STANDING_END: it does not tell */
    size_t copying;      /* how many members lack the data; only the leader knows them */
    /* It is one, and has no leader of its own. `cluster`, `leader` and `members` are then what it
     * has heard. */
    bool client_instance;
} rpc_node_t;

/* Reads the response to the status or member_add request `msgid`, from a node that may send
 * anything. DRAX_EAGAIN: it is some other message. DRAX_EINVAL: it is an error, which `response`
 * describes. DRAX_EPROTO: it is malformed. */
int rpc_node_read(rpc_node_t *out, rpc_response_t *response, slice_t payload, uint32_t msgid);

#endif

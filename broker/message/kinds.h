/* kinds.h: the table of all messages between actors. Include it through message.h.
 *
 * Each kind has one row. The enum, the name, the struct, the encoder, the decoder, message_clear
 * and the tests' random messages all follow from it.
 *
 *   MESSAGE_ROW(number, ID, body, fields)   MESSAGE_<ID> has the member `body` of message_t, whose
 *                                           type is message_<body>_t. It is encoded as an array
 *   MESSAGE_SAME(number, ID, OTHER)         it has the body of MESSAGE_<OTHER>. Use this only if
 *                                           every field means the same in both
 *   MESSAGE_BARE(number, ID, field)         it has no struct, and is encoded as that one field
 *
 * fields.h lists the types of fields. Numbers below MESSAGE_PEER_LAST travel between nodes, so
 * their rows can change only with a new cluster version (docs/internals/messages.md): a new field
 * is `.optional`, and its sender leaves it 0 below that version. The other numbers, up to
 * MESSAGE_KIND_END, are for messages within a node.
 *
 * There is no include guard, because a file expands the table by defining these three macros and
 * including it.
 */

/* clang-format off */
/* NOLINTBEGIN(bugprone-branch-clone): kinds with the same body expand to the same code */

/* Storage to raft: the digest of its state. Raft to storage: the digest that a majority has, and
 * this node has not. The row comes first because heartbeats contain its struct. */
MESSAGE_ROW(58, DIGEST, digest, FIELDS_OF_DIGEST())

/* ---- between the raft actors of two nodes ---- */

/* Dissertation 3.4, 9.6. In a PRE_VOTE, message.term is the term that the candidate would take. */
MESSAGE_ROW(3, VOTE, vote,
    FIELD_INDEX(last_index)
    FIELD_INDEX(last_term)
    FIELD_BOOL(transfer) /* the leader asked for this election, so leases do not forbid it */
    FIELD_MEMBER_MARK)
MESSAGE_SAME(1, PRE_VOTE, VOTE)

/* A pre-vote that is granted has the candidate's term, and one that is refused has the voter's. */
MESSAGE_ROW(4, VOTE_RESULT, vote_result,
    FIELD_BOOL(granted)
    /* Not 0: this refusal is a weak vote (vote_t in actors/raft/core/loss.h). */
    FIELD_HEADER_U64(weak_vote, FIELD_BITS(0, 63)))
MESSAGE_SAME(2, PRE_VOTE_RESULT, VOTE_RESULT)

/* Dissertation 3.5. */
MESSAGE_ROW(5, APPEND, append,
    FIELD_INDEX(prev_index)
    FIELD_INDEX(prev_term)
    FIELD_INDEX(commit)
    FIELD_INDEX(time_ms) /* the leader's cluster time now */
    FIELD_ENTRIES(entries, FIELD_BEGINS_AT(prev_index, 1))
    FIELD_MEMBER_MARK)

/* On success, the follower's durable log matches up to `index`. In a rejection, `index` is the
 * refused prev_index, and the hint says where the leader should probe next. */
MESSAGE_ROW(6, APPEND_RESULT, append_result,
    FIELD_BOOL(rejected)
    FIELD_INDEX(index)
    FIELD_INDEX(hint_index)
    FIELD_INDEX(hint_term)
    FIELD_FROM_COPY)

/* Bits 0 to 3 and 32 to 35 of the header fields are not free, because release 0.10.0 sets them. */
MESSAGE_ROW(7, HEARTBEAT, heartbeat,
    FIELD_INDEX(commit) /* capped at what the peer is known to hold */
    FIELD_U64(round)    /* numbers the leader's rounds for ReadIndex (dissertation 6.4) */
    FIELD_INDEX(time_ms)
    FIELD_INDEX(digest_of, .optional = 3) /* the index whose digest the leader asks for */
    /* The digest that a majority of the voters has. If there is none, `index` is 0, and `digest` is
     * the index at which they differ, or 0. */
    FIELD_DIGEST(agreed)
    FIELD_MEMBER_MARK
    /* How many blocks of the receiver the leader has refused, modulo MESSAGE_REFUSED_END. */
    FIELD_HEADER_U64(refused_blocks, FIELD_BITS(40, 62))
    FIELD_HEADER_BOOL(cluster_full, FIELD_BITS(63, 63))) /* no quorum has disk space */

MESSAGE_ROW(8, HEARTBEAT_RESULT, heartbeat_result,
    FIELD_U64(round)
    FIELD_BOOL(watched)                  /* a client of this node waits for committed entries */
    FIELD_INDEX(rtt_ms, .optional = 1)   /* to a majority and back */
    FIELD_DIGEST(digest, .optional = 2)  /* as asked for */
    FIELD_HEADER_U64(levels, FIELD_BITS(0, 29) | FIELD_BITS(32, 39)) /* see LEVELS_SPOKEN */
    FIELD_FROM_COPY
    FIELD_HEADER_BOOL(idle, FIELD_BITS(31, 31)) /* the sender has no write in progress */
    /* Of the sender's `node` key pair, below MESSAGE_FINGERPRINT_END; 0: it has none. */
    FIELD_HEADER_U64(key_fingerprint, FIELD_BITS(40, 62))
    FIELD_HEADER_BOOL(disk_full, FIELD_BITS(63, 63)))

MESSAGE_BARE(9, TIMEOUT_NOW, FIELD_NIL)

/* A block for the leader. `boot` and `seq` name it at its gateway, and are 0 in a block of
 * storage. */
MESSAGE_ROW(10, FORWARD, propose,
    FIELD_U64(boot)
    FIELD_U64(seq)
    FIELD_CODE(unused)
    FIELD_PAYLOAD(payload))

/* A follower asks the leader for a read index. A gateway numbers its reads. */
MESSAGE_ROW(11, READ_INDEX, read,
    FIELD_U64(boot)    /* the gateway's */
    FIELD_U64(read_id) /* stands for this read and all before it */
    FIELD_INDEX(index) /* in a result: the reads are safe once this index is applied */
    FIELD_CODE(code)   /* why there is no index */
    FIELD_MEMBER_MARK /* in a result */
    FIELD_FROM_COPY)   /* in a request */
MESSAGE_SAME(12, READ_INDEX_RESULT, READ_INDEX)

/* A follower fetches a snapshot chunk by chunk, and every chunk describes the snapshot. FETCH and
 * CHUNK also pass between raft and storage, which asks for a new state with an empty FETCH. */
MESSAGE_ROW(15, SNAPSHOT_CHUNK, snapshot,
    FIELD_ID(peer)     /* within a node: the node at the other end */
    FIELD_U64(session) /* names one LevelDB snapshot at the sender; 0: begin a new one */
    FIELD_INDEX(chunk) /* counts from 0 */
    FIELD_BOOL(last)
    FIELD_CODE(code)   /* not 0: the session ended with this error; begin again */
    FIELD_INDEX(index) /* of the last entry that the snapshot includes */
    FIELD_INDEX(snapshot_term)
    FIELD_INDEX(time_ms)
    FIELD_MEMBERSHIP   /* at `index` */
    FIELD_U64(state_bytes, .optional = 1) /* within a node: the snapshot's disk space */
    FIELD_PAYLOAD(payload, .may_be_empty = true)
    /* The receiver may delete its own state to get this much disk space; 0: it may not. */
    FIELD_HEADER_U64(may_free_bytes, FIELD_BITS(0, 63)))
MESSAGE_SAME(13, SNAPSHOT_OFFER, SNAPSHOT_CHUNK) /* the log that the follower needs is gone */
MESSAGE_SAME(14, SNAPSHOT_FETCH, SNAPSHOT_CHUNK)

/* These also pass between the gateway and raft, and `token` names a request at its gateway. If
 * REMOVE or KEY_ON fails with DRAX_EINVAL because a member is missing, `lacking` is that member. */
MESSAGE_ROW(16, ADMIN, admin,
    MESSAGE_FIELD(union { uint64_t token; uint64_t boot; uint64_t machine; };, FIELD_U64(token))
    FIELD_ENUM(admin_op_t, op, ADMIN_ADD, ADMIN_END - 1)
    MESSAGE_FIELD(union { uint64_t id; uint64_t lacking; uint64_t voters; };, FIELD_ID(id))
    MESSAGE_FIELD(union { char addr[LIMIT_ADDR_BYTES]; char name[LIMIT_ADDR_BYTES]; };,
                  FIELD_TEXT(addr, LIMIT_ADDR_BYTES))
    FIELD_TEXT(raft_addr, LIMIT_ADDR_BYTES)
    FIELD_CODE(code) /* in a result */
    /* A result names the leader. In REMOVE, `force` 1 skips the quorum check; 0.2.0 ignores it. */
    MESSAGE_FIELD(union { uint64_t leader; uint64_t force; uint64_t ticket; uint64_t scheme;
                          uint64_t flags; };,
                  FIELD_ID(leader))
    FIELD_MEMBERSHIP) /* in a result */
MESSAGE_SAME(17, ADMIN_RESULT, ADMIN)

/* The sender's latest membership. It tells the receiver only where to connect to, or that it is not
 * a member (actors/raft/not_member.c). */
MESSAGE_BARE(18, MEMBERS, FIELD_MEMBERSHIP)

/* Measures a round trip. The gateway also sends it to a quiet actor, to see whether it lives. */
MESSAGE_ROW(19, PING, ping,
    FIELD_INDEX(number) /* counts from 1 */
    FIELD_BOOL(back)
    /* On the way there: the sender is sound (actors/raft/sound.c). */
    FIELD_HEADER_BOOL(sound, FIELD_BITS(0, 63)))

/* ---- between any two actors of a node ---- */

/* Never change this row, because actors of two releases must still find each other. The header
 * names the sender's release (actors/life/mail.c). */
MESSAGE_ROW(32, HELLO, hello,
    FIELD_ENUM(actor_t, actor, ACTOR_NONE, ACTOR_END - 1)
    FIELD_BOOL(reply)) /* it answers a HELLO, and is not answered again */

/* ---- raft to storage ---- */

MESSAGE_BARE(33, OPEN, FIELD_NIL) /* asks for OPENED */

/* Says who this node is. */
MESSAGE_ROW(34, FORMAT, format,
    FIELD_U64(cluster) /* 0: it has none yet, but keeps its id and whom it is to join */
    FIELD_ID(node)
    /* Where the node looks for its peers until its log names them. Without members, it founds the
     * cluster alone. With index 1, these are the cluster's first members and its first entry. */
    FIELD_MEMBERSHIP)

/* Storage makes the hard state durable, and then the entries. It applies durable entries up to
 * `commit`, which can be ahead of them on a leader. */
MESSAGE_ROW(35, WRITE, write,
    FIELD_U64(seq) /* counts from 1 after each OPEN; 0: only `commit` counts, and nobody answers */
    FIELD_BOOL(has_hard_state)
    FIELD_INDEX(term)
    FIELD_ID(vote)
    FIELD_INDEX(commit)
    FIELD_INDEX(time_ms)
    FIELD_BOOL(leader)
    FIELD_ENTRIES(entries) /* if the log already has their first index, it is truncated there */
    FIELD_ACK(ack))        /* to be sent as soon as this is durable */

/* Asks for old entries that a peer needs. */
MESSAGE_ROW(36, FETCH, fetch,
    FIELD_ID(peer)
    FIELD_INDEX(from)
    FIELD_U64(max_bytes)) /* but at least one entry */

MESSAGE_SAME(37, READ_READY, READ_INDEX) /* goes to the gateway instead if the reads are held */

MESSAGE_ROW(38, CLOCK, clock,
    FIELD_INDEX(time_ms) /* the cluster time now */
    FIELD_BOOL(leader)
    FIELD_INDEX(term)
    FIELD_ENUM(raft_doubt_t, doubt, RAFT_DOUBT_NONE, RAFT_DOUBT_END - 1)) /* to be remembered */

/* ---- storage to raft ---- */

/* All that raft needs to start. */
MESSAGE_ROW(39, OPENED, opened,
    FIELD_BOOL(formatted)    /* false: the home is empty, and only `node` may be set */
    FIELD_U64(cluster)
    FIELD_ID(node)
    FIELD_INDEX(term)
    FIELD_ID(vote)
    FIELD_INDEX(first_index) /* of the journal; last_index + 1 if it is empty */
    FIELD_INDEX(last_index)
    FIELD_INDEX(commit)      /* at least what is applied, and at most last_index */
    FIELD_INDEX(time_ms)     /* the cluster time of the last entry or snapshot */
    FIELD_BOOL(no_space)
    FIELD_U64(gateway_boot)  /* a lower bound for the last boot of this node's gateway */
    FIELD_TERM_RUNS(runs, run_count)     /* runs[0].index is first_index - 1 */
    FIELD_CONFIGS(configs, config_count) /* the newest, from a committed one on, in order */
    FIELD_MEMBERSHIP         /* as FORMAT gave it */
    FIELD_INDEX(lost_index)  /* the disk lost the log's end, which was here; 0: not known */
    FIELD_INDEX(lost_term)
    FIELD_ENUM(raft_doubt_t, doubt, RAFT_DOUBT_NONE, RAFT_DOUBT_END - 1)
    FIELD_BOOL(time_lost)    /* the cluster time was lost with the state */
    FIELD_BOOL(restored)     /* the home was made from a snapshot */
    FIELD_BOOL(confirmed))   /* the operator wants this cluster although another one calls it */

/* Also sent, with the last `seq` again, when first_index, no_space or reserve_left changes. */
MESSAGE_ROW(40, WRITTEN, written,
    FIELD_U64(seq)           /* every WRITE up to this one is durable */
    FIELD_INDEX(first_index)
    FIELD_INDEX(applied)
    FIELD_BOOL(no_space)
    FIELD_BOOL(reserve_left) /* in spite of no_space, writes that free space can still be made */
    FIELD_ACK(ack))          /* that storage has sent since the last WRITTEN */

MESSAGE_ROW(41, FETCHED, fetched,
    FIELD_ID(peer)
    FIELD_INDEX(from)
    FIELD_CODE(code) /* DRAX_ECOMPACTED if `from` is before the journal's first index */
    FIELD_ENTRIES(entries, FIELD_BEGINS_AT(from, 0)))

/* The chunk is stored. If it is the last one, the snapshot is installed. */
MESSAGE_SAME(42, SNAPSHOT_STAGED, SNAPSHOT_CHUNK)

MESSAGE_ROW(59, DAMAGE, damage, FIELD_ENUM(damage_kind_t, kind, DAMAGE_NONE, DAMAGE_KINDS - 1))

/* ---- gateway to raft ---- */

MESSAGE_SAME(43, PROPOSE, FORWARD) /* storage also proposes expiries */

/* All reads up to `read_id` need a read index. */
MESSAGE_ROW(44, READ, read_request,
    FIELD_U64(boot)
    FIELD_U64(read_id)
    FIELD_BOOL(held)) /* their answers wait in the gateway, so READ_READY goes there */

/* The node is stopping, and its gateway waits for `released` in RAFT_STATUS. */
MESSAGE_ROW(61, STAY, stay, FIELD_BOOL(last_call)) /* the stop-wait is nearly over */

MESSAGE_BARE(63, CAUGHT_UP, FIELD_NIL) /* the node need not be a client instance any more */

/* ---- raft to gateway ---- */

/* What a client instance has heard of its cluster. */
MESSAGE_ROW(62, CLIENT_OF, client_of,
    FIELD_U64(cluster)  /* 0: the node is no client instance */
    FIELD_ID(leader)    /* 0: it has heard of none for a while */
    FIELD_BOOL(settled) /* the leader has shown once that most members have the data */
    FIELD_TEXT(member, LIMIT_ADDR_BYTES) /* that its clients should call, or "" */
    FIELD_MEMBERSHIP)

/* The block was neither appended nor forwarded, so it is safe to drop. */
MESSAGE_ROW(45, PROPOSE_REFUSED, refused,
    FIELD_U64(boot)
    FIELD_U64(seq)
    FIELD_CODE(code)) /* DRAX_ENOTLEADER, DRAX_ENOSPC, or DRAX_EAGAIN if too much is uncommitted */

MESSAGE_SAME(46, READ_FAILED, READ_INDEX)

MESSAGE_ROW(47, RAFT_STATUS, raft_status,
    FIELD_U64(cluster)
    FIELD_ID(node)
    FIELD_ENUM(raft_role_t, role, RAFT_FOLLOWER, RAFT_LEARNER)
    FIELD_ID(leader)
    FIELD_INDEX(term)
    FIELD_INDEX(commit)
    FIELD_BOOL(no_space)
    FIELD_BOOL(cluster_full) /* no quorum has space, so writes that add data are refused */
    FIELD_BOOL(damaged)      /* this node's state */
    FIELD_BOOL(excluded)     /* the cluster has removed or rejected this node */
    FIELD_BOOL(removed)      /* it has removed it */
    FIELD_BOOL(released)     /* after STAY: the node may end */
    FIELD_BOOL(restored_alone) /* it was restored from a snapshot, and is the only voter */
    /* An entry that was promptly committed without this node, or 0. It stays until it is stored,
     * or until the quorum stalls too. */
    FIELD_INDEX(missing)
    FIELD_U64(gateway_boot)  /* a new gateway must take a boot above this */
    FIELD_INDEX(time_ms)
    FIELD_ENUM(raft_loss_t, loss, RAFT_LOSS_NONE, RAFT_LOSS_KNOWN)
    FIELD_U64(refused)       /* changes when the leader refuses blocks of this node; 0: not known */
    FIELD_TEXT(problem, LIMIT_PROBLEM_BYTES) /* that needs an operator, or "" */
    FIELD_ID(awaits)         /* whom a new node expects to found its cluster */
    FIELD_U64(rtt_ms)        /* the least time that a write spends on the network; 0: not known */
    FIELD_U64(spares)        /* a bit for each member that is one; only the leader knows them */
    FIELD_U64(level)         /* the committed cluster version, or 0; MEMBERSHIP's may be higher */
    FIELD_MEMBERSHIP         /* the latest; that of a new node has only the node itself */
    FIELD_WAITS(waits))      /* only the leader knows them */

/* ---- gateway to storage ---- */

/* At most one of the three numbers is set. Without any, the reads may be stale. */
MESSAGE_ROW(48, QUERY, query,
    FIELD_U64(read_id) /* wait for READ_READY of this read or a later one */
    FIELD_INDEX(index) /* wait until this index is applied */
    FIELD_U64(held_id) /* answer at once, because the gateway waits for the index of this read */
    /* Storage needs no READ_READY while it is the sole member's, and has applied its whole log. */
    FIELD_BOOL(alone)
    /* The gateway has room only for small answers. Storage hands back the reads that do not fit
     * into its turn, with an empty outcome. */
    FIELD_BOOL(small)
    /* Otherwise, storage does so once the answers are larger than this. 0: it never does. */
    FIELD_U64(room_bytes)
    FIELD_PAYLOAD(payload)) /* a batch (block.h) of requests */

/* Starts or stops CHANGES. The first CHANGES is empty, and says where storage is. Raft gets this
 * message too, and learns whether the gateway waits for committed entries. */
MESSAGE_ROW(53, SUBSCRIBE, subscribe, FIELD_BOOL(on))

MESSAGE_ROW(54, HISTORY, history, FIELD_PAYLOAD(payload)) /* a batch of questions (past.h) */

/* ---- storage to gateway, which also reads the first field as message.stamp ---- */

MESSAGE_ROW(49, ANSWER, answer,
    FIELD_STAMP(stamp)
    /* As in the QUERY. If it is not 0, the answers are valid only if READ_READY of this read or a
     * later one names an index that is not above stamp.applied. */
    FIELD_U64(held_id)
    FIELD_PAYLOAD(payload)) /* a batch of outcomes */

/* The block with this `boot` and `seq` was applied. */
MESSAGE_ROW(50, RESULT, result,
    FIELD_STAMP(stamp)
    FIELD_U64(boot)
    FIELD_U64(seq)
    FIELD_PAYLOAD(payload)) /* a batch with the outcome of each command */

/* A block came out of order, so the gateway proposes those after `last_seq` again. */
MESSAGE_ROW(51, SKIPPED, skipped,
    FIELD_STAMP(stamp)
    FIELD_U64(last_boot) /* the greatest boot of this node's gateway so far */
    FIELD_U64(last_seq)  /* the last block of that boot that was applied */
    FIELD_U64(seq))      /* the skipped block, or 0 if it is of an earlier boot */

MESSAGE_ROW(52, STORE_STATUS, store_status,
    FIELD_STAMP(stamp)
    FIELD_U64(history_first)                     /* the first revision in the history */
    FIELD_PAYLOAD(roster, .may_be_empty = true)) /* the users (roster.h), if they have changed */

MESSAGE_BARE(60, DISK_FAILED, FIELD_NIL) /* storage ends because of an I/O error */

/* The changes after revision `after`, up to stamp.revision. */
MESSAGE_ROW(55, CHANGES, changes,
    FIELD_STAMP(stamp)
    FIELD_U64(after)
    FIELD_PAYLOAD(payload)) /* a batch of events, whose tokens are their revisions */

/* A batch of outcomes: of the questions of HISTORY, or of requests that waited for a lock. */
MESSAGE_ROW(56, PAST, outcomes,
    FIELD_STAMP(stamp)
    FIELD_PAYLOAD(payload))
MESSAGE_SAME(57, SETTLED, PAST)

/* NOLINTEND(bugprone-branch-clone) */

#undef MESSAGE_ROW
#undef MESSAGE_SAME
#undef MESSAGE_BARE

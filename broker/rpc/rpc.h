/* rpc.h: the client protocol's requests and answers (docs/reference/PROTOCOL.md).
 *
 * A request is decoded the same way in two places: by the gateway, to refuse it before it costs
 * anything, and by the state, to apply it. So a command in the log is the client's own payload, and
 * decoding depends on those bytes alone: no local setting, no clock.
 *
 * An answer travels as "outcome" bytes: the two msgpack values `error, result` of a response. The
 * gateway puts the array header, kind and msgid before them, and looks at the code alone.
 */
#ifndef DRAX_BROKER_RPC_H
#define DRAX_BROKER_RPC_H

#include "broker/message/past.h"
#include "broker/message/sender.h"
#include "broker/pack/pack.h"
#include "broker/rpc/methods.h"

#define METHOD_ROW_ENUM(number, id, ...) METHOD_##id = (number),
#define METHOD_ROW_COUNT(number, id, ...) METHOD_COUNTED_##id,

enum { METHODS_ALL(METHOD_ROW_COUNT) METHOD_ROWS };

/* The methods of clients are the rows of methods.h, numbered from 1 to METHOD_ROWS. */
typedef enum {
    METHOD_UNKNOWN = 0,
    METHOD_EXPIRE = METHOD_ROWS + 1, /* internal (expire_open); request_decode never gives it */
    METHOD_END,
    METHODS_ALL(METHOD_ROW_ENUM)
} method_t;

typedef enum {
    METHOD_KIND_LOCAL, /* answered by the gateway: ping, status */
    METHOD_KIND_READ,  /* get, exists, list, range, lease_get, member_list, snapshot; watch: its
                          begin */
    METHOD_KIND_WRITE, /* through the log */
    METHOD_KIND_ADMIN, /* membership and leadership, through the raft actor */
    METHOD_KIND_WATCH, /* about what the gateway keeps for a connection: watch_cancel */
    METHOD_KIND_LOCK   /* about a request that waits in the gateway: lock_cancel */
} method_kind_t;

/* What a user needs in order to call a method (SECURITY.md). An administrator may call all. */
typedef enum {
    METHOD_RIGHT_ADMIN,
    METHOD_RIGHT_ANY_USER,
    METHOD_RIGHT_READ_KEY, /* a grant that covers the request's key, directory or range */
    METHOD_RIGHT_READ_DIRECTORY,
    METHOD_RIGHT_READ_RANGE,
    METHOD_RIGHT_WRITE_KEY,
    METHOD_RIGHT_WRITE_DIRECTORY,
    METHOD_RIGHT_WRITE_RANGE,
    METHOD_RIGHT_OWN_LEASE, /* the request's lease belongs to the user */
    METHOD_RIGHT_OWN_ROLE,  /* the user has the request's role */
    METHOD_RIGHT_COMPACT,   /* the right to compact the history */
    METHOD_RIGHT_BACKUP,    /* the right to take backups */
    METHOD_RIGHT_OPERATIONS /* the rights for all compares and operations of the transaction */
} method_right_t;

/* The result of a successful write (store/state/writes/outcome.c). */
typedef enum {
    METHOD_RESULT_REVISION, /* {revision} */
    METHOD_RESULT_INDEX,    /* {index, revision} */
    METHOD_RESULT_PAIR,     /* {key, value, index, revision} */
    METHOD_RESULT_SUM,      /* {value, index, revision} */
    METHOD_RESULT_DELETED,  /* {deleted, revision} */
    METHOD_RESULT_TOKEN,    /* {token, lease, revision} */
    METHOD_RESULT_LEASE,    /* {lease, ttl_ms} */
    METHOD_RESULT_CUSTOM    /* the handler writes the result itself */
} method_result_t;

/* The columns of methods.h. `method` must not be METHOD_UNKNOWN. */
method_kind_t method_kind(method_t method);
method_right_t method_right(method_t method);
bool method_scans(method_t method);
unsigned method_version(method_t method);
bool method_adds_data(method_t method);         /* false for all but writes */
method_result_t method_result(method_t method); /* only for writes */
/* Is it a write whose first parameter is the name of a user or a role? */
bool method_changes_user(method_t method);
const char *method_name(method_t method);
method_t method_find(slice_t name); /* METHOD_UNKNOWN when it is none that a client may call */

typedef enum { RPC_REQUEST = 0, RPC_RESPONSE = 1, RPC_NOTIFICATION = 2 } rpc_kind_t;

/* Error codes of the protocol, in its words. */
typedef enum {
    RPC_OK = 0,
    RPC_KEY_NOT_FOUND,
    RPC_KEY_EXISTS,
    RPC_KEY_MODIFIED,
    RPC_PREVIOUS_NOT_SPECIFIED,
    RPC_CANNOT_LOCK,
    RPC_LOCK_LOST,
    RPC_LEASE_NOT_FOUND,
    RPC_COMPACTED,
    RPC_INVALID_ARGUMENT,
    RPC_UNKNOWN_METHOD,
    RPC_TOO_LARGE,
    RPC_PERMISSION_DENIED,
    RPC_UNAVAILABLE,
    RPC_TIMEOUT,
    RPC_CODE_END
} rpc_code_t;

const char *rpc_code_name(rpc_code_t code);
rpc_code_t rpc_outcome_code(slice_t outcome);

/* One request, decoded. All slices borrow from the payload. */
typedef struct request {
    rpc_kind_t kind;
    uint32_t msgid; /* 0 where it could not be read */
    method_t method;
    slice_t key; /* key, directory, start of a range, or a user's name */
    slice_t end; /* range */
    bool single; /* range: `end` was false, so the range is `key` alone */
    slice_t value;
    bool has_previous; /* previous was given and is not nil */
    uint64_t previous;
    bool stale, keys_only, count_only, reverse, lives;
    bool full, whole, shallow, keep_value, keep_lease, with_keys;
    bool with_previous; /* the option previous */
    bool pin, pinned, sizes; /* pin, pinned: range, from the etcd port (message/etcd_request.h) */
    uint64_t max_bytes;      /* range and txn, likewise; 0: not given */
    bool uncounted; /* range: `count` is false */
    bool txn_writes; /* txn: one of its branches has a write, possibly in a nested txn */
    bool txn_nests;  /* txn: one of its branches has a txn */
    bool txn_deletes_all; /* txn: request_deletes_all holds for one of its operations */
    unsigned level;  /* the cluster version from which on the log may hold it */
    unsigned version; /* the cluster version from which on it is served as a read */
    uint64_t limit; /* 0: none */
    bool reads_alone; /* an option was named, if only as nil, that no entry of the log may have */
    bool has_view;
    bool has_after;
    slice_t after;
    uint64_t view;   /* list, range: the view that the page comes from; 0: none yet */
    uint64_t ttl_ms; /* 0: none */
    uint64_t lease;  /* 0: none */
    bool by_alias;   /* `lease` is not a number, but the id by which etcd clients know the lease */
    uint64_t alias;  /* lease_grant: the id that the client chose; 0: none */
    slice_t client;  /* exactly once; size 0: none */
    uint64_t seq;
    bool has_fence;
    slice_t fence_key;
    uint64_t fence_token;
    uint64_t id; /* member id; 0: none */
    bool force;  /* member_remove */
    bool https;  /* member_reserve */
    bool keep_logins; /* key_on */
    bool introduce;   /* member_add */
    uint64_t ticket; /* member_add; 0: none */
    slice_t addr, raft_addr;
    slice_t host;   /* lock; size 0: none */
    uint64_t pid;   /* lock; 0: none */
    uint64_t token; /* unlock */
    bool has_value; /* lock */
    bool has_wait;
    uint64_t wait_ms;
    uint32_t target;                   /* lock_cancel: a msgid */
    slice_t compares, then, otherwise; /* txn: each a list, checked; see below */
    uint64_t from;                     /* watch: the first revision wanted; 0: none given */
    uint64_t snapshot, chunk;          /* snapshot: which (0: a new one), and what of it */
    uint64_t check, log_index;         /* verify: which (0: a new one), and where its digest is */
    uint64_t revision;                 /* get, range: read at this one; compact: the floor */
    bool no_pairs, has_credit;         /* watch: `pairs` is false; `credit` was given */
    slice_t watches;                   /* watch_progress: a list of ids with its head, checked */
    uint64_t watch;                    /* watch_cancel and credit: which */
    uint64_t credit;                   /* of a watch; of a notification, 0 if it is another */
    uint64_t heartbeat_ms;             /* of a watch or a lock; 0: not given */
    bool admin;                        /* users */
    slice_t public_keys, read, write;  /* users: each a list of strings, checked; size 0: none */
    slice_t read_prefix, write_prefix; /* users: likewise */
    bool compact;                      /* users: the right to compact */
    bool backup;                       /* users: the right to take backups */
    slice_t roles;                     /* users: a list of names, checked; size 0: none */
    slice_t password_hash;             /* users: size 0: none */
    slice_t role;                      /* the name of a role; its range is `key` and `end` */
    bool may_read, may_write;          /* role_grant: the option right */
    bool shared;                       /* lease_grant: the lease gets no owner */
    slice_t as;                        /* a read with no more than this user may; size 0: none */
    sender_t sender;                   /* from command_decode */
} request_t;

/* As method_kind, except that a transaction without a write in either branch is a read. */
method_kind_t request_kind(const request_t *request);
/* As method_scans, but it takes the request's parameters and options into account. */
bool request_scans(const request_t *request);

/* What an error's code does not tell. It is the number `reason` in the error's details, so that
 * the etcd port need not match the text. Only that port gets it. */
typedef enum {
    REASON_NONE = 0,
    REASON_BUSY = 1,     /* the node lacks room at the moment, and a retry will succeed */
    REASON_NO_SPACE = 2, /* on the disk, or under the quota */
    REASON_TOO_MANY_WATCHES = 3,
    REASON_NO_LOGIN = 4,
    REASON_UNKNOWN_USER = 5,
    REASON_REQUEST_SIZE = 6,
    REASON_NOT_STORABLE = 7, /* there is no room to keep the response for a retry */
    REASON_NO_ROLE = 8,
    REASON_NOT_GRANTED = 9, /* the role to the user, or the range to the role */
    REASON_PROTECTED = 10,  /* the role root */
    REASON_ASIDE = 11       /* the node is aside or full, so only another node is worth a retry */
} rpc_reason_t;

/* Why a request was refused: a code of the protocol and a sentence. Static or in-struct storage. */
typedef struct rpc_error {
    rpc_code_t code;
    char text[160];
    rpc_reason_t reason;
} rpc_error_t;

/* Decodes one client payload: pre-scan, then every rule of the protocol that needs no state: shape,
 * types, ranges, key length, unknown options, trailing bytes, ttl with lease.
 * 0: `out` is a request to serve. DRAX_EAGAIN: a message without an answer: the notification
 * `credit` when out->credit is not 0, else (kind 1, other notifications) one to ignore.
 * DRAX_EPROTO: refuse it with `error`; out->msgid is set where it could be read. */
int request_decode(slice_t payload, request_t *out, rpc_error_t *error);
/* The same of what a gateway has passed on, with its sender. */
int command_decode(slice_t command, request_t *out, rpc_error_t *error);
/* As request_decode, but also accepts whole floats. If there are any, `*payload` becomes the same
 * request with integers, which is stored in the empty buffer `copy`. The caller frees that. */
int request_decode_floats(slice_t *payload, buffer_t *copy, request_t *out, rpc_error_t *error);

/* ---- watches (watch.c) ---- */

/* Does the method begin a watch or a long poll? */
bool method_watches(method_t method);
/* The changes that a watch or a history request asks for. The filter borrows from the request and
 * from `scratch`, which has room for LIMIT_KEY_BYTES + 1. */
filter_t request_filter(const request_t *request, uint8_t *scratch);
/* A request that needs the same permission as the filter's watch. It borrows from the filter. */
request_t filter_request(const filter_t *filter, const sender_t *sender);

/* ---- users (users.c) ---- */

/* With UNAVAILABLE, to who is still at a plain listener: a client that has keys goes on with them. */
#define RPC_KEYS_ON_TEXT "the cluster takes keys now: connect anew, with credentials"

/* The name of a user or a role is UTF-8 without control characters, and does not begin with @. */
bool rpc_name_valid(slice_t name);
bool rpc_role_valid(slice_t name);
/* A name for a log line or a message: printable ASCII without spaces, and otherwise \xHH. A longer
 * name than a user's may be cut. */
typedef struct shown_name {
    char text[4 * LIMIT_USER_NAME_BYTES + 1];
} shown_name_t;
shown_name_t rpc_name_shown(slice_t name);
/* Whether it is a bcrypt hash whose cost is at most LIMIT_PASSWORD_COST. */
bool rpc_password_hash_valid(slice_t hash);
/* The value of the option `right` of role_grant. At least one of the two must be true. */
const char *rpc_right_name(bool read, bool write);
/* Takes the next string off `list`, which a decoded request has. False: no more. */
bool rpc_string_next(slice_t *list, slice_t *out);

/* ---- transactions (txn.c) ----
 *
 *   compares        = [[key, target, op, operand] | [start, end, target, op, operand] ...]
 *   then, otherwise = [[method, [positional..., {options}?]] | nested ...]
 *   nested          = ["txn", [compares, then, otherwise]]
 *
 * request_decode has checked all of it, the parameters of each operation included, so what a list
 * of a decoded request holds can be read without looking for mistakes.
 */
typedef enum {
    COMPARE_INDEX,
    COMPARE_VERSION,
    COMPARE_VALUE,
    COMPARE_EXISTS,
    COMPARE_CREATED, /* this target and the following need cluster version 2 */
    COMPARE_LEASE,
    COMPARE_ALIAS, /* its `number` is an alias_rank */
    COMPARE_TARGETS
} compare_target_t;
typedef enum { COMPARE_EQUAL, COMPARE_UNEQUAL, COMPARE_LESS, COMPARE_GREATER } compare_op_t;

/* Aliases are compared as signed numbers, as in etcd. Their ranks have that order unsigned. */
static inline uint64_t alias_rank(uint64_t alias) {
    return alias ^ (UINT64_C(1) << 63);
}

typedef struct compare {
    slice_t key;   /* or the start of the range */
    bool has_end;  /* it has the form with an end, which needs cluster version 2 */
    bool is_range; /* and that end is not false */
    slice_t end;   /* of the range; size 0: no upper bound */
    compare_target_t target;
    compare_op_t op;
    uint64_t number; /* of all targets but value; exists: 0 or 1 */
    slice_t value;
} compare_t;

/* A place in one of the lists; slices borrow from the request's payload. */
typedef struct txn_list {
    size_t left;
    slice_t rest;
} txn_list_t;

int txn_list_open(txn_list_t *out, slice_t list); /* DRAX_EPROTO: not an array */
/* 1: the next one. 0: no more. DRAX_EPROTO: malformed. */
int txn_compare_next(txn_list_t *self, compare_t *out);
/* Likewise. Of a nested txn, only the method and the three lists are set. */
int txn_operation_next(txn_list_t *self, request_t *out);

/* `part` is an operation, or else the get or range that reads the keys of a compare. */
typedef int txn_visit_fn(void *hint, const request_t *part, bool compare);
/* Visits the compares and both branches of a decoded txn, in that order. In place of a nested txn
 * it visits the parts of that txn. Stops at the first result that is not 0, and returns it. */
int txn_visit(const request_t *txn, txn_visit_fn *visit, void *hint);

/* The one command that no client sends: what is due, each as storage found it then: a key with its
 * revision (index), a lease with how often it was renewed.
 *
 *   expire = ["expire", [[key, revision] | [lease, renewals] ...]]    key = bin, lease = uint
 *
 * An array that begins with a string is not a message of the client protocol: request_decode
 * refuses it, so none can come in through a gateway. The state tries expire_open first,
 * request_decode when that says DRAX_EAGAIN. `count` calls of the two adders must follow
 * expire_begin.
 */
void expire_begin(buffer_t *out, size_t count);
void expire_add(buffer_t *out, slice_t key, uint64_t revision);
void expire_add_lease(buffer_t *out, uint64_t lease, uint64_t renewals);

typedef struct expire {
    size_t count;
    size_t at;
    slice_t rest;
} expire_t;

typedef struct expire_item {
    slice_t key;    /* size 0: a lease */
    uint64_t lease; /* 0: a key */
    uint64_t mark;  /* revision or renewals */
} expire_item_t;

/* 0: an expire command, checked to its end. DRAX_EAGAIN: something else. DRAX_EPROTO: begins like
 * one and is malformed. Slices borrow from `command`. */
int expire_open(expire_t *out, slice_t command);
/* 1: the next one. 0: no more. */
int expire_next(expire_t *self, expire_item_t *out);

/* ---- requests that wait (wait.c) ----
 *
 * What a gateway itself puts into the log about requests that wait for a lock, by the numbers that
 * the state gave them:
 *
 *   wait = ["cancel" | "resume", [waiter ...]]
 *
 * cancel: they wait no longer. resume: whoever has stopped waiting is told of again. Like expire,
 * none of this can come from a client.
 */
typedef enum { WAIT_CANCEL, WAIT_RESUME } wait_op_t;

void wait_begin(buffer_t *out, wait_op_t op, size_t count);
void wait_add(buffer_t *out, uint64_t waiter);

typedef struct wait_list {
    wait_op_t op;
    size_t left;
    slice_t rest;
} wait_list_t;

int wait_open(wait_list_t *out, slice_t command); /* as expire_open */
int wait_next(wait_list_t *self, uint64_t *waiter);

/* The keys that a deletion removes: those of a lease, of a range, or else of a directory. */
typedef struct deletion {
    uint64_t lease;
    bool by_alias; /* as in a request */
    slice_t directory;
    bool is_range;
    slice_t start, end;
} deletion_t;

/* Whether the request may delete so many keys that they should be counted ahead. If so, `out` names
 * them, and borrows from the request's payload. */
bool request_deletion(const request_t *request, deletion_t *out);

/* What goes into the log before a large deletion, so that each node counts its keys ahead:
 * ["weigh", directory | lease | [alias] | [start, end]]. It changes nothing, and an earlier release
 * takes it for nonsense, which changes nothing either. */
void count_ahead_write(buffer_t *out, const deletion_t *deletion);
int count_ahead_open(deletion_t *out, slice_t command); /* as expire_open */

/* Outcome bytes. Success writes nil for the error; the caller then packs the result map. */
void rpc_success(buffer_t *out);
void rpc_failure(buffer_t *out, rpc_code_t code, const char *text);
/* A failure with the details {name: number}. */
void rpc_failure_with(buffer_t *out, rpc_code_t code, const char *text, const char *name,
                      uint64_t number);
/* A failure with the detail `reason`, unless that is REASON_NONE. */
void rpc_failure_because(buffer_t *out, rpc_code_t code, rpc_reason_t reason, const char *text);
/* Takes that detail, if it is there, out of a response whose outcome begins at `outcome_at`. */
void rpc_reason_remove(buffer_t *response, size_t outcome_at);
/* COMPACTED with its details: the first revision still kept. */
void rpc_compacted(buffer_t *out, uint64_t first);

/* A whole response: [1, msgid, outcome]. */
void rpc_response(buffer_t *out, uint32_t msgid, slice_t outcome);

/* The directory rules of the protocol: the prefix that holds the keys of directory `d` ("" and "/":
 * the whole store, size 0; else d without one trailing slash, plus "/"). `scratch` has room for
 * LIMIT_KEY_BYTES + 1. */
slice_t rpc_directory_prefix(slice_t directory, uint8_t *scratch);

/* Whether the request deletes every key by an empty name, or by the directory "/". */
bool request_deletes_all(const request_t *request);

#endif

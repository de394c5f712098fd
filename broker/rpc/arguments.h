/* arguments.h: the tables of the positional parameters and options that methods take (methods.h).
 *
 *   ROW(ID, name, reader, attributes...)
 *
 *   ID          gives the constant PARAM_<ID> or OPTION_<ID>
 *   name        an option's name as clients send it; for a parameter, how an error names it
 *   reader      the type, and the field of request_t. A field of another type does not compile
 *                 FLAG(field)                 true or false; NOT(field) stores the opposite
 *                 INTEGER(field, least, most)
 *                 STRING(field, least, most)  a str or bin of that many bytes
 *                 VALID(field, function)      a str or bin that the function accepts
 *                 SLICE(field, function)      the function reads it into the field
 *                 CUSTOM(function)            the function reads it into the request
 *   attributes  GIVEN(field) is set by any value except nil. For the others, see argument_t
 */
#ifndef DRAX_BROKER_RPC_ARGUMENTS_H
#define DRAX_BROKER_RPC_ARGUMENTS_H

#include "broker/rpc/rpc.h"

/* clang-format off */

#define PARAMS_ALL(ROW)                                                                            \
  ROW(KEY, "a key", STRING(key, 1, LIMIT_KEY_BYTES))                                               \
  ROW(DIRECTORY, "a directory", STRING(key, 0, LIMIT_KEY_BYTES))                                   \
  ROW(START, "start", STRING(key, 0, LIMIT_KEY_BYTES), .error = RANGE_WANTED)                      \
  ROW(END, "end", CUSTOM(end_decode), .error = RANGE_WANTED)                                       \
  ROW(VALUE, "a value", STRING(value, 0, SIZE_MAX), .must_be = "a string")                         \
  ROW(AMOUNT, "an amount", VALID(value, amount_valid),                                             \
      .must_be = "a string with a decimal integer from -2^63 to 2^63-1")                           \
  ROW(PREVIOUS, "previous", INTEGER(previous, 1, LIMIT_INTEGER), GIVEN(has_previous),              \
      .may_be_nil = true, .must_be = "nil or an index from 1 to 2^53-1")                           \
  ROW(ID, "a member's id", INTEGER(id, 1, UINT32_MAX))                                             \
  /* This one may also be left out. */                                                             \
  ROW(ID_OR_NIL, "a member's id", INTEGER(id, 1, UINT32_MAX), .may_be_nil = true)                  \
  ROW(ADDR, "an address", SLICE(addr, addr_decode), .must_be = AN_ADDRESS)                         \
  ROW(RAFT_ADDR, "an address", SLICE(raft_addr, addr_decode), .must_be = AN_ADDRESS)               \
  ROW(LEASE, "a lease", CUSTOM(lease_decode), .error = LEASE_WANTED)                               \
  ROW(TTL_MS, "ttl_ms", INTEGER(ttl_ms, 1, LIMIT_INTEGER))                                         \
  ROW(TOKEN, "a token", INTEGER(token, 0, LIMIT_INTEGER))                                          \
  ROW(MSGID, "a msgid", CUSTOM(msgid_decode), .must_be = "an integer from 0 to 2^32-1")            \
  ROW(SNAPSHOT, "a snapshot id", INTEGER(snapshot, 0, LIMIT_INTEGER), .error = CHUNK_WANTED)       \
  ROW(CHUNK, "a chunk number", INTEGER(chunk, 0, LIMIT_INTEGER), .error = CHUNK_WANTED)            \
  ROW(CHECK, "a check id", INTEGER(check, 0, LIMIT_INTEGER), .error = CHECK_WANTED)                \
  ROW(LOG_INDEX, "a log index", INTEGER(log_index, 0, LIMIT_INTEGER), .error = CHECK_WANTED)       \
  ROW(WATCH, "a watch", INTEGER(watch, 1, LIMIT_INTEGER))                                          \
  ROW(WATCHES, "watches", SLICE(watches, watches_decode),                                          \
      .must_be = "an array of up to 16384 integers from 1 to 2^53-1")                              \
  ROW(REVISION, "a revision", INTEGER(revision, 1, LIMIT_INTEGER))                                 \
  ROW(NAME, "a user", CUSTOM(rpc_user_decode), .error = "a user name has 1 to 64" NAME_WANTED)     \
  ROW(ROLE, "a role", VALID(role, rpc_role_valid),                                                 \
      .error = "a role name has 1 to 255" NAME_WANTED)

#define OPTIONS_ALL(ROW)                                                                           \
  /* Writes */                                                                                     \
  ROW(CLIENT, "client", STRING(client, 1, LIMIT_CLIENT_ID_BYTES))                                  \
  ROW(SEQ, "seq", INTEGER(seq, 1, LIMIT_INTEGER))                                                  \
  ROW(FENCE, "fence", CUSTOM(fence_decode), GIVEN(has_fence), .must_be = "[key, token]")           \
  ROW(PREVIOUS, "previous", FLAG(with_previous), .version = 2)                                     \
  ROW(KEEP_VALUE, "keep_value", FLAG(keep_value), .version = 2)                                    \
  ROW(KEEP_LEASE, "keep_lease", FLAG(keep_lease), .version = 2)                                    \
  /* Reads */                                                                                      \
  ROW(STALE, "stale", FLAG(stale))                                                                 \
  ROW(KEYS_ONLY, "keys_only", FLAG(keys_only))                                                     \
  ROW(COUNT_ONLY, "count_only", FLAG(count_only))                                                  \
  ROW(COUNT, "count", NOT(uncounted), .log_version = 2)                                            \
  ROW(REVERSE, "reverse", FLAG(reverse))                                                           \
  ROW(LIMIT, "limit", INTEGER(limit, 0, LIMIT_INTEGER))                                            \
  ROW(AFTER, "after", STRING(after, 0, LIMIT_KEY_BYTES), GIVEN(has_after))                         \
  ROW(FULL, "full", FLAG(full), .version = 2)                                                      \
  ROW(WHOLE, "whole", FLAG(whole), .version = 2)                                                   \
  ROW(SHALLOW, "shallow", FLAG(shallow), .version = 2)                                             \
  ROW(REVISION, "revision", INTEGER(revision, 1, LIMIT_INTEGER), .version = 2)                     \
  ROW(LIVES, "lives", FLAG(lives), .reads_alone = true)                                            \
  ROW(SIZES, "sizes", FLAG(sizes), .reads_alone = true)                                            \
  ROW(VIEW, "view", INTEGER(view, 0, LIMIT_INTEGER), GIVEN(has_view), .reads_alone = true)         \
  ROW(PIN, "pin", FLAG(pin), .reads_alone = true)                                                  \
  ROW(PINNED, "pinned", FLAG(pinned), .reads_alone = true)                                         \
  ROW(MAX_BYTES, "max_bytes", INTEGER(max_bytes, 1, LIMIT_INTEGER), .reads_alone = true,           \
      .log_version = 3, .must_be = "a positive integer")                                           \
  ROW(AS, "as", VALID(as, rpc_name_valid), .reads_alone = true,                                    \
      .error = "the option as must be the name of a user")                                         \
  /* Leases and locks */                                                                           \
  ROW(TTL_MS, "ttl_ms", INTEGER(ttl_ms, 1, LIMIT_INTEGER))                                         \
  ROW(LEASE, "lease", CUSTOM(lease_decode), .error = LEASE_WANTED)                                 \
  ROW(ALIAS, "alias", CUSTOM(alias_decode), .version = 2,                                          \
      .must_be = "a bin of 8 bytes, which are not all 0")                                          \
  ROW(WITH_KEYS, "with_keys", FLAG(with_keys), .version = 2)                                       \
  ROW(SHARED, "shared", FLAG(shared), .version = 3)                                                \
  ROW(VALUE, "value", STRING(value, 0, SIZE_MAX), GIVEN(has_value),                                \
      .error = "a value must be a string")                                                         \
  ROW(WAIT_MS, "wait_ms", INTEGER(wait_ms, 0, LIMIT_INTEGER), GIVEN(has_wait))                     \
  ROW(HOST, "host", STRING(host, 0, LIMIT_HOST_BYTES), .version = 6)                               \
  ROW(PID, "pid", INTEGER(pid, 0, UINT32_MAX), .version = 6)                                       \
  /* Watches */                                                                                    \
  ROW(FROM, "from", INTEGER(from, 1, LIMIT_INTEGER), .must_be = "a revision from 1 to 2^53-1")     \
  ROW(PAIRS, "pairs", NOT(no_pairs), .version = 2)                                                 \
  ROW(CREDIT, "credit", INTEGER(credit, 0, LIMIT_INTEGER), GIVEN(has_credit), .version = 2)        \
  ROW(HEARTBEAT_MS, "heartbeat_ms",                                                                \
      INTEGER(heartbeat_ms, LIMIT_WATCH_IDLE_MIN_MS, LIMIT_WATCH_IDLE_MS), .log_version = 6)       \
  /* Members */                                                                                    \
  ROW(ID, "id", INTEGER(id, 1, UINT32_MAX))                                                        \
  ROW(FORCE, "force", FLAG(force))                                                                 \
  ROW(TICKET, "ticket", INTEGER(ticket, 1, UINT32_MAX))                                            \
  ROW(INTRODUCE, "introduce", FLAG(introduce))                                                     \
  ROW(HTTPS, "https", FLAG(https))                                                                 \
  ROW(KEEP_LOGINS, "keep_logins", FLAG(keep_logins), .version = 4)                                 \
  /* Users and roles */                                                                            \
  ROW(ADMIN, "admin", FLAG(admin))                                                                 \
  ROW(KEYS, "keys", SLICE(public_keys, rpc_public_keys_decode),                                    \
      .must_be = "a list of up to 32 public keys, each 64 hexadecimal digits")                     \
  ROW(READ, "read", SLICE(read, rpc_directories_decode), .error = DIRECTORIES_WANTED)              \
  ROW(WRITE, "write", SLICE(write, rpc_directories_decode), .error = DIRECTORIES_WANTED)           \
  ROW(READ_PREFIX, "read_prefix", SLICE(read_prefix, rpc_directories_decode), .version = 2,        \
      .error = PREFIXES_WANTED)                                                                    \
  ROW(WRITE_PREFIX, "write_prefix", SLICE(write_prefix, rpc_directories_decode), .version = 2,     \
      .error = PREFIXES_WANTED)                                                                    \
  ROW(COMPACT, "compact", FLAG(compact), .version = 2)                                             \
  ROW(BACKUP, "backup", FLAG(backup), .version = 2)                                                \
  ROW(ROLES, "roles", SLICE(roles, rpc_roles_decode), .version = 3,                                \
      .must_be = "a list of up to 64 role names")                                                  \
  ROW(PASSWORD_HASH, "password_hash", VALID(password_hash, rpc_password_hash_valid),               \
      .version = 3, .must_be = "a bcrypt hash with a cost from 4 to 16")                           \
  ROW(RIGHT, "right", CUSTOM(rpc_right_decode), .must_be = "read, write or write_only")

/* clang-format on */

/* The texts that two rows share. */
#define AN_ADDRESS "a string HOST:PORT that others can connect to"
#define RANGE_WANTED "the start and end of a range must be strings of up to 4096 bytes"
#define LEASE_WANTED "a lease must be an integer from 1 to 2^53-1, or an alias of 8 bytes"
#define CHUNK_WANTED "a snapshot id and a chunk number must be integers from 0 to 2^53-1"
#define CHECK_WANTED "a check id and a log index must be integers from 0 to 2^53-1"
#define NAME_WANTED " bytes of UTF-8 without control characters, and must not start with @"
#define DIRECTORIES_WANTED                                                                         \
    "read and write must be lists of up to 64 directories of 1 to 512 bytes; / means all keys"
#define PREFIXES_WANTED                                                                            \
    "read_prefix and write_prefix must be lists of up to 64 prefixes of 1 to 512 bytes"

typedef struct argument {
    const char *name;
    enum { READ_FLAG, READ_NOT, READ_INTEGER, READ_STRING, READ_SLICE, READ_CUSTOM } reader;
    size_t field, given; /* offsets in request_t; 0: none */
    uint64_t least, most;
    bool (*valid)(slice_t string);
    int (*slice)(slice_t *rest, slice_t *out);
    int (*custom)(slice_t *rest, request_t *out);

    /* The error is "<name> must be <must_be>", or else `error`. FLAG, NOT, INTEGER and STRING need
     * neither, because they describe themselves. */
    const char *must_be, *error;
    bool may_be_nil; /* for a parameter; every option may */
    /* These count as soon as an option is named, even if it is nil. */
    unsigned version;     /* the cluster version that it needs */
    unsigned log_version; /* the same, but only in a log entry: a read may always have it */
    bool reads_alone;     /* sets that field of request_t */
} argument_t;

#define PARAM_ROW_ENUM(id, ...) PARAM_##id,
#define OPTION_ROW_INDEX(id, ...) OPTION_INDEX_##id,
#define OPTION_ROW_BIT(id, ...) OPTION_##id = UINT64_C(1) << OPTION_INDEX_##id,

/* The three parts of a transaction have no row, because txn.c reads them. */
typedef enum {
    PARAM_NONE,
    PARAM_COMPARES,
    PARAM_THEN,
    PARAM_ELSE,
    PARAMS_ALL(PARAM_ROW_ENUM)
} param_t;

/* A set of options. GCC and Clang allow enumerators of 64 bits, as C23 does. */
typedef uint64_t option_t;
enum { OPTIONS_ALL(OPTION_ROW_INDEX) OPTION_ROWS };
__extension__ enum { OPTIONS_ALL(OPTION_ROW_BIT) };
_Static_assert(OPTION_ROWS <= 64, "option_t has one bit for each option");

#endif

/* state_helper.h: a state that is fed with commands written as text, and answers as text.
 *
 * A command or a request is written as in text_msgpack.h, or as only its method and parameters with
 * single quotes: "'put', ['k', 'v']".
 */
#ifndef DRAX_TESTS_STATE_HELPER_H
#define DRAX_TESTS_STATE_HELPER_H

#include "store/state/state.h"
#include "tests/support/kv_helper.h"
#include "tests/support/test.h"

#define WORLD_NODE 1u

#define CALL(method, params) "[0, 1, \"" method "\", [" params "]]"
/* These check an outcome in the caller's `world`. */
#define APPLY(command, want) assert_string_equal(world_apply(world, command), want)
#define QUERY(request, want) assert_string_equal(world_query(world, request), want)

typedef struct world {
    state_t *state;
    uint64_t time_ms; /* stamp of the next entries */
    uint64_t taken_ms; /* of the next blocks of WORLD_NODE; 0: they do not tell */
    uint64_t seq;     /* of the last block of WORLD_NODE */
    buffer_t bytes;   /* scratch */
    buffer_t text;    /* of the last answer */
    entries_t *log;   /* when not NULL: keeps every entry applied */
    entries_t own_log; /* `log` may point here; world_close clears it */
    buffer_t settled; /* of the last entry */
    sender_t sender;  /* of the next commands and queries */
    buffer_t commands; /* from world_add */
    size_t command_count;
} world_t;

void world_open(world_t *self, kv_t *kv); /* takes kv over */
void world_close(world_t *self);
/* A world in memory that keeps its log, and the pairs that changes replace. */
void world_past_open(world_t *self);

/* For cmocka: a world in memory. The first is at time 1000 and has no membership. The others are at
 * time 0 and LEVEL_BOUNDS. */
int world_setup(void **state);
int world_bounded_setup(void **state);
int world_past_setup(void **state);
int world_teardown(void **state);

/* Freeze, write, thaw; asserts that all is well. */
void world_flush(world_t *self);

/* Applies one command, in a block of WORLD_NODE; its outcome as text, until the next call: "waits
 * 3" when it waits, as number 3. */
const char *world_apply(world_t *self, const char *command);
/* Applies a membership of that cluster version. */
void world_level(world_t *self, unsigned level, bool keyed);
/* Adds `count` copies of a command to the block that world_commit applies. */
void world_add(world_t *self, const char *command, size_t count);
/* Applies that block. Returns the codes of its outcomes, each with how often it came in a row,
 * until the next call: "OK*2 UNAVAILABLE*1 waits*3". */
const char *world_commit(world_t *self);
/* Puts `count` keys: `prefix` and six digits. `rest` is the text of the value, and of options. */
void world_fill(world_t *self, const char *prefix, unsigned count, const char *rest);
/* What requests that waited came to in the last entry applied: "3 {token: 1, …}; 4 CANNOT_LOCK; ".
 */
const char *world_settled(const world_t *self);
/* The outcome of a read, as text, until the next call. */
const char *world_query(world_t *self, const char *request);
/* Applies a block payload as the next entry. */
int world_block(world_t *self, const buffer_t *block, state_applied_t *out);
/* Applies a block of one command from any gateway. The numbers are those of block_begin. */
int world_block_of(world_t *self, uint64_t node, uint64_t boot, uint64_t seq, uint64_t prev,
                   const char *command, state_applied_t *out);
/* Whether the state would serve the request of the user with this name. */
bool world_admits(world_t *self, const char *name, const char *request);
/* A history_source_t's entry over a world's log, which must begin with entry 1. */
int world_entry(void *world, uint64_t index, slice_t *payload);
/* Takes what is due at `time_ms` through the log; how many keys were named. */
size_t world_expire(world_t *self, uint64_t time_ms);

typedef struct transfer {
    size_t chunk_bytes;
    const history_source_t *history; /* NULL: it is not sent */
    bool scrub;                      /* also checks the digest and the derived records */
} transfer_t;

/* Sends a snapshot of what is flushed to a new store in memory, and returns that store. */
kv_t *snapshot_transfer(state_t *from, transfer_t how);
/* Flushes `from`, and opens `to` as a follower does after it has received a snapshot. */
void world_install(world_t *from, world_t *to, transfer_t how);

/* Appends a command or a request. */
void call_pack(buffer_t *out, const char *text);
/* Outcome bytes as text: the code alone for a refusal; a map as {name: value, …} with str as
 * "text", bin as 'bytes' (other bytes than printable ones as \xHH), and at most 40 bytes of each.
 */
void outcome_text(buffer_t *out, slice_t outcome);

#endif

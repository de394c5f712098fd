/* budget.h: how much a log entry or a read has done so far, and how much it may do.
 *
 * There are two measures. Both are in bytes, and visiting a key counts as LIMIT_KEY_COST_BYTES.
 *
 *   cost    The live keys and the value bytes that a request asks for. It depends on the log alone,
 *           so it is the same on all nodes and may decide what an entry does.
 *   effort  What this node really did: seeks, deleted records that it stepped over, and no work
 *           that a cache saved. It ends turns, interrupts reads and feeds the watchdog, but it
 *           never decides what an entry does.
 *
 * Owns: the two sums and their limits. Must not know: what is being counted.
 */
#ifndef DRAX_STORE_STATE_WRITES_BUDGET_H
#define DRAX_STORE_STATE_WRITES_BUDGET_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "broker/limits.h"

#define COST_SCAN_BYTES 16384u /* of a list, a range or a delete_tree, even if it finds no key */
#define COST_SCAN_KEYS (COST_SCAN_BYTES / LIMIT_KEY_COST_BYTES)
#define EFFORT_LOOKUP_BYTES 2048u /* of finding one key in the ordered store */
#define EFFORT_WALK_BYTES 16384u  /* of opening a walk and positioning it */

typedef struct budget {
    uint64_t cost, cost_limit; /* of the current entry; the limit is UINT64_MAX if there is none */
    uint64_t effort, effort_limit; /* since the state was opened; only reads have a limit */
    const atomic_bool *stop;       /* another thread interrupts a read with this; may be NULL */
    void (*busy)(void *hint);      /* feeds the watchdog; may be NULL */
    void *busy_hint;
    uint64_t busy_effort; /* `effort` when `busy` was last called */
} budget_t;

/* Starts a log entry, or a read that may spend up to `effort` (UINT64_MAX: no limit). */
void budget_begin(budget_t *self, uint64_t effort);
/* Sets the cost limit for the next command of the entry. A command that starts while the entry is
 * within LIMIT_ENTRY_COST_BYTES has no limit, so any request fits into an entry of its own. Later
 * commands get a small allowance, so that one expensive request does not fail all cheap ones. */
void budget_command_begin(budget_t *self);
void budget_command_end(budget_t *self);
/* The cost that can still be added without an error. */
uint64_t budget_room(const budget_t *self);

/* Each of these adds `bytes` and returns DRAX_EBUDGET if a limit is exceeded, or else 0. */
int budget_cost(budget_t *self, uint64_t bytes);
int budget_effort(budget_t *self, uint64_t bytes);
int budget_spend(budget_t *self, uint64_t bytes); /* both */

/* Whether the entry has used up its budget. */
static inline bool budget_spent(const budget_t *self) {
    return self->cost >= LIMIT_ENTRY_COST_BYTES;
}

/* Whether the current command can fail with DRAX_EBUDGET. */
static inline bool budget_limited(const budget_t *self) {
    return self->cost_limit != UINT64_MAX;
}

#endif

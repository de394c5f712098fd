/* sigterm.h: if the program has left SIGTERM at its default action, the signal first stops the
 * nodes that have `voters`, and then ends the process.
 *
 * Owns: the handler, and a thread that waits for it. Both stay after the last node has stopped, and
 * then act as the default does. A handler that the program sets later replaces ours.
 *
 * Invariants
 *  1. To the program, the signal is only delayed: its calls are served and its locks are renewed
 *     until the gateway has ended, which can be some seconds before the process ends.
 *  2. After the signal, exit(), the stop of a node and the wait of a first start do not return.
 */
#ifndef DRAX_ACTORS_NODE_SIGTERM_H
#define DRAX_ACTORS_NODE_SIGTERM_H

#include <stdint.h>

/* A node or a standby. */
typedef struct sigterm_entry {
    /* Begins the stop if it has not begun, and waits up to `timeout_ms` for its end. */
    bool (*leave)(void *hint, uint64_t timeout_ms);
    void *hint;
    struct sigterm_entry *next;
} sigterm_entry_t;

/* Borrows `entry` until sigterm_unlist, which also allows an entry that is all zeros. */
void sigterm_list(sigterm_entry_t *entry);
void sigterm_unlist(sigterm_entry_t *entry);

/* Whether the signal has arrived, so that the process is about to end. */
bool sigterm_arrived();

#endif

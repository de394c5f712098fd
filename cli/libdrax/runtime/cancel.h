/* cancel.h: keeps a thread from being cancelled while it holds a client's lock. It never holds two,
 * so one saved state for each thread is enough. */
#ifndef DRAX_CLI_RUNTIME_CANCEL_H
#define DRAX_CLI_RUNTIME_CANCEL_H

/* Saves the thread's cancel state, and turns cancellation off. */
void cancel_defer();
/* Returns to the saved state. */
void cancel_restore();
/* Replaces the saved state, and returns the previous one. */
int cancel_exchange(int state);

#endif

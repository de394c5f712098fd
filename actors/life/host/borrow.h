/* borrow.h: makes a program's thread as safe for the node's work as the node's own threads are.
 *
 * While it is borrowed, the thread takes no signal, because a handler could leave an actor in the
 * middle of its turn for ever. libdrax has already turned cancellation off.
 */
#ifndef DRAX_ACTORS_LIFE_HOST_BORROW_H
#define DRAX_ACTORS_LIFE_HOST_BORROW_H

#include <signal.h>

/* The stack that a thread must have left. The node's own threads were measured to use 144 KiB. */
constexpr size_t BORROW_STACK_BYTES = 512 << 10;

/* Returns false if the thread has too little stack left, or runs on a stack of unknown size, such
 * as a coroutine's. After true, pass `mask` to borrow_end. */
bool borrow_begin(sigset_t *mask);
/* `wrote`: the thread may have written to a file. */
void borrow_end(const sigset_t *mask, bool wrote);

#endif

/* pid.h: getpid() without a system call, for a process that no longer forks.
 *
 * To detect a fork, ZeroMQ calls getpid() whenever it uses a mailbox (see its signaler.cpp), and
 * glibc no longer caches the result. These calls were a third of an actor's system calls. So draxd
 * overrides the function for the libraries that it loads. libdrax_node does not override it.
 */
#ifndef DRAX_ACTORS_PID_H
#define DRAX_ACTORS_PID_H

/* Caches the pid. Call this before starting any thread, and do not fork afterwards. */
void pid_cache(void);

#endif

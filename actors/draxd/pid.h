/* pid.h: getpid() without a system call, for a process that forks no more.
 *
 * ZeroMQ asks for the pid at each use of a mailbox, to notice a fork (its signaler.cpp), and glibc
 * no longer keeps the answer: those were a third of an actor's system calls. So draxd defines the
 * function for the libraries that it loads. A host program of libdrax_node keeps its own.
 */
#ifndef DRAX_ACTORS_PID_H
#define DRAX_ACTORS_PID_H

/* From here on the process must not fork. To be called before it has threads. */
void pid_keep(void);

#endif

/* zmq_accept.c: keeps ZeroMQ from aborting draxd when it has no descriptor for a connection.
 *
 * ZeroMQ's ipc listener aborts if accept4 fails with EMFILE (the process is out of descriptors),
 * but tries again after ENFILE (the system is). Remote clients can take every descriptor faster
 * than the acceptor pauses the port (actors/life/port/acceptor.h), so a check in advance is not
 * enough. The dynamic linker prefers a program's own definition of accept4 to the C library's, and
 * this one reports EMFILE as ENFILE. The connection then waits until a descriptor is free.
 */
#include <errno.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

/* The symbol is named here because glibc declares accept4 with a type that is not standard C. */
__attribute__((visibility("default"))) int
accept4_override(int listener, void *address, socklen_t *size, int flags) __asm__("accept4");

int accept4_override(int listener, void *address, socklen_t *size, int flags) {
    int fd = (int) syscall(SYS_accept4, listener, address, size, flags);
    if (fd < 0 && errno == EMFILE)
        errno = ENFILE;
    return fd;
}

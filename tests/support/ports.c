/* ports.c: reserves a port by keeping a socket bound to it that never listens. */
#include "tests/support/ports.h"

#include <assert.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/socket.h>

/* Above the ports of outgoing connections, and above those that the released tests choose. */
#define PORT_FIRST 61000u
#define PORT_COUNT 4500u

static bool port_bind(int fd, unsigned port) {
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
                                        .sin_port = htons((uint16_t) port)};
    return bind(fd, (const struct sockaddr *) &address, sizeof address) == 0;
}

unsigned port_reserve(void) {
    uint16_t start = 0;
    ssize_t size = getrandom(&start, sizeof start, 0);
    assert(size == (ssize_t) sizeof start);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert(fd >= 0);
    for (unsigned i = 0; i < PORT_COUNT; i++) {
        unsigned port = PORT_FIRST + (start + i) % PORT_COUNT;
        /* Without SO_REUSEADDR, bind fails if any socket has the port. Setting the option
         * afterwards lets the test's own server in. */
        if (port_bind(fd, port)) {
            const int on = 1;
            int rc = setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
            assert(rc == 0);
            return port;
        }
    }
    abort(); /* no port is free */
}

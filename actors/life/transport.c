/* transport.c: see transport.h. */
#include "actors/life/transport.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#include "actors/life/port/acceptor.h"
#include "broker/error.h"

/* ZeroMQ aborts the process if it has no descriptor for accepting on a Unix socket. So connections
 * are refused while fewer descriptors than this are free. */
#define TRANSPORT_FREE_DESCRIPTORS 32u

void transport_bind_endpoint(char out[ENDPOINT_BYTES], const char *place) {
    if (strncmp(place, TRANSPORT_SCHEME, strlen(TRANSPORT_SCHEME)) == 0)
        snprintf(out, ENDPOINT_BYTES, "%s", place);
    else
        endpoint_tcp_bind(out, place);
}

int transport_connect(const transport_t *self, transport_port_t port) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const char *path = self->listen[port] + strlen(TRANSPORT_SCHEME);
    assert(strlen(path) < sizeof address.sun_path);
    memcpy(address.sun_path, path, strlen(path));
    if (!acceptor_descriptors_left(TRANSPORT_FREE_DESCRIPTORS))
        return DRAX_EIO;
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return DRAX_EIO;
    if (connect(fd, (const struct sockaddr *) &address, sizeof address) == 0)
        return fd;
    (void) close(fd);
    return DRAX_EAGAIN;
}

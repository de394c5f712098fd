/* ports.c: see ports.h. */
#include "actors/node/ports.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#include "broker/error.h"

#define PORTS_PATH_BYTES sizeof((struct sockaddr_un){0}.sun_path)

static_assert((int) TRANSPORT_CLIENTS == (int) DRAX_PORT_CLIENTS &&
                  (int) TRANSPORT_PEERS == (int) DRAX_PORT_PEERS,
              "ports are passed on by number");

static bool route_ask(void *hint, transport_port_t port, const char *address,
                      char out[ENDPOINT_BYTES]) {
    const ports_t *self = hint;
    char path[PORTS_PATH_BYTES] = "";
    if (!self->route(self->route_hint, (drax_node_port_t) port, address, path, sizeof path))
        return false;
    snprintf(out, ENDPOINT_BYTES, TRANSPORT_SCHEME "%.*s", (int) sizeof path - 1, path);
    return true;
}

int ports_open(ports_t *self, const char *home, char *detail, size_t detail_size) {
    assert(self->route && self->folder < 0);
    char run[LIMIT_PATH_BYTES + sizeof "/run"];
    snprintf(run, sizeof run, "%s/run", home);
    self->folder = open(run, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (self->folder < 0)
        return error_describe(errno, detail, detail_size, "cannot open %s", run);
    self->transport = (transport_t){.route = route_ask, .hint = self};
    for (transport_port_t port = TRANSPORT_CLIENTS; port < TRANSPORT_PORTS; port++)
        snprintf(self->transport.listen[port], ENDPOINT_BYTES,
                 TRANSPORT_SCHEME "/proc/self/fd/%d/%s.ipc", self->folder,
                 port == TRANSPORT_PEERS ? "peers" : "clients");
    return 0;
}

void ports_close(ports_t *self) {
    pthread_mutex_lock(&self->lock);
    if (self->folder >= 0)
        (void) close(self->folder);
    self->folder = -1;
    pthread_mutex_unlock(&self->lock);
}

bool ports_client_route(void *hint, const char *address, char *path, size_t path_size) {
    ports_t *self = hint;
    pthread_mutex_lock(&self->lock);
    const bool found = self->folder >= 0 &&
                       self->route(self->route_hint, DRAX_PORT_CLIENTS, address, path, path_size);
    pthread_mutex_unlock(&self->lock);
    return found;
}

int ports_connect(const ports_t *self, drax_node_port_t port) {
    assert(self->folder >= 0);
    int fd = transport_connect(&self->transport, (transport_port_t) port);
    return fd >= 0 ? fd : fd == DRAX_EAGAIN ? DRAX_ERR_UNAVAILABLE : DRAX_ERR_SYSTEM;
}

/* control.c: see control.h. */
#include "actors/node/control.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "broker/keys/local.h"
#include "broker/parent_only.h"
#include "store/home/owner.h"

#define CONTROL_SOCKET "run/control.ipc"
constexpr int CONTROL_BACKLOG = 32;
/* Each connection whose process is stopped during its request delays the standby by this long. */
constexpr suseconds_t CONTROL_PATIENCE_US = 100'000;

typedef struct place {
    struct sockaddr_un address;
    int folder; /* that a long path goes through, or -1 */
} place_t;

static place_t place_open(const char *home) {
    char endpoint[ENDPOINT_BYTES];
    place_t self = {.address.sun_family = AF_UNIX,
                    .folder = local_endpoint(endpoint, home, CONTROL_SOCKET)};
    snprintf(self.address.sun_path, sizeof self.address.sun_path, "%.*s",
             (int) sizeof self.address.sun_path - 1, endpoint + strlen("ipc://"));
    return self;
}

static void place_close(const place_t *self) {
    if (self->folder >= 0)
        (void) close(self->folder);
}

static int socket_open(void) {
    return socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
}

/* 0 if there is no such file. */
static ino_t inode_find(const char *home) {
    struct stat file;
    return lstat(layout_path(home, CONTROL_SOCKET).text, &file) == 0 ? file.st_ino : 0;
}

/* ---- the node's side ---- */

static int listener_open(const place_t *place) {
    const int fd = socket_open();
    if (fd < 0)
        return -1;
    (void) unlink(place->address.sun_path);
    if (fchmod(fd, S_IRUSR | S_IWUSR) != 0 ||
        bind(fd, (const struct sockaddr *) &place->address, sizeof place->address) != 0 ||
        listen(fd, CONTROL_BACKLOG) != 0) {
        (void) close(fd);
        return -1;
    }
    parent_only_socket(place->address.sun_path);
    return fd;
}

void control_listen(control_t *self, const char *home) {
    if (self->listens && inode_find(home) == self->inode)
        return;
    control_close(self, home);
    const place_t place = place_open(home);
    parent_only_bind_begin();
    const int fd = listener_open(&place);
    parent_only_bind_end();
    place_close(&place);
    if (fd < 0)
        return;
    *self = (control_t){.listens = true, .listener = fd, .inode = inode_find(home)};
    owner_give_sockets(home);
}

void control_close(control_t *self, const char *home) {
    if (!self->listens)
        return;
    if (inode_find(home) == self->inode)
        (void) unlink(layout_path(home, CONTROL_SOCKET).text);
    (void) close(self->listener);
    parent_only_prune();
    *self = (control_t){};
}

/* A response that is cut short lacks its NUL, so the other side asks again. */
static void response_send(int connection, int code, const char *text) {
    char head[sizeof "-2147483648 "];
    const int size = snprintf(head, sizeof head, "%d ", code);
    if (send(connection, head, (size_t) size, MSG_NOSIGNAL) == size)
        (void) send(connection, text, strlen(text) + 1, MSG_NOSIGNAL);
}

static void connection_serve(int connection, drax_node_t *node) {
    const struct timeval patience = {.tv_usec = CONTROL_PATIENCE_US};
    char request;
    if (setsockopt(connection, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience) != 0 ||
        setsockopt(connection, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience) != 0 ||
        recv(connection, &request, 1, 0) != 1)
        return;
    if (request == DRAX_STANDBY_METRICS) {
        char *text;
        const int code = drax_node_metrics(node, &text);
        response_send(connection, code, text ? text : "");
        free(text);
    } else if (request == DRAX_STANDBY_KEY_RELOAD) {
        char detail[DRAX_NODE_DETAIL_BYTES];
        const int code = drax_node_key_reload(node, detail, sizeof detail);
        response_send(connection, code, detail);
    } else {
        response_send(connection, DRAX_ERR_UNKNOWN_METHOD, "");
    }
}

void control_serve(const control_t *self, drax_node_t *node) {
    for (int served = 0; self->listens && served < CONTROL_BACKLOG; served++) {
        const int connection = accept4(self->listener, nullptr, nullptr, SOCK_CLOEXEC);
        if (connection < 0)
            return;
        connection_serve(connection, node);
        (void) close(connection);
    }
}

/* ---- the side of any process ---- */

int control_request(const char *home, drax_standby_request_t request) {
    const int fd = socket_open();
    if (fd < 0)
        return DRAX_ERR_SYSTEM;
    const place_t place = place_open(home);
    const char byte = (char) request;
    const bool sent =
        connect(fd, (const struct sockaddr *) &place.address, sizeof place.address) == 0 &&
        send(fd, &byte, 1, MSG_NOSIGNAL) == 1;
    place_close(&place);
    if (sent)
        return fd;
    (void) close(fd);
    return DRAX_ERR_UNAVAILABLE;
}

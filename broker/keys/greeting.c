/* greeting.c: see greeting.h.
 *
 *   greeting = 0xff padding{8} 0x7f major minor mechanism{20} ...
 */
#include "broker/keys/greeting.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#include "broker/address.h"

#define SCHEME "tcp://"
#define UNIX_SCHEME "ipc://"
#define MECHANISM_AT 12u

/* Returns NULL unless `endpoint` is a numeric TCP endpoint. */
static struct addrinfo *endpoint_parse(const char *endpoint) {
    const struct addrinfo wanted = {.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV,
                                    .ai_socktype = SOCK_STREAM};
    struct addrinfo *found = NULL;
    char host[ENDPOINT_BYTES];
    if (strncmp(endpoint, SCHEME, strlen(SCHEME)) != 0)
        return NULL;
    const char *from = endpoint + strlen(SCHEME), *colon = strrchr(endpoint, ':');
    int bracket = *from == '[';
    snprintf(host, sizeof host, "%.*s", (int) (colon - from) - 2 * bracket, from + bracket);
    return getaddrinfo(host, colon + 1, &wanted, &found) == 0 ? found : NULL;
}

static void probe_connect(greeting_t *self, const struct sockaddr *to, socklen_t size) {
    self->fd = socket(to->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    self->open = self->fd >= 0;
    if (self->open && connect(self->fd, to, size) != 0 && errno != EINPROGRESS)
        greeting_end(self);
}

static void probe_connect_unix(greeting_t *self, const char *path) {
    struct sockaddr_un to = {.sun_family = AF_UNIX};
    size_t size = strlen(path);
    if (size >= sizeof to.sun_path)
        return;
    memcpy(to.sun_path, path, size);
    if (path[0] == '@')
        to.sun_path[0] = '\0';
    probe_connect(self, (const struct sockaddr *) &to,
                  (socklen_t) (offsetof(struct sockaddr_un, sun_path) + size));
}

void greeting_begin(greeting_t *self, const char *endpoint) {
    greeting_end(self);
    if (strncmp(endpoint, UNIX_SCHEME, strlen(UNIX_SCHEME)) == 0) {
        probe_connect_unix(self, endpoint + strlen(UNIX_SCHEME));
        return;
    }
    struct addrinfo *to = endpoint_parse(endpoint);
    if (!to)
        return;
    probe_connect(self, to->ai_addr, to->ai_addrlen);
    freeaddrinfo(to);
}

greeting_kind_t greeting_take(greeting_t *self) {
    static const unsigned char half[] = {0xff, 0, 0, 0, 0, 0, 0, 0, 1, 0x7f, 3};
    if (!self->open)
        return GREETING_NONE;
    if (!self->sent && send(self->fd, half, sizeof half, MSG_NOSIGNAL) < 0)
        return errno == EAGAIN ? GREETING_LATER : GREETING_NONE;
    self->sent = true;
    while (self->size < GREETING_BYTES) {
        ssize_t got = recv(self->fd, self->bytes + self->size, GREETING_BYTES - self->size, 0);
        if (got <= 0)
            return got < 0 && errno == EAGAIN ? GREETING_LATER : GREETING_NONE;
        self->size += (size_t) got;
    }
    const char *mechanism = self->bytes + MECHANISM_AT;
    if (memcmp(mechanism, "CURVE", sizeof "CURVE") == 0)
        return GREETING_CURVE;
    return memcmp(mechanism, "NULL", sizeof "NULL") == 0 ? GREETING_PLAIN : GREETING_NONE;
}

void greeting_end(greeting_t *self) {
    if (self->open)
        (void) close(self->fd);
    *self = (greeting_t){0};
}

#include "actors/draxd/notify.h"

#include <errno.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "actors/draxd/watchdog.h"

notify_t notify_open(void) {
    notify_t self = {.fd = -1, .address.sun_family = AF_UNIX};
    const char *path = getenv("NOTIFY_SOCKET");
    size_t length = path ? strlen(path) : 0;
    if (!length || length >= sizeof self.address.sun_path || (path[0] != '/' && path[0] != '@'))
        return self;
    memcpy(self.address.sun_path, path, length);
    if (path[0] == '@')
        self.address.sun_path[0] = '\0';
    self.address_size = (socklen_t) (offsetof(struct sockaddr_un, sun_path) + length);
    self.fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    return self;
}

/* Returns false if the message should be sent again later. Permanent errors count as sent, because
 * they would only recur. */
static bool message_send(const notify_t *self, const char *text) {
    return self->fd < 0 ||
           sendto(self->fd, text, strlen(text), MSG_NOSIGNAL | MSG_DONTWAIT,
                  (const struct sockaddr *) &self->address, self->address_size) >= 0 ||
           (errno != EAGAIN && errno != ENOBUFS && errno != EINTR);
}

void notify_state(notify_t *self, const char *state) {
    if (self->unsent_count < NOTIFY_STATES)
        self->unsent[self->unsent_count++] = state;
    notify_turn(self);
}

void notify_turn(notify_t *self) {
    while (self->unsent_count > 0 && message_send(self, self->unsent[0])) {
        self->unsent_count--;
        memmove(self->unsent, self->unsent + 1, self->unsent_count * sizeof self->unsent[0]);
    }
}

void notify_starting(const notify_t *self) {
    (void) message_send(self, "EXTEND_TIMEOUT_USEC=30000000");
}

void notify_beat(const notify_t *self) {
    (void) message_send(self, WATCHDOG_BEAT);
}

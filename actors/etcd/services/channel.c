/* channel.c: see channel.h. */
#include "actors/etcd/services/channel.h"

#include <assert.h>
#include <errno.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "broker/error.h"
#include "broker/link/monitor.h"
#include "broker/message/proxy.h"

#define MONITORED_EVENTS (ZMQ_EVENT_HANDSHAKE_SUCCEEDED | ZMQ_EVENT_DISCONNECTED | ZMQ_EVENT_CLOSED)
#define SOCKETS 2

int channel_init(channel_t *self, uint64_t window_bytes) {
    *self = (channel_t){.context = zmq_ctx_new(),
                        .epoll_fd = epoll_create1(EPOLL_CLOEXEC),
                        .window_bytes = window_bytes};
    return self->context && self->epoll_fd >= 0 ? 0 : DRAX_EIO;
}

void channel_free(channel_t *self) {
    channel_disconnect(self);
    while (self->context && zmq_ctx_term(self->context) != 0 && errno == EINTR)
        continue;
    if (self->epoll_fd >= 0)
        close(self->epoll_fd);
}

/* ---- the connection ---- */

static bool option_set(void *socket, int name, int value) {
    return zmq_setsockopt(socket, name, &value, sizeof value) == 0;
}

/* The send queue has no limit of its own, because native.c limits what is in flight. */
static bool options_set(void *socket) {
    return option_set(socket, ZMQ_LINGER, 0) && option_set(socket, ZMQ_RECONNECT_IVL, -1) &&
           option_set(socket, ZMQ_SNDHWM, 0) &&
           option_set(socket, ZMQ_RCVHWM, PROXY_QUEUE_MESSAGES);
}

static bool socket_watch(channel_socket_t *self, int epoll_fd) {
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = self};
    size_t size = sizeof self->fd;
    self->readable = true;
    return self->socket && zmq_getsockopt(self->socket, ZMQ_FD, &self->fd, &size) == 0 &&
           epoll_ctl(epoll_fd, EPOLL_CTL_ADD, self->fd, &event) == 0;
}

int channel_connect(channel_t *self, const char *endpoint) {
    assert(!self->data.socket);
    self->data.fd = self->monitor.fd = -1;
    self->data.socket = zmq_socket(self->context, ZMQ_DEALER);
    if (self->data.socket && options_set(self->data.socket))
        self->monitor.socket = monitor_new(self->context, self->data.socket, MONITORED_EVENTS);
    if (socket_watch(&self->monitor, self->epoll_fd) && socket_watch(&self->data, self->epoll_fd) &&
        zmq_connect(self->data.socket, endpoint) == 0)
        return 0;
    channel_disconnect(self);
    return DRAX_EIO;
}

void channel_disconnect(channel_t *self) {
    if (self->data.socket) {
        (void) epoll_ctl(self->epoll_fd, EPOLL_CTL_DEL, self->monitor.fd, NULL);
        (void) epoll_ctl(self->epoll_fd, EPOLL_CTL_DEL, self->data.fd, NULL);
        monitor_destroy(&self->monitor.socket, self->data.socket);
        (void) zmq_close(self->data.socket);
    }
    *self = (channel_t){
        .context = self->context, .epoll_fd = self->epoll_fd, .window_bytes = self->window_bytes};
}

void channel_poll(channel_t *self) {
    struct epoll_event events[SOCKETS];
    int count = epoll_wait(self->epoll_fd, events, SOCKETS, 0);
    for (int i = 0; i < count; i++)
        ((channel_socket_t *) events[i].data.ptr)->readable = true;
}

static void window_renew(channel_t *self) {
    uint8_t message[PROXY_WINDOW_MESSAGE_BYTES];
    if (!self->up || self->received_bytes + self->window_bytes / 2 < self->limit_bytes)
        return;
    self->limit_bytes = self->received_bytes + self->window_bytes;
    proxy_window_write(message, self->limit_bytes);
    self->broken |= zmq_send(self->data.socket, message, sizeof message, ZMQ_DONTWAIT) < 0;
    self->sent = true;
}

bool channel_check(channel_t *self) {
    while (self->monitor.readable) {
        int value, event = monitor_next(self->monitor.socket, &value);
        if (event == DRAX_EAGAIN)
            self->monitor.readable = false;
        else if (event == ZMQ_EVENT_HANDSHAKE_SUCCEEDED)
            self->up = true;
        else
            return false;
    }
    window_renew(self);
    return !self->broken;
}

bool channel_busy(const channel_t *self) {
    return self->data.readable || self->monitor.readable || self->sent || self->broken;
}

/* ---- messages ---- */

bool channel_receive(channel_t *self, zmq_msg_t *out) {
    if (!self->data.readable)
        return false;
    (void) zmq_msg_init(out); /* cannot fail */
    /* The origin is skipped, because the msgid or the watch's id says whose message it is. */
    while (zmq_msg_recv(out, self->data.socket, ZMQ_DONTWAIT) >= 0) {
        if (zmq_msg_more(out))
            continue;
        self->received_bytes += proxy_counted(zmq_msg_size(out));
        return true;
    }
    self->data.readable = errno == EINTR;
    (void) zmq_msg_close(out);
    return false;
}

void channel_send(channel_t *self, uint64_t origin, const slice_t *parts, size_t count) {
    zmq_msg_t message;
    size_t size = 0;
    for (size_t i = 0; i < count; i++)
        size += parts[i].size;
    if (!self->data.socket || self->broken)
        return;
    self->broken = zmq_msg_init_size(&message, size) != 0;
    if (self->broken)
        return;
    uint8_t *at = zmq_msg_data(&message);
    for (size_t i = 0; i < count; i++)
        at = mempcpy(at, parts[i].data, parts[i].size);
    self->sent = true;
    self->broken =
        zmq_send(self->data.socket, &origin, sizeof origin, ZMQ_DONTWAIT | ZMQ_SNDMORE) < 0 ||
        zmq_msg_send(&message, self->data.socket, ZMQ_DONTWAIT) < 0;
    if (self->broken)
        (void) zmq_msg_close(&message);
}

void channel_flush(channel_t *self) {
    int events = 0;
    size_t size = sizeof events;
    if (self->sent && !self->data.readable)
        self->data.readable = zmq_getsockopt(self->data.socket, ZMQ_EVENTS, &events, &size) != 0 ||
                              (events & ZMQ_POLLIN);
    self->sent = false;
}

/* channel.c: see channel.h. */
#include "actors/etcd/services/channel.h"

#include <assert.h>
#include <errno.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "broker/error.h"
#include "broker/link/monitor.h"

#define MONITORED_EVENTS (ZMQ_EVENT_HANDSHAKE_SUCCEEDED | ZMQ_EVENT_DISCONNECTED | ZMQ_EVENT_CLOSED)
#define POLLED_EVENTS 32

int dialer_open(dialer_t *self) {
    self->context = zmq_ctx_new();
    self->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    return self->context && self->epoll_fd >= 0 ? 0 : DRAX_EIO;
}

void dialer_close(dialer_t *self) {
    while (self->context && zmq_ctx_term(self->context) != 0 && errno == EINTR)
        continue;
    if (self->epoll_fd >= 0)
        close(self->epoll_fd);
}

void dialer_poll(const dialer_t *self) {
    struct epoll_event events[POLLED_EVENTS];
    int count = epoll_wait(self->epoll_fd, events, POLLED_EVENTS, 0);
    for (int i = 0; i < count; i++)
        ((channel_socket_t *) events[i].data.ptr)->readable = true;
}

static bool option_set(void *socket, int name, int value) {
    return zmq_setsockopt(socket, name, &value, sizeof value) == 0;
}

/* The send queue has no limit of its own, because native.c limits what is in flight. */
static bool options_set(void *socket, const dialer_t *dialer) {
    return option_set(socket, ZMQ_LINGER, 0) && option_set(socket, ZMQ_RECONNECT_IVL, -1) &&
           option_set(socket, ZMQ_SNDHWM, 0) && option_set(socket, ZMQ_IPV6, dialer->ipv6) &&
           option_set(socket, ZMQ_RCVHWM, dialer->queue_messages);
}

static bool socket_watch(channel_socket_t *self, const dialer_t *dialer) {
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = self};
    size_t size = sizeof self->fd;
    self->readable = true;
    return self->socket && zmq_getsockopt(self->socket, ZMQ_FD, &self->fd, &size) == 0 &&
           epoll_ctl(dialer->epoll_fd, EPOLL_CTL_ADD, self->fd, &event) == 0;
}

int channel_open(channel_t *self, const dialer_t *dialer) {
    assert(!self->data.socket);
    self->data.fd = self->monitor.fd = -1;
    self->data.socket = zmq_socket(dialer->context, ZMQ_DEALER);
    if (self->data.socket && options_set(self->data.socket, dialer))
        self->monitor.socket = monitor_new(dialer->context, self->data.socket, MONITORED_EVENTS);
    if (socket_watch(&self->monitor, dialer) && socket_watch(&self->data, dialer) &&
        zmq_connect(self->data.socket, dialer->endpoint) == 0)
        return 0;
    channel_close(self, dialer);
    return DRAX_EIO;
}

void channel_close(channel_t *self, const dialer_t *dialer) {
    if (self->data.socket) {
        (void) epoll_ctl(dialer->epoll_fd, EPOLL_CTL_DEL, self->monitor.fd, NULL);
        (void) epoll_ctl(dialer->epoll_fd, EPOLL_CTL_DEL, self->data.fd, NULL);
        monitor_destroy(&self->monitor.socket, self->data.socket);
        (void) zmq_close(self->data.socket);
    }
    *self = (channel_t){0};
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
    return true;
}

bool channel_has_input(const channel_t *self) {
    return self->data.readable || self->monitor.readable;
}

bool channel_receive(channel_t *self, zmq_msg_t *out) {
    if (!self->data.readable)
        return false;
    (void) zmq_msg_init(out); /* cannot fail */
    if (zmq_msg_recv(out, self->data.socket, ZMQ_DONTWAIT) >= 0)
        return true;
    self->data.readable = errno == EINTR;
    (void) zmq_msg_close(out);
    return false;
}

bool channel_send(channel_t *self, const slice_t *parts, size_t count) {
    zmq_msg_t message;
    size_t size = 0;
    for (size_t i = 0; i < count; i++)
        size += parts[i].size;
    if (!self->data.socket || zmq_msg_init_size(&message, size) != 0)
        return false;
    uint8_t *at = zmq_msg_data(&message);
    for (size_t i = 0; i < count; i++)
        at = mempcpy(at, parts[i].data, parts[i].size);
    self->sent = true;
    if (zmq_msg_send(&message, self->data.socket, ZMQ_DONTWAIT) >= 0)
        return true;
    (void) zmq_msg_close(&message);
    return false;
}

void channel_flush(channel_t *self) {
    int events = 0;
    size_t size = sizeof events;
    if (self->sent && !self->data.readable)
        self->data.readable = zmq_getsockopt(self->data.socket, ZMQ_EVENTS, &events, &size) != 0 ||
                              (events & ZMQ_POLLIN);
    self->sent = false;
}

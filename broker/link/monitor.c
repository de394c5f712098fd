/* monitor.c: see monitor.h.
 *
 *   event = number:u16 value:u32, endpoint        two frames
 */
#include "broker/link/monitor.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <zmq.h>

#include "broker/base/clock.h"
#include "broker/error.h"
#include "broker/link/options.h"

void *monitor_new(void *context, void *socket, int events) {
    char endpoint[96];
    /* The pointer is unique among live sockets. The time distinguishes this socket from an earlier
     * one at the same address, whose monitor ZeroMQ may still be closing. */
    snprintf(endpoint, sizeof endpoint, "inproc://drax-monitor-%p-%llu", socket,
             (unsigned long long) clock_now_ns());
    void *self = zmq_socket(context, ZMQ_PAIR);
    if (self && link_monitor_options_set(self) == 0 &&
        zmq_socket_monitor(socket, endpoint, events) == 0 && zmq_connect(self, endpoint) == 0)
        return self;
    int error = errno;
    monitor_destroy(&self, socket);
    errno = error;
    return NULL;
}

void monitor_destroy(void **self, void *socket) {
    if (!*self)
        return;
    (void) zmq_socket_monitor(socket, NULL, 0); /* closes ZeroMQ's end first */
    (void) zmq_close(*self);
    *self = NULL;
}

static int frame_take(void *self, void *bytes, size_t size) {
    while (zmq_recv(self, bytes, size, ZMQ_DONTWAIT) < 0)
        if (errno != EINTR)
            return errno == EAGAIN ? DRAX_EAGAIN : DRAX_EIO;
    return 0;
}

int monitor_next(void *self, int *value) {
    uint16_t event;
    uint8_t bytes[sizeof event + sizeof *value] = {0};
    int rc = frame_take(self, bytes, sizeof bytes);
    memcpy(&event, bytes, sizeof event);
    memcpy(value, bytes + sizeof event, sizeof *value);
    if (rc == 0)
        rc = frame_take(self, bytes, sizeof bytes);
    return rc ? rc : event;
}

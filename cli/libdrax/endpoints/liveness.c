/* liveness.c: see liveness.h. */
#include "cli/libdrax/endpoints/liveness.h"

#include <linux/sockios.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "cli/libdrax/limits.h"

void liveness_begin(liveness_t *self, int fd, uint64_t now_ms) {
    *self = (liveness_t){.fd = fd, .check_ms = now_ms + CLIENT_HEARTBEAT_MS};
}

/* Whether a large request is making progress. The kernel acknowledges pings even if the node is
 * frozen, so acknowledgements count only while more than pings is waiting to be sent. */
static bool sends_large(const liveness_t *self, const struct tcp_info *info) {
    int unsent = 0;
    return info->tcpi_bytes_acked != self->acknowledged &&
           ioctl(self->fd, SIOCOUTQ, &unsent) == 0 && unsent > CLIENT_LONG_BYTES;
}

static bool receives_large(const liveness_t *self, const struct tcp_info *info) {
    return info->tcpi_bytes_received != self->received &&
           info->tcpi_bytes_received > self->consumed + CLIENT_LONG_BYTES;
}

bool liveness_check(liveness_t *self, uint64_t now_ms) {
    struct tcp_info info;
    socklen_t size = sizeof info;
    if (self->fd < 0 || now_ms < self->check_ms)
        return true;
    self->check_ms = now_ms + CLIENT_HEARTBEAT_MS;
    memset(&info, 0, sizeof info);
    if (getsockopt(self->fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0)
        return true; /* it has been closed, which the socket monitor reports */
    if (self->message_read)
        self->consumed = info.tcpi_bytes_received;
    self->message_read = false;
    if (sends_large(self, &info) || receives_large(self, &info))
        self->progress_ms = now_ms;
    self->acknowledged = info.tcpi_bytes_acked;
    self->received = info.tcpi_bytes_received;
    return info.tcpi_last_data_recv < CLIENT_SILENCE_MS ||
           now_ms < self->progress_ms + CLIENT_SILENCE_MS;
}

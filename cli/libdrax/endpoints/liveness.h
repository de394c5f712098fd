/* liveness.h: detects whether the other end of a connection is alive, and whether a large message
 * is in transit.
 *
 * A message of a megabyte takes seconds on a slow link, and blocks everything behind it, even the
 * response to a ping. So silence and missing responses count only from the time when a large
 * message last made progress.
 *
 * Must not know: requests, ZeroMQ. The descriptor belongs to ZeroMQ, which may close it at any
 * time, so this module only reads its TCP statistics.
 */
#ifndef DRAX_CLI_LIVENESS_H
#define DRAX_CLI_LIVENESS_H

#include <stdbool.h>
#include <stdint.h>

typedef struct liveness {
    int fd;               /* -1 if unknown; then the other end is assumed to be alive */
    uint64_t check_ms;    /* the time of the next check */
    uint64_t progress_ms; /* when a large message last made progress, in either direction */
    uint64_t acknowledged, received; /* byte counts at the last check */
    uint64_t consumed; /* the value of `received` when the last complete message was read */
    bool message_read; /* a complete message has been read since the last check */
} liveness_t;

void liveness_begin(liveness_t *self, int fd, uint64_t now_ms);

/* Returns false if the other end has been silent for CLIENT_SILENCE_MS, although it is pinged every
 * CLIENT_HEARTBEAT_MS. Makes no system call before `check_ms`. */
bool liveness_check(liveness_t *self, uint64_t now_ms);

#endif

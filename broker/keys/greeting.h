/* greeting.h: a probe that finds out whether a listener requires CURVE.
 *
 * A listener names its security mechanism in its greeting (ZeroMQ RFC 23). But if a client names a
 * different mechanism, the listener usually closes the connection before its own greeting has been
 * sent, and that looks the same as a wrong server key. So the probe opens a separate connection and
 * sends only the first part of a greeting. No function here blocks.
 */
#ifndef DRAX_BROKER_GREETING_H
#define DRAX_BROKER_GREETING_H

#include <stdbool.h>
#include <stddef.h>

#define GREETING_BYTES 32u /* up to the end of the mechanism's name */

/* A zeroed greeting_t is a probe that is not running. */
typedef struct greeting {
    bool open, sent;
    int fd; /* valid while `open`; call greeting_take when it becomes readable or writable */
    size_t size;
    char bytes[GREETING_BYTES];
} greeting_t;

typedef enum { GREETING_LATER, GREETING_NONE, GREETING_PLAIN, GREETING_CURVE } greeting_kind_t;

/* Starts a probe of `endpoint`, which has the form tcp://IP:PORT, ipc://PATH or, for an abstract
 * socket, ipc://@NAME. greeting_take returns GREETING_LATER until the result is known, and
 * GREETING_NONE if the probe fails. */
void greeting_begin(greeting_t *self, const char *endpoint);
greeting_kind_t greeting_take(greeting_t *self);
void greeting_end(greeting_t *self);

#endif

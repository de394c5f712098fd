/* greeting.h: does a listener take keys?
 *
 * It says so in its greeting (ZeroMQ RFC 23). But to a client that greets otherwise it mostly
 * closes the connection before that has left, just as it does for a wrong key. So it is asked on a
 * connection of its own, with half a greeting. Nothing here waits.
 */
#ifndef DRAX_BROKER_GREETING_H
#define DRAX_BROKER_GREETING_H

#include <stdbool.h>
#include <stddef.h>

#define GREETING_BYTES 32u /* up to the end of the mechanism's name */

/* Zeroed, it asks nobody. */
typedef struct greeting {
    bool open, sent;
    int fd; /* while it is open: there is news when it becomes readable or writable */
    size_t size;
    char bytes[GREETING_BYTES];
} greeting_t;

typedef enum { GREETING_LATER, GREETING_NONE, GREETING_PLAIN, GREETING_CURVE } greeting_kind_t;

/* `endpoint`: tcp://NUMBER:PORT. */
void greeting_begin(greeting_t *self, const char *endpoint);
greeting_kind_t greeting_take(greeting_t *self);
void greeting_end(greeting_t *self);

#endif

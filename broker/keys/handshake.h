/* handshake.h: chooses the server key for the next connection attempt, and finds out why a listener
 * refuses the handshake. Clients, joining nodes and peers all use it.
 *
 * Owns: the results of the attempts so far. Must not know: when to try again.
 *
 *   handshake_prepare, connect --> success --> handshake_admitted
 *        ^                 `-----> failure --> handshake_refused --> handshake_learn (repeated)
 *        `--------------------------------------------------------------'
 *
 * Invariant: if there are server keys, an unencrypted connection is tried only if connect_keys_t
 * allows it, and never after a CURVE handshake with this listener has succeeded.
 */
#ifndef DRAX_BROKER_HANDSHAKE_H
#define DRAX_BROKER_HANDSHAKE_H

#include "broker/keys/greeting.h"
#include "broker/keys/keys.h"

/* The socket monitor events that report a failed handshake. */
#define HANDSHAKE_FAILURES                                                                         \
    (ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL | ZMQ_EVENT_HANDSHAKE_FAILED_PROTOCOL |                  \
     ZMQ_EVENT_HANDSHAKE_FAILED_AUTH)

/* A caller that does not poll the probe's descriptor calls handshake_learn at this interval, until
 * the timeout. */
#define HANDSHAKE_POLL_MS 10u
#define HANDSHAKE_PROBE_TIMEOUT_MS 1000u

typedef enum {
    HANDSHAKE_UNKNOWN,     /* there is no evidence that the keys are wrong */
    HANDSHAKE_KEYS_NEEDED, /* the listener requires CURVE, but there is no server key */
    HANDSHAKE_KEYS_OFF,    /* the keys require CURVE, but the listener is unencrypted */
    HANDSHAKE_KEYS_DIFFER  /* the listener rejects all of the keys */
} handshake_verdict_t;

/* A zeroed handshake_t is the state before the first attempt. */
typedef struct handshake {
    size_t server;   /* the index of the server key to try, modulo their count */
    bool plain;      /* try without encryption, if the keys allow it */
    bool proved;     /* a CURVE handshake with this listener has succeeded before */
    unsigned misses; /* consecutive failed attempts at a CURVE listener */
    handshake_verdict_t verdict;
    greeting_t greeting;
} handshake_t;

/* Sets the CURVE options of `socket` before it is connected. Returns 0, or -1 with errno set. */
int handshake_prepare(const handshake_t *self, const connect_keys_t *keys, void *socket);
void handshake_admitted(handshake_t *self, const connect_keys_t *keys);
/* After a failed handshake, starts probing which mechanism the listener at `endpoint` requires. */
void handshake_refused(handshake_t *self, const char *endpoint);
/* Evaluates the probe. Returns 0 if another attempt is worth making immediately, DRAX_EAGAIN if the
 * probe has no result yet, or DRAX_ENOTFOUND if nothing is left to try (see `verdict`). */
int handshake_learn(handshake_t *self, const connect_keys_t *keys);
/* Stops the probe. */
void handshake_end(handshake_t *self);

/* Explains a verdict to the operator. The text continues a sentence that begins with the other
 * node's address. */
const char *handshake_advice(handshake_verdict_t verdict);

#endif

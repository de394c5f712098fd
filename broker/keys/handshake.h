/* handshake.h: with which key to try a listener next, and why it lets nobody in.
 *
 * Owns: what the attempts so far have shown. Must not know: when to try. For clients, nodes that
 * join and peers alike:
 *
 *   handshake_prepare, connect --> the handshake succeeds --> handshake_admitted
 *        ^                 `-> it fails --> handshake_refused --> handshake_learn, until it has learned
 *        `------------------------------------------------------------'
 *
 * Invariant: with keys, nothing is tried without them unless the ticket allows it, and never again
 * where they have once served.
 */
#ifndef DRAX_BROKER_HANDSHAKE_H
#define DRAX_BROKER_HANDSHAKE_H

#include "broker/keys/greeting.h"
#include "broker/keys/keys.h"

/* Those of a monitor's events that tell of a handshake that failed. */
#define HANDSHAKE_FAILURES                                                                         \
    (ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL | ZMQ_EVENT_HANDSHAKE_FAILED_PROTOCOL |                  \
     ZMQ_EVENT_HANDSHAKE_FAILED_AUTH)

/* For who waits for no descriptor: so often handshake_learn is called, and for so long. */
#define HANDSHAKE_LOOK_MS 10u
#define HANDSHAKE_PATIENCE_MS 1000u

typedef enum {
    HANDSHAKE_UNKNOWN,     /* nothing speaks against the ticket */
    HANDSHAKE_KEYS_NEEDED, /* the ticket has none */
    HANDSHAKE_KEYS_OFF,    /* the listener has none */
    HANDSHAKE_KEYS_OTHER   /* it has others */
} handshake_verdict_t;

/* Zeroed, it knows nothing. */
typedef struct handshake {
    size_t server;   /* which key of the ticket is tried, modulo their count */
    bool plain;      /* none is, if the ticket allows that */
    bool proved;     /* the listener has once shown that it has the key */
    unsigned misses; /* keys that failed, in a row */
    handshake_verdict_t verdict;
    greeting_t greeting;
} handshake_t;

/* Sets the options of `socket`, before it is connected. -1 with errno. */
int handshake_prepare(const handshake_t *self, const ticket_t *ticket, void *socket);
void handshake_admitted(handshake_t *self, const ticket_t *ticket);
/* Begins to ask the listener at `endpoint` what it wants. */
void handshake_refused(handshake_t *self, const char *endpoint);
/* 0: another way is worth trying at once. DRAX_EAGAIN: the listener has not told yet.
 * DRAX_ENOTFOUND: there is no other way; see the verdict. */
int handshake_learn(handshake_t *self, const ticket_t *ticket);
/* Asks no longer. */
void handshake_end(handshake_t *self);

/* What a node has to do about the verdict on another one; goes on from that one's address. */
const char *handshake_advice(handshake_verdict_t verdict);

#endif

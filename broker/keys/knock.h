/* knock.h: with which key to try a listener next, and why it lets nobody in.
 *
 * Owns: what the attempts so far have shown. Must not know: when to try. For clients, nodes that
 * join and peers alike:
 *
 *   knock_prepare, connect --> the handshake succeeds --> knock_admitted
 *        ^                 `-> it fails --> knock_refused --> knock_learn, until it has learned
 *        `------------------------------------------------------------'
 *
 * Invariant: with keys, nothing is tried without them unless the ticket allows it, and never again
 * where they have once served.
 */
#ifndef DRAX_BROKER_KNOCK_H
#define DRAX_BROKER_KNOCK_H

#include "broker/keys/greeting.h"
#include "broker/keys/keys.h"

/* Those of a monitor's events that tell of a handshake that failed. */
#define KNOCK_FAILURES                                                                             \
    (ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL | ZMQ_EVENT_HANDSHAKE_FAILED_PROTOCOL |                  \
     ZMQ_EVENT_HANDSHAKE_FAILED_AUTH)

/* For who waits for no descriptor: so often knock_learn is called, and for so long. */
#define KNOCK_LOOK_MS 10u
#define KNOCK_PATIENCE_MS 1000u

typedef enum {
    KNOCK_UNKNOWN,     /* nothing speaks against the ticket */
    KNOCK_KEYS_NEEDED, /* the ticket has none */
    KNOCK_KEYS_OFF,    /* the listener has none */
    KNOCK_KEYS_OTHER   /* it has others */
} knock_verdict_t;

/* Zeroed, it knows nothing. */
typedef struct knock {
    size_t server;   /* which key of the ticket is tried, modulo their count */
    bool plain;      /* none is, if the ticket allows that */
    bool proved;     /* the listener has once shown that it has the key */
    unsigned misses; /* keys that failed, in a row */
    knock_verdict_t verdict;
    greeting_t greeting;
} knock_t;

/* Sets the options of `socket`, before it is connected. -1 with errno. */
int knock_prepare(const knock_t *self, const ticket_t *ticket, void *socket);
void knock_admitted(knock_t *self, const ticket_t *ticket);
/* Begins to ask the listener at `endpoint` what it wants. */
void knock_refused(knock_t *self, const char *endpoint);
/* 0: another way is worth trying at once. DRAX_EAGAIN: the listener has not told yet.
 * DRAX_ENOTFOUND: there is no other way; see the verdict. */
int knock_learn(knock_t *self, const ticket_t *ticket);
/* Asks no longer. */
void knock_end(knock_t *self);

/* What a node has to do about the verdict on another one; goes on from that one's address. */
const char *knock_advice(knock_verdict_t verdict);

#endif

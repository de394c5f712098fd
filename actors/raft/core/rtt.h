/* rtt.h: measures the round-trip time to one peer.
 *
 * Owns: one measurement at a time, and the shortest recent result. Must not know: which messages
 * are timed, and what the result is used for.
 */
#ifndef DRAX_RAFT_RTT_H
#define DRAX_RAFT_RTT_H

#include <stdint.h>

/* All zeros at first. */
typedef struct rtt {
    uint64_t number;  /* of the message that is being timed; 0: none */
    uint64_t left_ms; /* when that message was sent */
    uint64_t took_ms; /* the latest result; 0: none yet */
    /* The shortest result since `since_ms`, and in the window before that; 0: none. */
    uint64_t least_ms, since_ms, before_ms;
} rtt_t;

/* Notes that a message is sent, whose number is greater than all earlier ones. Does nothing while
 * another message is being timed. */
void rtt_begin(rtt_t *self, uint64_t number, uint64_t now_ms);
/* Notes a response. One to a later message than the timed one ends the measurement without a
 * result. */
void rtt_end(rtt_t *self, uint64_t number, uint64_t now_ms);
/* At least 1, or 0 if there is no result yet. */
uint64_t rtt_shortest_ms(const rtt_t *self);

#endif

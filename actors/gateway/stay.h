/* stay.h: the wait of a stopping fleet member, until the quorum does not need it (`stop-wait`).
 *
 * The gateway is the first actor to stop, but new nodes need it to join. So it waits for the whole
 * node. It answers `status` and `member_add` meanwhile, and other calls only if it lingers.
 *
 * Owns: the time of the wait. Must not know: who is needed, which raft decides in its leave.c.
 */
#ifndef DRAX_ACTORS_GATEWAY_STAY_H
#define DRAX_ACTORS_GATEWAY_STAY_H

#include "actors/gateway/node.h"

typedef struct gateway_stay {
    const gateway_node_t *node;
    enum { STAY_POSSIBLE, STAY_UNTOLD, STAY_TOLD, STAY_LAST_CALL_TOLD, STAY_OVER } stage;
    bool begun;
    uint64_t begun_ms;
    bool logged;
} gateway_stay_t;

/* The node is stopping, or lingers. A second call changes nothing. */
void gateway_stay_begin(gateway_stay_t *self);
/* Ends the wait, also before it has begun. */
void gateway_stay_end(gateway_stay_t *self);
/* Raft has restarted, or may have lost a message. */
void gateway_stay_again(gateway_stay_t *self);
/* `drained`: no call is pending that a removal of this node would leave without an answer. */
void gateway_stay_turn(gateway_stay_t *self, bool drained);
/* Whether a stop has begun, and has no wait left. */
bool gateway_stay_is_over(const gateway_stay_t *self);
bool gateway_stays(const gateway_stay_t *self);
uint64_t gateway_stay_deadline(const gateway_stay_t *self);

#endif

/* probe.h: decides whether this node serves clients, or steps aside so that they go elsewhere.
 *
 * etcd's Go client sends an equal share of its calls to every node that accepts its connection. So
 * the gateway probes its own node with a linearizable read. A failing probe alone is no reason to
 * step aside, because without a quorum, or if all disks are slow or full, no other node is better.
 * Neither is silent storage, because it may be waiting for a volume that all members share.
 *
 *   starting --caught up, or no leader for a minute--> open (serving or stalled)
 *   starting or open --a fault of this node--> aside
 *   aside --it keeps up, or the fault has been gone for 10 s--> open, or starting if it never was
 *
 * Owns: that decision and its timers. It sends nothing, and no timer here affects consistency.
 */
#ifndef DRAX_ACTORS_GATEWAY_PROBE_H
#define DRAX_ACTORS_GATEWAY_PROBE_H

#include "broker/base/availability.h"
#include "broker/message/message.h"

/* All zeros at the start. Others may read the first two fields. */
typedef struct probe {
    availability_t availability;
    uint64_t due_ms; /* of the next probe */

    bool rests; /* the gateway sets this for a client instance, whose own state does not matter */
    bool has_opened;
    uint64_t turn_ms;
    uint64_t served_ms; /* when the latest probe that succeeded was sent; 0: none has */
    uint64_t missing;   /* as in raft's last status */
    uint64_t commit;    /* likewise */
    uint64_t restarts;  /* of storage, when it was last known to run */
    /* Since storage was last heard, it has failed or restarted, or the others have gone on. */
    bool suspect;
    uint64_t excused_ms; /* for so much longer, a wait for the disk explains failing probes */
    /* For how long each of these has been true. A pause of this process does not count. */
    uint64_t unserved_ms; /* no probe has succeeded */
    uint64_t silent_ms;   /* storage has sent nothing; a failure counts as a long silence */
    uint64_t suspect_ms;  /* storage is `suspect` */
    uint64_t behind_ms;   /* no probe has succeeded, and the entry `missing` has not been stored */
    uint64_t current_ms;  /* probes succeed promptly */
    uint64_t sound_ms;    /* there is no reason to step aside */
    uint64_t unled_ms;    /* no other node leads */
    uint64_t cut_off_ms;  /* raft runs, and knows no leader */
    /* The actor has shown no sign of life. Storage that has no state is silent, but lives. */
    uint64_t unheard_ms[ACTOR_END];
} probe_t;

/* Updates `availability`. Returns true if a probe is to be sent now. */
bool probe_turn(probe_t *self, const message_raft_status_t *raft, const config_t *members,
                uint64_t now_ms);
/* Makes the next probe due at once. */
void probe_hasten(probe_t *self);
void probe_answered(probe_t *self, uint64_t sent_ms, uint64_t now_ms);
void probe_storage_heard(probe_t *self);
/* Storage counts as down, without the usual wait, until it is heard again. */
void probe_storage_failed(probe_t *self);
/* A new storage actor has connected. */
void probe_storage_restarted(probe_t *self);
/* Takes the supervisor's count, which alone shows that storage ends before it can connect. */
void probe_restarts_count(probe_t *self, uint64_t restarts);
/* The field `storage` of `status`: "running", "waiting" (for its disk) or "down". */
const char *probe_storage_state(const probe_t *self);
/* Whether storage has been so quiet that a stale read must show whether it runs. */
bool probe_doubts_storage(const probe_t *self);
void probe_actor_lives(probe_t *self, actor_t actor);
/* Whether the actor has been so quiet that a PING must show whether it lives. That never happens
 * while probes succeed, so an idle node pays nothing for it. */
bool probe_wants_ping(const probe_t *self, actor_t actor);
/* Whether raft has not answered those PINGs, so that its last status may be out of date. */
bool probe_misses_raft(const probe_t *self);
/* A static sentence that names the actors that answer no PING, or NULL if there is none. */
const char *probe_silence(const probe_t *self);
/* Whether no probe has succeeded for 2 s. */
bool probe_is_overdue(const probe_t *self);
/* Whether requests that need a quorum are to fail at once. */
bool probe_refuses(const probe_t *self);
/* Whether the node has just started, and can expect to learn what it has missed. That ends when it
 * has caught up or opened, and does not hold while it has no space or finds no leader. */
bool probe_awaits_log(const probe_t *self, const message_raft_status_t *raft,
                      const config_t *members);

#endif

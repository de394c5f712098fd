/* world_internal.h: the world's insides, shared by its files:
 *
 *   world.c        life, the events' turn, what world.h offers
 *   machine.c      slots: clocks, disks, what a power loss takes, supervision
 *   process.c      an actor's life and its turns
 *   local.c        links between the actors of a node, as actors/life/mail.c makes them
 *   side_link.c    storage's own connections, where they lag or fail
 *   network.c      links between nodes, as TCP under DEALER and ROUTER makes them
 *   connections.c  users' connections to gateways
 *   joining.c      how a node without a cluster finds or founds one, and one that is lost its own
 *   name.c         the host name of a fleet, and what a lookup of it returns
 *   operator.c     who runs the cluster: asks for changes of membership, replaces what is broken for
 *                  good
 *   accept.c       the operator runs `accept-loss`
 *
 * and, in faults/ and checks/:
 *
 *   faults.c       carries out the schedule (schedule.h)
 *   hours.c        hours that pass amid the faults
 *   stalls.c       an actor stands still in the middle of a turn
 *   forks.c        acknowledged writes are given up: is there still one history?
 *   copies.c       a home is copied, and the copy runs as well
 *   old_homes.c    a home is put back as it was
 *   rollbacks.c    the volumes of a quorum are put back as they were
 *   strangers.c    a node starts without its home, or with one of another cluster
 *   moves.c        all nodes move at once
 *   fleet.c        an orchestrator deploys, scales and replaces a fleet's instances
 *   seats.c        does a fleet keep its number of voters?
 *   endings.c      can the cluster become whole again?
 *   outcomes.c     if not, is that accepted?
 *   clients.c      do the client instances of a large fleet keep their rules?
 *   serving.c      during the faults: does a majority that is up serve?
 *   settle.c       after the faults: is the cluster whole again, and does it serve?
 */
#ifndef DRAX_TESTS_SIM_WORLD_INTERNAL_H
#define DRAX_TESTS_SIM_WORLD_INTERNAL_H

#include "actors/gateway/internal.h"
#include "actors/raft/internal.h"
#include "actors/storage/internal.h"
#include "broker/message/codec.h"
#include "tests/sim/checks/checks.h"
#include "tests/sim/disk/disk.h"
#include "tests/sim/faults/schedule.h"
#include "tests/sim/users/answer.h"
#include "tests/sim/users/users.h"
#include "tests/sim/world/events.h"
#include "tests/sim/world/joining.h"
#include "tests/sim/world/letter.h"
#include "tests/sim/world/message_text.h"
#include "tests/sim/world/run.h"
#include "tests/sim/world/world.h"

#define WORLD_CLIENT_SLOTS WORLD_SLOTS
#define WORLD_OUTLETS 32u
#define WORLD_ACTORS 3u
#define WORLD_PROCESSES (WORLD_SLOTS * WORLD_ACTORS)
#define WORLD_STALE 16u
#define WORLD_TASKS 8u

/* ---- processes ---- */

/* An actor of the same node, as one process knows it. */
typedef struct neighbour {
    uint64_t boot;    /* 0: not there */
    uint64_t last_us; /* when the last letter to it arrives: order is kept */
} neighbour_t;

/* How an actor stalls within its turns (stalls.c). */
typedef struct stalls {
    uint32_t messages_in_1000; /* it stalls before so many */
    uint32_t log_line_ms;      /* a line takes up to this */
    bool in_turn;
    uint64_t turn_us;  /* so far in this turn; 0 between turns */
    uint64_t until_us; /* when the last stall ends */
} stalls_t;

typedef struct process {
    world_t *world;
    struct machine *machine;
    actor_t actor;
    const actor_ops_t *ops;
    bool alive;
    uint64_t life; /* how often it was started */
    uint64_t boot;
    void *self; /* one of the next three */
    storage_actor_t *storage;
    raft_actor_t *raft;
    gateway_actor_t *gateway;
    post_t post;
    log_t log;

    letterbox_t letters;
    neighbour_t neighbours[ACTOR_END];
    uint64_t hello_ms;    /* when HELLO is due, by the machine's clock */
    uint64_t deadline_us; /* when a turn must be, apart from letters */
    uint64_t *due_us;     /* the turn that is planned: in world.due_us; UINT64_MAX: none */
    uint64_t busy_us;     /* until then it is at work */
    uint64_t paused_us;   /* until then it is stopped (SIGSTOP) */
    uint64_t pauses_us;   /* all such times, the present one to its end */
    uint64_t took_us;     /* so far in this turn */
    bool stopping;        /* SIGTERM was sent */
    bool job_planned[STORAGE_WORKERS];
    stalls_t stalls;

    uint32_t backoff_ms; /* as the supervisor counts */
    uint64_t ready_us;   /* 0: not ready yet */
    uint64_t restarts;   /* number of the restart that is planned */
} process_t;

/* ---- machines ---- */

/* A connection of a raft process to a peer's address. */
typedef struct outlet {
    uint64_t peer; /* id; 0: free */
    unsigned slot; /* where its address leads */
    bool wanted, up;
    bool gone;        /* nobody is at that address any more */
    uint64_t life;    /* of the raft process at the other end */
    uint64_t number;  /* of the attempt or check that is planned */
    uint64_t look_us; /* when it is looked at, or tried, next */
} outlet_t;

/* A connection of storage (side_link.c): to the leader, or to a neighbour. */
typedef struct side_link {
    uint32_t lags_us;   /* a message comes later by up to this */
    uint64_t silent_us; /* it is broken, which is found out then; 0: it is not */
    uint64_t last_us;   /* when the last message to a leader arrives: order is kept */
} side_link_t;

/* What runs at a member's place and is of another cluster (strangers.c). */
typedef struct stranger {
    disk_t *own;       /* the member's disk, which waits; NULL: there is no stranger */
    uint64_t expected; /* the member's cluster */
    uint64_t kept;     /* one that the stranger must not leave; 0: none */
    bool asked;        /* it may have asked to take the member's place */
    bool given_up;     /* by its operator */
    bool left_alone;   /* its operator comes only after the faults */
    bool stopped;      /* it does not serve, because the other cluster calls it */
    bool listed;       /* an outdated --peer list has founded its cluster */
} stranger_t;

typedef struct machine {
    world_t *world;
    unsigned slot;
    char addr[24], raft_addr[24];
    bool inhabited;  /* a node is to run here */
    uint64_t levels; /* that its release speaks */
    bool copy;       /* what runs here is no node (copies.c) */
    bool twin;       /* that copy is of an only voter, and is hidden like a stranger */
    bool founds;     /* it is the first of the cluster; else it joins */
    bool down;       /* switched off, or being started */
    uint64_t downs;  /* number of the start that is planned */
    uint64_t power_losses;
    bool silent; /* it loses its power: no connection is closed, they only fall silent */
    bool stopping;
    uint64_t stop_us; /* when what still lives is killed */
    uint64_t stop_down_us;
    fs_crash_t stop_how; /* what disk_stop stands for */
    bool stop_power;     /* it takes the whole machine; else the storage process */
    uint64_t stop_for_us;
    disk_t *disk;
    unsigned disks;          /* replaced so often */
    unsigned homes;          /* put back as they were, so often */
    uint64_t accepted_index; /* for `accept-loss` before its next start; 0: none */
    unsigned refusals;
    unsigned moves;     /* to other addresses */
    uint64_t node;      /* its id; 0: not known, or none */
    bool removed;       /* its removal is committed, and it still runs */
    uint64_t doomed;    /* the member whose removal got TIMEOUT, and so may still happen; 0: none */
    uint64_t linger_us; /* for so long after its removal; 0: it is taken away at once */
    uint64_t cluster;   /* that its disk is of; 0: none */
    uint32_t voters;    /* its settings, since its last start */
    uint32_t stop_wait_ms, kernel;
    bool existing;
    uint64_t client_of;   /* the cluster whose client instance its gateway is; 0: none */
    uint64_t client_life; /* of that gateway */
    bool setting_changed; /* by FAULT_SETTING */
    bool retires;         /* it goes for good when it has stopped */
    uint64_t absent_us;   /* it waits for its removal until then (FAULT_RETURN) */
    /* Those that a crash can take it back to, oldest first: the last one on its disk, and all later
     * ones in its core's log. While the log has none, what it was told as it joined. */
    config_t *configs;
    size_t config_count, config_capacity;
    uint64_t led_term, installed;   /* the last that were counted */
    bool differs;                   /* its state was changed, and may still be wrong */
    bool lost;                      /* the disk's content is lost, or damaged for good */
    bool heals;                     /* … but what is lost comes back by itself */
    uint64_t clock_us, clock_at_us; /* its clock at that true time */
    uint32_t clock_rate;            /* in millionths */
    int64_t wall_us;                /* wall clock less monotonic clock */
    process_t processes[ACTOR_END];
    outlet_t outlets[WORLD_OUTLETS]; /* of the present raft process */
    joining_t joining;
    stranger_t stranger;
    side_link_t side_links[ACTOR_END]; /* ACTOR_NONE: to the leader */
} machine_t;

/* What the network does to messages from one slot to another. */
typedef struct link_state {
    bool cut, flaps;
    uint32_t loss, duplicate, reorder; /* of 1000 */
    uint32_t delay_us, jitter_us;
    uint64_t last_us; /* when the last message arrives: order is kept */
} link_state_t;

/* ---- connections of users ---- */

typedef struct connection {
    listener_t listener;
    unsigned slot;
    uint64_t life; /* of the gateway */
    bool open;
    uint64_t to_us, from_us; /* when the last payload arrives, each way */
} connection_t;

/* ---- the operator ---- */

typedef enum {
    TASK_NONE,
    TASK_REMOVE,
    TASK_PROMOTE,
    TASK_TRANSFER,
    TASK_UPGRADE,
    TASK_RESERVE
} task_kind_t;

/* A change asked for until a gateway says that it is done, or for good that it is not possible. */
typedef struct task {
    world_t *world;
    uint64_t number; /* of the step that is planned */
    task_kind_t kind;
    uint64_t id;   /* member; 0: any, for a transfer */
    unsigned slot; /* where the member lives; WORLD_SLOTS: nowhere */
    uint64_t connection;
    uint32_t msgid;
    unsigned next;
    uint64_t until_us;
} task_t;

/* A fault of the schedule that lasts. */
typedef struct lasting {
    bool active;
    bool flapped;
    uint32_t target, other; /* as they were found to be when it began */
} lasting_t;

typedef struct stale {
    frames_t frames;
    bool full;
} stale_t;

/* After acknowledged writes were given up (forks.c). */
typedef struct forks {
    stream_t random;
    bool begun;
    bool accepts;                /* the operator runs `accept-loss` on each node that suggests it */
    bool copied;                 /* a rollback is under way */
    uint32_t absent;             /* slots that may have the abandoned history, as bits */
    uint32_t kept;               /* those of them that kept their volumes in the last rollback */
    uint64_t term;               /* the highest that any node has had */
    bool clock_behind;           /* at the last rollback, a wall clock had not reached that term */
    uint64_t asked[WORLD_SLOTS]; /* the connection on which a slot owes an answer; 0: none */
    uint32_t reading;            /* the slots, as bits, whose request reads the marker */
    uint32_t markers, marker;    /* how many there are; that of the last rollback, or 0 */
    enum { MARKER_UNREAD, MARKER_MISSING, MARKER_FOUND } verdict; /* of the first read since */
    uint32_t requests;
    uint64_t *terms; /* by index, of the log that was served since; 0: not known */
    size_t term_count, term_capacity;
} forks_t;

/* An address under a fleet's name (name.c). */
typedef struct name_record {
    char addr[24];
    unsigned slot;
    uint64_t from_us, until_us; /* UINT64_MAX while its instance exists */
} name_record_t;

typedef struct deploy {
    uint32_t size; /* of the fleet; 0: no deploy is under way */
    uint32_t surge;
    uint32_t old; /* the slots that are still to be replaced, as bits */
} deploy_t;

typedef struct ids {
    uint64_t *items;
    size_t count, capacity;
} ids_t;

typedef struct world_fleet {
    stream_t random;
    name_record_t *records;
    size_t record_count, record_capacity;
    deploy_t deploy;
    uint32_t replacements; /* of deleted instances, which have yet to start */
    uint64_t cluster;      /* 0: none was bootstrapped under the name yet */
    config_t founders;
    uint64_t original;    /* the member whose home was copied; 0: none */
    bool copy_seen;       /* the copy knows that it is one */
    bool original_missed; /* and the member has been out of reach since */
    ids_t removed;        /* by a leader */
    ids_t last_calls;     /* the members that have made one */
    ids_t released;       /* and those that were released, at any time */
    bool went_unreleased; /* a voter's short stop-wait has ended without a release */
    uint64_t late_swaps;  /* demotions after the faults */
    outcome_t split;      /* as given to endings_split */
} world_fleet_t;

struct world {
    run_options_t options;
    const schedule_t *schedule;
    uint64_t now_us;
    uint64_t steps;
    events_t events;
    uint64_t due_us[WORLD_PROCESSES]; /* the processes' turns; apart from events for speed */
    stream_t random, damage;
    uint64_t hash;
    uint64_t letters;
    bool ending; /* being taken down */
    bool failed;
    char check[64], text[512];
    machine_t machines[WORLD_SLOTS];
    link_state_t links[WORLD_SLOTS][WORLD_SLOTS];
    connection_t *connections;
    size_t connection_count, connection_capacity;
    task_t tasks[WORLD_TASKS];
    stale_t stale[WORLD_STALE]; /* messages of the past, for cross-talk */
    size_t stale_next;
    frames_t frames;   /* scratch of the codec */
    message_t message; /* scratch of a delivery: cleared */
    lasting_t lasting[SCHEDULE_FAULTS];
    uint64_t hours_us, hours_over_us; /* hours pass from then until then; 0: none did yet */
    uint64_t passed_us;               /* that were passed over by all clocks */
    uint64_t apart_us;                /* until then nodes that all moved may look for each other */
    uint64_t jumps_us;                /* that single clocks have jumped ahead, in all */
    bool healed;
    bool settled; /* judged: the run is over */
    struct settle *settle;
    struct serving *serving;
    forks_t forks;
    world_fleet_t fleet;
    users_t *users;
    checks_t *checks;
    counts_t counts;
};

/* ---- world.c ---- */

void world_event(world_t *self, uint64_t at_us, void (*happen)(void *hint, uint64_t argument),
                 void *hint, uint64_t argument);
void world_event_owning(world_t *self, uint64_t at_us,
                        void (*happen)(void *hint, uint64_t argument), void (*discard)(void *hint),
                        void *hint);
/* A random time from now, from `low_us` to below `high_us`. */
uint64_t world_soon(world_t *self, uint64_t low_us, uint64_t high_us);
bool world_tracing(const world_t *self);
/* Runs another world to its end, and copies the disk of one of its slots onto the empty `out`.
 * Gives its cluster. */
uint64_t world_other(const schedule_t *schedule, unsigned slot, disk_t *out);

/* ---- machine.c ---- */

void machine_init(world_t *world, unsigned slot);
void machine_clear(machine_t *self);
uint64_t machine_clock_ms(const machine_t *self, uint64_t at_us);
/* The true time at which the machine's clock says `clock_ms` (UINT64_MAX stays that). */
uint64_t machine_when_us(const machine_t *self, uint64_t clock_ms);
uint64_t machine_boot_id(const machine_t *self);
/* Its boot and the place of its home, as home_machine gives them. */
uint64_t machine_place(const machine_t *self);
/* The `problem` that its status shows; "": none, or no gateway runs. */
const char *machine_problem(const machine_t *self);
void machine_clock_jump(machine_t *self, uint64_t us);
/* Starts all of a node's processes, each after a moment of its own. */
void machine_start(machine_t *self, uint64_t after_us);
/* Ends all processes at once; `how` is what the disk keeps; on again after `for_us`. */
void machine_crash(machine_t *self, fs_crash_t how, uint64_t for_us);
/* SIGTERM to its supervisor; started again after `for_us`. */
void machine_stop(machine_t *self, uint64_t for_us);
/* Its processes die; it comes back at other addresses. */
void machine_move(machine_t *self, uint64_t for_us);
/* It gets addresses that no machine has had; nothing may run. */
void machine_readdress(machine_t *self);
/* Nothing may run at either. */
void machine_addresses_swap(machine_t *self, machine_t *other);
/* Its state is no longer what the log makes of it. False: there is none now. */
bool machine_differ(machine_t *self, uint32_t by);
void machine_stop_step(machine_t *self);
/* An empty disk that no machine uses yet; it is the caller's. */
disk_t *machine_disk_new(machine_t *self);
/* An empty disk in the place of the present one, which is the caller's; nothing may run. */
disk_t *machine_disk_swap(machine_t *self);
/* The node that was here is gone for good, with its disk. */
void machine_node_forget(machine_t *self);
/* An empty disk; nothing may run. */
void machine_wipe(machine_t *self);
/* After anything that used the disk: has the machine, or the process, stopped within it? */
bool machine_stopped_within(machine_t *self);
/* Ends pauses and waiting: what is not running is started now. */
void machine_resume(machine_t *self);
/* Whether it has a node of an earlier release (schedule_t.old_ms). */
bool machine_is_old(const machine_t *self);
/* An empty disk under a node, which then joins. */
void machine_replace(machine_t *self, uint64_t for_us);
/* An older copy of its disk in place of the present one; `seen`: storage can tell. */
void machine_put_back(machine_t *self, const disk_t *old, bool seen, uint64_t for_us);
/* No node is to run here any more. */
void machine_leave(machine_t *self);
/* The supervisor's part: `process` has ended by itself. */
void machine_restart_plan(machine_t *self, process_t *process);

/* ---- process.c ---- */

process_t *world_process(const world_t *self, unsigned slot, actor_t actor);
void process_start(process_t *self);
/* The process is gone; its memory is taken down without touching the disk. */
void process_end(process_t *self, const char *why);
void process_plan(process_t *self); /* plans the next turn; after anything changed */
void process_turn(process_t *self);
/* SIGSTOP until then, and SIGCONT before. */
void process_pause(process_t *self, uint64_t until_us);
void process_resume(process_t *self);
void process_deliver(process_t *self, letter_t *letter, uint64_t arrive_us);

/* ---- local.c ---- */

void local_send(process_t *self, actor_t to, message_t *message);
void local_receive(process_t *self, message_t *message, uint64_t now_ms);
void local_turn(process_t *self, uint64_t now_ms);
uint64_t local_deadline_ms(const process_t *self);
/* A message to a neighbour had no room: both begin again. */
void local_lose(process_t *self, actor_t to);

/* ---- side_link.c ---- */

bool side_link_begin(machine_t *self, const fault_t *fault); /* false: there is none now */
void side_link_end(machine_t *self, actor_t to);
bool side_links_well(const machine_t *self);
/* By how much a message to an actor of this node comes later, or to a leader (ACTOR_NONE). */
uint64_t side_link_later_us(const process_t *self, actor_t to);
/* True: what storage sends to the leader is lost; `*leaves`: and it does not know. */
bool side_link_lost(const process_t *self, bool *leaves);

/* ---- network.c ---- */

void network_init(world_t *self);
bool network_send(process_t *self, message_t *message); /* false: it did not leave */
void network_peers(process_t *self, uint64_t own, const config_t *config, const config_t *extra);
void network_raft_started(machine_t *self);
void network_raft_ended(machine_t *self);
/* Links were cut or mended: connections find out in time. */
/* It has other addresses: connections to those before lead nowhere. */
void network_moved(machine_t *self);
void network_changed(world_t *self);
/* The connections between two slots break, and are made again. */
void network_reset(world_t *self, unsigned a, unsigned b);
/* A message from the past, or of another cluster, comes from somewhere to somewhere. */
void network_crosstalk(world_t *self);
/* Puts the message through the codec; false: it must not be sent on (cleared, world failed). */
bool codec_roundtrip(world_t *self, message_t *message);

/* ---- connections.c ---- */

/* As world_connect, and also to a stranger. */
uint64_t connection_open(machine_t *machine, const listener_t *listener);
/* A request of the world's own, about one key; `value` may be NULL. */
void connection_ask(world_t *self, uint64_t id, uint32_t msgid, const char *method, const char *key,
                    const char *value);
/* As gateway_options_t.direct, whose hint is the gateway's process. */
slice_t connection_direct(void *hint, gateway_bypass_t allowed, slice_t request, buffer_t *out);
int connection_respond(void *hint, const envelope_t *envelope, slice_t response, payload_t *holder);
void connections_gateway_ended(machine_t *self);
void connections_break(machine_t *self);
void connections_clear(world_t *self);
void connection_receive(process_t *gateway, letter_t *letter, uint64_t now_ms);

/* ---- joining.c ---- */

void joining_prepare(machine_t *self); /* before its processes start: its addresses are known */
void joining_step(process_t *raft);
uint64_t joining_deadline_us(const machine_t *self);
/* Is it started with --peer? */
bool joining_has_peers(const machine_t *self);
/* Whether it still waits to join or return, and all other machines of its --peer list are gone,
 * or were removed from their fleet. */
bool joining_is_stranded(const machine_t *self);
void joining_forget(machine_t *self);

/* ---- name.c ---- */

/* Its present address enters the name, unless it is there already. */
void name_enter(machine_t *machine);
void name_leave(machine_t *machine);
/* The addresses are in no order. */
void name_resolve(machine_t *asker, name_addresses_t *out);
bool name_has_gap(const machine_t *asker);
/* The slot that has this address now; WORLD_SLOTS: none. */
unsigned name_slot(const world_t *self, const char *addr);

/* ---- operator.c ---- */

/* After each turn of a raft process: who its node is, and who are members, as far as it knows. */
void operator_learn(process_t *raft);
/* Asks for a change, from `after_us` from now on. */
void operator_task(world_t *self, task_kind_t kind, uint64_t id, unsigned slot, uint64_t after_us);
bool operator_busy(const world_t *self);
/* Is a cluster being founded by a list, and nobody has led it yet? */
bool operator_founding(const world_t *self);
/* Could the cluster do without the disk of `slot`, for good? With WORLD_SLOTS: can it do
 * without the disks that are lost already? */
bool operator_may_lose(const world_t *self, unsigned slot);
/* A node that `lingers` after its removal takes no disk away, so it may be one of two members. */
bool operator_may_remove(const machine_t *self, bool lingers);
/* Has it joined, and does everybody know where everybody is? One node that is not where others look
 * for it finds them, half of them do not; and one that lost its disk as well would leave its old
 * self behind as a member. */
bool operator_may_move(const machine_t *self);
/* A storage process found its disk damaged, when it was `starting` or later. */
void operator_refused(machine_t *self, bool starting);
/* The slot whose node leads in the highest term; WORLD_SLOTS: none. */
unsigned operator_leader(const world_t *self);
size_t nodes_count(const world_t *self);
uint64_t operator_node_id(const world_t *self, unsigned slot); /* 0: unknown */

/* ---- accept.c ---- */

/* Whether its `problem` suggests `accept-loss`. */
bool accept_is_suggested(const machine_t *machine);
/* If so, stops the node for that. */
void accept_watch(machine_t *machine);
/* Before a machine's processes start: runs that command, if the node was stopped for it. */
void accept_run(machine_t *machine);

/* ---- faults.c ---- */

void faults_plan(world_t *self);
void faults_heal(world_t *self);

/* ---- hours.c ---- */

/* Hours pass, with a machine that stands still until `longer_ms` after. Once in a run; false: not
 * now. */
bool hours_begin(machine_t *still, uint32_t minutes, uint32_t longer_ms);
bool hours_pass(const world_t *self); /* now */
/* It stood still a moment ago: what it is sent may be old, and is refused after hours. */
bool hours_doubted(const machine_t *self);
/* True: it happens later, as hours are passing. `happen` gets the world as its hint. */
bool hours_put_off(world_t *self, void (*happen)(void *hint, uint64_t argument), uint64_t argument);

/* ---- stalls.c ---- */

/* `fault` is a FAULT_STALL or a FAULT_SLOW_LOG. */
void stalls_begin(machine_t *machine, const fault_t *fault);
void stalls_end(machine_t *machine, const fault_t *fault);
void stalls_heal(machine_t *machine);
bool stalls_possible(const process_t *process);
/* An actor stalls only between these two calls. */
void stalls_turn_begin(process_t *process);
void stalls_turn_end(process_t *process);
/* The actor may stall now. Returns by how much the message leaves later than the turn began. */
uint64_t stall_before_message_us(process_t *process);
void stall_in_log_line(process_t *process);

/* ---- forks.c ---- */

/* After each turn of a raft process, before the checks. */
void forks_watch(machine_t *machine);
/* Acknowledged writes may be lost at this moment, and the slots `absent` may still have them. */
void forks_begin(world_t *self, uint32_t absent);
/* Asks a random node to write the newest marker. */
void forks_marker_write(world_t *self);

/* ---- rollbacks.c ---- */

/* False: not possible now. */
bool rollbacks_begin(machine_t *leader, const fault_t *fault);

/* ---- copies.c ---- */

/* A copy of the home as it is now starts elsewhere, after that time; `seen`: its storage can tell
 * that it is a copy. False: not possible now. */
bool copies_begin(machine_t *original, uint32_t after_ms, bool seen);
/* After each turn of a node's raft process. Notes whether the original is out of reach, and whether
 * its copy has taken its place. */
void copies_watch(machine_t *machine);
/* The slot of the copy, if `raft` takes its address for the member's; otherwise WORLD_SLOTS. */
unsigned copies_called(const world_t *self, const raft_actor_t *raft);
void copies_end(world_t *self);
/* Plays a FAULT_TWIN. */
bool twin_begin(world_t *self, size_t fault);
/* After each turn of a twin's raft process: it must admit nobody. */
void twin_watch(machine_t *self);

/* ---- strangers.c ---- */

/* The node runs on a home of another cluster for so long. False: not possible now. */
bool stranger_foreign(machine_t *self, uint32_t for_ms);
/* After `down_ms` it starts with an empty home and without --peer, and `write_ms` later (0: never)
 * somebody writes to it. False: not possible now. */
bool stranger_founder(machine_t *self, uint32_t down_ms, uint32_t write_ms, bool left_alone);
/* An event: if a stranger runs on the machine `hint`, that gets its own disk, or an empty one. */
void stranger_end(void *hint, uint64_t argument);
/* Before each turn of a stranger's process. */
void stranger_watch(machine_t *self);
/* The storage of any node is about to tell this, which may make or end a stranger. */
void stranger_opened(machine_t *self, const message_opened_t *opened);

/* ---- moves.c ---- */

/* Each is down for up to `down_ms`. False: not possible now. */
bool moves_all(world_t *self, uint32_t down_ms);

/* ---- old_homes.c ---- */

/* The home as it is now is put back after that time, and the node is down for `down_ms` then. False:
 * not possible now. */
bool old_homes_begin(machine_t *machine, uint32_t after_ms, uint32_t down_ms);

/* ---- fleet.c ---- */

/* Before a machine's processes start: gives it its settings. */
void fleet_prepare(machine_t *self);
/* Its processes have ended after SIGTERM. True: it has gone for good. */
bool fleet_retired(machine_t *self);
/* A machine that moves may get the address of an instance that has gone. */
void fleet_address_take(machine_t *self);
/* The faults. False: not possible now. */
bool fleet_stop_several(machine_t *first, const fault_t *fault);
bool fleet_deploy(world_t *self, uint32_t surge);
bool fleet_vanish(machine_t *self, const fault_t *fault);
bool fleet_orphan(world_t *self, const fault_t *fault);
bool fleet_return(machine_t *self, const fault_t *fault);
bool fleet_setting_change(machine_t *self, uint32_t down_ms);

/* ---- seats.c ---- */

/* After each turn of a node's raft process, before the operator learns its membership. */
void seats_watch(machine_t *machine);
bool ids_have(const ids_t *self, uint64_t id);
/* Whether every instance has the setting `voters`. */
bool seats_all_set(const world_t *self);
/* What a fleet whose nodes all run and agree on `config` still lacks; "": nothing. */
const char *seats_missing(const world_t *self, const config_t *config);

/* ---- endings.c ---- */

/* The storage of any node is about to tell this, which may show a second cluster. */
void endings_opened(machine_t *self, const message_opened_t *opened);
/* Whether a quorum of the newest membership has its disks, apart from the slot `without`. */
bool endings_quorum_exists(const world_t *self, unsigned without);
/* Whether some node's membership has a member that has gone with its disk, or lacks that node. */
bool endings_member_is_gone(const world_t *self);
/* Why the cluster cannot become whole by itself; OUTCOME_NONE: it can. */
outcome_t endings_find(const world_t *self);
/* Ends the run of a fleet in which two histories each have a quorum. */
void endings_split(world_t *self, outcome_t outcome);

/* ---- outcomes.c ---- */

/* Counts the outcome, or fails the run if it has not had the faults that explain it. */
void outcome_accept(world_t *self, outcome_t outcome);

/* ---- clients.c ---- */

/* Whether it is a client instance that has not joined, as far as it knows. */
bool clients_include(const machine_t *machine);
/* How many of so many nodes are members in the end. */
size_t clients_members_wanted(const world_t *self, size_t nodes);
/* After each turn of a gateway. */
void clients_watch(machine_t *machine);
/* Its gateway is about to send this response to a request with `method`. */
void clients_response_check(machine_t *machine, method_t method, slice_t response);
/* Returns true if it has written a response to `out` that the user is to get instead. */
bool clients_referral_hide(machine_t *machine, const envelope_t *envelope, slice_t response,
                           buffer_t *out);
/* The slot of the member that its clients call; WORLD_SLOTS: none. */
unsigned clients_member(const machine_t *machine);
/* What a client instance lacks after the faults, beside this leader; "": nothing. */
const char *clients_missing(const machine_t *machine, unsigned leader);

/* ---- settle.c ---- */

void settle_begin(world_t *self);
void settle_clear(world_t *self);

/* ---- serving.c ---- */

/* Watches from now on until the world is healed. */
void serving_begin(world_t *self);
/* A message of the past is about to be delivered to `slot` again. */
void serving_replayed(world_t *self, unsigned slot, const message_t *message);
void serving_clear(world_t *self);

#endif

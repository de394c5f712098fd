#include "actors/life/mail.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actors/life/peers.h"
#include "broker/base/minmax.h"
#include "broker/error.h"
#include "broker/link/endpoint.h"
#include "broker/link/link.h"

/* HELLO is repeated this often until the neighbour has answered. */
#define MAIL_HELLO_MS 100u
/* The first pause after a HELLO that could not be sent, which doubles up to MAIL_HELLO_MS. The
 * first HELLO always precedes the connection. */
#define MAIL_HELLO_UNSENT_MS 5u
/* Messages that wait for one neighbour; beyond, it counts as gone and must say HELLO anew. */
#define MAIL_WAITING_MAX 65536u
/* A HELLO names its sender's release as text in the header's `cluster`, which is otherwise unused
 * within a node. A field in the body would make releases up to 0.8.0 drop the HELLO. */
#define RELEASE_BYTES sizeof(uint64_t)
static_assert(sizeof DRAX_VERSION - 1 <= RELEASE_BYTES, "the release must fit into a HELLO");

typedef struct waiting {
    message_t message;
    struct waiting *next;
} waiting_t;

typedef struct {
    link_outlet_t *outlet; /* NULL: not a neighbour of this actor */
    uint64_t boot;         /* 0: not there */
    char release[RELEASE_BYTES + 1]; /* of that boot; "": it names none */
    uint64_t hello_at;     /* when to ask again while it is not there */
    uint32_t hello_ms;     /* the pause after the last HELLO */
    waiting_t *first, **last;
    size_t count;
} neighbour_t;

struct mail {
    mail_options_t options;
    link_inbox_t *inbox;
    link_queue_t *queue;      /* instead of it */
    link_inbox_t *peer_inbox; /* raft alone */
    neighbour_t neighbours[ACTOR_END];
    peers_t *peers;
    uint64_t malformed; /* messages dropped as such */
    char mix[LIMIT_PROBLEM_BYTES]; /* see mail_mix */
    post_t post;
};

/* ---- sending ---- */

static message_t hello_make(const mail_t *self, actor_t to, bool reply) {
    uint64_t release = 0;
    memcpy(&release, DRAX_VERSION, sizeof DRAX_VERSION - 1);
    return (message_t){.kind = MESSAGE_HELLO,
                       .actor = self->options.actor,
                       .cluster = release,
                       .from_boot = self->options.boot,
                       .to_boot = reply ? self->neighbours[to].boot : 0,
                       .hello = {.actor = self->options.actor, .reply = reply}};
}

/* DRAX_EAGAIN: not now, perhaps for want of memory. Anything else cannot be helped by waiting. */
static int send_now(mail_t *self, actor_t to, const message_t *message) {
    int rc = link_send(self->neighbours[to].outlet, message);
    if (rc == DRAX_ENOMEM)
        return DRAX_EAGAIN;
    if (rc && rc != DRAX_EAGAIN)
        log_error(self->options.log, "cannot send kind=%s: %s", message_kind_name(message->kind),
                  error_text(rc));
    return rc;
}

static void waiting_clear(neighbour_t *neighbour) {
    while (neighbour->first) {
        waiting_t *next = neighbour->first->next;
        message_clear(&neighbour->first->message);
        free(neighbour->first);
        neighbour->first = next;
    }
    neighbour->last = &neighbour->first;
    neighbour->count = 0;
}

static bool waiting_add(neighbour_t *neighbour, message_t *message) {
    waiting_t *item = malloc(sizeof *item);
    if (!item)
        return false;
    item->message = *message;
    item->next = NULL;
    memset(message, 0, sizeof *message);
    *neighbour->last = item;
    neighbour->last = &item->next;
    neighbour->count++;
    return true;
}

/* Gives up what waits for a neighbour. It may live, so it is told to begin again with a HELLO that
 * knows no boot, before anything else that will be sent to it. */
static void neighbour_lose(mail_t *self, actor_t actor, const char *why) {
    neighbour_t *neighbour = &self->neighbours[actor];
    log_error(self->options.log, "resetting the connection to the %s actor: %s",
              actor_name(actor), why);
    waiting_clear(neighbour);
    neighbour->boot = 0;
    message_t hello = hello_make(self, actor, false);
    (void) waiting_add(neighbour, &hello); /* else mail_turn sends one */
}

static void waiting_push(mail_t *self, actor_t actor, message_t *message) {
    neighbour_t *neighbour = &self->neighbours[actor];
    if (neighbour->count < MAIL_WAITING_MAX && waiting_add(neighbour, message))
        return;
    message_clear(message);
    neighbour_lose(self, actor, "too many messages are queued for it");
}

static void waiting_flush(mail_t *self, actor_t actor) {
    neighbour_t *neighbour = &self->neighbours[actor];
    while (neighbour->first) {
        waiting_t *item = neighbour->first;
        if (send_now(self, actor, &item->message) == DRAX_EAGAIN)
            return;
        neighbour->first = item->next;
        if (!neighbour->first)
            neighbour->last = &neighbour->first;
        neighbour->count--;
        message_clear(&item->message);
        free(item);
    }
}

static void post_local(void *hint, actor_t to, message_t *message) {
    mail_t *self = hint;
    neighbour_t *neighbour = &self->neighbours[to];
    if (!neighbour->outlet || !neighbour->boot) {
        message_clear(message);
        return;
    }
    message->actor = self->options.actor;
    message->from_boot = self->options.boot;
    message->to_boot = neighbour->boot;
    if (neighbour->first || send_now(self, to, message) == DRAX_EAGAIN) {
        waiting_push(self, to, message);
        return;
    }
    message_clear(message);
}

static uint64_t post_boot(void *hint, actor_t neighbour) {
    mail_t *self = hint;
    return self->neighbours[neighbour].boot;
}

/* A HELLO that asks is repeated until it is answered. */
static void hello_ask(mail_t *self, actor_t to, uint64_t now_ms) {
    neighbour_t *neighbour = &self->neighbours[to];
    message_t message = hello_make(self, to, false);
    bool sent = link_send(neighbour->outlet, &message) == 0;
    uint32_t doubled_ms = MAX_OF(2 * neighbour->hello_ms, MAIL_HELLO_UNSENT_MS);
    neighbour->hello_ms = sent ? MAIL_HELLO_MS : MIN_OF(doubled_ms, MAIL_HELLO_MS);
    neighbour->hello_at = now_ms + neighbour->hello_ms;
}

/* The answer goes before all that follows it, so it waits with that while the outlet is still
 * connecting to the neighbour's new life. With `asks`, it also tells the neighbour to begin again
 * and to answer. */
static void hello_answer(mail_t *self, actor_t to, bool asks) {
    message_t message = hello_make(self, to, !asks);
    if (self->neighbours[to].first || send_now(self, to, &message) == DRAX_EAGAIN)
        waiting_push(self, to, &message);
}

/* ---- peers ---- */

static void peer_event(void *hint, uint64_t peer, bool up, uint64_t now_ms) {
    const mail_t *self = hint;
    if (self->options.ops->peer_event)
        self->options.ops->peer_event(self->options.self, peer, up, now_ms);
}

static bool post_peer(void *hint, message_t *message) {
    const mail_t *self = hint;
    return peers_send(self->peers, message);
}

static void post_peers(void *hint, uint64_t own, const config_t *config, const config_t *extra) {
    const mail_t *self = hint;
    peers_set(self->peers, own, config, extra);
}

/* ---- receiving ---- */

/* A HELLO that asks is only ever added to an empty queue. */
static bool hello_ask_waits(const neighbour_t *neighbour) {
    const waiting_t *first = neighbour->first;
    return first && first->message.kind == MESSAGE_HELLO && !first->message.hello.reply;
}

static void mix_update(mail_t *self) {
    self->mix[0] = '\0';
    for (actor_t actor = ACTOR_NONE; actor < ACTOR_END; actor++) {
        const char *release = self->neighbours[actor].release;
        if (self->neighbours[actor].boot && strcmp(release, DRAX_VERSION) != 0)
            snprintf(self->mix, sizeof self->mix,
                     "the actors run different releases, and may not understand each other: %s "
                     "runs " DRAX_VERSION ", but %s runs %s. Restart all three",
                     actor_name(self->options.actor), actor_name(actor), release);
    }
}

/* Another release is only reported, because the two actors may well understand each other. */
static void release_learn(mail_t *self, neighbour_t *neighbour, const message_t *hello) {
    memcpy(neighbour->release, &hello->cluster, RELEASE_BYTES);
    mix_update(self);
    if (strcmp(neighbour->release, DRAX_VERSION) != 0)
        log_warning(self->options.log, "%s", self->mix);
}

static void hello_receive(mail_t *self, const message_t *message, uint64_t now_ms) {
    actor_t actor = message->actor;
    neighbour_t *neighbour = &self->neighbours[actor];
    if (!neighbour->outlet || message->from_boot == 0)
        return;
    /* An answer to an earlier life, which waited for a connection: this life asks by itself. */
    if (message->to_boot && message->to_boot != self->options.boot)
        return;
    /* One that names no boot has heard nothing yet, whatever was sent to it: it starts, its
     * connection broke, or it has given this one up. */
    bool changed = neighbour->boot != message->from_boot;
    bool anew = changed || !message->to_boot;
    bool asks = changed && (neighbour->boot || hello_ask_waits(neighbour)); /* invariant 3 */
    if (changed) { /* otherwise the neighbour may still be taking these messages (invariant 2) */
        waiting_clear(neighbour);
        neighbour->boot = message->from_boot;
        release_learn(self, neighbour, message);
    }
    if (asks || !message->hello.reply)
        hello_answer(self, actor, asks);
    if (anew) {
        log_debug(self->options.log, "connected to the %s actor", actor_name(actor));
        self->options.ops->neighbour(self->options.self, actor, now_ms);
    }
}

/* A misdirected message is delivered too: it may show that another cluster calls this node. */
static void peer_receive(mail_t *self, message_t *message, uint64_t now_ms) {
    const actor_ops_t *ops = self->options.ops;
    uint64_t own = ops->misdirected ? ops->misdirected(self->options.self, message) : 0;
    stats_peer_received(self->options.stats, message->from, link_received_bytes(self->peer_inbox));
    if (own)
        link_inbox_identify(self->peer_inbox, own);
    ops->receive(self->options.self, message, now_ms);
}

static void deliver(mail_t *self, message_t *message, bool from_peer, uint64_t now_ms) {
    bool known = (unsigned) message->actor < ACTOR_END;
    if (from_peer) {
        message->actor = ACTOR_NONE; /* whatever it says, it is no actor of this node */
        if (message_is_peer(message->kind))
            peer_receive(self, message, now_ms);
    } else if (known && message->kind == MESSAGE_HELLO) {
        hello_receive(self, message, now_ms);
    } else if (known && message->from_boot && message->to_boot == self->options.boot &&
               message->from_boot == self->neighbours[message->actor].boot) {
        self->options.ops->receive(self->options.self, message, now_ms);
    }
    message_clear(message);
}

/* Somebody's message had no room, and nobody knows whose: each may be missing it. */
static void message_lost(mail_t *self) {
    for (actor_t actor = ACTOR_NONE; actor < ACTOR_END; actor++)
        if (self->neighbours[actor].boot)
            neighbour_lose(self, actor, "no memory for a message");
}

static int inbox_drain(mail_t *self, link_inbox_t *inbox, bool from_peer, uint64_t now_ms) {
    for (unsigned i = 0; i < LIMIT_TURN_MESSAGES; i++) {
        message_t message;
        int rc = inbox ? link_receive(inbox, &message) : link_queue_pop(self->queue, &message);
        if (rc == DRAX_EAGAIN)
            return 0;
        if (rc == DRAX_EIO)
            return rc; /* the context is gone */
        if (rc == DRAX_ENOMEM && !from_peer)
            message_lost(self);
        else if (rc != 0 && self->malformed++ == 0)
            log_warning(self->options.log, "malformed message dropped: %s", error_text(rc));
        if (rc != 0)
            continue;
        deliver(self, &message, from_peer, now_ms);
    }
    return LOOP_MORE;
}

static int inbox_read(void *hint, uint64_t now_ms) {
    mail_t *self = hint;
    return inbox_drain(self, self->inbox, false, now_ms);
}

static int peer_inbox_read(void *hint, uint64_t now_ms) {
    mail_t *self = hint;
    return inbox_drain(self, self->peer_inbox, true, now_ms);
}

/* ---- turns ---- */

static int mail_turn(void *hint, uint64_t now_ms) {
    mail_t *self = hint;
    for (actor_t actor = ACTOR_NONE; actor < ACTOR_END; actor++) {
        neighbour_t *neighbour = &self->neighbours[actor];
        if (!neighbour->outlet)
            continue;
        if (!neighbour->boot && now_ms >= neighbour->hello_at && !neighbour->first)
            hello_ask(self, actor, now_ms);
        waiting_flush(self, actor);
    }
    return 0;
}

static uint64_t mail_deadline(const void *hint, uint64_t now_ms) {
    const mail_t *self = hint;
    uint64_t at_ms = UINT64_MAX;
    for (actor_t actor = ACTOR_NONE; actor < ACTOR_END; actor++) {
        const neighbour_t *neighbour = &self->neighbours[actor];
        if (neighbour->first)
            return now_ms + 1;
        if (neighbour->outlet && !neighbour->boot)
            at_ms = MIN_OF(neighbour->hello_at, at_ms);
    }
    return at_ms;
}

/* ---- life ---- */

static int neighbours_open(mail_t *self) {
    for (actor_t actor = ACTOR_NONE; actor < ACTOR_END; actor++) {
        self->neighbours[actor].last = &self->neighbours[actor].first;
        if (actor < ACTOR_STORAGE || actor == self->options.actor)
            continue;
        char endpoint[ENDPOINT_BYTES];
        endpoint_ipc(endpoint, actor);
        link_outlet_t **outlet = &self->neighbours[actor].outlet;
        int rc = self->queue ? link_outlet_new_queued(outlet, self->options.queues[actor])
                             : link_outlet_new(outlet, self->options.context, LINK_LOCAL, endpoint);
        if (rc)
            return rc;
    }
    return 0;
}

static int peer_inbox_open(mail_t *self, char *detail, size_t detail_size) {
    const security_t *security = self->options.security;
    char endpoint[ENDPOINT_BYTES];
    if (!self->options.raft_bind)
        return 0;
    transport_bind_endpoint(endpoint, self->options.raft_bind);
    int rc = link_inbox_new_keyed(&self->peer_inbox, self->options.context, LINK_PEER, endpoint,
                                  security && security->on ? &security->keys.node : NULL,
                                  self->options.election_ms, detail, detail_size);
    if (rc && !self->options.transport) {
        size_t used = strlen(detail);
        snprintf(detail + used, detail_size - used, ADDRESS_RAFT_ADVICE);
    }
    return rc;
}

int mail_keys_change(mail_t *self, loop_t *loop, char *detail, size_t detail_size) {
    if (self->peer_inbox)
        loop_remove(loop, link_inbox_socket(self->peer_inbox), -1);
    link_inbox_destroy(&self->peer_inbox);
    int rc = peer_inbox_open(self, detail, detail_size);
    if (rc == 0 && self->peer_inbox)
        rc = loop_add(loop, link_inbox_socket(self->peer_inbox), -1, peer_inbox_read, self);
    if (rc == 0)
        peers_keys_set(self->peers, security_peer_keys(self->options.security));
    return rc;
}

int mail_new(mail_t **out, const mail_options_t *options, char *detail, size_t detail_size) {
    *out = NULL;
    mail_t *self = calloc(1, sizeof *self);
    if (!self)
        return DRAX_ENOMEM;
    self->options = *options;
    self->post = (post_t){self, post_local, post_peer, post_peers, post_boot};
    char endpoint[ENDPOINT_BYTES];
    endpoint_ipc(endpoint, options->actor);
    int rc = 0;
    if (options->queues)
        self->queue = options->queues[options->actor];
    else
        rc = link_inbox_new(&self->inbox, options->context, LINK_LOCAL, endpoint, detail,
                            detail_size);
    if (rc == 0)
        rc = peer_inbox_open(self, detail, detail_size);
    if (rc == 0)
        rc = neighbours_open(self);
    if (rc == 0)
        rc = peers_new(&self->peers, &(peers_options_t){.context = options->context,
                                                        .election_ms = options->election_ms,
                                                        .log = options->log,
                                                        .stats = options->stats,
                                                        .transport = options->transport,
                                                        .large = options->actor == ACTOR_RAFT,
                                                        .event = peer_event,
                                                        .hint = self});
    if (rc) {
        mail_destroy(&self);
        return rc;
    }
    if (options->security)
        peers_keys_set(self->peers, security_peer_keys(options->security));
    *out = self;
    return 0;
}

void mail_destroy(mail_t **self_p) {
    mail_t *self = *self_p;
    if (!self)
        return;
    peers_destroy(&self->peers);
    for (actor_t actor = ACTOR_NONE; actor < ACTOR_END; actor++) {
        neighbour_t *neighbour = &self->neighbours[actor];
        if (neighbour->last)
            waiting_clear(neighbour);
        link_outlet_destroy(&neighbour->outlet);
    }
    link_inbox_destroy(&self->inbox);
    link_inbox_destroy(&self->peer_inbox);
    free(self);
    *self_p = NULL;
}

void mail_attach(mail_t *self, void *actor) {
    self->options.self = actor;
}

void mail_begin_again(mail_t *self, void *actor, uint64_t boot) {
    self->options.self = actor;
    self->options.boot = boot;
    for (actor_t neighbour = ACTOR_NONE; neighbour < ACTOR_END; neighbour++) {
        waiting_clear(&self->neighbours[neighbour]);
        self->neighbours[neighbour].boot = 0;
        self->neighbours[neighbour].hello_at = 0;
    }
}

void *mail_peers_socket(const mail_t *self) {
    return self->peer_inbox ? link_inbox_socket(self->peer_inbox) : NULL;
}

const char *mail_mix(const mail_t *self) {
    return self->mix;
}

const post_t *mail_post(mail_t *self) {
    return &self->post;
}

int mail_join(mail_t *self, loop_t *loop) {
    int rc = self->queue ? loop_add_polled(loop, inbox_read, self)
                         : loop_add(loop, link_inbox_socket(self->inbox), -1, inbox_read, self);
    if (rc == 0 && self->peer_inbox)
        rc = loop_add(loop, link_inbox_socket(self->peer_inbox), -1, peer_inbox_read, self);
    if (rc == 0)
        rc = peers_join(self->peers, loop);
    if (rc == 0)
        rc = loop_each_turn(loop, mail_turn, mail_deadline, self);
    return rc;
}

/* front.c: see front.h. */
#include "actors/life/front.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "actors/life/clients.h"
#include "actors/life/door.h"
#include "broker/error.h"
#include "broker/keys/local.h"

#define FRONT_LOOK_MS 1000u

typedef struct entrance {
    front_t *front;
    clients_t *clients; /* NULL: there is none */
} entrance_t;

struct front {
    const life_options_t *options;
    const guard_t *guard;
    loop_t *loop;
    gateway_actor_t *gateway;
    entrance_t port, local;
    door_t door; /* of the port */
    bool local_shut;
    uint64_t look_ms;
    gateway_keys_t keys;
    char warning[LIMIT_PROBLEM_BYTES];
    char local_path[LIMIT_PATH_BYTES + sizeof LOCAL_SOCKET];
};

/* ---- requests and answers ---- */

static int clients_read(void *hint, uint64_t now_ms) {
    entrance_t *self = hint;
    for (unsigned i = 0; i < LIMIT_TURN_MESSAGES; i++) {
        envelope_t *envelope;
        slice_t payload;
        int rc = clients_receive(self->clients, &envelope, &payload);
        if (rc == DRAX_EAGAIN)
            return 0;
        if (rc == 0)
            gateway_actor_request(self->front->gateway, &envelope, payload, now_ms);
    }
    return LOOP_MORE;
}

int clients_respond(void *hint, const envelope_t *envelope, slice_t response, payload_t *holder) {
    front_t *self = hint;
    clients_t *to =
        envelope->sender.kind == SENDER_LOCAL ? self->local.clients : self->port.clients;
    loop_used(self->loop, clients_socket(to));
    return clients_send(to, envelope, response, holder);
}

uint64_t front_line(void *hint, const envelope_t *envelope) {
    const front_t *self = hint;
    bool local = envelope->sender.kind == SENDER_LOCAL;
    return clients_line(local ? self->local.clients : self->port.clients);
}

/* ---- what is told of it ---- */

static void keys_tell(front_t *self) {
    const guard_t *guard = self->guard;
    self->keys.file = guard->keys.node.count ? guard->settings->key : NULL;
    self->keys.on = guard->on;
    self->keys.warning = !guard->on && self->warning[0] ? self->warning : NULL;
    self->keys.server_count = guard->keys.server.count;
    for (size_t i = 0; i < guard->keys.server.count; i++)
        self->keys.servers[i] = guard->keys.server.items[i].public_key;
}

static void plain_warn(front_t *self) {
    const settings_t *settings = self->options->settings;
    const char *open = address_loopback(settings->addr) ? settings->raft_addr : settings->addr;
    bool off = guard_off(self->guard);
    if (self->guard->on || self->options->unbound || (address_loopback(open) && !off))
        return;
    snprintf(
        self->warning, sizeof self->warning,
        "%s is plain: whoever reaches it can read, change and delete everything. %s "
        "(SECURITY.md)",
        address_loopback(open) ? settings->addr : open,
        off ? "Once all nodes have --key, say drax-cli key on"
            : "Give all nodes --key FILE, from drax-cli key new FILE, then say drax-cli key on");
    log_warning(self->options->log, "%s", self->warning);
}

const gateway_keys_t *front_keys(const front_t *self) {
    return &self->keys;
}

/* ---- listening ---- */

static int entrance_join(front_t *self, entrance_t *entrance) {
    entrance->front = self;
    if (self->options->memory_bytes)
        clients_bound(entrance->clients, self->options->memory_bytes / 4);
    return loop_add(self->loop, clients_socket(entrance->clients), -1, clients_read, entrance);
}

static void entrance_close(front_t *self, entrance_t *entrance) {
    if (entrance->clients)
        loop_remove(self->loop, clients_socket(entrance->clients), -1);
    clients_destroy(&entrance->clients);
}

int front_listen(front_t *self, char *detail, size_t detail_size) {
    const life_options_t *options = self->options;
    const char *address = options->unbound ? NULL : options->settings->addr;
    door_close(&self->door);
    entrance_close(self, &self->port);
    keys_tell(self);
    int rc = address && self->guard->on
                 ? clients_new_keyed(&self->port.clients, options->context, address, options->zap,
                                     &self->guard->keys, detail, detail_size)
                 : clients_new(&self->port.clients, options->context, address, detail, detail_size);
    if (rc)
        return rc;
    door_open(&self->door, address ? clients_socket(self->port.clients) : NULL, options->log);
    return entrance_join(self, &self->port);
}

static int local_listen(front_t *self, char *detail, size_t detail_size) {
    char endpoint[ENDPOINT_BYTES];
    int rc = clients_new(&self->local.clients, self->options->context, NULL, detail, detail_size);
    if (rc)
        return rc;
    int home_fd = local_endpoint(endpoint, self->options->home);
    rc = clients_bind_local(self->local.clients, endpoint);
    if (rc)
        snprintf(detail, detail_size, "cannot listen on %s: %s", self->local_path,
                 zmq_strerror(errno));
    if (home_fd >= 0)
        (void) close(home_fd);
    return rc ? rc : entrance_join(self, &self->local);
}

/* ZeroMQ ends the process when it finds no descriptor for an ipc connection. Under another name the
 * socket gets none, and keeps those that it has. */
static void local_follow_door(front_t *self) {
    char hidden[sizeof self->local_path + 8];
    if (self->local_shut == self->door.shut)
        return;
    self->local_shut = self->door.shut;
    snprintf(hidden, sizeof hidden, "%s.shut", self->local_path);
    (void) (self->local_shut ? rename(self->local_path, hidden) : rename(hidden, self->local_path));
}

void front_turn(front_t *self, uint64_t now_ms) {
    door_turn(&self->door, now_ms);
    if (!self->local.clients)
        return;
    local_follow_door(self);
    keys_tell(self);
    clients_polled(self->port.clients);
    if (now_ms >= self->look_ms) {
        self->look_ms = now_ms + FRONT_LOOK_MS;
        zap_clients_look(self->options->zap);
    }
}

/* ---- life ---- */

int front_new(front_t **out, const life_options_t *options, const guard_t *guard, loop_t *loop,
              const char *inproc, char *detail, size_t detail_size) {
    front_t *self = calloc(1, sizeof *self);
    *out = self;
    if (!self)
        return DRAX_ENOMEM;
    self->options = options;
    self->guard = guard;
    self->loop = loop;
    door_open(&self->door, NULL, options->log);
    snprintf(self->local_path, sizeof self->local_path, "%s/" LOCAL_SOCKET, options->home);
    (void) unlink(self->local_path); /* clients would take it for that of a node with a key */
    int rc = front_listen(self, detail, detail_size);
    if (rc == 0 && guard->keys.node.count)
        rc = local_listen(self, detail, detail_size);
    if (rc == 0 && inproc)
        rc = clients_bind_inproc(self->local.clients ? self->local.clients : self->port.clients,
                                 inproc);
    if (rc) {
        front_destroy(out);
        return rc;
    }
    plain_warn(self);
    keys_tell(self);
    return 0;
}

void front_attach(front_t *self, gateway_actor_t *gateway) {
    self->gateway = gateway;
}

void front_destroy(front_t **self_p) {
    front_t *self = *self_p;
    *self_p = NULL;
    if (!self)
        return;
    (void) unlink(self->local_path);
    door_close(&self->door);
    entrance_close(self, &self->port);
    entrance_close(self, &self->local);
    free(self);
}

/* guard.c: see guard.h. */
#include "actors/life/guard.h"

#include <string.h>

#include "broker/error.h"
#include "store/home/keyed.h"

#define GUARD_LOOK_MS 50u
#define GUARD_DUE_MS (RAFT_HEARTBEAT_MS + GUARD_LOOK_MS)

int guard_open(guard_t *out, const settings_t *settings, const log_t *log, char *detail,
               size_t detail_size) {
    *out = (guard_t){.settings = settings, .log = log};
    int rc = home_keys_open(settings, &out->keys, detail, detail_size);
    out->on = out->keys.node.count && home_keyed(settings->home);
    return rc;
}

void guard_reload(guard_t *self) {
    char detail[LIMIT_LOG_LINE_BYTES];
    keys_t keys;
    if (!self->keys.node.count)
        return;
    if (keys_load(&keys, self->settings->key, detail, sizeof detail) != 0) {
        log_error(self->log,
                  "cannot reload the cluster secrets, so the current ones stay in use: %s", detail);
        return;
    }
    const pair_t *serves = &self->keys.server.items[0];
    self->node_changes += self->on && memcmp(&keys.node, &self->keys.node, sizeof keys.node) != 0;
    self->server_changes += self->on && memcmp(keys.server.items, serves, sizeof *serves) != 0;
    self->keys = keys;
    log_info(self->log, "cluster secrets reloaded node=%.8s server=%.8s pairs=%zu",
             curve_hex(&keys.node.items[0].public_key).text, curve_hex(&serves->public_key).text,
             keys.node.count + keys.server.count);
}

static void on_set(guard_t *self) {
    self->on = true;
    self->node_changes++;
    self->server_changes++;
    log_info(self->log, "encryption and authentication are enabled");
}

int guard_switch(guard_t *self, bool at_once) {
    const char *home = self->settings->home;
    if (self->on)
        return 0;
    int rc = home_keyed(home) ? 0 : home_keyed_save(home);
    if (!self->keys.node.count) {
        log_error(self->log,
                  "the cluster requires authentication: start this node with --key FILE");
        return DRAX_ECONFIG;
    }
    if (rc == 0 && at_once)
        on_set(self);
    return rc;
}

void guard_turn(guard_t *self, uint64_t now_ms) {
    if (now_ms < guard_deadline(self))
        return;
    if (self->due)
        on_set(self);
    self->due = home_keyed(self->settings->home);
    self->look_ms = now_ms + (self->due ? GUARD_DUE_MS : GUARD_LOOK_MS);
}

uint64_t guard_deadline(const guard_t *self) {
    return guard_off(self) ? self->look_ms : UINT64_MAX;
}

bool guard_off(const guard_t *self) {
    return self->keys.node.count && !self->on;
}

ticket_t guard_peer_ticket(const guard_t *self) {
    return self->on ? keys_ticket(&self->keys, &self->keys.node) : (ticket_t){0};
}

ticket_t guard_join_ticket(const guard_t *self) {
    ticket_t ticket = keys_ticket(&self->keys, &self->keys.server);
    ticket.plain = !self->on;
    return ticket;
}

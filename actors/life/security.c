/* security.c: see security.h. */
#include "actors/life/security.h"

#include <assert.h>
#include <string.h>

#include "broker/error.h"
#include "store/home/keyed.h"
#include "store/home/prepare.h"

#define SECURITY_POLL_MS 50u
#define SECURITY_DUE_MS (RAFT_HEARTBEAT_MS + SECURITY_POLL_MS)

int security_open(security_t *out, const settings_t *settings, const log_t *log, char *detail,
                  size_t detail_size) {
    *out = (security_t){.settings = settings, .log = log};
    const start_facts_t facts = start_facts(settings);
    int rc = home_prepare(settings, &facts, log, &out->keys, detail, detail_size);
    if (rc == 0 && out->keys.node.count && keys_world_readable(settings->key))
        log_warning(log,
                    "every user who can reach %s can read the cluster secrets: mount the file "
                    "with mode 0440",
                    settings->key);
    const bool keyed = out->keys.node.count && home_keyed(settings->home);
    out->securing = rc == 0 && !keyed && start_plan(&facts).access == ACCESS_SECURING;
    out->on = keyed || out->securing;
    return rc;
}

void security_reload(security_t *self) {
    char detail[LIMIT_LOG_LINE_BYTES];
    keys_t keys;
    if (!self->keys.node.count)
        return;
    const settings_t *settings = self->settings;
    if (keys_read(&keys, settings->key, settings->etcd_own_secret, detail, sizeof detail) != 0) {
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

static void on_set(security_t *self) {
    assert(security_off(self));
    self->on = true;
    self->node_changes++;
    self->server_changes++;
    log_info(self->log, "encryption and authentication are enabled");
}

int security_switch(security_t *self, bool at_once) {
    const char *home = self->settings->home;
    if (self->on && !self->securing)
        return 0;
    int rc = home_keyed(home) ? 0 : home_keyed_save(home);
    if (rc == 0 && self->securing)
        log_info(self->log, "encryption and authentication are enabled, for good");
    self->securing = self->securing && rc;
    if (!self->keys.node.count) {
        log_error(self->log,
                  "the cluster requires authentication: start this node with --key FILE");
        return DRAX_ECONFIG;
    }
    if (rc == 0 && at_once && !self->on)
        on_set(self);
    return rc;
}

int security_store_secure(const security_t *self, raft_actor_t *raft, char *detail,
                          size_t detail_size) {
    const settings_t *settings = self->settings;
    /* Clients with certificates, and those of etcd, may have no users. */
    const bool keep_logins = settings->etcd_ca[0] || settings->as_etcd;
    if (!self->securing || raft_actor_key_on_alone(raft, keep_logins))
        return 0;
    snprintf(detail, detail_size,
             "--key cannot secure this node alone, because the other members of its cluster have "
             "no authentication. Start all members with --key FILE and --open on, add users, run "
             "drax-cli key on%s, and then remove --open on (see reference/SECURITY.md)",
             keep_logins ? " --keep-logins" : "");
    return DRAX_ECONFIG;
}

void security_turn(security_t *self, uint64_t now_ms) {
    if (now_ms < security_deadline(self))
        return;
    if (self->due)
        on_set(self);
    self->due = home_keyed(self->settings->home);
    self->poll_ms = now_ms + (self->due ? SECURITY_DUE_MS : SECURITY_POLL_MS);
}

uint64_t security_deadline(const security_t *self) {
    return security_off(self) ? self->poll_ms : UINT64_MAX;
}

bool security_off(const security_t *self) {
    return self->keys.node.count && !self->on;
}

connect_keys_t security_peer_keys(const security_t *self) {
    return self->on ? keys_for_connecting(&self->keys, &self->keys.node) : (connect_keys_t){0};
}

connect_keys_t security_join_keys(const security_t *self) {
    connect_keys_t keys = keys_for_connecting(&self->keys, &self->keys.server);
    keys.plain = !self->on;
    return keys;
}

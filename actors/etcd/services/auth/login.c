/* login.c: see login.h. */
#include "actors/etcd/services/auth/login.h"

#include <inttypes.h>
#include <stdlib.h>
#include <xxhash.h>

#define FAILURES_BURST 5u
#define FAILURES_INTERVAL_MS 500u
#define PENALTY_MAX_MS 2000u /* less than the time for which clients wait */
#define ADDRESS_LINES_BURST 10u
#define ADDRESS_LINES_INTERVAL_MS 1000u
#define ALL_LINES_BURST 100u
#define ALL_LINES_INTERVAL_MS 100u

static bool secrets_read(logins_t *self, const char *consequence) {
    char detail[LIMIT_LOG_LINE_BYTES];
    if (!self->settings->key[0] ||
        token_keys_load(&self->keys, self->settings->key, self->settings->etcd_own_secret, detail,
                        sizeof detail) == 0)
        return true;
    log_error(self->log, "cannot read the cluster secrets for tokens, so %s: %s", consequence,
              detail);
    return false;
}

bool logins_open(logins_t *self, const settings_t *settings, const log_t *log,
                 stats_etcd_t *stats) {
    self->settings = settings;
    self->log = log;
    self->stats = stats;
    arc4random_buf(&self->seed, sizeof self->seed);
    self->address_failures = (throttle_t){.burst = FAILURES_BURST,
                                          .interval_ms = FAILURES_INTERVAL_MS,
                                          .max_wait_ms = PENALTY_MAX_MS};
    self->address_lines =
        (throttle_t){.burst = ADDRESS_LINES_BURST, .interval_ms = ADDRESS_LINES_INTERVAL_MS};
    self->all_lines = (throttle_t){.burst = ALL_LINES_BURST, .interval_ms = ALL_LINES_INTERVAL_MS};
    return secrets_read(self, "the etcd API does not start");
}

void logins_reload(logins_t *self) {
    if (self->settings->key[0] && secrets_read(self, "the current ones stay in use"))
        log_info(self->log, "the keys for tokens were reloaded");
}

/* ---- failed logins ---- */

uint64_t logins_address(const logins_t *self, const call_t *call) {
    return XXH3_64bits_withSeed(call->peer, strlen(call->peer), self->seed);
}

/* The name is escaped and comes last, so it cannot forge a line or hide a field. */
void logins_log_failure(logins_t *self, const call_t *call, const char *reason, const char *name,
                        uint64_t now_ms) {
    metric_add(&self->stats->logins_failed, 1);
    if (!throttle_allow(&self->address_lines, logins_address(self, call), now_ms) ||
        !throttle_allow(&self->all_lines, 0, now_ms)) {
        self->unlogged++;
        return;
    }
    char shown[2 * LIMIT_USER_NAME_BYTES];
    curve_key_t key;
    if (curve_hex_parse(&key, name, strlen(name)))
        name = "(not shown, because it looks like a password)";
    log_warning(self->log, "failed login: %s address=%s unlogged=%" PRIu64 "%s%s", reason,
                call->peer, self->unlogged, name[0] ? " user=" : "",
                log_escape(shown, sizeof shown, name, strlen(name)));
    self->unlogged = 0;
}

uint64_t logins_penalty_ms(logins_t *self, const call_t *call, uint64_t now_ms) {
    return throttle_count(&self->address_failures, logins_address(self, call), now_ms);
}

/* ---- tokens and certificates ---- */

static bool token_read(const logins_t *self, const call_t *call, token_t *out) {
    return token_open(&self->keys, slice_of_text(call->token), out);
}

int64_t logins_lease(const logins_t *self, const call_t *call, token_t *out) {
    return token_read(self, call, out) ? token_alias(&self->keys, slice_of_text(call->token)) : 0;
}

uint64_t logins_ttl_ms(const logins_t *self) {
    return 1000 * (uint64_t) self->settings->etcd_token_ttl_s;
}

/* Returns false if the token has lapsed. */
static bool token_use(logins_t *self, const call_t *call, const token_t *token, uint64_t wall_ms) {
    token_state_t state = token_uses_extend(&self->uses, token, wall_ms, logins_ttl_ms(self));
    if (state == TOKEN_DUE &&
        self->share(self->hint, token, token_alias(&self->keys, slice_of_text(call->token))))
        token_uses_share(&self->uses, token, wall_ms + logins_ttl_ms(self));
    return state != TOKEN_LAPSED;
}

void logins_extend(logins_t *self, const call_t *call, uint64_t wall_ms) {
    token_t token;
    if (token_read(self, call, &token))
        (void) token_use(self, call, &token, wall_ms);
}

static login_t token_check(logins_t *self, const call_t *call, access_t access, uint64_t wall_ms,
                           const char **failure) {
    token_t token;
    if (!token_read(self, call, &token)) {
        *failure = "the token is not valid in this cluster";
        return (login_t){.denial = &failure_invalid_token};
    }
    bool lapsed = !token_use(self, call, &token, wall_ms);
    if (lapsed && access != ACCESS_RENEWAL)
        return (login_t){.denial = &failure_invalid_token, .lapsed = true};
    return (login_t){.sender = token_sender(&token), .lapsed = lapsed};
}

static login_t certificate_check(const logins_t *self, const call_t *call, const char **failure) {
    if (self->settings->as_etcd && !self->settings->etcd_client_cert_auth)
        return (login_t){.denial = &failure_no_login};
    slice_t name = slice_of_text(call->common_name);
    if (rpc_name_valid(name))
        return (login_t){.sender = sender_named(name)};
    if (call->certified)
        *failure = LOGIN_UNKNOWN_NAME_TEXT;
    return (login_t){.denial = name.size ? &failure_permission_denied : &failure_no_login};
}

login_t logins_check(logins_t *self, const call_t *call, access_t access, bool required,
                     uint64_t now_ms, uint64_t wall_ms) {
    if (access == ACCESS_OPEN || call->probe)
        return (login_t){.sender.kind = SENDER_LOCAL, .open = true, .required = required};
    if (!self->settings->key[0])
        return (login_t){0};
    const char *failure = NULL;
    login_t login = call->token[0] ? token_check(self, call, access, wall_ms, &failure)
                                   : certificate_check(self, call, &failure);
    login.required = required;
    if (!required)
        login.denial = NULL; /* the call has no sender, and the gateway decides */
    else if (failure)
        logins_log_failure(self, call, failure, call->token[0] ? "" : call->common_name, now_ms);
    return login;
}

uint64_t logins_owner(const logins_t *self, const login_t *login, const call_t *call) {
    if (!login->required)
        return 0;
    slice_t identity = sender_identity(&login->sender);
    uint64_t hash = login->open ? logins_address(self, call)
                                : XXH3_64bits_withSeed(identity.data, identity.size, ~self->seed);
    return hash | 1;
}

uint64_t logins_claimed_owner(const logins_t *self, const call_t *call, bool required) {
    const char *failure;
    token_t token;
    login_t login = {0};
    if (required && !call->token[0])
        login = certificate_check(self, call, &failure);
    else if (required && token_read(self, call, &token))
        login.sender = token_sender(&token);
    login.required = required;
    return logins_owner(self, &login, call);
}

bool logins_outdated(const logins_t *self, const call_t *call, const sender_t *sender) {
    token_t token;
    return call->token[0] && sender->kind == SENDER_USER && !token_read(self, call, &token);
}

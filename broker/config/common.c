/* common.c: the settings that should be the same on all members, as text that can be compared. */
#include <inttypes.h>
#include <stdio.h>

#include "broker/config/internal.h"

#define MIB (UINT64_C(1) << 20)
#define MS_PER_S 1000u

typedef struct reader {
    settings_take_fn *take;
    void *hint;
} reader_t;

static void setting_report(const reader_t *self, setting_t setting, const char *text) {
    self->take(self->hint, setting_name(setting), text);
}

static void switch_give(const reader_t *self, setting_t setting, bool on) {
    setting_report(self, setting, on ? "on" : "off");
}

static void number_give(const reader_t *self, setting_t setting, uint64_t number,
                        const char *unit) {
    char text[32];
    snprintf(text, sizeof text, "%" PRIu64 "%s", number, number ? unit : "");
    setting_report(self, setting, text);
}

static void size_give(const reader_t *self, setting_t setting, uint64_t bytes) {
    bool whole = bytes % MIB == 0;
    number_give(self, setting, whole ? bytes / MIB : bytes, whole ? "MiB" : "");
}

static void time_give(const reader_t *self, setting_t setting, uint64_t ms) {
    bool whole = ms % MS_PER_S == 0;
    if (ms == UINT32_MAX)
        setting_report(self, setting, "forever");
    else
        number_give(self, setting, whole ? ms / MS_PER_S : ms, whole ? "s" : "ms");
}

static void etcd_give(const reader_t *self, const settings_t *settings) {
    switch_give(self, SETTING_ETCD_CERT, settings->etcd_cert[0]);
    switch_give(self, SETTING_ETCD_CA, settings->etcd_ca[0]);
    switch_give(self, SETTING_ETCD_CLIENT_CERT_AUTH, settings->etcd_client_cert_auth);
    setting_report(self, SETTING_ETCD_VERSION, settings->etcd_version);
    time_give(self, SETTING_ETCD_TOKEN_TTL, (uint64_t) settings->etcd_token_ttl_s * MS_PER_S);
    time_give(self, SETTING_ETCD_PROGRESS_INTERVAL, settings->etcd_progress_ms);
    number_give(self, SETTING_MAX_TXN_OPS, settings->max_txn_ops, "");
}

void settings_common(const settings_t *self, settings_take_fn *take, void *hint) {
    const reader_t reader = {take, hint};
    switch_give(&reader, SETTING_ETCD, self->etcd[0]);
    if (self->etcd[0])
        etcd_give(&reader, self);
    size_give(&reader, SETTING_MAX_REQUEST, self->max_request_bytes);
    size_give(&reader, SETTING_QUOTA, self->quota_bytes);
    if (self->history_size_given) /* this is an upper bound, unlike a default of the same size */
        size_give(&reader, SETTING_HISTORY_SIZE, self->history_bytes);
    else
        setting_report(&reader, SETTING_HISTORY_SIZE, "default");
    time_give(&reader, SETTING_HISTORY_AGE, self->history_age_ms);
    switch_give(&reader, SETTING_HISTORY_PREVIOUS, self->history_previous);
    time_give(&reader, SETTING_ELECTION_TIMEOUT,
              self->election_timeout_ms ? self->election_timeout_ms : RAFT_ELECTION_TIMEOUT_MS);
    time_give(&reader, SETTING_GROUP_COMMIT, self->group_commit_ms);
    time_give(&reader, SETTING_POWER_LOSS_WAIT,
              self->power_loss_wait_ms ? self->power_loss_wait_ms : RAFT_DOUBT_MS);
}

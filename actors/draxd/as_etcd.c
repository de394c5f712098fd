/* as_etcd.c: see as_etcd.h. */
#include "actors/draxd/as_etcd.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actors/draxd/etcd_config.h"
#include "actors/draxd/process.h"
#include "broker/address.h"
#include "broker/error.h"

/* The container image sets DRAX_KEY to this, and it is not on etcd's volume. */
#define IMAGE_KEY "/var/lib/drax/drax.key"
#define KEY_ON "drax-cli key on --keep-logins, with --endpoints DATA_DIR"
#define KEY_ADVICE                                                                                 \
    "Create a cluster secret file with drax-cli key new FILE, and give all members "               \
    "DRAX_KEY=FILE. A cluster that has run without it also needs DRAX_OPEN=on, and then " KEY_ON

char *const *as_etcd_words(char *const *argv) {
    for (size_t i = 0; i < 2 && argv[i]; i++)
        if ((i == 0 || argv[i][0] != '-') && strcmp(basename(argv[i]), "etcd") == 0)
            return argv + i + 1;
    return NULL;
}

log_t as_etcd_log(const settings_t *settings) {
    log_t log = settings_log(settings, actor_name(ACTOR_SUPERVISOR));
    log.level = LOG_LEVEL_INFO;
    return log;
}

/* ---- loading ---- */

void as_etcd_secret_find(settings_t *settings) {
    struct stat status;
    if (!settings->etcd_own_secret)
        return;
    snprintf(settings->key, sizeof settings->key, "%.4000s/drax.key", settings->data_directory);
    if (lstat(settings->key, &status) != 0)
        snprintf(settings->key, sizeof settings->key, "%.4000s/drax.key", settings->home);
}

/* Returns what is wrong with the flags, or NULL. */
static const char *members_load(as_etcd_t *self, settings_t *out, etcd_input_t input) {
    if (out->peer_count) {
        char address[LIMIT_ADDR_BYTES];
        for (const char *rest = out->http; address_next(&rest, address);)
            if (address_overlaps(address, out->raft_addr))
                return "DRAX_RAFT_ADDR overlaps --listen-metrics-urls";
        return NULL;
    }
    if (out->key[0]) {
        input.grows = true;
        (void) settings_load_etcd(&self->growing, &(etcd_start_t){0}, &input, self->growth_problem,
                                  sizeof self->growth_problem);
        return NULL;
    }
    out->etcd_own_secret = true;
    as_etcd_secret_find(out);
    return strlen(out->home) > LIMIT_HOME_BYTES ? "--data-dir is too long" : NULL;
}

static int input_load(as_etcd_t *self, settings_t *out, etcd_input_t input, char *detail,
                      size_t detail_size) {
    *self = (as_etcd_t){0};
    int rc = settings_load_etcd(out, &self->start, &input, detail, detail_size);
    if (rc || out->command != SETTINGS_RUN)
        return rc;
    if (strcmp(out->key, IMAGE_KEY) == 0 && access(IMAGE_KEY, F_OK) != 0) {
        const log_t log = as_etcd_log(out);
        log_info(&log, "ignoring the image's DRAX_KEY, because " IMAGE_KEY " does not exist");
        out->key[0] = '\0';
    }
    const char *problem = members_load(self, out, input);
    if (problem)
        snprintf(detail, detail_size, "%s", problem);
    return problem ? DRAX_ECONFIG : 0;
}

int as_etcd_load(as_etcd_t *self, settings_t *out, char *const *words, char *detail,
                 size_t detail_size) {
    const char *path = settings_etcd_config_path(words);
    if (!path)
        return input_load(self, out, (etcd_input_t){.words = words}, detail, detail_size);
    etcd_config_t config;
    *out = (settings_t){.as_etcd = true}; /* for printing an error */
    int rc = etcd_config_read(&config, path, detail, detail_size);
    if (!rc)
        rc = input_load(self, out, (etcd_input_t){.words = words, .config = &config}, detail,
                        detail_size);
    etcd_config_free(&config);
    return rc ? DRAX_ECONFIG : 0;
}

void as_etcd_facts_add(const as_etcd_t *self, const settings_t *settings, start_facts_t *facts) {
    char address[LIMIT_ADDR_BYTES];
    bool peers_local = address_loopback(settings->addr) && address_loopback(settings->raft_addr);
    facts->existing = self->start.existing;
    facts->tls = self->start.tls;
    facts->peer_ports_wider = !peers_local && !settings_etcd_exposed(settings, address);
}

/* ---- the peer ports ---- */

#define CANNOT_GROW "this member leaves its peer ports closed, and cannot grow: "

static bool is_free(const settings_t *settings, const char *source, const char *address,
                    const log_t *log) {
    const char *why = settings_address_taken(settings, address) ? "another flag has that address"
                                                                : address_probe(address);
    if (why)
        log_warning(log, CANNOT_GROW "cannot listen on %s (%s): %s", address, source, why);
    return !why;
}

static void growth_try(const as_etcd_t *self, settings_t *settings, ports_step_t step,
                       const log_t *log) {
    const settings_t *growing = &self->growing;
    if (access(settings->key, F_OK) != 0)
        log_warning(log, "DRAX_KEY names no file. If this member has had others, it cannot "
                         "rejoin them without their cluster secret file");
    if (step == PORTS_CLOSED_UNSECURED)
        log_warning(log, CANNOT_GROW "its cluster needs " KEY_ON ". Then restart the member");
    else if (self->growth_problem[0])
        log_warning(log, CANNOT_GROW "%s", self->growth_problem);
    else if (is_free(growing, "--listen-peer-urls", growing->addr, log) &&
             is_free(growing, "DRAX_RAFT_ADDR", growing->raft_addr, log))
        *settings = *growing;
}

/* Returns why the member must not start, or NULL. */
static const char *step_follow(const as_etcd_t *self, settings_t *settings, ports_step_t step,
                               const log_t *log) {
    switch (step) {
    case PORTS_OPEN:
    case PORTS_CLOSED:
        break;
    case PORTS_OPEN_TO_ALL:
        log_warning(log, "the peer ports %s and %s serve all keys to anyone who reaches them. %s",
                    settings->addr, settings->raft_addr, KEY_ADVICE);
        break;
    case PORTS_OPEN_IF_FREE:
    case PORTS_CLOSED_UNSECURED:
        growth_try(self, settings, step, log);
        break;
    case PORTS_REFUSE_NO_CLUSTER:
        return "--initial-cluster-state is existing, but the data directory has no cluster, and "
               "--initial-cluster names no other member";
    case PORTS_REFUSE_NO_SECRET:
        return "this cluster has authentication enabled, so all members need its secret file in "
               "DRAX_KEY. A single member keeps that file as drax.key, in its data directory or "
               "in " LAYOUT_NESTED_HOME;
    case PORTS_REFUSE_TLS:
        return "several members that use TLS need DRAX_KEY, because Drax has no peer certificates, "
               "and its peer ports would serve all keys to anyone. " KEY_ADVICE;
    case PORTS_REFUSE_WIDER:
        return "the client URLs are on loopback, but the peer ports would serve all keys to other "
               "machines. " KEY_ADVICE;
    }
    return NULL;
}

static void setting_append(void *line, const char *name, const char *value) {
    size_t used = strlen(line);
    snprintf((char *) line + used, LIMIT_LOG_LINE_BYTES - used, " --%s=%s", name, value);
}

int as_etcd_ports_choose(const as_etcd_t *self, settings_t *settings, ports_step_t step) {
    const log_t log = as_etcd_log(settings);
    const char *refusal = step_follow(self, settings, step, &log);
    if (refusal) {
        log_error(&log, "%s", refusal);
        return EXIT_CONFIG;
    }
    char line[LIMIT_LOG_LINE_BYTES] = "";
    settings_t shown = *settings;
    settings_layout_set(&shown, layout_of("", settings->data_directory)); /* as it was given */
    if (settings->etcd_own_secret)
        shown.key[0] = '\0'; /* its place depends on the layout, which may not exist yet */
    settings_flags(&shown, setting_append, line);
    log_info(&log, "Drax " DRAX_VERSION " runs in the place of etcd; ignored:%s; settings:%s%s",
             self->start.ignored[0] ? self->start.ignored : " nothing", line,
             settings_portless(settings) ? "; a single member leaves addr and raft-addr closed"
                                         : "");
    return 0;
}

/* as_etcd.c: see as_etcd.h. */
#include "actors/draxd/as_etcd.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actors/draxd/check.h"
#include "actors/draxd/etcd_config.h"
#include "actors/draxd/growth.h"
#include "actors/draxd/notify.h"
#include "actors/draxd/process.h"
#include "broker/address.h"
#include "broker/error.h"
#include "store/home/etcd_data.h"
#include "store/home/keyed.h"
#include "store/home/takeover.h"

/* The container image sets DRAX_KEY to this, and it is not on etcd's volume. */
#define IMAGE_KEY "/var/lib/drax/drax.key"
#define KEY_ADVICE                                                                                 \
    "Create a cluster secret file with drax-cli key new FILE, and give all members "               \
    "DRAX_KEY=FILE. A cluster that has run without it also needs drax-cli key on"

char *const *as_etcd_words(char *const *argv) {
    for (size_t i = 0; i < 2 && argv[i]; i++)
        if ((i == 0 || argv[i][0] != '-') && strcmp(basename(argv[i]), "etcd") == 0)
            return argv + i + 1;
    return NULL;
}

/* Kubernetes' fsGroup widens the mode of every file at each mount, and the node would refuse the
 * file that it has created itself. A link of either kind may lead to a file of the user's. */
static void own_key_mode_reset(const char *path, const log_t *log) {
    const mode_t wanted = S_IRUSR | S_IWUSR;
    struct stat status;
    if (lstat(path, &status) != 0 || !S_ISREG(status.st_mode) || status.st_nlink != 1)
        return;
    mode_t mode = status.st_mode & ALLPERMS;
    if (mode != wanted && fchmodat(AT_FDCWD, path, wanted, AT_SYMLINK_NOFOLLOW) == 0)
        log_warning(log, "reset the mode of the cluster secret file %s from %04o to %04o", path,
                    mode, wanted);
}

static bool has_etcd_data(const settings_t *settings) {
    char detail[LIMIT_LOG_LINE_BYTES];
    return home_etcd_data_check(settings->home, detail, sizeof detail) != 0;
}

/* Each of these two returns why the member must not start, or NULL. */
static const char *single_prepare(settings_t *settings, const etcd_start_t *start,
                                  const log_t *log) {
    if (start->existing && home_is_new(settings->home) && !has_etcd_data(settings))
        return "--initial-cluster-state is existing, but the data directory has no cluster, and "
               "--initial-cluster names no other member";
    if (settings->key[0])
        return NULL;
    if (snprintf(settings->key, sizeof settings->key, "%s/drax.key", settings->home) >=
        (int) sizeof settings->key)
        return "--data-dir is too long";
    own_key_mode_reset(settings->key, log);
    return NULL;
}

static const char *several_check(const settings_t *settings, const etcd_start_t *start,
                                 const log_t *log) {
    char address[LIMIT_ADDR_BYTES];
    if (address_overlaps(settings->http, settings->raft_addr))
        return "DRAX_RAFT_ADDR overlaps --listen-metrics-urls";
    if (settings->key[0] && (home_keyed(settings->home) || home_takes_key(settings->home)))
        return NULL;
    if (home_keyed(settings->home) && !home_is_new(settings->home))
        return "this cluster has authentication enabled, so all members need its secret file in "
               "DRAX_KEY. A single member keeps that file as drax.key in its data directory";
    if (start->tls)
        return "several members that use TLS need DRAX_KEY, because Drax has no peer certificates, "
               "and its peer ports would serve all keys to anyone. " KEY_ADVICE;
    if (!settings_etcd_exposed(settings, address) &&
        !(address_loopback(settings->addr) && address_loopback(settings->raft_addr)))
        return "the client URLs are on loopback, but the peer ports would serve all keys to other "
               "machines. " KEY_ADVICE;
    log_warning(log, "the peer ports %s and %s serve all keys to anyone who reaches them. %s",
                settings->addr, settings->raft_addr, KEY_ADVICE);
    return NULL;
}

static void setting_append(void *line, const char *name, const char *value) {
    size_t used = strlen(line);
    snprintf((char *) line + used, LIMIT_LOG_LINE_BYTES - used, " --%s=%s", name, value);
}

static int input_load(settings_t *out, etcd_input_t input, char *detail, size_t detail_size) {
    etcd_start_t start;
    int rc = settings_load_etcd(out, &start, &input, detail, detail_size);
    if (rc || out->command != SETTINGS_RUN)
        return rc;
    log_t log = settings_log(out, actor_name(ACTOR_SUPERVISOR));
    log.level = LOG_LEVEL_INFO; /* whoever expects etcd must learn that this is Drax */
    if (strcmp(out->key, IMAGE_KEY) == 0 && access(IMAGE_KEY, F_OK) != 0) {
        log_info(&log, "ignoring the image's DRAX_KEY, because " IMAGE_KEY " does not exist");
        out->key[0] = '\0';
    }
    bool may_grow = settings_portless(out) && out->key[0];
    const char *refusal = settings_portless(out) ? single_prepare(out, &start, &log)
                                                 : several_check(out, &start, &log);
    if (refusal) {
        snprintf(detail, detail_size, "%s", refusal);
        return DRAX_ECONFIG;
    }
    if (may_grow)
        growth_prepare(out, input, &log);
    char line[LIMIT_LOG_LINE_BYTES] = "";
    settings_flags(out, setting_append, line);
    log_info(&log, "Drax " DRAX_VERSION " runs in the place of etcd; ignored:%s; settings:%s%s",
             start.ignored[0] ? start.ignored : " nothing", line,
             settings_portless(out) ? "; a single member leaves addr and raft-addr closed" : "");
    return 0;
}

int as_etcd_load(settings_t *out, char *const *words, char *detail, size_t detail_size) {
    const char *path = settings_etcd_config_path(words);
    if (!path)
        return input_load(out, (etcd_input_t){.words = words}, detail, detail_size);
    etcd_config_t config;
    *out = (settings_t){.as_etcd = true}; /* for printing an error */
    int rc = etcd_config_read(&config, path, detail, detail_size);
    if (!rc)
        rc =
            input_load(out, (etcd_input_t){.words = words, .config = &config}, detail, detail_size);
    etcd_config_free(&config);
    return rc ? DRAX_ECONFIG : 0;
}

/* Converting a large database can take longer than systemd allows for a start. */
static void start_extend(void *notify) {
    notify_starting(notify);
}

int as_etcd_take_over(const settings_t *settings) {
    char detail[LIMIT_LOG_LINE_BYTES];
    log_t log = settings_log(settings, actor_name(ACTOR_SUPERVISOR));
    log.level = LOG_LEVEL_INFO;
    if (!has_etcd_data(settings))
        return 0;
    int code = check_files(settings, &log); /* a start that must fail leaves the data to etcd */
    if (code)
        return code;
    notify_t notify = notify_open();
    int rc = home_take_over(settings, &log, start_extend, &notify, detail, sizeof detail);
    if (notify.fd >= 0)
        (void) close(notify.fd);
    if (rc)
        log_error(&log, "%s", detail);
    return rc ? EXIT_CONFIG : 0;
}

/* environment.c: warns about DRAX_ variables that are not settings, and about etcd's variables.
 *
 * Such a variable is not an error, because the environment is shared with other programs, unless
 * its name looks exactly like a setting's, or is a known slip for one that is essential. Only the
 * name is logged, because the value may be a secret.
 */
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/config/internal.h"
#include "broker/error.h"

#define PREFIX "DRAX_"
#define NAME_BYTES 128

static const char *const ignored[] = {
    "DRAX_CONFIG",
    /* The supervisor sets these for its children. */
    "DRAX_STATS_FD",
    "DRAX_SUPERVISOR",
    /* Clients read these, or set them for the commands that they run. */
    "DRAX_CREDENTIALS",
    "DRAX_DISCOVERY",
    "DRAX_ENDPOINTS",
    "DRAX_HISTORY",
    "DRAX_LOCK_*",
    "DRAX_WATCH_*",
    /* The package's restart script reads this. */
    "DRAX_RESTART_WAIT",
};

/* Kubernetes sets these for a Service named drax or etcd, or drax-something or etcd-something. */
static const char *const of_services[] = {"????_PORT*", "????_SERVICE_*", "*_SERVICE_HOST",
                                          "*_SERVICE_PORT*"};

/* Whether this is one of the variables X_PORT... that Kubernetes sets beside X_SERVICE_HOST. */
static bool is_service_port(const char *name) {
    for (const char *port = name; (port = strstr(port + 1, "_PORT"));) {
        char host[2 * NAME_BYTES];
        snprintf(host, sizeof host, "%.*s_SERVICE_HOST", (int) (port - name), name);
        if (getenv(host))
            return true;
    }
    return false;
}

static bool is_of_service(const char *name) {
    for (size_t i = 0; i < sizeof of_services / sizeof *of_services; i++)
        if (fnmatch(of_services[i], name, 0) == 0)
            return true;
    return is_service_port(name);
}

static bool is_known(const char *name) {
    for (setting_t setting = 0; setting < SETTING_COUNT; setting++)
        if (strcmp(name, setting_environment(setting)) == 0)
            return true;
    for (size_t i = 0; i < sizeof ignored / sizeof *ignored; i++)
        if (fnmatch(ignored[i], name, 0) == 0)
            return true;
    return is_of_service(name);
}

/* The longest variable of a setting with which `name` begins, or NULL. */
static const char *meant_find(const char *name) {
    const char *meant = NULL;
    for (setting_t setting = 0; setting < SETTING_COUNT; setting++) {
        const char *known = setting_environment(setting);
        if (strncasecmp(name, known, strlen(known)) == 0 &&
            (!meant || strlen(known) > strlen(meant)))
            meant = known;
    }
    return meant;
}

/* Whether `name` is the variable of a setting that no flag or variable has set. */
static bool is_unset(const loading_t *self, const char *name) {
    for (setting_t setting = 0; setting < SETTING_COUNT; setting++)
        if (strcmp(name, setting_environment(setting)) == 0)
            return self->origins[setting] == ORIGIN_DEFAULT;
    return strcmp(name, "DRAX_CONFIG") == 0 && !self->config && !getenv(name);
}

int environment_names_check(loading_t *self) {
    for (char *const *entry = environ; entry && *entry; entry++) {
        char name[NAME_BYTES], plain[NAME_BYTES], shown[NAME_BYTES], hint[TEXT_HINT_BYTES];
        snprintf(name, sizeof name, "%.*s", (int) strcspn(*entry, "="), *entry);
        const char *meant = text_plain_copy(plain, sizeof plain, name);
        if (strcmp(meant, name) == 0 || !is_unset(self, meant))
            continue;
        return loading_fail(self, DRAX_ECONFIG,
                            "the name of the environment variable '%s' only looks like %s%s. "
                            "Correct it, or unset it if the node has run without that setting",
                            log_escape(shown, sizeof shown, name, strlen(name)), meant,
                            text_hint(hint, name));
    }
    return 0;
}

/* Without such a setting, a node would start another store than the one that was meant, or an
 * unsecured one. Other names only get a warning, because they may be another program's. */
static const struct {
    const char *name;
    setting_t meant;
} slips[] = {
    {"DRAX_DATA_DIR", SETTING_HOME}, {"DRAX_HOME_DIR", SETTING_HOME},
    {"DRAX_PEERS", SETTING_PEER},    {"DRAX_KEY_FILE", SETTING_KEY},
    {"DRAX_KEYFILE", SETTING_KEY},   {"DRAX_KEY_PATH", SETTING_KEY},
};

int environment_essentials_check(loading_t *self) {
    for (size_t i = 0; i < sizeof slips / sizeof *slips; i++)
        if (getenv(slips[i].name) && self->origins[slips[i].meant] == ORIGIN_DEFAULT)
            return loading_fail(self, DRAX_ECONFIG,
                                "unknown environment variable %s: did you mean %s? Correct it, or "
                                "unset it if the node has run without that setting",
                                slips[i].name, setting_environment(slips[i].meant));
    return 0;
}

static void etcd_variable_warn(const settings_t *self, const char *name, const log_t *log) {
    char advice[ETCD_ADVICE_BYTES];
    bool known = etcd_advice(name, advice);
    if (!known || !self->as_etcd)
        log_warning(log, "ignoring etcd's environment variable %s: %s", name,
                    known ? advice : "see draxd --help");
}

void settings_variables_warn(const settings_t *self, const log_t *log) {
    const char *key = getenv("DRAX_KEY");
    if (key && !key[0] && !self->key[0])
        log_warning(log, "DRAX_KEY is empty, so the node has no encryption and no authentication");
    for (char *const *entry = environ; entry && *entry; entry++) {
        char name[NAME_BYTES];
        log_escape(name, sizeof name, *entry, strcspn(*entry, "="));
        if (strncmp(name, ETCD_PREFIX, strlen(ETCD_PREFIX)) == 0 && !is_of_service(name))
            etcd_variable_warn(self, name, log);
        if (strncmp(name, PREFIX, strlen(PREFIX)) != 0 || is_known(name))
            continue;
        const char *meant = meant_find(name);
        if (meant)
            log_warning(log, "ignoring the unknown environment variable %s: did you mean %s?", name,
                        meant);
        else
            log_warning(log, "ignoring the unknown environment variable %s: see draxd --help",
                        name);
    }
}

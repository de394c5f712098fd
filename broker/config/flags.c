/* flags.c: draxd's command line.
 *
 * The caller's argv stays as it is: flag_next is told to keep the order.
 */
#include "broker/config/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/error.h"
#include "broker/log.h"
#include "broker/text/flag.h"

/* What getopt_long returns: a setting_t from FLAG_FIRST on, then the flags that are not settings.
 * Above all characters, which mean short flags; there are none. */
enum {
    FLAG_WORD = 1, /* getopt_long's code for a word that is no flag */
    FLAG_FIRST = 256,
    FLAG_CONFIG = FLAG_FIRST + SETTING_COUNT,
    FLAG_READY_FD,
    FLAG_HELP,
    FLAG_VERSION
};

static int flag_take(loading_t *self, int flag, const char *value);
static int flag_unknown(loading_t *self, int flag, const char *text);
static int ready_fd_set(loading_t *self, const char *value);
static int command_set(loading_t *self, const char *word, bool *has_command);

int flags_read(loading_t *self, int argc, char *const *argv) {
    struct option options[SETTING_COUNT + 6] = {{0}};
    size_t count = 0;
    for (setting_t setting = 0; setting < SETTING_COUNT; setting++)
        options[count++] = (struct option){setting_name(setting), required_argument, NULL,
                                           FLAG_FIRST + (int) setting};
    options[count++] = /* an alias for --home */
        (struct option){"data-dir", required_argument, NULL, FLAG_FIRST + SETTING_HOME};
    options[count++] = (struct option){"config", required_argument, NULL, FLAG_CONFIG};
    options[count++] = (struct option){"ready-fd", required_argument, NULL, FLAG_READY_FD};
    options[count++] = (struct option){"help", no_argument, NULL, FLAG_HELP};
    options[count++] = (struct option){"version", no_argument, NULL, FLAG_VERSION};

    bool has_command = false;
    opterr = 0; /* the detail line says it */
    optind = 0; /* starts anew, also after an earlier call */
    int rc = 0, flag, at = 1; /* getopt_long stays at a word such as -name after its first letter */
    while (!rc && (flag = flag_next("draxd", "", argc, argv, "-:", options)) != -1) {
        if (flag == FLAG_WORD)
            rc = command_set(self, optarg, &has_command);
        else if (flag == '?' || flag == ':')
            rc = flag_unknown(self, flag, argv[at]);
        else
            rc = flag_take(self, flag, optarg);
        if (flag == FLAG_HELP || flag == FLAG_VERSION)
            return rc;
        at = optind;
    }
    for (int i = optind; !rc && i < argc; i++) /* after -- */
        rc = command_set(self, argv[i], &has_command);
    if (!rc && self->settings->command == SETTINGS_ACCEPT_LOSS && !self->settings->lost_index)
        rc = loading_fail(self, DRAX_EUSAGE, "accept-loss: expected the index of a log entry");
    return rc;
}

static int flag_take(loading_t *self, int flag, const char *value) {
    char where[64];
    switch (flag) {
    case FLAG_HELP:
        self->settings->command = SETTINGS_HELP;
        return 0;
    case FLAG_VERSION:
        self->settings->command = SETTINGS_VERSION;
        return 0;
    case FLAG_READY_FD:
        return ready_fd_set(self, value);
    case FLAG_CONFIG:
        if (!setting_printable(value))
            return loading_fail(self, DRAX_EUSAGE, "--config: expected the path of a file");
        self->config = value;
        return 0;
    default:
        snprintf(where, sizeof where, "--%s", setting_name((setting_t) (flag - FLAG_FIRST)));
        return setting_store(self, (setting_t) (flag - FLAG_FIRST), ORIGIN_FLAG, where, value);
    }
}

/* `text` is the word that getopt_long has refused. */
static int flag_unknown(loading_t *self, int flag, const char *text) {
    char shown[128], hint[TEXT_HINT_BYTES];
    log_escape(shown, sizeof shown, text, strlen(text));
    if (flag == ':')
        return loading_fail(self, DRAX_EUSAGE, "%s: expected a value", shown);
    if (optopt >= FLAG_FIRST)
        return loading_fail(self, DRAX_EUSAGE, "%s: expected no value", shown);
    if (settings_etcd_flag(text, self->detail, self->detail_size))
        return DRAX_EUSAGE;
    char name[64];
    text_hint(hint, text);
    text += strspn(text, "-");
    snprintf(name, sizeof name, "%.*s", (int) strcspn(text, "="), text);
    const char *meant = hint[0] ? NULL : setting_nearest(name);
    if (meant)
        return loading_fail(self, DRAX_EUSAGE, "unknown flag '%s'; did you mean --%s?", shown,
                            meant);
    return loading_fail(self, DRAX_EUSAGE, "unknown flag '%s'%s", shown, hint);
}

static int ready_fd_set(loading_t *self, const char *value) {
    char *end = NULL;
    errno = 0;
    long fd = strtol(value, &end, 10);
    if (value[0] < '0' || value[0] > '9' || *end || errno || fd < 3 || fd > INT_MAX ||
        fcntl((int) fd, F_GETFD) < 0) {
        char shown[64];
        return loading_fail(self, DRAX_EUSAGE,
                            "--ready-fd: expected an open descriptor from 3 on, not '%s'",
                            log_escape(shown, sizeof shown, value, strlen(value)));
    }
    self->settings->ready_fd = (int) fd;
    return 0;
}

static int lost_index_set(loading_t *self, const char *word, const char *shown) {
    char *end = NULL;
    errno = 0;
    unsigned long long index = strtoull(word, &end, 10);
    if (word[0] < '1' || word[0] > '9' || *end || errno)
        return loading_fail(self, DRAX_EUSAGE,
                            "accept-loss: expected the index of a log entry, not '%s'", shown);
    self->settings->lost_index = index;
    return 0;
}

static int command_set(loading_t *self, const char *word, bool *has_command) {
    static const struct {
        const char *word;
        settings_command_t command;
    } commands[] = {{"run", SETTINGS_RUN},
                    {"storage", SETTINGS_STORAGE},
                    {"raft", SETTINGS_RAFT},
                    {"gateway", SETTINGS_GATEWAY},
                    {"actors", SETTINGS_ACTORS},
                    {"accept-loss", SETTINGS_ACCEPT_LOSS},
                    {"confirm-restore", SETTINGS_CONFIRM_RESTORE},
                    {"set-aside", SETTINGS_SET_ASIDE},
                    {"endpoint", SETTINGS_ENDPOINT},
                    {"check-config", SETTINGS_CHECK}};
    char shown[64], hint[TEXT_HINT_BYTES];
    log_escape(shown, sizeof shown, word, strlen(word));
    text_hint(hint, word);
    if (self->settings->command == SETTINGS_ACCEPT_LOSS && !self->settings->lost_index)
        return lost_index_set(self, word, shown);
    if (strchr(word, ':'))
        return loading_fail(self, DRAX_EUSAGE,
                            "unexpected argument '%s': an address belongs to a flag, and several "
                            "addresses are separated by commas%s",
                            shown, hint);
    if (*has_command)
        return loading_fail(self, DRAX_EUSAGE, "unexpected argument '%s'%s", shown, hint);
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        if (strcmp(word, commands[i].word) != 0)
            continue;
        self->settings->command = commands[i].command;
        *has_command = true;
        return 0;
    }
    if (strcmp(word, "etcd") == 0) /* draxd handles it earlier if it is the first argument */
        return loading_fail(self, DRAX_EUSAGE,
                            "the command etcd must be the first argument, and takes etcd's flags");
    return loading_fail(self, DRAX_EUSAGE,
                        "unknown command '%s': expected run, etcd, storage, raft, gateway, actors, "
                        "accept-loss, confirm-restore, set-aside, endpoint or check-config%s",
                        shown, hint);
}

/* etcd_terms.c: see etcd_terms.h. tests/etcd/test_advice.py checks that `terms` has each flag that
 * a message names. */
#include "broker/text/etcd_terms.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#define LOWER_CASE "abcdefghijklmnopqrstuvwxyz"

typedef struct term {
    const char *draxd, *etcd;
} term_t;

/* The first match counts. */
static const term_t terms[] = {
    {"--addr", "--listen-peer-urls"},
    {"--advertise", "--initial-advertise-peer-urls (also in --initial-cluster)"},
    {"--etcd", "--listen-client-urls"},
    {"--etcd-advertise", "--advertise-client-urls"},
    {"--etcd-ca", "--trusted-ca-file"},
    {"--etcd-cert", "--cert-file"},
    {"--etcd-client-cert-auth", "--client-cert-auth"},
    {"--etcd-key", "--key-file"},
    {"--etcd-progress-interval", "--watch-progress-notify-interval"},
    {"--etcd-token-ttl", "--auth-token-ttl"},
    {"--etcd-version", "DRAX_ETCD_VERSION"},
    {"--existing", "DRAX_EXISTING"},
    {"--group-commit", "DRAX_GROUP_COMMIT"},
    {"--history-age", "--auto-compaction-retention"},
    {"--history-previous", "DRAX_HISTORY_PREVIOUS"},
    {"--history-size", "DRAX_HISTORY_SIZE"},
    {"--http", "--listen-metrics-urls"},
    {"--key FILE", "DRAX_KEY=FILE"},
    {"--key", "DRAX_KEY"},
    {"--max-request", "--max-request-bytes"},
    {"--open on", "DRAX_OPEN=on"},
    {"--open", "DRAX_OPEN"},
    {"--peer list", "--initial-cluster"},
    {"--peer", "the --initial-cluster entry"},
    {"--power-loss-wait", "DRAX_POWER_LOSS_WAIT"},
    {"--quota", "--quota-backend-bytes"},
    {"--raft-addr", "DRAX_RAFT_ADDR"},
    {"--raft-advertise", "DRAX_RAFT_ADVERTISE"},
    {"--voters", "DRAX_VOTERS"},
    {"--witness-dir", "DRAX_WITNESS_DIR"},
    {"draxd --max-request", "--max-request-bytes"},
    {"join with an empty data directory and --peer", "join with an empty data directory"},
    {"raft-addr", "DRAX_RAFT_ADDR"},
    {"key on there", "key on --keep-logins there"},
};

/* These get the flag at their end, because scripts read the number after accept-loss. */
static const char *const commands[] = {"draxd accept-loss", "draxd confirm-restore",
                                       "draxd set-aside"};
static const char home_flag[] = " --home DATA_DIR";

/* A message with one of the `causes` gets the sentence, unless it has `given` already. */
static const struct remark {
    const char *causes[7], *given, *sentence;
} remarks[] = {
    {{"empty data director", "draxd set-aside"},
     "--initial-cluster-state",
     "To join others, an emptied member needs all members in --initial-cluster, and "
     "--initial-cluster-state existing"},
    {{"drax-cli key on", "drax-cli user", "drax-cli upgrade", "drax-cli doctor", "drax-cli member",
      "drax-cli leader", "drax-cli backup"},
     "--endpoints",
     "drax-cli reaches the member with --endpoints DATA_DIR"},
};

typedef struct output {
    char *text;
    size_t size, used;
} output_t;

static void append(output_t *self, const char *text, size_t size) {
    snprintf(self->text + self->used, self->size - self->used, "%.*s", (int) size, text);
    self->used += strlen(self->text + self->used);
}

static bool begins_with_words(const char *text, const char *words) {
    return strncmp(text, words, strlen(words)) == 0 && strchr(" ,.:;)", text[strlen(words)]);
}

/* Whether a space and name= or --name= follow. */
static bool field_follows(const char *at) {
    return at[0] == ' ' && at[1 + strspn(at + 1, LOWER_CASE "_-")] == '=';
}

/* The size of the command at `at` with any number, or 0. */
static size_t command_size(const char *at) {
    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++) {
        if (!begins_with_words(at, commands[i]))
            continue;
        const size_t size = strlen(commands[i]);
        const size_t digits = at[size] == ' ' ? strspn(at + size + 1, "0123456789") : 0;
        return digits ? size + 1 + digits : size;
    }
    return 0;
}

/* Writes the command, term, quotation, word or separator at `at`, and returns its size. */
static size_t piece_reword(output_t *out, const char *at) {
    const size_t command = command_size(at);
    if (command && !begins_with_words(at + command, " --home")) {
        append(out, at, command);
        append(out, home_flag, strlen(home_flag));
        return command;
    }
    for (const term_t *term = terms; term < terms + sizeof terms / sizeof *terms; term++)
        if (begins_with_words(at, term->draxd)) {
            append(out, term->etcd, strlen(term->etcd));
            return strlen(term->draxd);
        }
    size_t size = strcspn(at, " (");
    if (at[0] == '\'' && strchr(at + 1, '\''))
        size = strcspn(at + 1, "'") + 2;
    size = size ? size : 1;
    append(out, at, size);
    return size;
}

static bool is_due(const struct remark *remark, const char *text) {
    for (size_t i = 0; i < sizeof remark->causes / sizeof *remark->causes; i++)
        if (remark->causes[i] && strstr(text, remark->causes[i]))
            return !strstr(text, remark->given);
    return false;
}

const char *etcd_terms(char *out, size_t out_size, const char *text) {
    output_t output = {.text = out, .size = out_size};
    out[0] = '\0';
    while (*text && !field_follows(text))
        text += piece_reword(&output, text);
    for (size_t i = 0; i < sizeof remarks / sizeof *remarks; i++)
        if (is_due(&remarks[i], out)) {
            append(&output, ". ", 2);
            append(&output, remarks[i].sentence, strlen(remarks[i].sentence));
        }
    append(&output, text, strlen(text));
    return out;
}

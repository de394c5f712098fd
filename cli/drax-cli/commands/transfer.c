/* transfer.c: import, of what import_input.h reads, and the flags of import_etcd.h.
 *
 * Import keeps a window of records in flight. Invariants
 *  1. Two records of one key are never in flight together, so the later line wins.
 *  2. After the first record that fails, nothing more is read; what is in flight is waited for, so
 * the line that is named is the first without an acknowledgement.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/import/import_etcd.h"
#include "cli/drax-cli/commands/import/import_input.h"
#include "cli/drax-cli/commands/progress.h"
#include "cli/drax-cli/default_node.h"
#include "cli/drax-cli/text/format.h"
#include "cli/drax-cli/text/json.h"

#define IMPORT_WINDOW 256u
/* Without --timeout a record is tried for this long: a cluster may lose its leader and a gateway
 * meanwhile. */
#define IMPORT_TIMEOUT_MS 30000u
#define IMPORT_POLL_MS 200u
/* An idle kube-apiserver or Patroni writes, or renews a lease, every 10 s. */
#define OBSERVE_MS 12000u

enum {
    PROGRESS,
    FORMAT,
    INTO,
    DRY_RUN,
    FENCE,
    FROM_ETCD, /* the following flags need this one */
    PREFIX,
    ETCD_CA,
    ETCD_CERT,
    ETCD_KEY,
    ETCD_USER,
    OBSERVE,
    ALLOW_WRITES,
    OPEN,
    FLAG_COUNT
};

static int import_run(cli_t *cli);

const command_t commands_transfer[] = {
    {"import",
     "[FILE] [--format FORMAT] [--into DIR] [--dry-run] [--from-etcd URL] [--progress] [--fence]",
     "Imports keys from files or a running etcd",
     "Without FILE, or with -, reads standard input. If a key occurs several times,\n"
     "the last value wins. The format is recognized, and an ambiguous file gets a\n"
     "warning. The formats are:\n"
     "\n"
     "  drax        lines of {\"key\": ..., \"value\": ...}, as export writes them; bytes\n"
     "              that are not UTF-8 are {\"base64\": \"...\"}\n"
     "  etcd        the output of `etcdctl get -w json`, or the keys of a file from\n"
     "              `etcdctl snapshot save`\n"
     "  consul      the output of `consul kv export`, with values in base64\n"
     "  nested      one JSON object: {\"db\": {\"port\": 5432}} is the key db/port\n"
     "  env         a .env file, with lines of NAME=VALUE\n"
     "  directory   FILE is a directory, and each file below it is a key\n"
     "\n"
     "Each write is retried for 30 s, or for the time given with --timeout. If a write\n"
     "is not acknowledged, the error names the first such line, and it is safe to\n"
     "import the file again.\n"
     "\n"
     "--from-etcd copies the keys, leases, users and roles of a running etcd into an\n"
     "empty store, but no passwords. It raises the revision above etcd's, discards\n"
     "Drax's history, and needs an administrator. Stop etcd's clients first. If it\n"
     "fails, run it again.\n"
     "\n"
     "  --format FORMAT    read the input in this format\n"
     "  --into DIR         put the keys under DIR\n"
     "  --dry-run          print the keys and values, and write nothing\n"
     "  --progress         show progress on standard error even without a terminal\n"
     "  --from-etcd URL    the client URL of one member of etcd\n"
     "  --prefix PREFIX    copy only these keys; only this prefix must be empty\n"
     "  --etcd-ca FILE     the authority that signed etcd's certificate\n"
     "  --etcd-cert FILE   a client certificate for etcd\n"
     "  --etcd-key FILE    its private key\n"
     "  --etcd-user NAME   log in, with NAME:PASSWORD or $ETCDCTL_PASSWORD\n"
     "  --observe TIME     fail if a client uses etcd during the import, which takes\n"
     "                     at least this long (default 12s)\n"
     "  --allow-writes     do not check that, and copy one revision of a busy etcd\n"
     "  --open             import even if only etcd has authentication enabled\n"
     FENCE_HELP("            "),
     0,
     1,
     {{"progress", FLAG_SWITCH},
      {"format", FLAG_TEXT},
      {"into", FLAG_TEXT},
      {"dry-run", FLAG_SWITCH},
      FENCE_FLAG,
      {"from-etcd", FLAG_TEXT},
      {"prefix", FLAG_TEXT},
      {"etcd-ca", FLAG_TEXT},
      {"etcd-cert", FLAG_TEXT},
      {"etcd-key", FLAG_TEXT},
      {"etcd-user", FLAG_TEXT},
      {"observe", FLAG_WAIT},
      {"allow-writes", FLAG_SWITCH},
      {"open", FLAG_SWITCH}},
     import_run},
    {0}};

typedef struct import import_t;

/* A record in flight, or a free place (line 0). */
typedef struct record {
    import_t *import;
    uint64_t line;
    void *key; /* owned */
    size_t key_size;
} record_t;

struct import {
    drax_t *drax;
    drax_options_t *options;
    record_t records[IMPORT_WINDOW];
    uint64_t line, acknowledged;
    uint64_t submitted;
    const records_t *input;
    uint64_t failed_line; /* the first that failed; 0: none */
    int failed_code;      /* exit code */
    char failure[400];
    progress_t progress;
};

static void import_fail(import_t *self, uint64_t line, int code, const char *text) {
    if (self->failed_line != 0 && self->failed_line <= line)
        return;
    self->failed_line = line;
    self->failed_code = code;
    snprintf(self->failure, sizeof self->failure, "%s", text);
}

static void record_done(void *arg, int error, const char *detail, const drax_result_t *result) {
    record_t *record = arg;
    import_t *self = record->import;
    (void) result;
    if (error == 0) {
        self->acknowledged++;
    } else {
        char text[400];
        snprintf(text, sizeof text, "%s: %s", drax_error_name(error), detail);
        import_fail(self, record->line, cli_error_exit(error), text);
    }
    free(record->key);
    *record = (record_t){.import = self};
}

/* Waits for acknowledgements; false after a local failure. */
static bool import_poll(import_t *self, uint64_t wait_ms) {
    int count = drax_poll(self->drax, wait_ms);
    progress_show(&self->progress, self->acknowledged, self->input->bytes);
    if (count >= 0)
        return true;
    import_fail(self, self->line, cli_error_exit(count), drax_error_text(count));
    return false;
}

static bool key_in_flight(const import_t *self, const void *key, size_t size) {
    for (size_t i = 0; i < IMPORT_WINDOW; i++) {
        const record_t *record = &self->records[i];
        if (record->line != 0 && record->key_size == size &&
            (size == 0 || memcmp(record->key, key, size) == 0))
            return true;
    }
    return false;
}

static record_t *record_free(import_t *self) {
    for (size_t i = 0; i < IMPORT_WINDOW; i++)
        if (self->records[i].line == 0)
            return &self->records[i];
    return NULL;
}

/* Submits one record as soon as there is room for it. Takes `key` over. */
static void record_submit(import_t *self, void *key, size_t key_size, const void *value,
                          size_t value_size) {
    record_t *record = NULL;
    while (self->failed_line == 0) {
        record = key_in_flight(self, key, key_size) ? NULL : record_free(self);
        int error = DRAX_ERR_FULL;
        if (record) {
            *record = (record_t){self, self->line, key, key_size};
            error = drax_put_submit(self->drax, key, key_size, value, value_size, self->options,
                                    record_done, record);
            if (error == 0)
                return;
            *record = (record_t){.import = self};
        }
        if (error != DRAX_ERR_FULL)
            import_fail(self, self->line, cli_error_exit(error), drax_error_text(error));
        else if (!import_poll(self, IMPORT_POLL_MS))
            break;
    }
    /* An earlier line failed while this one waited for room. */
    free(key);
}

static bool pair_submit(void *hint, const imported_t *pair) {
    import_t *self = hint;
    self->line = pair->position;
    drax_options_ttl_set(self->options, pair->ttl_ms);
    record_submit(self, pair->key, pair->key_size, pair->value, pair->value_size);
    /* What is already answered is taken in without waiting, so that the window is always well
     * filled. */
    if (++self->submitted % 32 == 0 && self->failed_line == 0)
        (void) import_poll(self, 0);
    return self->failed_line == 0;
}

static int import_lines(import_t *self, import_input_t *input) {
    const records_t *records = &input->records;
    int code = import_input_each(input, pair_submit, self);
    if (records->problem[0])
        import_fail(self, records->line, input_fault_exit(records->fault), records->problem);
    while (drax_pending(self->drax) > 0 && import_poll(self, IMPORT_POLL_MS))
        ;
    return code;
}

static int import_tell(const cli_t *cli, import_t *self, const import_input_t *input) {
    char place[200];
    progress_wipe(&self->progress);
    if (self->failed_line != 0) {
        import_input_place(input, self->failed_line, place, sizeof place);
        return cli_fail(self->failed_code, "%s: %s (%" PRIu64 " keys imported)%s", place,
                        self->failure, self->acknowledged, default_node_advice(cli, self->failure));
    }
    progress_end(&self->progress, self->acknowledged);
    return import_input_report(input);
}

static int keys_write(cli_t *cli, import_input_t *input) {
    import_t self = {.drax = cli->drax, .options = cli->options, .input = &input->records};
    if (!cli->timeout_given)
        (void) drax_timeout_set(cli->drax, IMPORT_TIMEOUT_MS);
    progress_begin(&self.progress, "imported", input->list.count ? 0 : input->input.bytes,
                   cli->given[PROGRESS]);
    int code = import_lines(&self, input);
    if (code == EXIT_OK)
        code = import_tell(cli, &self, input);
    if (drax_pending(cli->drax) > 0) /* the client is broken, and its calls refer to the records */
        exit(code);
    return code;
}

/* Prints the pair as ls does, or in JSON as export does. False: out of memory. */
static bool pair_print(const cli_t *cli, const imported_t *pair) {
    if (cli->output == OUTPUT_JSON)
        return json_line_print(
            stdout, json_pack("{s:o, s:o, s:o*}", "key", json_from_bytes(pair->key, pair->key_size),
                              "value", json_from_bytes(pair->value, pair->value_size), "ttl_ms",
                              pair->ttl_ms ? json_integer((json_int_t) pair->ttl_ms) : NULL));
    format_escaped(stdout, pair->key, pair->key_size);
    putchar('\t');
    format_escaped(stdout, pair->value, pair->value_size);
    putchar('\n');
    return true;
}

/* --dry-run, which needs no node. */
typedef struct dry_run {
    const cli_t *cli;
    const import_input_t *input;
    uint64_t count;
    int code;
} dry_run_t;

static bool pair_try(void *hint, const imported_t *pair) {
    dry_run_t *self = hint;
    char place[200];
    import_input_place(self->input, pair->position, place, sizeof place);
    if (pair->key_size == 0 || pair->key_size > KEYLIST_KEY_BYTES)
        self->code =
            cli_fail(EXIT_USAGE, "%s: a key must have 1 to %u bytes", place, KEYLIST_KEY_BYTES);
    else if (!pair_print(self->cli, pair))
        self->code = cli_fail(EXIT_SYSTEM, "out of memory");
    free(pair->key);
    self->count++;
    return self->code == EXIT_OK;
}

static int keys_print(const cli_t *cli, import_input_t *input) {
    const records_t *records = &input->records;
    dry_run_t run = {.cli = cli, .input = input};
    int code = import_input_each(input, pair_try, &run);
    code = code == EXIT_OK ? run.code : code;
    if (records->problem[0])
        return cli_fail(input_fault_exit(records->fault), "line %" PRIu64 ": %s", records->line,
                        records->problem);
    if (code != EXIT_OK || fflush(stdout) != 0)
        return code;
    fprintf(stderr, "would import %" PRIu64 " keys\n", run.count);
    return import_input_report(input);
}

static const char *flag_text(const cli_t *cli, size_t flag) {
    return cli->given[flag] ? cli->text[flag] : NULL;
}

/* What is wrong with the flags for etcd, or NULL. */
static const char *etcd_flags_problem(const cli_t *cli) {
    if (!cli->given[FROM_ETCD])
        return cli->given[PREFIX] ? "--prefix needs --from-etcd URL; for a file, use --into DIR"
                                  : "these flags need --from-etcd URL";
    if (cli->given[FORMAT] || cli->given[INTO] || cli->given[DRY_RUN])
        return "--format, --into and --dry-run cannot be used with --from-etcd";
    if (cli->given[FENCE])
        return "--fence cannot be used with --from-etcd";
    if (cli->argument_count)
        return "import reads either a file or --from-etcd, not both";
    if (!cli->text[FROM_ETCD][0] || strchr(cli->text[FROM_ETCD], ','))
        return "--from-etcd needs the URL of one member of etcd";
    if (cli->given[ETCD_CERT] != cli->given[ETCD_KEY])
        return "--etcd-cert and --etcd-key must be given together";
    if ((cli->given[ETCD_CA] || cli->given[ETCD_CERT]) &&
        strncasecmp(cli->text[FROM_ETCD], "http://", strlen("http://")) == 0)
        return "--etcd-ca and --etcd-cert need a URL that begins with https://";
    if (cli->given[ETCD_USER] && !strchr(cli->text[ETCD_USER], ':') && !getenv("ETCDCTL_PASSWORD"))
        return "--etcd-user needs NAME:PASSWORD, or the password in ETCDCTL_PASSWORD";
    return NULL;
}

static int etcd_import_run(cli_t *cli) {
    const char *problem = etcd_flags_problem(cli), *login = flag_text(cli, ETCD_USER);
    if (problem)
        return cli_fail(EXIT_USAGE, "%s", problem);
    const char *colon = login ? strchr(login, ':') : NULL;
    char *user = login ? strndup(login, strcspn(login, ":")) : NULL;
    if (login && !user)
        return cli_fail(EXIT_SYSTEM, "out of memory");
    const migration_settings_t settings = {
        .etcd = {.url = cli->text[FROM_ETCD],
                 .ca = flag_text(cli, ETCD_CA),
                 .cert = flag_text(cli, ETCD_CERT),
                 .key = flag_text(cli, ETCD_KEY),
                 .timeout_ms = cli->timeout_given ? cli->timeout_ms : IMPORT_TIMEOUT_MS},
        .user = user,
        .password = colon ? colon + 1 : getenv("ETCDCTL_PASSWORD"),
        .prefix = cli->given[PREFIX] ? cli->text[PREFIX] : "",
        .observe_ms = cli->given[OBSERVE] ? cli->number[OBSERVE] : OBSERVE_MS,
        .open = cli->given[OPEN],
        .allow_writes = cli->given[ALLOW_WRITES],
        .progress = cli->given[PROGRESS]};
    (void) drax_timeout_set(cli->drax, settings.etcd.timeout_ms);
    int code = migration_run(cli->drax, &settings);
    free(user);
    return code;
}

static int import_run(cli_t *cli) {
    import_input_t input;
    for (size_t flag = FROM_ETCD; flag < FLAG_COUNT; flag++)
        if (cli->given[flag])
            return etcd_import_run(cli);
    int code = import_input_open(&input, cli, flag_text(cli, FORMAT), flag_text(cli, INTO));
    if (code == EXIT_OK)
        code = cli->given[DRY_RUN] ? keys_print(cli, &input) : keys_write(cli, &input);
    import_input_close(&input);
    return code;
}

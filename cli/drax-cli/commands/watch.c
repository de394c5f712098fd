/* watch.c: watch, which goes on until it is interrupted. */
#include <inttypes.h>
#include <string.h>

#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/follow.h"
#include "cli/drax-cli/commands/handler.h"
#include "cli/drax-cli/commands/io/pages.h"
#include "cli/drax-cli/text/format.h"
#include "cli/drax-cli/text/json.h"

enum { TREE, FROM, PREFIX, BEFORE, CHANGES, FULL, PREVIOUS, ONCE };

/* How long --once waits for an event before it asks for the watch's progress again. */
#define PROGRESS_PAUSE_MS 10u

static int watch_run(cli_t *cli);

const command_t commands_watch[] = {
    {"watch",
     "KEY | --tree DIR [--from REV] [--prefix] [--before END] [--changes] [--full] "
     "[--previous] [--once] [-- COMMAND [ARG...]]",
     "Prints every change of a key or directory",
     "Prints the existing keys with the type current. Then prints each change with the\n"
     "type put, delete or expire, until SIGINT. Each line has these tab-separated\n"
     "fields: type, index, key and value. If the connection to the node is lost while\n"
     "the existing keys are being printed, a line with the type restart tells you to\n"
     "discard the lines before it.\n"
     "\n"
     "With COMMAND, prints nothing, and runs COMMAND once for each change, one at a\n"
     "time. COMMAND gets the value on standard input, and the environment variables\n"
     "DRAX_WATCH_TYPE, DRAX_WATCH_INDEX, DRAX_WATCH_KEY and DRAX_WATCH_VALUE. If it\n"
     "fails, the watch prints a warning and goes on.\n"
     "\n"
     "  --tree         watch every key under a directory\n"
     "  --prefix       watch every key that begins with KEY\n"
     "  --before END   watch the keys from KEY up to, but not including, END\n"
     "  --from REV     start with the changes of this revision, not the existing keys\n"
     "  --changes      start with the next change, not the existing keys\n"
     "  --full         add three fields: the revision that created the key, the number\n"
     "                 of writes since then, and the lease\n"
     "  --previous     add the previous index and value as the last two fields; the\n"
     "                 node must run with --history-previous on\n"
     "  --once         stop at the current revision, and print that as the index of a\n"
     "                 last line with the type progress\n",
     1,
     SIZE_MAX,
     {{"tree", FLAG_SWITCH},
      {"from", FLAG_NUMBER},
      {"prefix", FLAG_SWITCH},
      {"before", FLAG_TEXT},
      {"changes", FLAG_SWITCH},
      {"full", FLAG_SWITCH},
      {"previous", FLAG_SWITCH},
      {"once", FLAG_SWITCH}},
     watch_run},
    {0}};

static const char *type_name(drax_event_type_t type) {
    switch (type) {
    case DRAX_EVENT_CURRENT:
        return "current";
    case DRAX_EVENT_DELETE:
        return "delete";
    case DRAX_EVENT_EXPIRE:
        return "expire";
    case DRAX_EVENT_RESTART:
        return "restart";
    default:
        return "put";
    }
}

static bool has_value(const drax_event_t *event) {
    return event->type == DRAX_EVENT_CURRENT || event->type == DRAX_EVENT_PUT;
}

/* A tab, and the number or a dash. */
static void number_print(const drax_field_t *map, const char *name) {
    uint64_t number = drax_field_uint(drax_field_find(map, name));
    if (number)
        printf("\t%" PRIu64, number);
    else
        fputs("\t-", stdout);
}

static void details_print(const cli_t *cli, const drax_field_t *fields) {
    if (cli->given[FULL]) {
        number_print(fields, "created");
        number_print(fields, "version");
        number_print(fields, "lease");
    }
    if (cli->given[PREVIOUS]) {
        size_t size;
        const drax_field_t *previous = drax_field_find(fields, "previous");
        const void *value = drax_field_bytes(drax_field_find(previous, "value"), &size);
        number_print(previous, "index");
        fputc('\t', stdout);
        format_escaped(stdout, value, size);
    }
}

static void event_print(const cli_t *cli, const drax_watch_t *watch, const drax_event_t *event) {
    printf("%s\t%" PRIu64 "\t", type_name(event->type), event->index);
    format_escaped(stdout, event->key, event->key_size);
    fputc('\t', stdout);
    format_escaped(stdout, event->value, event->value_size);
    details_print(cli, drax_watch_fields(watch));
    fputc('\n', stdout);
}

static bool event_json_print(const drax_watch_t *watch, const drax_event_t *event) {
    static const char *const optional[] = {"by", "created", "version", "lease", "previous"};
    json_t *object =
        json_pack("{s:s, s:o, s:I}", "type", type_name(event->type), "key",
                  json_from_bytes(event->key, event->key_size), "index", (json_int_t) event->index);
    if (object && has_value(event) &&
        json_object_set_new(object, "value", json_from_bytes(event->value, event->value_size)) !=
            0) {
        json_decref(object);
        object = NULL;
    }
    for (size_t i = 0; object && i < sizeof optional / sizeof *optional; i++) {
        const drax_field_t *field = drax_field_find(drax_watch_fields(watch), optional[i]);
        if (field && json_object_set_new(object, optional[i], json_from_field(field)) != 0) {
            json_decref(object);
            object = NULL;
        }
    }
    return json_line_print(stdout, object);
}

static void watch_lost(follow_t *self, drax_watch_t *watch, int error) {
    if (error == DRAX_ERR_COMPACTED)
        follow_end(self, cli_fail(EXIT_NOT,
                                  "COMPACTED: the changes before revision %" PRIu64
                                  " are no longer retained",
                                  drax_watch_compacted(watch)));
    else if (error <= DRAX_ERR_KEY_NOT_FOUND) /* the node has explained why */
        follow_end(self, cli_call_fail(self->cli, error));
    else
        follow_end(self, cli_fail(cli_error_exit(error), "%s: %s", drax_error_name(error),
                                  drax_error_text(error)));
}

/* A prefix is watched as the directory that it is in. */
static bool event_beside(const cli_t *cli, const drax_event_t *event) {
    size_t size;
    const char *prefix = cli_argument(cli, 0, &size);
    return cli->given[PREFIX] && event->key_size &&
           (event->key_size < size || memcmp(event->key, prefix, size) != 0);
}

/* COMMAND and its arguments, ended by NULL; NULL if there is none. A KEY that begins with a dash
 * has the first "--" before it, and then a second one follows it. */
static const char **command_of(const cli_t *cli) {
    if (cli->dashes && cli->before_dashes == 1 && cli->argument_count > 1)
        return cli->arguments + 1;
    bool second = cli->argument_count > 2 && strcmp(cli->arguments[1], "--") == 0;
    return second ? cli->arguments + 2 : NULL;
}

/* The deadline holds until the first state is complete. */
static void on_event(void *arg, drax_watch_t *watch, int error, const drax_event_t *event) {
    follow_t *self = arg;
    bool made = true;
    if (self->done)
        return;
    if (!event) {
        watch_lost(self, watch, error);
        return;
    }
    if (event->type == DRAX_EVENT_SYNCED)
        self->answered = true;
    else if (event_beside(self->cli, event))
        return;
    else if (command_of(self->cli))
        handler_run(self, command_of(self->cli), type_name(event->type), event);
    else if (self->cli->output == OUTPUT_JSON)
        made = event_json_print(watch, event);
    else
        event_print(self->cli, watch, event);
    follow_printed(self, made);
}

/* ---- --once ---- */

/* Prints the events up to revision `last` that have arrived, and waits up to `wait_ms` for the
 * first of them. Returns true if it saw a later event. */
static bool arrived_print(follow_t *self, drax_watch_t *watch, uint64_t last, uint64_t wait_ms) {
    for (drax_event_t event; !self->done; wait_ms = 0) {
        int error = drax_watch_next(watch, wait_ms, &event);
        if (error == DRAX_ERR_TIMEOUT)
            break;
        if (error == 0 && event.type != DRAX_EVENT_CURRENT && event.index > last)
            return true;
        on_event(self, watch, error, error ? NULL : &event);
    }
    return false;
}

static void catch_up(follow_t *self, drax_watch_t *watch) {
    uint64_t last = UINT64_MAX;
    for (bool reached = false; !reached && !follow_interrupted(self);) {
        drax_result_t *result;
        int error = drax_watch_progress(watch, NULL, &result);
        if (error != 0) {
            /* A watch that has ended may still have events, and then reports its error. */
            if (error == DRAX_ERR_COMPACTED)
                reached = arrived_print(self, watch, last, 0);
            else
                watch_lost(self, watch, error);
            continue;
        }
        last = last == UINT64_MAX ? drax_result_revision(result) : last;
        reached = drax_field_uint(drax_field_find(drax_result_map(result), "progress")) >= last;
        drax_result_destroy(&result);
        reached = arrived_print(self, watch, last, reached ? 0 : PROGRESS_PAUSE_MS) || reached;
    }
    if (self->done || command_of(self->cli))
        return;
    if (self->cli->output == OUTPUT_JSON)
        printf("{\"type\": \"progress\", \"index\": %" PRIu64 "}\n", last);
    else
        printf("progress\t%" PRIu64 "\t\t\n", last);
    follow_printed(self, true);
}

/* ---- starting ---- */

static int range_watch(const cli_t *cli, drax_watch_t **out) {
    const char *key = cli->arguments[0], *before = cli->text[BEFORE];
    drax_options_t *options = cli->options;
    drax_options_from_set(options, cli->number[FROM]);
    drax_options_pairs_set(options, !cli->given[CHANGES]);
    drax_options_full_set(options, cli->given[FULL]);
    drax_options_previous_set(options, cli->given[PREVIOUS]);
    if (before)
        return drax_watch_range(cli->drax, DRAX_TEXT(key), DRAX_TEXT(before), options, out);
    if (!cli->given[TREE] && !cli->given[PREFIX])
        return drax_watch_range(cli->drax, DRAX_TEXT(key), DRAX_ONE_KEY, options, out);
    bound_t start, end;
    if (!(cli->given[PREFIX] ? pages_prefix_range : pages_directory_range)(key, &start, &end))
        return DRAX_ERR_TOO_LARGE;
    return drax_watch_range(cli->drax, start.bytes, start.size, end.bytes, end.size, options, out);
}

static int watch_begin(const cli_t *cli, drax_watch_t **out) {
    size_t size;
    const char *key = cli_argument(cli, 0, &size);
    if (cli->given[BEFORE] || cli->given[CHANGES] || cli->given[FULL] || cli->given[PREVIOUS])
        return range_watch(cli, out);
    while (cli->given[PREFIX] && size && key[size - 1] != '/')
        size--;
    return cli->given[TREE] || cli->given[PREFIX]
               ? drax_watch_tree(cli->drax, key, size, cli->number[FROM], out)
               : drax_watch(cli->drax, key, size, cli->number[FROM], out);
}

/* A key may end in a slash, so the watch goes on. */
static void directory_warn(const cli_t *cli) {
    size_t size;
    const char *key = cli_argument(cli, 0, &size);
    bool single = !cli->given[TREE] && !cli->given[PREFIX] && !cli->given[BEFORE];
    if (single && size && key[size - 1] == '/')
        cli_fail(EXIT_OK, "watching only the key %s: use --prefix for all keys in this directory",
                 key);
    else if (!cli->dashes && size && key[size - 1] == '*')
        cli_fail(EXIT_OK, "warning: * is not a wildcard here; use --prefix without the *");
}

static int watch_run(cli_t *cli) {
    if (cli->given[BEFORE] && (cli->given[TREE] || cli->given[PREFIX]))
        return cli_fail(EXIT_USAGE, "--before cannot be used with --tree or --prefix");
    if (cli->argument_count > 1 && !command_of(cli))
        return cli_fail(EXIT_USAGE, "too many arguments; use --prefix to watch several keys, and "
                                    "put -- before a command to run");
    follow_t self;
    if (!follow_open(&self, cli))
        return self.code;
    directory_warn(cli);
    drax_watch_t *watch = NULL;
    int error = watch_begin(cli, &watch);
    if (error == 0)
        drax_watch_restart_set(watch, DRAX_RESTART_TOLD);
    if (error == 0 && !cli->given[ONCE])
        error = drax_watch_event_set(watch, on_event, &self);
    if (error != 0)
        follow_end(&self, cli_fail(cli_error_exit(error), "%s", drax_error_text(error)));
    else if (cli->given[ONCE])
        catch_up(&self, watch);
    else
        follow_run(&self);
    drax_watch_close(&watch);
    follow_close(&self);
    return self.code;
}

/* parse.c: parses the words of a command line into a cli_t.
 *
 * These rules keep data from being mistaken for flags:
 *  1. From the first word of a COMMAND argument on, all words belong to that command.
 *  2. If VALUE is still missing, the last word is VALUE, unless it is one of the flags.
 *  3. A negative number is an argument. Any other word that begins with a dash is a single flag.
 */
#include <assert.h>
#include <getopt.h>
#include <stdio.h>
#include <string.h>

#include "broker/text/flag.h"
#include "broker/text/nearest.h"
#include "cli/drax-cli/internal.h"
#include "cli/drax-cli/text/format.h"

/* In the order of cli_global_flags. The command's own flags start at OPTION_FLAG. */
enum { OPTION_ENDPOINTS, OPTION_TIMEOUT, OPTION_OUTPUT, OPTION_HELP, OPTION_VERSION, OPTION_FLAG };
#define OPTION_NONE (-1)
#define NAME_BYTES 64
#define LEASE_ADVICE "; for etcdctl's hexadecimal ID, lease get 0xID -o json shows the number"

/* A word that begins with a dash, after parsing. */
typedef struct typed {
    char name[NAME_BYTES];
    int option;
    const char *value; /* NULL if the word contains no value */
} typed_t;

/* The flag with this number. The entry after the last flag has a NULL name. */
static const flag_t *flag_at(const cli_t *cli, int option) {
    return option < OPTION_FLAG || !cli->command ? &cli_global_flags[option]
                                                 : &cli->command->flags[option - OPTION_FLAG];
}

/* ---- identifying a flag ---- */

static int option_named(const cli_t *cli, const char *name) {
    size_t size = strcspn(name, "=");
    const char *known;
    for (int option = 0; (known = flag_at(cli, option)->name); option++)
        if (strlen(known) == size && strncmp(known, name, size) == 0)
            return option;
    return OPTION_NONE;
}

static int option_abbreviated(const cli_t *cli, char *word) {
    enum { FIRST = 256 }; /* above all of getopt_long's own return values */
    struct option options[OPTION_FLAG + CLI_FLAGS + 1] = {{0}};
    for (int i = 0; flag_at(cli, i)->name; i++)
        options[i] = (struct option){flag_at(cli, i)->name, optional_argument, NULL, FIRST + i};
    opterr = optind = 0;
    int found = flag_next("drax-cli", cli->command ? cli->command->name : "", 2,
                          (char *[]){"", word, NULL}, "+:", options);
    return found >= FIRST ? found - FIRST : OPTION_NONE;
}

static const char *value_of(const char *word) {
    return strchr(word, '=') ? strchr(word, '=') + 1 : NULL;
}

/* An unabbreviated name may also have a single dash, as in Go programs. */
static typed_t flag_find(const cli_t *cli, char *word) {
    bool two = word[1] == '-';
    const char *name = word + 1 + two;
    typed_t typed = {.option = two ? option_abbreviated(cli, word) : option_named(cli, name),
                     .value = value_of(word)};
    snprintf(typed.name, sizeof typed.name, "%.*s", (int) strcspn(name, "="), name);
    const char *ours = alias_flag(cli->command, typed.name);
    if (typed.option != OPTION_NONE)
        return typed;
    if (ours) {
        typed.option = option_named(cli, ours);
        typed.value = value_of(ours) ? value_of(ours) : typed.value;
    } else if (strcmp(word, "-h") == 0) {
        typed.option = OPTION_HELP;
    } else if (word[1] == 'o' || word[1] == 'w') {
        typed.option = OPTION_OUTPUT;
        typed.value = word[2] ? word + 2 + (word[2] == '=') : NULL;
    }
    return typed;
}

static parse_t flag_unknown(const cli_t *cli, const char *word, const char *name) {
    const char *advice = alias_flag_advice(cli->command, name);
    nearest_t nearest = {.word = name};
    for (int i = 0; flag_at(cli, i)->name; i++)
        nearest_add(&nearest, flag_at(cli, i)->name);
    int shown = (int) strcspn(word, "="); /* the flag's value may be a password */
    if (advice)
        cli_fail(EXIT_USAGE, "unknown flag '%.*s'; %s", shown, word, advice);
    else if (nearest.found)
        cli_fail(EXIT_USAGE, "unknown flag '%.*s'; did you mean --%s?", shown, word, nearest.found);
    else if (!cli->command)
        cli_fail(EXIT_USAGE, "unknown flag '%.*s'; a command's own flags go after it", shown, word);
    else
        cli_fail(
            EXIT_USAGE,
            "unknown flag '%.*s'; arguments that begin with - go after --; usage: drax-cli %s %s",
            shown, word, cli->command->name, cli->command->usage);
    return PARSE_BAD;
}

/* ---- storing a flag's value ---- */

static parse_t output_take(cli_t *cli, const char *name) {
    static const char *const names[] = {"plain", "json", "table"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (strcasecmp(strcmp(name, "simple") == 0 ? "plain" : name, names[i]) != 0)
            continue;
        cli->output = (output_t) i;
        cli->output_given = true;
        return PARSE_ON;
    }
    cli_fail(EXIT_USAGE, "-o must be plain, json or table, not '%s'", name);
    return PARSE_BAD;
}

static parse_t number_take(const flag_t *flag, const char *value, uint64_t *out) {
    bool ok = flag->kind == FLAG_NUMBER
                  ? format_number_parse(value, out)
                  : format_duration_parse(value, out) && (*out > 0 || flag->kind == FLAG_WAIT);
    if (ok)
        return PARSE_ON;
    cli_fail(EXIT_USAGE, "--%s needs a %s, not '%s'%s", flag->name,
             flag->kind == FLAG_NUMBER ? "number" : "duration such as " CLI_DURATIONS, value,
             strcmp(flag->name, "lease") == 0 ? LEASE_ADVICE : "");
    return PARSE_BAD;
}

static parse_t flag_take(cli_t *cli, size_t at, const char *value) {
    assert(at < CLI_FLAGS);
    const flag_t *flag = &cli->command->flags[at];
    cli->text[at] = value;
    cli->given[at] = true;
    if (flag->kind != FLAG_TEXT)
        return flag->kind == FLAG_SWITCH ? PARSE_ON : number_take(flag, value, &cli->number[at]);
    if (cli->text_count == CLI_TEXTS) {
        cli_fail(EXIT_USAGE, "--%s is given too many times", flag->name);
        return PARSE_BAD;
    }
    cli->texts[cli->text_count].flag = at;
    cli->texts[cli->text_count++].text = value;
    return PARSE_ON;
}

static parse_t option_take(cli_t *cli, int option, const char *value) {
    assert(option != OPTION_NONE);
    switch (option) {
    case OPTION_ENDPOINTS:
        cli->endpoints = value;
        return PARSE_ON;
    case OPTION_TIMEOUT:
        cli->timeout_given = true;
        return number_take(flag_at(cli, option), value, &cli->timeout_ms);
    case OPTION_OUTPUT:
        return output_take(cli, value);
    case OPTION_HELP:
        return PARSE_HELP;
    case OPTION_VERSION:
        return PARSE_VERSION;
    default:
        return flag_take(cli, (size_t) (option - OPTION_FLAG), value);
    }
}

/* Consumes a flag and its value from `*words`. */
static parse_t flag_parse(cli_t *cli, char ***words) {
    char *word = *(*words)++;
    typed_t typed = flag_find(cli, word);
    if (typed.option == OPTION_NONE)
        return flag_unknown(cli, word, typed.name);
    const flag_t *flag = flag_at(cli, typed.option);
    if (flag->kind == FLAG_SWITCH && (!typed.value || strcmp(typed.value, "true") == 0))
        return option_take(cli, typed.option, "");
    if (flag->kind == FLAG_SWITCH)
        cli_fail(EXIT_USAGE, "--%s takes no value", flag->name);
    else if (!typed.value && !**words)
        cli_fail(EXIT_USAGE, "'%s' needs a value", word);
    else
        return option_take(cli, typed.option, typed.value ? typed.value : *(*words)++);
    return PARSE_BAD;
}

/* ---- the whole command line ---- */

static bool dashed(const char *word) {
    return word[0] == '-' && word[1] && !strchr("0123456789", word[1]);
}

parse_t globals_parse(cli_t *cli, char ***words) {
    parse_t parse = PARSE_ON;
    while (parse == PARSE_ON && **words && (dashed(**words) || alias_filler(**words))) {
        char **at = *words;
        /* Otherwise redis-cli's -h HOST would print the help, do nothing, and exit with 0. */
        if (strcmp(at[0], "-h") == 0 && at[1] && at[2] && !dashed(at[1]) &&
            !alias_command(at[1], at[2]).command)
            return flag_unknown(cli, at[0], "h");
        if (strcmp(at[0], "--") == 0 || alias_filler(at[0]))
            ++*words;
        else
            parse = flag_parse(cli, words);
    }
    return parse;
}

static bool takes_value(const command_t *command) {
    return strncmp(command->usage, "KEY VALUE", strlen("KEY VALUE")) == 0;
}

/* Rule 1. */
static bool command_begun(const cli_t *cli) {
    return strstr(cli->command->usage, "COMMAND...") &&
           cli->argument_count > 1u + takes_value(cli->command);
}

/* Rule 2. If VALUE is optional, as in elect --observe, a known flag remains a flag. */
static bool value_due(const cli_t *cli, char **words) {
    return takes_value(cli->command) && cli->argument_count == 1 && !words[1] &&
           strcmp(*words, "-h") != 0 && strcmp(*words, "--help") != 0 &&
           (cli->command->min == 2 || flag_find(cli, *words).option == OPTION_NONE);
}

/* Rule 2 would take a flag for VALUE, where etcdctl reads standard input. A word such as -old is
 * data, although it could be read as -o ld. */
static parse_t value_check(const cli_t *cli, char *word) {
    int option = dashed(word) ? flag_find(cli, word).option : OPTION_NONE;
    if (option == OPTION_NONE || (option < OPTION_FLAG && word[1] != '-'))
        return PARSE_ON;
    cli_fail(EXIT_USAGE,
             "VALUE is missing, because the last word is the flag --%s; use - as VALUE to read "
             "standard input, or put -- before a value that looks like a flag",
             flag_at(cli, option)->name);
    return PARSE_BAD;
}

/* Detects a flag whose two hyphens an editor or a web page has turned into a long dash. */
static bool dash_pasted(const cli_t *cli, const char *word) {
    const size_t size = strlen("\u2013");
    if ((strncmp(word, "\u2013", size) != 0 && strncmp(word, "\u2014", size) != 0) ||
        option_named(cli, word + size) == OPTION_NONE)
        return false;
    cli_fail(EXIT_USAGE, "'%s' begins with a long dash; type --%s", word, word + size);
    return true;
}

static parse_t arguments_check(const cli_t *cli) {
    const command_t *command = cli->command;
    bool few = cli->argument_count < command->min;
    if (!few && cli->argument_count <= command->max)
        return PARSE_ON;
    const char *advice = alias_arguments_advice(cli);
    cli_fail(EXIT_USAGE, "%s%s%s; usage: drax-cli %s%s%s",
             few ? "an argument is missing" : "too many arguments", advice ? "; " : "",
             advice ? advice : "", command->name, command->usage[0] ? " " : "", command->usage);
    return PARSE_BAD;
}

parse_t command_parse(cli_t *cli, char **words, const char *implied) {
    parse_t parse = implied ? option_take(cli, option_named(cli, implied + 2), "") : PARSE_ON;
    while (parse == PARSE_ON && *words && !command_begun(cli)) {
        if (strcmp(*words, "--") == 0) {
            cli->dashes = true;
            cli->before_dashes = cli->argument_count;
            words++;
            break;
        }
        if (value_due(cli, words)) {
            parse = value_check(cli, *words);
            break;
        }
        if (dashed(*words))
            parse = flag_parse(cli, &words);
        else if (dash_pasted(cli, *words))
            parse = PARSE_BAD;
        else
            cli->arguments[cli->argument_count++] = *words++;
    }
    while (*words)
        cli->arguments[cli->argument_count++] = *words++;
    return parse == PARSE_ON ? arguments_check(cli) : parse;
}

/* cli.c: helpers that all commands share, for error messages, exit codes, arguments and results. */
#include "cli/drax-cli/cli.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "broker/base/minmax.h"
#include "cli/drax-cli/default_node.h"
#include "cli/drax-cli/text/format.h"
#include "cli/drax-cli/text/json.h"

int cli_fail(int code, const char *format, ...) {
    char text[1024];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    fflush(stdout);
    fputs("drax-cli: ", stderr);
    for (const char *at = text; *at;) {
        size_t size = strcspn(at, "\t\n");
        format_harmless(stderr, at, size);
        at += size;
        if (*at)
            fprintf(stderr, "\\x%02x", *at++);
    }
    fputc('\n', stderr);
    return code;
}

int cli_error_exit(int error) {
    switch (error) {
    case 0:
        return EXIT_OK;
    case DRAX_ERR_NO_MEMORY:
    case DRAX_ERR_SYSTEM:
        return EXIT_SYSTEM;
    case DRAX_ERR_USAGE:
    case DRAX_ERR_INVALID_ARGUMENT:
    case DRAX_ERR_TOO_LARGE:
        return EXIT_USAGE;
    case DRAX_ERR_UNAVAILABLE:
        return EXIT_UNAVAILABLE;
    case DRAX_ERR_TIMEOUT:
        return EXIT_TIMEOUT;
    case DRAX_ERR_PERMISSION_DENIED:
        return EXIT_DENIED;
    case DRAX_ERR_KEY_NOT_FOUND:
    case DRAX_ERR_KEY_EXISTS:
    case DRAX_ERR_KEY_MODIFIED:
    case DRAX_ERR_PREVIOUS_NOT_SPECIFIED:
    case DRAX_ERR_CANNOT_LOCK:
    case DRAX_ERR_LOCK_LOST:
    case DRAX_ERR_LEASE_NOT_FOUND:
    case DRAX_ERR_COMPACTED:
        return EXIT_NOT;
    default:
        return EXIT_PROTOCOL;
    }
}

/* Nodes store their responses to writes, so they cannot improve these texts. They also serve other
 * clients, so they do not name drax-cli's commands and flags. */
static const char *detail_reworded(const cli_t *cli, const char *detail) {
    static const struct {
        const char *command; /* NULL for all commands */
        const char *sent, *shown;
    } texts[] = {
        {NULL, "the key's index is another one",
         "the key has a different index, or does not exist; see get KEY --index"},
        {NULL, "the lock is held", "another client holds a lock on the key"},
        {NULL, "the lock is not held under this token", "the lock has expired or was released"},
        {NULL, "the key of a held lock lives as long as the lock",
         "a locked key cannot get a TTL or another lease"},
        {NULL, "the user may not have this lock any more",
         "the user has lost the right to take this lock"},
        {NULL, "there is no such lease",
         "there is no such lease; it may have expired or been revoked"},
        {NULL, "the transaction answers or goes over too much",
         "the transaction covers too many keys, or its response is too large; split it"},
        {NULL, "no leader with a quorum was reached in time",
         "no leader with a quorum was reached in time; run drax-cli doctor to find out why"},
        {"ls", "there is nothing under this directory",
         "there is no key in this directory; --prefix also matches a part of a name"},
    };
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        if (strcmp(detail, texts[i].sent) == 0 &&
            (!texts[i].command || strcmp(texts[i].command, cli->command->name) == 0))
            return texts[i].shown;
    return detail;
}

int cli_call_fail(cli_t *cli, int error) {
    char detail[256];
    drax_error_detail(cli->drax, detail, sizeof detail);
    return cli_fail(cli_error_exit(error), "%s: %s%s", drax_error_name(error),
                    detail[0] ? detail_reworded(cli, detail) : drax_error_text(error),
                    default_node_advice(cli, detail));
}

int cli_key_fail(cli_t *cli, int error, const char *key) {
    bool of_keys = strncmp(cli->command->usage, "KEY [KEY", strlen("KEY [KEY")) == 0;
    if (error != DRAX_ERR_KEY_NOT_FOUND || !key[0])
        return cli_call_fail(cli, error);
    if (strchr(key, '*'))
        return cli_fail(EXIT_NOT,
                        "KEY_NOT_FOUND: %s: * is not a wildcard here; use --prefix, or the command "
                        "keys PATTERN",
                        key);
    if (of_keys && key[strlen(key) - 1] == '/')
        return cli_fail(EXIT_NOT, "KEY_NOT_FOUND: %s: use --prefix for all keys in this directory",
                        key);
    if (of_keys && cli->argument_count > 1)
        return cli_fail(EXIT_NOT, "KEY_NOT_FOUND: there is no key %s", key);
    return cli_call_fail(cli, error);
}

int cli_each(cli_t *cli, int (*each)(cli_t *cli, const char *argument)) {
    int code = EXIT_OK;
    for (size_t i = 0; i < cli->argument_count && code <= EXIT_NOT; i++) {
        int own = each(cli, cli->arguments[i]);
        code = MAX_OF(own, code);
    }
    return code;
}

int cli_number_print(const cli_t *cli, const char *name, long long number) {
    if (cli->output == OUTPUT_JSON)
        printf("{\"%s\": %lld}\n", name, number);
    else
        printf("%lld\n", number);
    return EXIT_OK;
}

int cli_file_fail(int error, const char *detail) {
    int code = error == DRAX_ERR_IN_USE    ? EXIT_NOT
               : error == DRAX_ERR_STORAGE ? EXIT_IO
                                           : cli_error_exit(error);
    return error == 0 ? EXIT_OK : cli_fail(code, "%s", detail);
}

char *cli_endpoints(const char *file, const char *addresses) {
    char *text;
    return asprintf(&text, "%s%s%s", file ? file : "", file ? "," : "", addresses) < 0 ? NULL
                                                                                       : text;
}

const char *cli_argument(const cli_t *cli, size_t at, size_t *size) {
    *size = strlen(cli->arguments[at]);
    return cli->arguments[at];
}

int cli_json_print(FILE *out, json_t *object) {
    return json_line_print(out, object) ? EXIT_OK : cli_fail(EXIT_SYSTEM, "out of memory");
}

int cli_field_print(const drax_field_t *field) {
    return cli_json_print(stdout, json_from_field(field));
}

drax_result_t **cli_result(cli_t *cli) {
    drax_result_destroy(&cli->result);
    return &cli->result;
}

int cli_report(cli_t *cli, int error, cli_plain_fn *plain) {
    if (error != 0)
        return cli_call_fail(cli, error);
    if (cli->output == OUTPUT_JSON)
        return cli_field_print(drax_result_map(cli->result));
    if (plain)
        plain(cli->result);
    return EXIT_OK;
}

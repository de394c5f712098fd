/* salvage.c: snapshot save --home, which saves a node's data without its cluster. */
#include <inttypes.h>
#include <stdio.h>

#include "broker/base/outfile.h"
#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/unwritten.h"
#include "cli/drax-cli/text/json.h"
#include "drax_node.h"

/* Shows the warnings, because the operator must know that damaged data was left out. */
static void warning_print(void *hint, drax_log_level_t level, const char *actor, const char *text) {
    (void) hint;
    (void) actor;
    if (level == DRAX_LOG_WARNING)
        cli_fail(EXIT_OK, "warning: %s", text);
}

static int saved_print(const cli_t *cli, const drax_node_saved_t *saved, FILE *out) {
    if (cli->output != OUTPUT_JSON) {
        (void) fprintf(out, "revision\t%" PRIu64 "\nterm\t%" PRIu64 "\nindex\t%" PRIu64 "\n",
                       saved->revision, saved->term, saved->index);
        return EXIT_OK;
    }
    json_t *line = json_pack("{s:I, s:I, s:I}", "revision", (json_int_t) saved->revision, "term",
                             (json_int_t) saved->term, "index", (json_int_t) saved->index);
    return cli_json_print(out, line);
}

static int salvage_exit(int error) {
    switch (error) {
    case DRAX_ERR_USAGE:
        return EXIT_USAGE;
    case DRAX_ERR_IN_USE:
        return EXIT_UNAVAILABLE;
    case DRAX_ERR_STORAGE:
        return EXIT_IO;
    default:
        return EXIT_SYSTEM;
    }
}

int cli_salvage(const cli_t *cli, const char *file, const char *home) {
    char detail[DRAX_NODE_DETAIL_BYTES] = "";
    drax_node_saved_t saved = {0};
    drax_node_options_t *options = drax_node_options_new();
    int error = options ? drax_node_options_set(options, "home", home) : DRAX_ERR_NO_MEMORY;
    if (error == 0) {
        drax_node_options_log_set(options, warning_print, NULL);
        error = drax_node_save(options, file, &saved, detail, sizeof detail);
    }
    drax_node_options_destroy(&options);
    if (error == 0 && snapshot_is_unwritten(file, saved.revision))
        unwritten_store_warn(cli, home);
    FILE *out = outfile_is_standard_output(file) ? stderr : stdout;
    int code = error == 0 || saved.index ? saved_print(cli, &saved, out) : EXIT_OK;
    if (error != 0)
        return cli_fail(salvage_exit(error), "%s", detail[0] ? detail : drax_error_text(error));
    return code;
}

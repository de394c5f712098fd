/* export.c: exports keys as JSON lines, in the format that import reads. */
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/pages.h"
#include "cli/drax-cli/commands/progress.h"
#include "cli/drax-cli/text/json.h"

enum { PROGRESS, FULL };

static int export_run(cli_t *cli);

const command_t commands_export[] = {
    {"export",
     "[DIR] [FILE] [--progress] [--full]",
     "Exports keys to a file as JSON lines",
     "Without DIR, exports every key. Without FILE, or with -, writes to standard\n"
     "output. The lines are sorted by key, in the format that import reads.\n"
     "\n"
     "  --full       include the remaining time of TTLs and leases, and skip locks.\n"
     "               Without this flag, the keys never expire after an import\n"
     "  --progress   show progress on standard error even if it is not a terminal\n",
     0,
     2,
     {{"progress", FLAG_SWITCH}, {"full", FLAG_SWITCH}},
     export_run},
    {0}};

typedef struct exporting {
    cli_t *cli;
    pages_t pages;
    FILE *file;
    progress_t progress;
    uint64_t keys, with_ttl, locks;
} exporting_t;

static bool pair_export(exporting_t *self, const drax_field_t *pair) {
    const drax_field_t *ttl = drax_field_find(pair, "ttl_ms");
    bool lock = drax_field_bool(drax_field_find(pair, "lock")), full = self->cli->given[FULL];
    self->locks += lock;
    self->with_ttl += ttl && !lock;
    if (full && lock)
        return true;
    self->keys++;
    json_t *line = json_pack("{s:o, s:o}", "key", json_from_field(drax_field_find(pair, "key")),
                             "value", json_from_field(drax_field_find(pair, "value")));
    bool whole = !full || !ttl || json_object_set_new(line, "ttl_ms", json_from_field(ttl)) == 0;
    return json_line_print(self->file, line) && whole;
}

/* Exports `page` and all later pages, and returns the exit code. The caller checks the file for
 * write errors. */
static int export_pages(exporting_t *self, const drax_result_t *page) {
    int error = 0;
    while (error == 0 && page && !ferror(self->file)) {
        const drax_field_t *pairs = drax_field_find(drax_result_map(page), "pairs");
        for (size_t i = 0; i < self->pages.count; i++)
            if (!pair_export(self, drax_field_at(pairs, i)))
                return cli_fail(EXIT_SYSTEM, "out of memory");
        progress_show(&self->progress, self->keys, 0);
        error = pages_next(&self->pages, &page);
    }
    progress_wipe(&self->progress);
    return error ? cli_call_fail(self->cli, error) : EXIT_OK;
}

static int export_begin(exporting_t *self, const drax_result_t **page) {
    const char *directory = self->pages.directory;
    int error = pages_next(&self->pages, page);
    if (error == DRAX_ERR_INVALID_ARGUMENT) { /* release 0.1.0 does not know the option `lives` */
        self->pages.lives = false;
        error = pages_next(&self->pages, page);
    }
    if (error == 0 && !self->pages.lives && self->cli->given[FULL])
        return cli_fail(EXIT_USAGE, "--full needs a node of release 0.2.0 or later");
    if (error != DRAX_ERR_KEY_NOT_FOUND)
        return error ? cli_call_fail(self->cli, error) : EXIT_OK;
    /* Exporting an empty store succeeds, but exporting a directory that does not exist is an
     * error. */
    if (!directory[0] || strcmp(directory, "/") == 0)
        return EXIT_OK;
    return cli_fail(
        EXIT_NOT, "KEY_NOT_FOUND: there is nothing under %s; use export / FILE to export all keys",
        directory);
}

static void summary_print(exporting_t *self) {
    progress_end(&self->progress, self->keys);
    if (self->cli->given[FULL] && self->locks)
        cli_fail(EXIT_OK, "keys skipped because they are held locks: %" PRIu64, self->locks);
    else if (!self->cli->given[FULL] && (self->with_ttl || self->locks))
        cli_fail(EXIT_OK,
                 "warning: %" PRIu64 " of them had a time to live and %" PRIu64
                 " held locks; after an import they never expire, unless you use export --full",
                 self->with_ttl, self->locks);
    else if (!self->pages.lives)
        cli_fail(EXIT_OK, "warning: this node runs an older release that does not report which "
                          "keys have a TTL or are locks");
}

static int export_to(exporting_t *self, const char *name, const drax_result_t *page) {
    bool output = strcmp(name, "-") == 0;
    self->file = output ? stdout : fopen(name, "we");
    if (!self->file)
        return cli_fail(EXIT_IO, "%s: %s", name, strerror(errno));
    int code = export_pages(self, page);
    bool failed = ferror(self->file);
    errno = 0;
    failed = (output ? fflush(self->file) : fclose(self->file)) != 0 || failed;
    if (failed && code == EXIT_OK)
        return cli_fail(EXIT_IO, "cannot write %s%s%s", output ? "standard output" : name,
                        errno ? ": " : "", errno ? strerror(errno) : "");
    return code;
}

static int export_run(cli_t *cli) {
    exporting_t self = {.cli = cli, .pages = {.drax = cli->drax, .lives = true}};
    const drax_result_t *page;
    self.pages.directory = cli->argument_count > 0 ? cli->arguments[0] : "";
    progress_begin(&self.progress, "exported", 0, cli->given[PROGRESS]);
    /* First, so that an existing file is kept if this fails. */
    int code = export_begin(&self, &page);
    if (code == EXIT_OK)
        code = export_to(&self, cli->argument_count > 1 ? cli->arguments[1] : "-", page);
    if (code == EXIT_OK)
        summary_print(&self);
    pages_end(&self.pages);
    return code;
}

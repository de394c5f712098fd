/* export.c: exports the keys of a cluster or a snapshot as JSON lines, which import reads. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/io/output.h"
#include "cli/drax-cli/commands/io/pages.h"
#include "cli/drax-cli/commands/progress.h"
#include "cli/drax-cli/text/json.h"
#include "drax_node.h"

enum { PROGRESS, FULL, FROM_SNAPSHOT, SINGLE };

static int export_run(cli_t *cli);

const command_t commands_export[] = {
    {"export",
     "[DIR] [FILE] [--progress] [--full] [--from-snapshot SNAPSHOT] [--single]",
     "Exports keys to a file as JSON lines",
     "Without DIR, exports every key. Without FILE, or with -, writes to standard\n"
     "output. The lines are sorted by key, in the format that import reads. They\n"
     "are from one revision, and have the remaining time of TTLs and leases. Keys\n"
     "that end with a held lock are skipped.\n"
     "\n"
     "  --full                     has no effect\n"
     "  --from-snapshot SNAPSHOT   read this snapshot file, not the cluster\n"
     "  --single                   take only the key named DIR from the snapshot. This\n"
     "                             is the default if there are no keys under DIR\n"
     "  --progress                 show progress on standard error even if it is not\n"
     "                             a terminal\n",
     0,
     2,
     {{"progress", FLAG_SWITCH},
      {"full", FLAG_SWITCH},
      {"from-snapshot", FLAG_TEXT},
      {"single", FLAG_SWITCH}},
     export_run},
    {0}};

typedef struct exporting {
    cli_t *cli;
    pages_t pages;
    FILE *file;
    progress_t progress;
    uint64_t keys, locks;
    bound_t prefix;         /* of the keys that are taken from a snapshot */
    drax_node_pair_t named; /* the snapshot's key that has the name DIR; its value is a copy */
    bool no_memory;
} exporting_t;

/* Returns false if memory runs out. */
static bool pair_export(exporting_t *self, const drax_node_pair_t *pair) {
    self->locks += pair->lock;
    if (pair->lock)
        return true;
    self->keys++;
    json_t *line = json_pack("{s:o, s:o}", "key", json_from_bytes(pair->key, pair->key_size),
                             "value", json_from_bytes(pair->value, pair->value_size));
    bool whole = !pair->ttl_ms ||
                 json_object_set_new(line, "ttl_ms", json_integer((json_int_t) pair->ttl_ms)) == 0;
    return json_line_print(self->file, line) && whole;
}

/* Exporting an empty store succeeds, but exporting a directory that does not exist is an error. */
static int nothing_found(const char *directory) {
    if (!directory[0] || strcmp(directory, "/") == 0)
        return EXIT_OK;
    return cli_fail(
        EXIT_NOT, "KEY_NOT_FOUND: there is nothing under %s; use export / FILE to export all keys",
        directory);
}

/* ---- from the cluster ---- */

static bool field_export(exporting_t *self, const drax_field_t *field) {
    drax_node_pair_t pair = {.ttl_ms = drax_field_uint(drax_field_find(field, "ttl_ms")),
                             .lock = drax_field_bool(drax_field_find(field, "lock"))};
    pair.key = drax_field_bytes(drax_field_find(field, "key"), &pair.key_size);
    pair.value = drax_field_bytes(drax_field_find(field, "value"), &pair.value_size);
    return pair_export(self, &pair);
}

/* Returns the error of the listing. The caller checks the file for write errors. */
static int export_pages(exporting_t *self) {
    const drax_result_t *page;
    int error = 0;
    while (!ferror(self->file) && (error = pages_next(&self->pages, &page)) == 0 && page) {
        const drax_field_t *pairs = drax_field_find(drax_result_map(page), "pairs");
        for (size_t i = 0; i < self->pages.count && !self->no_memory; i++)
            self->no_memory = !field_export(self, drax_field_at(pairs, i));
        if (self->no_memory)
            break;
        progress_show(&self->progress, self->keys, 0);
    }
    return error;
}

static bool file_empty(exporting_t *self) {
    self->keys = self->locks = 0;
    return fseek(self->file, 0, SEEK_SET) == 0 && ftruncate(fileno(self->file), 0) == 0;
}

/* If the node loses its view, an export to a temporary file starts again. */
static int cluster_export(exporting_t *self, bool temporary) {
    int error = export_pages(self);
    while (temporary && pages_restart(&self->pages, error) && file_empty(self))
        error = export_pages(self);
    progress_wipe(&self->progress);
    if (self->no_memory)
        return cli_fail(EXIT_SYSTEM, "out of memory");
    if (error == DRAX_ERR_KEY_NOT_FOUND)
        return nothing_found(self->pages.directory);
    return error ? cli_call_fail(self->cli, error) : EXIT_OK;
}

/* ---- from a snapshot ---- */

/* The key comes before the keys under it, so it is not known yet whether it will be exported. */
static bool named_keep(exporting_t *self, const drax_node_pair_t *pair) {
    void *value = malloc(pair->value_size + 1);
    if (value && pair->value_size)
        memcpy(value, pair->value, pair->value_size);
    self->named = *pair;
    self->named.key = self->pages.directory;
    self->named.value = value;
    self->no_memory = !value;
    return !self->no_memory;
}

static bool saved_export(void *hint, const drax_node_pair_t *pair) {
    exporting_t *self = hint;
    const char *name = self->pages.directory;
    if (pair->key_size == strlen(name) && memcmp(pair->key, name, pair->key_size) == 0 &&
        !named_keep(self, pair))
        return false;
    if (self->cli->given[SINGLE] || pair->key_size < self->prefix.size ||
        memcmp(pair->key, self->prefix.bytes, self->prefix.size) != 0)
        return true;
    self->no_memory = !pair_export(self, pair);
    progress_show(&self->progress, self->keys, 0);
    return !self->no_memory && !ferror(self->file);
}

static int snapshot_export(exporting_t *self, const char *snapshot) {
    char detail[DRAX_NODE_DETAIL_BYTES];
    drax_node_snapshot_t info;
    bound_t end;
    if (!pages_directory_range(self->pages.directory, &self->prefix, &end))
        return nothing_found(self->pages.directory);
    int error = drax_node_snapshot_read(snapshot, &info, saved_export, self, detail, sizeof detail);
    progress_wipe(&self->progress);
    if (error == 0 && self->named.value && !self->keys && !self->locks)
        self->no_memory = !pair_export(self, &self->named);
    free((void *) self->named.value);
    if (error == DRAX_ERR_NO_MEMORY || self->no_memory)
        return cli_fail(EXIT_SYSTEM, "out of memory");
    if (error != 0)
        return cli_fail(EXIT_IO, "%s", detail);
    if (self->keys || self->locks)
        return EXIT_OK;
    if (self->cli->given[SINGLE])
        return cli_fail(EXIT_NOT, "KEY_NOT_FOUND: the snapshot has no key '%s'",
                        self->pages.directory);
    return nothing_found(self->pages.directory);
}

/* ---- the command ---- */

static void summary_print(exporting_t *self) {
    progress_end(&self->progress, self->keys);
    if (self->locks)
        cli_fail(EXIT_OK, "keys skipped because they are held locks: %" PRIu64, self->locks);
}

static int export_run(cli_t *cli) {
    exporting_t self = {.cli = cli, .pages = {.drax = cli->drax, .lives = true}};
    const char *name = cli->argument_count > 1 ? cli->arguments[1] : "-";
    const char *snapshot = cli->given[FROM_SNAPSHOT] ? cli->text[FROM_SNAPSHOT] : NULL;
    outfile_t output;
    self.pages.directory = cli->argument_count > 0 ? cli->arguments[0] : "";
    if (cli->given[SINGLE] && !snapshot)
        return cli_fail(EXIT_USAGE, "--single needs --from-snapshot; use get for a cluster's key");
    if (outfile_is_snapshot(name))
        return cli_fail(EXIT_USAGE,
                        "the export would replace the snapshot %s; to read it, use --from-snapshot",
                        name);
    int code = output_begin(&output, name, 0);
    if (code != EXIT_OK)
        return code;
    self.file = output.file;
    progress_begin(&self.progress, "exported", 0, cli->given[PROGRESS]);
    code = snapshot ? snapshot_export(&self, snapshot)
                    : cluster_export(&self, output.temporary[0] != '\0');
    code = output_end(&output, code);
    if (code == EXIT_OK)
        summary_print(&self);
    pages_end(&self.pages);
    return code;
}

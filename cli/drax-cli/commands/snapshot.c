/* snapshot.c: snapshot save, convert, check, info and restore.
 *
 * A file is complete when it has its name: it is written beside, and renamed.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/io/output.h"
#include "cli/drax-cli/commands/progress.h"
#include "cli/drax-cli/commands/unwritten.h"
#include "cli/drax-cli/text/json.h"
#include "drax_node.h"

#define SKIP_HASH_HELP                                                                             \
    "  --skip-hash-check   accept the file member/snap/db of a stopped etcd, which\n"              \
    "                      has no hash and may lack the last writes\n"

enum { SAVE_HOME, SAVE_FOR_ETCD };
enum { CHECK_SKIP_HASH };
enum { RESTORE_SKIP, RESTORE_SKIP_HASH };

static int save_run(cli_t *cli);
static int convert_run(cli_t *cli);
static int check_run(cli_t *cli);
static int info_run(cli_t *cli);
static int restore_run(cli_t *cli);

const command_t commands_snapshot[] = {
    {"snapshot save",
     "FILE [--for-etcd] [--home DIR]",
     "Saves a snapshot of the cluster to a file",
     "The snapshot contains the keys with their remaining TTLs, the leases, the locks,\n"
     "and the responses stored for client retries. All are from one revision, which is\n"
     "printed. It includes every write that was acknowledged before the command\n"
     "started. The cluster keeps serving during the save. FILE is replaced only after\n"
     "the snapshot is complete and verified. If FILE is -, the snapshot goes to\n"
     "standard output, and the revision to standard error. The command fails if the\n"
     "node has lost data to damage, or if a store that has never had a key would\n"
     "replace a snapshot with keys.\n"
     "\n"
     "  --for-etcd   write etcd's format, as snapshot convert does\n"
     "  --home DIR   read a node's data directory instead, to recover a cluster that\n"
     "               has permanently lost quorum. DIR is not modified. The node may\n"
     "               run, but if it writes during the save, the exit code is 69.\n"
     "               The term and index are printed too: of several directories, use\n"
     "               the one with the highest term, then the highest index.\n"
     "               Damaged data is left out of FILE, and the exit code is then 74.\n"
     "               --data-dir is an alias\n",
     1,
     1,
     {{"home", FLAG_TEXT}, {"for-etcd", FLAG_SWITCH}},
     save_run},
    {"snapshot convert",
     "FILE ETCD-FILE",
     "Converts a snapshot to etcd's format",
     "`etcdutl snapshot restore` accepts ETCD-FILE, and etcd serves the same keys,\n"
     "revisions, leases, users and roles. Drax can restore it too, with everything but\n"
     "the history and the stored responses. Warnings name what does not work in etcd,\n"
     "such as native TTLs and derived passwords. Needs no running node, and room for\n"
     "twice the snapshot beside ETCD-FILE. - means standard input or output.\n",
     2,
     2,
     {{0}},
     convert_run},
    {"snapshot check",
     "FILE [--skip-hash-check]",
     "Verifies a snapshot of Drax or etcd and prints ok",
     SKIP_HASH_HELP,
     1,
     1,
     {{"skip-hash-check", FLAG_SWITCH}},
     check_run},
    {"snapshot info",
     "FILE",
     "Prints a snapshot's revision, date and cluster",
     "Verifies the file, and needs no running node. Prints one field per line:\n"
     "revision, keys, leases, date and cluster. The date is that of the last change\n"
     "before the save, in UTC. The cluster is the id that status prints. These two are\n"
     "left out if the file does not record them. To see the keys, use\n"
     "export --from-snapshot FILE.\n",
     1,
     1,
     {{0}},
     info_run},
    {"snapshot restore",
     "FILE HOME [ADDR [RAFT-ADDR]] [--skip N] [--skip-hash-check]",
     "Creates a data directory from a snapshot",
     "HOME is the new data directory, and must not contain a node's data. Afterwards,\n"
     "`draxd --home HOME --addr ADDR` starts a single-node cluster with the saved\n"
     "data. Restore only one node, and let the others join it with empty data\n"
     "directories, because each restored directory becomes a separate cluster. ADDR\n"
     "and RAFT-ADDR are draxd's --addr and --raft-addr, with the same defaults.\n"
     "If root restores into an existing directory of another user, the new files\n"
     "belong to that user. If FILE is -, reads standard input.\n"
     "\n"
     "In drop-in mode, HOME is the --data-dir. Give each emptied member the whole\n"
     "--initial-cluster and --initial-cluster-state existing, because a member that\n"
     "lists only itself starts a new, empty cluster.\n"
     "\n"
     "FILE may also come from `etcdctl snapshot save`. Its keys keep their revisions\n"
     "and leases, and its users their roles and passwords.\n"
     "\n"
     "Prints the new cluster's revision. It is 1,000,000,000 above the snapshot's and\n"
     "above a clock value, so that it is higher than those of the old cluster and of\n"
     "earlier restores. Watches that ask for earlier changes end with COMPACTED.\n"
     "\n"
     "  --skip N            add N to the snapshot's revision instead; 0 keeps its\n"
     "                      history\n" SKIP_HASH_HELP,
     2,
     4,
     {{"skip", FLAG_NUMBER}, {"skip-hash-check", FLAG_SWITCH}},
     restore_run},
    {0}};

static int revision_print(const cli_t *cli, FILE *out, uint64_t revision) {
    if (cli->output == OUTPUT_JSON)
        return cli_json_print(out, json_pack("{s:I}", "revision", (json_int_t) revision));
    fprintf(out, "%" PRIu64 "\n", revision);
    return EXIT_OK;
}

/* ---- work that libdrax_node does ---- */

static void percent_show(void *progress, unsigned percent) {
    progress_bytes_show(progress, 0, percent);
}

static void warning_print(void *progress, drax_log_level_t level, const char *actor,
                          const char *text) {
    (void) level;
    (void) actor;
    progress_wipe(progress);
    cli_fail(EXIT_OK, "warning: %s", text);
}

/* Options that print warnings and show `progress`, which they borrow. NULL: out of memory. */
static drax_node_options_t *options_new(progress_t *progress, const char *verb) {
    drax_node_options_t *options = drax_node_options_new();
    progress_begin(progress, verb, 100, false);
    if (!options)
        return NULL;
    drax_node_options_log_set(options, warning_print, progress);
    drax_node_options_progress_set(options, percent_show, progress);
    return options;
}

static int node_exit(int error) {
    switch (error) {
    case DRAX_ERR_USAGE:
        return EXIT_USAGE;
    case DRAX_ERR_IN_USE:
        return EXIT_NOT;
    case DRAX_ERR_STORAGE:
        return EXIT_IO;
    default:
        return EXIT_SYSTEM;
    }
}

/* Ends what options_new began, and returns the exit code for `error`. */
static int work_end(drax_node_options_t **options, progress_t *progress, int error,
                    const char *detail) {
    drax_node_options_destroy(options);
    progress_wipe(progress);
    if (error == 0)
        return EXIT_OK;
    return cli_fail(node_exit(error), "%s", detail[0] ? detail : drax_error_text(error));
}

static int file_convert(const char *from, const char *to) {
    char detail[DRAX_NODE_DETAIL_BYTES] = "";
    progress_t progress;
    drax_node_options_t *options = options_new(&progress, "converting");
    int error = options ? drax_node_snapshot_to_etcd(options, from, to, detail, sizeof detail)
                        : DRAX_ERR_NO_MEMORY;
    return work_end(&options, &progress, error, detail);
}

/* ---- save and convert ---- */

typedef struct save {
    cli_t *cli;
    FILE *file;
    uint64_t revision;
    bool for_etcd;
    progress_t progress;
    unsigned spared_percent;
    bool crowded; /* so much of the disk would not stay free */
} save_t;

static bool chunk_admit(void *hint, uint64_t written, size_t size) {
    save_t *self = hint;
    struct statvfs disk;
    progress_bytes_show(&self->progress, written + size, 0);
    if (self->spared_percent && fstatvfs(fileno(self->file), &disk) == 0 && disk.f_blocks)
        self->crowded =
            disk.f_bavail <= disk.f_blocks * self->spared_percent / 100 + size / disk.f_frsize;
    return !self->crowded;
}

static int crowded_fail(const save_t *self, const char *part) {
    return cli_fail(EXIT_IO,
                    "%s would use the last %u%% of its disk; free some space there, or choose "
                    "another directory",
                    part, self->spared_percent);
}

static int file_save(save_t *self, const char *part, const char *name) {
    char detail[DRAX_NODE_DETAIL_BYTES];
    progress_begin(&self->progress, "saved", 0, false);
    int error = drax_node_snapshot_download(self->cli->drax, self->file, part, chunk_admit, self,
                                            &self->revision, detail, sizeof detail);
    progress_wipe(&self->progress);
    if (error == 0)
        error = drax_node_snapshot_replace_check(part, self->revision, name, detail, sizeof detail);
    if (self->crowded)
        return crowded_fail(self, part);
    if (error == DRAX_ERR_STORAGE)
        return cli_fail(EXIT_IO, "%s", detail);
    if (error != 0)
        return cli_call_fail(self->cli, error);
    if (snapshot_is_unwritten(part, self->revision))
        unwritten_store_warn(self->cli, NULL);
    if (self->for_etcd)
        return file_convert(part, part);
    if (drax_node_snapshot_check(part, detail, sizeof detail) != 0)
        return cli_fail(EXIT_IO, "%s", detail);
    return EXIT_OK;
}

static int named_save(save_t *self, const char *name) {
    outfile_t output;
    int code = output_begin(&output, name, OUTFILE_STAGED);
    if (code != EXIT_OK)
        return code;
    self->file = output.file;
    return output_end(&output, file_save(self, output.temporary, name));
}

int cli_snapshot_save(cli_t *cli, const char *name, unsigned spared_percent, uint64_t *revision) {
    save_t self = {.cli = cli, .spared_percent = spared_percent};
    int code = named_save(&self, name);
    *revision = self.revision;
    return code;
}

static int terminal_refuse(const char *name) {
    if (!outfile_is_standard_output(name) || !isatty(STDOUT_FILENO))
        return EXIT_OK;
    return cli_fail(EXIT_USAGE, "a snapshot is binary data; redirect it to a file or a pipe");
}

static int save_run(cli_t *cli) {
    const char *name = cli->arguments[0];
    save_t self = {.cli = cli, .for_etcd = cli->given[SAVE_FOR_ETCD]};
    bool piped = outfile_is_standard_output(name);
    int code = terminal_refuse(name);
    if (code != EXIT_OK)
        return code;
    if (cli->given[SAVE_HOME] && self.for_etcd)
        return cli_fail(EXIT_USAGE, "--home cannot write etcd's format; save without --for-etcd, "
                                    "and then use snapshot convert");
    if (cli->given[SAVE_HOME])
        return cli_salvage(cli, name, cli->text[SAVE_HOME]);
    code = named_save(&self, name);
    return code == EXIT_OK ? revision_print(cli, piped ? stderr : stdout, self.revision) : code;
}

static int convert_run(cli_t *cli) {
    outfile_t output;
    int code = terminal_refuse(cli->arguments[1]);
    if (code == EXIT_OK)
        code = output_begin(&output, cli->arguments[1], OUTFILE_STAGED);
    return code == EXIT_OK ? output_end(&output, file_convert(cli->arguments[0], output.temporary))
                           : code;
}

static int check_run(cli_t *cli) {
    char detail[DRAX_NODE_DETAIL_BYTES];
    progress_t progress;
    drax_node_options_t *options = options_new(&progress, "checking");
    if (!options)
        return cli_fail(EXIT_SYSTEM, "out of memory");
    drax_node_options_hash_optional_set(options, cli->given[CHECK_SKIP_HASH]);
    int error = drax_node_snapshot_check_with(options, cli->arguments[0], detail, sizeof detail);
    if (work_end(&options, &progress, error, detail) != EXIT_OK)
        return EXIT_IO;
    puts(cli->output == OUTPUT_JSON ? "{\"ok\": true}" : "ok");
    return EXIT_OK;
}

/* ---- info ---- */

static int info_run(cli_t *cli) {
    char detail[DRAX_NODE_DETAIL_BYTES], date[32] = "";
    drax_node_snapshot_t info;
    uint64_t cluster;
    struct tm parts;
    if (drax_node_snapshot_info(cli->arguments[0], &info, &cluster, detail, sizeof detail) != 0)
        return cli_fail(EXIT_IO, "%s", detail);
    if (info.time_s && gmtime_r(&(time_t){(time_t) info.time_s}, &parts))
        (void) strftime(date, sizeof date, "%Y-%m-%dT%H:%M:%SZ", &parts);
    if (cli->output == OUTPUT_JSON) {
        json_t *line =
            json_pack("{s:I, s:I, s:I, s:s*, s:o*}", "revision", (json_int_t) info.revision, "keys",
                      (json_int_t) info.keys, "leases", (json_int_t) info.leases, "date",
                      date[0] ? date : NULL, "cluster",
                      cluster ? json_integer((json_int_t) cluster) : NULL);
        return cli_json_print(stdout, line);
    }
    printf("revision\t%" PRIu64 "\nkeys\t%" PRIu64 "\nleases\t%" PRIu64 "\n", info.revision,
           info.keys, info.leases);
    if (date[0])
        printf("date\t%s\n", date);
    if (cluster)
        printf("cluster\t%" PRIu64 "\n", cluster);
    return EXIT_OK;
}

/* ---- restore ---- */

static int restore_run(cli_t *cli) {
    static const char *const names[] = {NULL, "home", "addr", "raft-addr"};
    char detail[DRAX_NODE_DETAIL_BYTES] = "";
    const char *file = cli->arguments[0];
    uint64_t revision = 0;
    progress_t progress;
    drax_node_options_t *options = options_new(&progress, "restoring");
    int error = options ? 0 : DRAX_ERR_NO_MEMORY;
    if (options)
        drax_node_options_hash_optional_set(options, cli->given[RESTORE_SKIP_HASH]);
    for (size_t i = 1; error == 0 && i < cli->argument_count; i++)
        error = drax_node_options_set(options, names[i], cli->arguments[i]);
    if (error == 0 && cli->given[RESTORE_SKIP])
        error = drax_node_restore(options, file, cli->number[RESTORE_SKIP], &revision, detail,
                                  sizeof detail);
    else if (error == 0)
        error = drax_node_restore_by_clock(options, file, &revision, detail, sizeof detail);
    int code = work_end(&options, &progress, error, detail);
    if (code != EXIT_OK)
        return code;
    if (isatty(STDERR_FILENO)) /* programs read the new node's log, which says it as well */
        fputs("drax-cli: restored a new single-node cluster; let the other nodes join it with "
              "empty data directories. In drop-in mode, give them the whole "
              "--initial-cluster and --initial-cluster-state existing\n",
              stderr);
    return revision_print(cli, stdout, revision);
}

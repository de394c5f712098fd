/* backup.c: saves one snapshot per day, no matter how many machines run the command or how often.
 *
 *   check for today's backup -> lock -> check again -> save, verify, sync -> record -> prune
 *
 * Invariants
 *  1. The record names only a file that was complete and synced. If a process dies before it writes
 *     the record, the next run saves that day's backup.
 *  2. Only files that match this command's naming pattern are removed, and never the one that was
 *     just saved.
 */
#include "cli/drax-cli/commands/backup.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "cli/drax-cli/text/json.h"
#include "cli/survey/survey.h"

#define LOCK_KEY ".drax/backup-lock"
#define LOCK_TTL_MS 120000u
#define KEEP_DEFAULT 14u
#define SPARED_PERCENT 20u
#define DAY_S 86400
/* The time is in UTC, so that the names sort by age. */
#define NAME_FORMAT "drax-%Y-%m-%d-%H%M%S.snapshot"
#define NN "[0-9][0-9]"
#define NAME_PATTERN "drax-" NN NN "-" NN "-" NN "-" NN NN NN ".snapshot"

static int backup_run(cli_t *cli);

const command_t commands_backup[] = {
    {"backup",
     "DIR [--keep N]",
     "Saves today's backup, unless it already exists",
     "Run this from a timer on every node. One of the nodes saves the backup for the\n"
     "day (UTC), verifies it, and prints its file name. The command never writes into\n"
     "the last 20% of a disk. The location of the latest backup is stored in the "
     "key\n" BACKUP_RECORD ".\n"
     "\n"
     "  --keep N   number of backups to keep in DIR; older ones are removed\n"
     "             (default 14)\n",
     1,
     1,
     {{"keep", FLAG_NUMBER}},
     backup_run},
    {0}};

typedef struct backup {
    cli_t *cli;
    uint64_t keep;
    long long cluster;
    char folder[PATH_MAX];
} backup_t;

int backup_record_read(drax_t *drax, bool stale, json_t **out) {
    drax_options_t *options = drax_options_new();
    drax_result_t *result;
    size_t size;
    *out = NULL;
    if (!options)
        return DRAX_ERR_NO_MEMORY;
    drax_options_stale_set(options, stale);
    int error = drax_get(drax, BACKUP_RECORD, strlen(BACKUP_RECORD), options, &result);
    const char *value = drax_result_value(result, &size);
    *out = value ? json_loadb(value, size, 0, NULL) : NULL;
    drax_result_destroy(&result);
    drax_options_destroy(&options);
    return error == DRAX_ERR_KEY_NOT_FOUND ? 0 : error;
}

static int record_write(const backup_t *self, time_t now, const char *file, uint64_t revision) {
    char host[HOST_NAME_MAX + 1] = "";
    (void) gethostname(host, sizeof host - 1);
    json_t *record = json_pack("{s:I,s:s,s:o,s:I,s:I}", "time", (json_int_t) now, "host", host,
                               "file", json_from_bytes(file, strlen(file)), "cluster",
                               self->cluster, "revision", (json_int_t) revision);
    char *text = json_dumps(record, 0);
    int error = text ? drax_put(self->cli->drax, BACKUP_RECORD, strlen(BACKUP_RECORD), text,
                                strlen(text), NULL, NULL)
                     : DRAX_ERR_NO_MEMORY;
    if (error == 0)
        puts(self->cli->output == OUTPUT_JSON ? text : file);
    free(text);
    json_decref(record);
    return error ? cli_call_fail(self->cli, error) : EXIT_OK;
}

/* Whether today's backup is still needed. If not, or after an error, prints the reason and sets
 * `*code` to the exit code. */
static bool backup_due(const backup_t *self, int *code) {
    json_t *record;
    int error = backup_record_read(self->cli->drax, false, &record);
    bool made = survey_number(record, "cluster") == self->cluster &&
                survey_number(record, "time") / DAY_S == time(NULL) / DAY_S;
    if (error != 0)
        *code = cli_call_fail(self->cli, error);
    else if (made)
        *code = cli_fail(EXIT_OK, "today's backup already exists: %s on %s",
                         survey_text(record, "file"), survey_text(record, "host"));
    json_decref(record);
    return error == 0 && !made;
}

/* Removes the files that match `pattern`, except `spared` and the newest `keep` others. */
static int files_prune(const backup_t *self, const char *pattern, const char *spared,
                       uint64_t keep) {
    struct dirent **entries;
    int count = scandir(self->folder, &entries, NULL, versionsort), code = EXIT_OK;
    if (count < 0)
        return cli_fail(EXIT_IO, "%s: %s", self->folder, strerror(errno));
    for (uint64_t seen = 0; count-- > 0; free(entries[count])) {
        char path[PATH_MAX + NAME_MAX + 2];
        const char *name = entries[count]->d_name;
        if (fnmatch(pattern, name, 0) != 0 || strcmp(name, spared) == 0 || ++seen <= keep)
            continue;
        snprintf(path, sizeof path, "%s/%s", self->folder, name);
        if (unlink(path) != 0)
            code = cli_fail(EXIT_IO, "cannot remove %s: %s", path, strerror(errno));
    }
    free(entries);
    return code;
}

static int backup_make(const backup_t *self) {
    assert(self->keep >= 1);
    char name[64], file[PATH_MAX + sizeof name];
    uint64_t revision;
    time_t now = time(NULL);
    (void) strftime(name, sizeof name, NAME_FORMAT, gmtime(&now));
    snprintf(file, sizeof file, "%s/%s", self->folder, name);
    (void) files_prune(self, NAME_PATTERN ".part", "", 0); /* left by runs that died */
    mode_t mask = umask(0077);
    int code = cli_snapshot_save(self->cli, file, SPARED_PERCENT, &revision);
    (void) umask(mask);
    if (code == EXIT_OK)
        code = record_write(self, now, file, revision);
    return code == EXIT_OK ? files_prune(self, NAME_PATTERN, name, self->keep - 1) : code;
}

static int backup_lock_and_make(const backup_t *self) {
    drax_lock_t *lock;
    int code = EXIT_OK;
    int error =
        drax_lock_new(self->cli->drax, LOCK_KEY, strlen(LOCK_KEY), LOCK_TTL_MS, NULL, 0, &lock);
    if (error == 0)
        error = drax_lock_take(lock, 0);
    if (error == DRAX_ERR_CANNOT_LOCK)
        code = cli_fail(EXIT_OK, "another process is saving today's backup");
    else if (error != 0)
        code = cli_call_fail(self->cli, error);
    else if (backup_due(self, &code))
        code = backup_make(self);
    if (error == 0)
        (void) drax_lock_release(lock); /* if this fails, the lock expires */
    drax_lock_destroy(&lock);
    return code;
}

static int backup_run(cli_t *cli) {
    backup_t self = {.cli = cli, .keep = cli->given[0] ? cli->number[0] : KEEP_DEFAULT};
    const char *folder = cli->arguments[0];
    json_t *status;
    if (self.keep == 0)
        return cli_fail(EXIT_USAGE, "--keep must be at least 1");
    if ((mkdir(folder, 0700) != 0 && errno != EEXIST) || !realpath(folder, self.folder))
        return cli_fail(EXIT_IO, "%s: %s", folder, strerror(errno));
    int code = EXIT_OK, error = survey_status(cli->drax, &status);
    if (error != 0)
        return cli_call_fail(cli, error);
    self.cluster = survey_number(status, "cluster");
    bool unused =
        !survey_number(status, "revision") && json_array_size(survey_field(status, "members")) == 1;
    json_decref(status);
    if (unused) /* write nothing, because only an unused node can still join another cluster */
        return cli_fail(EXIT_OK,
                        "there is nothing to back up, because no key has been written yet");
    return backup_due(&self, &code) ? backup_lock_and_make(&self) : code;
}

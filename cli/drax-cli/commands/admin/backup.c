/* backup.c: saves one snapshot per day, no matter how many machines run the command or how often.
 *
 *   check for today's backup -> lock -> check again -> note the attempt -> save, verify, sync
 *   -> record -> prune
 *
 * Invariants
 *  1. The record names only a file that was complete and synced. If a process dies before it writes
 *     the record, the next run saves that day's backup.
 *  2. Only files that match this command's naming pattern are removed, and never the one that was
 *     just saved.
 *  3. Nothing that an untrusted user writes to the keys of backups.h prevents a day's backup, or
 *     displaces the backups of earlier days.
 */
#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/text/json.h"
#include "cli/status/backups.h"
#include "cli/status/collector.h"

#define LOCK_TTL_MS 120000u
#define KEEP_DEFAULT 14u
#define SPARED_PERCENT 20u
#define DAY_S 86400
/* The time is in UTC, so that the names sort by age. */
#define NAME_FORMAT "drax-%Y-%m-%d-%H%M%S.snapshot"
#define NAME_DAY_BYTES (sizeof "drax-2000-01-01" - 1)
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
     "key\n" BACKUP_RECORD ". drax-cli doctor and the metrics report a backup that fails.\n"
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
    backups_t notes;
    char host[HOST_NAME_MAX + 1];
    char folder[PATH_MAX];
} backup_t;

/* ---- the files ---- */

static int is_backup(const struct dirent *entry) {
    return fnmatch(NAME_PATTERN, entry->d_name, 0) == 0;
}

static int is_unfinished(const struct dirent *entry) {
    return fnmatch(NAME_PATTERN "*.part", entry->d_name, 0) == 0;
}

typedef struct listing {
    struct dirent **entries; /* oldest first */
    int count;               /* negative after an error, with errno */
} listing_t;

static listing_t listing_read(const backup_t *self, int (*filter)(const struct dirent *)) {
    listing_t listing = {0};
    listing.count = scandir(self->folder, &listing.entries, filter, alphasort);
    return listing;
}

static void listing_free(listing_t *self) {
    for (int i = 0; i < self->count; i++)
        free(self->entries[i]);
    free(self->entries);
}

static void name_format(char out[NAME_MAX], time_t at) {
    (void) strftime(out, NAME_MAX, NAME_FORMAT, gmtime(&at));
}

static bool same_day(const char *name, const char *other) {
    return strncmp(name, other, NAME_DAY_BYTES) == 0;
}

static bool folder_has_today(const backup_t *self) {
    char name[NAME_MAX];
    bool found = false;
    listing_t files = listing_read(self, is_backup);
    name_format(name, time(NULL));
    for (int i = 0; i < files.count; i++)
        found = found || same_day(files.entries[i]->d_name, name);
    listing_free(&files);
    return found;
}

typedef struct path {
    char text[PATH_MAX + NAME_MAX + 2];
} path_t;

static path_t path_of(const backup_t *self, const char *name) {
    path_t path;
    snprintf(path.text, sizeof path.text, "%s/%s", self->folder, name);
    return path;
}

static int file_remove(const char *path) {
    if (unlink(path) == 0 || errno == ENOENT)
        return EXIT_OK;
    return cli_fail(EXIT_IO, "cannot remove %s: %s", path, strerror(errno));
}

/* Removes what was left by runs that died. A run that is alive holds a lock on its file. */
static void unfinished_remove(const backup_t *self) {
    listing_t files = listing_read(self, is_unfinished);
    for (int i = 0; i < files.count; i++) {
        path_t path = path_of(self, files.entries[i]->d_name);
        int fd = open(path.text, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
        if (fd < 0 || flock(fd, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK)
            (void) file_remove(path.text);
        if (fd >= 0)
            (void) close(fd);
    }
    listing_free(&files);
}

/* Removes the oldest backups beyond --keep, except `spared`. Backups that are not the first of
 * their day go before all others, so that repeated backups cannot displace earlier days. */
static int backups_prune(const backup_t *self, const char *spared) {
    listing_t files = listing_read(self, is_backup);
    if (files.count < 0)
        return cli_fail(EXIT_IO, "%s: %s", self->folder, strerror(errno));
    int code = EXIT_OK;
    uint64_t left = (uint64_t) files.count;
    for (int pass = 0; pass < 2; pass++) {
        for (int i = 0; i < files.count && left > self->keep; i++) {
            const char *name = files.entries[i]->d_name;
            bool repeated = i > 0 && same_day(name, files.entries[i - 1]->d_name);
            if (repeated != (pass == 0) || strcmp(name, spared) == 0)
                continue;
            assert(is_backup(files.entries[i]));
            left--;
            code = file_remove(path_of(self, name).text) == EXIT_OK ? code : EXIT_IO;
        }
    }
    listing_free(&files);
    return code;
}

/* ---- the keys ---- */

/* The text of a note with the number `name`, which is left out if NULL. NULL: out of memory. */
static char *note_format(const backup_t *self, time_t at, const char *file, const char *name,
                         json_int_t number) {
    json_t *note = json_pack("{s:I,s:o,s:o,s:I}", "time", (json_int_t) at, "host",
                             json_from_bytes(self->host, strlen(self->host)), "file",
                             json_from_bytes(file, strlen(file)), "cluster", self->cluster);
    bool whole = note && (!name || json_object_set_new(note, name, json_integer(number)) == 0);
    char *text = whole ? json_dumps(note, 0) : NULL;
    json_decref(note);
    return text;
}

static int note_put(const backup_t *self, const char *key, const char *text) {
    return text ? drax_put(self->cli->drax, key, strlen(key), text, strlen(text), NULL, NULL)
                : DRAX_ERR_NO_MEMORY;
}

/* Notes that an attempt has failed with `code`, or with EXIT_OK that it begins. The backup does not
 * depend on this note, so an error is ignored. */
static void attempt_note(const backup_t *self, time_t began, int code) {
    char *text = note_format(self, began, self->folder, code ? "exit" : NULL, code);
    (void) note_put(self, BACKUP_ATTEMPT, text);
    free(text);
}

static void attempt_clear(const backup_t *self) {
    (void) drax_delete(self->cli->drax, BACKUP_ATTEMPT, strlen(BACKUP_ATTEMPT), NULL, NULL);
}

static int record_write(const backup_t *self, time_t now, const char *file, uint64_t revision) {
    char *text = note_format(self, now, file, "revision", (json_int_t) revision);
    int error = note_put(self, BACKUP_RECORD, text), code = EXIT_OK;
    if (error == 0) {
        puts(self->cli->output == OUTPUT_JSON ? text : file);
        attempt_clear(self);
    } else {
        code = cli_call_fail(self->cli, error);
        (void) cli_fail(code, "%s was saved, but the key " BACKUP_RECORD " could not be written",
                        file);
    }
    free(text);
    return code;
}

/* Whether today's backup is still needed. If not, or after an error, prints the reason and sets
 * `*code` to the exit code. A record whose writer is unknown needs a file here to confirm it. */
static bool backup_due(backup_t *self, int *code) {
    const backup_note_t *record = &self->notes.record, *attempt = &self->notes.attempt;
    time_t now = time(NULL);
    int error = backups_read(&self->notes, self->cli->drax, self->cluster, now, false);
    if (error != 0) {
        *code = cli_call_fail(self->cli, error);
        return false;
    }
    if (!backup_note_valid(record) || record->time_s / DAY_S != now / DAY_S ||
        (record->writer != BACKUP_WRITER_TRUSTED && !folder_has_today(self)))
        return true;
    if (attempt->exit_code && strcmp(attempt->host, self->host) == 0)
        attempt_clear(self); /* this machine works again */
    *code =
        cli_fail(EXIT_OK, "today's backup already exists: %s on %s", record->file, record->host);
    return false;
}

/* Whether the lock is held by another run of this command. */
static bool lock_holder_trusted(const backup_t *self) {
    drax_t *drax = self->cli->drax;
    drax_result_t *lock;
    bool trusted =
        drax_get(drax, BACKUP_LOCK, strlen(BACKUP_LOCK), NULL, &lock) == 0 &&
        drax_result_ttl_ms(lock) <= UINT64_C(2) * LOCK_TTL_MS &&
        backup_writer_find(drax, BACKUP_LOCK, drax_result_index(lock)) == BACKUP_WRITER_TRUSTED;
    drax_result_destroy(&lock);
    return trusted;
}

/* ---- the command ---- */

static int backup_make(const backup_t *self) {
    assert(self->keep >= 1);
    char name[NAME_MAX];
    uint64_t revision;
    time_t now = time(NULL);
    name_format(name, now);
    const path_t file = path_of(self, name);
    unfinished_remove(self);
    /* An earlier attempt stays, so that a failure is reported until a backup succeeds. */
    if (!backup_note_valid(&self->notes.attempt) ||
        self->notes.attempt.index < self->notes.record.index)
        attempt_note(self, now, EXIT_OK);
    int code = cli_snapshot_save(self->cli, file.text, SPARED_PERCENT, &revision);
    if (code != EXIT_OK)
        return code;
    code = record_write(self, now, file.text, revision);
    int pruned = backups_prune(self, name);
    return code == EXIT_OK ? pruned : code;
}

static int backup_lock_and_make(backup_t *self) {
    drax_lock_t *lock;
    int code = EXIT_OK;
    int error = drax_lock_new(self->cli->drax, BACKUP_LOCK, strlen(BACKUP_LOCK), LOCK_TTL_MS, NULL,
                              0, &lock);
    if (error == 0)
        error = drax_lock_take(lock, 0);
    /* The lock only avoids duplicate work, so no failure to get it prevents the backup. */
    if (error == DRAX_ERR_CANNOT_LOCK && lock_holder_trusted(self))
        code = cli_fail(EXIT_OK, "another process is saving today's backup");
    else if (backup_due(self, &code))
        code = backup_make(self);
    if (error == 0)
        (void) drax_lock_release(lock); /* if this fails, the lock expires */
    drax_lock_destroy(&lock);
    return code;
}

/* Sets `folder`, to the name as it was given if that cannot be resolved. */
static int folder_open(backup_t *self, const char *folder) {
    if ((mkdir(folder, 0700) == 0 || errno == EEXIST) && realpath(folder, self->folder))
        return EXIT_OK;
    int code = cli_fail(EXIT_IO, "%s: %s", folder, strerror(errno));
    snprintf(self->folder, sizeof self->folder, "%s", folder);
    return code;
}

static int backup_run(cli_t *cli) {
    backup_t self = {.cli = cli, .keep = cli->given[0] ? cli->number[0] : KEEP_DEFAULT};
    time_t began = time(NULL);
    json_t *status;
    if (self.keep == 0)
        return cli_fail(EXIT_USAGE, "--keep must be at least 1");
    (void) gethostname(self.host, sizeof self.host - 1);
    int code = folder_open(&self, cli->arguments[0]), error = status_read(cli->drax, &status);
    if (error != 0)
        return code == EXIT_OK ? cli_call_fail(cli, error) : code;
    self.cluster = json_number_at(status, "cluster");
    bool unused =
        !json_number_at(status, "revision") && json_array_size(json_at(status, "members")) == 1;
    json_decref(status);
    if (unused) /* write nothing, because only an unused node can still join another cluster */
        return code != EXIT_OK
                   ? code
                   : cli_fail(EXIT_OK,
                              "there is nothing to back up, because no key has been written yet");
    if (code == EXIT_OK && backup_due(&self, &code))
        code = backup_lock_and_make(&self);
    if (code != EXIT_OK)
        attempt_note(&self, began, code);
    return code;
}

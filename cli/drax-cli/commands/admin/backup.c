/* backup.c: saves one snapshot per day, no matter how many machines run the command or how often.
 *
 *   check for today's backup -> lock -> check again -> note the attempt -> save, verify, sync
 *   -> copy -> record -> copy older files -> prune
 *
 * To copy a file is to pass it to the operator's COMMAND. An empty FILE.copied marks its success.
 * Until then, an empty FILE.uncopied tells the runs without a COMMAND that the file is waiting.
 *
 * Invariants
 *  1. The record names only a file that was complete, synced and, with a COMMAND, copied. If a
 *     process dies before it writes the record, the next run makes that day's backup.
 *  2. Only backups with this cluster's id in their name are removed, and never today's. A run with
 *     a COMMAND removes no backup that has not been copied, and no run removes one that is waiting
 *     for its copy.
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

#include "broker/base/clock.h"
#include "broker/base/minmax.h"
#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/admin/backup_copy.h"
#include "cli/drax-cli/default_node.h"
#include "cli/drax-cli/text/json.h"
#include "cli/status/backups.h"
#include "cli/status/collector.h"
#include "drax_node.h"

#define LOCK_TTL_MS 120000u
#define KEEP_DEFAULT 14u
#define COPY_TIMEOUT_DEFAULT_MS 1800000u /* less than TimeoutStartSec in drax-backup.service */
#define SPARED_PERCENT 20u
#define DAY_S 86400
/* The time is in UTC, so that the names sort by age. The cluster's id follows it, except in the
 * backups of releases up to 0.9.0. */
#define NAME_FORMAT "drax-%Y-%m-%d-%H%M%S"
#define NAME_TIME_BYTES (sizeof "drax-2000-01-01-000000" - 1)
#define NAME_END_FORMAT "-%lld.snapshot"
#define NAME_DAY_BYTES (sizeof "drax-2000-01-01" - 1)
#define NN "[0-9][0-9]"
#define NAME_PATTERN "drax-" NN NN "-" NN "-" NN "-" NN NN NN "*.snapshot"
#define MARK_COPIED ".copied"
#define MARK_WAITING ".uncopied"

enum { OPTION_KEEP, OPTION_COPY_TIMEOUT };

static int backup_run(cli_t *cli);

const command_t commands_backup[] = {
    {"backup",
     "DIR [--keep N] [--copy-timeout DURATION] [-- COMMAND...]",
     "Saves today's backup, unless it already exists",
     "Run this from a timer on every node. One of the nodes saves the backup for the\n"
     "day (UTC), verifies it, and prints its file name. The command never writes into\n"
     "the last 20% of a disk. The location of the latest backup is stored in the "
     "key\n" BACKUP_RECORD ". drax-cli doctor and the metrics report a backup that fails.\n"
     "\n"
     "COMMAND copies a backup to another place, for example: -- scp {} vault:drax/\n"
     "It runs without a shell. The file's path replaces the argument {}, or else is\n"
     "appended. If COMMAND fails, the backup fails with exit code 74. Every run copies\n"
     "the backups in DIR that have not been copied yet, and removes none of those.\n"
     "\n"
     "  --keep N                  number of this cluster's backups to keep in DIR;\n"
     "                            older ones are removed (default 14)\n"
     "  --copy-timeout DURATION   time limit for all copies of one run (default 30m)\n",
     1,
     SIZE_MAX,
     {[OPTION_KEEP] = {"keep", FLAG_NUMBER},
      [OPTION_COPY_TIMEOUT] = {"copy-timeout", FLAG_DURATION}},
     backup_run},
    {0}};

typedef struct backup {
    cli_t *cli;
    uint64_t keep;
    const char *const *command; /* NULL: none */
    uint64_t copy_left_ms;
    long long cluster; /* 0 if nothing may be written to it */
    backups_t notes;
    char today[NAME_MAX + 1]; /* the name of today's newest backup in `folder`, or empty */
    /* What has happened in this run: */
    bool saved, copied, copy_failed;
    bool yielded; /* to another process, which holds the lock */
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

static int is_mark(const struct dirent *entry) {
    return fnmatch(NAME_PATTERN MARK_COPIED, entry->d_name, 0) == 0 ||
           fnmatch(NAME_PATTERN MARK_WAITING, entry->d_name, 0) == 0;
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

static void name_format(const backup_t *self, char out[NAME_MAX], time_t at) {
    size_t size = strftime(out, NAME_MAX, NAME_FORMAT, gmtime(&at));
    snprintf(out + size, NAME_MAX - size, NAME_END_FORMAT, self->cluster);
}

/* The backups of this cluster. Others may share the folder. */
static listing_t own_read(const backup_t *self) {
    char own[NAME_MAX];
    name_format(self, own, 0);
    listing_t files = listing_read(self, is_backup);
    int kept = 0;
    for (int i = 0; i < files.count; i++) {
        if (strcmp(files.entries[i]->d_name + NAME_TIME_BYTES, own + NAME_TIME_BYTES) == 0)
            files.entries[kept++] = files.entries[i];
        else
            free(files.entries[i]);
    }
    files.count = files.count < 0 ? files.count : kept;
    return files;
}

static bool same_day(const char *name, const char *other) {
    return strncmp(name, other, NAME_DAY_BYTES) == 0;
}

static void today_find(backup_t *self) {
    char name[NAME_MAX];
    listing_t files = own_read(self);
    name_format(self, name, time(NULL));
    self->today[0] = '\0';
    for (int i = 0; i < files.count; i++)
        if (same_day(files.entries[i]->d_name, name))
            snprintf(self->today, sizeof self->today, "%s", files.entries[i]->d_name);
    listing_free(&files);
}

typedef struct path {
    char text[PATH_MAX + NAME_MAX + 1 + sizeof MARK_WAITING];
} path_t;

static path_t path_of(const backup_t *self, const char *name) {
    path_t path;
    snprintf(path.text, sizeof path.text, "%s/%s", self->folder, name);
    return path;
}

static path_t mark_of(const backup_t *self, const char *name, const char *suffix) {
    path_t path;
    snprintf(path.text, sizeof path.text, "%s/%s%s", self->folder, name, suffix);
    return path;
}

static bool copy_due(const backup_t *self, const char *name) {
    return self->command && access(mark_of(self, name, MARK_COPIED).text, F_OK) != 0;
}

static bool mark_write(const char *path) {
    int fd = open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd >= 0)
        (void) close(fd);
    return fd >= 0;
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

/* Removes the marks of backups that no longer exist. */
static void marks_prune(const backup_t *self) {
    listing_t marks = listing_read(self, is_mark);
    for (int i = 0; i < marks.count; i++) {
        path_t mark = path_of(self, marks.entries[i]->d_name), file = mark;
        bool copied = fnmatch("*" MARK_COPIED, mark.text, 0) == 0;
        file.text[strlen(file.text) - strlen(copied ? MARK_COPIED : MARK_WAITING)] = '\0';
        if (access(file.text, F_OK) != 0 && errno == ENOENT)
            (void) file_remove(mark.text);
    }
    listing_free(&marks);
}

/* Removes the oldest backups beyond --keep. Backups that are not the first of their day go before
 * all others, so that repeated backups cannot displace earlier days. */
static int backups_prune(const backup_t *self) {
    listing_t files = own_read(self);
    if (files.count < 0)
        return cli_fail(EXIT_IO, "%s: %s", self->folder, strerror(errno));
    int code = EXIT_OK;
    uint64_t left = (uint64_t) files.count;
    for (int pass = 0; pass < 2; pass++) {
        for (int i = 0; i < files.count && left > self->keep; i++) {
            const char *name = files.entries[i]->d_name;
            bool repeated = i > 0 && same_day(name, files.entries[i - 1]->d_name);
            if (repeated != (pass == 0) || strcmp(name, self->today) == 0 || copy_due(self, name))
                continue;
            assert(is_backup(files.entries[i]));
            left--; /* also for a waiting file, which must not displace a newer backup */
            if (!self->command && access(mark_of(self, name, MARK_WAITING).text, F_OK) == 0)
                continue;
            code = file_remove(path_of(self, name).text) == EXIT_OK ? code : EXIT_IO;
        }
    }
    listing_free(&files);
    marks_prune(self);
    return code;
}

/* ---- copying ---- */

/* An error is ignored, because a full disk must not prevent the copy. */
static void waiting_mark(const backup_t *self) {
    listing_t files = listing_read(self, is_backup);
    for (int i = 0; i < files.count; i++)
        if (copy_due(self, files.entries[i]->d_name))
            (void) mark_write(mark_of(self, files.entries[i]->d_name, MARK_WAITING).text);
    listing_free(&files);
}

static int file_copy(backup_t *self, const char *name) {
    waiting_mark(self);
    const uint64_t deadline_ms = clock_now_ms() + self->copy_left_ms;
    int code = backup_copy(self->cli->drax, self->command, path_of(self, name).text, deadline_ms);
    const uint64_t now_ms = clock_now_ms();
    self->copy_left_ms = deadline_ms > now_ms ? deadline_ms - now_ms : 0;
    self->copy_failed = code != EXIT_OK;
    if (self->copy_failed)
        return code;
    self->copied = true;
    (void) unlink(mark_of(self, name, MARK_WAITING).text);
    /* The mark is not synced, because without it the file is only copied again. */
    const path_t mark = mark_of(self, name, MARK_COPIED);
    if (!mark_write(mark.text))
        return cli_fail(EXIT_IO, "cannot write %s: %s", mark.text, strerror(errno));
    return EXIT_OK;
}

/* Copies what is left from earlier runs, newest first, until a copy fails. */
static int backlog_copy(backup_t *self) {
    listing_t files = listing_read(self, is_backup);
    int code = EXIT_OK;
    for (int i = files.count - 1; i >= 0 && code == EXIT_OK; i--) {
        const char *name = files.entries[i]->d_name;
        const path_t file = path_of(self, name);
        if (!copy_due(self, name))
            continue;
        if (access(file.text, R_OK) == 0)
            code = file_copy(self, name);
        else /* for example, root has saved it */
            cli_fail(EXIT_OK, "warning: cannot copy %s: %s", file.text, strerror(errno));
    }
    listing_free(&files);
    return code;
}

/* ---- the keys ---- */

/* The text of a note with the number `name`, which is left out if NULL. NULL: out of memory. */
static char *note_format(const backup_t *self, time_t at, const char *file, const char *name,
                         json_int_t number, bool copy) {
    json_t *note = json_pack("{s:I,s:o,s:o,s:I,s:o*}", "time", (json_int_t) at, "host",
                             json_from_bytes(self->host, strlen(self->host)), "file",
                             json_from_bytes(file, strlen(file)), "cluster", self->cluster, "copy",
                             copy ? json_true() : NULL);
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
    char *text =
        note_format(self, began, self->folder, code ? "exit" : NULL, code, self->copy_failed);
    (void) note_put(self, BACKUP_ATTEMPT, text);
    free(text);
}

static void attempt_clear(const backup_t *self) {
    (void) drax_delete(self->cli->drax, BACKUP_ATTEMPT, strlen(BACKUP_ATTEMPT), NULL, NULL);
}

static int record_write(const backup_t *self, time_t now, const char *file, uint64_t revision) {
    char *text = note_format(self, now, file, "revision", (json_int_t) revision, self->copied);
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
 * `*code` to the exit code. A record whose writer is unknown needs a file here to confirm it, and
 * with a COMMAND, only a backup that was copied counts. */
static bool backup_due(backup_t *self, int *code) {
    const backup_note_t *record = &self->notes.record;
    time_t now = time(NULL);
    int error = backups_read(&self->notes, self->cli->drax, self->cluster, now, false);
    if (error != 0) {
        *code = cli_call_fail(self->cli, error);
        return false;
    }
    today_find(self);
    if (!backup_note_valid(record) || record->time_s / DAY_S != now / DAY_S ||
        (record->writer != BACKUP_WRITER_TRUSTED && !self->today[0]) ||
        (self->command && !record->copy))
        return true;
    *code = cli_fail(EXIT_OK,
                     "today's backup already exists: %s on %s; nothing was saved. To save the "
                     "current data, use snapshot save FILE",
                     record->file, record->host);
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

/* Whether an earlier run has saved today's backup of this cluster, but has not copied it. Using
 * that file again keeps a failing COMMAND from adding a file to the disk every hour. */
static bool today_reuse(const backup_t *self, time_t *at, uint64_t *revision) {
    drax_node_snapshot_t info;
    uint64_t cluster;
    struct tm parts = {0};
    if (!self->today[0] || !copy_due(self, self->today) ||
        !strptime(self->today, NAME_FORMAT, &parts) || timegm(&parts) > *at ||
        drax_node_snapshot_info(path_of(self, self->today).text, &info, &cluster, NULL, 0) != 0)
        return false;
    *at = timegm(&parts);
    *revision = info.revision;
    return true;
}

static int today_save(backup_t *self, time_t now, uint64_t *revision) {
    char name[NAME_MAX];
    name_format(self, name, now);
    (void) unlink(mark_of(self, name, MARK_COPIED).text); /* of a backup from the same second */
    int code = cli_snapshot_save(self->cli, path_of(self, name).text, SPARED_PERCENT, revision);
    self->saved = code == EXIT_OK;
    if (self->saved)
        snprintf(self->today, sizeof self->today, "%s", name);
    return code;
}

static int backup_make(backup_t *self) {
    uint64_t revision;
    time_t at = time(NULL);
    unfinished_remove(self);
    /* An earlier attempt stays, so that a failure is reported until a backup succeeds. */
    if (!backup_note_valid(&self->notes.attempt) ||
        self->notes.attempt.index < self->notes.record.index)
        attempt_note(self, at, EXIT_OK);
    int code = today_reuse(self, &at, &revision) ? EXIT_OK : today_save(self, at, &revision);
    if (code == EXIT_OK && self->command)
        code = file_copy(self, self->today);
    return code == EXIT_OK ? record_write(self, at, path_of(self, self->today).text, revision)
                           : code;
}

static int backup_lock_and_make(backup_t *self) {
    drax_lock_t *lock;
    int code = EXIT_OK;
    int error = drax_lock_new(self->cli->drax, BACKUP_LOCK, strlen(BACKUP_LOCK), LOCK_TTL_MS, NULL,
                              0, &lock);
    if (error == 0)
        error = drax_lock_take(lock, 0);
    /* The lock only avoids duplicate work, so no failure to get it prevents the backup. */
    self->yielded = error == DRAX_ERR_CANNOT_LOCK && lock_holder_trusted(self);
    if (self->yielded)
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

/* Whether the cluster has never had a key. An etcd client raises the revision to 1 just by making a
 * call, even if it is refused. `revision` is the node's, which may be behind. */
static int never_written(drax_t *drax, long long revision, bool *out) {
    drax_result_t *keys;
    *out = revision == 0;
    if (revision > 1)
        return 0;
    int error = drax_range(drax, "", 0, "", 0, NULL, &keys);
    if (error == 0)
        *out = drax_result_revision(keys) <= 1 && drax_result_pair_count(keys) == 0;
    drax_result_destroy(&keys);
    return error == DRAX_ERR_PERMISSION_DENIED ? 0 : error; /* the user may only take backups */
}

/* Sets `cluster`, or prints why there can be no backup now. */
static int cluster_find(backup_t *self) {
    json_t *status;
    int error = status_read(self->cli->drax, &status);
    if (error != 0)
        return cli_call_fail(self->cli, error);
    long long cluster = json_number_at(status, "cluster");
    long long revision = json_number_at(status, "revision");
    int code = EXIT_OK;
    if (status_lacks_ids(status))
        code = cli_fail(EXIT_UNAVAILABLE, "%s", status_lacks_ids_reason(status));
    json_decref(status);
    if (code != EXIT_OK)
        return code;
    if (!cluster)
        return cli_fail(EXIT_OK, "there is nothing to back up, because the node is in no cluster");
    bool empty;
    error = never_written(self->cli->drax, revision, &empty);
    if (error != 0)
        return cli_call_fail(self->cli, error);
    /* New machines that wait for a restore must not make the newest backup. And a node can join
     * another cluster only if nothing has been written to it. */
    if (empty)
        return cli_fail(EXIT_OK,
                        "there is nothing to back up, because no key has been written yet%s",
                        default_node_chosen(self->cli) ? DROP_IN_ADVICE : "");
    self->cluster = cluster;
    return EXIT_OK;
}

static int first_failure(int code, int next) {
    return code != EXIT_OK ? code : next;
}

/* Also follows a failure to save, because the cluster may be gone, or the disk may be full of
 * backups that wait for their copy. */
static int folder_finish(backup_t *self) {
    assert(self->keep >= 1);
    int code = self->command && !self->copy_failed && !self->yielded ? backlog_copy(self) : EXIT_OK;
    return self->saved || self->copied ? first_failure(code, backups_prune(self)) : code;
}

static void outcome_note(const backup_t *self, time_t began, int code) {
    const backup_note_t *attempt = &self->notes.attempt;
    /* A pod has a new host name in every run, so a copy that succeeds also counts as a recovery. */
    bool recovered = strcmp(attempt->host, self->host) == 0 || (attempt->copy && self->copied);
    if (code != EXIT_OK)
        attempt_note(self, began, code);
    else if (attempt->exit_code && recovered && !self->yielded)
        attempt_clear(self);
}

static int arguments_take(backup_t *self) {
    const cli_t *cli = self->cli;
    bool timed = cli->given[OPTION_COPY_TIMEOUT];
    self->keep = cli->given[OPTION_KEEP] ? cli->number[OPTION_KEEP] : KEEP_DEFAULT;
    self->command = cli->argument_count > 1 ? cli->arguments + 1 : NULL;
    self->copy_left_ms =
        timed ? MIN_OF(cli->number[OPTION_COPY_TIMEOUT], INT64_MAX) : COPY_TIMEOUT_DEFAULT_MS;
    if (self->keep == 0)
        return cli_fail(EXIT_USAGE, "--keep must be at least 1");
    if (self->command && (!cli->dashes || cli->before_dashes != 1))
        return cli_fail(EXIT_USAGE, "too many arguments; a COMMAND goes after DIR and --");
    /* For example, a script has expanded a variable that is not set. */
    if (!self->command && (timed || (cli->dashes && cli->before_dashes == 1)))
        return cli_fail(EXIT_USAGE, "the COMMAND that copies the backup is missing after --");
    return EXIT_OK;
}

static int backup_run(cli_t *cli) {
    backup_t self = {.cli = cli};
    time_t began = time(NULL);
    int code = arguments_take(&self);
    if (code != EXIT_OK)
        return code;
    (void) gethostname(self.host, sizeof self.host - 1);
    int opened = folder_open(&self, cli->arguments[0]);
    code = first_failure(opened, cluster_find(&self));
    today_find(&self);
    if (code == EXIT_OK && self.cluster && backup_due(&self, &code))
        code = backup_lock_and_make(&self);
    if (opened == EXIT_OK)
        code = first_failure(code, folder_finish(&self));
    if (self.cluster)
        outcome_note(&self, began, code);
    return code;
}

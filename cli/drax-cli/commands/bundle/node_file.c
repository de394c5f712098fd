/* node_file.c: see node_file.h. */
#include "cli/drax-cli/commands/bundle/node_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <regex.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/access/cert.h"
#include "cli/drax-cli/text/json.h"

#define FORMAT_NAME "drax-bundle"
#define FORMAT_VERSION 1
#define FILE_MAX_BYTES (1 << 20)
#define BACKUP_PREFIX "backup."
#define BACKUP_VARIABLES BACKUP_PREFIX "env"
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

static const struct {
    const char *name;
    readers_t readers;
} required[] = {{FILE_SETTINGS, READERS_ALL},
                {FILE_SECRETS, READERS_SERVICE},
                {FILE_CA, READERS_ALL},
                {FILE_CERTIFICATE, READERS_ALL},
                {FILE_PRIVATE_KEY, READERS_SERVICE}};

path_t path_join(const char *directory, const char *name) {
    path_t path;
    snprintf(path.text, sizeof path.text, "%.*s/%.*s", PATH_MAX, directory, NAME_MAX, name);
    return path;
}

static bool is_for_backups(const char *name) {
    return strncmp(name, BACKUP_PREFIX, strlen(BACKUP_PREFIX)) == 0 &&
           !name[strspn(name, NAME_CHARACTERS)] && strlen(name) <= NAME_MAX / 2;
}

readers_t node_file_readers(const char *name) {
    for (size_t i = 0; i < sizeof required / sizeof *required; i++)
        if (strcmp(name, required[i].name) == 0)
            return required[i].readers;
    if (!is_for_backups(name))
        return READERS_UNKNOWN;
    /* systemd reads this one. The others are for the command that it names. */
    return strcmp(name, BACKUP_VARIABLES) == 0 ? READERS_ROOT : READERS_SERVICE;
}

static json_t *descriptor_read(int fd) {
    struct stat status;
    if (fstat(fd, &status) != 0)
        return NULL;
    if (!S_ISREG(status.st_mode) || status.st_size > FILE_MAX_BYTES) {
        errno = S_ISDIR(status.st_mode) ? EISDIR : S_ISREG(status.st_mode) ? EFBIG : EINVAL;
        return NULL;
    }
    size_t size = (size_t) status.st_size;
    char *bytes = malloc(size + 1);
    ssize_t got = bytes ? read(fd, bytes, size + 1) : -1;
    json_t *contents = got == status.st_size ? json_from_bytes(bytes, size) : NULL;
    int error = got < 0 ? errno : EIO;
    free(bytes);
    errno = error;
    return contents;
}

json_t *node_file_bytes_read(const char *path) {
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return NULL;
    json_t *contents = descriptor_read(fd);
    int error = errno;
    (void) close(fd);
    errno = error;
    return contents;
}

/* ---- packing ---- */

static int file_add(json_t *files, const char *name, const char *directory, const char *source) {
    const path_t path = path_join(directory, source);
    json_t *contents = node_file_bytes_read(path.text);
    if (!contents)
        return cli_fail(EXIT_IO, "cannot read %s: %s", path.text, strerror(errno));
    json_object_set_new(files, name, contents);
    return EXIT_OK;
}

static int entry_is_for_backups(const struct dirent *entry) {
    return is_for_backups(entry->d_name);
}

static int backup_files_add(json_t *files, const char *directory) {
    struct dirent **entries;
    int code = EXIT_OK, count = scandir(directory, &entries, entry_is_for_backups, alphasort);
    if (count < 0)
        return cli_fail(EXIT_IO, "cannot list %s: %s", directory, strerror(errno));
    for (int i = 0; i < count; i++) {
        if (code == EXIT_OK)
            code = file_add(files, entries[i]->d_name, directory, entries[i]->d_name);
        free(entries[i]);
    }
    free((void *) entries);
    return code;
}

static bool line_matches(const char *text, const char *pattern, int flags) {
    regex_t regex;
    if (regcomp(&regex, pattern, flags | REG_NEWLINE | REG_NOSUB) != 0)
        return false;
    bool matches = regexec(&regex, text, 0, NULL, 0) == 0;
    regfree(&regex);
    return matches;
}

/* systemd skips what it does not understand in this file, so the backups would never be copied.
 * drax-backup.service makes the same check for a file that is not from a bundle. */
static int backup_variables_check(const json_t *contents, const char *directory) {
    const char *text = json_string_value(contents);
    if (!contents)
        return EXIT_OK;
    if (!text || strlen(text) != json_string_length(contents))
        return cli_fail(EXIT_CONFIG, "%s/" BACKUP_VARIABLES " is not in UTF-8", directory);
    if (!line_matches(text, "^[^#;=_]*copy[[:blank:]]*=", REG_ICASE) ||
        line_matches(text, "^[[:blank:]]*COPY[[:blank:]]*=", 0))
        return EXIT_OK;
    return cli_fail(EXIT_CONFIG,
                    "systemd would ignore the copy command in %s/" BACKUP_VARIABLES ". Begin its "
                    "line with COPY= in capitals, without export or a byte-order mark",
                    directory);
}

int node_file_pack(json_t **out, const char *directory, const char *host, const char *address,
                   const char *settings) {
    char certificate[NAME_MAX + 1], key[NAME_MAX + 1];
    cert_file_name(certificate, CERTIFICATE_SERVER, host, "crt");
    cert_file_name(key, CERTIFICATE_SERVER, host, "key");
    const char *const sources[][2] = {{FILE_SECRETS, FILE_SECRETS},
                                      {FILE_CA, FILE_CA},
                                      {FILE_CERTIFICATE, certificate},
                                      {FILE_PRIVATE_KEY, key}};
    *out = json_pack("{s:i, s:s, s:{s:s}}", FORMAT_NAME, FORMAT_VERSION, "address", address,
                     "files", FILE_SETTINGS, settings);
    if (!*out)
        return cli_fail(EXIT_CONFIG, "%s/" FILE_SETTINGS " is not in UTF-8", directory);
    json_t *files = json_object_get(*out, "files");
    int code = EXIT_OK;
    for (size_t i = 0; code == EXIT_OK && i < sizeof sources / sizeof *sources; i++)
        code = file_add(files, sources[i][0], directory, sources[i][1]);
    if (code == EXIT_OK)
        code = backup_files_add(files, directory);
    if (code == EXIT_OK)
        code = backup_variables_check(json_object_get(files, BACKUP_VARIABLES), directory);
    return code;
}

/* ---- loading ---- */

static bool is_valid(json_t *self) {
    json_t *files = json_object_get(self, "files"), *contents;
    const char *name;
    bool valid = json_integer_value(json_object_get(self, FORMAT_NAME)) == FORMAT_VERSION &&
                 json_is_string(json_object_get(self, "address")) &&
                 json_is_string(json_object_get(files, FILE_SETTINGS));
    for (size_t i = 0; i < sizeof required / sizeof *required; i++)
        valid &= json_object_get(files, required[i].name) != NULL;
    json_object_foreach(files, name, contents) {
        void *bytes = NULL;
        size_t size;
        valid &=
            node_file_readers(name) != READERS_UNKNOWN && json_to_bytes(contents, &bytes, &size);
        free(bytes);
    }
    return valid;
}

/* jansson's message is not shown, because it quotes the input, which has secrets. */
int node_file_load(json_t **out, const char *name) {
    bool piped = strcmp(name, "-") == 0;
    struct stat status;
    *out = NULL;
    if (!piped && stat(name, &status) == 0 && S_ISDIR(status.st_mode))
        return cli_fail(EXIT_USAGE,
                        "%s is a directory; run: drax-cli bundle pack %s HOST | drax-cli bundle "
                        "install -",
                        name, name);
    FILE *in = piped ? stdin : fopen(name, "re");
    if (!in)
        return cli_fail(EXIT_IO, "cannot read %s: %s", name, strerror(errno));
    *out = json_loadf(in, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, NULL);
    if (!piped)
        (void) fclose(in);
    if (is_valid(*out))
        return EXIT_OK;
    return cli_fail(EXIT_USAGE,
                    "%s is not the complete output of drax-cli bundle pack DIR HOST; nothing was "
                    "changed",
                    piped ? "standard input" : name);
}

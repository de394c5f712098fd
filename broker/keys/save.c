/* save.c: writes cluster secret files and credentials files; see keys.h. */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/error.h"
#include "broker/keys/keys.h"

typedef void print_fn(FILE *out, const void *content);

/* ---- contents ---- */

static void pairs_print(FILE *out, const char *name, const pairs_t *pairs) {
    assert(pairs->count >= 1 && pairs->count <= KEYS_AT_ONCE); /* or the file would not load */
    for (size_t i = 0; i < pairs->count; i++)
        fprintf(out, "%s = \"%s %s\"\n", name, keys_z85(&pairs->items[i].public_key).text,
                keys_z85(&pairs->items[i].secret_key).text);
}

static void keys_print(FILE *out, const void *content) {
    const keys_t *keys = content;
    fputs("# The secrets of a Drax cluster. Anyone who can read this file has full access.\n", out);
    pairs_print(out, "node", &keys->node);
    pairs_print(out, "server", &keys->server);
}

static void credentials_print(FILE *out, const void *content) {
    const credentials_t *credentials = content;
    const ticket_t *ticket = &credentials->ticket;
    fputs("# Credentials for a Drax cluster. Anyone who can read this file can act as this user.\n",
          out);
    fprintf(out, "endpoints = \"%s\"\n", credentials->endpoints);
    fprintf(out, "public-key = \"%s\"\n", keys_z85(&ticket->own.public_key).text);
    fprintf(out, "secret-key = \"%s\"\n", keys_z85(&ticket->own.secret_key).text);
    for (size_t i = 0; i < ticket->server_count; i++)
        fprintf(out, "server-key = \"%s\"\n", keys_z85(&ticket->servers[i]).text);
    if (ticket->plain)
        fputs("# Anybody may pose as the cluster: remove this line after `drax-cli key on`.\n"
              "plain = \"yes\"\n",
              out);
}

/* ---- files; on failure these functions return false with errno set ---- */

/* Copies the owner and mode, because root may be replacing a file that belongs to the node's
 * user. */
static bool owner_copy(int fd, const char *from) {
    struct stat old;
    return stat(from, &old) == 0 && fchown(fd, old.st_uid, old.st_gid) == 0 &&
           fchmod(fd, old.st_mode & ACCESSPERMS) == 0;
}

/* Writes and syncs the file, and closes `fd`. If `like` is not NULL, the file gets the owner and
 * mode of that file. */
static bool file_fill(int fd, print_fn *print, const void *content, const char *like) {
    FILE *file = fdopen(fd, "w");
    if (!file) {
        (void) close(fd);
        return false;
    }
    print(file, content);
    bool written =
        fflush(file) == 0 && !ferror(file) && (!like || owner_copy(fd, like)) && fsync(fd) == 0;
    return fclose(file) == 0 && written;
}

/* Gives the file the name `to`, unless that exists. Some file systems do not support
 * RENAME_NOREPLACE and others do not support hard links, so both are tried. */
static bool rename_exclusive(const char *from, const char *to) {
    return renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE) == 0 || link(from, to) == 0;
}

/* Syncs the directory that contains `path`. Modifies `path`. */
static bool directory_sync(char *path) {
    int fd = open(dirname(path), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return false;
    bool synced = fsync(fd) == 0;
    (void) close(fd);
    return synced;
}

static bool file_write(const char *path, bool replace, print_fn *print, const void *content) {
    char temporary[PATH_MAX + 8];
    snprintf(temporary, sizeof temporary, "%.*s.XXXXXX", PATH_MAX, path);
    int fd = mkostemp(temporary, O_CLOEXEC);
    if (fd < 0)
        return false;
    bool placed = file_fill(fd, print, content, replace ? path : NULL) &&
                  (replace ? rename(temporary, path) == 0 : rename_exclusive(temporary, path));
    int error = errno;
    (void) unlink(temporary);
    errno = error;
    return placed && directory_sync(temporary);
}

static int save(const char *path, bool replace, print_fn *print, const void *content, char *detail,
                size_t detail_size) {
    char real[PATH_MAX];
    if (file_write(replace && realpath(path, real) ? real : path, replace, print, content))
        return 0;
    int error = errno;
    snprintf(detail, detail_size, "%s: cannot be written: %s", path, strerror(error));
    return error == EEXIST ? DRAX_EEXIST : DRAX_EIO;
}

int keys_make(const char *path, char *detail, size_t detail_size) {
    keys_t keys = {.node.count = 1, .server.count = 1};
    if (pair_generate(&keys.node.items[0]) && pair_generate(&keys.server.items[0]))
        return save(path, false, keys_print, &keys, detail, detail_size);
    snprintf(detail, detail_size, "%s: this ZeroMQ was built without CURVE", path);
    return DRAX_EIO;
}

int keys_replace(const keys_t *self, const char *path, char *detail, size_t detail_size) {
    return save(path, true, keys_print, self, detail, detail_size);
}

int credentials_save(const credentials_t *self, const char *path, bool replace, char *detail,
                     size_t detail_size) {
    return save(path, replace, credentials_print, self, detail, detail_size);
}

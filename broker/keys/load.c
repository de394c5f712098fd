/* load.c: reads cluster secret files and credentials files; see keys.h. */
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>

#include "broker/error.h"
#include "broker/keys/keys.h"
#include "broker/text/zpl.h"

#define NO_KEY "has an invalid key: expected 40 characters of Z85, in quotes"

/* The contents of a file of either kind. */
typedef struct content {
    keys_t keys;
    credentials_t credentials;
    size_t public_count, secret_count;
    bool exposed; /* the file's mode is too permissive for cluster secrets */
} content_t;

/* ---- lines; each function returns NULL, or a description of the problem ---- */

static const char *pair_take(pairs_t *pairs, const char *value) {
    if (pairs->count == KEYS_AT_ONCE)
        return "adds a third key pair of this kind, but only two are allowed";
    pair_t *pair = &pairs->items[pairs->count++];
    size_t size = strcspn(value, " ");
    const char *secret = value + size + strspn(value + size, " ");
    if (!keys_text_parse(&pair->public_key, value, size) ||
        !keys_text_parse(&pair->secret_key, secret, strlen(secret)))
        return "has an invalid key pair: expected two keys of 40 characters, in quotes";
    return pair_valid(pair) ? NULL : "has a public key and a secret key that do not match";
}

static const char *key_take(curve_key_t *keys, size_t *count, size_t most, const char *value) {
    if (*count == most)
        return "repeats a setting too many times";
    return keys_text_parse(&keys[(*count)++], value, strlen(value)) ? NULL : NO_KEY;
}

/* Drops spaces at the start and after commas. */
static const char *endpoints_take(credentials_t *self, const char *value) {
    if (self->endpoints[0])
        return "repeats a setting too many times";
    if (strlen(value) >= sizeof self->endpoints)
        return "is too long";
    size_t size = 0;
    for (; *value; value++)
        if (*value != ' ' || (size && self->endpoints[size - 1] != ','))
            self->endpoints[size++] = *value;
    return NULL;
}

static const char *line_take(content_t *self, const char *name, const char *value) {
    connect_keys_t *keys = &self->credentials.keys;
    if (strcmp(name, "node") == 0)
        return pair_take(&self->keys.node, value);
    if (strcmp(name, "server") == 0)
        return pair_take(&self->keys.server, value);
    if (strcmp(name, "public-key") == 0)
        return key_take(&keys->own.public_key, &self->public_count, 1, value);
    if (strcmp(name, "secret-key") == 0)
        return key_take(&keys->own.secret_key, &self->secret_count, 1, value);
    if (strcmp(name, "server-key") == 0)
        return key_take(keys->servers, &keys->server_count, KEYS_AT_ONCE, value);
    if (strcmp(name, "endpoints") == 0)
        return endpoints_take(&self->credentials, value);
    if (strcmp(name, "plain") != 0)
        return "has an unknown name";
    keys->plain = strcmp(value, "yes") == 0;
    return keys->plain || strcmp(value, "no") == 0 ? NULL : "must have the value yes or no";
}

/* ---- files ---- */

#define PEM_START "-----BEGIN "

/* A read-only file system is not enough, because systemd mounts a service's /etc read-only. */
static bool is_read_only_mount(const char *path) {
    struct statfs system;
    struct statx file;
    if (statfs(path, &system) != 0 || !(system.f_flags & ST_RDONLY))
        return false;
    return system.f_type == TMPFS_MAGIC || (statx(AT_FDCWD, path, 0, 0, &file) == 0 &&
                                            (file.stx_attributes & STATX_ATTR_MOUNT_ROOT));
}

/* Kubernetes mounts a Secret as a symbolic link to a file of mode 0644 or 0440, and systemd gives a
 * credential the mode 0440. Docker, and Kubernetes with subPath, mount the file itself. */
static bool is_mounted_secret(const char *path, mode_t mode) {
    struct stat link;
    return (mode & ACCESSPERMS) == (S_IRUSR | S_IRGRP) ||
           (lstat(path, &link) == 0 && S_ISLNK(link.st_mode)) || is_read_only_mount(path);
}

static bool is_exposed(const char *path, mode_t mode) {
    if (mode & (S_IWGRP | S_IWOTH))
        return true;
    return (mode & (S_IRWXG | S_IRWXO)) && !is_mounted_secret(path, mode);
}

/* Modifies `text`. */
static int content_parse(content_t *self, char *text, const char *name, char *detail,
                         size_t detail_size) {
    zpl_t at = {0};
    at.rest = text;
    text_plain(text, strlen(text)); /* every name and value is ASCII */
    if (strncmp(text, PEM_START, strlen(PEM_START)) == 0) {
        snprintf(detail, detail_size,
                 "%s: this PEM file is for TLS, which only the etcd API uses. Drax's own protocol "
                 "needs a file from drax-cli key new or drax-cli user add",
                 name);
        return DRAX_ECONFIG;
    }
    while (zpl_next(&at))
        at.problem = line_take(self, at.name, at.value);
    if (at.problem)
        snprintf(detail, detail_size, "%s:%u: the line %s%s", name, at.line, at.problem, at.hint);
    return at.problem ? DRAX_ECONFIG : 0;
}

static int content_load(content_t *self, const char *path, char *detail, size_t detail_size) {
    if (text_is_secret(path)) {
        snprintf(detail, detail_size, TEXT_SECRET_ADVICE);
        return DRAX_ECONFIG;
    }
    char *text = NULL;
    mode_t mode = 0;
    const char *unread = zpl_load(path, &text, &mode);
    char hint[TEXT_HINT_BYTES];
    if (unread)
        snprintf(detail, detail_size, "%s: cannot be read: %s%s", path, unread,
                 text_hint(hint, path));
    int rc = unread ? DRAX_ECONFIG : content_parse(self, text, path, detail, detail_size);
    self->exposed = is_exposed(path, mode);
    if (text)
        explicit_bzero(text, LIMIT_CONFIG_BYTES);
    free(text);
    return rc;
}

static const char *keys_problem(const content_t *self) {
    if (self->public_count || self->secret_count)
        return "this file contains a user's credentials, not the cluster secrets (drax-cli key "
               "new)";
    if (!self->keys.node.count || !self->keys.server.count)
        return "a cluster secret file needs a 'node' line and a 'server' line (drax-cli key new)";
    if (self->exposed)
        return "users other than its owner can read or write this file: run chmod 600 on it";
    return NULL;
}

static const char *credentials_problem(const content_t *self) {
    const connect_keys_t *keys = &self->credentials.keys;
    if (!self->public_count || !self->secret_count || !keys->server_count)
        return "a credentials file needs a public-key, a secret-key and a server-key (drax-cli "
               "user add)";
    return pair_valid(&keys->own) ? NULL : "its public-key does not belong to its secret-key";
}

static int problem_report(const char *problem, const char *path, char *detail, size_t detail_size) {
    if (problem)
        snprintf(detail, detail_size, "%s: %s", path, problem);
    return problem ? DRAX_ECONFIG : 0;
}

int keys_read(keys_t *out, const char *path, bool any_mode, char *detail, size_t detail_size) {
    content_t content = {0};
    int rc = content_load(&content, path, detail, detail_size);
    content.exposed = content.exposed && !any_mode;
    if (rc == 0)
        rc = problem_report(keys_problem(&content), path, detail, detail_size);
    if (rc == 0)
        *out = content.keys;
    return rc;
}

int keys_load(keys_t *out, const char *path, char *detail, size_t detail_size) {
    return keys_read(out, path, false, detail, detail_size);
}

bool keys_world_readable(const char *path) {
    struct stat status;
    return stat(path, &status) == 0 && (status.st_mode & S_IROTH);
}

static int credentials_take(credentials_t *out, const content_t *content, const char *name,
                            char *detail, size_t detail_size) {
    bool of_node = content->keys.node.count || content->keys.server.count;
    int rc = problem_report(of_node ? keys_problem(content) : credentials_problem(content), name,
                            detail, detail_size);
    if (rc)
        return rc;
    *out = content->credentials;
    out->of_node = of_node;
    if (of_node)
        out->keys = keys_for_connecting(&content->keys, &content->keys.server);
    return 0;
}

int credentials_load(credentials_t *out, const char *path, char *detail, size_t detail_size) {
    content_t content = {0};
    int rc = content_load(&content, path, detail, detail_size);
    return rc ? rc : credentials_take(out, &content, path, detail, detail_size);
}

int credentials_parse(credentials_t *out, const char *text, const char *name, char *detail,
                      size_t detail_size) {
    content_t content = {0};
    char *copy = strdup(text);
    if (!copy)
        return problem_report("out of memory", name, detail, detail_size);
    int rc = content_parse(&content, copy, name, detail, detail_size);
    explicit_bzero(copy, strlen(text));
    free(copy);
    return rc ? rc : credentials_take(out, &content, name, detail, detail_size);
}

void keys_core_files_disable(void) {
    (void) prctl(PR_SET_DUMPABLE, 0, 0, 0, 0); /* cannot fail with these arguments */
}

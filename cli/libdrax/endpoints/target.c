/* target.c: see target.h. */
#include "cli/libdrax/endpoints/target.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/keys/local.h"
#include "broker/layout.h"
#include "broker/text/text.h"
#include "cli/libdrax/connection.h"
#include "drax.h"

#define ENDPOINTS_DEFAULT "127.0.0.1:2380"
#define CREDENTIALS_VARIABLE "DRAX_CREDENTIALS"

static bool begins(const char *text, const char *start) {
    return strncmp(text, start, strlen(start)) == 0;
}

static bool ends(const char *text, const char *end) {
    return strlen(text) >= strlen(end) && strcmp(text + strlen(text) - strlen(end), end) == 0;
}

static bool is_path(const char *text) {
    return begins(text, "/") || begins(text, "./") || begins(text, "../") || begins(text, "~/");
}

/* Makes an absolute path from the first `size` bytes of `text`. Symbolic links are not resolved,
 * because they may point elsewhere when the file is read again. */
static bool path_make(char out[LIMIT_PATH_BYTES], const char *text, size_t size) {
    char here[LIMIT_PATH_BYTES];
    size_t skip = begins(text, "/") ? 1 : begins(text, "~/") || begins(text, "./") ? 2 : 0;
    const char *base = begins(text, "/")    ? ""
                       : begins(text, "~/") ? secure_getenv("HOME")
                                            : getcwd(here, sizeof here);
    return base && size < LIMIT_PATH_BYTES &&
           snprintf(out, LIMIT_PATH_BYTES, "%s/%.*s", base, (int) (size - skip), text + skip) <
               (int) LIMIT_PATH_BYTES;
}

static bool addresses_valid(const char *list) {
    for (size_t count = 0; count < CLIENT_ENDPOINTS; count++, list++) {
        char address[LIMIT_ADDR_BYTES] = "";
        size_t size = strcspn(list, ",");
        if (size >= sizeof address)
            return false;
        memcpy(address, list, size);
        bool tcp = !begins(address, CONNECTION_INPROC) && !begins(address, CONNECTION_IPC "/");
        if (tcp && (!address_valid(address) || address[0] == '*'))
            return false;
        list += size;
        if (*list == '\0')
            return true;
    }
    return false;
}

/* ---- addresses, data directories and credentials files ---- */

/* Returns `list`, or its standard spelling in `clean`. If it is invalid, returns NULL, and
 * `*advice` may say how to correct it. */
static const char *addresses_clean(const char *list, char clean[LIMIT_PEERS_BYTES],
                                   const char **advice) {
    if (addresses_valid(list))
        return list;
    *advice = text_endpoints_clean(clean, (size_t) LIMIT_PEERS_BYTES, list, true);
    return !*advice && addresses_valid(clean) ? clean : NULL;
}

/* `source` names the credentials that the list is from, or is NULL. */
static int addresses_open(target_t *self, const char *list, const char *source, char *detail,
                          size_t detail_size) {
    char clean[LIMIT_PEERS_BYTES];
    const char *advice = NULL, *valid = addresses_clean(list, clean, &advice);
    if (valid != list && !source && (access(list, F_OK) == 0 || ends(list, ".drax"))) {
        advice = "a file name begins with ./";
    } else if (valid) {
        addresses_add_list(&self->given, valid);
        self->addresses = strdup(valid);
        return self->addresses ? 0 : DRAX_ERR_NO_MEMORY;
    }
    snprintf(detail, detail_size, "%s%smust be HOST:PORT[,...], not '%s'%s%s", source ? source : "",
             source ? ": its endpoints " : "", list, advice ? "; " : "", advice ? advice : "");
    return DRAX_ERR_USAGE;
}

static const char *addresses_listed(const credentials_t *credentials) {
    return credentials->endpoints[0] ? credentials->endpoints : ENDPOINTS_DEFAULT;
}

/* Returns 0 if the socket `name` in the data directory `home` is usable, and otherwise an errno. */
static int socket_check(const char *home, const char *name) {
    char path[LIMIT_PATH_BYTES + sizeof LOCAL_SOCKET];
    snprintf(path, sizeof path, "%s/%s", home, name);
    return eaccess(path, W_OK) == 0 ? 0 : errno;
}

/* A missing socket is not an error here, because it only means that the node is down. */
static int home_open(target_t *self, char *detail, size_t detail_size) {
    char endpoint[ENDPOINT_BYTES];
    if (socket_check(self->path, LOCAL_SOCKET) == EACCES ||
        socket_check(self->path, LOCAL_KEYLESS_SOCKET) == EACCES) {
        snprintf(detail, detail_size,
                 "%s: the local socket is only for root and the node's own user", self->path);
        return DRAX_ERR_USAGE;
    }
    self->local = true;
    self->home_fd = local_endpoint(endpoint, self->path, LOCAL_SOCKET);
    addresses_add(&self->given, endpoint, strlen(endpoint));
    self->addresses = strdup(endpoint);
    return self->addresses ? 0 : DRAX_ERR_NO_MEMORY;
}

/* The socket's name depends on whether the node has --key, which can change at any restart. */
static void home_follow(target_t *self) {
    bool keyless = socket_check(self->path, LOCAL_SOCKET) == ENOENT;
    if (keyless && socket_check(self->path, LOCAL_KEYLESS_SOCKET) == ENOENT)
        return;
    size_t size = strlen(self->addresses);
    memcpy(self->addresses + size - strlen(LOCAL_SOCKET),
           keyless ? LOCAL_KEYLESS_SOCKET : LOCAL_SOCKET, sizeof LOCAL_SOCKET);
    self->given.count = 0;
    addresses_add(&self->given, self->addresses, size);
}

/* If `addresses` is not NULL, it overrides the addresses in the file. */
static int path_open(target_t *self, const char *path, const char *addresses, char *detail,
                     size_t detail_size) {
    struct stat status;
    credentials_t credentials;
    bool directory = !addresses && stat(path, &status) == 0 && S_ISDIR(status.st_mode);
    self->path = strdup(directory ? layout_find(path).home : path);
    if (!self->path)
        return DRAX_ERR_NO_MEMORY;
    if (directory)
        return home_open(self, detail, detail_size);
    if (credentials_load(&credentials, path, detail, detail_size) != 0)
        return DRAX_ERR_USAGE;
    self->keys = credentials.keys;
    self->follows_file = !addresses;
    return addresses_open(self, addresses ? addresses : addresses_listed(&credentials), path,
                          detail, detail_size);
}

/* The same for the text of credentials. */
static int text_open(target_t *self, const char *text, const char *addresses, char *detail,
                     size_t detail_size) {
    credentials_t credentials;
    if (credentials_parse(&credentials, text, CREDENTIALS_VARIABLE, detail, detail_size) != 0)
        return DRAX_ERR_USAGE;
    self->keys = credentials.keys;
    return addresses_open(self, addresses ? addresses : addresses_listed(&credentials),
                          addresses ? NULL : CREDENTIALS_VARIABLE, detail, detail_size);
}

/* ---- telling them apart ---- */

static bool default_find(char out[LIMIT_PATH_BYTES]) {
    static const char credentials[] = "~/.config/drax/default.drax";
    const char *const homes[] = {secure_getenv("DRAX_HOME"), "~/.local/share/drax",
                                 "/var/lib/drax"};
    if (path_make(out, credentials, strlen(credentials)) && access(out, F_OK) == 0)
        return true;
    /* The directory of an encrypted node is chosen even while the node is down, because otherwise
     * requests would go unencrypted to whoever listens on the default address. */
    bool preceded = false; /* by the directory of an unencrypted node, which has the default */
    for (size_t i = 0; i < sizeof homes / sizeof *homes; i++) {
        if (!homes[i] || !homes[i][0] || !path_make(out, homes[i], strlen(homes[i])))
            continue;
        if (socket_check(out, LOCAL_SOCKET) == 0 || (!preceded && local_home_encrypted(out)))
            return true;
        preceded = preceded || local_home_used(out);
    }
    return false;
}

/* Paths, tunnels and embedded nodes do not use the credentials in the environment. */
static bool is_network(const char *endpoints) {
    return !is_path(endpoints) && !strstr(endpoints, CONNECTION_INPROC) &&
           !strstr(endpoints, CONNECTION_IPC);
}

/* Returns the comma that separates a path from the addresses after it, or NULL if there are none.
 * The path may contain commas too. */
static const char *addresses_find(const char *endpoints) {
    char clean[CLIENT_ENDPOINTS * LIMIT_ADDR_BYTES];
    const char *comma = strchr(endpoints, ',');
    while (comma && !addresses_valid(comma + 1) &&
           (text_endpoints_clean(clean, sizeof clean, comma + 1, false) || !addresses_valid(clean)))
        comma = strchr(comma + 1, ',');
    return comma;
}

int target_open(target_t *out, const char *endpoints, char *detail, size_t detail_size) {
    char path[LIMIT_PATH_BYTES];
    *out = (target_t){.by_default = !endpoints, .home_fd = -1};
    if (endpoints && text_is_secret(endpoints)) {
        snprintf(detail, detail_size,
                 "looks like the contents of a secret file; give its path instead, or put the "
                 "contents into " CREDENTIALS_VARIABLE);
        return DRAX_ERR_USAGE;
    }
    const char *text = secure_getenv(CREDENTIALS_VARIABLE);
    if (text && text[0] && (!endpoints || is_network(endpoints)))
        return text_open(out, text, endpoints, detail, detail_size);
    if (!endpoints && default_find(path))
        return path_open(out, path, NULL, detail, detail_size);
    if (!endpoints || !is_path(endpoints))
        return addresses_open(out, endpoints ? endpoints : ENDPOINTS_DEFAULT, NULL, detail,
                              detail_size);
    const char *comma = addresses_find(endpoints);
    if (path_make(path, endpoints, comma ? (size_t) (comma - endpoints) : strlen(endpoints)))
        return path_open(out, path, comma ? comma + 1 : NULL, detail, detail_size);
    snprintf(detail, detail_size, "%.200s: the path is too long, or HOME is not set", endpoints);
    return DRAX_ERR_USAGE;
}

void target_close(target_t *self) {
    if (self->home_fd >= 0)
        (void) close(self->home_fd);
    free(self->path);
    free(self->addresses);
    explicit_bzero(&self->keys, sizeof self->keys);
}

void target_reload(target_t *self) {
    credentials_t credentials;
    char clean[LIMIT_PEERS_BYTES];
    const char *advice;
    if (self->local && !self->by_default)
        home_follow(self);
    if (!self->path || self->local || credentials_load(&credentials, self->path, NULL, 0) != 0)
        return;
    self->keys = credentials.keys;
    const char *list = addresses_clean(addresses_listed(&credentials), clean, &advice);
    if (!self->follows_file || !list)
        return;
    self->given.count = 0;
    addresses_add_list(&self->given, list);
}

int drax_endpoints_check(const char *endpoints, char *detail, size_t detail_size) {
    target_t target;
    snprintf(detail, detail_size, "%s", "");
    int error = target_open(&target, endpoints, detail, detail_size);
    target_close(&target);
    return error;
}

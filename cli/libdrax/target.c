/* target.c: see target.h. */
#include "cli/libdrax/target.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/keys/local.h"
#include "broker/text/text.h"
#include "cli/libdrax/connection.h"
#include "drax.h"

#define ENDPOINTS_DEFAULT "127.0.0.1:2380"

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

static int addresses_open(target_t *self, const char *list, char *detail, size_t detail_size) {
    char clean[CLIENT_ENDPOINTS * LIMIT_ADDR_BYTES];
    bool plain = addresses_valid(list);
    const char *advice = plain ? NULL : text_endpoints_clean(clean, sizeof clean, list, true);
    if (!plain && !self->path && (access(list, F_OK) == 0 || ends(list, ".drax")))
        advice = "a file name begins with ./";
    if (plain || (!advice && addresses_valid(clean))) {
        self->addresses = strdup(plain ? list : clean);
        return self->addresses ? 0 : DRAX_ERR_NO_MEMORY;
    }
    snprintf(detail, detail_size, "%s%smust be HOST:PORT[,...], not '%s'%s%s",
             self->path ? self->path : "", self->path ? ": its endpoints " : "", list,
             advice ? "; " : "", advice ? advice : "");
    return DRAX_ERR_USAGE;
}

/* Returns 0 if the local socket in the data directory `home` is usable, and otherwise an errno. */
static int socket_check(const char *home) {
    char path[LIMIT_PATH_BYTES + sizeof LOCAL_SOCKET];
    snprintf(path, sizeof path, "%s/" LOCAL_SOCKET, home);
    return eaccess(path, W_OK) == 0 ? 0 : errno;
}

/* A missing socket is not an error here, because it only means that the node is down. */
static int home_open(target_t *self, char *detail, size_t detail_size) {
    char endpoint[ENDPOINT_BYTES];
    if (socket_check(self->path) == EACCES) {
        snprintf(detail, detail_size,
                 "%s: the local socket is only for root and the node's own user", self->path);
        return DRAX_ERR_USAGE;
    }
    self->local = true;
    self->home_fd = local_endpoint(endpoint, self->path);
    self->addresses = strdup(endpoint);
    return self->addresses ? 0 : DRAX_ERR_NO_MEMORY;
}

/* If `addresses` is not NULL, it overrides the addresses in the file. */
static int path_open(target_t *self, const char *path, const char *addresses, char *detail,
                     size_t detail_size) {
    struct stat status;
    credentials_t credentials;
    self->path = strdup(path);
    if (!self->path)
        return DRAX_ERR_NO_MEMORY;
    if (!addresses && stat(path, &status) == 0 && S_ISDIR(status.st_mode))
        return home_open(self, detail, detail_size);
    if (credentials_load(&credentials, path, detail, detail_size) != 0)
        return DRAX_ERR_USAGE;
    self->ticket = credentials.ticket;
    if (!addresses)
        addresses = credentials.endpoints[0] ? credentials.endpoints : ENDPOINTS_DEFAULT;
    return addresses_open(self, addresses, detail, detail_size);
}

/* ---- telling them apart ---- */

static bool default_find(char out[LIMIT_PATH_BYTES]) {
    static const char credentials[] = "~/.config/drax/default.drax";
    const char *const homes[] = {secure_getenv("DRAX_HOME"), "~/.local/share/drax",
                                 "/var/lib/drax"};
    if (path_make(out, credentials, strlen(credentials)) && access(out, F_OK) == 0)
        return true;
    for (size_t i = 0; i < sizeof homes / sizeof *homes; i++)
        if (homes[i] && homes[i][0] && path_make(out, homes[i], strlen(homes[i])) &&
            socket_check(out) == 0)
            return true;
    return false;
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
    *out = (target_t){.home_fd = -1};
    if (!endpoints && default_find(path))
        return path_open(out, path, NULL, detail, detail_size);
    if (!endpoints || !is_path(endpoints))
        return addresses_open(out, endpoints ? endpoints : ENDPOINTS_DEFAULT, detail, detail_size);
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
    explicit_bzero(&self->ticket, sizeof self->ticket);
}

void target_reload(target_t *self) {
    credentials_t credentials;
    if (self->ticket.server_count && credentials_load(&credentials, self->path, NULL, 0) == 0)
        self->ticket = credentials.ticket;
}

int drax_endpoints_check(const char *endpoints, char *detail, size_t detail_size) {
    target_t target;
    snprintf(detail, detail_size, "%s", "");
    int error = target_open(&target, endpoints, detail, detail_size);
    target_close(&target);
    return error;
}
